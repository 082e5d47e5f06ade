/*-------------------------------------------------------------------------
 *
 * cached.c
 *	  Makes a session evaluate the expressions of relations anew.
 *
 * The relation cache has the expressions of partition keys and indexes with their constant calls
 * folded.  A statement that finds them there makes no call that folded.c could send, whereas its
 * replay may have to make one.  An invalidation would not do: a key survives that.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/cached.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_partitioned_table.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/memutils.h"
#include "utils/rel.h"

/* PostgreSQL hands out only copies of everything but the key. */
static void
forget(Relation relation)
{
	relation->rd_indexprs = relation->rd_indpred = NIL;
	if (relation->rd_partcheckcxt != NULL)
		MemoryContextDelete(relation->rd_partcheckcxt);
	relation->rd_partcheckcxt = NULL;
	relation->rd_partcheck = NIL;
	relation->rd_partcheckvalid = false;
	if (relation->rd_partkey == NULL || relation->rd_refcnt > 1)
		return;
	MemoryContextDelete(relation->rd_partkeycxt);
	relation->rd_partkeycxt = NULL;
	relation->rd_partkey = NULL;
}

void
raft_cached_forget_relation(Oid oid)
{
	Relation	relation;

	if (!ConditionalLockRelationOid(oid, AccessShareLock))
	{
		RelationCacheInvalidateEntry(oid);	/* it is not open, so this drops the whole entry */
		return;
	}
	relation = RelationIdGetRelation(oid);
	if (RelationIsValid(relation))
	{
		forget(relation);
		RelationClose(relation);
	}
	UnlockRelationOid(oid, AccessShareLock);
}

/* A statement can reach any of them, by a foreign key.  A constraint has the ancestors' keys. */
static void
forget_keys(void)
{
	List	   *keys = raft_catalog_scan(PartitionedRelationId, InvalidOid, NULL, 0, NULL);
	bool		has_expression = false;
	ListCell   *cell;

	foreach(cell, keys)
		has_expression |= !heap_attisnull(lfirst(cell), Anum_pg_partitioned_table_partexprs, NULL);
	foreach(cell, has_expression ? keys : NIL)
	{
		HeapTuple	key = lfirst(cell);

		raft_cached_forget_relation(((Form_pg_partitioned_table) GETSTRUCT(key))->partrelid);
	}
	list_free_deep(keys);
}

/* The relation is a table, or is an index itself. */
static void
forget_indexes(Oid relation)
{
	ListCell   *cell;

	raft_cached_forget_relation(relation);
	foreach(cell, raft_catalog_rows(IndexRelationId, IndexIndrelidIndexId, Anum_pg_index_indrelid,
									relation, NULL))
	{
		HeapTuple	index = lfirst(cell);

		raft_cached_forget_relation(((Form_pg_index) GETSTRUCT(index))->indexrelid);
	}
}

static void
forget_named(const RangeVar *name, bool with_children)
{
	Oid			relation = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);
	ListCell   *cell;

	if (!OidIsValid(relation))
		return;
	foreach(cell, with_children ? find_all_inheritors(relation, NoLock, NULL) :
			list_make1_oid(relation))
		forget_indexes(lfirst_oid(cell));
}

void
raft_cached_forget(const Node *statement)
{
	forget_keys();
	if (IsA(statement, IndexStmt))
		forget_named(((const IndexStmt *) statement)->relation, true);
	else if (IsA(statement, AlterTableStmt) && ((const AlterTableStmt *) statement)->cmds != NIL)
	{
		const AlterTableStmt *alter = (const AlterTableStmt *) statement;
		const Node *first = linitial_node(AlterTableCmd, alter->cmds)->def;
		bool		has_partition = first != NULL && IsA(first, PartitionCmd);

		forget_named(alter->relation, !has_partition);
		if (has_partition)
			forget_named(((const PartitionCmd *) first)->name, true);
	}
}
