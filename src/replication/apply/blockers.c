/*-------------------------------------------------------------------------
 *
 * blockers.c
 *	  Finds and ends processes that block the applier with a lock.
 *
 * As long as one node does not apply committed entries, no member can drop them from its log.  So a
 * lock must not block the applier forever.  As with max_standby_streaming_delay on a standby, a
 * process that blocks the applier for longer than raft_pg.max_apply_delay is canceled, and if that
 * does not help, terminated.
 *
 * On a new leader, blockers are canceled without that delay.  No session can write until the node has
 * applied what earlier leaders committed, and no reader is worth such an outage.  The same holds for a
 * leader that has an orphan, once its applier is so late that it would soon transfer the leadership: any
 * client could otherwise end all sessions of the server with a canceled COMMIT and a lock.
 *
 * The applier cannot end its blockers itself: it sleeps in the lock manager, and giving up the wait
 * would cost it its place in the lock's queue.  Nor can the node worker, which must never wait for
 * the lock manager's LWLocks.  So the node worker wakes the launcher when a transaction of the
 * applier takes long, and the launcher looks for blockers.  The monitoring views also use this
 * file, to show what the applier is waiting for.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/blockers.h"

#include <signal.h>

#include "miscadmin.h"
#include "replication/apply/parallel.h"
#include "replication/index_workers/index_workers.h"
#include "replication/order/apply_state.h"
#include "replication/order/commit_locks.h"
#include "replication/order/order_shmem.h"
#include "replication/order/twophase_hooks.h"
#include "server/group/status.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"

/*
 * Once the applier has spent this many milliseconds on one transaction, the launcher checks whether
 * it waits for a lock, and repeats the check at this interval. raft_watch_interval() shortens both
 * times if raft_pg.max_apply_delay is lower, on a new leader, and during an index build.
 */
#define WATCH_MS			1000

/*
 * The longest interval, in milliseconds, between checks for processes that block the applier, on a
 * leader that has not caught up yet and while the maintenance worker is at work. In both cases
 * blockers are canceled without waiting for raft_pg.max_apply_delay: any on such a leader, and
 * otherwise that worker.
 */
#define URGENT_WATCH_MS		100

/*
 * To find deadlocks with the applier, the launcher follows at most this many lock waits from a
 * process that blocks the applier to a session that waits for the applier.
 */
#define MAX_CHAIN		4

/* A process that blocks the applier and was canceled, and may still have to be terminated. */
typedef struct Blocker
{
	int			pid;
	RaftTime	canceled_at;
	bool		terminated;
} Blocker;

/*
 * Why a process that blocks the applier is canceled or terminated; the server log shows the reason.
 */
typedef enum Reason
{
	REASON_DELAY,				/* the applier has waited for raft_pg.max_apply_delay */
	REASON_NEW_LEADER,			/* a new leader, or one with an orphan, cannot accept writes until
								 * its applier has caught up */
	REASON_DEADLOCK				/* the process itself waits for the applier, directly or through
								 * lock waits */
} Reason;

/* What the launcher knows about the lock waits during an applier's current transaction. */
typedef struct Watch
{
	RaftTime	batch;			/* when the applier began its current transaction; 0 = it is idle */
	RaftTime	seen;			/* time of the last check if the applier was waiting for a lock
								 * then, otherwise 0 */
	RaftTime	waited;			/* total time for which the applier has been seen waiting for locks
								 * since "batch" */
	bool		reported;		/* have we logged that a prepared transaction blocks the applier? */
	List	   *blockers;		/* a Blocker for each process canceled during this transaction of
								 * the applier, in TopMemoryContext */
	bool		(*may_fail) (int pid);	/* returns true if the process is a client's session that
										 * may be canceled with SQLSTATE 40001, which tells the
										 * client to retry */
} Watch;

static Watch *watches = NULL;	/* one Watch for each group that shared memory has room for */

/* --- finding the lock wait --- */

/*
 * Returns the PID of the applier, or of the process that works in its place: the snapshot worker
 * while that installs a Raft snapshot, or the parallel applier from its final entry on.
 */
