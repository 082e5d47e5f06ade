/*-------------------------------------------------------------------------
 *
 * residents.c
 *	  Background workers of other extensions work only on the leader.
 *
 * A resident is a worker that the postmaster starts only on a primary, and starts again when it
 * fails, such as pg_cron's scheduler.  It assumes that it can write, that no other server does its
 * work, and that triggers tell it when its tables change.  None of this holds on a follower.
 *
 * So in a replicated database a follower treats it as a standby does.  It begins to work when the
 * node leads, and is terminated when that leadership ends.  PostgreSQL has no hook for the start
 * of a worker, so the resident itself waits, at the end of its connection to the database.
 *
 * The workers of subscriptions are residents too.  PostgreSQL starts them again by other means, and
 * they must not read the progress of their origins before the applier has brought it up to date.
 *
 * A resident without a database, such as TimescaleDB's launcher, starts workers for the databases
 * in which it finds its extension.  It serves the whole server, so it never waits.  But it has not
 * noticed what a follower has applied, and its workers there have failed for good.  So it is
 * started anew when a follower becomes the leader, as it would be when a standby is promoted.
 *
 * Other workers that run once are left alone: some process waits for their end, and a terminated
 * one would not come back.  Their writes are refused like those of clients.
 *
 *-------------------------------------------------------------------------
 */
#include "session/residents.h"

#include <signal.h>

#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "replication/logicallauncher.h"
#include "replication/logicalworker.h"
#include "replication/order/shared.h"
#include "server/group/workers.h"
#include "server/net/shutdown.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/shmem.h"
#include "utils/snapmgr.h"

typedef enum ResidentState
{
	RESIDENT_ABSENT,
	RESIDENT_WAITING,
	RESIDENT_WORKING,
	RESIDENT_DISMISSED			/* the launcher has sent SIGTERM */
} ResidentState;

typedef struct Resident
{
	ResidentState state;
	pid_t		pid;
	Latch	   *latch;
	Oid			database;		/* InvalidOid = none */
	RaftTerm	term;			/* in which it began to work; 0 = the database had no group */
	uint64		followed;		/* without a database: a bit for each group that has followed */
} Resident;

typedef struct Residents
{
	slock_t		mutex;
	int			n;				/* no slot from here on has ever been used */
	Resident	slots[FLEXIBLE_ARRAY_MEMBER];
} Residents;

static Residents *residents = NULL;

/* The slot of this process. */
static Resident *me = NULL;

/* --- shared memory --- */

static Size
residents_size(void)
{
	return add_size(offsetof(Residents, slots), mul_size(max_worker_processes, sizeof(Resident)));
}

void
raft_residents_shmem_request(void)
{
	RequestAddinShmemSpace(residents_size());
}

void
raft_residents_shmem_startup(void)
{
	bool		found;

	residents = ShmemInitStruct("raft_pg_residents", residents_size(), &found);
	if (found)
		return;
	memset(residents, 0, residents_size());
	SpinLockInit(&residents->mutex);
}

/* --- in the resident --- */

/* Returns true for a resident.  The launchers of PostgreSQL and of raft_pg are none. */
static bool
is_resident(const BackgroundWorker *worker)
{
	if (worker == NULL || worker->bgw_start_time != BgWorkerStart_RecoveryFinished ||
		IsLogicalLauncher() || strcmp(worker->bgw_library_name, "raft_pg") == 0)
		return false;
	return worker->bgw_restart_time != BGW_NEVER_RESTART || IsLogicalWorker();
}

/* Many workers answer SIGTERM with exit code 0, after which they would never be started again. */
static void
leave_at_exit(int code, Datum arg)
{
	bool		is_dismissed;

	SpinLockAcquire(&residents->mutex);
	is_dismissed = me->state == RESIDENT_DISMISSED;
	me->state = RESIDENT_ABSENT;
	SpinLockRelease(&residents->mutex);
	if (is_dismissed && code == 0)
		proc_exit(1);
}

/* There is a slot for every background worker of the server. */
static void
take_slot(void)
{
	int			i = 0;

	SpinLockAcquire(&residents->mutex);
	while (residents->slots[i].state != RESIDENT_ABSENT)
		i++;
	me = &residents->slots[i];
	*me = (Resident) {RESIDENT_WAITING, MyProcPid, MyLatch, MyDatabaseId, 0, 0};
	residents->n = Max(residents->n, i + 1);
	SpinLockRelease(&residents->mutex);
	before_shmem_exit(leave_at_exit, (Datum) 0);
}

static bool
needs_leader(Oid database)
{
	return raft_read_only_followers && raft_database_is_member(database) &&
		raft_database_is_replicated(database);
}

