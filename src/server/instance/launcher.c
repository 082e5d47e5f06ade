/*-------------------------------------------------------------------------
 *
 * launcher.c
 *	  The launcher: starts and stops each group's workers according to the group's state.
 *
 * There is one launcher per server, connected to no database.  When it starts, it takes a slot in
 * our shared memory for each database that has our security label (node_label.c).  Then it sleeps
 * until a group's state or a node's role changes, a worker exits or an applier is late.  The
 * launcher, not the postmaster, restarts workers, because the workers of a stopped group must not
 * be restarted, and those that keep failing only after growing delays.
 *
 * Parallel queries, subscriptions and other extensions can take every free background worker slot
 * (max_worker_processes), for hours.  So the launcher occupies the worker slots that the groups may
 * need later, and gives one up when it starts a worker: see reserve_slots().
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <signal.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "server/instance/database_label.h"
#include "server/instance/launcher.h"
#include "server/instance/node_label.h"
#include "server/instance/priority.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/procsignal.h"
#include "util/catalog_rows.h"
#include "util/log_throttle.h"
#include "util/pg_private.h"
#include "utils/builtins.h"

#define LIBRARY_NAME		"raft_pg"

/*
 * A worker that has exited is restarted after FIRST_DELAY_MS.  The delay doubles with each further
 * exit, up to LONGEST_DELAY_MS.
 */
#define FIRST_DELAY_MS		1000
#define LONGEST_DELAY_MS	60000

/*
 * If a worker ran for this long before it exited, the delay before its restart falls back to
 * FIRST_DELAY_MS.
 */
#define STABLE_AFTER_MS		INT64CONST(60000)

/*
 * The longest interval between attempts to get a background worker slot.  When a worker has waited
 * this long for a slot, the launcher also logs a warning (note_no_worker_slot()).
 */
#define SLOT_PATIENCE_MS	1000

/*
 * A node that starts causes several processes and connections on each server.  If hundreds did so at once,
 * their connections would time out.  So at most MAX_STARTING nodes may be waiting for their first leader,
 * not counting those that have done so for raft_pg.connect_timeout.  If not even the main group has a leader,
 * there is little to wait for, and we stop counting a node after START_PATIENCE_MS.
 */
#define MAX_STARTING		8
#define START_PATIENCE_MS	500

#define LAUNCHER_RESTART_SECONDS	2

/* The worker slots that we add for each group: three permanent ones, and two for the other kinds. */
#define WORKERS_PER_GROUP	5

/* What the launcher knows about one worker of a group. */
typedef struct WorkerInfo
{
	BackgroundWorkerHandle *handle; /* NULL if this launcher has not started one */
	RaftTime	started;
	RaftTime	not_before;		/* earliest time for the next start; 0 = at once */
	int			delay_ms;		/* the last delay before a restart; 0 = none */
	bool		noted;			/* node worker only: this start is recorded as a possible cause of
								 * a crash (crashloop.c) */
	RaftTime	slot_wanted;	/* since when the worker waits for a background worker slot; 0 = it
								 * does not wait */
	RaftLogThrottle no_slot;	/* limits the warning about missing worker slots */
	uint32		done;			/* count_done() when the worker was started */
	bool		crash_delay_set;	/* node worker only: the delay after server crashes is already
									 * set for the next start */
} WorkerInfo;

typedef struct GroupWorkers
{
	WorkerInfo	workers[RAFT_WORKER_KINDS];
	int			n_reserved;		/* worker slots to keep for workers that are not running */
} GroupWorkers;

/* The launcher's own state for each group, in the order of raft_shared->groups. */
static GroupWorkers *all_groups;
static RaftGroupWatch watch_groups = NULL;	/* called at every wake-up; set by
											 * raft_launcher_register() */

/* When the launcher must wake up even if its latch is not set; 0 = never. */
static RaftTime next_wakeup;

/* How many more node workers may be started now; see MAX_STARTING. */
static int	n_startable;

/* The handles by which this launcher occupies background worker slots, in TopMemoryContext. */
static List *reserved_slots = NIL;

