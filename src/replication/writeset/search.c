/*-------------------------------------------------------------------------
 *
 * search.c
 *	  Finds the rows that a write set updates or deletes, with the indexes that this node has.
 *
 * The leader says which columns identify a row (the "key"), but not how to find it.  A B-tree or
 * hash index that begins with some of these columns gives candidates, whose keys we compare with
 * the wanted one.  If several rows have that key, any of them will do.
 *
 * No index is trusted, since a new C library can put those of all nodes out of order.  The leader's index
 * may have admitted a second row with the same key, so we also compare a checksum of the other columns.
 * And our index may not find a row, so only a scan of the table shows that one is missing.
 *
 * Without such an index we "walk" through the table: one sequential scan continues from each found
 * row to the next, since the wanted rows often come in the table's order.  When the walk reaches
 * the end, or an index's wrong candidates have cost as much as a scan of the table, we "postpone"
 * the remaining changes: we collect them in a hash table (postponed_rows.c), and find all their
 * rows in one more scan.  So the time is never quadratic in the rows of a transaction.
 *
 * A regrole value for a dropped role keeps each node's own OID (oid_aliases.c).  We treat all such values
 * as equal, but an index does not.  So if the key can contain OIDs of roles or databases, a row that the
 * index does not find is no sign of corruption.
 *
 * Entries are applied in log order, so no other transaction can change a row first, and we need
 * not lock it.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/search.h"

#include <float.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relscan.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_am.h"
#include "miscadmin.h"
#include "replication/order/pressure.h"
#include "replication/order/twophase_hooks.h"
#include "replication/writeset/search_index.h"
#include "server/group/group.h"
#include "server/group/workers.h"
#include "server/tables/skips.h"
#include "server/tables/table.h"
#include "server/tables/task_rows.h"
#include "storage/bufmgr.h"
#include "util/threshold.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/*
 * find_by_index() gives up an index once the non-matching rows that it returned have cost as much
 * as a scan of the table.  That is checked only once in this many such rows, because getting the
 * table's size takes a system call.
 */
#define WASTE_STEP				256

/*
 * We consider a row hot if a unique index has returned this many old versions of it before the current one.
 * We remember a few such rows.
 */
#define HOT_VERSIONS			4
#define HOT_ROWS				8

/* The most changes that are left to one scan of the table. */
#define MAX_POSTPONED			INT_MAX

/* A column of the key by which the applier finds the rows to update or delete. */
typedef struct KeyColumn
{
	int			index;			/* position in the tuple descriptor, from 0 */
	const RaftCodec *codec;		/* compares and hashes the column's values */
} KeyColumn;

/* The state of searching one table for the rows that a write set updates or deletes. */
struct RaftSearch
{
	Relation	table;
	MemoryContext context;		/* holds this struct and its scans */
	MemoryContext row_context;	/* reset after comparing or hashing each row */
	int			n_columns;		/* number of columns in the key */
	KeyColumn  *columns;
	Bitmapset  *key;			/* attribute numbers of the key's columns */
	const RaftDecodedColumns *sent; /* all columns, for the checksum */
	bool		has_oid_aliases;	/* the key can contain OIDs of roles or databases */

	Relation	index;			/* the index to search; NULL if none is usable */
	IndexScanDesc index_scan;
	int			n_keys;			/* number of leading index columns that are searched */
	ScanKeyData keys[INDEX_MAX_KEYS];

	/* Dead or non-matching rows that the index has returned since raft_search_restart(). */
	int64		wasted;

	/*
	 * True if raft_search_find() no longer searches, and leaves all rows to one later scan by
	 * raft_search_next().  Set when the dead and non-matching rows from the index have cost as
	 * much as a table scan, or when the sequential scan that is used without an index has reached
	 * the table's end.
	 */
	bool		is_exhausted;

	bool		has_missed;		/* a change is postponed because the index does not have its row */
	char	   *missed_key;		/* see raft_search_missed_key(); in postponed_context */

