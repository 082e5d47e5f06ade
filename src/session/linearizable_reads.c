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
 * - For DO and CALL, ProcessUtility_hook only waits; the queries inside take their own snapshots.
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
#include "server/group/group.h"
#include "server/proposal/read.h"
#include "session/linearizable_reads.h"
#include "session/statement_errors.h"
#include "tcop/pquery.h"
#include "utils/snapmgr.h"

/*
 * True while raft_linearizable_executor_start() runs ExecutorStart() for a client's query.  Queries
 * that start meanwhile are nested in a function, and must keep their MVCC snapshots.
 */
static bool starting = false;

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
 * Waits until this node has applied everything that the group has committed so far, and returns
 * true.  Returns false if the database has no node.  Raises an error if the node is stopped or was
 * removed, so that it cannot ask the group, or if the isolation level allows no newer snapshot.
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
	(void) raft_read_barrier(group, raft_deadline_in(raft_wait_timeout_ms));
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
