/*-------------------------------------------------------------------------
 *
 * primary_only.c
 *	  Lets the permanent background workers of other extensions run only on the leader.
 *
 * A "primary-only worker" is a background worker that the postmaster starts only on a primary, and restarts
 * when it fails, such as pg_cron's scheduler.  It assumes that it can write, that no other server
 * does its work, and that triggers tell it when its tables change.  None of this holds on a
 * follower.
 *
 * So in a replicated database a follower treats a primary-only worker as a standby would.  The worker begins to
 * work when the node leads, and is terminated when that leadership ends.  PostgreSQL has no hook for the start of
 * a worker, so we make the worker itself wait, at the end of InitPostgres().
 *
 * A permanent worker that may also start on a standby, such as Citus's maintenance daemon, is a
 * primary-only worker if it connects to a database.  Such a worker asks RecoveryInProgress() whether to do the
 * duties of a primary, and would do them on every follower.  On a real standby we do not make it wait.
 *
 * We also treat the workers of subscriptions as primary-only workers, although the logical replication launcher
 * restarts them rather than the postmaster.  They must not read the progress of their replication origins before
 * all entries are applied (logical/subscriptions/subscription_workers.c).
 *
 * A primary-only worker without a database, such as TimescaleDB's launcher, starts workers for the databases
 * in which it finds its extension.  It serves the whole server, so it never waits.  But it does not
 * notice what a follower applies, and the workers that it started there have failed for good.  So
 * we restart it when a follower becomes the leader, just as it would start when a standby is
 * promoted.
 *
 * Other workers that run only once are left alone: some process waits for their end, and they would
 * not be restarted if we terminated them.  Their writes are refused like those of clients.
 *
 *-------------------------------------------------------------------------
 */
#include "session/primary_only.h"

#include <signal.h>

#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "replication/commit/fence.h"
#include "replication/logicallauncher.h"
#include "replication/logicalworker.h"
#include "server/group/workers.h"
#include "server/instance/node_label.h"
#include "server/net/shutdown.h"
#include "session/stale_login.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/shmem.h"
#include "util/pg_private.h"
#include "utils/snapmgr.h"

typedef enum PrimaryOnlyState
{
	PRIMARY_ONLY_ABSENT,		/* the slot is free */
	PRIMARY_ONLY_WAITING,		/* the worker waits for this node to lead */
	PRIMARY_ONLY_WORKING,		/* the worker is running its own code */
	PRIMARY_ONLY_DISMISSED		/* our launcher has sent the worker SIGTERM, to restart it */
} PrimaryOnlyState;

/*
 * The shared state of one "primary-only worker": a permanent background worker of another extension, such as
 * pg_cron's scheduler, that may work in a replicated database only while the node leads.
 */
typedef struct PrimaryOnlyWorker
{
	PrimaryOnlyState state;
	pid_t		pid;
	Latch	   *latch;
	Oid			database;		/* InvalidOid if it is not connected to a database */
	RaftTerm	term;			/* the node's term when this worker was allowed to begin its work;
								 * 0 if there was no running node */

	/*
	 * Only for a worker that is not connected to a database: bit n is set if the node in group
	 * slot n has been a follower while this worker was running.  The worker is restarted when such
	 * a node becomes the leader.
	 */
	uint64		followed[RAFT_MAX_GROUPS / 64];
} PrimaryOnlyWorker;

/*
 * The shared array of this server's "primary-only workers", the permanent background workers of other
 * extensions.  It has max_worker_processes slots.
 */
typedef struct PrimaryOnlyWorkers
{
	slock_t		mutex;
	int			n;				/* only the first n slots have ever been used */
	PrimaryOnlyWorker slots[FLEXIBLE_ARRAY_MEMBER];
} PrimaryOnlyWorkers;

static PrimaryOnlyWorkers *primary_only_workers = NULL;

/*
 * This process's slot in shared memory, if it is a permanent background worker of another extension
 * or of a subscription; otherwise NULL.
 */
static PrimaryOnlyWorker *me = NULL;

/* --- shared memory --- */

static Size
primary_only_size(void)
{
	return add_size(offsetof(PrimaryOnlyWorkers, slots), mul_size(max_worker_processes, sizeof(PrimaryOnlyWorker)));
}

void
raft_primary_only_shmem_request(void)
{
	RequestAddinShmemSpace(primary_only_size());
}

void
raft_primary_only_shmem_startup(void)
{
	bool		found;

	primary_only_workers = ShmemInitStruct("raft_pg_primary_only", primary_only_size(), &found);
	if (found)
		return;
	memset(primary_only_workers, 0, primary_only_size());
	SpinLockInit(&primary_only_workers->mutex);
}

/* --- in the other extension's background worker --- */

/*
 * Returns true if this process is a "primary-only worker": a background worker that has a database or starts
 * only after recovery, and that is restarted when it fails or belongs to a subscription.  The
 * logical replication launcher and raft_pg's own workers do not count.  "worker" is this process's
 * registration, or NULL if it is no background worker.
 */
