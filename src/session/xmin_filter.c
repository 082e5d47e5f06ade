/*-------------------------------------------------------------------------
 *
 * xmin_filter.c
 *	  Refuses to filter rows by xmin on a node where that would miss some.
 *
 * An incremental loader remembers a transaction id, and next time asks for the rows whose xmin is
 * not older.  That needs a node which has always been able to follow the leaders' xid counters
 * (replication/builtins/README.md).  We cannot tell how old the loader's id is, since xmin has only
 * 32 bits.  So on any other node, the loader must say that in raft_pg.xmin_from.
 *
 * A comparison can take many forms, so we list what is harmless instead.  A query may cast xmin, return
 * it, and test it for equality or null, as optimistic locking does.
 *
 *-------------------------------------------------------------------------
 */
#include "session/xmin_filter.h"

#include "access/sysattr.h"
#include "catalog/catalog.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "parser/parsetree.h"
#include "replication/builtins/xids.h"
#include "session/transaction_ids.h"
#include "util/settings.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

static bool is_xmin(Node *expression, PlanState *node);

/* Returns true if this output column of a plan node is_xmin(). */
static bool
returns_xmin(PlanState *node, AttrNumber column)
{
	TargetEntry *entry = node == NULL ? NULL : get_tle_by_resno(node->plan->targetlist, column);

	return entry != NULL && is_xmin((Node *) entry->expr, node);
}

/* Returns true if one of these plan nodes returns_xmin(). */
static bool
any_returns_xmin(PlanState **nodes, int n, AttrNumber column)
{
	for (int i = 0; i < n; i++)
	{
		if (returns_xmin(nodes[i], column))
			return true;
	}
	return false;
}

/* Returns an expression without the casts around it. */
static Node *
strip_casts(Node *expression)
{
	for (;;)
	{
		if (IsA(expression, CoerceViaIO))
			expression = (Node *) ((CoerceViaIO *) expression)->arg;
		else if (IsA(expression, RelabelType))
			expression = (Node *) ((RelabelType *) expression)->arg;
		else if (IsA(expression, FuncExpr) &&
				 (((FuncExpr *) expression)->funcformat == COERCE_EXPLICIT_CAST ||
				  ((FuncExpr *) expression)->funcformat == COERCE_IMPLICIT_CAST))
			expression = linitial(((FuncExpr *) expression)->args);
		else
			return expression;
	}
}

/* Returns true if an expression of a plan node is the xmin of a user's table, perhaps after casts. */
static bool
is_xmin(Node *expression, PlanState *node)
{
	const Var  *var = (Var *) strip_casts(expression);
	Relation	table;

	if (!IsA(var, Var))
		return false;
	if (IsA(node, AppendState))
		return any_returns_xmin(((AppendState *) node)->appendplans,
								((AppendState *) node)->as_nplans, var->varattno);
	if (IsA(node, MergeAppendState))
		return any_returns_xmin(((MergeAppendState *) node)->mergeplans,
								((MergeAppendState *) node)->ms_nplans, var->varattno);
	if (var->varno == OUTER_VAR || var->varno == INNER_VAR)
		return returns_xmin(var->varno == OUTER_VAR ? node->lefttree : node->righttree,
							var->varattno);
	if (IsA(node, SubqueryScanState))
		return returns_xmin(((SubqueryScanState *) node)->subplan, var->varattno);
	if (IsA(node, CteScanState))
		return returns_xmin(((CteScanState *) node)->cteplanstate, var->varattno);
	if (var->varattno != MinTransactionIdAttributeNumber || IS_SPECIAL_VARNO(var->varno))
		return false;
	table = node->state->es_relations[var->varno - 1];
	return table != NULL && RelationIsPermanent(table) && !IsCatalogRelation(table);
}

