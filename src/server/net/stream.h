/*-------------------------------------------------------------------------
 *
 * stream.h
 *	  A stream from a peer, as the backend that receives it knows it.
 *
 * stream.c		opening, waiting and closing
 * delivery.c	from received bytes to frames in the inbox
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STREAM_H
#define RAFT_STREAM_H

#include "server/group/group.h"
#include "server/net/admission.h"
#include "server/net/inbox.h"
#include "server/net/peer_log.h"

/* bytes of a frontend/backend protocol message's type and length */
#define RAFT_MESSAGE_HEADER	5

typedef struct RaftStream
{
	RaftGroup  *group;
	uint8		group_id[RAFT_GROUP_ID_BYTES];
	RaftNodeId	self;
	uint16		version;		/* protocol version of this stream */
	char	   *recipient;
	RaftCaller	caller;
	RaftAdmission admission;
	bool		role_is_named;	/* a member's connection string has this session's role */
	uint64		role_checked_at;	/* raft_group_config_version() for which we know that */
	RaftInboxWriter *inbox;
	bool		announced;		/* the stream's RaftArrival has been put into the inbox */

	/* received and not yet delivered: buffer[start .. end] */
	uint8	   *buffer;
	uint32		size;
	uint32		start;
	uint32		end;

	/*
	 * True if check_frame() has accepted the frame at "start", which still waits for room in the
	 * inbox.
	 */
	bool		checked;

	/*
	 * True if the node worker has yet to be woken, because of new data in the inbox or to make
	 * room there.
	 */
	bool		news;
	RaftEntry  *entries;		/* workspace for decoding a frame in check_frame() */

	bool		has_keepalives; /* the sender has sent at least one keepalive */
	RaftTime	received_at;	/* when bytes last arrived */
	RaftTime	answered_at;	/* when we last sent a keepalive */

	RaftIndex	progress;		/* the index that the sender has last reported as durable and
								 * committed */
	RaftHighWater marks;
} RaftStream;

/* Results of raft_stream_deliver(). */
typedef enum RaftDelivery
{
	RAFT_DELIVERED_ALL,			/* no complete message is left in the buffer */
	RAFT_DELIVERY_STUCK,		/* the inbox is full, or this stream has lost it */
	RAFT_DELIVERY_DONE			/* the peer has ended the stream with CopyDone */
} RaftDelivery;

/*
 * Returns the length, including the header, of the protocol message at stream->start.  Raises
 * ERROR 08P01 unless it is an empty CopyDone or Terminate, or a CopyData with either "least" to
 * "most" bytes of contents or those of a keepalive or a report of progress.
 */
extern uint32 raft_stream_message_length(RaftStream *stream, Size least, Size most);

/*
 * Checks the complete frames in the stream's buffer and puts them into the inbox, until none is
 * left, the inbox takes no more, or a CopyDone is found; the result says which.  Raises an ERROR
 * for an invalid message, and exits the process on a Terminate message.
 */
extern RaftDelivery raft_stream_deliver(RaftStream *stream);

pg_noreturn extern void raft_stream_violation(RaftStream *stream, const char *detail);

/*
 * Exits the backend after the stream's sender has closed the connection.  Before that, wakes the
 * node worker if frames are waiting, and stores the sender's progress in raft.peers.  Sends
 * nothing more to the client.
 */
pg_noreturn extern void raft_stream_end_session(RaftStream *stream);

#endif							/* RAFT_STREAM_H */
