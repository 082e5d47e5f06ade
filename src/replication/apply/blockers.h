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

/* Describes the heavyweight lock that an applier is waiting for. */
typedef struct RaftLockWait
{
	LOCKTAG		tag;
	TimestampTz since;			/* when the wait began; 0 = unknown */

	/*
	 * PIDs of the processes that hold the lock or are ahead in its queue, as an integer list.  0
	 * stands for a prepared transaction.
	 */
	List	   *pids;
} RaftLockWait;

/*
 * Returns true, and fills *wait, if the group's applier is waiting for a heavyweight lock that another
 * process blocks.  While a Raft snapshot is being installed, this looks at the snapshot worker instead.  We
 * treat a wait of one of the applier's index workers as a wait of the applier.
 */
extern bool raft_applier_waits(RaftGroup *group, RaftLockWait *wait);

/*
 * raft_is_blocking_applier() returns true if the applier waits for a lock of this session, directly or
 * through other lock waits.  A session that has the right to commit is treated as the applier of its own
 * entry, and must not call this.  raft_check_not_blocking_applier() raises ERROR 40001 in the same case; it
 * is for a session that waits for the applier in order to read.
 */
extern bool raft_is_blocking_applier(RaftGroup *group);
extern void raft_check_not_blocking_applier(RaftGroup *group);

/*
 * Returns a palloc'd description of the locked object, such as "table public.t".  Must be called in
 * a transaction.  Outside the group's database, the description has OIDs instead of names.
 */
extern char *raft_lock_object(RaftGroup *group, const RaftLockWait *wait);

/*
 * Returns a palloc'd sentence that says which object the applier is waiting to lock, which
 * processes block it and, if known, since when. Must be called in a transaction.
 */
extern char *raft_lock_wait_text(RaftGroup *group, const RaftLockWait *wait);

/*
 * Returns true if the applier has been busy with its current transaction for at least a second.
 * Only then does raft_state() report a lock wait of the applier as the node's problem.
 */
extern bool raft_applier_is_late(RaftGroup *group);

/*
 * Checks whether the applier of this group waits for a lock, once its transaction has run for
 * raft_watch_interval(). Cancels a blocker that is the maintenance worker building an index, or
 * that is deadlocked with the applier. Cancels other blockers, and at a later call terminates them,
 * if the applier has waited for raft_pg.max_apply_delay, or if this node leads but has not applied
 * all earlier entries. A prepared transaction is only logged.
 *
 * The launcher calls this whenever it wakes up.  "n" is the number of the group's slot in shared
 * memory.  may_fail(pid) says whether the process is a client's session that may be canceled with
 * SQLSTATE 40001, which tells the client to retry.
 */
extern void raft_watch_applier(RaftGroup *group, int n, bool (*may_fail) (int pid));

/*
 * Returns the interval, in microseconds, at which the launcher checks whether a busy applier is
 * waiting for a lock.
 */
extern RaftTime raft_watch_interval(RaftGroup *group);

#endif							/* RAFT_APPLY_BLOCKERS_H */
