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
 * the commit.  So such a table goes first, unless storing its own rows calls a function.  So does a
 * table that C code has written, since we cannot tell when it did.
 *
 * Some tables with such a function can only be sent in one piece, normally at their last write.  If
 * the sources of functions show that one is looked up itself, it goes first instead.  If it also
 * needs other rows of the transaction, no order may be right, and we refuse to commit.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/table_order.h"

#include "access/table.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "replication/writeset/layout.h"
#include "replication/writeset/uncaptured_writes.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"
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

/* Comparator for list_sort(): orders RaftTableWrites or RaftStages, which begin with "order". */
static int
compare_order(const ListCell *a, const ListCell *b)
{
	uint64		left = *(const uint64 *) lfirst(a);
	uint64		right = *(const uint64 *) lfirst(b);

	StaticAssertDecl(offsetof(RaftTableWrites, order) == 0 && offsetof(RaftStage, order) == 0,
					 "order must be the first field");

	return left < right ? -1 : left > right;
}

/* Returns true if these relations (OIDs) include the table, or one from which it inherits. */
static bool
includes_table(const List *relations, Oid table)
{
	if (list_member_oid(relations, table))
		return true;
	foreach_tuple(row, raft_catalog_rows(InheritsRelationId, InheritsRelidSeqnoIndexId,
										 Anum_pg_inherits_inhrelid, table, NULL))
	{
		if (includes_table(relations, RAFT_FORM(pg_inherits, row)->inhparent))
			return true;
	}
	return false;
}

bool
raft_table_looks_up(const RaftTableWrites *reader, const RaftTableWrites *other)
{
	Relation	table = !reader->calls_functions || !reader->names_relations ? NULL :
		try_table_open(reader->file.table, AccessShareLock);
	List	   *relations;

	if (table == NULL)
		return false;
	relations = table->rd_rel->relfilenode != reader->file.file ? NIL :
		list_copy(raft_layout_of(table)->needs.relations);
	table_close(table, AccessShareLock);
	return includes_table(relations, other->file.table);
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

/* Returns true if a file has rows to send, but neither as stages nor as events. */
static bool
is_one_piece(const RaftTableWrites *writes)
{
	Relation	table;
	bool		result;

	if (writes->is_sent || !raft_is_current_xid(writes->first_xid) ||
		(table = try_table_open(writes->file.table, AccessShareLock)) == NULL)
		return false;
	result = table->rd_rel->relfilenode == writes->file.file &&
		(raft_keeps_events() ?
		 writes->as_net_effect || raft_is_current_xid(writes->replaced) ||
		 raft_events_would_lose_keys(table, writes) || !raft_events_are_repeatable(table, writes) :
		 writes->stages == NULL || writes->n_found > 0 || !raft_stage_is_streamed(writes->last_stage));
	table_close(table, AccessShareLock);
	return result;
}

/*
 * Lets a file with calls_functions go first if it is sent in one piece, and the indexes of other
 * files look up its rows.  Raises ERROR 0A000 if some function would miss rows at any place.
 */
static void
place_piece(const List *files, RaftTableWrites *writes)
{
	bool		is_needed = false;
	bool		needs_others = false;

	/* If a function has written the table while a row was stored, that is why it names the table. */
	bool		is_nested = writes->is_out_of_order && !raft_is_current_xid(writes->truncated);

	if (!is_one_piece(writes))
		return;
	foreach_ptr(const RaftTableWrites, other, files)
	{
		if (other == writes || !raft_is_current_xid(other->first_xid))
			continue;
		is_needed |= raft_table_looks_up(other, writes);
		needs_others |= raft_table_looks_up(writes, other);
	}
	if ((is_needed && needs_others) ||
		((writes->is_reordered || raft_is_current_xid(writes->replaced)) && !is_nested &&
		 raft_table_looks_up(writes, writes)))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot replicate the order of this transaction's writes to table \"%s\"",
						get_rel_name(writes->file.table)),
				 errdetail("An index calls a function that looks up its rows, and could miss some on other nodes."),
				 errhint("Split the transaction.  In particular, alter the table in one that writes no rows.")));
	writes->goes_first = is_needed;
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
	foreach_ptr(RaftTableWrites, writes, calls_functions ? files : NIL)
	{
		if (writes->calls_functions)
			place_piece(files, writes);
		else
			writes->goes_first = (writes->n_found > 0 && is_one_piece(writes)) ||
				(raft_relation_is_written(RelationRelationId) && raft_table_is_redefined(writes));
	}

	/* encode.c holds back the events of tables with calls_functions. */
	foreach_ptr(RaftTableWrites, writes, files)
		writes->calls_functions &= !writes->goes_first;
	list_sort(files, compare_order);
	list_sort(*stages, compare_order);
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
