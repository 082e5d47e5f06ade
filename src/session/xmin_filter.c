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

static bool uses_xmin(Node *expression, void *node);

/* Returns true if this output column of a plan node is computed from xmin. */
static bool
returns_xmin(PlanState *node, AttrNumber column)
{
	TargetEntry *entry = node == NULL ? NULL : get_tle_by_resno(node->plan->targetlist, column);

	return entry != NULL && uses_xmin((Node *) entry->expr, node);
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

/* Returns true if a Var of a plan node is, or is computed from, the xmin of a user's table. */
static bool
is_xmin(const Var *var, PlanState *node)
{
	Relation	table;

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

/*
 * Returns true if an expression of a plan node uses xmin, except in a test for equality, by which
 * optimistic locking finds out whether a row has changed.  This is a walker of expressions.
 */
static bool
uses_xmin(Node *expression, void *node)
{
	Oid			operator = InvalidOid;
	Oid			estimator;

	if (expression == NULL)
		return false;
	if (IsA(expression, Var))
		return is_xmin((Var *) expression, node);
	if (!expression_tree_walker(expression, uses_xmin, node))
		return false;
	if (IsA(expression, OpExpr) || IsA(expression, DistinctExpr))
		operator = ((OpExpr *) expression)->opno;
	else if (IsA(expression, ScalarArrayOpExpr))
		operator = ((ScalarArrayOpExpr *) expression)->opno;
	estimator = OidIsValid(operator) ? get_oprrest(operator) : InvalidOid;
	return estimator != F_EQSEL && estimator != F_NEQSEL;
}

/* Returns true if a plan filters rows by xmin.  This is a walker of PlanStates. */
static bool
filters_by_xmin(PlanState *node, void *context)
{
	bool		is_join = IsA(node, NestLoopState) || IsA(node, HashJoinState) ||
		IsA(node, MergeJoinState);

	return uses_xmin((Node *) node->plan->qual, node) ||
		(is_join && uses_xmin((Node *) ((Join *) node->plan)->joinqual, node)) ||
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
				 errhint("Connect to the leader, or call raft_repair() on this node.")));
	if (strtou64(raft_xmin_from, NULL, 10) < applied.xmin_valid_from)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot filter rows by xmin on this node"),
				 errdetail("Its transaction ids have been too far behind a leader's, so rows could look older than they are."),
				 errhint("Make the loader forget its transaction id, and read all rows again.  Then execute ALTER ROLE %s SET raft_pg.xmin_from = '%llu'.",
						 quote_identifier(GetUserNameFromId(GetSessionUserId(), false)),
						 (unsigned long long) applied.xmin_valid_from)));
}