/* The bgw_type and the entry point of each kind of worker. */
static const struct
{
	const char *type;
	const char *function;
}			kinds[RAFT_WORKER_KINDS] = {
	[RAFT_WORKER_NODE] = {"raft_pg node", "raft_node_main"},
	[RAFT_WORKER_APPLIER] = {"raft_pg applier", "raft_applier_main"},
	[RAFT_WORKER_FLUSHER] = {"raft_pg flusher", "raft_flusher_main"},
	[RAFT_WORKER_PARALLEL] = {"raft_pg parallel applier", "raft_parallel_main"},
	[RAFT_WORKER_SNAPSHOT] = {"raft_pg snapshot", "raft_snapshot_main"},
	[RAFT_WORKER_NOTIFIER] = {"raft_pg notifier", "raft_notifier_main"},
	[RAFT_WORKER_MAINTENANCE] = {"raft_pg maintenance", "raft_maintenance_main"},
	[RAFT_WORKER_RECONCILER] = {"raft_pg reconciler", "raft_reconciler_main"},
	[RAFT_WORKER_SLOT_SYNC] = {"raft_pg slot sync", "raft_slot_sync_main"},
	[RAFT_WORKER_ADOPTER] = {"raft_pg adopter", "raft_adopter_main"}
};

BackgroundWorkerHandle *
raft_worker_launch(const char *type, const char *function, const char *database_name, Oid database,
				   bool connects, const void *extra, Size extra_size)
{
	BackgroundWorker worker = {0};
	BackgroundWorkerHandle *handle;
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	snprintf(worker.bgw_name, sizeof(worker.bgw_name), "%s: %s", type, database_name);
	strlcpy(worker.bgw_type, type, sizeof(worker.bgw_type));
	worker.bgw_flags = BGWORKER_SHMEM_ACCESS;
	if (connects)
		worker.bgw_flags |= BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_RecoveryFinished;
	worker.bgw_restart_time = BGW_NEVER_RESTART;
	strlcpy(worker.bgw_library_name, LIBRARY_NAME, sizeof(worker.bgw_library_name));
	strlcpy(worker.bgw_function_name, function, sizeof(worker.bgw_function_name));
	worker.bgw_main_arg = ObjectIdGetDatum(database);
	memcpy(worker.bgw_extra, extra, extra_size);
	worker.bgw_notify_pid = MyProcPid;
	if (!RegisterDynamicBackgroundWorker(&worker, &handle))
		handle = NULL;
	MemoryContextSwitchTo(context);
	return handle;
}

BackgroundWorkerHandle *
raft_worker_start(RaftGroup *group, RaftWorkerKind kind, uint64 extra)
{
	return raft_worker_launch(kinds[kind].type, kinds[kind].function, group->database_name,
							  group->database, kind != RAFT_WORKER_FLUSHER, &extra, sizeof(extra));
}

/* Registers a worker that the postmaster starts after recovery, and restarts. */
static void
register_worker(const char *name, const char *function, int flags, int restart_s)
{
	BackgroundWorker worker = {
		.bgw_flags = BGWORKER_SHMEM_ACCESS | flags,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = restart_s,
		.bgw_library_name = LIBRARY_NAME
	};

	strlcpy(worker.bgw_name, name, sizeof(worker.bgw_name));
	strlcpy(worker.bgw_type, name, sizeof(worker.bgw_type));
	strlcpy(worker.bgw_function_name, function, sizeof(worker.bgw_function_name));
	RegisterBackgroundWorker(&worker);
}

void
raft_launcher_register(RaftGroupWatch watch)
{
	static int	configured;

	/*
	 * Add slots for all our workers; InitializeMaxBackends() has not run yet.  The disk watcher
	 * takes one of the spare ones, since a larger sum would pause a standby that still runs 1.0.
	 */
	raft_detach_setting("max_worker_processes", &configured);
	max_worker_processes += 1 + raft_max_groups * WORKERS_PER_GROUP + RAFT_MAX_INDEX_WORKERS;
	if (wal_level >= WAL_LEVEL_LOGICAL)
		max_worker_processes += raft_max_groups;	/* for the slot sync workers */

	watch_groups = watch;
	register_worker("raft_pg launcher", "raft_launcher_main", BGWORKER_BACKEND_DATABASE_CONNECTION,
					LAUNCHER_RESTART_SECONDS);
	register_worker("raft_pg disk watcher", "raft_disk_watcher_main", 0, 1);
}

