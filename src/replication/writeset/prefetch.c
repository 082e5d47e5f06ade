/*-------------------------------------------------------------------------
 *
 * prefetch.c
 *	  Tells the kernel which blocks the next rows of the log will need.
 *
 * The leader's sessions wait for the disk concurrently, but the applier would wait for one block at a time.
 * So it decodes a window of rows ahead, also those of later entries, and calls PrefetchBuffer() for them.
 * Unlike a WAL record, a row does not name its blocks: each is known only when another has been read.  An
 * update or deletion therefore takes three steps:
 *
 *	1	Prefetch the leaf of the index that will find the row.
 *	2	Read that leaf, and prefetch the heap page.
 *	3	Read the old row.  Unless the update can be HOT, prefetch the new version's leaf in every
 *		B-tree.  TOAST values that will be deleted take steps 1 and 2 in their own table.
 *
 * An insertion needs only the leaves.  All rows of the window take one step before any takes the
 * next, so that their reads overlap.
 *
 * All this is only a hint, and may be wrong: the earlier rows of the window have not been applied.
 * So it calls no user's function, waits for no lock on a table or index, and runs in a
 * subtransaction whose errors are ignored.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <sys/resource.h>

#include "access/detoast.h"
#include "access/nbtree.h"
#include "access/relation.h"
#include "access/tableam.h"
#include "catalog/index.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "replication/index_workers/index_workers.h"
#include "replication/indexes/build.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/writeset/prefetch.h"
#include "replication/writeset/search.h"
#include "replication/writeset/segments.h"
#include "server/group/group.h"
#include "server/log/log.h"
#include "storage/lmgr.h"
#include "util/catch_errors.h"
#include "util/privileges.h"
#include "util/threshold.h"

/*
 * A window ends after this many rows, or when it uses this much memory.  The pages that steps 2
 * and 3 read should still be in shared buffers when their rows are applied.
 */
#define WINDOW_ROWS		192
#define WINDOW_MEMORY	(4 * 1024 * 1024)

/* Prefetching for this many rows takes about as long as one read from a fast disk. */
#define ROWS_PER_READ	32

/* While we do not prefetch, we decide again after this many rows. */
#define SAMPLE_ROWS		64

/* The most index entries of one key whose heap pages are prefetched. */
#define MAX_CANDIDATES	16

/* A table that has rows in the window. */
typedef struct Table
{
	Relation	heap;
	ResultRelInfo btrees;		/* has only the indexes for which we prefetch */
	Bitmapset  *indexed;		/* the columns whose change prevents a HOT update */
	const RaftDecodedColumns *columns;
	TupleTableSlot *old_slot;
	TupleTableSlot *new_slot;
	List	   *rows;			/* RaftWanted, as in the write sets */
	int			step;			/* the step that these rows take or have taken; at first 0 */
} Table;

/* The rows for which we prefetch together. */
typedef struct Window
{
	RaftDecoder decoder;		/* begins as a copy of the applier's decoder */
	Oid			first_table;	/* the table of the first row */
	EState	   *estate;			/* its memory context holds everything of the window */
	List	   *tables;
	List	   *relations;		/* all that we have opened and locked */
	int			n_rows;
} Window;

/* The arguments of raft_prefetch_continue_at(). */
static RaftIndex next_index = 0;
static Size next_offset = 0;

/* --- tables --- */

/* Opens a relation until the window ends.  Raises an ERROR instead of waiting for its lock. */
static Relation
open_relation(Window *window, Oid oid)
{
	if (!ConditionalLockRelationOid(oid, AccessShareLock))
		elog(ERROR, "relation %u is locked", oid);
	window->relations = lappend(window->relations, relation_open(oid, NoLock));
	return llast(window->relations);
}

/*
 * Returns the window's Table for an OID, and opens it if necessary.  An index must be ready as well
 * as valid, since provide_replica_identity() marks one as valid while it is empty.
 */
