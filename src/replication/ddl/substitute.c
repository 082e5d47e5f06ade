/*-------------------------------------------------------------------------
 *
 * substitute.c
 *	  Puts the leader's results in the place of what a replayed statement would compute.
 *
 * Replay changes the catalogs, and nothing else.  Before PostgreSQL analyzes the statement:
 *
 *	  tables that it could validate	are hidden, and their new columns get the leader's value
 *									(unchecked.h)
 *	  tables that the leader rewrote	are emptied; their rows follow in a write set
 *	  USING							becomes the column itself, declared to have the new type
 *	  a partition bound				becomes a call that returns the leader's value
 *
 * So names in the last two are never looked up, and can be those of temporary objects.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/substitute.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/heap.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/tablecmds.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "parser/parse_type.h"
#include "replication/ddl/computed.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/dependencies.h"
#include "replication/ddl/replay.h"
#include "replication/ddl/unchecked.h"
#include "replication/writeset/writeset.h"
#include "util/catalog_rows.h"
#include "util/storage.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

RAFT_SQL_FUNCTION(raft_sql_partition_bound);

static void
report_corrupted(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("DDL statement in the Raft log is corrupted"),
			 errdetail("It does not match the values that the leader has computed for it.")));
}

/* --- partition bounds --- */

/*
 * raft.partition_bound(type anyelement, result integer, value integer) RETURNS anyelement
 *
 * The parser takes constants only as text, which not every value has.
 */
Datum
raft_sql_partition_bound(PG_FUNCTION_ARGS)
{
	const List *results = raft_computed_results();
	uint32		result = PG_ARGISNULL(1) ? PG_UINT32_MAX : PG_GETARG_UINT32(1);
	uint32		number = PG_ARGISNULL(2) ? PG_UINT32_MAX : PG_GETARG_UINT32(2);
	const List *values = result < (uint32) list_length(results) ?
		((RaftResult *) list_nth(results, result))->values : NIL;
	const Const *value = number < (uint32) list_length(values) ? list_nth(values, number) : NULL;

	if (value == NULL || value->consttype != get_fn_expr_rettype(fcinfo->flinfo))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("function %s.partition_bound() is only for replayed statements",
						RAFT_SCHEMA)));
	fcinfo->isnull = value->constisnull;
	return value->constvalue;
}

static Node *
make_integer(int value)
{
	A_Const    *integer = makeNode(A_Const);

	integer->val.ival = *makeInteger(value);
	integer->location = -1;
	return (Node *) integer;
}

/* The first argument only has the type.  A null would do, unless that is a NOT NULL domain. */
static Node *
make_bound(int result, int number)
{
	const List *values = ((RaftResult *) list_nth(raft_computed_results(), result))->values;
	CaseTestExpr *type = makeNode(CaseTestExpr);

	if (number >= list_length(values))
		report_corrupted();
	type->typeId = list_nth_node(Const, values, number)->consttype;
	type->typeMod = -1;
	return (Node *) makeFuncCall(list_make2(makeString(RAFT_SCHEMA), makeString("partition_bound")),
								 list_make3(type, make_integer(result), make_integer(number)),
								 COERCE_EXPLICIT_CALL, -1);
}

/* MINVALUE and MAXVALUE look like columns, and nothing else in a bound may. */
static void
replace_limits(List *limits, int result, int *number)
{
	ListCell   *cell;

	foreach(cell, limits)
	{
		if (!IsA(lfirst(cell), ColumnRef))
			lfirst(cell) = make_bound(result, (*number)++);
	}
}

/* The leader has removed the duplicates from a list. */
static void
replace_bounds(PartitionBoundSpec *bounds, int result)
{
	const List *values = ((RaftResult *) list_nth(raft_computed_results(), result))->values;
	int			number = 0;

	bounds->listdatums = NIL;
	while (bounds->strategy == PARTITION_STRATEGY_LIST && number < list_length(values))
		bounds->listdatums = lappend(bounds->listdatums, make_bound(result, number++));
	replace_limits(bounds->lowerdatums, result, &number);
	replace_limits(bounds->upperdatums, result, &number);
}

/* The position of the next bounds after this one, of any table if the name is NULL; -1 = none. */
static int
find_bounds(int after, const char *table)
{
	ListCell   *cell;

	for_each_from(cell, raft_computed_results(), after + 1)
	{
		const RaftResult *result = lfirst(cell);

		if (result->kind == RAFT_RESULT_BOUNDS &&
			(table == NULL || strcmp(result->name, table) == 0))
			return foreach_current_index(cell);
	}
	return -1;
}

/* --- the tables that PostgreSQL could validate --- */

static void
hide_with_children(Oid table)
{
	ListCell   *cell;

	foreach(cell, OidIsValid(table) ? find_all_inheritors(table, NoLock, NULL) : NIL)
		raft_unchecked_hide(lfirst_oid(cell));
}

