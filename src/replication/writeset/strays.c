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
 * So in such a table we look into the other partitions, too.  All writers of one node choose alike,
 * so no stray appears meanwhile.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/strays.h"

#include "access/genam.h"
#include "access/relation.h"
#include "access/tableam.h"
#include "access/tupconvert.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_inherits.h"
#include "commands/tablecmds.h"
#include "commands/trigger.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "partitioning/partbounds.h"
#include "partitioning/partdesc.h"
#include "replication/indexes/writers.h"
#include "replication/writeset/values.h"
#include "server/catalog/node.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/partcache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* A row of a partition, and the table among whose other partitions it may have a duplicate. */
typedef struct Probe
{
	Relation	table;
	Relation	partition;
	TupleTableSlot *row;
	EState	   *estate;
	bool		can_defer;
} Probe;

/* OIDs of the tables in which a deferrable index has had a duplicate, in this transaction. */
static List *deferred = NIL;

/* --- which tables --- */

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

static List *
those_with_strays(const List *tables)
{
	List	   *found = NIL;
	ListCell   *cell;

	foreach(cell, tables)
	{
		if (get_rel_relkind(lfirst_oid(cell)) == RELKIND_PARTITIONED_TABLE &&
			raft_may_have_strays(lfirst_oid(cell)))
			found = lappend_oid(found, lfirst_oid(cell));
	}
	return found;
}

List *
raft_ancestors_with_strays(Oid table)
{
	return get_rel_relispartition(table) ? those_with_strays(get_partition_ancestors(table)) : NIL;
}

/* --- which indexes --- */

static bool
tests_equality(const IndexInfo *index, int column)
{
	return index->ii_ExclusionOps == NULL || get_oprrest(index->ii_ExclusionOps[column]) == F_EQSEL;
}

/* Can the expression have different values for two rows that conflict in the index? */
static bool
can_differ(Node *node, void *arg)
{
	const IndexInfo *index = arg;
	int			n_expressions = 0;

	if (node == NULL)
		return false;
	for (int i = 0; i < index->ii_NumIndexKeyAttrs; i++)
	{
		AttrNumber	column = index->ii_IndexAttrNumbers[i];

		if ((column == InvalidAttrNumber ?
			 equal(node, list_nth(index->ii_Expressions, n_expressions++)) :
			 IsA(node, Var) && ((Var *) node)->varattno == column) && tests_equality(index, i))
			return false;
	}
	return IsA(node, Var) || expression_tree_walker(node, can_differ, arg);
}

/*
 * On one server, would a row that conflicts with one in this index be in the same partition?  The
 * index need not be attached for that.  A partition's constraint begins with that of the table.
 */
static bool
holds_in_table(Relation table, Relation partition, Relation index, IndexInfo *info)
{
	return (info->ii_Unique || info->ii_ExclusionOps != NULL) && index->rd_index->indisvalid &&
		!can_differ((Node *) list_copy_tail(RelationGetPartitionQual(partition),
											list_length(RelationGetPartitionQual(table))), info);
}

/* --- one row --- */

/* PostgreSQL's function is for ON CONFLICT, which refuses a deferrable index. */
static bool
fits_index(ResultRelInfo *target, Relation index, TupleTableSlot *row, EState *estate)
{
	bool		is_immediate = index->rd_index->indimmediate;
	volatile bool fits = false;
	ItemPointerData other;

	PG_TRY();
	{
		index->rd_index->indimmediate = true;
		fits = raft_fits_indexes(target, row, estate, &other, list_make1_oid(index->rd_id));
	}
	PG_FINALLY();
	{
		index->rd_index->indimmediate = is_immediate;
	}
	PG_END_TRY();
	return fits;
}

static void
report_duplicate(Relation partition, Relation index, Datum *values, bool *nulls)
{
	const char *name = RelationGetRelationName(index);
	const char *key = BuildIndexValueDescription(index, values, nulls);
	bool		excludes = index->rd_index->indisexclusion;

	ereport(ERROR,
			(errcode(excludes ? ERRCODE_EXCLUSION_VIOLATION : ERRCODE_UNIQUE_VIOLATION),
			 excludes ? errmsg("conflicting key value violates exclusion constraint \"%s\"", name) :
			 errmsg("duplicate key value violates unique constraint \"%s\"", name),
			 key != NULL ? errdetail("Key %s already exists.", key) : 0,
			 errtableconstraint(partition, name)));
}

static void
defer(Oid table)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	deferred = list_append_unique_oid(deferred, table);
	MemoryContextSwitchTo(context);
}

