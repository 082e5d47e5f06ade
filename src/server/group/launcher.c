/*-------------------------------------------------------------------------
 *
 * launcher.c
 *	  The launcher: starts and stops each group's workers according to the state
 *	  of the group.
 *
 * There is one launcher per server, connected to no database.  When it starts, it takes
 * a slot for each labeled database.  Then it sleeps until a slot or a node's role changes,
 * a worker exits or an applier is late.  The launcher, not the postmaster, restarts workers, because the
 * workers of a stopped group must not be restarted, and those that keep failing only after
 * growing delays.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <signal.h>

#include "access/xact.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "server/group/group.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/procsignal.h"
#include "storage/sinval.h"
#include "tcop/tcopprot.h"
#include "util/log_throttle.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#define LIBRARY_NAME		"raft_pg"

/* Delays before a worker that has exited is restarted. */
#define FIRST_PAUSE_MS		1000
#define LONGEST_PAUSE_MS	60000

/* A worker that has run for this long did not fail at its start: reset the delay. */
#define GOOD_LIFE_MS		INT64CONST(60000)

#define LAUNCHER_RESTART_SECONDS	2

/* What the launcher knows about one worker of a group. */
typedef struct Seat
{
	BackgroundWorkerHandle *handle; /* NULL if this launcher has not started one */
	RaftTime	started;
	RaftTime	not_before;		/* end of the delay; 0 = none */
	int			pause_ms;		/* the last delay; 0 = none */
	bool		noted;			/* node: raft_crashloop_note() without raft_crashloop_forget() so far */
	RaftLogThrottle no_slot;		/* limits messages about missing background worker slots */
	uint32		told;			/* notifier: changes that had been told at its start */
	bool		crash_delay_set;	/* node: the delay after server crashes has been set */
} Seat;

typedef struct GroupSeats
{
	Seat		seats[RAFT_WORKER_KINDS];
} GroupSeats;

static GroupSeats *all_seats;
static RaftGroupWatch watch_group = NULL;	/* set in the postmaster */

/* When the launcher must look again even if nobody wakes it; 0 = never. */
static RaftTime next_look;

static const char *const worker_type[] = {"raft_pg node", "raft_pg applier", "raft_pg flusher", "raft_pg snapshot",
	"raft_pg notifier"};
static const char *const worker_function[] = {"raft_node_main", "raft_applier_main", "raft_flusher_main",
	"raft_snapshot_main", "raft_notifier_main"};

void
raft_launcher_register(RaftGroupWatch watch)
{
	BackgroundWorker worker = {0};

	watch_group = watch;
	strlcpy(worker.bgw_name, "raft_pg launcher", sizeof(worker.bgw_name));
	strlcpy(worker.bgw_type, "raft_pg launcher", sizeof(worker.bgw_type));
	worker.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_RecoveryFinished;
	worker.bgw_restart_time = LAUNCHER_RESTART_SECONDS;
	strlcpy(worker.bgw_library_name, LIBRARY_NAME, sizeof(worker.bgw_library_name));
	strlcpy(worker.bgw_function_name, "raft_launcher_main", sizeof(worker.bgw_function_name));
	RegisterBackgroundWorker(&worker);
}

void
raft_launcher_wake(void)
{
	Latch	   *latch;

	SpinLockAcquire(&raft_shared->launcher_mutex);
	latch = raft_shared->launcher_latch;
	SpinLockRelease(&raft_shared->launcher_mutex);

	if (latch != NULL)
		SetLatch(latch);
}

static void
launcher_exit(int code, Datum arg)
{
	raft_crashloop_forget_all();
	SpinLockAcquire(&raft_shared->launcher_mutex);
	raft_shared->launcher_latch = NULL;
	SpinLockRelease(&raft_shared->launcher_mutex);
}

static void
look_again_at(RaftTime when)
{
	if (next_look == 0 || when < next_look)
		next_look = when;
}

/*
 * The notifier may start again at once if it has done its work.  And a worker that found no
 * background worker slot meanwhile can have this one.
 */
