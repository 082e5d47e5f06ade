/*-------------------------------------------------------------------------
 *
 * discarded_tables.c
 *	  Empties tables that the group has dropped or truncated, before this node has applied that.
 *
 * That frees a disk which is too full for the entries in between.  Usually the applier finds such
 * tables in its log (apply/discard.c).  If the log is full too, the snapshot worker asks its source.
 *
 * Each table first gets the mark RAFT_DISCARDED, which is durable before the first row is gone, and stays
 * with the table's file.  No query and no Raft snapshot reads a marked table, and the applier skips its
 * rows.  A new leader applies all committed entries before it accepts writes, and then has no mark left.
 * So the node depends neither on the snapshot nor on its source.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/discarded_tables.h"

#include "access/relation.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/heap.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/order/applied_index.h"
#include "replication/order/twophase_hooks.h"
#include "replication/snapshot/deferred_unlink.h"
#include "replication/snapshot/items.h"
#include "replication/snapshot/source.h"
#include "replication/writeset/events.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/segments.h"
#include "server/log/log.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/table_storage.h"
#include "utils/snapmgr.h"

/*
 * Empties a marked table, its TOAST table and their indexes, unless that has been done.  Unlike
 * TRUNCATE, heap_truncate_one_rel() frees the blocks at once, and needs no new files.  Does nothing
 * while a Raft snapshot of this node is being read, which keeps no lock on the table.
 */
static void
empty_table(Relation table)
{
	Oid			toast = table->rd_rel->reltoastrelid;

	raft_assert(raft_storage_is_discarded(table->rd_rel));
	if (OidIsValid(toast))
		LockRelationOid(toast, AccessExclusiveLock);
	if (raft_deferred_unlink_has_readers() ||
		(!raft_storage_has_pages(RelationGetRelid(table)) && !(OidIsValid(toast) && raft_storage_has_pages(toast))))
		return;
	ereport(LOG,
			(errmsg("discarding the rows of table \"%s\" because the disk is full", RelationGetRelationName(table)),
			 errdetail("A transaction that this node has yet to apply drops or truncates the table.")));
	heap_truncate_one_rel(table);
}

/* Sets the mark of a table, and flushes that. */
static void
mark_table(Relation table)
{
	raft_storage_mark_discarded(table, true);
	XLogFlush(XactLastRecEnd);
}

/* Calls a function for a table in a transaction of its own, unless the table does not exist yet. */
static void
with_table(Oid oid, void (*function) (Relation))
{
	Relation	table;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if ((table = try_relation_open(oid, AccessExclusiveLock)) != NULL)
	{
		/* A temporary relation may have the OID of a table that is yet to be created. */
		if (RelationIsPermanent(table) && RELKIND_HAS_TABLE_AM(table->rd_rel->relkind))
			function(table);
		relation_close(table, NoLock);
	}
	PopActiveSnapshot();
	CommitTransactionCommand();
}

List *
raft_entry_old_tables(const RaftEntry *entry, bool are_gone)
{
	List	   *tables = NIL;
	RaftSegment segment;
	StringInfoData in;

	if (!raft_segment_find(entry->data, entry->size, RAFT_SEGMENT_OLD_TABLES, &segment))
		return NIL;
	in = (StringInfoData) {.data = unconstify(char *, segment.data),.len = (int) segment.size};
	while (in.cursor < in.len)
	{
		Oid			table = pq_getmsgint(&in, sizeof(Oid));

		if ((pq_getmsgbyte(&in) != 0) == are_gone)
			tables = lappend_oid(tables, table);
	}
	return tables;
}

/*
 * Returns false if a logical slot or the apply function may still need the rows that we would discard.
 * Logical decoding would even skip the earlier rows of a marked table, because of its relrewrite.
 */
bool
raft_may_discard(const char *apply_function)
{
	return apply_function == NULL && !raft_has_logical_slot();
}

/*
 * Marks these tables as discarded, and empties them.  We commit the mark first, since after an error its
 * invalidation would not reach other sessions.
 */
void
raft_discard_tables(const List *tables)
{
	MemoryContext context = CurrentMemoryContext;

	foreach_oid(table, tables)
	{
		with_table(table, mark_table);
		with_table(table, empty_table);
		raft_injection_point("table_discarded");
	}
	MemoryContextSwitchTo(context);
}

/*
 * Removes a table from a list of OIDs if this log entry moves its file to another table, as pg_repack does.
 * This is a callback of raft_log_visit(), whose argument points to that list.
 */
static void
spare_given_files(void *arg, RaftIndex index, const RaftEntry *entry)
{
	List	  **tables = arg;

	foreach_oid(table, raft_entry_old_tables(entry, false))
	{
		*tables = list_delete_oid(*tables, table);
	}
}

/*
 * Discards the tables that the source of a Raft snapshot no longer has.  The source cannot tell whether a
 * dropped table has given its file to another one, as with pg_repack.  Our own log can, if it has that
 * entry.  So the majority that has committed the entry keeps the rows, and only a node that does not have
 * it may need a snapshot after all (take_file() in catalog/relations.c).
 */
void
raft_discard_dropped_tables(RaftGroup *group, const RaftGroupMember *source)
{
	MemoryContext context = CurrentMemoryContext;
	RaftApplierStatus applier;
	RaftSourceState *state;
	RaftApplied applied;
	RaftLogReader *reader;
	RaftIndex	least;
	RaftIndex	seen;
	RaftIndex	ready;
	List	   *tables;

	raft_group_get_applier(group, &applier);
	if (applier.last_error[0] == '\0' || applier.last_error_code != ERRCODE_DISK_FULL)
		return;
	raft_twophase_hooks->before_install(group);
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	MemoryContextSwitchTo(context);
	tables = raft_replicated_tables();
	(void) raft_applied_index_read(&applied, &least);
	state = raft_source_take(group, source, Max(least, raft_group_visible(group)));
	raft_source_release();
	reader = raft_log_reader_create(group->log, group->log_file);
	ready = raft_group_ready(group);
	seen = applied.index;
	while (seen < ready && (seen = raft_log_visit(reader, seen + 1, ready, RAFT_ENTRY_TRANSACTION,
												  spare_given_files, &tables)) != 0)
		CHECK_FOR_INTERRUPTS();
	raft_log_reader_free(reader);
	PopActiveSnapshot();
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	foreach_ptr(const RaftSnapshotItem, item, state->items)
		tables = list_delete_oid(tables, item->oid);
	if (ready < state->applied.index && raft_may_discard(applied.function))
		raft_discard_tables(tables);
}