static int
applier_pid(RaftGroup *group)
{
	int			parallel = raft_parallel_awaited_pid(group);

	return parallel != 0 ? parallel :
		(int) raft_group_worker_pid(group, raft_applying_worker(group));
}

/* Sets *tag to the heavyweight lock that this process is waiting for.  Returns false if none. */
static bool
awaited_lock(int pid, LOCKTAG *tag)
{
	BlockedProcsData *data = GetBlockerStatusData(pid);

	for (int i = 0; i < data->nlocks; i++)
	{
		const LockInstanceData *instance = &data->locks[i];

		if (instance->pid == pid && instance->waitLockMode != NoLock)
		{
			*tag = instance->locktag;
			return true;
		}
	}
	return false;
}

/* Returns true, and fills *wait, if another process blocks this one with a heavyweight lock. */
static bool
is_blocked(int pid, RaftLockWait *wait)
{
	/*
	 * The applier is seldom waiting, so first test that with raft_process_waits(), which takes
	 * none of the lock manager's LWLocks.
	 */
	if (!raft_process_waits(pid, &wait->since) || !awaited_lock(pid, &wait->tag))
		return false;
	wait->pids = raft_blocking_pids(pid);
	return wait->pids != NIL;
}

/* Returns the PIDs of the applier and then of its index workers, without which it cannot commit. */
static List *
applying_pids(RaftGroup *group)
{
	int			pid = applier_pid(group);

	return lcons_int(pid, raft_index_workers_pids(pid));
}

/*
 * The applier and its index workers often wait for each other's page locks and relation extension locks.
 * We ignore those waits.
 */
bool
raft_applier_waits(RaftGroup *group, RaftLockWait *wait)
{
	List	   *own = applying_pids(group);

	foreach_int(pid, own)
	{
		if (is_blocked(pid, wait) && (wait->pids = list_difference_int(wait->pids, own)) != NIL)
			return true;
	}
	return false;
}

bool
raft_is_blocking_applier(RaftGroup *group)
{
	MemoryContext context = raft_context_enter("raft_pg blockers");
	List	   *pids = lappend_int(applying_pids(group), raft_order_committing_pid(group));
	bool		found = false;
	TimestampTz since;

	for (int i = 0; i < list_length(pids) && !found; i++)
	{
		if (raft_process_waits(list_nth_int(pids, i), &since))
			pids = list_concat_unique_int(pids, raft_blocking_pids(list_nth_int(pids, i)));
		found = list_member_int(pids, MyProcPid);
	}
	raft_context_leave(context);
	return found;
}

void
raft_check_not_blocking_applier(RaftGroup *group)
{
	if (raft_is_blocking_applier(group))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("canceling statement due to conflict with the Raft applier"),
				 errdetail("The statement waits for the applier, which needs a lock that this transaction holds."),
				 errhint("Retry the transaction.")));
}

bool
raft_applier_is_late(RaftGroup *group)
{
	RaftTime	batch = raft_applying_since(group);

	return batch != 0 && raft_now() >= batch + WATCH_MS * 1000;
}

/*
 * Returns true if this node leads, but has not yet applied all entries of earlier leaders, or is about
 * to lift its write fence.  For that, the applier needs the locks of the prepared transactions.
 */
static bool
is_preparing_to_lead(RaftGroup *group)
{
	return raft_group_role(group) == RAFT_LEADER &&
		(!raft_group_has_caught_up(group) || raft_group_starting(group));
}

/*
 * Returns true if this node leads, accepts no writes until an orphan is applied, and its applier has begun
 * to lag.
 */
static bool
is_late_with_orphan(RaftGroup *group, const Watch *watch)
{
	return raft_group_role(group) == RAFT_LEADER && raft_order_fence(group) == RAFT_FENCE_RAISED &&
		raft_max_replay_lag_ms != 0 && raft_now() >= watch->batch + (RaftTime) raft_max_replay_lag_ms * 1000;
}

/*
 * Returns the interval, in microseconds, between checks for processes that block the applier, when
 * no index is being built. It is raft_pg.max_apply_delay (WATCH_MS if that is disabled), but at
 * least 10 ms and at most WATCH_MS, or at most URGENT_WATCH_MS on a leader that has not yet applied
 * all entries of earlier leaders.
 */