/*
 * Lets this resident work if the node leads and takes writes.  Returns false if it must wait.  If
 * that is only for the write fence, it is woken when the fence is lifted.
 */
static bool
begin_work(void)
{
	RaftGroup  *group = OidIsValid(MyDatabaseId) ? raft_group_find_unlocked(MyDatabaseId) : NULL;
	RaftTerm	term = group == NULL ? 0 : raft_group_term(group);

	if (OidIsValid(MyDatabaseId) && needs_leader(MyDatabaseId))
	{
		if (group == NULL || raft_group_role(group) != RAFT_LEADER)
			return false;
		ConditionVariablePrepareToSleep(&group->state_cv);
		if (raft_order_fence(group) == RAFT_FENCE_RAISED)
			return false;
		ConditionVariableCancelSleep();
	}
	SpinLockAcquire(&residents->mutex);
	me->state = RESIDENT_WORKING;
	me->term = term;
	SpinLockRelease(&residents->mutex);
	raft_launcher_wake();		/* it may have missed a change that came meanwhile */
	return true;
}

/*
 * What die() does, as a handler for sigaction().  pqsignal() won't serve: from PostgreSQL 17 on it
 * keeps the handlers in a table of its own, from which the worker's could not be put back.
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

/* The wait may last for months, so it holds no lock and no MVCC snapshot. */
static void
await_leadership(void)
{
	uint32		wait_event = raft_wait_event("RaftAwaitLeadership");
	struct sigaction ours = {.sa_handler = handle_sigterm,.sa_flags = SA_RESTART};
	struct sigaction theirs;

	/* the worker's own handler may only set a flag, and may have done so already */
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
		InvalidateCatalogSnapshot();
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH, 0, wait_event);
		ConditionVariableCancelSleep();
		ResetLatch(MyLatch);
		raft_handle_interrupts();
	} while (!begin_work());
	sigaction(SIGTERM, &theirs, NULL);
	CHECK_FOR_INTERRUPTS();
	SetLatch(MyLatch);			/* for what its other handlers have noted meanwhile */
}

void
raft_residents_xact_event(XactEvent event)
{
	if (!IsInitProcessingMode() || event != XACT_EVENT_PRE_COMMIT || IsBinaryUpgrade ||
		!is_resident(MyBgworkerEntry))
		return;
	take_slot();
	if (!begin_work())
		await_leadership();
}

/* --- in the launcher --- */

/* Terminates a resident because the node of this database has another role, if that concerns it. */
static void
dismiss(Resident *slot, const Resident *seen, Oid database)
{
	MemoryContext context = CurrentMemoryContext;
	bool		must_end;

	StartTransactionCommand();
	must_end = needs_leader(database);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);

	SpinLockAcquire(&residents->mutex);
	must_end = must_end && slot->state == RESIDENT_WORKING && slot->pid == seen->pid;
	if (must_end)
		slot->state = RESIDENT_DISMISSED;
	SpinLockRelease(&residents->mutex);
	if (must_end && kill(seen->pid, SIGTERM) == 0)
		ereport(LOG,
				(errmsg("restarting the background worker with PID %d because the leader of a Raft group has changed",
						(int) seen->pid)));
}

/* Restarts a resident without a database if the n-th group's node leads, after it has followed. */
static void
watch_server_wide(Resident *slot, const Resident *seen, RaftGroup *group, int n)
{
	uint64		bit = UINT64CONST(1) << n;

	if (raft_group_role(group) == RAFT_LEADER && (seen->followed & bit) != 0)
		dismiss(slot, seen, group->database);
	else if (raft_group_role(group) == RAFT_FOLLOWER && raft_group_leader(group) != 0)
	{
		SpinLockAcquire(&residents->mutex);
		slot->followed |= bit;
		SpinLockRelease(&residents->mutex);
	}
}

void
raft_watch_residents(RaftGroup *group, int n)
{
	for (int i = 0; i < residents->n; i++)
	{
		Resident	seen;

		SpinLockAcquire(&residents->mutex);
		seen = residents->slots[i];
		SpinLockRelease(&residents->mutex);

		/* one that waits may have no group: its node is stopped, or has just left */
		if (seen.state == RESIDENT_WAITING)
			SetLatch(seen.latch);
		else if (seen.state == RESIDENT_WORKING && !OidIsValid(seen.database))
			watch_server_wide(&residents->slots[i], &seen, group, n);
		else if (seen.state == RESIDENT_WORKING && seen.database == group->database &&
				 (raft_group_role(group) != RAFT_LEADER || raft_group_term(group) != seen.term))
			dismiss(&residents->slots[i], &seen, group->database);
	}
}