static bool
is_primary_only(const BackgroundWorker *worker)
{
	if (worker == NULL || IsLogicalLauncher() || strcmp(worker->bgw_library_name, "raft_pg") == 0)
		return false;
	if (worker->bgw_start_time != BgWorkerStart_RecoveryFinished && !OidIsValid(MyDatabaseId))
		return false;
	return worker->bgw_restart_time != BGW_NEVER_RESTART || IsLogicalWorker();
}

/*
 * before_shmem_exit() callback that frees this background worker's slot in primary_only_workers.  If raft_pg's
 * launcher has terminated the worker in order to restart it, it also turns exit code 0 into 1.  Many workers exit
 * with 0 on SIGTERM, and the postmaster would then never restart them.
 */
static void
leave_at_exit(int code, Datum arg)
{
	bool		is_dismissed;

	SpinLockAcquire(&primary_only_workers->mutex);
	is_dismissed = me->state == PRIMARY_ONLY_DISMISSED;
	me->state = PRIMARY_ONLY_ABSENT;
	SpinLockRelease(&primary_only_workers->mutex);
	if (is_dismissed && code == 0)
		proc_exit(1);
}

/*
 * Gives this background worker a slot in the shared array primary_only_workers, in state PRIMARY_ONLY_WAITING. A
 * free slot always exists, because there is one for every background worker that the server can have.
 */
static void
take_slot(void)
{
	int			i = 0;

	SpinLockAcquire(&primary_only_workers->mutex);
	while (primary_only_workers->slots[i].state != PRIMARY_ONLY_ABSENT)
		i++;
	me = &primary_only_workers->slots[i];
	*me = (PrimaryOnlyWorker) {PRIMARY_ONLY_WAITING, MyProcPid, MyLatch, MyDatabaseId, 0, {0}};
	primary_only_workers->n = Max(primary_only_workers->n, i + 1);
	SpinLockRelease(&primary_only_workers->mutex);
	before_shmem_exit(leave_at_exit, (Datum) 0);
}

/*
 * Marks this background worker as PRIMARY_ONLY_WORKING and returns true, if it may begin its work: if
 * it is not connected to a database, if its database is not replicated, on a standby, or if this node
 * leads and accepts writes.  Returns false if the worker must wait.  If only the write fence is in
 * the way, our latch will be set when the fence is lifted.
 */
static bool
begin_work(void)
{
	/*
	 * Read the catalog before the group's state, since a catalog access can wait and thus reset
	 * our latch.
	 */
	bool		is_replicated = OidIsValid(MyDatabaseId) && raft_database_is_replicated(MyDatabaseId);
	RaftGroup  *group = OidIsValid(MyDatabaseId) ? raft_group_find_unlocked(MyDatabaseId) : NULL;
	RaftTerm	term = group == NULL ? 0 : raft_group_term(group);

	if (is_replicated && !RecoveryInProgress())
	{
		if (group == NULL || raft_group_role(group) != RAFT_LEADER)
			return false;
		ConditionVariablePrepareToSleep(&group->state_cv);
		if (raft_fence_holds_writers(group))
			return false;
		ConditionVariableCancelSleep();
	}
	SpinLockAcquire(&primary_only_workers->mutex);
	me->state = PRIMARY_ONLY_WORKING;
	me->term = term;
	SpinLockRelease(&primary_only_workers->mutex);

	/*
	 * Have the launcher check this worker: it may have ignored a change of the node's role while
	 * we were still marked as waiting.
	 */
	raft_launcher_wake();
	return true;
}

/*
 * SIGTERM handler that does what die() does.  It is installed with sigaction(), not pqsignal():
 * from PostgreSQL 17 on, pqsignal() keeps the handlers in a table of its own, from which we could
 * not restore the worker's handler afterwards.
 */
static void
handle_sigterm(int signo)
{
	int			save_errno = errno;

	InterruptPending = true;
	ProcDiePending = true;
	SetLatch(MyLatch);
	errno = save_errno;
}

/*
 * Makes another extension's background worker sleep until begin_work() succeeds, normally because
 * this node has become the leader.  That may take months, so we release the lock that
 * InitPostgres() has taken on the database, and hold no MVCC snapshot.
 */