/* Exit callback: gives up the reserved worker slots, and records that the server did not crash. */
static void
launcher_exit(int code, Datum arg)
{
	LWLockReleaseAll();			/* an ERROR may have left some held */
	foreach_ptr(BackgroundWorkerHandle, handle, reserved_slots)
		TerminateBackgroundWorker(handle);
	raft_crashloop_forget_all();
	SpinLockAcquire(&raft_shared->launcher_mutex);
	raft_shared->launcher_latch = NULL;
	SpinLockRelease(&raft_shared->launcher_mutex);
}

/* Makes the launcher's next wait end at this time at the latest.  0 is ignored. */
static void
wake_up_at(RaftTime when)
{
	if (when != 0 && (next_wakeup == 0 || when < next_wakeup))
		next_wakeup = when;
}

/* Returns true for the kinds of workers without which a group still works. */
static bool
is_optional(RaftWorkerKind kind)
{
	return kind == RAFT_WORKER_NOTIFIER || kind == RAFT_WORKER_MAINTENANCE;
}

/*
 * Returns a counter that changes whenever the notifier or the maintenance worker, as "kind" says,
 * has completed requested work, or the applier has asked to be restarted.
 */
static uint32
count_done(RaftGroup *group, RaftWorkerKind kind)
{
	RaftApplierStatus applier;

	raft_group_get_applier(group, &applier);
	if (kind == RAFT_WORKER_APPLIER)
		return applier.restarts;
	return kind == RAFT_WORKER_NOTIFIER ? raft_group_role_changes_notified(group) :
		raft_group_maintenance_made(group);
}

/*
 * Returns true if the worker is running or about to start.  If it has exited since the last call,
 * also sets the delay before its restart.  A worker that an earlier launcher has started has no
 * handle here, only its pid in the group.
 */
static bool
worker_is_alive(WorkerInfo *info, RaftGroup *group, RaftWorkerKind kind, RaftTime now)
{
	pid_t		pid;

	if (info->handle == NULL)
		return raft_group_worker_pid(group, kind) != 0;

	if (GetBackgroundWorkerPid(info->handle, &pid) != BGWH_STOPPED)
		return true;

	/* the worker has exited since the last check */
	pfree(info->handle);
	info->handle = NULL;
	if (now - info->started >= STABLE_AFTER_MS * 1000)
		info->delay_ms = 0;
	info->delay_ms = (info->delay_ms == 0) ? FIRST_DELAY_MS
		: Min(info->delay_ms * 2, LONGEST_DELAY_MS);
	info->not_before = raft_deadline_in(info->delay_ms);
	if ((is_optional(kind) || kind == RAFT_WORKER_APPLIER) && count_done(group, kind) != info->done)
		info->delay_ms = info->not_before = 0;	/* this exit was no failure */
	return false;
}

/*
 * Copies the name of a group's database into the group, in a transaction.  Returns false if the database
 * no longer exists.  We avoid the syscache, since a commit wakes us before it sends its invalidations.
 */
static bool
read_name(RaftGroup *group, Oid database)
{
	foreach_tuple(tuple, raft_database_rows(database))
	{
		Form_pg_database form = RAFT_FORM(pg_database, tuple);
		pid_t		node_worker = raft_group_worker_pid(group, RAFT_WORKER_NODE);

		group->can_be_renamed = raft_replicates_server() && raft_database_label(database).id != 0;
		if (namestrcmp(&form->datname, group->database_name) == 0)
			return true;
		SpinLockAcquire(&group->mutex);
		strlcpy(group->database_name, NameStr(form->datname), sizeof(group->database_name));
		SpinLockRelease(&group->mutex);
		if (node_worker != 0)
			(void) kill(node_worker, SIGHUP);	/* it then tries its peers again at once */
		return true;
	}
	return false;
}

/* Calls read_name() in a transaction of its own. */
static bool
refresh_name(RaftGroup *group, Oid database)
{
	MemoryContext context = CurrentMemoryContext;
	bool		exists;

	StartTransactionCommand();
	exists = read_name(group, database);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	return exists;
}

