/*-------------------------------------------------------------------------
 *
 * blockers.h
 *	  Finds and ends processes that block the applier with a lock.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_BLOCKERS_H
#define RAFT_APPLY_BLOCKERS_H

#include "server/group/group.h"
#include "storage/lock.h"

/* The lock that an applier is waiting for. */
typedef struct RaftLockWait
{
	LOCKTAG		tag;
	TimestampTz since;			/* 0 = unknown */
	List	   *pids;			/* processes that hold the lock or are ahead in its queue; 0 = a
								 * prepared transaction */
} RaftLockWait;

/* Returns false if the applier is not waiting for a lock. */
extern bool raft_applier_waits(RaftGroup *group, RaftLockWait *wait);

/*
 * Describe the locked object, and the whole wait in a sentence; palloc'd.  Call these in a
 * transaction in the group's database.
 */
extern char *raft_lock_object(RaftGroup *group, const RaftLockWait *wait);
extern char *raft_lock_wait_text(RaftGroup *group, const RaftLockWait *wait);

/* Has the applier's current batch taken so long that a wait is worth reporting? */
extern bool raft_applier_is_late(RaftGroup *group);

/*
 * Called by the launcher for the n-th group when the node worker wakes it.  Ends processes that
 * block the applier for longer than raft_pg.max_apply_delay, or forever, or on a new leader.
 * "may_fail" says whether a process is a client's session that can be told to retry.
 */
extern void raft_watch_applier(RaftGroup *group, int n, bool (*may_fail) (int pid));

/* Interval between the launcher's checks during a long batch. */
extern RaftTime raft_watch_interval(RaftGroup *group);

#endif							/* RAFT_APPLY_BLOCKERS_H */
