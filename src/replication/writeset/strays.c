/*-------------------------------------------------------------------------
 *
 * strays.c
 *	  Rows that another leader has put into a partition in which this node would not.
 *
 * A row stays in the partition that its leader has chosen.  If the key has a regclass or the like,
 * that choice can depend on the order or the hash of OIDs, and each node has its own.  A row that
 * belongs into another partition by ours is a stray.
 *
 * PostgreSQL checks a unique index only within a partition, since equal keys are in the same one.
 * A new leader would thus miss the duplicate of a stray.  So such a table may have no unique index.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/strays.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_inherits.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "partitioning/partbounds.h"
#include "partitioning/partdesc.h"
#include "replication/writeset/values.h"
#include "server/catalog/node.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"
#include "utils/partcache.h"
#include "utils/rel.h"

bool
raft_uses_references(Node *expression)
{
	ListCell   *cell;

	foreach(cell, pull_var_clause(expression, 0))
	{
		if (raft_type_has_references(exprType(lfirst(cell))))
			return true;
	}
	return false;
}

/* A range needs no order of this column if it has one value up to there, or no limit in it. */
static bool
needs_order(PartitionKey key, PartitionBoundInfo bounds, int column)
{
	for (int upper = 0; bounds != NULL && upper < bounds->ndatums; upper++)
	{
		int			lower = upper - 1;

		if (bounds->indexes[upper] < 0)
			continue;			/* no partition ends here */
		if (lower < 0)
			return true;		/* by our OIDs it ends before it begins */
		if (bounds->kind[upper][column] != PARTITION_RANGE_DATUM_VALUE ?
			bounds->kind[lower][column] == PARTITION_RANGE_DATUM_VALUE :
			partition_rbound_datum_cmp(key->partsupfunc, key->partcollation,
									   bounds->datums[lower], bounds->kind[lower],
									   bounds->datums[upper], column + 1) != 0)
			return true;
	}
	return false;
}

static bool
column_depends_on_node(Relation table, PartitionKey key, int column)
{
	if (key->partattrs[column] == InvalidAttrNumber)
		return raft_uses_references((Node *) key->partexprs);
	if (key->strategy == PARTITION_STRATEGY_LIST ||
		!raft_type_has_references(key->parttypid[column]))
		return false;
	if (key->strategy == PARTITION_STRATEGY_HASH)	/* see ddl/hash_keys.c */
		return get_func_namespace(key->partsupfunc[column].fn_oid) !=
			get_namespace_oid(RAFT_SCHEMA, true);
	return needs_order(key, RelationGetPartitionDesc(table, false)->boundinfo, column);
}

bool
raft_may_have_strays(Oid oid)
{
	Relation	table = try_relation_open(oid, AccessShareLock);
	PartitionKey key = table != NULL ? RelationGetPartitionKey(table) : NULL;
	bool		depends = false;

	for (int i = 0; key != NULL && i < key->partnatts; i++)
		depends |= column_depends_on_node(table, key, i);
	if (table != NULL)
		relation_close(table, NoLock);
	return depends && raft_replicates_database();
}

/* Returns true if the table has a unique index or an exclusion constraint. */
static bool
forbids_duplicates(Oid table)
{
	ListCell   *cell;

	foreach(cell, raft_catalog_rows(IndexRelationId, IndexIndrelidIndexId, Anum_pg_index_indrelid,
									table, NULL))
	{
		Form_pg_index index = (Form_pg_index) GETSTRUCT((HeapTuple) lfirst(cell));

		if (index->indisunique || index->indisexclusion)
			return true;
	}
	return false;
}

void
raft_strays_check_partition(Oid partition)
{
	ListCell   *cell;

	foreach(cell, get_rel_relispartition(partition) ? get_partition_ancestors(partition) : NIL)
	{
		if (raft_may_have_strays(lfirst_oid(cell)) && forbids_duplicates(partition))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot replicate a unique index or exclusion constraint of partition \"%s\"",
							get_rel_name(partition)),
					 errdetail("The partitions of table \"%s\" depend on OIDs, which differ between nodes.",
							   get_rel_name(lfirst_oid(cell))),
					 errhint("Drop the index, or use list partitions.")));
	}
}

/* Returns the table to which a statement may add a unique index or a partition, or NULL. */
static const RangeVar *
changed_table(const Node *statement)
{
	ListCell   *cell;

	if (IsA(statement, IndexStmt))
		return ((const IndexStmt *) statement)->relation;
	foreach(cell, IsA(statement, AlterTableStmt) ? ((const AlterTableStmt *) statement)->cmds : NIL)
	{
		AlterTableType type = lfirst_node(AlterTableCmd, cell)->subtype;

		if (type == AT_AddConstraint || type == AT_AttachPartition)
			return ((const AlterTableStmt *) statement)->relation;
	}
	return NULL;
}

void
raft_strays_utility(const RaftUtility *call)
{
	const RangeVar *name = raft_is_worker ? NULL : changed_table(call->planned->utilityStmt);
	Oid			table;
	ListCell   *cell;

	raft_utility_next(call);
	if (name == NULL || !OidIsValid(table = RangeVarGetRelid(name, NoLock, true)) ||
		get_rel_persistence(table) == RELPERSISTENCE_TEMP ||
		(get_rel_relkind(table) != RELKIND_PARTITIONED_TABLE && !get_rel_relispartition(table)) ||
		!raft_type_has_references(get_rel_type_id(table)))
		return;
	CommandCounterIncrement();
	foreach(cell, find_all_inheritors(table, NoLock, NULL))
		raft_strays_check_partition(lfirst_oid(cell));
}
