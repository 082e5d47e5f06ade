/*-------------------------------------------------------------------------
 *
 * discard.c
 *	  Frees a full disk by discarding the rows of tables that later entries drop or truncate.
 *
 * If a table has filled a follower's disk, its DROP TABLE waits in the log behind rows that the follower
 * cannot store.  So an applier that fails because the disk is full looks ahead in the committed log.  If a
 * table is dropped or truncated there, the applier empties the table at once (snapshot/discarded_tables.c),
 * and skips its rows (writeset/apply.c) until it reaches that entry.  The node needs nothing but its own
 * log for that, so the loss of other members cannot leave it incomplete.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/discard.h"

#include "miscadmin.h"
#include "replication/apply/kinds.h"
#include "replication/order/apply_state.h"
#include "replication/snapshot/discarded_tables.h"
#include "server/tables/applied.h"

/* A table that an entry ahead of the applier lists in its RAFT_SEGMENT_OLD_TABLES. */
typedef struct OldTable
{
	Oid			oid;
	RaftIndex	emptied_at;		/* the last entry that drops or truncates it; 0 = none */
	bool		has_given_file; /* true once an entry gives its file to another table; later
								 * entries then do not change emptied_at */
} OldTable;

static List *old_tables = NIL;	/* the result of the last search, in TopMemoryContext */

/* Returns the element of "old_tables" for this OID, which is added if necessary. */
static OldTable *
enter_old_table(Oid oid)
{
	MemoryContext context;

	foreach_ptr(OldTable, table, old_tables)
	{
		if (table->oid == oid)
			return table;
	}
	context = MemoryContextSwitchTo(TopMemoryContext);
	old_tables = lappend(old_tables, palloc0(sizeof(OldTable)));
	MemoryContextSwitchTo(context);
	((OldTable *) llast(old_tables))->oid = oid;
	return llast(old_tables);
}

/*
 * Adds the tables in an entry's RAFT_SEGMENT_OLD_TABLES to "old_tables".  This is a callback of
 * raft_log_visit(), whose argument is the Applier.
 *
 * If a table gives its file to another one, as with pg_repack, its rows outlive a later DROP.  We do not
 * rely on an entry to empty a table if the entry may have no effect, because of its request id or
 * raft_skip(), or if a session of this node may have committed it already.
 */
static void
note_old_tables(void *arg, RaftIndex index, const RaftEntry *entry)
{
	const Applier *applier = arg;

	foreach_oid(oid, raft_entry_old_tables(entry, false))
		enter_old_table(oid)->has_given_file = true;
	foreach_oid(oid, raft_entry_old_tables(entry, true))
	{
		OldTable   *table = enter_old_table(oid);

		if (!table->has_given_file && entry->data[0] != RAFT_SEGMENT_REQUEST &&
			entry->origin.node != applier->group->node_id && raft_skip_cache_find(applier->skips, index) == 0)
			table->emptied_at = index;
	}
}

/* Rebuilds "old_tables" from the committed entries that this node has not applied yet. */
static void
look_ahead(const Applier *applier)
{
	RaftIndex	seen = raft_applied_last(&(RaftApplied) {.index = applier->applied,.ahead = applier->state.ahead});
	RaftIndex	last = raft_group_ready(applier->group);

	list_free_deep(old_tables);
	old_tables = NIL;
	raft_session_begin();
	raft_skip_cache_look(applier->skips, applier->reader, applier->applied,
						 Min(last, raft_applying_skips_end(applier->group)));
	while (seen < last && (seen = raft_log_visit(applier->reader, seen + 1, last, RAFT_ENTRY_TRANSACTION,
												 note_old_tables, unconstify(Applier *, applier))) != 0)
		CHECK_FOR_INTERRUPTS();
	raft_session_commit();
}

void
raft_discard_tables_ahead(const Applier *applier)
{
	MemoryContext context = CurrentMemoryContext;

	if (!raft_may_discard(applier->state.function))
		return;
	look_ahead(applier);
	MemoryContextSwitchTo(context);
	raft_discard_tables(raft_discard_emptied_after(applier->applied));
}

List *
raft_discard_emptied_after(RaftIndex index)
{
	List	   *tables = NIL;

	foreach_ptr(const OldTable, table, old_tables)
	{
		if (table->emptied_at > index)
			tables = lappend_oid(tables, table->oid);
	}
	return tables;
}
