/*-------------------------------------------------------------------------
 *
 * readers.c
 *	  Refuses to read a table if this node does not have the rows that the reader must see.
 *
 * The node may have discarded them, because its disk was full (discard.c).  Or it has replaced them
 * by frozen rows, which every MVCC snapshot sees: for a Raft snapshot, or for a transaction that
 * has sent the whole table (raft_writeset_replace()).  A standby cancels a query with the same
 * SQLSTATE if it must remove row versions that the query might need.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/readers.h"

#include "access/relation.h"
#include "catalog/namespace.h"
#include "catalog/pg_inherits.h"
#include "miscadmin.h"
#include "replication/order/apply_state.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "util/execution.h"
#include "util/table_storage.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* Returns true if this MVCC snapshot may be older than some table's frozen rows. */
static bool
may_be_too_old(Snapshot snapshot)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	return group != NULL && raft_applying_froze_since(group, snapshot->xmin) && !raft_is_worker();
}

/*
 * Raises an ERROR if a user's table has got another file since the MVCC snapshot was taken.  We do
 * not know which files have frozen rows, so this includes those of TRUNCATE and VACUUM FULL.
 */
static void
check_file(Relation table, Snapshot snapshot)
{
	Oid			oid = RelationGetRelid(table);

	if (oid < FirstNormalObjectId || !RelationIsPermanent(table) ||
		!RELKIND_HAS_TABLE_AM(table->rd_rel->relkind) || raft_table_find(oid) != NULL)
		return;

	/* An old snapshot sees two versions if its transaction has updated one that it does not see. */
	foreach_tuple(row, raft_catalog_rows(RelationRelationId, ClassOidIndexId, Anum_pg_class_oid,
										 oid, snapshot))
	{
		if (RAFT_FORM(pg_class, row)->relfilenode == table->rd_rel->relfilenode)
			return;
	}
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not serialize access to table \"%s\"", RelationGetRelationName(table)),
			 errdetail("This node has replaced all rows of the table since the transaction took its snapshot."),
			 errhint("The transaction might succeed if retried.")));
}

/* ExecInitNode() has opened all tables that the plan may scan, including partitions. */
void
raft_readers_check_query(const EState *estate)
{
	bool		is_old = estate->es_snapshot != NULL && may_be_too_old(estate->es_snapshot);

	for (Index i = 0; i < estate->es_range_table_size; i++)
	{
		if (estate->es_relations[i] == NULL)
			continue;
		raft_storage_check_complete(estate->es_relations[i]);
		if (is_old)
			check_file(estate->es_relations[i], estate->es_snapshot);
	}
}

/* We take the locks that COPY is about to take.  From PostgreSQL 19 on, it can read partitions. */
void
raft_readers_check_statement(const Node *statement)
{
	const CopyStmt *copy = (const CopyStmt *) statement;
	Oid			named;

	if (!IsA(statement, CopyStmt) || copy->is_from || copy->relation == NULL ||
		!OidIsValid(named = RangeVarGetRelid(copy->relation, AccessShareLock, true)))
		return;
	foreach_oid(oid, get_rel_relkind(named) == RELKIND_PARTITIONED_TABLE ?
				find_all_inheritors(named, AccessShareLock, NULL) : list_make1_oid(named))
	{
		Relation	table = relation_open(oid, NoLock);

		raft_storage_check_complete(table);
		if (may_be_too_old(GetActiveSnapshot()))
			check_file(table, GetActiveSnapshot());
		relation_close(table, NoLock);
	}
}
