/*-------------------------------------------------------------------------
 *
 * rows.c
 *	  Rows that a statement such as ALTER TABLE computes.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/rows.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_proc.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "parser/parse_expr.h"
#include "parser/parse_relation.h"
#include "replication/ddl/session.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/writeset.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

/* The table, if the statement alters replicated rows.  An unlogged or foreign one has children. */
static Oid
altered_table(Node *statement)
{
	Oid			table;

	if (!IsA(statement, AlterTableStmt))
		return InvalidOid;
	table = RangeVarGetRelid(((AlterTableStmt *) statement)->relation, NoLock, true);
	if (!OidIsValid(table) || get_rel_relkind(table) == RELKIND_PARTITIONED_INDEX)
		return InvalidOid;
	return raft_is_replicated(table) || find_inheritance_children(table, NoLock) != NIL ? table :
		InvalidOid;
}

/* --- expressions --- */

static void
refuse(const char *what, const char *hint)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("%s must not depend on when and where it is evaluated", what),
			 errdetail("Each node replays the statement at a different time."),
			 errhint("%s", hint)));
}

/* User-defined functions can do anything, even fail on replay, which also lacks our settings. */
static bool
is_risky(Oid function, void *context)
{
	bool		is_users = function >= FirstNormalObjectId &&
		!OidIsValid(getExtensionOfObject(ProcedureRelationId, function));

	return func_volatile(function) != PROVOLATILE_IMMUTABLE &&
		(is_users || raft_writes_large_objects(function) || function == F_CURRENT_SETTING_TEXT ||
		 function == F_CURRENT_SETTING_TEXT_BOOL);
}

static bool
has_risk(Node *node, void *context)
{
	return node != NULL &&
		(check_functions_in_node(node, is_risky, context) ||
		 expression_tree_walker(node, has_risk, context));
}

/* A raw expression does not show which function it calls, so any call counts. */
static bool
calls_function(Node *node, void *context)
{
	return node != NULL && (IsA(node, FuncCall) || IsA(node, SQLValueFunction) ||
							raw_expression_tree_walker(node, calls_function, context));
}

static Node *
transform(Relation table, Node *expression, ParseExprKind kind)
{
	ParseState *state = make_parsestate(NULL);

	if (kind != EXPR_KIND_COLUMN_DEFAULT)
		addNSItemToQuery(state, addRangeTableEntryForRelation(state, table, AccessShareLock, NULL,
															  false, true), false, true, true);
	expression = transformExpr(state, copyObject(expression), kind);
	free_parsestate(state);
	return expression;
}

/* --- statements --- */

static bool
is_computed(Relation table, Node *expression, ParseExprKind kind)
{
	/* planning expands default arguments, which can be mutable although the function is not */
	expression = (Node *) expression_planner((Expr *) transform(table, expression, kind));
	if (!contain_mutable_functions(expression))
		return false;
	if (has_risk(expression, NULL))
		refuse(kind == EXPR_KIND_COLUMN_DEFAULT ? "the default of a new column" :
			   "the conversion of a column",
			   "Add a column without a default, set its default, and then update the rows.");
	return true;
}

static bool
is_computed_column(Relation table, const ColumnDef *column)
{
	bool		found = false;
	ListCell   *cell;

	foreach(cell, column->constraints)
	{
		const Constraint *constraint = lfirst_node(Constraint, cell);

		if (constraint->contype == CONSTR_DEFAULT)
			found |= is_computed(table, constraint->raw_expr, EXPR_KIND_COLUMN_DEFAULT);
	}
	return found;
}

/* PostgreSQL may change them while it executes the statement. */
static List *
add_computed(List *computed, List *bounds)
{
	ListCell   *cell;

	foreach(cell, bounds)
	{
		if (calls_function(lfirst(cell), NULL))
			computed = lappend(computed, copyObject(lfirst(cell)));
	}
	return computed;
}

static List *
add_bounds(List *computed, const PartitionBoundSpec *bounds)
{
	if (bounds == NULL)
		return computed;
	return add_computed(add_computed(add_computed(computed, bounds->listdatums),
									 bounds->lowerdatums), bounds->upperdatums);
}

