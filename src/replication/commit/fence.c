/*-------------------------------------------------------------------------
 *
 * fence.c
 *	  A transaction does not begin to write while it could not commit.
 *
 * A leader accepts promises only while its gate is open (replication/order/order.h): not before it has applied what earlier leaders
 * have committed, nor until the applier has executed an orphan.  This takes a moment.  Whoever had begun to write before would have to
 * repeat everything after its COMMIT.  So a transaction waits in front of its first write instead, when it has no number yet.
 *
 * While the gate is open, a statement that writes costs one look at shared memory.
 *
 * Whoever has only its COMMIT left when an orphan closes the gate passes all the same, and waits with it for the majority.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "miscadmin.h"
#include "replication/commit/fence.h"
#include "replication/ddl/ddl.h"
#include "replication/order/shared.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "server/proposal/outcome.h"
#include "server/proposal/waiting.h"
#include "utils/snapmgr.h"

/* --- errors --- */

void
raft_refuse_transaction(const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not commit changes of replicated tables"),
			 errdetail_internal("%s", detail),
			 errhint("The transaction has had no effect.  Repeat it.")));
}

void
raft_refuse_on_follower(RaftGroup *group)
{
	RaftProposalResult result = {.outcome = RAFT_OUTCOME_NOT_LEADER, .leader = raft_group_leader(group)};

	if (raft_group_role(group) == RAFT_LEADER)
		return;
	if (result.leader == 0 || result.leader == group->node_id)
		result.outcome = RAFT_OUTCOME_NO_LEADER;
	raft_proposal_check(group, &result);
}

static void
refuse_closed(RaftGroup *group)
{
	(void) raft_group_check_failed(raft_group_require_data("COMMIT"));
	raft_refuse_on_follower(group);
	raft_check_quorum_room(group);
	raft_refuse_transaction("This node leads its group, but still has to apply what was committed before, or may have been.");
}

static void
refuse_old(void)
{
	raft_refuse_transaction("Since the transaction began, another node has led the group, or the outcome of another transaction was open.");
}

/* --- the wait --- */

/* The group at whose gate this session waits; NULL = none. */
static RaftGroup *awaited = NULL;

static bool
is_closed(RaftGroup *group)
{
	return raft_order_fence(group) == RAFT_FENCE_RAISED;
}

/* Does this node lead, or is it possible that it will? */
static bool
may_lead(RaftGroup *group)
{
	RaftNodeId	leader = raft_group_leader(group);

	return (leader == 0 || leader == group->node_id) && raft_group_is_running(group);
}

static void
await_open(RaftGroup *group)
{
	uint32		wait_event = raft_wait_event_new("RaftCommitFence");
	RaftTime	deadline = raft_deadline_in(raft_propose_timeout_ms);
	long		timeout;

	ConditionVariablePrepareToSleep(&group->state_cv);
	while (is_closed(group) && may_lead(group) && !raft_order_is_stalled(group) &&
		   (timeout = raft_remaining_ms(deadline)) != 0)
		ConditionVariableTimedSleep(&group->state_cv, timeout, wait_event);
	ConditionVariableCancelSleep();
}

/* A session that is terminated comes here only at the end of its transaction. */
void
raft_fence_forget(void)
{
	if (awaited == NULL)
		return;
	raft_order_at_fence(awaited, 0);
	raft_waiting_end();
	awaited = NULL;
}

/* Others can see who waits here.  If the applier needs a lock of this session, the launcher cancels it. */
static void
await_open_visibly(RaftGroup *group)
{
	raft_waiting_begin(RAFT_WAITING_FENCE, 0);
	raft_order_at_fence(group, MyProcPid);
	awaited = group;
	PG_TRY();
	{
		await_open(group);
	}
	PG_FINALLY();
	{
		raft_fence_forget();
	}
	PG_END_TRY();
}

/* Number of the current transaction; 0 = it has not written yet. */
static uint64
my_transaction(void)
{
	return U64FromFullTransactionId(GetTopFullTransactionIdIfAny());
}

