/*-------------------------------------------------------------------------
 *
 * unlogged.c
 *	  Rows of unlogged tables exist only on the leader that has written them.
 *
 * An application expects such a table to be current or empty, never outdated.  And the leader has
 * not checked such rows against a new constraint.  So a follower keeps none.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/unlogged.h"

#include "access/relation.h"
#include "catalog/heap.h"
#include "catalog/pg_class.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/fmgroids.h"

/* Empties a relation if it is an unlogged table. */
static void
reset(Oid oid)
{
	Relation	table = try_relation_open(oid, AccessShareLock);

	if (table == NULL)
		return;
	if (table->rd_rel->relkind == RELKIND_RELATION &&
		table->rd_rel->relpersistence == RELPERSISTENCE_UNLOGGED &&
		RelationGetNumberOfBlocks(table) > 0)
	{
		LockRelation(table, AccessExclusiveLock);
		heap_truncate_one_rel(table);
	}
	relation_close(table, AccessShareLock);
}

void
raft_unlogged_reset_all(void)
{
	ScanKeyData key;

	ScanKeyInit(&key, Anum_pg_class_relpersistence, BTEqualStrategyNumber, F_CHAREQ,
				CharGetDatum(RELPERSISTENCE_UNLOGGED));
	foreach_tuple(tuple, raft_catalog_scan(RelationRelationId, InvalidOid, &key, 1, NULL))
		reset(RAFT_FORM(pg_class, tuple)->oid);
}