static void
hide_typed_tables(Oid type)
{
	ScanKeyData key;
	ListCell   *cell;

	ScanKeyInit(&key, Anum_pg_class_reloftype, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(type));
	foreach(cell, raft_catalog_scan(RelationRelationId, InvalidOid, &key, 1, NULL))
		hide_with_children(((Form_pg_class) GETSTRUCT((HeapTuple) lfirst(cell)))->oid);
}

/* A column with another type needs new foreign keys, also in the tables that refer to it. */
static void
hide_referencing_tables(Oid table)
{
	ListCell   *cell;
	ListCell   *row;

	foreach(cell, find_all_inheritors(table, NoLock, NULL))
	{
		foreach(row, raft_catalog_rows(TriggerRelationId, TriggerRelidNameIndexId,
									   Anum_pg_trigger_tgrelid, lfirst_oid(cell), NULL))
		{
			Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT((HeapTuple) lfirst(row));

			if (trigger->tgfoid != F_RI_FKEY_CHECK_INS && trigger->tgfoid != F_RI_FKEY_CHECK_UPD)
				hide_with_children(trigger->tgconstrrelid);
		}
	}
}

/* --- the tables that the leader has computed something for --- */

static Oid
table_of(const RaftResult *result)
{
	Oid			table = raft_ddl_lock_relation(result->schema, result->name, AccessExclusiveLock);

	if (get_rel_relkind(table) != RELKIND_RELATION || table < FirstNormalObjectId ||
		strcmp(result->schema, RAFT_SCHEMA) == 0)
		report_corrupted();
	return table;
}

/* A stored default would keep its bytes, whatever type the column gets. */
static void
empty_table(Oid oid)
{
	Relation	table = table_open(oid, NoLock);

	raft_storage_renew(table);
	RelationClearMissing(table);
	table_close(table, NoLock);
	CommandCounterIncrement();
}

/* Returns the tables that are empty now, and whose indexes are useless. */
static List *
use_results(void)
{
	List	   *emptied = NIL;
	ListCell   *cell;

	foreach(cell, raft_computed_results())
	{
		const RaftResult *result = lfirst(cell);

		if (result->kind == RAFT_RESULT_ROWS)
		{
			emptied = lappend_oid(emptied, table_of(result));
			empty_table(llast_oid(emptied));
		}
		else if (result->kind == RAFT_RESULT_DEFAULT && result->values != NIL)
			raft_unchecked_set_default(table_of(result), result->column, linitial(result->values));
	}
	return emptied;
}

/* --- columns that the leader has spelled out --- */

/* InvalidOid unless the name has a schema in which the role may not look it up. */
static Oid
closed_schema(const List *name)
{
	Oid			schema =
		list_length(name) == 2 ? get_namespace_oid(strVal(linitial(name)), true) : InvalidOid;

	return OidIsValid(schema) &&
		raft_schema_aclcheck(schema, GetUserId(), ACL_USAGE) != ACLCHECK_OK ? schema : InvalidOid;
}

/* CREATE TABLE AS and LIKE have taken the type and the collation without looking them up. */
static void
resolve_column(ColumnDef *column)
{
	TypeName   *type = column->typeName;
	Oid			schema = type == NULL ? InvalidOid : closed_schema(type->names);

	if (OidIsValid(schema))
	{
		type->typeOid = GetSysCacheOid2(TYPENAMENSP, Anum_pg_type_oid,
										CStringGetDatum(strVal(llast(type->names))),
										ObjectIdGetDatum(schema));
		if (type->arrayBounds != NIL)
			type->typeOid = get_array_type(type->typeOid);
		type->names = NIL;
	}
	schema = column->collClause == NULL ? InvalidOid : closed_schema(column->collClause->collname);
	if (OidIsValid(schema))
	{
		column->collOid =
			raft_find_collation(CStringGetDatum(strVal(llast(column->collClause->collname))),
								ObjectIdGetDatum(schema));
		column->collClause = NULL;
	}
}

static void
create_table(const RaftUtility *call)
{
	ListCell   *cell;

	foreach(cell, ((CreateStmt *) call->planned->utilityStmt)->tableElts)
	{
		if (IsA(lfirst(cell), ColumnDef))
			resolve_column(lfirst(cell));
	}
	raft_utility_next(call);
}

/* --- statements --- */

/*
 * Either the table is empty, or the leader has found that the stored values can stay.  PostgreSQL
 * maps the number of the column to that in each child, but only in an analyzed expression.
 */
