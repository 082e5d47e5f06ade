/*-------------------------------------------------------------------------
 *
 * discard.c
 *	  Frees a full disk by discarding the rows of tables that later entries drop or truncate.
 *
 * If a table has filled a follower's disk, its DROP TABLE waits in the log behind rows that the
 * follower cannot store.  So an applier that fails for lack of room looks ahead in the committed
 * log.  It empties each table that is "doomed" there at once (snapshot/discarded_tables.c), and passes
 * over its rows (writeset/apply.c) until the entry arrives that takes the table's file away.  The node
 * needs nothing but its own log for that, so the loss of other members cannot leave it incomplete.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/discard.h"

#include "access/relation.h"
#include "catalog/namespace.h"
#include "catalog/pg_inherits.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/apply/kinds.h"
#include "replication/order/apply_state.h"
#include "replication/snapshot/discarded_tables.h"
#include "server/tables/applied.h"
#include "util/table_storage.h"
#include "utils/lsyscache.h"

/* What the entries ahead of the applier do to one table. */
typedef struct Fate
{
	Oid			table;
	RaftIndex	emptied_at;		/* the last entry that drops or truncates it; 0 = none */
	bool		is_final;		/* true if later entries must not change emptied_at */
} Fate;

static List *fates = NIL;		/* the result of the last search, in TopMemoryContext */

/* --- the applier --- */

/* Returns the Fate of a table, which is added to "fates" if necessary. */
static Fate *
fate_of(Oid table)
{
	MemoryContext context;

	foreach_ptr(Fate, fate, fates)
	{
		if (fate->table == table)
			return fate;
	}
	context = MemoryContextSwitchTo(TopMemoryContext);
	fates = lappend(fates, palloc0(sizeof(Fate)));
	MemoryContextSwitchTo(context);
	((Fate *) llast(fates))->table = table;
	return llast(fates);
}

/*
 * Adds the tables in an entry's RAFT_SEGMENT_OLD_TABLES to "fates".  This is a callback of
 * raft_log_visit(), whose argument is the Applier.
 *
 * If a table gives its file to another one, as with pg_repack, its rows outlive a later DROP.  An entry
 * dooms nothing if it may have no effect, because of its request id or raft_skip(), or if a session of
 * this node may have committed it already.
 */
static void
note_old_tables(void *arg, RaftIndex index, const RaftEntry *entry)
{
	const Applier *applier = arg;
	RaftSegment segment;
	StringInfoData in;
	bool		is_certain;

	if (!raft_segment_find(entry->data, entry->size, RAFT_SEGMENT_OLD_TABLES, &segment))
		return;
	is_certain = entry->data[0] != RAFT_SEGMENT_REQUEST && entry->origin.node != applier->group->node_id &&
		raft_decisions_find(applier->decisions, index) == 0;
	in = (StringInfoData) {.data = unconstify(char *, segment.data),.len = (int) segment.size};
	while (in.cursor < in.len)
	{
		Fate	   *fate = fate_of(pq_getmsgint(&in, sizeof(Oid)));

		fate->is_final |= !pq_getmsgbyte(&in);
		if (is_certain && !fate->is_final)
			fate->emptied_at = index;
	}
}

/* Replaces "fates" by what the committed entries say that this node has not applied. */
static void
look_ahead(const Applier *applier)
{
	RaftIndex	seen = raft_applied_last(&(RaftApplied) {.index = applier->applied,.ahead = applier->state.ahead});
	RaftIndex	last = raft_group_ready(applier->group);

	list_free_deep(fates);
	fates = NIL;
	raft_session_begin();
	raft_decisions_look(applier->decisions, applier->reader, applier->applied,
						Min(last, raft_applying_skips_end(applier->group)));
	while (seen < last && (seen = raft_log_visit(applier->reader, seen + 1, last, RAFT_ENTRY_TRANSACTION,
												 note_old_tables, unconstify(Applier *, applier))) != 0)
		CHECK_FOR_INTERRUPTS();
	raft_session_commit();
}

void
raft_discard_doomed_tables(const Applier *applier)
{
	MemoryContext context = CurrentMemoryContext;

	if (!raft_may_discard(applier->state.function))
		return;
	look_ahead(applier);
	MemoryContextSwitchTo(context);
	raft_discard_tables(raft_discard_doomed_after(applier->applied));
}

List *
raft_discard_doomed_after(RaftIndex index)
{
	List	   *tables = NIL;

	foreach_ptr(const Fate, fate, fates)
	{
		if (fate->emptied_at > index)
			tables = lappend_oid(tables, fate->table);
	}
	return tables;
}

/* --- sessions --- */

/* ExecInitNode() has opened all tables that the plan may scan, including partitions. */
void
raft_discard_check_query(const EState *estate)
{
	for (Index i = 0; i < estate->es_range_table_size; i++)
	{
		if (estate->es_relations[i] != NULL)
			raft_storage_check_complete(estate->es_relations[i]);
	}
}

/* We take the locks that COPY is about to take.  Since PostgreSQL 19 it can read all partitions. */
void
raft_discard_check_statement(const Node *statement)
{
	const CopyStmt *copy = (const CopyStmt *) statement;
	Oid			named;

	if (!IsA(statement, CopyStmt) || copy->is_from || copy->relation == NULL ||
		!OidIsValid(named = RangeVarGetRelid(copy->relation, AccessShareLock, true)))
		return;
	foreach_oid(oid, get_rel_relkind(named) == RELKIND_PARTITIONED_TABLE ?
				find_all_inheritors(named, AccessShareLock, NULL) : list_make1_oid(named))
	{
		Relation	table = relation_open(oid, NoLock);

		raft_storage_check_complete(table);
		relation_close(table, NoLock);
	}
}
