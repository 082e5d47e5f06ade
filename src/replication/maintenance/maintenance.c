/*-------------------------------------------------------------------------
 *
 * maintenance.c
 *	  The maintenance worker, which does slow work in the background so that the applier need not.
 *
 * The worker builds indexes (builder.c), and repeats the leader's VACUUM, ANALYZE and REINDEX (tasks.c).
 * One process does all that, because it needs the same lock on a table, and because that takes only one of
 * max_worker_processes.  It also truncates the Raft log's file (server/log/size.c), which is all that it
 * does on a witness.  After pg_upgrade, the leader's maintenance worker gives all members the leader's OIDs
 * (apply/alignment.c).  It also finishes a two-phase commit whose session has failed
 * (roles/cross_group.c).
 *
 * The launcher starts the worker on request, and the worker exits when it has nothing left to do.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/apply/apply.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/upgrade.h"
#include "replication/indexes/function_settings.h"
#include "replication/indexes/watchdog.h"
#include "replication/maintenance/builder.h"
#include "replication/maintenance/schedule.h"
#include "replication/maintenance/tasks.h"
#include "replication/order/order_shmem.h"
#include "replication/roles/cross_group.h"
#include "server/group/workers.h"
#include "server/log/log.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "util/cancel_timer.h"
#include "util/forced_settings.h"
#include "util/injection_point.h"
#include "util/pg_private.h"

/* Milliseconds between attempts to learn the outcome of a prepared change. */
#define SETTLE_RETRY_MS		1000

/* Waits until the write fence is lifted, or this node is no longer the leader. */
static void
await_fence(RaftGroup *group)
{
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (raft_group_role(group) == RAFT_LEADER && raft_order_fence(group) == RAFT_FENCE_RAISED)
		ConditionVariableSleep(&group->state_cv, raft_wait_event("RaftCommitFence"));
	ConditionVariableCancelSleep();
}

/*
 * Commits the entry that gives all members this leader's OIDs after pg_upgrade, if such an
 * "alignment" is due.
 *
 * The commit fails if the write fence was raised after the transaction got its xid, which covers every case
 * in which the applier may have changed the catalogs in the meantime.  An error ends the maintenance
 * worker, and the launcher starts it again.
 */
static void
run_alignment(RaftGroup *group)
{
	MemoryContext context = CurrentMemoryContext;

	StartTransactionCommand();
	if (raft_alignment_is_due(group))
		await_fence(group);
	if (raft_alignment_begin(group))
		ereport(LOG, (errmsg("giving all members the OIDs of this node, after pg_upgrade")));
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

/*
 * Commits or discards the cross-group changes that this group has prepared.  This is a RaftMaintenanceStep
 * callback.
 */
static void
settle_prepared(const void *arg, const ErrorData *failure)
{
	raft_injection_point("settling");
	raft_session_begin();
	foreach_ptr(const RaftCrossGroupChange, change, raft_cross_group_settle(MyDatabaseId))
		raft_cross_group_report(change, ERROR);
	raft_session_commit();
}

/*
 * Does all maintenance that is due: truncates the log's file and, except on a witness, gives the
 * members this node's OIDs after pg_upgrade, does the tasks of raft.maintenance, builds indexes,
 * and catches up with the other members' xids.
 * Returns the number of milliseconds after which to call this again, or -1 if nothing is left to do.
 */
static long
do_maintenance(RaftGroup *group)
{
	static RaftLogThrottle throttle;
	ErrorData  *unsettled;
	long		for_tasks;
	long		for_builds;
	long		for_xids;

	raft_session_begin();
	raft_log_truncate(group->log);
	raft_session_commit();
	MemoryContextSwitchTo(PortalContext);
	if (group->is_witness)
		return -1;
	unsettled = raft_maintenance_attempt(settle_prepared, NULL, NULL);
	if (unsettled != NULL && raft_log_throttle_due(&throttle, unsettled->message))
		ereport(WARNING, (errmsg("could not finish a prepared change: %s", unsettled->message)));
	run_alignment(group);
	for_tasks = raft_tasks_run(group);
	for_builds = raft_builder_run(group);
	for_xids = raft_xids_approach_target(group);
	if (unsettled != NULL)
		return SETTLE_RETRY_MS;
	return raft_shorter_timeout(for_xids, raft_shorter_timeout(for_tasks, for_builds));
}

/*
 * The worker's main loop, which runs until all requests for maintenance are fulfilled. As long as
 * a task or an unbuilt index remains, the worker does not mark the request as fulfilled, so that
 * the launcher restarts the worker if it exits.
 */
static void
maintenance_body(void *arg)
{
	RaftGroup  *group = arg;

	raft_force_applier_settings();
	raft_watchdog_watches_calls = true;
	raft_group_set_maintaining(group, RAFT_MAINTAINING_NOTHING);

	/* ExecVacuum() creates its memory context as a child of PortalContext, so we need one. */
	PortalContext = AllocSetContextCreate(TopMemoryContext, "raft_pg maintenance",
										  ALLOCSET_DEFAULT_SIZES);
	while (raft_group_maintenance_wanted(group) != raft_group_maintenance_made(group))
	{
		uint32		wanted;
		long		timeout;

		ResetLatch(MyLatch);
		raft_worker_end_if_asked();
		raft_cancel_withdraw(); /* ignore a cancel that was meant for an earlier index build */
		raft_handle_interrupts();

		/*
		 * Let this process use as much stack as it safely can, as the applier does. This is
		 * repeated because a configuration reload may have reset the limit.
		 */
		raft_stack_extend(true);
		wanted = raft_group_maintenance_wanted(group);
		timeout = do_maintenance(group);
		MemoryContextReset(PortalContext);
		pgstat_report_activity(STATE_IDLE, NULL);
		if (timeout < 0)
			raft_group_set_maintenance_made(group, wanted);
		else if (raft_group_maintenance_wanted(group) == wanted)
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, timeout,
							 raft_wait_event("RaftMaintenanceRetry"));
		if (timeout > 0 && raft_worker_has_stale_caches())
			break;				/* leave the retry to a new process */
	}
	proc_exit(0);
}

/* Entry point of the maintenance worker.  "arg" is the OID of the database. */
void
raft_maintenance_main(Datum arg)
{
	raft_index_settings_save_defaults();
	raft_group_worker_run(DatumGetObjectId(arg), RAFT_WORKER_MAINTENANCE, maintenance_body);
}