static void
notifier_ended(Seat *seat, RaftGroup *group)
{
	if (pg_atomic_read_u32(&group->role_changes_notified) != seat->told)
		seat->pause_ms = seat->not_before = 0;

	for (int i = 0; i < raft_shared->n_groups; i++)
	{
		for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
		{
			if (all_seats[i].seats[kind].no_slot.since != 0)
				all_seats[i].seats[kind].not_before = 0;
		}
	}
}

/*
 * Is the worker running, or about to start?  One that was started by an earlier launcher has no
 * handle, only its pid in the group.
 */
static bool
seat_taken(Seat *seat, RaftGroup *group, RaftWorkerKind kind, RaftTime now)
{
	pid_t		pid;

	if (seat->handle == NULL)
		return raft_group_worker_pid(group, kind) != 0;

	if (GetBackgroundWorkerPid(seat->handle, &pid) != BGWH_STOPPED)
		return true;

	/* it has exited since the last look */
	pfree(seat->handle);
	seat->handle = NULL;
	if (now - seat->started >= GOOD_LIFE_MS * 1000)
		seat->pause_ms = 0;
	seat->pause_ms = (seat->pause_ms == 0) ? FIRST_PAUSE_MS
		: Min(seat->pause_ms * 2, LONGEST_PAUSE_MS);
	seat->not_before = raft_deadline_in(seat->pause_ms);
	if (kind == RAFT_WORKER_NOTIFIER)
		notifier_ended(seat, group);
	return false;
}

/* Name of a database, palloc'd in the current context; NULL if it no longer exists. */
static char *
database_name(Oid database)
{
	MemoryContext context = CurrentMemoryContext;
	char	   *name;

	StartTransactionCommand();
	name = get_database_name(database);
	if (name != NULL)
		name = MemoryContextStrdup(context, name);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	return name;
}

/* Returns false if the database no longer exists. */
static bool
start_worker(Seat *seat, RaftGroup *group, Oid database, RaftWorkerKind kind, RaftTime now)
{
	BackgroundWorker worker = {0};
	char	   *name = database_name(database);
	MemoryContext oldcontext;

	if (name == NULL)
		return false;

	SpinLockAcquire(&group->mutex);
	strlcpy(group->database_name, name, sizeof(group->database_name));
	SpinLockRelease(&group->mutex);

	snprintf(worker.bgw_name, sizeof(worker.bgw_name), "%s: %s", worker_type[kind], name);
	strlcpy(worker.bgw_type, worker_type[kind], sizeof(worker.bgw_type));
	worker.bgw_flags = BGWORKER_SHMEM_ACCESS;
	if (kind != RAFT_WORKER_FLUSHER)
		worker.bgw_flags |= BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_RecoveryFinished;
	worker.bgw_restart_time = BGW_NEVER_RESTART;
	strlcpy(worker.bgw_library_name, LIBRARY_NAME, sizeof(worker.bgw_library_name));
	strlcpy(worker.bgw_function_name, worker_function[kind], sizeof(worker.bgw_function_name));
	worker.bgw_main_arg = ObjectIdGetDatum(database);
	worker.bgw_notify_pid = MyProcPid;

	/* write the note before the worker can cause a crash */
	if (kind == RAFT_WORKER_NODE)
	{
		raft_crashloop_note(database);
		seat->noted = true;
		seat->crash_delay_set = false;
	}

	seat->told = pg_atomic_read_u32(&group->role_changes_notified);

	/* the handle is kept in the seat */
	oldcontext = MemoryContextSwitchTo(TopMemoryContext);
	if (!RegisterDynamicBackgroundWorker(&worker, &seat->handle))
	{
		seat->handle = NULL;
		seat->not_before = raft_deadline_in(LONGEST_PAUSE_MS);
		if (kind != RAFT_WORKER_NOTIFIER) /* the group works without it */
			raft_group_set_error(group, "out of background worker slots",
								 "You might need to increase \"max_worker_processes\".");
		if (raft_log_throttle_due(&seat->no_slot, name))
			ereport(WARNING,
					(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
					 errmsg("out of background worker slots for the Raft group of database \"%s\"", name),
					 errdetail("Each group needs up to %d.  An attempt is made every %d seconds.",
							   RAFT_WORKER_KINDS, LONGEST_PAUSE_MS / 1000),
					 errhint("You might need to increase \"max_worker_processes\".")));
	}
	else
		(void) raft_log_throttle_end(&seat->no_slot);
	MemoryContextSwitchTo(oldcontext);

	seat->started = now;
	pfree(name);
	return true;
}

