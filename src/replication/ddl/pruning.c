/*-------------------------------------------------------------------------
 *
 * pruning.c
 *	  The planner does not rely on partition bounds whose meaning differs between nodes.
 *
 * Any node may have rows that another leader has placed by its own OIDs (writeset/strays.c).  So on
 * all of them we hide such a key from the planner.  It then prunes no partition, and does not join,
 * group or sort by partitions.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/pruning.h"

#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/cost.h"
#include "replication/writeset/strays.h"
#include "server/catalog/node.h"
#include "utils/partcache.h"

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
	if (raft_uses_references(inherited) && raft_replicates_database())
		relation->partition_qual = list_make1(makeBoolConst(true, false));
	if (relation->part_scheme != NULL && raft_may_have_strays(table))
		hide_key(relation);
}