	/* TID of the row that raft_search_find() found last; invalid after raft_search_restart(). */
	ItemPointerData last;

	/* Rows that we have written in this command or later never match; or InvalidCommandId. */
	CommandId	skipped_from;

	/* Memory context for the field "postponed", and for the table scan of raft_search_next(). */
	MemoryContext postponed_context;

	/* The changes whose rows raft_search_next() is to find; NULL if there are none. */
	RaftPostponed *postponed;

	/*
	 * The running sequential scan, or NULL.  It belongs either to find_by_walk(), which finds rows
	 * without an index, or to raft_search_next().
	 */
	TableScanDesc table_scan;

	Snapshot	snapshot;		/* the MVCC snapshot of table_scan */
	TupleTableSlot *candidate;	/* the current row of table_scan, for is_candidate() */

	/* For raft_search_note_change(). */
	bool		knows_duplicates;	/* has_duplicates is valid */
	bool		has_duplicates; /* this node has reported a duplicate in the index */
	List	   *twins;			/* TIDs (ItemPointer) of rows that the leader may have meant */
	Bitmapset  *twin_columns;	/* positions of the columns in which such rows have differed */

	/* For count_page(). */
	BlockNumber page;			/* the page of table_scan's current row */
	int64		n_pages;		/* pages that were read in search of the current row */
	RaftTime	measured_at;
};

/* --- scans of the table --- */

/*
 * Begins a sequential scan that sees all of our writes so far.  We use an MVCC snapshot rather
 * than SnapshotSelf, because the scan can then check the visibility of a whole page at once.
 */
static void
begin_table_scan(RaftSearch *search)
{
	CommandCounterIncrement();
	search->snapshot = RegisterSnapshot(GetLatestSnapshot());
	search->table_scan = raft_beginscan(search->table, search->snapshot);
}

/* Ends the sequential scan, after clearing the slot into which it has fetched rows. */
static void
end_table_scan(RaftSearch *search, TupleTableSlot *row)
{
	ExecClearTuple(row);		/* the slot points into the scan's memory */
	table_endscan(search->table_scan);
	UnregisterSnapshot(search->snapshot);
	search->table_scan = NULL;
}

/*
 * Notes that the search for a row goes on to another page, and measures a long search for back
 * pressure.  The leader expects one only if the table has no unique key, so that all columns are
 * compared.
 */
static void
count_page(RaftSearch *search)
{
	RaftTime	start = search->measured_at;

	if (search->n_pages++ % raft_threshold(RAFT_SCAN_PAGES) != 0)
		return;
	search->measured_at = raft_now();
	if (search->n_pages > 1)
		raft_pressure_measure_scan(search->table->rd_id, raft_threshold(RAFT_SCAN_PAGES),
								   search->measured_at - start,
								   search->index == NULL && search->n_columns == search->sent->n);
}

/* Fetches the next row of the sequential scan into the slot.  Returns false at the table's end. */
static bool
next_row(RaftSearch *search, TupleTableSlot *row)
{
	CHECK_FOR_INTERRUPTS();
	if (!table_scan_getnextslot(search->table_scan, ForwardScanDirection, row))
		return false;
	if (search->page != ItemPointerGetBlockNumber(&row->tts_tid))
		count_page(search);
	search->page = ItemPointerGetBlockNumber(&row->tts_tid);
	return true;
}

/* --- choosing an index --- */

/*
 * Chooses the index that is expected to return the fewest rows for a key.  Sets search->index to
 * it, and search->n_keys to the number of its leading columns that are searched.  Leaves
 * search->index NULL if no index is usable.
 */