/* --- crashes of the server --- */

/* Takes back the note about a start once the worker has exited, or has run for long enough. */
static void
watch_start(Seat *seat, Oid database, bool taken, RaftTime now)
{
	RaftTime	good = seat->started + GOOD_LIFE_MS * 1000;

	if (!seat->noted)
		return;
	if (taken && now < good)
	{
		look_again_at(good);
		return;
	}
	raft_crashloop_forget(database);
	seat->noted = false;
}

/* Delays the start of a group that has probably crashed the server. */
static void
delay_after_crashes(Seat *seat, RaftGroup *group, Oid database)
{
	int			pause = raft_crashloop_pause_s(database);
	int			crashes = raft_crashloop_crashes(database);
	char	   *name;

	if (seat->crash_delay_set)
		return;
	seat->crash_delay_set = true;
	if (pause == 0)
		return;

	seat->not_before = raft_deadline_in(pause * 1000L);
	name = database_name(database);
	raft_group_set_error(group,
						 psprintf("the server has crashed %d times in a row soon after the start of this group; it is started again after a pause of %d s",
								  crashes, pause),
						 "raft_start() starts it at once.");
	ereport(WARNING,
			(errmsg("delaying the start of the Raft group of database \"%s\" by %d s",
					name ? name : "?", pause),
			 errdetail("The server has crashed %d times in a row soon after the start of this group.",
					   crashes),
			 errhint("raft_start() starts it at once.")));
}

/* Resets all delays, after raft_start() or when the group is not supposed to run. */
static void
forget_pauses(GroupSeats *seats, Oid database)
{
	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
		seats->seats[kind].pause_ms = seats->seats[kind].not_before = 0;
	if (raft_crashloop_crashes(database) > 0 && !seats->seats[RAFT_WORKER_NODE].noted)
		raft_crashloop_forget(database);
}

/* --- groups --- */

/* Frees the slot, or restarts the group if that has been requested meanwhile. */
static void
release_slot(RaftGroup *group)
{
	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	if (!group->drop_pending && raft_group_event(group, RAFT_GROUP_EVENT_WORKERS_GONE))
		raft_group_reset_slot(group, group->state == RAFT_GROUP_FREE ? InvalidOid : group->database);
	LWLockRelease(raft_shared->lock);
	ConditionVariableBroadcast(&group->state_cv);
}

static void
stop_slot(RaftGroup *group, Oid database)
{
	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	if (group->database == database)
		raft_group_stop(group);
	LWLockRelease(raft_shared->lock);
}

/* Has the leader changed since the notifier last told others about it? */
static bool
has_news(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->role_changes) != pg_atomic_read_u32(&group->role_changes_notified);
}

/*
 * The applier needs the log that the node worker opens, and a witness has none.  The snapshot worker does not need the log: a
 * new member begins with a copy.  The notifier waits for the applier, and must not take its background worker slot.
 */
static bool
is_wanted(RaftGroup *group, RaftWorkerKind kind, RaftGroupState state, const bool *taken)
{
	switch (kind)
	{
		case RAFT_WORKER_APPLIER:
			return state == RAFT_GROUP_RUNNING && !group->is_witness;
		case RAFT_WORKER_SNAPSHOT:
			return pg_atomic_read_u32(&group->snapshot_wanted) != 0;
		case RAFT_WORKER_NOTIFIER:
			return state == RAFT_GROUP_RUNNING && taken[RAFT_WORKER_APPLIER] && has_news(group);
		default:
			return true;
	}
}