/* While we wait, another transaction may move our row to that partition. */
static void
probe_index(const Probe *probe, ResultRelInfo *target, int number, TupleTableSlot *row)
{
	Relation	index = target->ri_IndexRelationDescs[number];
	Datum		values[INDEX_MAX_KEYS];
	bool		nulls[INDEX_MAX_KEYS];
	bool		fits;
	RaftSelf	self;

	raft_become_user(index->rd_rel->relowner, RAFT_INERT, &self);
	fits = fits_index(target, index, row, probe->estate);
	if (!fits)
		FormIndexDatum(target->ri_IndexRelationInfo[number], row, probe->estate, values, nulls);
	raft_become_self(&self);
	if (fits || !table_tuple_satisfies_snapshot(probe->partition, probe->row, SnapshotSelf))
		return;
	if (index->rd_index->indimmediate || !probe->can_defer)
		report_duplicate(target->ri_RelationDesc, index, values, nulls);
	defer(RelationGetRelid(probe->table));
}

static void
probe_partition(const Probe *probe, Oid oid)
{
	Relation	other = relation_open(oid, NoLock);
	TupleConversionMap *map = convert_tuples_by_name(probe->partition->rd_att, other->rd_att);
	TupleTableSlot *row = map == NULL ? probe->row :
		execute_attr_map_slot(map->attrMap, probe->row,
							  table_slot_create(other, &probe->estate->es_tupleTable));
	ResultRelInfo target;

	InitResultRelInfo(&target, other, 0, NULL, 0);
	ExecOpenIndices(&target, true);
	for (int i = 0; i < target.ri_NumIndices; i++)
	{
		if (holds_in_table(probe->table, other, target.ri_IndexRelationDescs[i],
						   target.ri_IndexRelationInfo[i]))
			probe_index(probe, &target, i, row);
	}
	ExecCloseIndices(&target);
	relation_close(other, NoLock);
}

static List *
partitions_of(Oid table)
{
	List	   *partitions = NIL;
	ListCell   *cell;

	foreach(cell, find_all_inheritors(table, AccessShareLock, NULL))
	{
		if (get_rel_relkind(lfirst_oid(cell)) == RELKIND_RELATION)
			partitions = lappend_oid(partitions, lfirst_oid(cell));
	}
	return partitions;
}

static void
probe_row(Oid table, Relation partition, ItemPointer tid, bool can_defer)
{
	EState	   *estate = CreateExecutorState();
	MemoryContext context = MemoryContextSwitchTo(estate->es_query_cxt);
	Probe		probe = {relation_open(table, NoLock), partition,
	table_slot_create(partition, &estate->es_tupleTable), estate, can_defer};
	bool		exists = table_tuple_fetch_row_version(partition, tid, SnapshotSelf, probe.row);
	ListCell   *cell;

	raft_indexes_await(table);
	foreach(cell, exists ? partitions_of(table) : NIL)
	{
		if (lfirst_oid(cell) != RelationGetRelid(partition))
			probe_partition(&probe, lfirst_oid(cell));
	}
	relation_close(probe.table, NoLock);
	ExecResetTupleTable(estate->es_tupleTable, false);
	MemoryContextSwitchTo(context);
	FreeExecutorState(estate);
}

void
raft_strays_check_row(Relation partition, ItemPointer tid)
{
	ListCell   *cell;

	foreach(cell, raft_ancestors_with_strays(RelationGetRelid(partition)))
		probe_row(lfirst_oid(cell), partition, tid, true);
}

/* --- all rows --- */

static bool
is_stray(ResultRelInfo *partition, TupleTableSlot *row, EState *estate)
{
	bool		belongs;
	RaftSelf	self;

	ResetPerTupleExprContext(estate);
	raft_become_user(partition->ri_RelationDesc->rd_rel->relowner, RAFT_INERT, &self);
	belongs = ExecPartitionCheck(partition, row, estate, false);
	raft_become_self(&self);
	return !belongs;
}

/* Ranges can overlap by our OIDs, so that a stray fulfills the constraint of its partition. */
static void
probe_strays(Oid table, Oid oid)
{
	Relation	parent = relation_open(table, NoLock);
	bool		has_ranges = RelationGetPartitionKey(parent)->strategy == PARTITION_STRATEGY_RANGE;
	Relation	partition = relation_open(oid, NoLock);
	EState	   *estate = CreateExecutorState();
	SysScanDesc scan = systable_beginscan(partition, InvalidOid, false, SnapshotSelf, 0, NULL);
	ResultRelInfo target;

	InitResultRelInfo(&target, partition, 0, NULL, 0);
	while (systable_getnext(scan) != NULL)
	{
		CHECK_FOR_INTERRUPTS();
		if (has_ranges || is_stray(&target, scan->slot, estate))
			probe_row(table, partition, &scan->slot->tts_tid, false);
	}
	systable_endscan(scan);
	FreeExecutorState(estate);
	relation_close(partition, NoLock);
	relation_close(parent, NoLock);
}

/* Of two equal keys in different partitions, at least one is a stray. */
static void
probe_tables(const List *tables)
{
	ListCell   *table;
	ListCell   *cell;

	foreach(table, those_with_strays(tables))
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		foreach(cell, partitions_of(lfirst_oid(table)))
			probe_strays(lfirst_oid(table), lfirst_oid(cell));
		PopActiveSnapshot();
	}
}