static void
choose_index(RaftSearch *search, const ResultRelInfo *table)
{
	double		best = 0;

	for (int i = 0; i < table->ri_NumIndices && best < DBL_MAX; i++)
	{
		Relation	index = table->ri_IndexRelationDescs[i];
		int			n_keys;
		double		rank = raft_index_rank(search->table, index, search->key, &n_keys);

		if (rank > best && index->rd_index->indisvalid && index->rd_index->indisready)
		{
			best = rank;
			search->index = index;
			search->n_keys = n_keys;
		}
	}
}

/* Begins a scan of the chosen index.  set_keys() fills in the scan keys' values for each row. */
static void
begin_index_scan(RaftSearch *search)
{
	Relation	index = search->index;

	for (int i = 0; i < search->n_keys; i++)
		raft_index_init_scan_key(index, i, &search->keys[i]);
	search->index_scan = raft_index_beginscan(search->table, index, SnapshotSelf, search->n_keys);
}

RaftSearch *
raft_search_begin(ResultRelInfo *table, const RaftDecodedColumns *columns)
{
	RaftSearch *search = palloc0(sizeof(RaftSearch));

	search->table = table->ri_RelationDesc;
	search->sent = columns;
	search->skipped_from = InvalidCommandId;
	search->context = CurrentMemoryContext;
	search->row_context = AllocSetContextCreate(search->context, "raft_pg candidate",
												ALLOCSET_SMALL_SIZES);
	search->postponed_context = AllocSetContextCreate(search->context, "raft_pg postponed rows",
													  ALLOCSET_START_SMALL_SIZES);
	search->columns = palloc((columns->n + 1) * sizeof(KeyColumn));
	for (int i = 0; i < columns->n; i++)
	{
		KeyColumn  *column = &search->columns[search->n_columns];

		if (!columns->of[i].is_key)
			continue;
		column->index = columns->of[i].index;
		column->codec = columns->of[i].codec;
		search->has_oid_aliases |= raft_codec_has_oid_aliases(column->codec);
		search->key = bms_add_member(search->key, column->index + 1);
		search->n_columns++;
	}
	choose_index(search, table);
	if (search->index != NULL)
		begin_index_scan(search);
	return search;
}

/* Returns true if we search all key columns of a unique index. */
static bool
has_unique_index(const RaftSearch *search)
{
	return search->index != NULL && search->index->rd_index->indisunique &&
		search->n_keys == search->index->rd_index->indnkeyatts;
}

bool
raft_search_improve(const RaftSearch *search)
{
	return !has_unique_index(search) && raft_provide_search_index(search->table, search->key);
}

Oid
raft_search_index(const RaftSearch *search)
{
	return search->index == NULL ? InvalidOid : RelationGetRelid(search->index);
}

const char *
raft_search_missed_key(const RaftSearch *search)
{
	return search->missed_key;
}

void
raft_search_end(RaftSearch *search)
{
	if (search->index != NULL)
		index_endscan(search->index_scan);
}

void
raft_search_restart(RaftSearch *search, TupleTableSlot *found)
{
	if (search->table_scan != NULL)
		end_table_scan(search, found);
	search->wasted = 0;
	search->is_exhausted = false;
	search->skipped_from = InvalidCommandId;
	ItemPointerSetInvalid(&search->last);
}

/*
 * Prevents the search from mistaking a row that we have just updated for another row with the same key.
 * The other row may be about to lose that key, or a corrupt index may have admitted it, and the two
 * checksums may be equal.  If the key has all columns, rows that match are interchangeable, and we need not
 * skip any.
 */
void
raft_search_skip_new_rows(RaftSearch *search)
{
	if (search->skipped_from == InvalidCommandId && search->n_columns < search->sent->n)
		search->skipped_from = GetCurrentCommandId(false);
}

/* --- comparing keys --- */

/* Returns true if raft_search_skip_new_rows() or a prepared transaction excludes this row. */
static bool
is_skipped(const RaftSearch *search, TupleTableSlot *row)
{
	HeapTupleHeader header = ExecFetchSlotHeapTuple(row, false, NULL)->t_data;

	if ((header->t_infomask & HEAP_XMAX_INVALID) == 0 && raft_twophase_hooks->row_is_taken(header))
		return true;
	return TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(header)) &&
		HeapTupleHeaderGetCmin(header) >= search->skipped_from;
}

