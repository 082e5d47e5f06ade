/*-------------------------------------------------------------------------
 *
 * chunks.h
 *	  Sends a transaction that exceeds the size of one entry in chunks, before it commits.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_CHUNKS_H
#define RAFT_COMMIT_CHUNKS_H

#include "replication/writeset/segments.h"

/* The entry of the current transaction, while it is encoded. */
typedef struct RaftOutgoing
{
	RaftStream	stream;			/* must come first */
	uint64		sent;			/* bytes that have left the stream as chunks */
	struct Sender *sender;		/* NULL = none has */
} RaftOutgoing;

/* Once the stream exceeds the size of an entry, draining it sends chunks, and may wait. */
extern void raft_chunks_begin(RaftOutgoing *outgoing);

/*
 * Leaves the entry in the stream if it fits.  Otherwise sends the rest, waits until all chunks are
 * applied here, and leaves an entry that refers to them; its commit removes the chunks.  Call this
 * before registering the pending commit: an error leaves no effects.
 */
extern void raft_chunks_finish(RaftOutgoing *outgoing);

/* The transaction has ended.  If it was rolled back, the other nodes remove its chunks, too. */
extern void raft_chunks_end(bool committed);

#endif							/* RAFT_COMMIT_CHUNKS_H */