static void
await_leadership(void)
{
	uint32		wait_event = raft_wait_event("RaftAwaitLeadership");
	struct sigaction ours = {.sa_handler = handle_sigterm,.sa_flags = SA_RESTART};
	struct sigaction theirs;

	/*
	 * Use our own SIGTERM handler while we wait, because the handler of the other extension's
	 * worker might do no more than set a flag that we cannot see.  That handler might have run
	 * already, so also check whether the server is shutting down.
	 */
	sigemptyset(&ours.sa_mask);
	sigaction(SIGTERM, &ours, &theirs);
	if (raft_server_is_stopping())
		proc_exit(1);

	ereport(LOG,
			(errmsg("background worker \"%s\" waits until this node leads its Raft group",
					MyBgworkerEntry->bgw_name)));
	UnlockSharedObject(DatabaseRelationId, MyDatabaseId, 0, RowExclusiveLock);
	do
	{
		/* A subscription would otherwise keep this server's dead rows for as long as we wait. */
		int			timeout = raft_subscription_release_dead_tuples() ? WL_TIMEOUT : 0;

		InvalidateCatalogSnapshot();
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | timeout,
						 wal_retrieve_retry_interval, wait_event);
		ConditionVariableCancelSleep();
		ResetLatch(MyLatch);
		raft_handle_interrupts();
	} while (!begin_work());
	sigaction(SIGTERM, &theirs, NULL);
	CHECK_FOR_INTERRUPTS();
	SetLatch(MyLatch);			/* let the worker see signals that arrived while we waited */
}

void
raft_primary_only_xact_event(XactEvent event)
{
	if (!IsInitProcessingMode() || event != XACT_EVENT_PRE_COMMIT || IsBinaryUpgrade ||
		!is_primary_only(MyBgworkerEntry))
		return;
	take_slot();

	/*
	 * Another extension's worker may have chosen its database by name, so we must check below that
	 * the database has not been renamed.  The workers of subscriptions connect by OID.
	 */
	if (OidIsValid(MyDatabaseId) && raft_database_is_replicated(MyDatabaseId) && !IsLogicalWorker())
		raft_login_note_worker();
	if (!begin_work())
		await_leadership();
	raft_login_confirm_name(raft_wait_timeout_ms);
}

/* --- in the launcher --- */

/*
 * Sends SIGTERM to the background worker in "slot", so that it is restarted, because the role of
 * the node in "database" has changed.  Does nothing if that database is not replicated,
 * or if the slot is no longer in state PRIMARY_ONLY_WORKING with the PID in "seen", the caller's
 * earlier copy of the slot.
 */
static void
restart_worker(PrimaryOnlyWorker *slot, const PrimaryOnlyWorker *seen, Oid database)
{
	MemoryContext context = CurrentMemoryContext;
	bool		must_end;

	StartTransactionCommand();
	must_end = raft_database_is_replicated(database);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);

	SpinLockAcquire(&primary_only_workers->mutex);
	must_end = must_end && slot->state == PRIMARY_ONLY_WORKING && slot->pid == seen->pid;
	if (must_end)
		slot->state = PRIMARY_ONLY_DISMISSED;
	SpinLockRelease(&primary_only_workers->mutex);
	if (must_end && kill(seen->pid, SIGTERM) == 0)
		ereport(LOG,
				(errmsg("restarting the background worker with PID %d because the leader of a Raft group has changed",
						(int) seen->pid)));
}

/*
 * Checks another extension's background worker that is not connected to a database, against the
 * group in slot n.  Records in the worker's "slot" when that group's node is a follower with a
 * known leader, and calls restart_worker() to restart the worker once the node has become the leader.
 * "seen" is the caller's copy of the worker's slot.
 */
static void
watch_server_wide(PrimaryOnlyWorker *slot, const PrimaryOnlyWorker *seen, RaftGroup *group, int n)
{
	uint64		bit = UINT64CONST(1) << n % 64;

	if (raft_group_role(group) == RAFT_LEADER && (seen->followed[n / 64] & bit) != 0)
		restart_worker(slot, seen, group->database);
	else if (raft_group_role(group) == RAFT_FOLLOWER && raft_group_leader(group) != 0)
	{
		SpinLockAcquire(&primary_only_workers->mutex);
		slot->followed[n / 64] |= bit;
		SpinLockRelease(&primary_only_workers->mutex);
	}
}

void
raft_watch_primary_only_workers(RaftGroup *group, int n)
{
	for (int i = 0; i < primary_only_workers->n; i++)
	{
		PrimaryOnlyWorker seen;

		SpinLockAcquire(&primary_only_workers->mutex);
		seen = primary_only_workers->slots[i];
		SpinLockRelease(&primary_only_workers->mutex);

		/*
		 * Wake every background worker that waits for its node to lead, whatever its database.
		 * This function is called only for running groups, and that worker's node may be stopped
		 * or may just have left its group.
		 */
		if (seen.state == PRIMARY_ONLY_WAITING)
			SetLatch(seen.latch);
		else if (seen.state == PRIMARY_ONLY_WORKING && !OidIsValid(seen.database))
			watch_server_wide(&primary_only_workers->slots[i], &seen, group, n);
		else if (seen.state == PRIMARY_ONLY_WORKING && seen.database == group->database &&
				 (raft_group_role(group) != RAFT_LEADER || raft_group_term(group) != seen.term))
			restart_worker(&primary_only_workers->slots[i], &seen, group->database);
	}
}