/*
 * Returns true if a stored row's columns outside the key have the checksum that the leader's had.
 *
 * We accept any checksum in the entries between a transaction that raft_skip() has skipped and its skip
 * entry.  Those entries were made from rows that had the skipped changes, and should not be lost with it.
 */
static bool
has_checksum(const RaftSearch *search, TupleTableSlot *row, uint32 wanted)
{
	uint32		checksum = 0;
	RaftIndex	skip_entry;

	slot_getallattrs(row);
	for (int i = 0; i < search->sent->n; i++)
	{
		const RaftDecodedColumn *column = &search->sent->of[i];

		if (!column->is_key)
			checksum = raft_value_checksum(checksum, column->codec, row->tts_values[column->index],
										   row->tts_isnull[column->index]);
	}
	return checksum == wanted ||
		((skip_entry = raft_skips_last_entry()) != 0 && skip_entry > raft_group_visible(raft_worker_group()));
}

/* Returns true if "wanted" has left the value of this column to its digest. */
static bool
is_in_digest(const RaftWanted *wanted, int index)
{
	return wanted->digest != NULL && wanted->unchanged[index];
}

/* Returns true if a stored row has the values that "wanted" has left to its digest, if any. */
static bool
has_digest(const RaftSearch *search, TupleTableSlot *row, const RaftWanted *wanted)
{
	RaftKeyDigest digest = {0};

	if (wanted->digest == NULL)
		return true;
	for (int i = 0; i < search->n_columns; i++)
	{
		const KeyColumn *column = &search->columns[i];

		if (is_in_digest(wanted, column->index))
			raft_key_digest_add(&digest, column->codec, row->tts_values[column->index], i);
	}
	return memcmp(digest.sha256, wanted->digest->sha256, sizeof(digest.sha256)) == 0;
}

/*
 * Returns true if a row of the table has the values of "wanted", a received update or deletion, in all
 * columns by which rows are found, and its checksum for the others.  Two nulls are considered equal.
 */
static bool
has_key(RaftSearch *search, TupleTableSlot *row, const RaftWanted *wanted)
{
	MemoryContext context = MemoryContextSwitchTo(search->row_context);
	bool		is_same = true;

	for (int i = 0; i < search->n_columns && is_same; i++)
	{
		int			index = search->columns[i].index;
		bool		is_null;
		Datum		value = slot_getattr(row, index + 1, &is_null);

		is_same = is_in_digest(wanted, index) ? !is_null : is_null == wanted->nulls[index] &&
			(is_null || raft_value_is_same(search->columns[i].codec, value, wanted->values[index]));
	}
	is_same = is_same && has_checksum(search, row, wanted->checksum) && !is_skipped(search, row) &&
		has_digest(search, row, wanted);
	MemoryContextSwitchTo(context);
	MemoryContextReset(search->row_context);
	return is_same;
}

/*
 * Hashes the key columns of a row.  With is_rough, computes a cheaper but weaker hash that reads
 * no TOAST data (see raft_value_hash()), by which a scan can reject most rows.
 */
static uint32
hash_key(RaftSearch *search, const Datum *values, const bool *nulls, bool is_rough)
{
	MemoryContext context = MemoryContextSwitchTo(search->row_context);
	uint32		hash = 0;

	for (int i = 0; i < search->n_columns; i++)
	{
		KeyColumn  *column = &search->columns[i];

		if (!nulls[column->index])
			hash += raft_key_hash(column->codec, values[column->index], i, is_rough);
	}
	MemoryContextSwitchTo(context);
	MemoryContextReset(search->row_context);
	return hash;
}

