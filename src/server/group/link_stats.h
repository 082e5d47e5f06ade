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
#include "access/transam.h"
#include "common/hashfn.h"
#include "datatype/timestamp.h"

/* The state of the connection to a peer. */
typedef enum RaftPeerLink
{
	RAFT_LINK_WAITING,			/* not connected; waiting until the next attempt to connect */
	RAFT_LINK_RESOLVING,		/* looking up the host name */
	RAFT_LINK_CONNECTING,		/* libpq is establishing the connection */
	RAFT_LINK_CALLING,			/* CALL raft.stream() has been sent */
	RAFT_LINK_STREAMING
} RaftPeerLink;

/* Counters and state of one outgoing stream, for the status views. */
typedef struct RaftLinkStats
{
	RaftNodeId	id;
	RaftPeerLink link;
	bool		is_silent;		/* the stream is open, but the answer to a keepalive is late */
	uint16		protocol;		/* protocol version of the stream; 0 = there is no stream */
	TransactionId next_xid;		/* the peer's raft_announced_xid(); 0 without a stream */
	uint64		sent_messages;
	uint64		sent_bytes;
	uint64		dropped_messages;	/* messages not sent because the socket was full or there was
									 * no stream */
	uint64		connects;		/* streams established since the worker started */
	TimestampTz last_connect;	/* when a stream was last established; 0 = never */
	TimestampTz last_error_time;	/* when last_error occurred; 0 = never */
	TimestampTz next_attempt;	/* when to connect again; 0 = connecting or streaming */
	TimestampTz refused_since;	/* since when the peer's server answers our attempts to open a
								 * stream with an error; 0 = it does not */
	char		last_error[256];

	/* While streaming: a hash of the connection string, and the numeric address that it led to. */
	uint64		conninfo_hash;
	char		address[64];
} RaftLinkStats;

/* Computes RaftLinkStats.conninfo_hash. */
#define RAFT_CONNINFO_HASH(text)	hash_bytes_extended((const uint8 *) (text), strlen(text), 0)

#endif							/* RAFT_GROUP_LINK_STATS_H */