static Table *
get_table(Window *window, Oid oid)
{
	Table	   *table;
	List	   *indexes;

	foreach_ptr(Table, known, window->tables)
	{
		if (RelationGetRelid(known->heap) == oid)
			return known;
	}
	table = palloc0(sizeof(Table));
	table->heap = table->btrees.ri_RelationDesc = open_relation(window, oid);
	table->old_slot = table_slot_create(table->heap, &window->estate->es_tupleTable);
	table->new_slot = table_slot_create(table->heap, &window->estate->es_tupleTable);
	indexes = RelationGetIndexList(table->heap);
	table->btrees.ri_IndexRelationDescs = palloc(list_length(indexes) * sizeof(Relation));
	table->btrees.ri_IndexRelationInfo = palloc0(list_length(indexes) * sizeof(IndexInfo *));
	foreach_oid(index_oid, indexes)
	{
		Relation	index = open_relation(window, index_oid);

		if (index->rd_rel->relkind == RELKIND_INDEX && index->rd_rel->relam == BTREE_AM_OID &&
			index->rd_index->indisvalid && index->rd_index->indisready &&
			!(raft_index_may_fail(index) && raft_index_calls_functions(index_oid, NULL)))
			table->btrees.ri_IndexRelationDescs[table->btrees.ri_NumIndices++] = index;
	}
	table->indexed = RelationGetIndexAttrBitmap(table->heap, INDEX_ATTR_BITMAP_HOT_BLOCKING);
	window->tables = lappend(window->tables, table);
	return table;
}

/* Adds a row to the table, and returns it for the caller to fill in.  At first it is a deletion. */
static RaftWanted *
add_row(Table *table)
{
	int			n = RelationGetNumberOfAttributes(table->heap);
	RaftWanted *row = palloc(sizeof(RaftWanted));

	*row = (RaftWanted) {RAFT_ROW_DELETED, palloc(n * sizeof(Datum)), palloc0(n),.unchanged = palloc(n)};
	table->rows = lappend(table->rows, row);
	return row;
}

/* --- filling the window --- */

static bool
has_room(const Window *window)
{
	return !raft_reaches(window->n_rows, WINDOW_ROWS) &&
		!raft_reaches(MemoryContextMemAllocated(window->estate->es_query_cxt, false), WINDOW_MEMORY);
}

/*
 * Adds the rest of the decoder's segment to the window.  "table" is that of the next row, or NULL
 * before a table header.  Returns false if the window ends here: it is full, or a table is emptied.
 */
static bool
add_segment(Window *window, Table *table)
{
	RaftDecoder *decoder = &window->decoder;
	RaftDecodedTable header;

	while (has_room(window) || raft_decode_is_next(decoder, RAFT_ROW_SUCCESSOR))
	{
		if (table != NULL && raft_decode_has_row(decoder))
		{
			RaftWanted *row = add_row(table);

			table->columns = decoder->columns;
			raft_decode_row(decoder, &row->operation, row->values, row->nulls, row->unchanged);
			window->n_rows += row->operation != RAFT_ROW_SUCCESSOR;
		}
		else if (raft_decode_continuation(decoder) || !raft_decode_table(decoder, &header))
			return true;
		else if (header.is_emptied)
			break;
		else if ((table = get_table(window, header.oid))->columns == NULL ||
				 !raft_decode_same_columns(decoder, table->columns))
			table->columns = raft_decode_columns(decoder, table->heap);
	}
	return false;
}

/*
 * Adds the rows that follow the current segment in the log, up to the first entry or segment that could
 * alter a table.  We read the log rather than the applier's batch, which has only one entry with wal_level
 * = logical.  The reader is kept because it remembers where in the log's pages we have stopped.
 */
static void
add_entries(Window *window)
{
	static RaftLogReader *reader = NULL;
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	Size		offset = next_offset;
	RaftEntry	entry;
	RaftSegment segment;

	MemoryContextSwitchTo(TopMemoryContext);
	reader = reader != NULL ? reader : raft_log_reader_create(group->log, group->log_file);
	MemoryContextSwitchTo(window->estate->es_query_cxt);
	for (RaftIndex i = next_index; i <= raft_group_ready(group); i++, offset = 0)
	{
		if (!has_room(window) || !raft_log_read_entry(reader, i, makeStringInfo(), &entry) ||
			!raft_is_transaction(entry.kind))
			return;
		while (raft_segment_next((const char *) entry.data, entry.size, &offset, &segment))
		{
			if (raft_segment_leaves_tables(segment.type))
				continue;
			if (segment.type != RAFT_SEGMENT_WRITESET)
				return;
			raft_decode_begin(&window->decoder, segment.data, segment.size);
			if (!add_segment(window, NULL))
				return;
		}
	}
}

