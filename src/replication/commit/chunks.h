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

/*
 * Leaves the segments in the stream if they fit into an entry, beside a request id.  Otherwise
 * sends the rest, waits until all chunks are applied here, and leaves a segment that refers to
 * them; the commit removes the chunks.  Call this before registering the pending commit: an error
 * leaves no effects.
 */
extern void raft_chunks_finish(void);

/* Begins anew, and has all nodes remove the chunks.  Raises no error. */
extern void raft_chunks_discard(void);

/* The transaction's entry has been committed. */
extern void raft_chunks_forget(void);

#endif							/* RAFT_COMMIT_CHUNKS_H */