static RaftTime
usual_interval(RaftGroup *group)
{
	int			delay = raft_max_apply_delay_ms < 0 ? WATCH_MS : raft_max_apply_delay_ms;

	if (is_preparing_to_lead(group))
		delay = Min(delay, URGENT_WATCH_MS);
	return (RaftTime) Max(Min(delay, WATCH_MS), 10) * 1000;
}

RaftTime
raft_watch_interval(RaftGroup *group)
{
	int			most = raft_group_maintaining(group) ? URGENT_WATCH_MS : WATCH_MS;

	return Min(usual_interval(group), (RaftTime) most * 1000);
}

/* --- describing the lock wait --- */

/*
 * Returns a palloc'd description of the relation OID from a lock tag. The lowest OIDs are no
 * relations, but stand for the locks that committing sessions hold (order/commit_locks.h).
 */
static char *
table_name(Oid relation)
{
	char	   *name = get_rel_name(relation);

	if (relation <= RAFT_COMMIT_LOCKS)
		return pstrdup("a commit lock");
	if (name == NULL)
		return psprintf("relation %u", relation);
	return psprintf("table %s",
					quote_qualified_identifier(get_namespace_name(get_rel_namespace(relation)),
											   name));
}

/*
 * Returns the table of the row for which the applier is waiting, or InvalidOid if unknown.  A process that
 * waits for a row waits on the xid of the transaction that changed the row.  During that wait, it holds a
 * tuple lock, whose tag identifies the table.
 */
static Oid
table_of_awaited_row(RaftGroup *group)
{
	int			pid = applier_pid(group);
	LockData   *data = GetLockStatusData();

	for (int i = 0; i < data->nelements; i++)
	{
		const LockInstanceData *instance = &data->locks[i];

		if (instance->pid == pid && instance->holdMask != 0 &&
			instance->locktag.locktag_type == LOCKTAG_TUPLE)
			return (Oid) instance->locktag.locktag_field2;
	}
	return InvalidOid;
}

char *
raft_lock_object(RaftGroup *group, const RaftLockWait *wait)
{
	StringInfoData text;
	Oid			relation = InvalidOid;

	initStringInfo(&text);
	DescribeLockTag(&text, &wait->tag);
	if (group->database != MyDatabaseId)
		return text.data;

	switch ((LockTagType) wait->tag.locktag_type)
	{
		case LOCKTAG_RELATION:
		case LOCKTAG_RELATION_EXTEND:
			return table_name((Oid) wait->tag.locktag_field2);
		case LOCKTAG_PAGE:
		case LOCKTAG_TUPLE:
			relation = (Oid) wait->tag.locktag_field2;
			break;
		case LOCKTAG_TRANSACTION:
			relation = table_of_awaited_row(group);
			break;
		default:
			break;
	}
	return OidIsValid(relation) ? psprintf("a row of %s", table_name(relation)) : text.data;
}

char *
raft_lock_wait_text(RaftGroup *group, const RaftLockWait *wait)
{
	const char *separator = "";
	StringInfoData text;

	initStringInfo(&text);
	appendStringInfo(&text, "the applier waits for a lock on %s, blocked by ",
					 raft_lock_object(group, wait));
	foreach_int(pid, wait->pids)
	{
		if (pid == 0)
			appendStringInfo(&text, "%sa prepared transaction", separator);
		else
			appendStringInfo(&text, "%sprocess %d", separator, pid);
		separator = ", ";
	}
	if (wait->since != 0)
		appendStringInfo(&text, ", since %s", timestamptz_to_str(wait->since));
	return text.data;
}

/* --- ending the blockers --- */

/*
 * Writes "message", about a process that blocks the applier, to the server log. The detail explains
 * "reason" and names the awaited lock. "hint" may be NULL.
 */
