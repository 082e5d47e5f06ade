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

/*
 * The segments of the current transaction.  Once they exceed the size of an entry, draining the
 * stream sends chunks.  That may wait, and raises an ERROR if the transaction cannot commit.
 */
extern RaftStream *raft_chunks_stream(void);

/* How many bytes have been put into it. */
extern uint64 raft_chunks_size(void);

/* Has any chunk left? */
extern bool raft_chunks_are_sent(void);

/* Has the node worker refused a chunk?  Then the stream drops all data, until it is discarded. */
extern bool raft_chunks_are_released(void);

/*
 * Call this when COMMIT begins.  Chunks that were streamed count as released afterwards, unless
 * there is ample room for the rest.  May wait and raise errors, like draining the stream.
 */
extern void raft_chunks_announce_commit(void);

/*
 * Leaves the segments in the stream if they fit into an entry, beside a request id.  Otherwise
 * sends the rest, waits until all chunks are applied here, and leaves a segment that refers to
 * them.  Raises ERROR 54000 if they were released.  Call this before registering the pending
 * commit: an error leaves no effects.
 */
extern void raft_chunks_finish(void);

/* Begins anew, and has the chunks released.  Raises no error. */
extern void raft_chunks_discard(void);

/* The transaction's entry has been committed. */
extern void raft_chunks_forget(void);

#endif							/* RAFT_COMMIT_CHUNKS_H */