List *
raft_ddl_computed_bounds(Node *statement)
{
	List	   *computed = NIL;
	ListCell   *cell;

	if (IsA(statement, CreateStmt))
		return add_bounds(NIL, ((CreateStmt *) statement)->partbound);
	foreach(cell, IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->cmds : NIL)
	{
		ListCell   *bounds;

		foreach(bounds, raft_new_bounds(lfirst_node(AlterTableCmd, cell)))
			computed = add_bounds(computed, lfirst(bounds));
	}
	return computed;
}

/* Replay has the same transaction timestamp and settings. */
void
raft_ddl_check_bounds(List *bounds)
{
	ListCell   *cell;

	foreach(cell, bounds)
	{
		Node	   *bound = transformExpr(make_parsestate(NULL), lfirst(cell),
										  EXPR_KIND_PARTITION_BOUND);

		if (contain_volatile_functions(bound) || has_risk(bound, NULL) ||
			raft_ddl_depends_on_session(bound, NULL))
			refuse("a partition bound", "Use a constant.");
	}
}

static bool
computes_rows(Relation table, const AlterTableCmd *command)
{
	switch (command->subtype)
	{
		case AT_AddColumn:
			return is_computed_column(table, (const ColumnDef *) command->def);
		case AT_AlterColumnType:
			return ((ColumnDef *) command->def)->raw_default != NULL &&
				is_computed(table, ((ColumnDef *) command->def)->raw_default,
							EXPR_KIND_ALTER_COL_TRANSFORM);
		default:
			return false;
	}
}

/* Is this true of any subcommand of ALTER TABLE?  All are checked. */
static bool
is_any(Node *statement, bool (*test) (Relation table, const AlterTableCmd *command))
{
	Oid			oid = altered_table(statement);
	Relation	table;
	bool		found = false;
	ListCell   *cell;

	if (!OidIsValid(oid))
		return false;
	table = table_open(oid, AccessShareLock);
	foreach(cell, ((AlterTableStmt *) statement)->cmds)
		found |= test(table, lfirst_node(AlterTableCmd, cell));
	table_close(table, AccessShareLock);
	return found;
}

bool
raft_ddl_computes_rows(Node *statement)
{
	return is_any(statement, computes_rows);
}

void
raft_ddl_check_constraint(Oid constraint)
{
	HeapTuple	tuple = SearchSysCache1(CONSTROID, ObjectIdGetDatum(constraint));
	bool		is_valid = HeapTupleIsValid(tuple) &&
		((Form_pg_constraint) GETSTRUCT(tuple))->convalidated;
	bool		is_null = true;
	Datum		expression = is_valid ?
		SysCacheGetAttr(CONSTROID, tuple, Anum_pg_constraint_conbin, &is_null) : (Datum) 0;

	if (!is_null && contain_mutable_functions(stringToNode(TextDatumGetCString(expression))))
		refuse("a CHECK constraint of existing rows", "Add it with NOT VALID.");
	if (HeapTupleIsValid(tuple))
		ReleaseSysCache(tuple);
}

/* Values of an identity or serial column come from a sequence. */
static bool
is_filled(Relation table, const AlterTableCmd *command)
{
	AttrNumber	number = command->subtype == AT_AddColumn ?
		get_attnum(RelationGetRelid(table), ((ColumnDef *) command->def)->colname) :
		InvalidAttrNumber;
	Node	   *value = number > 0 ? build_column_default(table, number) : NULL;

	return value != NULL && contain_mutable_functions(value);
}

bool
raft_ddl_has_filled_columns(Node *statement)
{
	return is_any(statement, is_filled);
}

void
raft_ddl_send_rows(Node *statement)
{
	ListCell   *cell;

	foreach(cell, find_all_inheritors(altered_table(statement), NoLock, NULL))
	{
		if (get_rel_relkind(lfirst_oid(cell)) == RELKIND_RELATION &&
			raft_is_replicated(lfirst_oid(cell)))
			raft_writeset_replace(lfirst_oid(cell));
	}
}