/* Returns what hash_key() returns for the row that "wanted" describes. */
static uint32
hash_wanted(RaftSearch *search, const RaftWanted *wanted, bool is_rough)
{
	uint32		hash = hash_key(search, wanted->values, wanted->nulls, is_rough);

	if (wanted->digest != NULL)
		hash += is_rough ? wanted->digest->rough_hash : wanted->digest->hash;
	return hash;
}

/* --- finding a row through the index --- */

/*
 * Puts the key values of "wanted", a received update or deletion, into the index scan keys, if
 * there is an index.  Returns false if the index cannot find the row, because a value is left to
 * the digest, or is null and a hash index contains no nulls.
 */
static bool
set_keys(RaftSearch *search, const RaftWanted *wanted)
{
	for (int i = 0; i < search->n_keys; i++)
	{
		int			index = search->index->rd_index->indkey.values[i] - 1;

		if (is_in_digest(wanted, index) ||
			(wanted->nulls[index] && search->index->rd_rel->relam == HASH_AM_OID))
			return false;
		search->keys[i].sk_flags = wanted->nulls[index] ? SK_ISNULL | SK_SEARCHNULL : 0;
		search->keys[i].sk_argument = wanted->values[index];
	}
	return true;
}

IndexScanDesc
raft_search_scan(RaftSearch *search, const RaftWanted *wanted)
{
	(void) set_keys(search, wanted);
	index_rescan(search->index_scan, search->keys, search->n_keys, NULL, 0);
	return search->index_scan;
}

/*
 * Tries the tuple that follows the last found row in its page.  Returns true, with the tuple in
 * "found", if it has the wanted key.  This often saves an index scan: the leader sends rows in the
 * order of its heap, and our heap often has the same order.
 *
 * The first row of each page still comes from the index, whose scan prunes the page.  We also
 * return false, so that the index is used, if the key can contain OIDs of roles or databases:
 * among rows for dropped roles, which compare as equal, we must prefer the one with the leader's
 * OID, since that OID may be sent again.
 */
static bool
find_neighbor(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *found)
{
	ItemPointerData tid = search->last;

	if (!ItemPointerIsValid(&tid) || search->has_oid_aliases)
		return false;
	ItemPointerSetOffsetNumber(&tid, OffsetNumberNext(ItemPointerGetOffsetNumber(&tid)));
	return table_tuple_fetch_row_version(search->table, &tid, SnapshotSelf, found) &&
		has_key(search, found, wanted);
}

/*
 * Records that the index does not have the row that set_keys() has described.  Its key is kept if
 * the index is unique, and the current user may read it (BuildIndexValueDescription()).
 */
static void
note_missed(RaftSearch *search)
{
	MemoryContext context = MemoryContextSwitchTo(search->postponed_context);
	Datum		values[INDEX_MAX_KEYS];
	bool		nulls[INDEX_MAX_KEYS];

	for (int i = 0; i < search->n_keys; i++)
	{
		values[i] = search->keys[i].sk_argument;
		nulls[i] = (search->keys[i].sk_flags & SK_ISNULL) != 0;
	}
	if (has_unique_index(search))
		search->missed_key = BuildIndexValueDescription(search->index, values, nulls);
	search->has_missed = true;
	MemoryContextSwitchTo(context);
}

/* The versions of hot rows that we have found last, and have probably updated since. */
static struct
{
	Oid			table;
	ItemPointerData tid;
}			hot_rows[HOT_ROWS];

/*
 * Looks for the wanted row among the successors of the versions in hot_rows.  These TIDs can be outdated
 * in any way, but has_key() checks whatever they lead to.
 */
