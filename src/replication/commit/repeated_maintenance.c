/*-------------------------------------------------------------------------
 *
 * repeated_maintenance.c
 *	  Tracks the maintenance that the current transaction has done, so that the other nodes can
 *	  repeat it.
 *
 * Only the OIDs of the objects are sent (see maintenance/tasks.c).  So it does not matter where in the
 * transaction's log entry they are, and a superfluous OID does no harm.  If a statement runs several
 * transactions, as VACUUM does, its last transaction sends all the OIDs.  Rebuilt indexes are
 * recognized by their new files instead (catalog/files.c), whichever statement has made these.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/repeated_maintenance.h"

#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_inherits.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/catalog/entry.h"
#include "replication/commit/fence.h"
#include "replication/maintenance/tasks.h"
#include "replication/order/order_shmem.h"
#include "replication/writeset/segments.h"
#include "util/catalog_rows.h"
#include "util/utility_handler.h"
#include "utils/acl.h"

/* The encoded tasks of this transaction's statements, in TopTransactionContext; NULL if none. */
static StringInfo tasks = NULL;

/* Appends a task in the form that store_tasks() in apply/transaction.c reads. */
static void
send_task(StringInfo out, RaftTaskKind kind, Oid object)
{
	pq_sendbyte(out, kind);
	pq_sendint32(out, object);
}

static void
remember_task(RaftTaskKind kind, Oid object)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	if (tasks == NULL)
		tasks = makeStringInfo();
	send_task(tasks, kind, object);
	MemoryContextSwitchTo(context);
}

/*
 * Returns the rows of pg_class for the existing tables that the statement names, each with its
 * partitions and children unless it is named with ONLY.  Some elements may be NULL.
 */
static List *
named_tables(const VacuumStmt *statement)
{
	List	   *rows = NIL;

	foreach_node(VacuumRelation, target, statement->rels)
	{
		const RangeVar *name = target->relation;
		Oid			root = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);

		foreach_oid(table, OidIsValid(root) && name->inh ? find_all_inheritors(root, NoLock, NULL) :
					list_make1_oid(root))
			rows = lappend(rows, raft_catalog_object(RelationRelationId, table, NULL));
	}
	return rows;
}

/*
 * Remembers a task of this kind for each table of the statement.  Like PostgreSQL, this skips
 * tables that the current role may not maintain, so that an unprivileged role cannot cause log
 * entries.  A TOAST table is vacuumed with its main table, so it counts only if it is named.
 */
static void
remember_tables(const VacuumStmt *statement, RaftTaskKind kind)
{
	bool		owns_database = has_privs_of_role(GetUserId(), ROLE_PG_DATABASE_OWNER);
	bool		are_named = statement->rels != NIL;

	foreach_tuple(row, are_named ? named_tables(statement) : raft_catalog_all(RelationRelationId, NULL))
	{
		Form_pg_class table = row == NULL ? NULL : RAFT_FORM(pg_class, row);

		if (table != NULL && raft_task_applies_to(kind, table) &&
			(are_named || table->relkind != RELKIND_TOASTVALUE) &&
			((owns_database && !table->relisshared) || raft_may_maintain(table->oid, GetUserId())))
			remember_task(kind, table->oid);
	}
}

void
raft_repeated_after_statement(Node *node)
{
	const VacuumStmt *vacuum = (const VacuumStmt *) node;

	if ((!IsA(node, VacuumStmt) && !IsA(node, AlterCollationStmt) &&
		 !IsA(node, AlterDatabaseRefreshCollStmt)) ||
		raft_is_worker() || raft_writes_are_local() || !raft_replicates_database())
		return;
	if (IsA(node, AlterCollationStmt))
		remember_task(RAFT_TASK_REFRESH, get_collation_oid(((AlterCollationStmt *) node)->collname, true));
	else if (IsA(node, VacuumStmt))
	{
		if (vacuum->is_vacuumcmd && !raft_option_is_on(vacuum->options, "only_database_stats"))
			remember_tables(vacuum, raft_option_is_on(vacuum->options, "freeze") ?
							RAFT_TASK_FREEZE : RAFT_TASK_VACUUM);
		if (!vacuum->is_vacuumcmd || raft_option_is_on(vacuum->options, "analyze"))
			remember_tables(vacuum, RAFT_TASK_ANALYZE);
	}
	else if (raft_find_database(((AlterDatabaseRefreshCollStmt *) node)->dbname) == MyDatabaseId)
		remember_task(RAFT_TASK_REFRESH, DEFAULT_COLLATION_OID);
}

bool
raft_repeated_exists(void)
{
	RaftGroup  *group = tasks == NULL ? NULL : raft_group_find_unlocked(MyDatabaseId);
	RaftCommitter committer;

	if (group == NULL || raft_order_fence(group) == RAFT_FENCE_RAISED)
		return false;
	committer = raft_fence_committer(group);
	return raft_order_judge(group, &committer) == RAFT_VERDICT_ACCEPTED;
}

void
raft_repeated_encode(StringInfo out)
{
	int			begin;

	if (tasks == NULL && raft_catalog_reindexed() == NIL)
		return;
	begin = raft_segment_begin(out, RAFT_SEGMENT_MAINTENANCE);
	foreach_oid(index, raft_catalog_reindexed())
		send_task(out, RAFT_TASK_REINDEX, index);
	if (raft_repeated_exists())
		appendBinaryStringInfo(out, tasks->data, tasks->len);
	raft_segment_end(out, begin);
}

void
raft_repeated_forget(void)
{
	tasks = NULL;
}
