/*-------------------------------------------------------------------------
 *
 * fence.c
 *	  The session's side of the write fence: prevents a transaction from starting to write while it would
 *	  not be able to commit.
 *
 * A leader accepts commits only while its write fence is lifted (order/order.h), that is, after it
 * has applied everything that earlier leaders committed, and all orphans.  That takes a moment.  A
 * transaction that began to write in the meantime would fail at COMMIT and have to be retried.  So
 * we make it wait before its first write instead, while it has no xid yet.  While the fence is
 * lifted, this costs each writing statement one read of shared memory.
 *
 * This file also tracks whether a transaction had only its COMMIT left when an orphan raised the
 * fence.  Such a transaction may usually pass the raised fence (see raft_fence_committer()), and
 * waits for a majority together with the orphan.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/fence.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/builtins/xids.h"
#include "replication/ddl/ddl_statements.h"
#include "replication/ddl/role_statements.h"
#include "replication/order/order_shmem.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/writeset.h"
#include "server/group/status.h"
#include "server/proposal/outcome.h"
#include "server/proposal/waiting.h"
#include "util/pg_private.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* --- errors --- */

void
raft_refuse_transaction(const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not commit replicated transaction"),
			 errdetail_internal("%s", detail),
			 errhint("The transaction had no effect.  Retry the transaction.")));
}

void
raft_refuse_on_follower(RaftGroup *group)
{
	RaftProposalResult result = {.outcome = RAFT_OUTCOME_NOT_LEADER,
	.leader = raft_group_leader(group)};

	if (raft_group_role(group) == RAFT_LEADER)
		return;
	if (result.leader == 0 || result.leader == group->node_id)
		result.outcome = RAFT_OUTCOME_NO_LEADER;
	raft_proposal_check(group, &result);
}

/*
 * Raises the ERROR for a transaction that meets a raised write fence, naming the most specific
 * cause.
 */
static void
refuse_fenced(RaftGroup *group)
{
	(void) raft_group_check_failed(raft_group_require_data("COMMIT"));
	raft_refuse_on_follower(group);
	raft_check_quorum_room(group);
	raft_refuse_transaction("This node is the leader, but still has to apply earlier entries.");
}

/*
 * Raises a serialization failure for a transaction that began before the write fence was last
 * lifted.
 */
static void
refuse_old(void)
{
	raft_refuse_transaction("Since the transaction began, the leader has changed or the outcome of another transaction was unknown.");
}

/* --- the wait --- */

/* The group for whose write fence this session is waiting, or NULL if it is not waiting. */
static RaftGroup *awaited = NULL;

/*
 * Returns true if writers must wait, because the write fence is raised or this is an interim leader.  An
 * interim leader, which is about to transfer the leadership, shows in shared memory that the group has no
 * leader (worker/transfer.c).
 */
bool
raft_fence_holds_writers(RaftGroup *group)
{
	return raft_order_fence(group) == RAFT_FENCE_RAISED || raft_group_leader(group) == 0;
}

/* Returns true if Raft is running in this database, and no other node is known to be the leader. */
static bool
may_lead(RaftGroup *group)
{
	RaftNodeId	leader = raft_group_leader(group);

	return (leader == 0 || leader == group->node_id) && raft_group_is_running(group);
}

/*
 * Sleeps until the write fence is lifted, for at most raft_pg.wait_timeout.  Also returns if
 * waiting has become pointless: another node leads, Raft has stopped, or a majority's logs are
 * full.
 */
static void
await_lifted(RaftGroup *group)
{
	uint32		wait_event = raft_wait_event("RaftCommitFence");
	RaftTime	deadline = raft_deadline_in(raft_wait_timeout_ms);
	long		timeout;

	ConditionVariablePrepareToSleep(&group->state_cv);
	while (raft_fence_holds_writers(group) && may_lead(group) && !raft_order_is_stalled(group) &&
		   (timeout = raft_remaining_ms(deadline)) != 0)
		ConditionVariableTimedSleep(&group->state_cv, timeout, wait_event);
	ConditionVariableCancelSleep();
}

/*
 * Clears the marks in shared memory which say that this session is waiting for the write fence. A
 * FATAL error skips the PG_FINALLY block in advertise_and_await_lifted(), so this is also called at
 * the end of each transaction.
 */
void
raft_fence_forget(void)
{
	if (awaited == NULL)
		return;
	raft_order_at_fence(awaited, 0);
	raft_waiting_end();
	awaited = NULL;
}

/*
 * Waits for the write fence to be lifted, with await_lifted(), which may also give up.  We advertise the
 * wait in shared memory, so that the launcher can cancel this session if the applier needs one of its locks
 * (apply/blockers.c).
 */
