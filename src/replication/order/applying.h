/*-------------------------------------------------------------------------
 *
 * applying.h
 *	  Lets only one process at a time change the state in this database: the
 *	  applier or the snapshot worker.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLYING_H
#define RAFT_APPLYING_H

#include "server/group/group.h"

extern const RaftGroupPart raft_applying_part;

/* --- any process --- */

/* Return the worker that applies entries now, and when its batch began (0 = it is idle). */
extern RaftWorkerKind raft_applying_worker(RaftGroup *group);
extern RaftTime raft_applying_since(RaftGroup *group);
#define raft_applying_wake(group) raft_group_wake(group, raft_applying_worker(group))

/* Asks the applier to store its index without the usual delay, until it has reached this one. */
extern void raft_applying_request_store(RaftGroup *group, RaftIndex index);

/* --- applier --- */

/* Return that index, and the last entry that may skip another one. */
extern RaftIndex raft_applying_store_wanted(RaftGroup *group);
extern RaftIndex raft_applying_skips_end(RaftGroup *group);

/* Before each batch; false while the snapshot worker replaces the state. */
extern bool raft_applying_begin(RaftGroup *group);
extern void raft_applying_end(RaftGroup *group);

/* Count an attempt that has failed, and forget these again.  They wake the node worker if need be. */
extern void raft_applying_failed(RaftGroup *group);
extern void raft_applying_resumed(RaftGroup *group);

/* --- node worker --- */

/* This entry may skip another one.  The applier looks for such entries only up to the last one. */
extern void raft_applying_note_skip(RaftGroup *group, RaftIndex index);

/* Has the applier failed at this entry several times in a row? */
extern bool raft_applying_is_stuck(RaftGroup *group, RaftIndex index);

/* --- snapshot worker --- */

/*
 * Waits for the end of the applier's batch, and keeps it from another one until this process gives
 * that back, or ends.
 */
extern void raft_applying_take(RaftGroup *group);
extern void raft_applying_give_back(RaftGroup *group);

#endif							/* RAFT_APPLYING_H */
