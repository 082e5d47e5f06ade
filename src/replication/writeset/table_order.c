/*-------------------------------------------------------------------------
 *
 * table_order.c
 *	  Decides in which order the tables of a write set are sent.
 *
 * The order matters only if an index calls a user's function, which may read another table.  We
 * normally keep that of the first writes, or of the events, so that the function finds on other
 * nodes what it has found here.
 *
 * That does not suffice for the function's own table: its later rows may need rows that were
 * written in between, in any table.  So capture.c divides its writes into "stages", and we send the
 * net effect of each stage at its place in that order.  Events need no stages.
 *
 * Both fail for a table that the transaction has redefined.  Other nodes store all catalog rows
 * before the write set, so the table has its final name, and perhaps an empty file, from the start.
 * Rows that were written into its old file are never sent, and those of a rewrite are found only at
 * the commit.  So such a table goes first, unless storing its own rows calls a function.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/table_order.h"

#include "access/table.h"
#include "catalog/pg_class.h"
#include "replication/writeset/uncaptured_writes.h"
#include "utils/syscache.h"

bool
raft_table_is_redefined(const RaftTableWrites *writes)
{
	Oid			table = OidIsValid(writes->new_table) ? writes->new_table : writes->file.table;
	HeapTuple	row = SearchSysCache1(RELOID, ObjectIdGetDatum(table));
	bool		is_redefined;

	if (!HeapTupleIsValid(row))
		return false;
	is_redefined = raft_is_current_xid(HeapTupleHeaderGetXmin(row->t_data)) &&
		((Form_pg_class) GETSTRUCT(row))->relfilenode == writes->file.file;
	ReleaseSysCache(row);
	return is_redefined;
}

/* Comparator for list_sort(): orders RaftTableWrites by the time of the file's first write. */
static int
compare_order(const ListCell *a, const ListCell *b)
{
	uint64		left = ((const RaftTableWrites *) lfirst(a))->order;
	uint64		right = ((const RaftTableWrites *) lfirst(b))->order;

	return left < right ? -1 : left > right;
}

/* Comparator for list_sort(): orders RaftStages by the time of their first write. */
static int
compare_stages(const ListCell *a, const ListCell *b)
{
	uint64		left = ((const RaftStage *) lfirst(a))->order;
	uint64		right = ((const RaftStage *) lfirst(b))->order;

	return left < right ? -1 : left > right;
}

List *
raft_unsent_stages(Relation table, RaftTableWrites *writes)
{
	List	   *stages = NIL;

	if (writes->stages == NULL || !writes->calls_functions || writes->is_out_of_order ||
		raft_is_current_xid(writes->replaced) || OidIsValid(writes->new_table) ||
		raft_local_writes_toggled() || (writes->is_streamed && !raft_capture_can_stream()))
		return NIL;
	writes->n_versions = writes->n_searches = 0;
	for (RaftStage *stage = writes->stages; stage != NULL; stage = stage->next)
	{
		if (raft_stage_is_streamed(stage) || !raft_is_current_xid(stage->xid))
			continue;
		if (stages == NIL)
			writes->since = writes->unsent_since = stage->command;
		stage->is_first = stages == NIL && !writes->is_streamed;
		writes->n_versions += stage->n_versions;
		writes->n_searches +=
			stage->first_old < (stage->next != NULL ? stage->next->first_old : writes->old.n);
		stages = lappend(stages, stage);
	}

	/* After a failed speculative insertion, uncaptured_writes.c finds just the captured TIDs. */
	if (stages == NIL || (writes->n_found > 0 && writes->n_found != writes->n_versions))
		return NIL;
	return raft_events_are_repeatable(table, writes) ? stages : NIL;
}

/* Appends the file's unsent stages to *stages, or else chooses the place of its net effect. */
static void
add_stages(List **stages, RaftTableWrites *writes)
{
	Relation	table = try_table_open(writes->file.table, AccessShareLock);
	List	   *own;

	if (table == NULL)
		return;
	own = raft_unsent_stages(table, writes);
	table_close(table, AccessShareLock);
	*stages = list_concat(*stages, own);
	writes->is_sent = own != NIL;

	/* A net effect must follow all the rows that its last ones may need. */
	writes->order = Max(writes->order, writes->last_stage->order);
}

List *
raft_tables_in_order(List **stages)
{
	List	   *files = NIL;
	bool		calls_functions = false;
	slist_iter	iter;

	*stages = NIL;
	slist_foreach(iter, raft_capture_files())
	{
		RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);

		files = lappend(files, writes);
		calls_functions |= writes->calls_functions;
		if (writes->stages != NULL && writes->calls_functions)
			add_stages(stages, writes);
	}
	if (calls_functions && raft_relation_is_written(RelationRelationId))
	{
		foreach_ptr(RaftTableWrites, writes, files)
			writes->goes_first = !writes->calls_functions && raft_table_is_redefined(writes);
	}
	list_sort(files, compare_order);
	list_sort(*stages, compare_stages);
	return files;
}

/*
 * Counts the events up to the last one of a table that goes first.  We treat a TRUNCATE record as such an
 * event, since it may name a table that is sent as a whole, and a consumer of logical decoding would lose
 * rows that precede it.
 */
int64
raft_count_first_events(const List *files, const RaftRowEvent *events, int64 n)
{
	bool		has_first = false;

	foreach_ptr(const RaftTableWrites, writes, files)
		has_first |= writes->goes_first;
	for (; has_first && n > 0; n--)
	{
		const RaftRowEvent *last = &events[n - 1];

		if (last->writes != NULL ? last->writes->goes_first : last->record->tables != NIL)
			return n;
	}
	return 0;
}
