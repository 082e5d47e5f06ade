/*-------------------------------------------------------------------------
 *
 * link_stats.h
 *	  What the node worker publishes about its stream to a peer.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_LINK_STATS_H
#define RAFT_GROUP_LINK_STATS_H

#include "raft_pg.h"
#include "datatype/timestamp.h"

typedef enum RaftPeerLink
{
	RAFT_LINK_WAITING,			/* waiting until the next attempt */
	RAFT_LINK_RESOLVING,		/* looking up the host name */
	RAFT_LINK_CONNECTING,		/* libpq handshake */
	RAFT_LINK_CALLING,			/* CALL raft.stream() sent */
	RAFT_LINK_STREAMING
} RaftPeerLink;

/* Counters and state of one outgoing stream, for the status views. */
typedef struct RaftLinkStats
{
	RaftNodeId	id;
	RaftPeerLink link;
	uint16		protocol;		/* version on the stream; 0 = there is none */
	uint64		sent_messages;
	uint64		sent_bytes;
	uint64		dropped_messages;	/* the socket was full, or there was no stream */
	uint64		connects;		/* streams established since the worker started */
	TimestampTz last_connect;	/* 0 = never */
	TimestampTz last_error_time;	/* 0 = never */
	TimestampTz next_attempt;	/* 0 = connecting or streaming */
	TimestampTz refused_since;	/* start of the peer's refusals to accept a stream; 0 = none */
	char		last_error[256];
} RaftLinkStats;

#endif							/* RAFT_GROUP_LINK_STATS_H */
