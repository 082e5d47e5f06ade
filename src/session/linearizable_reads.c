/*-------------------------------------------------------------------------
 *
 * linearizable_reads.c
 *	  Implements raft_pg.linearizable_reads: each statement of a client sees everything that the
 *	  group had committed before the statement began.
 *
 * A statement's MVCC snapshot is taken before any hook is called.  So we first wait until this node
 * has caught up, and then give the statement a newer MVCC snapshot:
 *
 * - For a query, ExecutorStart_hook replaces the snapshot in the QueryDesc.
 * - For EXECUTE, EXPLAIN, COPY TO, DECLARE CURSOR and the like, ProcessUtility_hook pushes a new
 *   active snapshot, which these statements use.
 * - The queries inside DO and CALL take their own snapshots.
 *
 * The statement has also been parsed and planned by then, and has locked its tables.  So:
 *
 * - If the applier needs one of the locks, the first statement of a transaction releases them.
 *	 A later statement fails with 40001, because the locks of earlier statements must be kept.
 * - If the locks were released, or the new snapshot shows DDL that the plan may not know, the
 *	 statement is planned again (replan.c).  Where that is impossible, it fails with 40001.
 *
 * Queries that are nested in a statement must be left alone, because their snapshot may belong to
 * the function that executes them.  At REPEATABLE READ and above a transaction keeps its first
 * snapshot, so we raise an error there.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "replication/apply/blockers.h"
#include "replication/order/apply_state.h"
#include "server/group/group.h"
#include "server/instance/node_label.h"
#include "server/proposal/read.h"
#include "server/tables/applied.h"
#include "server/tables/node.h"
#include "session/linearizable_reads.h"
#include "session/replan.h"
#include "session/stale_login.h"
#include "session/statement_errors.h"
#include "storage/sinval.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "util/assert.h"
#include "utils/inval.h"
#include "utils/snapmgr.h"

/* We plan a statement again at most this many times. If DDL outdates all these plans, the statement fails. */
#define MAX_PLANS	20

/*
 * True while we plan a client's statement, or run ExecutorStart() for it.  Queries that start during that time are
 * nested in a function, and must keep their MVCC snapshots.
 */
static bool starting = false;

/* The last transaction that has executed anything that may take locks. */
static LocalTransactionId last_user_of_locks = InvalidLocalTransactionId;

/* True if the current statement has released its locks while it waited for the group, and so needs a new plan. */
static bool is_unlocked;

/* The last DDL whose invalidations this session is known to have processed. */
static struct
{
	RaftIndex	index;			/* its log index, from raft.defined */
	TimestampTz since;			/* older portals may have plans from before this DDL */
	uint64		invalidations;	/* SharedInvalidMessageCounter when we last saw no newer DDL */
}			known_ddl;

/*
 * Returns true if raft_pg.linearizable_reads is on, and the statement that is starting comes
 * directly from a client.  It is false for statements that a function or a deferred trigger
 * executes.
 */
static bool
is_clients_statement(void)
{
	return raft_linearizable_reads && !starting && raft_statement_depth() == 0 &&
		ActivePortal != NULL && MyBackendType == B_BACKEND;
}

/*
 * Returns the group for which a read must wait, or NULL if the database has no node.  Raises an
 * error if the node is stopped or was removed, so that it cannot ask the group, or if the isolation
 * level allows no newer snapshot.
 */
static RaftGroup *
find_group(void)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);

	if (group == NULL && !raft_database_is_member(MyDatabaseId))
		return NULL;
	if (group == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot read linearizably on a Raft node that is stopped or was removed"),
				 errhint("Connect to another member.  To manage this node, first SET raft_pg.linearizable_reads = off.")));
	if (IsolationUsesXactSnapshot())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("\"raft_pg.linearizable_reads\" requires transaction isolation level READ COMMITTED"),
				 errhint("Call raft_barrier() before BEGIN, and turn the setting off.")));
	return group;
}