static void
advertise_and_await_lifted(RaftGroup *group)
{
	raft_waiting_begin(RAFT_WAITING_FENCE, 0);
	raft_order_at_fence(group, MyProcPid);
	awaited = group;
	PG_TRY();
	{
		await_lifted(group);
	}
	PG_FINALLY();
	{
		raft_fence_forget();
	}
	PG_END_TRY();
}

/* Returns the full xid of the current top-level transaction, or 0 if it has none yet. */
static uint64
my_xid(void)
{
	return U64FromFullTransactionId(GetTopFullTransactionIdIfAny());
}

/*
 * Returns true if the MVCC snapshot was taken before the write fence was last lifted, and so may be missing
 * the applier's last changes.  "fence" is the lowest full xid that the lifted fence accepts.
 *
 * The first, 32-bit comparison needs no lock, and usually settles the question. But "fence" can be
 * any number of epochs old, so a positive result must be confirmed with the full xid.
 */
static bool
is_outdated(Snapshot snapshot, uint64 fence)
{
	return TransactionIdPrecedes(snapshot->xmax, (TransactionId) fence) &&
		raft_full_xid(snapshot->xmax) < fence;
}

void
raft_fence_await(RaftGroup *group)
{
	uint64		fence;

	if (raft_fence_holds_writers(group) && my_xid() == 0)
		advertise_and_await_lifted(group);
	fence = raft_order_fence(group);

	/*
	 * If the node has been stopped but its workers are still exiting, report the same SQLSTATE as
	 * for a stopped node.
	 */
	if (fence == RAFT_FENCE_RAISED && raft_my_group() == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot write on a Raft node that is stopping")));
	if (fence == RAFT_FENCE_RAISED)
		refuse_fenced(group);
	if ((my_xid() != 0 && my_xid() < fence) ||
		(IsolationIsSerializable() && FirstSnapshotSet &&
		 is_outdated(GetTransactionSnapshot(), fence)))
		refuse_old();
}

/* Returns the group if its node leads, and this session's writes go through it; else NULL. */
static RaftGroup *
leading_group(void)
{
	RaftGroup  *group;

	return raft_is_replicating_session() &&
		(group = raft_group_find_unlocked(MyDatabaseId)) != NULL &&
		raft_group_role(group) == RAFT_LEADER && raft_replicates_database() ? group : NULL;
}

void
raft_fence_before_ids(bool is_snapshot)
{
	RaftGroup  *group = leading_group();
	uint64		floor;
	uint64		offset;

	if (group == NULL)
		return;
	if (!raft_xids_are_ready(group))
		raft_fence_await(group);
	offset = raft_xids_offset(&floor);
	if (is_snapshot && ActiveSnapshotSet() &&
		raft_full_xid(GetActiveSnapshot()->xmax) + offset < floor)
		refuse_old();
}

void
raft_fence_before_call(Oid function)
{
	if ((!raft_returns_xid(function) && !raft_returns_snapshot(function)) ||
		leading_group() == NULL)
		return;
	raft_fence_before_ids(raft_returns_snapshot(function));
	raft_xids_set_requested();

	/* While the planner replaces such calls, this one comes from an outdated plan. */
	AcceptInvalidationMessages();
	if (raft_xid_functions_are_replaced())
		refuse_old();
}

/* --- COMMIT --- */

/*
 * What raft_fence_note() has recorded about the transaction that called it last: its local id, its
 * group, and in "since" how often the write fence had been raised when it began. "since" is
 * RAFT_NOT_SINCE if the fence was not lifted throughout the transaction's statements.
 */
static struct
{
	LocalTransactionId transaction;
	const RaftGroup *group;
	uint64		since;
}			tracked = {.since = RAFT_NOT_SINCE};

void
raft_fence_note(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		raises;

	if (group == NULL)
		return;
	raises = raft_order_fence_raises(group);
	pg_read_barrier();
	if (tracked.transaction != raft_my_lxid() || tracked.group != group)
	{
		tracked.transaction = raft_my_lxid();
		tracked.group = group;
		tracked.since = raft_fence_holds_writers(group) || my_xid() != 0 ? RAFT_NOT_SINCE : raises;
	}
	else if (tracked.since != raises)
		tracked.since = RAFT_NOT_SINCE;
}

RaftCommitter
raft_fence_committer(RaftGroup *group)
{
	RaftCommitter committer = {U64FromFullTransactionId(GetTopFullTransactionId()),
	RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE, RAFT_PENDING_COMMIT};

	/*
	 * For SERIALIZABLE, pass the snapshot's xmax as a 64-bit xid. It has only 32 bits, so compute
	 * it from its distance to this transaction's full xid.
	 */
	if (IsolationIsSerializable())
		committer.snapshot = committer.transaction -
			Max(0, (int32) ((uint32) committer.transaction - GetTransactionSnapshot()->xmax));
	if (tracked.transaction != raft_my_lxid() || tracked.group != group)
		return committer;

	/*
	 * If an orphan raised the write fence after this transaction's last statement, the transaction
	 * may normally still commit, since it cannot have touched the orphan's rows. That does not
	 * hold for a transaction with deferrable constraints or DDL, because its COMMIT executes
	 * further checks and changes, which may have waited for the orphan's locks.
	 */
	if (tracked.since != RAFT_NOT_SINCE && tracked.since != raft_order_fence_raises(group) &&
		(raft_changes_definitions() || raft_writeset_has_deferrable()))
		tracked.since = RAFT_NOT_SINCE;
	committer.since = tracked.since;
	return committer;
}

void
raft_fence_check_verdict(RaftGroup *group, RaftVerdict verdict)
{
	switch (verdict)
	{
		case RAFT_VERDICT_ACCEPTED:
			break;
		case RAFT_VERDICT_FENCED:
			refuse_fenced(group);
			break;
		case RAFT_VERDICT_TOO_OLD:
			refuse_old();
			break;
	}
}

/* --- statements --- */

/*
 * Returns true if the range table has a replicated table that the query writes.  A query locks its
 * target tables in RowExclusiveLock mode, and all others, even with FOR UPDATE, in a weaker mode.
 */
static bool
writes_replicated(const List *range_table)
{
	foreach_node(RangeTblEntry, entry, range_table)
	{
		if (entry->rtekind == RTE_RELATION && entry->rellockmode == RowExclusiveLock &&
			raft_is_replicated(entry->relid))
			return true;
	}
	return false;
}

bool
raft_is_write(const PlannedStmt *query)
{
	return query->commandType != CMD_SELECT || query->hasModifyingCTE;
}

bool
raft_fence_await_query(const PlannedStmt *query, Snapshot snapshot)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		fence;

	if (group == NULL)
		return false;
	fence = raft_order_fence(group);
	if (fence != RAFT_FENCE_RAISED && !raft_fence_holds_writers(group) &&
		!is_outdated(snapshot, fence) && (my_xid() == 0 || my_xid() >= fence))
		return false;
	if (raft_writes_are_local() || !writes_replicated(query->rtable))
		return false;
	raft_fence_await(group);
	return !IsolationUsesXactSnapshot() && is_outdated(snapshot, raft_order_fence(group));
}