static bool
find_hot_row(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *found)
{
	for (int i = 0; i < HOT_ROWS; i++)
	{
		HeapTuple	old = hot_rows[i].table != RelationGetRelid(search->table) ? NULL :
			raft_table_fetch(search->table, hot_rows[i].tid, SnapshotAny);
		ItemPointerData tid;

		if (old == NULL)
			continue;
		tid = old->t_data->t_ctid;
		heap_freetuple(old);
		if (raft_has_block(search->table, ItemPointerGetBlockNumberNoCheck(&tid)) &&
			table_tuple_fetch_row_version(search->table, &tid, SnapshotSelf, found) &&
			has_key(search, found, wanted))
		{
			hot_rows[i].tid = tid;
			return true;
		}
	}
	return false;
}

/* Remembers the row version that we have found, in place of the hot row that was added first. */
static void
add_hot_row(RaftSearch *search, const TupleTableSlot *found)
{
	static int	next = 0;

	hot_rows[next].table = RelationGetRelid(search->table);
	hot_rows[next].tid = found->tts_tid;
	next = (next + 1) % HOT_ROWS;
}

/*
 * Searches the index for the wanted row, and returns true if it is found.
 *
 * Gives up when the non-matching rows that the index has returned since raft_search_restart() have
 * cost as much as a scan of the table.  Dead rows count too, since we may have deleted many rows
 * with equal keys.
 *
 * If the key is unique, all other entries for it are old versions of the row.  An old MVCC snapshot can
 * keep any number of them, which a standby would never read.  A B-tree orders equal keys by their TIDs,
 * so we scan backward, and usually meet the newest version first.  But if VACUUM has made room on earlier
 * pages, we need find_hot_row().
 */
static bool
find_by_index(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *found)
{
	ScanDirection direction = has_unique_index(search) ? BackwardScanDirection : ForwardScanDirection;
	int64		n_missed = 0;
	bool		is_hot = false;

	index_rescan(search->index_scan, search->keys, search->n_keys, NULL, 0);
	while (index_getnext_tid(search->index_scan, direction) != NULL)
	{
		if (index_fetch_heap(search->index_scan, found) && has_key(search, found, wanted))
		{
			if (is_hot)
				add_hot_row(search, found);
			return true;
		}
		if (!is_hot && has_unique_index(search) && raft_reaches(++n_missed, HOT_VERSIONS))
		{
			is_hot = true;
			if (find_hot_row(search, wanted, found))
				return true;
		}
		if (++search->wasted % RAFT_CANDIDATES_PER_PAGE == 0)
			count_page(search);
		if (raft_crosses(WASTE_STEP, search->wasted % raft_threshold(WASTE_STEP) == 0) &&
			raft_crosses(RAFT_CANDIDATES_PER_PAGE,
						 search->wasted / raft_threshold(RAFT_CANDIDATES_PER_PAGE) >
						 RelationGetNumberOfBlocks(search->table)))
		{
			search->is_exhausted = true;
			return false;
		}
		CHECK_FOR_INTERRUPTS();
	}
	if (!search->has_oid_aliases && !search->has_missed)
		note_missed(search);
	return false;
}

/* --- finding a row by continuing a sequential scan --- */

/*
 * Continues the sequential scan until a row has the wanted key.  Returns false at the table's end.
 * We compare hashes first, so that the wanted values are not taken apart again for each row.
 */
static bool
walk_further(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *row)
{
	uint32		rough_hash = hash_wanted(search, wanted, true);
	uint32		hash = hash_wanted(search, wanted, false);

	while (next_row(search, row))
	{
		slot_getallattrs(row);
		if (hash_key(search, row->tts_values, row->tts_isnull, true) == rough_hash &&
			hash_key(search, row->tts_values, row->tts_isnull, false) == hash &&
			has_key(search, row, wanted))
			return true;
	}
	return false;
}

/*
 * Searches for the wanted row by continuing the sequential scan from the last found row.  If the
 * scan reaches the table's end, returns false: this row, and all further ones
 * until raft_search_restart(), are left to one later scan by raft_search_next().
 */