/* --- blocks --- */

/*
 * Prefetches a block.  If it is in shared buffers, PrefetchBuffer() does nothing, although it may
 * be the next to be evicted.  We then pin it for a moment, which raises its usage count.
 */
static void
prefetch_block(Relation relation, BlockNumber block)
{
	if (BufferIsValid(PrefetchBuffer(relation, MAIN_FORKNUM, block).recent_buffer))
		ReleaseBuffer(ReadBuffer(relation, block));
}

/* Returns the child of an inner page under which the key belongs. */
static BlockNumber
find_child(Relation index, BTScanInsert key, Page page)
{
	OffsetNumber low = P_FIRSTDATAKEY(BTPageGetOpaque(page));
	OffsetNumber high = PageGetMaxOffsetNumber(page);

	while (low < high)
	{
		OffsetNumber middle = (low + high + 1) / 2;

		if (_bt_compare(index, key, page, middle) > 0)
			low = middle;
		else
			high = middle - 1;
	}
	return BTreeTupleGetDownLink((IndexTuple) PageGetItem(page, PageGetItemId(page, low)));
}

/*
 * Prefetches the leaf for these values of the first n_keys columns of a B-tree.  Among equal keys
 * it is the leaf for "tid", or the first one if that is NULL.
 *
 * _bt_search() would read the leaf, so we descend ourselves, with the functions that amcheck uses
 * too.  A concurrent split only makes the hint wrong.  The level must fall at each page, so that a
 * damaged index cannot lead us in a circle.
 */
static void
prefetch_leaf(Relation index, int n_keys, const Datum *values, const bool *nulls, ItemPointer tid)
{
	BTScanInsert key = _bt_mkscankey(index, NULL);	/* all columns are null */
	Buffer		buffer = raft_btree_root(index);

	key->keysz = n_keys;
	key->scantid = tid;
	for (int i = 0; i < n_keys; i++)
	{
		key->scankeys[i].sk_argument = values[i];
		key->scankeys[i].sk_flags &= nulls[i] ? ~0 : ~SK_ISNULL;
	}
	for (uint32 level = PG_UINT32_MAX; BufferIsValid(buffer);)
	{
		BTPageOpaque opaque = BTPageGetOpaque(BufferGetPage(buffer));
		BlockNumber child = P_IGNORE(opaque) || P_ISLEAF(opaque) || opaque->btpo_level >= level ?
			InvalidBlockNumber : find_child(index, key, BufferGetPage(buffer));

		level = BlockNumberIsValid(child) ? opaque->btpo_level : 0;
		_bt_relbuf(index, buffer);
		if (level == 1)
			prefetch_block(index, child);
		buffer = level > 1 ? _bt_getbuf(index, child, BT_READ) : InvalidBuffer;
	}
}

/*
 * Prefetches the leaves that will get the index entries of a new row version, which is expected in
 * this heap block.  Its unchanged values are those of "old".  Like ExecInsertIndexTuples(), this
 * evaluates an index's expressions only if its predicate holds.
 */
static void
prefetch_leaves(EState *estate, Table *table, RaftWanted *old, RaftWanted *new, BlockNumber block)
{
	TupleTableSlot *slot = ExecClearTuple(table->new_slot);
	Datum		values[INDEX_MAX_KEYS];
	bool		nulls[INDEX_MAX_KEYS];

	for (int i = 0; i < table->columns->natts; i++)
	{
		slot->tts_values[i] = (new->unchanged[i] ? old : new)->values[i];
		slot->tts_isnull[i] = (new->unchanged[i] ? old : new)->nulls[i];
	}
	ItemPointerSet(&slot->tts_tid, block, MaxOffsetNumber);
	GetPerTupleExprContext(estate)->ecxt_scantuple = ExecStoreVirtualTuple(slot);
	for (int i = 0; i < table->btrees.ri_NumIndices; i++)
	{
		Relation	index = table->btrees.ri_IndexRelationDescs[i];
		IndexInfo  *info = table->btrees.ri_IndexRelationInfo[i];

		if (info == NULL)
			info = table->btrees.ri_IndexRelationInfo[i] = raft_index_info(index);
		if (info->ii_PredicateState == NULL && info->ii_Predicate != NIL)
			info->ii_PredicateState = ExecPrepareQual(info->ii_Predicate, estate);
		if (!ExecQualAndReset(info->ii_PredicateState, GetPerTupleExprContext(estate)))
			continue;
		FormIndexDatum(info, slot, estate, values, nulls);
		prefetch_leaf(index, info->ii_NumIndexKeyAttrs, values, nulls, &slot->tts_tid);
	}
}

