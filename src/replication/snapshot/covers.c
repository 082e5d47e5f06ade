/*-------------------------------------------------------------------------
 *
 * covers.c
 *	  Keeps PostgreSQL from evaluating the expressions of the tables that a snapshot creates.
 *
 * Even for an empty table it simplifies a generated column, a partition key, and the checks of a
 * new partition, and so calls immutable functions with constant arguments.  These may need the
 * search path, the settings or the rows that their caller had.  So until the snapshot is complete,
 * such an expression is in a branch of CASE that is never taken.  It is parsed, and its
 * dependencies are recorded, but PostgreSQL discards it before it simplifies anything.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/covers.h"

#include "catalog/pg_attribute.h"
#include "nodes/nodeFuncs.h"
#include "nodes/parsenodes.h"
#include "tcop/tcopprot.h"

/* --- statements --- */

Node *
raft_cover(Node *expression)
{
	RawStmt    *parsed = linitial(pg_parse_query("SELECT " RAFT_COVER("NULL")));
	SelectStmt *query = castNode(SelectStmt, parsed->stmt);
	CaseExpr   *cover = castNode(CaseExpr, linitial_node(ResTarget, query->targetList)->val);

	linitial_node(CaseWhen, cover->args)->result = (Expr *) expression;
	return (Node *) cover;
}

/* A virtual column can call only built-in functions, and an index may read it meanwhile. */
static bool
is_simplified(const Constraint *constraint)
{
#if PG_VERSION_NUM >= 180000
	if (constraint->generated_kind == ATTRIBUTE_GENERATED_VIRTUAL)
		return false;
#endif
	return constraint->contype == CONSTR_CHECK || constraint->contype == CONSTR_GENERATED;
}

void
raft_cover_statement(Node *node)
{
	ListCell   *cell;

	if (node == NULL)
		return;
	switch (nodeTag(node))
	{
		case T_List:
			foreach(cell, (List *) node)
				raft_cover_statement(lfirst(cell));
			break;
		case T_CreateStmt:
		case T_CreateForeignTableStmt:
			raft_cover_statement((Node *) ((CreateStmt *) node)->tableElts);
			raft_cover_statement((Node *) ((CreateStmt *) node)->partspec);
			break;
		case T_AlterTableStmt:
			foreach(cell, ((AlterTableStmt *) node)->cmds)
				raft_cover_statement(lfirst_node(AlterTableCmd, cell)->def);
			break;
		case T_ColumnDef:
			raft_cover_statement((Node *) ((ColumnDef *) node)->constraints);
			break;
		case T_Constraint:
			if (is_simplified((Constraint *) node))
				((Constraint *) node)->raw_expr = raft_cover(((Constraint *) node)->raw_expr);
			break;
		case T_PartitionSpec:
			foreach(cell, ((PartitionSpec *) node)->partParams)
			{
				PartitionElem *key = lfirst_node(PartitionElem, cell);

				if (key->expr != NULL)
					key->expr = raft_cover(key->expr);
			}
			break;
		default:
			break;
	}
}

/* --- trees --- */

/* Returns what is under the cover; NULL if this is none. */
static Node *
covered(Node *node)
{
	List	   *branches = node != NULL && IsA(node, CaseExpr) ? ((CaseExpr *) node)->args : NIL;
	const CaseWhen *first = list_length(branches) == 2 ? linitial(branches) : NULL;

	return first != NULL && IsA(first->expr, Const) &&
		!DatumGetBool(((Const *) first->expr)->constvalue) &&
		IsA(lsecond_node(CaseWhen, branches)->expr, RowCompareExpr) ? (Node *) first->result : NULL;
}

/* Casts to the type of a column are outside the cover. */
static Node *
uncover(Node *node, void *is_found)
{
	if (covered(node) == NULL)
		return expression_tree_mutator(node, uncover, is_found);
	*(bool *) is_found = true;
	return covered(node);
}

char *
raft_uncover(const char *tree)
{
	bool		is_found = false;
	Node	   *node = uncover(stringToNode(tree), &is_found);

	return is_found ? nodeToString(node) : NULL;
}