/*
 * Tries to start a worker; info->handle remains NULL if no background worker slot is free.  Returns
 * false if the database no longer exists.
 */
static bool
start_worker(WorkerInfo *info, RaftGroup *group, Oid database, RaftWorkerKind kind, RaftTime now)
{
	if (!refresh_name(group, database))
		return false;

	info->done = count_done(group, kind);
	info->handle = raft_worker_start(group, kind, 0);
	if (info->handle != NULL && kind == RAFT_WORKER_NODE)
	{
		raft_crashloop_note(database);
		info->noted = true;
		info->crash_delay_set = false;
	}
	if (info->handle != NULL && raft_log_throttle_end(&info->no_slot) && !is_optional(kind))
		raft_group_set_error(group, NULL, NULL);

	info->started = now;
	return true;
}

/* --- background worker slots --- */

/*
 * Warns about a worker that has waited for a background worker slot for a while, although the
 * reserved slots have been given up.  If the group cannot work without this worker, also ends the
 * group's notifier and maintenance worker, to free their slots; they are started again later.
 */
static void
note_no_worker_slot(GroupWorkers *known, RaftGroup *group, RaftWorkerKind kind)
{
	const char *name = group->database_name;

	if (!is_optional(kind))
	{
		raft_group_set_error(group, "out of background worker slots",
							 "You might need to increase \"max_worker_processes\".");
		for (int other = 0; other < RAFT_WORKER_KINDS; other++)
		{
			if (is_optional((RaftWorkerKind) other) && known->workers[other].handle != NULL)
				TerminateBackgroundWorker(known->workers[other].handle);
		}
	}
	if (raft_log_throttle_due(&known->workers[kind].no_slot, name))
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("out of background worker slots for the Raft group of database \"%s\"",
						name),
				 errdetail("Worker \"%s\" will start when a slot is free.", kinds[kind].type),
				 errhint("You might need to increase \"max_worker_processes\".")));
}

/*
 * Returns how many background worker slots to reserve for a group that is supposed to run: one for
 * each permanent worker that is about to be started or restarted, and one that the workers which
 * start on request use in turn.
 */
static int
slots_to_reserve(const RaftGroup *group, const bool *alive)
{
	bool		spare_is_used = alive[RAFT_WORKER_SNAPSHOT] || alive[RAFT_WORKER_NOTIFIER] ||
		alive[RAFT_WORKER_MAINTENANCE] || alive[RAFT_WORKER_ADOPTER];

	return !alive[RAFT_WORKER_NODE] + !alive[RAFT_WORKER_FLUSHER] +
		(!alive[RAFT_WORKER_APPLIER] && !group->is_witness) + !spare_is_used;
}

/*
 * Occupies or gives up background worker slots, so that we hold those that the groups may need
 * later, but none while one of their workers is waiting for a slot.
 *
 * The postmaster frees a slot some time after we have given it up, and nothing tells us when the
 * workers of other modules exit.  So while a slot is missing we try again, at first very soon,
 * since another process could take it first.
 */
static void
reserve_slots(void)
{
	static int	retry_ms = 1;
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);
	BackgroundWorkerHandle *handle;
	int			wanted = 0;
	bool		is_waiting = false;

	for (int i = 0; i < raft_shared->n_groups; i++)
	{
		wanted += all_groups[i].n_reserved;
		for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
			is_waiting |= all_groups[i].workers[kind].slot_wanted != 0;
	}
	if (is_waiting)
		wanted = 0;
	while (list_length(reserved_slots) < wanted && (handle = raft_occupy_worker_slot()) != NULL)
		reserved_slots = lappend(reserved_slots, handle);
	while (list_length(reserved_slots) > wanted)
	{
		TerminateBackgroundWorker(llast(reserved_slots));
		pfree(llast(reserved_slots));
		reserved_slots = list_delete_last(reserved_slots);
		retry_ms = 1;
	}
	MemoryContextSwitchTo(context);

	if (!is_waiting && list_length(reserved_slots) == wanted)
		retry_ms = 1;
	else
	{
		wake_up_at(raft_deadline_in(retry_ms));
		retry_ms = Min(retry_ms * 2, SLOT_PATIENCE_MS);
	}
}