/* --- the steps --- */

/*
 * Locks the TOAST table of a stored value, which an index's expression may read.  If the value will
 * be deleted, adds the deletion of its chunks to the window.  Their key is the first column.
 */
static void
add_toast(Window *window, Datum value, bool is_deleted)
{
	static RaftDecodedColumn chunk_id = {.index = 0,.is_key = true};
	static const RaftDecodedColumns columns = {.n = 1,.of = &chunk_id};
	struct varatt_external pointer;
	Table	   *toast;

	VARATT_EXTERNAL_GET_POINTER(pointer, DatumGetPointer(value));
	toast = get_table(window, pointer.va_toastrelid);
	toast->columns = &columns;
	chunk_id.codec = raft_codec_make(OIDOID);
	if (is_deleted)
		add_row(toast)->values[0] = ObjectIdGetDatum(pointer.va_valueid);
}

/*
 * Takes step 3 for the row in table->old_slot.  "new" is NULL for a deletion.  We assume that the
 * new version has the size of the old one, and goes to the table's end if its page is full.
 */
static void
use_old_row(Window *window, Table *table, RaftWanted *new)
{
	TupleTableSlot *old = table->old_slot;
	RaftWanted	stored = {.values = old->tts_values,.nulls = old->tts_isnull};
	Buffer		buffer = ((BufferHeapTupleTableSlot *) old)->buffer;

	/* No lock is needed for a guess, as in heap_page_prune_opt(). */
	bool		fits = PageGetFreeSpace(BufferGetPage(buffer)) >=
		MAXALIGN(ExecFetchSlotHeapTuple(old, false, NULL)->t_len);
	bool		is_hot = fits;

	slot_getallattrs(old);
	for (int i = 0; i < table->columns->natts; i++)
	{
		bool		is_kept = new != NULL && new->unchanged[i];

		is_hot &= is_kept ||
			!bms_is_member(i + 1 - FirstLowInvalidHeapAttributeNumber, table->indexed);
		if (!old->tts_isnull[i] && TupleDescAttr(old->tts_tupleDescriptor, i)->attlen == -1 &&
			VARATT_IS_EXTERNAL_ONDISK(DatumGetPointer(old->tts_values[i])))
			add_toast(window, old->tts_values[i], !is_kept);
	}
	if (new != NULL && !is_hot)
		prefetch_leaves(window->estate, table, &stored, new,
						fits ? BufferGetBlockNumber(buffer) : MaxBlockNumber);
	ExecClearTuple(old);
}

/* Takes the table's current step for the stored row that "scan" is ready to search for. */
static void
step_to_old_row(Window *window, Table *table, IndexScanDesc scan, RaftWanted *new)
{
	Datum		values[INDEX_MAX_KEYS];
	bool		nulls[INDEX_MAX_KEYS];

	if (table->step == 1)
	{
		for (int i = 0; i < scan->numberOfKeys; i++)
		{
			values[i] = scan->keyData[i].sk_argument;
			nulls[i] = (scan->keyData[i].sk_flags & SK_ISNULL) != 0;
		}
		prefetch_leaf(scan->indexRelation, scan->numberOfKeys, values, nulls, NULL);
		return;
	}
	for (int i = 0;
		 !raft_reaches(i, MAX_CANDIDATES) && index_getnext_tid(scan, ForwardScanDirection); i++)
	{
		if (table->step == 2)
			prefetch_block(table->heap, ItemPointerGetBlockNumber(&scan->xs_heaptid));
		else if (TTS_IS_BUFFERTUPLE(table->old_slot) && index_fetch_heap(scan, table->old_slot))
			use_old_row(window, table, new);
	}
}

/*
 * Takes the table's next step, if any, for each of its rows, as the table's owner.  Leaves no
 * buffer pinned, since a window may have hundreds of partitions.
 *
 * The successor of a deleted row is an insertion.  Step 3 is left out if it could only find the
 * leaf of step 1 again.
 */
