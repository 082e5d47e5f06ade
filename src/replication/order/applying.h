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

/* --- applier --- */

/* Before each batch; false while the snapshot worker replaces the state. */
extern bool raft_applying_begin(RaftGroup *group);
extern void raft_applying_end(RaftGroup *group);

/* Count an attempt that has failed, and forget these again.  They wake the node worker if need be. */
extern void raft_applying_failed(RaftGroup *group);
extern void raft_applying_resumed(RaftGroup *group);

/* --- node worker --- */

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
