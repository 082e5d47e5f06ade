/*-------------------------------------------------------------------------
 *
 * new_values.c
 *	  Computes for single rows what ALTER TABLE will store in the columns that it adds or converts.
 *
 * tablecmds.c keeps its expressions to itself, so we make them once more.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/new_values.h"

#include "access/detoast.h"
#include "access/heaptoast.h"
#include "access/relation.h"
#include "access/toast_internals.h"
#include "catalog/pg_proc.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "parser/parse_coerce.h"
#include "parser/parse_collate.h"
#include "parser/parse_expr.h"
#include "parser/parse_relation.h"
#include "replication/writeset/bytes.h"
#include "rewrite/rewriteHandler.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

struct RaftNewValues
{
	Oid			table;
	TupleDesc	old;			/* its columns before the statement */
	TupleDesc	new;			/* and after it */
	Node	  **conversions;	/* for each old column: the input of its new type, or NULL */
	ExprState **expressions;	/* for each new column: what we evaluate for it, or NULL */
	ExprContext *context;		/* its scan tuple has the columns of "old" */
};

RaftNewValues *
raft_new_values_begin(const AlterTableStmt *statement, Relation table)
{
	RaftNewValues *values = palloc0(sizeof(RaftNewValues));
	ParseState *parser = make_parsestate(NULL);

	values->table = RelationGetRelid(table);
	values->old = CreateTupleDescCopy(RelationGetDescr(table));
	values->conversions = palloc0(values->old->natts * sizeof(Node *));
	addNSItemToQuery(parser,
					 addRangeTableEntryForRelation(parser, table, AccessShareLock, NULL, false,
												   true),
					 false, true, true);
	foreach_ptr(AlterTableCmd, command, statement->cmds)
	{
		int			column = command->subtype == AT_AlterColumnType ?
			SPI_fnumber(values->old, command->name) : 0;
		Form_pg_attribute old;
		Node	   *using;

		if (column <= 0)
			continue;
		old = TupleDescAttr(values->old, column - 1);
		using = castNode(ColumnDef, command->def)->raw_default;
		values->conversions[column - 1] = using != NULL ?
			transformExpr(parser, copyObject(using), EXPR_KIND_ALTER_COL_TRANSFORM) :
			(Node *) makeVar(1, old->attnum, old->atttypid, old->atttypmod, old->attcollation, 0);
	}
	return values;
}

/* A callback for check_functions_in_node().  It is true for nextval(), but not for random(). */
static bool
may_write(Oid function, void *unused)
{
	return func_volatile(function) == PROVOLATILE_VOLATILE &&
		func_parallel(function) == PROPARALLEL_UNSAFE;
}

/* Returns true if an expression may write, or needs more than the old values of a row. */
static bool
must_not_evaluate(Node *node, void *old)
{
	if (node == NULL)
		return false;
	if (IsA(node, Var))
	{
		const Var  *var = (Var *) node;

		return var->varattno <= 0 || var->varattno > ((TupleDesc) old)->natts ||
			var->vartype != TupleDescAttr((TupleDesc) old, var->varattno - 1)->atttypid;
	}

	/* A domain's constraints could call any function. */
	return IsA(node, CoerceToDomain) || check_functions_in_node(node, may_write, NULL) ||
		expression_tree_walker(node, must_not_evaluate, old);
}

/* Returns the expression for the new values of a column, or NULL if it keeps its old ones. */
static Node *
find_expression(const RaftNewValues *values, Relation table, Form_pg_attribute column)
{
	Node	   *input = column->attnum <= values->old->natts ?
		values->conversions[column->attnum - 1] : NULL;
	int32		typmod = column->atttypmod;
	Oid			type = getBaseTypeAndTypmod(column->atttypid, &typmod);
	Node	   *result;

	/* SET EXPRESSION may have changed that of a generated column. */
	if (column->attnum > values->old->natts || column->attgenerated)
		return build_column_default(table, column->attnum);
	if (input == NULL)
		return NULL;
	result = coerce_to_target_type(NULL, input, exprType(input), type, typmod, COERCION_ASSIGNMENT,
								   COERCE_IMPLICIT_CAST, -1);
	assign_expr_collations(NULL, result);
	return result;
}

void
raft_new_values_prepare(RaftNewValues *values)
{
	Relation	table = relation_open(values->table, NoLock);

	values->new = CreateTupleDescCopy(RelationGetDescr(table));
	values->expressions = palloc0(values->new->natts * sizeof(ExprState *));
	values->context = CreateStandaloneExprContext();
	values->context->ecxt_scantuple = MakeSingleTupleTableSlot(values->old, &TTSOpsVirtual);
	for (int i = 0; i < values->new->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(RelationGetDescr(table), i);
		Node	   *expression = raft_column_is_sent(column) && column->attlen == -1 ?
			find_expression(values, table, column) : NULL;

		if (expression != NULL && !must_not_evaluate(expression, values->old))
			values->expressions[i] = ExecInitExpr(expression_planner((Expr *) expression), NULL);
	}
	relation_close(table, NoLock);
}

/* Returns about how many bytes a computed value will take once it is stored in this column. */
static Size
stored_size(Datum value, Form_pg_attribute column)
{
	const char *pointer = DatumGetPointer(value);
	Datum		compressed = 0;

	if (VARATT_CAN_MAKE_SHORT(pointer))
		return VARATT_CONVERTED_SHORT_SIZE(pointer);
	if (!VARATT_IS_EXTENDED(pointer) && VARSIZE(pointer) > TOAST_TUPLE_THRESHOLD &&
		(column->attstorage == TYPSTORAGE_EXTENDED || column->attstorage == TYPSTORAGE_MAIN))
		compressed = toast_compress_datum(value, column->attcompression);
	return toast_datum_size(compressed != 0 ? compressed : value);
}

int64
raft_new_values_growth(RaftNewValues *values, HeapTuple row, TupleDesc stored)
{
	TupleTableSlot *old = ExecClearTuple(values->context->ecxt_scantuple);
	MemoryContext context = MemoryContextSwitchTo(values->context->ecxt_per_tuple_memory);
	int64		growth = 0;

	/* A descendant may have its columns in another order. */
	for (int i = 0; i < values->old->natts; i++)
	{
		int			column = SPI_fnumber(stored, NameStr(TupleDescAttr(values->old, i)->attname));

		old->tts_isnull[i] = true;
		if (column > 0)
			old->tts_values[i] = heap_getattr(row, column, stored, &old->tts_isnull[i]);
	}
	ExecStoreVirtualTuple(old);
	for (int i = 0; i < values->new->natts; i++)
	{
		bool		is_null;
		Datum		value;

		if (values->expressions[i] == NULL)
			continue;
		value = ExecEvalExpr(values->expressions[i], values->context, &is_null);
		if (!is_null)
			growth += (int64) stored_size(value, TupleDescAttr(values->new, i));
		if (i < values->old->natts && TupleDescAttr(values->old, i)->attlen == -1 &&
			!old->tts_isnull[i])
			growth -= (int64) toast_datum_size(old->tts_values[i]);
	}
	MemoryContextSwitchTo(context);
	ResetExprContext(values->context);
	return growth;
}