/* Raises ERROR 40001 for a statement that would need a new plan, and cannot get one. */
static void
refuse_plan(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not read linearizably due to concurrent DDL"),
			 errdetail("DDL has arrived while the statement waited for the Raft group."),
			 errhint("Retry the transaction.")));
}

/* --- locks --- */

/*
 * Notes that the transaction executes something that may take locks.  Returns true if this is the first time in
 * this transaction.
 */
static bool
note_use_of_locks(void)
{
	bool		is_first = last_user_of_locks != raft_my_lxid();

	last_user_of_locks = raft_my_lxid();
	return is_first;
}

void
raft_linearizable_before_call(void)
{
	if (debug_query_string == NULL)
		(void) note_use_of_locks();
}

/*
 * A RaftLockCheck callback that releases the locks of a transaction's first statement if the applier is waiting
 * for one of them.  The locks of the statement's first plan belong to the transaction's resource owner, and those
 * of later plans to the portal's.  Raises ERROR 40001 if we have released them before and still block the applier,
 * if the transaction has an xid, or if another portal may rely on the locks.
 */
static void
yield_to_applier(RaftGroup *group)
{
	ResourceOwner portal_owner = CurrentResourceOwner;

	if (!raft_is_blocking_applier(group))
		return;

	/*
	 * When ThereAreNoReadyPortals() returns false, it leaves its hash_seq_search() open.  So we
	 * must fail then: the abort cleans that up.
	 */
	if (is_unlocked || TransactionIdIsValid(GetTopTransactionIdIfAny()) || !ThereAreNoReadyPortals())
		refuse_plan();
	is_unlocked = true;
	LockReleaseCurrentOwner(NULL, 0);
	CurrentResourceOwner = CurTransactionResourceOwner;
	LockReleaseCurrentOwner(NULL, 0);
	CurrentResourceOwner = portal_owner;
}

/* --- plans --- */

/*
 * Pushes a new active MVCC snapshot, processes invalidations, and returns the log index of the last DDL. No DDL
 * that the snapshot shows is newer than that.
 *
 * Usually we need not read that index from table raft.defined.  The applier sends invalidations just after DDL has
 * become visible, and counts itself as busy until then.  So if it is idle and we have received no invalidations,
 * there is no new DDL.
 */
static RaftIndex
push_snapshot(RaftGroup *group)
{
	bool		is_applying;
	uint64		invalidations;
	RaftIndex	index;

	PushCopiedSnapshot(GetTransactionSnapshot());
	is_applying = raft_applying_since(group) != 0;
	pg_read_barrier();
	AcceptInvalidationMessages();
	invalidations = SharedInvalidMessageCounter;
	if ((!is_applying && invalidations == known_ddl.invalidations) || !raft_replicates_database())
		return known_ddl.index;
	index = raft_defined_read();
	if (index == known_ddl.index)
		known_ddl.invalidations = invalidations;
	return index;
}

/*
 * Returns a new plan for the statement, which reflects all DDL up to log index "ddl", or raises an ERROR. The
 * applier must already have sent the invalidations of that DDL.
 */
static PlannedStmt *
plan_again(PlannedStmt *planned, RaftIndex ddl)
{
	AcceptInvalidationMessages();
	known_ddl.index = ddl;
	known_ddl.since = GetCurrentStatementStartTimestamp();
	PushActiveSnapshot(GetTransactionSnapshot());
	planned = raft_replan(planned);
	PopActiveSnapshot();
	if (planned == NULL)
		refuse_plan();
	is_unlocked = false;
	return planned;
}

/*
 * Waits until this node has applied everything that the group has committed so far, pushes an active
 * snapshot that shows it, and returns a plan that fits this snapshot.  is_first says that the
 * transaction has executed nothing yet.
 *
 * We cannot tell when PostgreSQL began to parse the statement, so any DDL since the session's last
 * linearizable read leads to a new plan.  But a statement that cannot get one fails only for DDL
 * that has arrived during the wait.
 */