/* --- crashes of the server --- */

/*
 * Once the node worker has exited without crashing the server, or has run for STABLE_AFTER_MS,
 * removes the record by which crashloop.c would attribute a crash to its start.  Until then,
 * schedules a wake-up for that time.
 */
static void
watch_start(WorkerInfo *info, Oid database, bool alive, RaftTime now)
{
	RaftTime	stable = info->started + STABLE_AFTER_MS * 1000;

	if (!info->noted)
		return;
	if (alive && now < stable)
	{
		wake_up_at(stable);
		return;
	}
	raft_crashloop_forget(database);
	info->noted = false;
}

/*
 * If the group has probably crashed the server several times in a row, postpones the next start of
 * its node worker (info->not_before), and reports why.  Acts only once for each start.
 */
static void
delay_after_crashes(WorkerInfo *info, RaftGroup *group, Oid database)
{
	int			delay = raft_crashloop_delay_s(database);
	int			crashes = raft_crashloop_crashes(database);

	if (info->crash_delay_set)
		return;
	info->crash_delay_set = true;
	if (delay == 0)
		return;

	info->not_before = raft_deadline_in(delay * 1000L);
	(void) refresh_name(group, database);
	raft_group_set_error(group,
						 psprintf("the server has crashed %d times in a row soon after the start of this group; it will be restarted after a delay of %d s",
								  crashes, delay),
						 "Call raft_start() to start it immediately.");
	ereport(WARNING,
			(errmsg("delaying the start of the Raft group of database \"%s\" by %d s",
					group->database_name, delay),
			 errdetail("The server has crashed %d times in a row soon after the start of this group.",
					   crashes),
			 errhint("Call raft_start() to start it immediately.")));
}

/*
 * Clears the restart delays of all the group's workers, and forgets earlier crashes of the server.
 * Called after raft_start(), and when the group is not supposed to run.
 */
static void
reset_delays(GroupWorkers *known, Oid database)
{
	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
	{
		known->workers[kind].delay_ms = known->workers[kind].not_before = 0;
		known->workers[kind].slot_wanted = 0;
	}
	if (raft_crashloop_crashes(database) > 0 && !known->workers[RAFT_WORKER_NODE].noted)
		raft_crashloop_forget(database);
}

/* --- groups --- */

/*
 * Frees the shared memory slot of a group whose workers have exited, or lets the group start again
 * if a start was requested while they were exiting.  Does nothing while a transaction is dropping the group.
 */
static void
release_slot(RaftGroup *group)
{
	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	if (!group->drop_pending && raft_group_event(group, RAFT_GROUP_EVENT_WORKERS_GONE))
		raft_group_reset_slot(group,
							  group->state == RAFT_GROUP_FREE ? InvalidOid : group->database);
	LWLockRelease(raft_shared->lock);
	ConditionVariableBroadcast(&group->state_cv);
}

/*
 * Asks the workers of the group to exit, unless its shared memory slot has since been given to a database other
 * than "database".
 */
static void
stop_slot(RaftGroup *group, Oid database)
{
	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	if (group->database == database)
		raft_group_stop(group);
	LWLockRelease(raft_shared->lock);
}

/* Returns true if the leader has changed since the notifier last reported it. */
static bool
needs_notifier(RaftGroup *group)
{
	return raft_group_role_changes(group) != raft_group_role_changes_notified(group);
}

/*
 * Returns true if a group in this state should have a worker of this kind now.
 *
 * The applier needs the log that the node worker opens, and a witness has no applier.  The snapshot
 * worker does not need the log, because a new member begins with a Raft snapshot.  The notifier waits for the
 * applier, and must not take the applier's background worker slot.
 */