static void
replace_using(Oid table, const AlterTableCmd *command)
{
	ColumnDef  *column = castNode(ColumnDef, command->def);
	Oid			type;
	int32		modifier;

	if (column->raw_default == NULL)
		return;
	typenameTypeIdAndMod(NULL, column->typeName, &type, &modifier);
	column->raw_default = NULL;
	column->cooked_default = (Node *) makeVar(1, get_attnum(table, command->name), type, modifier,
											  get_typcollation(type), 0);
}

/* Splitting and merging move rows, which must therefore be found. */
static void
prepare_partitions(Oid parent, const AlterTableCmd *command)
{
	int			result = -1;
	ListCell   *cell;

	if (get_rel_relkind(parent) != RELKIND_PARTITIONED_TABLE)
		return;					/* an index */
	foreach(cell, raft_new_bounds(command))
	{
		if ((result = find_bounds(result, NULL)) < 0)
			report_corrupted();
		replace_bounds(lfirst(cell), result);
	}
	if (command->subtype == AT_AttachPartition)
		hide_with_children(get_default_partition_oid(parent));
	if (command->subtype == AT_AttachPartition || command->subtype == AT_DetachPartition)
		hide_with_children(RangeVarGetRelid(((PartitionCmd *) command->def)->name, NoLock, true));
}

/* A subcommand about partitions is always the only one. */
static void
prepare_table(Oid table, const AlterTableStmt *statement)
{
	const AlterTableCmd *first = linitial_node(AlterTableCmd, statement->cmds);
	ListCell   *cell;

	if (first->def != NULL && IsA(first->def, PartitionCmd))
		prepare_partitions(table, first);
	else if (get_rel_relkind(table) == RELKIND_COMPOSITE_TYPE)
		hide_typed_tables(get_rel_type_id(table));
	else if (statement->relation->inh)
		hide_with_children(table);
	else
		raft_unchecked_hide(table);
	foreach(cell, statement->cmds)
	{
		const AlterTableCmd *command = lfirst_node(AlterTableCmd, cell);

		if (command->subtype == AT_AlterColumnType)
		{
			replace_using(table, command);
			hide_referencing_tables(table);
		}
	}
}

/* Locks the parent before its children, as queries do.  A rewrite makes all indexes valid. */
static void
alter_table(const RaftUtility *call)
{
	AlterTableStmt *statement = castNode(AlterTableStmt, call->planned->utilityStmt);
	LOCKMODE	mode = AlterTableGetLockLevel(statement->cmds);
	Oid			table = AlterTableLookupRelation(statement, mode);
	List	   *emptied = NIL;
	ListCell   *cell;

	if (OidIsValid(table))
		prepare_table(table, statement);
	if (call->context != PROCESS_UTILITY_SUBCOMMAND)
		emptied = use_results();
	CommandCounterIncrement();
	raft_utility_next(call);
	CommandCounterIncrement();
	foreach(cell, emptied)
	{
		raft_reindex_table(lfirst_oid(cell));
		raft_writeset_await(lfirst_oid(cell));
	}
}

/* An element of CREATE SCHEMA has no bounds if the leader has skipped it. */
static void
create_partition(const RaftUtility *call)
{
	CreateStmt *statement = (CreateStmt *) call->planned->utilityStmt;
	int			result = find_bounds(-1, statement->relation->relname);
	Oid			parent = RangeVarGetRelid(linitial(statement->inhRelations), NoLock, false);

	if (result >= 0)
		replace_bounds(statement->partbound, result);
	hide_with_children(get_default_partition_oid(parent));
	CommandCounterIncrement();
	raft_utility_next(call);
}

static void
alter_domain(const RaftUtility *call)
{
	const AlterDomainStmt *statement = castNode(AlterDomainStmt, call->planned->utilityStmt);
	Oid			domain = typenameTypeId(NULL, makeTypeNameFromNameList(statement->typeName));
	ListCell   *cell;

	foreach(cell, raft_ddl_users(domain))
		raft_unchecked_hide(lfirst_oid(cell));
	CommandCounterIncrement();
	raft_utility_next(call);
}

/* NULL if such a statement computes nothing. */
static RaftUtilityStep
step_for(const Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_AlterTableStmt:
			return alter_table;
		case T_AlterDomainStmt:
			return alter_domain;
		case T_CreateStmt:
		case T_CreateForeignTableStmt:
			return ((const CreateStmt *) statement)->partbound != NULL ? create_partition :
				create_table;
		default:
			return NULL;
	}
}

void
raft_substitute_utility(const RaftUtility *call)
{
	const Node *statement = call->planned->utilityStmt;
	RaftUtilityStep step = raft_ddl_is_replayed(call->text) ? step_for(statement) : NULL;
	RaftUtility changed = *call;

	if (IsA(statement, CreateDomainStmt))
		raft_unchecked_note_domain();
	if (step == NULL)
	{
		raft_utility_next(call);
		return;
	}
	changed.planned = copyObjectImpl(call->planned);
	step(&changed);
}