static void
take_step(Window *window, Table *table)
{
	RaftSearch *search;
	RaftSelf	self;

	if (table->rows == NIL || ++table->step > 3)
		return;
	search = raft_search_begin(&table->btrees, table->columns);
	raft_become_user(table->heap->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, &self);
	for (int i = 0, n = list_length(table->rows); i < n; i++)
	{
		RaftWanted *row = list_nth(table->rows, i);
		RaftWanted *new = row->operation == RAFT_ROW_DELETED ? NULL : row;
		bool		is_update = row->operation == RAFT_ROW_UPDATED ||
			row->operation == RAFT_ROW_REPLACED;

		if (i + 1 < n &&
			((RaftWanted *) list_nth(table->rows, i + 1))->operation == RAFT_ROW_SUCCESSOR)
			new = list_nth(table->rows, ++i);
		if (table->step == 1 && new != NULL && !is_update)
			prefetch_leaves(window->estate, table, row, new, MaxBlockNumber);
		if ((is_update || new != row) && OidIsValid(raft_search_index(search)) &&
			(table->step < 3 || OidIsValid(table->heap->rd_rel->reltoastrelid) ||
			 (is_update && (new != row || table->btrees.ri_NumIndices > 1))))
			step_to_old_row(window, table, raft_search_scan(search, row), is_update ? new : NULL);
	}
	raft_become_self(&self);
	raft_search_end(search);
}

/* Fills the Window "arg", and takes all steps for its rows.  Runs in a subtransaction. */
static void
prefetch_window(void *arg)
{
	Window	   *window = arg;

	window->estate = CreateExecutorState();
	MemoryContextSwitchTo(window->estate->es_query_cxt);
	if (add_segment(window, get_table(window, window->first_table)) && next_index != 0)
		add_entries(window);

	/* Round 3 appends the TOAST tables, and takes their step 1.  Round 4 is for their step 2. */
	for (int round = 1; round <= 4; round++)
		foreach_ptr(Table, table, window->tables)
			take_step(window, table);
	ExecResetTupleTable(window->estate->es_tupleTable, false);
	foreach_ptr(RelationData, relation, window->relations)
		relation_close(relation, AccessShareLock);
	MemoryContextSwitchTo(CurTransactionContext);
	FreeExecutorState(window->estate);
}

/* --- the interface --- */

/*
 * Returns true if prefetching would have paid for the n_rows rows since the last call, judging by how much
 * we and our index workers have read from a device, including by prefetching.  On cached data, prefetching
 * only costs time, and PostgreSQL's own counters cannot tell the disk from the kernel's cache.
 */
static bool
reads_from_disk(int n_rows)
{
	static struct rusage usage;
	long		before = usage.ru_inblock;	/* in units of 512 bytes */

	(void) getrusage(RUSAGE_SELF, &usage);
	return raft_crosses(ROWS_PER_READ, (usage.ru_inblock - before + raft_index_workers_take_reads()) / (BLCKSZ / 512) >
						n_rows / raft_threshold(ROWS_PER_READ));
}

void
raft_prefetch_continue_at(RaftIndex index, Size offset)
{
	next_index = index;
	next_offset = offset;
}

void
raft_prefetch(const RaftDecoder *decoder, Oid table)
{
	static int	n_covered = 0;	/* the number of rows for which we have last decided */
	static int	n_applied = 0;	/* how many of them precede this row */
	Window		window;
	ErrorData  *error = NULL;

	if (!raft_decode_has_row(decoder) || ++n_applied < n_covered)
		return;
	window = (Window) {.decoder = *decoder,.first_table = table};
	if (raft_prefetch_mode == RAFT_PREFETCH_ON ||
		(raft_prefetch_mode == RAFT_PREFETCH_AUTO && reads_from_disk(n_covered)))
		error = raft_call_in_subtransaction(prefetch_window, &window);

	/* After an error, skip all rows that may have caused it, so that it does not occur again. */
	n_covered = error != NULL ? WINDOW_ROWS :
		raft_crosses(SAMPLE_ROWS, window.n_rows == 0) ? raft_threshold(SAMPLE_ROWS) : window.n_rows;
	n_applied = 0;
	if (error != NULL && error->sqlerrcode == ERRCODE_QUERY_CANCELED)
		ReThrowError(error);
	if (error != NULL)
		elog(DEBUG1, "could not prefetch: %s", error->message);
}