/* Starts or stops workers as the group's state requires.  Returns true if the slot has changed. */
static bool
look_at_group(RaftGroup *group, GroupSeats *seats, RaftTime now)
{
	RaftGroupState state;
	Oid			database;
	bool		drop_pending;
	bool		restart_now;
	bool		taken[RAFT_WORKER_KINDS];
	bool		any_taken = false;

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	state = group->state;
	database = group->database;
	drop_pending = group->drop_pending;
	restart_now = group->restart_now;
	group->restart_now = false;
	LWLockRelease(raft_shared->lock);

	if (state == RAFT_GROUP_FREE)
		return false;

	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
	{
		taken[kind] = seat_taken(&seats->seats[kind], group, (RaftWorkerKind) kind, now);
		any_taken |= taken[kind];
	}
	watch_start(&seats->seats[RAFT_WORKER_NODE], database, taken[RAFT_WORKER_NODE], now);
	if (restart_now)
		forget_pauses(seats, database);

	if (state != RAFT_GROUP_STARTING && state != RAFT_GROUP_RUNNING)
	{
		raft_group_terminate_workers(group);
		forget_pauses(seats, database);
		if (any_taken || drop_pending)
			return false;		/* we are woken when a worker exits or the drop ends */
		if (state == RAFT_GROUP_FAILED)
			return false;
		release_slot(group);
		return true;
	}

	if (taken[RAFT_WORKER_NOTIFIER] && has_news(group))
		raft_group_update_notifier(group);

	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
	{
		Seat	   *seat = &seats->seats[kind];

		if (taken[kind] || !is_wanted(group, (RaftWorkerKind) kind, state, taken))
			continue;
		if (kind == RAFT_WORKER_NODE)
			delay_after_crashes(seat, group, database);
		if (seat->not_before <= now &&
			!start_worker(seat, group, database, (RaftWorkerKind) kind, now))
		{
			stop_slot(group, database);
			return true;
		}
		taken[kind] = seat->handle != NULL;
		if (seat->not_before > now)
			look_again_at(seat->not_before);
	}
	return false;
}

static void
scan_labels(void)
{
	StartTransactionCommand();
	raft_autostart_scan();
	CommitTransactionCommand();
}

/* Looks at all groups until there is nothing to do right now. */
static void
look_at_groups(void)
{
	bool		changed;

	do
	{
		RaftTime	now = raft_now();

		changed = false;
		next_look = 0;
		for (int i = 0; i < raft_shared->n_groups; i++)
			changed |= look_at_group(&raft_shared->groups[i], &all_seats[i], now);

		/* another database may be waiting for a slot that has become free */
		if (changed)
			scan_labels();
	} while (changed);
}

static void
watch_groups(void)
{
	for (int i = 0; i < raft_shared->n_groups; i++)
	{
		RaftTime	again = watch_group(&raft_shared->groups[i], i);

		if (again != 0)
			look_again_at(again);
	}
}

static void
launcher_body(void *arg)
{
	uint32		wait_event = raft_wait_event_new("RaftLauncherMain");

	all_seats = MemoryContextAllocZero(TopMemoryContext,
									   raft_shared->n_groups * sizeof(GroupSeats));
	raft_crashloop_load();
	scan_labels();

	for (;;)
	{
		long		timeout;

		raft_worker_end_if_asked();
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
		if (catchupInterruptPending)
			ProcessCatchupInterrupt();

		look_at_groups();
		watch_groups();
		pgstat_report_stat(false);

		timeout = raft_remaining_ms(next_look);
		(void) WaitLatch(MyLatch,
						 WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (timeout >= 0 ? WL_TIMEOUT : 0),
						 timeout, wait_event);
		ResetLatch(MyLatch);
	}
}

/* On SIGTERM exits with code 1: after code 0 the postmaster would never restart the launcher. */
void
raft_launcher_main(Datum arg)
{
	before_shmem_exit(launcher_exit, (Datum) 0);
	SpinLockAcquire(&raft_shared->launcher_mutex);
	raft_shared->launcher_latch = MyLatch;
	SpinLockRelease(&raft_shared->launcher_mutex);

	raft_worker_run(InvalidOid, 1, launcher_body, NULL);
}