void
raft_strays_xact_event(XactEvent event)
{
	const List *tables = deferred;

	deferred = NIL;
	if (event == XACT_EVENT_PRE_COMMIT)
		probe_tables(tables);
}

/* --- DDL --- */

/*
 * PostgreSQL's own check of this foreign key sees only the rows that fulfill the partition's
 * constraint.  It needs the OID just to find that, so we give it one of a table without any.
 */
static void
check_foreign_key(Relation partition, Form_pg_constraint key)
{
	Trigger		trigger = {.tgname = NameStr(key->conname),.tgconstraint = key->oid,
	.tgconstrrelid = key->confrelid};
	Relation	referencing = relation_open(key->conrelid, ShareLock);
	RelationData unbounded = *partition;

	unbounded.rd_id = RelationRelationId;
	RI_PartitionRemove_Check(&trigger, referencing, &unbounded);
	relation_close(referencing, NoLock);
}

/* Checks privileges and takes locks as the statement is about to. */
static void
check_detach(AlterTableStmt *statement, const PartitionCmd *command)
{
	LOCKMODE	mode = AlterTableGetLockLevel(statement->cmds);
	Oid			table = AlterTableLookupRelation(statement, mode);
	Oid			oid = RangeVarGetRelid(command->name, NoLock, true);
	Relation	partition;
	ListCell   *cell;

	if (raft_ancestors_with_strays(oid) == NIL || get_partition_parent(oid, true) != table)
		return;
	partition = relation_open(oid, mode);
	foreach(cell, raft_catalog_scan(ConstraintRelationId, InvalidOid, NULL, 0, NULL))
	{
		Form_pg_constraint key = (Form_pg_constraint) GETSTRUCT((HeapTuple) lfirst(cell));

		if (key->confrelid == oid && OidIsValid(key->conparentid))
			check_foreign_key(partition, key);
	}
	relation_close(partition, NoLock);
}

static bool
may_find_duplicates(const AlterTableCmd *command)
{
	const Constraint *constraint = (const Constraint *) command->def;

	if (command->subtype == AT_AddConstraint)
		return constraint->contype == CONSTR_PRIMARY || constraint->contype == CONSTR_UNIQUE ||
			constraint->contype == CONSTR_EXCLUSION;
#if PG_VERSION_NUM >= 170000
	if (command->subtype == AT_SetExpression)
		return true;
#endif
	return command->subtype == AT_AttachPartition || command->subtype == AT_AlterColumnType;
}

/* The table or index; NULL unless the statement adds a unique index, or brings rows into one. */
static const RangeVar *
checked_relation(const Node *statement)
{
	const AlterTableStmt *alter = (const AlterTableStmt *) statement;
	ListCell   *cell;

	if (IsA(statement, IndexStmt) && ((const IndexStmt *) statement)->unique)
		return ((const IndexStmt *) statement)->relation;
	foreach(cell, IsA(statement, AlterTableStmt) ? alter->cmds : NIL)
	{
		if (may_find_duplicates(lfirst(cell)))
			return alter->relation;
	}
	return NULL;
}

/* The table, or that of the index, if it has references and is part of a partition tree. */
static Oid
table_at_risk(const RangeVar *name)
{
	Oid			oid = name != NULL ? RangeVarGetRelid(name, NoLock, true) : InvalidOid;
	Oid			indexed = OidIsValid(oid) ? IndexGetRelation(oid, true) : InvalidOid;
	Oid			table = OidIsValid(indexed) ? indexed : oid;

	return OidIsValid(table) &&
		(get_rel_relkind(table) == RELKIND_PARTITIONED_TABLE || get_rel_relispartition(table)) &&
		raft_type_has_references(get_rel_type_id(table)) ? table : InvalidOid;
}

void
raft_strays_utility(const RaftUtility *call)
{
	AlterTableStmt *alter = (AlterTableStmt *) call->planned->utilityStmt;
	const AlterTableCmd *first =
		IsA(alter, AlterTableStmt) && alter->cmds != NIL ? linitial(alter->cmds) : NULL;
	bool		checks = !raft_is_worker && call->context != PROCESS_UTILITY_SUBCOMMAND;
	const RangeVar *name = checks ? checked_relation(call->planned->utilityStmt) : NULL;
	Oid			table;

	if (checks && first != NULL && first->subtype == AT_DetachPartition &&
		OidIsValid(table_at_risk(alter->relation)))
		check_detach(alter, castNode(PartitionCmd, first->def));
	raft_utility_next(call);
	if (!OidIsValid(table = table_at_risk(name)))
		return;
	CommandCounterIncrement();
	probe_tables(list_concat(raft_ancestors_with_strays(table),
							 find_all_inheritors(table, NoLock, NULL)));
}