static bool
find_by_walk(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *found)
{
	if (search->table_scan == NULL)
		begin_table_scan(search);
	if (next_row(search, found) &&
		(has_key(search, found, wanted) || walk_further(search, wanted, found)))
		return true;
	end_table_scan(search, found);
	search->is_exhausted = true;
	return false;
}

/* --- finding the rows of all postponed changes in one scan --- */

/*
 * Keeps a copy of an update or deletion, so that raft_search_next() can find its row later, in one
 * scan of the table for all such changes.
 */
static void
postpone_change(RaftSearch *search, const RaftWanted *wanted)
{
	if (search->postponed == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(search->postponed_context);

		search->postponed = raft_postponed_create(RelationGetDescr(search->table));
		MemoryContextSwitchTo(context);
	}
	raft_postponed_add(search->postponed, wanted,
					   hash_wanted(search, wanted, false),
					   hash_wanted(search, wanted, true));
}

bool
raft_search_find(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *found)
{
	bool		is_found = false;

	search->n_pages = 0;
	if (!search->is_exhausted && set_keys(search, wanted))
	{
		/*
		 * Scans allocate memory on first use.  Switch to the search's context, since that memory
		 * must outlive the caller's per-row context.
		 */
		MemoryContext context = MemoryContextSwitchTo(search->context);

		if (search->index == NULL)
			is_found = find_by_walk(search, wanted, found);
		else
			is_found = find_neighbor(search, wanted, found) || find_by_index(search, wanted, found);
		if (is_found)
			search->last = found->tts_tid;
		MemoryContextSwitchTo(context);
	}
	if (!is_found)
		postpone_change(search, wanted);
	return is_found;
}

int64
raft_search_postponed(const RaftSearch *search)
{
	return search->postponed == NULL ? 0 : raft_postponed_count(search->postponed);
}

bool
raft_search_is_full(const RaftSearch *search)
{
	return raft_reaches(raft_search_postponed(search), MAX_POSTPONED);
}

/*
 * Callback for raft_postponed_take(): returns true if a postponed change has the key of the scan's
 * current row.  "arg" is the RaftSearch.
 */
static bool
is_candidate(const RaftWanted *wanted, void *arg)
{
	RaftSearch *search = arg;

	return has_key(search, search->candidate, wanted);
}

/*
 * Looks among the changes whose rows are still to be found (search->postponed) for one with the
 * key of this stored row.  Removes and returns that change; returns NULL if there is none.
 */
static const RaftWanted *
take_wanted(RaftSearch *search, TupleTableSlot *row)
{
	slot_getallattrs(row);
	if (!raft_postponed_may_have(search->postponed,
								 hash_key(search, row->tts_values, row->tts_isnull, true)))
		return NULL;
	search->candidate = row;
	return raft_postponed_take(search->postponed,
							   hash_key(search, row->tts_values, row->tts_isnull, false),
							   is_candidate, search);
}

/* Has the maintenance worker rebuild the index, which has missed a row that the table has. */
static void
request_rebuild(Relation index)
{
	if (raft_task_exists(RAFT_TASK_REINDEX, RelationGetRelid(index), false))
		return;
	raft_task_add(RAFT_TASK_REINDEX, RelationGetRelid(index), NULL);
	ereport(WARNING,
			(errcode(ERRCODE_INDEX_CORRUPTED),
			 errmsg("index \"%s\" does not find a row on this node, and will be rebuilt",
					RelationGetRelationName(index)),
			 errhint("If a collation library has changed, run REINDEX on the leader.")));
}

const RaftWanted *
raft_search_next(RaftSearch *search, TupleTableSlot *found)
{
	MemoryContext context = MemoryContextSwitchTo(search->postponed_context);
	const RaftWanted *wanted = NULL;

	search->n_pages = 0;
	if (search->table_scan == NULL)
		begin_table_scan(search);
	while (wanted == NULL && raft_search_postponed(search) > 0 && next_row(search, found))
		wanted = take_wanted(search, found);
	MemoryContextSwitchTo(context);
	if (wanted != NULL)
		return wanted;
	end_table_scan(search, found);
	if (raft_search_postponed(search) == 0)
	{
		if (search->has_missed)
			request_rebuild(search->index);
		search->has_missed = false;
		search->missed_key = NULL;
		search->postponed = NULL;
		MemoryContextReset(search->postponed_context);
	}
	return NULL;
}