static void
report_blocker(RaftGroup *group, const RaftLockWait *wait, Reason reason, const char *message,
			   const char *hint)
{
	StringInfoData text;

	initStringInfo(&text);
	DescribeLockTag(&text, &wait->tag);
	ereport(LOG,
			(errmsg_internal("%s", message),
			 reason == REASON_DEADLOCK ?
			 errdetail("The Raft applier of database %u, process %d, would deadlock with that process over a lock on %s.",
					   group->database, applier_pid(group), text.data) :
			 reason == REASON_NEW_LEADER ?
			 errdetail("The Raft applier of database %u, process %d, needs a lock on %s before this leader can take writes.",
					   group->database, applier_pid(group), text.data) :
			 errdetail("The Raft applier of database %u, process %d, has waited longer than \"raft_pg.max_apply_delay\" (%d ms) for a lock on %s.",
					   group->database, applier_pid(group), raft_max_apply_delay_ms, text.data),
			 hint ? errhint("%s", hint) : 0));
}

static Blocker *
find_blocker(Watch *watch, int pid)
{
	foreach_ptr(Blocker, known, watch->blockers)
	{
		if (known->pid == pid)
			return known;
	}
	return NULL;
}

/*
 * Cancels a process that blocks the applier. If the process was canceled before, terminates it
 * instead, once half of usual_interval() has passed since the cancel, because a cancel does not
 * release a lock that is held outside a running statement. Logs either action.
 *
 * A client's session for which watch->may_fail() is true is canceled with the signal for a recovery
 * conflict, whose handler does not check whether the server is in recovery.  So the session fails
 * with SQLSTATE 40001, exactly as on a standby.  That code would be wrong for a session whose entry
 * may be in the log.  So a session that waits in COMMIT or at the write fence gets an ordinary
 * cancel, as does any other process.
 */
static void
end_blocker(RaftGroup *group, Watch *watch, const RaftLockWait *wait, int pid, Reason reason)
{
	Blocker    *blocker = find_blocker(watch, pid);
	PGPROC	   *proc = BackendPidGetProc(pid);

	if (proc == NULL)
		return;					/* the process has already exited */
	if (blocker == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		blocker = palloc(sizeof(Blocker));
		watch->blockers = lappend(watch->blockers, blocker);
		MemoryContextSwitchTo(context);
		blocker->pid = pid;
		blocker->canceled_at = raft_now();
		blocker->terminated = false;
		report_blocker(group, wait, reason,
					   psprintf("canceling process %d, which blocks the Raft applier", pid), NULL);
		if (watch->may_fail(pid) && !raft_order_is_waiting(group, pid))
			raft_signal_lock_conflict(proc, pid);
		else
			(void) kill(pid, SIGINT);
	}
	else if (!blocker->terminated &&
			 raft_now() >= blocker->canceled_at + usual_interval(group) / 2)
	{
		blocker->terminated = true;
		report_blocker(group, wait, reason,
					   psprintf("terminating process %d, which blocks the Raft applier", pid), NULL);
		(void) kill(pid, SIGTERM);
	}
}

/*
 * Cancels the processes that block the applier, or terminates those canceled earlier. With
 * REASON_NEW_LEADER, spares sessions that themselves wait for the applier. A prepared transaction
 * cannot be ended, so it is only reported in the server log, once.
 */
static void
end_blockers(RaftGroup *group, Watch *watch, const RaftLockWait *wait, Reason reason)
{
	foreach_int(pid, wait->pids)
	{
		/*
		 * On a new leader, do not terminate a session that waits for the applier, in COMMIT or at
		 * the write fence. cancel_waiting() has already canceled the session, which needs a moment
		 * to find out whether its transaction commits.
		 */
		if (reason == REASON_NEW_LEADER && pid != 0 && raft_order_is_waiting(group, pid))
			continue;
		if (pid != 0)
			end_blocker(group, watch, wait, pid, reason);
		else if (!watch->reported)
		{
			watch->reported = true;
			report_blocker(group, wait, reason, "a prepared transaction blocks the Raft applier",
						   "Commit it or roll it back: see pg_prepared_xacts.");
		}
	}
}

/*
 * Returns true if the process waits for the applier, that is, if it waits in COMMIT or at the write
 * fence (raft_order_is_waiting()), or is blocked by such a session through a chain of at most
 * "depth" lock waits.  On the leader, the decision of a prepared transaction needs the applier,
 * too.
 */
