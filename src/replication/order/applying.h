/*-------------------------------------------------------------------------
 *
 * applying.h
 *	  Lets either the applier or the snapshot worker change the state of this database.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_APPLYING_H
#define RAFT_ORDER_APPLYING_H

#include "server/group/group.h"

extern const RaftGroupPart raft_applying_part;

/* --- any process --- */

/* Return the worker that applies entries now, and when its batch began (0 = it is idle). */
extern RaftWorkerKind raft_applying_worker(RaftGroup *group);
extern RaftTime raft_applying_since(RaftGroup *group);
#define raft_applying_wake(group) raft_group_wake(group, raft_applying_worker(group))

/* --- applier --- */

/* Returns the last entry that may skip another one. */
extern RaftIndex raft_applying_skips_end(RaftGroup *group);

/* Before each batch; false while the snapshot worker replaces the state. */
extern bool raft_applying_begin(RaftGroup *group);
extern void raft_applying_end(RaftGroup *group);

/* Count a failed attempt, and reset the count.  Both wake the node worker if necessary. */
extern void raft_applying_failed(RaftGroup *group);
extern void raft_applying_resumed(RaftGroup *group);

/* --- node worker --- */

/* This entry may skip another one.  The applier looks for such entries only up to the last one. */
extern void raft_applying_note_skip(RaftGroup *group, RaftIndex index);

/* Has the applier failed at this entry several times in a row? */
extern bool raft_applying_is_stuck(RaftGroup *group, RaftIndex index);

/* --- snapshot worker --- */

/* Waits for the applier's batch to end, and blocks the applier until the release or our exit. */
extern void raft_applying_acquire(RaftGroup *group);
extern void raft_applying_release(RaftGroup *group);

#endif							/* RAFT_ORDER_APPLYING_H */
