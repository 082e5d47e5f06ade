/*-------------------------------------------------------------------------
 *
 * pruning.c
 *	  The planner does not rely on partition bounds whose meaning differs between nodes.
 *
 * A row stays in the partition that its leader has chosen.  If the key has a regclass or the like,
 * that choice can depend on the order or the hash of OIDs, and each node has its own.  Any node may
 * have rows of another leader, so on all of them we hide such a key from the planner.  It then
 * prunes no partition, and does not join, group or sort by partitions.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/pruning.h"

#include "catalog/namespace.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/cost.h"
#include "optimizer/optimizer.h"
#include "partitioning/partbounds.h"
#include "replication/writeset/values.h"
#include "server/catalog/node.h"
#include "utils/lsyscache.h"
#include "utils/partcache.h"

static bool
uses_references(Node *expression)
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
needs_order(PartitionScheme scheme, PartitionBoundInfo bounds, int column)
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
			partition_rbound_datum_cmp(scheme->partsupfunc, scheme->partcollation,
									   bounds->datums[lower], bounds->kind[lower],
									   bounds->datums[upper], column + 1) != 0)
			return true;
	}
	return false;
}

static bool
depends_on_node(const RelOptInfo *relation, int column)
{
	PartitionScheme scheme = relation->part_scheme;
	Node	   *key = linitial(relation->partexprs[column]);

	if (!uses_references(key))
		return false;
	if (!IsA(key, Var))
		return true;
	if (scheme->strategy == PARTITION_STRATEGY_HASH)	/* see hash_keys.c */
		return get_func_namespace(scheme->partsupfunc[column].fn_oid) !=
			get_namespace_oid(RAFT_SCHEMA, true);
	return scheme->strategy == PARTITION_STRATEGY_RANGE &&
		needs_order(scheme, relation->boundinfo, column);
}

/* Nothing in a query is equal to this placeholder. */
static void
hide_key(RelOptInfo *relation)
{
	for (int i = 0; i < relation->part_scheme->partnatts; i++)
	{
		CaseTestExpr *nothing = makeNode(CaseTestExpr);

		nothing->typeId = exprType(linitial(relation->partexprs[i]));
		nothing->typeMod = -1;
		relation->partexprs[i] = list_make1(nothing);
	}
}

void
raft_pruning_restrict(Oid table, RelOptInfo *relation)
{
	Node	   *inherited = constraint_exclusion == CONSTRAINT_EXCLUSION_ON ?
		(Node *) get_partition_qual_relid(table) : (Node *) relation->partition_qual;

	/* the bounds of a partition's ancestors; the planner would load an empty list again */
	if (uses_references(inherited) && raft_replicates_database())
		relation->partition_qual = list_make1(makeBoolConst(true, false));
	for (int i = 0; relation->part_scheme != NULL && i < relation->part_scheme->partnatts; i++)
	{
		if (depends_on_node(relation, i) && raft_replicates_database())
			hide_key(relation);
	}
}