static bool
waits_in_commit_order(RaftGroup *group, int pid, int depth)
{
	bool		found = raft_order_is_waiting(group, pid);

	if (found || depth == 0)
		return found;
	foreach_int(blocker, raft_blocking_pids(pid))
		found = found || (blocker == 0 ? raft_group_role(group) == RAFT_LEADER :
						  waits_in_commit_order(group, blocker, depth - 1));
	return found;
}

/*
 * Cancels those processes that block the applier while they wait for the applier themselves, unless
 * they were canceled before.
 *
 * A session whose entry is in the log keeps its locks until all earlier entries are applied.  If
 * the applier needs one of those locks, or a lock of a process that waits for them, neither can
 * continue, and PostgreSQL's deadlock detector does not see the cycle.  Once the session has
 * aborted, the applier executes its entry, too, if that is committed.
 */
static void
cancel_waiting(RaftGroup *group, Watch *watch, const RaftLockWait *wait)
{
	foreach_int(pid, wait->pids)
	{
		if (pid != 0 && find_blocker(watch, pid) == NULL &&
			waits_in_commit_order(group, pid, MAX_CHAIN))
			end_blocker(group, watch, wait, pid, REASON_DEADLOCK);
	}
}

/*
 * Cancels the maintenance worker if it blocks the applier with an index build or another task,
 * which it will retry by itself. Returns true if the worker was canceled.
 */
static bool
cancel_maintenance(RaftGroup *group, const RaftLockWait *wait)
{
	int			pid = (int) raft_group_worker_pid(group, RAFT_WORKER_MAINTENANCE);

	return pid != 0 && raft_group_maintaining(group) && list_member_int(wait->pids, pid) &&
		kill(pid, SIGINT) == 0;
}

/*
 * Cancels the applier, and returns true, if the prepared transaction that blocks it may be a local prepared
 * transaction of the group.  That would be a deadlock, since the COMMIT PREPARED would wait for the
 * applier.
 */
static bool
cancel_applier(RaftGroup *group)
{
	int			pid = applier_pid(group);

	return pid != 0 && raft_twophase_hooks->unblock_applier(group) && kill(pid, SIGINT) == 0;
}

/*
 * Checks whether the applier waits for a lock. If so, and it also did at the previous check, adds
 * the time between the checks to watch->waited. An index build, or a process that is deadlocked
 * with the applier, is canceled at once. Any other blocker is canceled or terminated once
 * watch->waited reaches raft_pg.max_apply_delay (unless that is -1), or without delay on a new
 * leader.
 */
static void
check_wait(RaftGroup *group, Watch *watch)
{
	RaftTime	now = raft_now();
	RaftLockWait wait;

	if (!raft_applier_waits(group, &wait))
	{
		watch->seen = 0;
		return;
	}
	if (watch->seen != 0)
		watch->waited += now - watch->seen;
	watch->seen = now;
	if (cancel_maintenance(group, &wait) && list_length(wait.pids) == 1)
		return;
	if (list_member_int(wait.pids, 0) && cancel_applier(group))
		return;
	cancel_waiting(group, watch, &wait);
	if (raft_max_apply_delay_ms >= 0 && watch->waited >= (RaftTime) raft_max_apply_delay_ms * 1000)
		end_blockers(group, watch, &wait, REASON_DELAY);
	else if (is_preparing_to_lead(group) || is_late_with_orphan(group, watch))
		end_blockers(group, watch, &wait, REASON_NEW_LEADER);
}

void
raft_watch_applier(RaftGroup *group, int n, bool (*may_fail) (int pid))
{
	RaftTime	batch = raft_applying_since(group);
	Watch	   *watch;
	MemoryContext context;

	if (watches == NULL)
		watches = MemoryContextAllocZero(TopMemoryContext, sizeof(Watch) * raft_max_groups);
	watch = &watches[n];
	if (batch != watch->batch)
	{
		list_free_deep(watch->blockers);
		memset(watch, 0, sizeof(Watch));
		watch->batch = batch;
		watch->may_fail = may_fail;
	}
	if (batch == 0 || raft_now() < batch + raft_watch_interval(group))
		return;

	context = raft_context_enter("raft_pg watch");
	check_wait(group, watch);
	raft_context_leave(context);
}