static bool
is_wanted(RaftGroup *group, RaftWorkerKind kind, RaftGroupState state, const bool *alive)
{
	switch (kind)
	{
		case RAFT_WORKER_APPLIER:
			return state == RAFT_GROUP_RUNNING && !group->is_witness;
		case RAFT_WORKER_SNAPSHOT:
			return pg_atomic_read_u32(&group->snapshot_wanted) != 0;
		case RAFT_WORKER_PARALLEL:
			return false;		/* the applier starts it */
		case RAFT_WORKER_NOTIFIER:
			return state == RAFT_GROUP_RUNNING && alive[RAFT_WORKER_APPLIER] &&
				needs_notifier(group);
		case RAFT_WORKER_MAINTENANCE:
			return state == RAFT_GROUP_RUNNING &&
				(alive[RAFT_WORKER_APPLIER] || group->is_witness) &&
				raft_group_maintenance_wanted(group) != raft_group_maintenance_made(group);
		case RAFT_WORKER_RECONCILER:
			return state == RAFT_GROUP_RUNNING && raft_replicates_server() &&
				strcmp(group->database_name, RAFT_MAIN_DATABASE) == 0;
		case RAFT_WORKER_SLOT_SYNC:
			return state == RAFT_GROUP_RUNNING && raft_group_slot_sync_wanted(group) != 0;
		case RAFT_WORKER_ADOPTER:
			return state == RAFT_GROUP_RUNNING && raft_group_is_adopting(group);
		default:
			return true;
	}
}

/*
 * Starts or stops the workers of one group, as its state requires.  Returns true if this has freed,
 * restarted or stopped the group, so that the caller must look at all groups again.
 */
static bool
manage_group(RaftGroup *group, GroupWorkers *known, RaftTime now)
{
	RaftGroupState state;
	Oid			database;
	bool		drop_pending;
	bool		restart_now;
	bool		alive[RAFT_WORKER_KINDS];
	bool		any_alive = false;

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	state = group->state;
	database = group->database;
	drop_pending = group->drop_pending;
	restart_now = group->restart_now;
	group->restart_now = false;
	LWLockRelease(raft_shared->lock);

	known->n_reserved = 0;
	if (state == RAFT_GROUP_FREE)
		return false;

	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
	{
		alive[kind] = worker_is_alive(&known->workers[kind], group, (RaftWorkerKind) kind, now);
		any_alive |= alive[kind];
	}
	watch_start(&known->workers[RAFT_WORKER_NODE], database, alive[RAFT_WORKER_NODE], now);
	if (restart_now)
		reset_delays(known, database);

	if (state != RAFT_GROUP_STARTING && state != RAFT_GROUP_RUNNING)
	{
		raft_group_terminate_workers(group);
		reset_delays(known, database);
		if (any_alive || drop_pending || state == RAFT_GROUP_FAILED)
			return false;		/* we are woken when a worker exits, the drop ends, or the state
								 * changes */
		release_slot(group);
		return true;
	}

	if (alive[RAFT_WORKER_NOTIFIER] && needs_notifier(group))
		raft_group_update_notifier(group);

	for (int kind = 0; kind < RAFT_WORKER_KINDS; kind++)
	{
		WorkerInfo *info = &known->workers[kind];
		RaftTime	slot_wanted = info->slot_wanted != 0 ? info->slot_wanted : now;

		info->slot_wanted = 0;
		if (alive[kind] || !is_wanted(group, (RaftWorkerKind) kind, state, alive))
			continue;
		if (kind == RAFT_WORKER_NODE)
			delay_after_crashes(info, group, database);
		if (kind == RAFT_WORKER_NODE && info->not_before <= now && n_startable-- <= 0 &&
			database != raft_shared->roles_database)
		{
			wake_up_at(now + START_PATIENCE_MS * 1000);
			break;
		}
		if (info->not_before <= now &&
			!start_worker(info, group, database, (RaftWorkerKind) kind, now))
		{
			stop_slot(group, database);
			return true;
		}
		alive[kind] = info->handle != NULL;
		if (info->not_before > now)
			wake_up_at(info->not_before);
		else if (!alive[kind])
			info->slot_wanted = slot_wanted;
		if (info->slot_wanted != 0 && now - slot_wanted >= SLOT_PATIENCE_MS * INT64CONST(1000))
			note_no_worker_slot(known, group, (RaftWorkerKind) kind);
	}
	known->n_reserved = slots_to_reserve(group, alive);
	return false;
}

/* Copies what the labels say about roles and stopped nodes, and the databases' names, into shared memory. */
static void
publish_labels(void)
{
	raft_labels_publish();
	foreach_group(group)
	{
		if (group->state != RAFT_GROUP_FREE)
			(void) read_name(group, group->database);
	}
}

