/*-------------------------------------------------------------------------
 *
 * parallel.h
 *	  The parallel applier: applies a large transaction while it is still running on the leader.
 *
 * All functions are for the applier.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_PARALLEL_H
#define RAFT_APPLY_PARALLEL_H

#include "replication/apply/apply.h"

extern const RaftGroupPart raft_parallel_part;

/* After the commit of a batch: starts the worker if its chunks are worth it, or wakes it. */
extern void raft_parallel_note(RaftGroup *group, const RaftBatch *batch);

/*
 * If the batch begins with the entry for which the worker waits, has that apply it, and waits.
 * Returns true if it has committed; "stored" is the index in raft.applied before.  If the entry
 * comes later in the batch, that is shortened.
 */
extern bool raft_parallel_apply(RaftBatch *batch, RaftIndex stored);

/* Ends the worker if it reads the chunks of this origin, or of any if NULL; waits for its exit. */
extern void raft_parallel_stop(const RaftOrigin *origin);

#endif							/* RAFT_APPLY_PARALLEL_H */