static PlannedStmt *
catch_up(RaftGroup *group, PlannedStmt *planned, bool is_first)
{
	RaftTime	deadline = raft_deadline_in(raft_wait_timeout_ms);
	RaftIndex	visible_before = raft_group_visible(group);
	bool		can_replan = raft_can_replan(planned);
	bool		is_old = ActivePortal->creation_time < known_ddl.since;
	RaftLockCheck check = is_first && can_replan ? yield_to_applier : raft_check_not_blocking_applier;
	RaftIndex	ddl;

	is_unlocked = false;
	(void) raft_read_barrier_with_locks(group, deadline, check);
	raft_login_confirm_name_for_read(raft_wait_timeout_ms);
	ddl = push_snapshot(group);
	if (!can_replan && ddl > visible_before)
		refuse_plan();
	for (int n = 0; can_replan && (is_old || is_unlocked || ddl != known_ddl.index); n++)
	{
		if (n == MAX_PLANS)
			refuse_plan();
		PopActiveSnapshot();

		/*
		 * Wait for the DDL's invalidations: the applier publishes its progress only after it has
		 * sent them.
		 */
		if (ddl > raft_group_visible(group))
			(void) raft_read_barrier_with_locks(group, deadline, check);
		planned = plan_again(planned, ddl);
		is_old = false;
		ddl = push_snapshot(group);
	}
	raft_assert(!is_unlocked);
	return planned;
}

/* --- hooks --- */

void
raft_linearizable_executor_start(ExecutorStart_hook_type next, QueryDesc *query, int eflags)
{
	/* A query outside a portal belongs to a function that the parser or planner evaluates. */
	bool		is_first = ActivePortal != NULL && note_use_of_locks();
	RaftGroup  *group = is_clients_statement() ? find_group() : NULL;

	if (group == NULL)
	{
		next(query, eflags);
		return;
	}

	starting = true;
	PG_TRY();
	{
		PopActiveSnapshot();
		query->plannedstmt = catch_up(group, query->plannedstmt, is_first);
		UnregisterSnapshot(query->snapshot);
		query->snapshot = RegisterSnapshot(GetActiveSnapshot());
		next(query, eflags);
	}
	PG_FINALLY();
	{
		starting = false;
	}
	PG_END_TRY();
}

/* Waits until this node has caught up, and then executes a client's utility statement that may read tables. */
static void
read_by_utility(RaftGroup *group, const RaftUtility *call, bool is_first)
{
	RaftUtility renewed = *call;

	/*
	 * Outside a transaction block DO and CALL may commit, which a snapshot of ours would prevent.
	 * Within one, ExecuteCallStmt() evaluates the arguments under the active snapshot.
	 */
	bool		with_snapshot = raft_uses_active_snapshot(call->planned->utilityStmt) ||
		IsTransactionBlock();

	starting = true;
	PG_TRY();
	{
		renewed.planned = catch_up(group, call->planned, is_first);
	}
	PG_FINALLY();
	{
		starting = false;
	}
	PG_END_TRY();
	if (!with_snapshot)
		PopActiveSnapshot();
	raft_utility_next(&renewed);
	if (with_snapshot)
		PopActiveSnapshot();
}

void
raft_linearizable_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	bool		may_lock = !IsA(statement, TransactionStmt) && !IsA(statement, VariableSetStmt) &&
		!IsA(statement, VariableShowStmt);
	bool		may_read = raft_uses_active_snapshot(statement) || IsA(statement, DoStmt) ||
		IsA(statement, CallStmt);
	bool		is_first = may_lock && note_use_of_locks();
	RaftGroup  *group = may_read && is_clients_statement() ? find_group() : NULL;

	if (group == NULL)
		raft_utility_next(call);
	else
		read_by_utility(group, call, is_first);
}