void
raft_fence_await(RaftGroup *group)
{
	uint64		fence;

	if (is_closed(group) && my_transaction() == 0)
		await_open_visibly(group);
	fence = raft_order_fence(group);
	if (fence == RAFT_FENCE_RAISED)
		refuse_closed(group);
	if ((my_transaction() != 0 && my_transaction() < fence) ||
		(IsolationIsSerializable() && FirstSnapshotSet &&
		 TransactionIdPrecedes(GetTransactionSnapshot()->xmax, (TransactionId) fence)))
		refuse_old();
}

/* --- COMMIT --- */

/* The transaction that was noted last, and how often the gate had been closed when it began; see RaftCommitter. */
static struct
{
	LocalTransactionId transaction;
	const RaftGroup *group;
	uint64		since;
}			noted = {.since = RAFT_NOT_SINCE};

void
raft_fence_note(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		closings;

	if (group == NULL)
		return;
	closings = raft_order_fence_raises(group);
	pg_read_barrier();
	if (noted.transaction != raft_my_lxid() || noted.group != group)
	{
		noted.transaction = raft_my_lxid();
		noted.group = group;
		noted.since = is_closed(group) || my_transaction() != 0 ? RAFT_NOT_SINCE : closings;
	}
	else if (noted.since != closings)
		noted.since = RAFT_NOT_SINCE;
}

RaftCommitter
raft_fence_committer(RaftGroup *group)
{
	RaftCommitter	committer = {U64FromFullTransactionId(GetTopFullTransactionId()), RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE};

	/* a snapshot has only the lower half of the number */
	if (IsolationIsSerializable())
		committer.snapshot = committer.transaction - Max(0, (int32) ((uint32) committer.transaction - GetTransactionSnapshot()->xmax));
	if (noted.transaction != raft_my_lxid() || noted.group != group)
		return committer;

	/* what was deferred to COMMIT was done after the last statement, and may have waited for whoever gave up */
	if (noted.since != RAFT_NOT_SINCE && noted.since != raft_order_fence_raises(group) &&
		(raft_steps_exist() || raft_writeset_can_be_deferred()))
		noted.since = RAFT_NOT_SINCE;
	committer.since = noted.since;
	return committer;
}

void
raft_fence_obey(RaftGroup *group, RaftVerdict verdict)
{
	switch (verdict)
	{
		case RAFT_VERDICT_ACCEPTED:
			break;
		case RAFT_VERDICT_CLOSED:
			refuse_closed(group);
			break;
		case RAFT_VERDICT_TOO_OLD:
			refuse_old();
			break;
	}
}

/* --- statements --- */

/* Those that a query writes are locked in this mode; others, even by FOR UPDATE, in a weaker one. */
static bool
writes_replicated(const List *range_table)
{
	ListCell   *cell;

	foreach(cell, range_table)
	{
		const RangeTblEntry *entry = lfirst_node(RangeTblEntry, cell);

		if (entry->rtekind == RTE_RELATION && entry->rellockmode == RowExclusiveLock && raft_is_replicated(entry->relid))
			return true;
	}
	return false;
}

/* May the snapshot lack what was visible when the gate was opened?  The last transaction before that was the applier's own. */
static bool
is_outdated(Snapshot snapshot, uint64 fence)
{
	return TransactionIdPrecedes(snapshot->xmax, (TransactionId) fence);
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
	if (fence != RAFT_FENCE_RAISED && !is_outdated(snapshot, fence) && (my_transaction() == 0 || my_transaction() >= fence))
		return false;
	if (!writes_replicated(query->rtable))
		return false;
	raft_fence_await(group);
	return !IsolationUsesXactSnapshot() && is_outdated(snapshot, raft_order_fence(group));
}

bool
raft_fence_await_statement(Node *statement, ProcessUtilityContext context)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	List	   *tables = NIL;
	ListCell   *cell;

	if (IsA(statement, TruncateStmt))
		tables = ((TruncateStmt *) statement)->relations;
	else if (IsA(statement, CopyStmt) && ((CopyStmt *) statement)->is_from)
		tables = list_make1(((CopyStmt *) statement)->relation);
	foreach(cell, group == NULL ? NIL : tables)
	{
		Oid			table = RangeVarGetRelid(lfirst_node(RangeVar, cell), NoLock, true);

		if (OidIsValid(table) && raft_is_replicated(table))
			raft_fence_await(group);
	}
	if (tables != NIL || group == NULL || !raft_ddl_needs_replay(statement, context))
		return tables != NIL;
	raft_fence_await(group);
	return true;
}
