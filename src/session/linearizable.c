/*-------------------------------------------------------------------------
 *
 * linearizable.c
 *	  raft_pg.linearizable_reads: each statement of a client sees everything that the group
 *	  had committed before.
 *
 * A statement's MVCC snapshot is taken before the first hook, so we wait and give it a newer one:
 *
 *	a query					ExecutorStart: replaces the snapshot of the query
 *	EXECUTE, EXPLAIN, COPY	ProcessUtility: pushes a newer snapshot, which they use
 *	TO, DECLARE CURSOR ..
 *	DO, CALL				ProcessUtility: only waits; the queries inside take their own
 *
 * Queries inside a statement must be left alone: their snapshot may belong to the function that
 * executes them.  A transaction that keeps its first snapshot cannot have a newer one.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "server/group/group.h"
#include "server/proposal/read.h"
#include "session/linearizable.h"
#include "session/statement.h"
#include "tcop/pquery.h"
#include "utils/snapmgr.h"

/* True while a query is being started, which may execute functions. */
static bool starting = false;

/* Returns true if this is a client's statement, not one that is executed for it or for a commit. */
static bool
is_clients_statement(void)
{
	return raft_linearizable_reads && !starting && raft_statement_depth() == 0 &&
		ActivePortal != NULL && MyBackendType == B_BACKEND;
}

/*
 * Waits until this node has what the group has committed.  Returns false if the database has no
 * node.  One that is stopped or was removed cannot ask the group, and raises an ERROR.
 */
static bool
wait_for_group(void)
{
	RaftGroup  *group = raft_group_find(MyDatabaseId);

	if (group == NULL && !raft_database_is_member(MyDatabaseId))
		return false;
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
	(void) raft_read_barrier(group, raft_deadline_in(raft_propose_timeout_ms));
	return true;
}

void
raft_linearizable_executor_start(ExecutorStart_hook_type next, QueryDesc *query, int eflags)
{
	if (!is_clients_statement() || !wait_for_group())
	{
		next(query, eflags);
		return;
	}
	raft_renew_snapshot(query);

	starting = true;
	PG_TRY();
	{
		next(query, eflags);
	}
	PG_FINALLY();
	{
		starting = false;
	}
	PG_END_TRY();
}

void
raft_linearizable_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	bool		with_snapshot = raft_uses_active_snapshot(statement);
	bool		pushed = false;

	if ((with_snapshot || IsA(statement, DoStmt) || IsA(statement, CallStmt)) &&
		is_clients_statement() && wait_for_group())
		pushed = with_snapshot;
	if (pushed)
		PushCopiedSnapshot(GetTransactionSnapshot());
	raft_utility_next(call);
	if (pushed)
		PopActiveSnapshot();
}
