/*-------------------------------------------------------------------------
 *
 * replan.c
 *	  Plans a client's statement again, just before it is executed.
 *
 * We begin with the statement's text, because a portal keeps no parse tree.  The new plan is used
 * once.  A cached plan stays as it is; PostgreSQL's own invalidation replaces it the next time.
 *
 *-------------------------------------------------------------------------
 */
#include "session/replan.h"

#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"

bool
raft_can_replan(const PlannedStmt *planned)
{
	Portal		portal = ActivePortal;

	return list_length(portal->stmts) == 1 && linitial(portal->stmts) == planned &&
		planned->stmt_location >= 0 && debug_query_string != NULL &&
		(portal->sourceText == debug_query_string || strcmp(portal->sourceText, debug_query_string) == 0) &&
		(portal->portalParams == NULL || portal->portalParams->paramFetch == NULL);
}

/*
 * Returns the raw parse tree of a planned statement, or NULL if its location in "source" is not
 * that of one statement.  Earlier statements are replaced by spaces, to keep all positions.
 */
static RawStmt *
parse_statement(const char *source, const PlannedStmt *planned)
{
	char	   *text = planned->stmt_len <= 0 ? pstrdup(source) :
		pnstrdup(source, planned->stmt_location + planned->stmt_len);
	List	   *trees;
	RawStmt    *raw;

	memset(text, ' ', strnlen(text, planned->stmt_location));
	trees = pg_parse_query(text);
	if (list_length(trees) != 1)
		return NULL;
	raw = linitial_node(RawStmt, trees);
	raw->stmt_location = planned->stmt_location;
	raw->stmt_len = planned->stmt_len;

	/*
	 * If a Bind message has named a statement that was prepared in SQL, the text is that of its
	 * PREPARE.
	 */
	if (IsA(raw->stmt, PrepareStmt))
		raw->stmt = ((PrepareStmt *) raw->stmt)->query;
	return raw;
}

/* Returns the list of plans for a raw parse tree, with the portal's parameters. */
static List *
plan_statement(Portal portal, RawStmt *raw)
{
	ParamListInfo params = portal->portalParams;
	int			n = params == NULL ? 0 : params->numParams;
	Oid		   *types = palloc(n * sizeof(Oid));
	List	   *queries;

	for (int i = 0; i < n; i++)
		types[i] = params->params[i].ptype;
	queries = pg_analyze_and_rewrite_fixedparams(raw, portal->sourceText, types, n, portal->queryEnv);
	return pg_plan_queries(queries, portal->sourceText, CURSOR_OPT_PARALLEL_OK, params);
}

/*
 * Returns a ColumnDef for each column of a query's result.  Unlike a TupleDesc, that needs no
 * lookup of the types, which may have been dropped.  The typmod is left out: it can differ between
 * a generic and a custom plan of the same query, and does not affect the format of a value.
 */
static List *
result_columns(const PlannedStmt *planned)
{
	List	   *columns = NIL;

	foreach_ptr(TargetEntry, entry, planned->planTree->targetlist)
	{
		if (!entry->resjunk)
			columns = lappend(columns, makeColumnDef(entry->resname ? entry->resname : "",
													 exprType((Node *) entry->expr), -1, InvalidOid));
	}
	return columns;
}

/* Returns true if the new plan returns the same columns as the portal's old one. */
static bool
has_same_result(Portal portal, const PlannedStmt *old, const PlannedStmt *new)
{
	if (new->commandType != CMD_UTILITY)
		return equal(result_columns(old), result_columns(new));
	return portal->tupDesc == NULL ||
		equalTupleDescs(portal->tupDesc, UtilityTupleDescriptor(new->utilityStmt));
}

PlannedStmt *
raft_replan(PlannedStmt *old)
{
	Portal		portal = ActivePortal;
	RawStmt    *raw = parse_statement(portal->sourceText, old);
	List	   *plans = raw == NULL ? NIL : plan_statement(portal, raw);
	PlannedStmt *new = list_length(plans) == 1 ? linitial(plans) : NULL;

	if (new == NULL || new->commandType != old->commandType ||
		ChoosePortalStrategy(plans) != portal->strategy)
		return NULL;

	/*
	 * For a SELECT in the simple protocol, the result's columns may still change, since
	 * PortalStart() takes them from the executor.  But FetchPortalTargetList() will read the
	 * portal's own plan, so we overwrite that with the new one.
	 */
	if (portal->cplan == NULL && portal->strategy == PORTAL_ONE_SELECT)
	{
		*old = *new;
		return old;
	}
	return has_same_result(portal, old, new) ? new : NULL;
}
