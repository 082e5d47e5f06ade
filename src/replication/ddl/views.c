/*-------------------------------------------------------------------------
 *
 * views.c
 *	  Materialized views get their rows from the leader.
 *
 * Another node would find other rows: it has later commits, no unlogged rows, and another session.
 * And the query can write.  So other nodes replay CREATE and REFRESH with no data, and a write set
 * fills the view.
 *
 * REFRESH .. CONCURRENTLY is no DDL for us.  It deletes and inserts rows, which writeset/unseen.c
 * finds, since a view cannot have triggers.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/views.h"

#include "access/relation.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/text.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/unseen.h"
#include "replication/writeset/writeset.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

bool
raft_fills_view(Node *statement)
{
	return IsA(statement, RefreshMatViewStmt) || raft_ddl_new_view(statement) != NULL;
}

static void
send_view(Oid oid)
{
	Relation	view = relation_open(oid, ExclusiveLock);

	raft_check_access_method(oid, view->rd_rel->relam);
	raft_unseen_accept_table(oid);
	if (RelationIsPopulated(view))
		raft_writeset_replace(oid);
	relation_close(view, NoLock);
}

void
raft_views_send(const List *relations)
{
	ListCell   *cell;

	foreach(cell, relations)
	{
		if (get_rel_relkind(lfirst_oid(cell)) == RELKIND_MATVIEW &&
			raft_is_replicated(lfirst_oid(cell)))
			send_view(lfirst_oid(cell));
	}
}

static void
execute_instead(const RaftUtility *call, Node *statement)
{
	RaftUtility changed = *call;
	PlannedStmt planned = *call->planned;

	planned.utilityStmt = statement;
	changed.planned = &planned;
	raft_utility_next(&changed);
}

/* This also drops an EXPLAIN ANALYZE around it. */
static void
create_empty(const RaftUtility *call)
{
	CreateTableAsStmt *statement = copyObjectImpl(raft_ddl_new_view(call->planned->utilityStmt));

	statement->into->skipData = true;
	execute_instead(call, (Node *) statement);
	if (call->completion != NULL)
		SetQueryCompletion(call->completion, CMDTAG_SELECT, 0); /* SPI expects a row count */
}

/*
 * The query was analyzed before the statement got its locks, and for a cached plan, under the
 * settings of that time.  So we analyze it again, as PostgreSQL may do at any time.
 */
void
raft_views_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;

	if (raft_ddl_new_view(statement) == NULL)
		raft_utility_next(call);
	else if (raft_ddl_is_replayed(call->text))
		create_empty(call);
	else if (raft_ddl_needs_replay(statement, call->context))
		execute_instead(call, raft_ddl_analyze_again(call));
	else
		raft_utility_next(call);
}
