/*-------------------------------------------------------------------------
 *
 * dump.c
 *	  pg_dump finds an unbuilt index, as on any other node.
 *
 * pg_dump leaves an invalid index out, together with its constraint.  So a backup or a snapshot
 * that is taken during a build would lack a primary key.  Waiting for the builder would not help if
 * the index keeps failing.  So in the conditions of its query, such an index counts as valid and
 * ready.
 *
 * pg_upgrade keeps the files of indexes, so its pg_dump must see the truth; then no database counts
 * as replicated.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/dump.h"

#include "catalog/pg_index.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_oper.h"
#include "parser/parsetree.h"
#include "replication/indexes/invalid.h"
#include "server/catalog/indexes.h"
#include "server/catalog/node.h"
#include "utils/array.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* How its query begins, in each version.  Users can change its application_name. */
#define DUMPS_QUERY		"SELECT t.tableoid, t.oid, i.indrelid, t.relname AS indexname, "

/* An array of their OIDs, as the MVCC snapshot of the query shows them. */
static Node *
unbuilt_indexes(void)
{
	ArrayBuildState *array = initArrayResult(OIDOID, CurrentMemoryContext, false);
	ListCell   *cell;

	foreach(cell, raft_index_rows_unbuilt(GetActiveSnapshot()))
	{
		const char *name = get_rel_name(lfirst_oid(cell));

		if (name != NULL && !raft_is_name_of_copy(name))
			array = accumArrayResult(array, ObjectIdGetDatum(lfirst_oid(cell)), false, OIDOID,
									 CurrentMemoryContext);
	}
	return (Node *) makeConst(OIDARRAYOID, -1, InvalidOid, -1,
							  makeArrayResult(array, CurrentMemoryContext), false, false);
}

/* Makes "flag OR indexrelid = ANY (unbuilt)" of each such flag. */
static Node *
widen_flags(Node *node, void *query)
{
	Var		   *flag = (Var *) node;
	Var		   *oid;
	Expr	   *is_unbuilt;

	if (node == NULL || !IsA(node, Var))
		return expression_tree_mutator(node, widen_flags, query);
	if (flag->varlevelsup != 0 ||
		rt_fetch(flag->varno, ((Query *) query)->rtable)->relid != IndexRelationId ||
		(flag->varattno != Anum_pg_index_indisvalid && flag->varattno != Anum_pg_index_indisready))
		return node;
	oid = (Var *) copyObjectImpl(flag);
	oid->varattno = oid->varattnosyn = Anum_pg_index_indexrelid;
	oid->vartype = OIDOID;
	is_unbuilt = make_scalar_array_op(make_parsestate(NULL),
									  list_make2(makeString("pg_catalog"), makeString("=")), true,
									  (Node *) oid, unbuilt_indexes(), -1);
	return (Node *) make_orclause(list_make2(flag, is_unbuilt));
}

void
raft_indexes_show_to_dump(Query *query, const char *text)
{
	if (text != NULL && strncmp(text, DUMPS_QUERY, strlen(DUMPS_QUERY)) == 0 &&
		query->jointree != NULL && ActiveSnapshotSet() && raft_replicates_database())
		query->jointree->quals = widen_flags(query->jointree->quals, query);
}