/* Returns the operands of an expression if it tests for equality or for null, and otherwise NIL. */
static List *
harmless_operands(Node *expression)
{
	Oid			estimator = InvalidOid;
	List	   *operands = NIL;

	if (IsA(expression, NullTest))
		return list_make1(((NullTest *) expression)->arg);
	if (IsA(expression, OpExpr) || IsA(expression, DistinctExpr))
	{
		estimator = get_oprrest(((OpExpr *) expression)->opno);
		operands = ((OpExpr *) expression)->args;
	}
	else if (IsA(expression, ScalarArrayOpExpr))
	{
		estimator = get_oprrest(((ScalarArrayOpExpr *) expression)->opno);
		operands = ((ScalarArrayOpExpr *) expression)->args;
	}
	return estimator == F_EQSEL || estimator == F_NEQSEL ? operands : NIL;
}

/* Returns true if an expression of a plan node has xmin anywhere.  A walker of expressions. */
static bool
has_xmin(Node *expression, void *node)
{
	return expression != NULL && (IsA(expression, Var) ? is_xmin(expression, node) :
								  expression_tree_walker(expression, has_xmin, node));
}

/* Is like has_xmin(), but passes over the harmless uses. */
static bool
uses_xmin(Node *expression, void *node)
{
	List	   *operands;

	if (!has_xmin(expression, node))
		return false;
	operands = IsA(expression, TargetEntry) ? list_make1(((TargetEntry *) expression)->expr) :
		harmless_operands(expression);
	if (operands == NIL)
		return IsA(expression, Var) || expression_tree_walker(expression, uses_xmin, node);
	foreach_ptr(Node, operand, operands)
	{
		if (!is_xmin(operand, node) && uses_xmin(operand, node))
			return true;
	}
	return false;
}

/* Returns true if one of these SubPlanStates returns xmin to an expression, unless it is a CTE. */
static bool
passes_xmin(List *subplans)
{
	foreach_node(SubPlanState, state, subplans)
	{
		if (state->subplan->subLinkType != CTE_SUBLINK &&
			has_xmin((Node *) state->planstate->plan->targetlist, state->planstate))
			return true;
	}
	return false;
}

/* Returns true if a plan may filter rows by xmin.  A walker of PlanStates. */
static bool
filters_by_xmin(PlanState *node, void *context)
{
	bool		is_join = IsA(node, NestLoopState) || IsA(node, HashJoinState) ||
		IsA(node, MergeJoinState);

	foreach_node(NestLoopParam, parameter,
				 IsA(node, NestLoopState) ? ((NestLoop *) node->plan)->nestParams : NIL)
	{
		if (has_xmin((Node *) parameter->paramval, node))
			return true;
	}
	return uses_xmin((Node *) node->plan->qual, node) ||
		uses_xmin((Node *) node->plan->targetlist, node) ||
		(is_join && uses_xmin((Node *) ((Join *) node->plan)->joinqual, node)) ||
		passes_xmin(node->initPlan) || passes_xmin(node->subPlan) ||
		planstate_tree_walker(node, filters_by_xmin, context);
}

void
raft_check_xmin_filter(PlanState *plan)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftApplied applied;

	if (raft_xids_leads_with_valid_xmin(group) || !filters_by_xmin(plan, NULL) ||
		!raft_sees_group_xids())
		return;
	raft_applied_read(&applied);
	if (raft_xids_are_out_of_reach(&applied))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot filter rows by xmin on this node"),
				 errdetail("Its transaction ids are too far behind the leader's, so new rows would look old."),
				 errhint("Connect to the leader.  If this node is less than a billion ids behind, raft_repair() lets it catch up.")));
	if (strtou64(raft_xmin_from, NULL, 10) < applied.xmin_valid_from)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot filter rows by xmin on this node"),
				 errdetail("Its transaction ids have been too far behind a leader's, so rows could look older than they are."),
				 errhint("Make the loader forget its transaction id, and read all rows again.  Then execute ALTER ROLE %s SET raft_pg.xmin_from = '%llu'.",
						 quote_identifier(GetUserNameFromId(GetSessionUserId(), false)),
						 (unsigned long long) applied.xmin_valid_from)));
}