/* --- rows with the same key and the same checksum --- */

/*
 * Returns true if another row may have this row's key and checksum, and yet other values.  Looking
 * for it would slow down most updates, so we do that only if the index is known to have duplicates.
 */
static bool
may_have_twin(RaftSearch *search, TupleTableSlot *row)
{
	for (int i = 0; !search->knows_duplicates && i < search->sent->n; i++)
	{
		const RaftDecodedColumn *column = &search->sent->of[i];

		if (column->is_key || row->tts_isnull[column->index] ||
			!raft_value_is_abridged(column->codec, row->tts_values[column->index]))
			continue;
		search->knows_duplicates = true;
		search->has_duplicates = has_unique_index(search) &&
			raft_task_exists(RAFT_TASK_REINDEX, RelationGetRelid(search->index), true);
	}
	return search->has_duplicates;
}

/* Returns the positions of the columns in which two rows with the same checksum differ. */
static Bitmapset *
differing_columns(const RaftSearch *search, const TupleTableSlot *a, const TupleTableSlot *b)
{
	Bitmapset  *columns = NULL;

	for (int i = 0; i < search->sent->n; i++)
	{
		int			at = search->sent->of[i].index;

		if (!a->tts_isnull[at] && !b->tts_isnull[at] &&
			!raft_value_is_same(search->sent->of[i].codec, a->tts_values[at], b->tts_values[at]))
			columns = bms_add_member(columns, at);
	}
	return columns;
}

/* Removes a row from search->twins, and returns true if it was there. */
static bool
forget_twin(RaftSearch *search, ItemPointer tid)
{
	foreach_ptr(ItemPointerData, twin, search->twins)
	{
		if (!ItemPointerEquals(twin, tid))
			continue;
		search->twins = list_delete_ptr(search->twins, twin);
		return true;
	}
	return false;
}

bool
raft_search_note_change(RaftSearch *search, const RaftWanted *wanted, TupleTableSlot *found)
{
	MemoryContext context;
	TupleTableSlot *other;
	bool		is_twin;
	int			at = -1;

	if (!may_have_twin(search, found))
		return true;
	context = MemoryContextSwitchTo(search->context);
	other = table_slot_create(search->table, NULL);
	is_twin = forget_twin(search, &found->tts_tid);
	for (IndexScanDesc scan = raft_search_scan(search, wanted);
		 index_getnext_slot(scan, ForwardScanDirection, other);)
	{
		Bitmapset  *columns;

		if (ItemPointerEquals(&other->tts_tid, &found->tts_tid) || !has_key(search, other, wanted) ||
			(columns = differing_columns(search, found, other)) == NULL)
			continue;
		is_twin = true;
		(void) forget_twin(search, &other->tts_tid);
		search->twins = lappend(search->twins, memcpy(palloc(sizeof(ItemPointerData)),
													  &other->tts_tid, sizeof(ItemPointerData)));
		search->twin_columns = bms_join(search->twin_columns, columns);
	}
	ExecDropSingleTupleTableSlot(other);
	MemoryContextSwitchTo(context);

	/* Which twin gets which change does not matter if nothing remains in which they differ. */
	while (is_twin && wanted->operation != RAFT_ROW_DELETED &&
		   (at = bms_next_member(search->twin_columns, at)) >= 0)
	{
		if (wanted->operation != RAFT_ROW_UPDATED || wanted->unchanged[at])
			return false;
	}
	return true;
}

bool
raft_search_has_twins(const RaftSearch *search)
{
	return search->twins != NIL;
}
