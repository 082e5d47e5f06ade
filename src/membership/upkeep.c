/*-------------------------------------------------------------------------
 *
 * upkeep.c
 *	  raft_repair(), which replaces this node's data by a Raft snapshot, and raft.compact(), which drops the log
 *	  entries that no member needs.
 *
 * The snapshot worker and the node worker do these things.  The session only asks them to, and
 * waits.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "membership/membership.h"
#include "miscadmin.h"
#include "replication/snapshot/snapshot.h"
#include "server/group/control.h"
#include "session/preconditions.h"
#include "storage/ipc.h"
#include "storage/lock.h"
#include "tcop/pquery.h"

/* --- raft_repair() --- */

/* Identifies a requested Raft snapshot for the cleanup callback cancel_repair(). */
typedef struct Repair
{
	RaftGroup  *group;
	uint64		request;		/* the number that raft_snapshot_request() has returned */
} Repair;

/*
 * Cancels the requested Raft snapshot when an error or exit ends the session's wait.  This is a callback for
 * PG_ENSURE_ERROR_CLEANUP().
 */
static void
cancel_repair(int code, Datum arg)
{
	const Repair *repair = (const Repair *) DatumGetPointer(arg);

	raft_snapshot_cancel(repair->group, repair->request);
}

/*
 * Releases the locks that were taken while the current statement was planned, unless the statement
 * itself uses a relation.
 *
 * A planner hook may have read a table, as that of pg_hint_plan does.  The snapshot worker would
 * then wait for our lock while we wait for the worker.  Such locks belong to the transaction's
 * resource owner, whereas those of the execution belong to the portal's.  We do nothing if the
 * transaction has an xid, because the lock on the xid must stay.
 */
static void
release_locks_of_planner(void)
{
	ResourceOwner owner = CurrentResourceOwner;

	if (ActivePortal == NULL || TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	foreach_node(PlannedStmt, plan, ActivePortal->stmts)
	{
		if (plan->relationOids != NIL)
			return;
	}
	CurrentResourceOwner = CurTransactionResourceOwner;
	LockReleaseCurrentOwner(NULL, 0);
	CurrentResourceOwner = owner;
}

/*
 * Has the snapshot worker install a Raft snapshot from the member "source" (NULL = any), waits
 * until that is done, and returns the snapshot's log index.  If the node has already begun a
 * snapshot by itself, we wait for its end and then make our request again.
 *
 * A leader transfers the leadership first, because the group could commit nothing during its repair.
 */
RaftIndex
raft_repair_node(const char *source)
{
	Repair		repair;
	RaftIndex	index;

	raft_check_not_applier("raft_repair()");
	/* In a transaction block, the snapshot worker could wait forever for the block's locks. */
	PreventInTransactionBlock(true, "raft_repair()");
	release_locks_of_planner();
	repair.group = raft_group_require_data("raft_repair()");
	if (raft_group_check_failed(repair.group) != RAFT_GROUP_RUNNING)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft is not running in this database yet"),
				 errhint("Wait until raft_state() shows \"running\".")));
	if (source != NULL)			/* a misspelled name must not cost the leadership */
		(void) raft_snapshot_find_source(repair.group, source);
	raft_give_up_leadership(repair.group, "raft_repair()");
	do
	{
		raft_group_restart_now(repair.group);
		repair.request = raft_snapshot_request(repair.group, source, NULL, 0,
											   "raft_repair() was called");
	} while (repair.request == 0 && raft_snapshot_await_automatic(repair.group));
	if (repair.request == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("a snapshot is already being installed"),
				 errhint("See pg_stat_progress_raft_snapshot.")));

	raft_group_restart_now(repair.group);
	PG_ENSURE_ERROR_CLEANUP(cancel_repair, PointerGetDatum(&repair));
	{
		index = raft_snapshot_await(repair.group, repair.request);
	}
	PG_END_ENSURE_ERROR_CLEANUP(cancel_repair, PointerGetDatum(&repair));
	return index;
}

/* --- raft.compact() --- */

/* Asks the node worker to compact the log, waits until it has, and returns the first index left. */
RaftIndex
raft_compact_log(void)
{
	RaftGroup  *group;
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	uint32		request;

	PreventCommandDuringRecovery("raft.compact()");
	group = raft_group_require();
	request = raft_compaction_request(group);
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (!raft_compaction_is_done(group, request))
	{
		if (raft_group_check_failed(group) != RAFT_GROUP_RUNNING || group->database != MyDatabaseId)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("Raft was stopped in this database")));
		ConditionVariableSleep(&group->state_cv, raft_wait_event("RaftLogChange"));
	}
	ConditionVariableCancelSleep();
	raft_group_get_status(group, status);
	return status->first;
}
