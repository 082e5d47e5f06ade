/*-------------------------------------------------------------------------
 *
 * unlogged_tables.c
 *	  Empties the unlogged tables of a follower.
 *
 * The rows of unlogged tables are not replicated, so they exist only on the leader that has
 * written them.  An application expects such a table to be current or empty, as after a crash, but
 * never outdated.  Moreover, a later leader has not checked these rows against the constraints
 * that it adds.  So a node discards them when another node leads.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/unlogged_tables.h"

#include "access/relation.h"
#include "access/xact.h"
#include "catalog/heap.h"
#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "server/group/status.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

/*
 * Truncates a relation, non-transactionally, if it still exists and is an unlogged table with
 * pages.
 */
static void
reset_table(Oid oid)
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

/*
 * Truncates all unlogged tables that are not empty.  Each gets a transaction of its own, because
 * heap_truncate_one_rel() keeps locks on the table and its indexes, and these might fill the lock table.
 */
static void
reset_all(void)
{
	MemoryContext context = CurrentMemoryContext;
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, Anum_pg_class_relpersistence, BTEqualStrategyNumber, F_CHAREQ,
				CharGetDatum(RELPERSISTENCE_UNLOGGED));
	StartTransactionCommand();
	MemoryContextSwitchTo(context);
	rows = raft_catalog_scan(RelationRelationId, InvalidOid, &key, 1, NULL);
	CommitTransactionCommand();
	foreach_tuple(tuple, rows)
	{
		StartTransactionCommand();
		PushActiveSnapshot(GetTransactionSnapshot());
		reset_table(RAFT_FORM(pg_class, tuple)->oid);
		PopActiveSnapshot();
		CommitTransactionCommand();
	}
	MemoryContextSwitchTo(context);
}

/*
 * Empties the unlogged tables if this entry shows that another node has led.  All transactions of a term
 * come from its leader, so each applier process checks only the first.
 */
void
raft_unlogged_before_entry(const RaftEntry *entry)
{
	static RaftTerm checked_term = 0;
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (entry->kind == RAFT_ENTRY_NOOP &&
		(raft_group_role(group) != RAFT_LEADER || raft_group_term(group) != entry->term))
		reset_all();
	if (!raft_is_transaction(entry->kind) || entry->term == checked_term)
		return;
	if (entry->origin.node != group->node_id)
		reset_all();
	checked_term = entry->term;
}
