/*-------------------------------------------------------------------------
 *
 * parallel.h
 *	  The parallel applier: applies a large transaction while it is still running on the leader.
 *
 * The functions declared here are called by the applier, which controls that worker.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_PARALLEL_H
#define RAFT_APPLY_PARALLEL_H

#include "replication/apply/apply.h"

extern const RaftGroupPart raft_parallel_part;

/*
 * Tells the parallel applier about the chunks among the entries that the applier has just
 * committed. Tries to start that worker when an unfinished transaction of another node reaches 4,
 * 8, 16, ... chunks, unless one is still running.
 */
extern void raft_parallel_note(RaftGroup *group, const RaftBatch *batch);

/*
 * Lets the parallel applier finish its transaction, if the batch begins with that transaction's
 * final entry, and waits for it.  Returns true if the worker has committed the entry; otherwise the
 * caller must apply the batch itself.  "stored" is the index that raft.applied holds now.
 *
 * If the final entry comes later in the batch, this shortens the batch to end just before it, and
 * returns false. If raft_skip() has skipped the entry, or the entry shares a commit group with
 * others, this stops the worker instead, and returns false.
 */
extern bool raft_parallel_apply(RaftBatch *batch, RaftIndex stored);

/*
 * Terminates the parallel applier, if there is one, and waits for its exit. If "origin" is not
 * NULL, does so only if the worker is applying a transaction of the session that "origin"
 * identifies.
 */
extern void raft_parallel_stop(const RaftOrigin *origin);

/*
 * Stops the parallel applier if the leader has released its chunks.  "oldest_chunk" is the index of
 * the oldest chunk that is still open, or 0.
 */
extern void raft_parallel_release(RaftIndex oldest_chunk);

/*
 * Returns the PID of the parallel applier if the applier is waiting for it to commit, or else 0.
 * Any process may call this.
 */
extern int	raft_parallel_awaited_pid(RaftGroup *group);

#endif							/* RAFT_APPLY_PARALLEL_H */
