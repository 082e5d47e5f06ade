/*-------------------------------------------------------------------------
 *
 * chunks.h
 *	  Sends a write set that is too large for one log entry as a series of chunks, before the
 *	  transaction commits.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_CHUNKS_H
#define RAFT_COMMIT_CHUNKS_H

#include "replication/writeset/segments.h"

/*
 * Returns the stream into which the current transaction's write set is encoded. Once the stream
 * holds more than fits into one entry, calling its "drain" callback sends chunks to the log.
 * Draining may wait, and raises an ERROR if the transaction can no longer commit.
 */
extern RaftStream *raft_chunks_stream(void);

/*
 * Returns the number of bytes of the current transaction's write set that were written to
 * raft_chunks_stream() so far, including those already sent as chunks.
 */
extern uint64 raft_chunks_size(void);

/* Returns true if the current transaction has begun to send its write set in chunks. */
extern bool raft_chunks_are_sent(void);

/*
 * Returns true if the node worker has refused a chunk of the current transaction, because it has
 * given up the transaction's earlier chunks to free space in the log. The transaction then sends no
 * further chunks until it has called raft_chunks_discard().
 */
extern bool raft_chunks_are_released(void);

/* Returns true if the current transaction has got the ERROR that it is too large for the log. */
extern bool raft_chunks_are_too_large(void);

/*
 * Sends an empty chunk at the start of COMMIT, if the transaction has already sent chunks while it was
 * running.  The node worker refuses the empty chunk unless the log has ample room for the rest of the write
 * set.  After a refusal raft_chunks_are_released() returns true, and the caller can still discard the
 * chunks and encode the whole write set again.  May wait, and raises an ERROR if the transaction can no
 * longer commit.
 */
extern void raft_chunks_announce_commit(void);

/*
 * Like raft_chunks_stream(), but for COMMIT, which cannot start the encoding over.  So from now on, the
 * stream raises ERROR 54000 as soon as the node worker gives up the transaction's chunks.
 */
extern RaftStream *raft_chunks_commit_stream(void);

/*
 * Raises ERROR 54000 if the log has given up the chunks, and could not hold a write set of "size"
 * bytes even if no other session wrote anything.
 */
extern void raft_chunks_check_size(uint64 size);

/*
 * Ends the encoding of the write set. Afterwards raft_chunks_stream() holds the payload of the
 * transaction's final entry.
 *
 * If no chunks were sent and the write set fits into one entry, with room for raft_pg.request_id, it stays
 * in the stream.  Otherwise this sends the remaining chunks, waits until this node's applier has processed
 * all of them, and leaves only a segment that refers to the chunks.  Raises ERROR 54000 if the node worker
 * has given up the chunks because the log is full, and other errors if the transaction can no longer
 * commit.  Call this before registering the pending commit, while an error still means that the transaction
 * had no effect.
 */
extern void raft_chunks_finish(void);

/*
 * Throws away the current transaction's encoded write set, and tells the node worker that the log
 * need not keep any chunks already sent. Raises no error.
 */
extern void raft_chunks_discard(void);

/*
 * Resets this session's state for sending chunks, without telling the node worker to give up the
 * chunks. Called after the transaction's entry was committed.
 */
extern void raft_chunks_forget(void);

#endif							/* RAFT_COMMIT_CHUNKS_H */