/*
 * Starts a group for each database whose security label says "autostart" and that has no group in
 * shared memory yet.  Then publishes the labels.
 */
static void
scan_labels(void)
{
	StartTransactionCommand();
	raft_autostart_scan();
	publish_labels();
	CommitTransactionCommand();
}

/* Publishes the labels again if a transaction has changed one, or has renamed a database. */
static void
watch_labels(void)
{
	if (!raft_shared->labels_changed)
		return;
	StartTransactionCommand();
	publish_labels();
	CommitTransactionCommand();
}

/*
 * Returns how many nodes are waiting for their first leader, and so count against MAX_STARTING.  A node wakes us
 * when it learns of a leader.
 */
static int
count_starting(RaftTime now)
{
	RaftGroup  *main_group = raft_shared->main_group;
	int			patience_ms = main_group != NULL && raft_group_leader(main_group) != 0 ?
		raft_connect_timeout_ms : START_PATIENCE_MS;
	int			n = 0;

	for (int i = 0; i < raft_shared->n_groups; i++)
	{
		const WorkerInfo *info = &all_groups[i].workers[RAFT_WORKER_NODE];
		RaftTime	until = info->started + (RaftTime) patience_ms * 1000;

		if (info->handle == NULL || now >= until || raft_group_leader(&raft_shared->groups[i]) != 0)
			continue;
		wake_up_at(until);
		n++;
	}
	return n;
}

/* Starts and stops the workers of all groups, until no group changes its state any more. */
static void
manage_groups(void)
{
	bool		changed;

	do
	{
		RaftTime	now = raft_now();

		changed = false;
		next_wakeup = 0;
		n_startable = MAX_STARTING - count_starting(now);
		for (int i = 0; i < raft_shared->n_groups; i++)
			changed |= manage_group(&raft_shared->groups[i], &all_groups[i], now);

		/*
		 * a stopped group may have made room for a database that could not start because of
		 * raft_pg.max_groups
		 */
		if (changed)
			scan_labels();
	} while (changed);
}

/* Handles SIGUSR1, by which the postmaster also reports that a worker has started or exited. */
static void
handle_sigusr1(SIGNAL_ARGS)
{
	raft_shared->launcher_woken = true;
	procsignal_sigusr1_handler(RAFT_SIGNAL_ARGS);
}

/*
 * The launcher's main loop.  It reads catalogs, and a wait for a lock or for I/O resets its latch,
 * so it sleeps only if nothing has woken it since the iteration began.
 */
static void
launcher_body(void *arg)
{
	uint32		wait_event = raft_wait_event("RaftLauncherMain");

	all_groups = MemoryContextAllocZero(TopMemoryContext,
										raft_shared->n_groups * sizeof(GroupWorkers));
	pqsignal(SIGUSR1, handle_sigusr1);
	raft_crashloop_load();
	scan_labels();

	for (;;)
	{
		SpinLockAcquire(&raft_shared->launcher_mutex);
		raft_shared->launcher_woken = false;
		SpinLockRelease(&raft_shared->launcher_mutex);
		raft_worker_end_if_asked();
		raft_handle_interrupts();
		manage_groups();
		watch_labels();
		wake_up_at(raft_starter_manage());
		reserve_slots();
		wake_up_at(watch_groups());
		pgstat_report_stat(false);
		if (raft_shared->launcher_woken || raft_worker_has_pending_signal())
			SetLatch(MyLatch);
		raft_wait_latch(raft_remaining_ms(next_wakeup), wait_event);
	}
}

/*
 * Entry point of the launcher.  On SIGTERM it exits with code 1, because after code 0 the
 * postmaster would never restart it.
 */
void
raft_launcher_main(Datum arg)
{
	before_shmem_exit(launcher_exit, (Datum) 0);
	SpinLockAcquire(&raft_shared->launcher_mutex);
	raft_shared->launcher_latch = MyLatch;
	SpinLockRelease(&raft_shared->launcher_mutex);

	raft_worker_run(InvalidOid, RAFT_RUN_RESTARTS, launcher_body, NULL);
}