/*
 * Waits at the write fence before a DDL statement.  Returns true if the statement may be replicated
 * and the fence is lifted.  Returns false at once for a statement that is known to need no
 * replication.
 *
 * For some statements, only the commit can tell whether they have changed a permanent object. Such
 * statements wait for the fence, too, unless the transaction already has an xid, but are allowed to
 * run even if it stays raised. A statement that is known to need replication gets an ERROR in that
 * case.
 */
static bool
await_ddl(RaftGroup *group, Node *statement)
{
	RaftStatementScope scope = raft_statement_scope(statement);

	if (raft_roles_needs_leader(statement) ||
		(scope == RAFT_SCOPE_PERMANENT && raft_replicates_database()))
	{
		raft_fence_await(group);
		return true;
	}
	if (scope != RAFT_SCOPE_UNKNOWN || !raft_replicates_database())
		return false;
	if (raft_fence_holds_writers(group) && my_xid() == 0)
		advertise_and_await_lifted(group);
	return !raft_fence_holds_writers(group);
}

bool
raft_fence_await_statement(Node *statement)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	List	   *tables = NIL;

	if (raft_writes_are_local())
		return false;
	if (IsA(statement, TruncateStmt))
		tables = ((TruncateStmt *) statement)->relations;
	else if (IsA(statement, CopyStmt) && ((CopyStmt *) statement)->is_from)
		tables = list_make1(((CopyStmt *) statement)->relation);
	else if (IsA(statement, RefreshMatViewStmt) && ((RefreshMatViewStmt *) statement)->concurrent)
		tables = list_make1(((RefreshMatViewStmt *) statement)->relation);
	foreach_node(RangeVar, name, group == NULL ? NIL : tables)
	{
		Oid			table = RangeVarGetRelid(name, NoLock, true);

		if (OidIsValid(table) && raft_is_replicated(table))
			raft_fence_await(group);
	}
	return tables != NIL || (group != NULL && await_ddl(group, statement));
}
