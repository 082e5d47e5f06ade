/*-------------------------------------------------------------------------
 *
 * index_entries.c
 *	  Compares an index of any access method with its table, in both directions.
 *
 * An access method's ambulkdelete shows VACUUM's callback the TID of every entry, so a callback
 * that deletes nothing can list them.  table_index_build_scan() says which entries the live rows
 * need: it applies the index's predicate, and gives each row the TID of its HOT chain's root.  A
 * dead row may have entries or not, but their line pointers must still be there.
 *
 * The list has no keys, so rows are also searched by their keys.  That is the only check of a BRIN
 * index, which has no TIDs.
 *
 * Others may write the table meanwhile.  Only VACUUM is kept away, since it frees line pointers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/gin_private.h"
#include "access/heapam.h"
#include "access/transam.h"
#include "catalog/index.h"
#include "catalog/pg_am.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(index_faults);

/* In a larger table, only about so many rows are searched, since a search may read all entries. */
#define MAX_SEARCHES	2000

/* An entry is surplus only if so many lists in a row have it. */
#define MAX_LISTS		5

/* What is known about one heap TID. */
typedef struct Slot
{
	ItemPointerData tid;		/* the hash key */
	int			listed;			/* entries that the last list has */
	int			needed;			/* entries that its live row needs; 0 if there is none */
	int			times_surplus;	/* number of lists that had more than that */
} Slot;

typedef enum Fault
{
	FAULT_MISSING,
	FAULT_DANGLING,
	FAULT_SURPLUS,
	FAULT_NOT_FOUND,
	N_FAULTS
} Fault;

static const char *const fault_names[N_FAULTS] = {
	"rows without their entries", "entries without a row", "rows with surplus entries",
	"rows that are not found by their keys"
};

typedef struct Check
{
	Relation	table;
	Relation	index;
	Snapshot	snapshot;
	HTAB	   *slots;
	GinState	gin;
	MemoryContext row_context;
	Oid			equality;		/* operator for the first column; InvalidOid = do not search */
	int64		n_rows;
	int64		search_interval;
	int			n_faults[N_FAULTS];
	ItemPointerData examples[N_FAULTS];
} Check;

/* Counts a fault, and keeps the first TID of each kind. */
static void
report(Check *check, Fault fault, const ItemPointerData *tid)
{
	if (check->n_faults[fault]++ == 0)
		check->examples[fault] = *tid;
}

/* Returns the slot of a TID, which is created if necessary. */
static Slot *
slot_of(Check *check, ItemPointer tid)
{
	bool		found;
	Slot	   *slot = hash_search(check->slots, tid, HASH_ENTER, &found);

	if (!found)
		slot->listed = slot->needed = slot->times_surplus = 0;
	return slot;
}

/* --- the index's side --- */

/* Counts an entry, and keeps it.  This is an IndexBulkDeleteCallback. */
static bool
count_entry(ItemPointer tid, void *check)
{
	slot_of(check, tid)->listed++;
	return false;
}

/* Adds all entries to Slot.listed.  ginbulkdelete() first moves the pending list into the tree. */
static void
list_entries(Check *check)
{
	IndexVacuumInfo info = {.index = check->index,.estimated_count = true,.message_level = DEBUG2};

#if PG_VERSION_NUM >= 160000
	info.heaprel = check->table;
#endif
	(void) index_bulk_delete(&info, NULL, count_entry, check);
}

/*
 * Lists the entries again, without following SP-GiST's redirects, which would repeat entries.
 * vacuumLeafPage() follows those that are not older than the active snapshot's xmin.
 */
static void
list_entries_again(Check *check)
{
	PushCopiedSnapshot(check->snapshot);
	GetActiveSnapshot()->xmin = ReadNextTransactionId();
	list_entries(check);
	GetActiveSnapshot()->xmin = check->snapshot->xmin;
	PopActiveSnapshot();
}

/* Returns true if a bitmap scan for this key returns the TID, or its whole page. */
static bool
is_found(Check *check, Datum key, ItemPointer tid)
{
	Relation	index = check->index;
	Oid			function = get_opcode(check->equality);
	TIDBitmap  *found = tbm_create(1024 * 1024, NULL);
	TIDBitmap  *wanted = tbm_create(1024 * 1024, NULL);
	IndexScanDesc scan;
	ScanKeyData condition;

	if (!DatumGetBool(OidFunctionCall2Coll(function, index->rd_indcollation[0], key, key)))
		return true;			/* such as a box with NaN */
	ScanKeyEntryInitialize(&condition, 0, 1,
						   get_op_opfamily_strategy(check->equality, index->rd_opfamily[0]),
						   index->rd_opcintype[0], index->rd_indcollation[0], function, key);
	scan = index->rd_indam->ambeginscan(index, 1, 0);
	scan->xs_snapshot = check->snapshot;
	index_rescan(scan, &condition, 1, NULL, 0);
	(void) index_getbitmap(scan, found);
	index->rd_indam->amendscan(scan);
	tbm_add_tuples(wanted, tid, 1, false);
	tbm_intersect(wanted, found);
	return !tbm_is_empty(wanted);
}

/* --- the table's side --- */

/*
 * Returns the number of entries for a row with these keys.  GIN has one for each distinct element,
 * or a placeholder.  A null is left out by a method that needs a condition (hash), or that only
 * sorts by distance (HNSW).
 */
static int
entries_needed(Check *check, Datum *keys, bool *nulls)
{
	const IndexAmRoutine *method = check->index->rd_indam;
	int			sum = 0;

	if (check->index->rd_rel->relam != GIN_AM_OID)
		return !nulls[0] || method->amsearchnulls || (method->amoptionalkey && !method->amcanorderbyop);
	for (int i = 0; i < IndexRelationGetNumberOfKeyAttributes(check->index); i++)
	{
		GinNullCategory *categories;
		int32		n;

		(void) ginExtractEntries(&check->gin, i + 1, keys[i], nulls[i], &n, &categories);
		sum += n;
	}
	return sum;
}

/* Checks that a live row has its entries.  This is an IndexBuildCallback. */
static void
check_row(Relation index, ItemPointer tid, Datum *keys, bool *nulls, bool is_alive, void *arg)
{
	Check	   *check = arg;
	Slot	   *slot = slot_of(check, tid);
	MemoryContext old = MemoryContextSwitchTo(check->row_context);

	slot->needed = index->rd_rel->relam == BRIN_AM_OID ? 0 : entries_needed(check, keys, nulls);
	if (slot->listed < slot->needed)
		report(check, FAULT_MISSING, tid);
	else if (OidIsValid(check->equality) && !nulls[0] &&
			 check->n_rows++ % check->search_interval == 0 && !is_found(check, keys[0], tid))
		report(check, FAULT_NOT_FOUND, tid);
	MemoryContextSwitchTo(old);
	MemoryContextReset(check->row_context);
}

/* Calls check_row() for the rows that the snapshot sees and that belong in the index. */
static void
check_rows(Check *check)
{
	IndexInfo  *info = BuildIndexInfo(check->index);

	info->ii_Concurrent = true; /* otherwise the scan expects SnapshotAny */
	check->search_interval = 1 + hash_get_num_entries(check->slots) / MAX_SEARCHES;
	(void) table_index_build_scan(check->table, check->index, info, true, false, check_row, check,
								  table_beginscan_strat(check->table, check->snapshot, 0, NULL,
														true, true));
}

/*
 * Checks a TID that has entries although no live row needs them.  It must be the root of a HOT
 * chain that the snapshot does not see, or a dead line pointer, which awaits VACUUM.
 */
static void
check_unneeded(Check *check, ItemPointerData tid)
{
	OffsetNumber offset = ItemPointerGetOffsetNumber(&tid);
	HeapTupleData row;
	Buffer		buffer;
	Page		page;
	ItemId		item;

	if (ItemPointerGetBlockNumber(&tid) >= RelationGetNumberOfBlocks(check->table))
	{
		report(check, FAULT_DANGLING, &tid);
		return;
	}
	buffer = ReadBuffer(check->table, ItemPointerGetBlockNumber(&tid));
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	page = BufferGetPage(buffer);
	item = offset <= PageGetMaxOffsetNumber(page) ? PageGetItemId(page, offset) : NULL;
	if (item == NULL || !ItemIdIsUsed(item) ||
		(ItemIdIsNormal(item) && HeapTupleHeaderIsHeapOnly((HeapTupleHeader) PageGetItem(page, item))))
		report(check, FAULT_DANGLING, &tid);
	else if (heap_hot_search_buffer(&tid, check->table, buffer, check->snapshot, &row, NULL, true))
		report(check, FAULT_SURPLUS, &tid);
	UnlockReleaseBuffer(buffer);
}

/*
 * Goes through the nth list, and resets it.  Returns true if it takes another list to decide: an
 * entry is listed twice if a writer moves it to a later page meanwhile.  A hash index even keeps
 * both copies if the split of a bucket was interrupted, so its surplus does not count.
 */
static bool
check_entries(Check *check, int n)
{
	HASH_SEQ_STATUS status;
	Slot	   *slot;
	bool		is_in_doubt = false;

	hash_seq_init(&status, check->slots);
	while ((slot = hash_seq_search(&status)) != NULL)
	{
		if (slot->needed == 0 && slot->listed > 0 && n == 1)
			check_unneeded(check, slot->tid);
		else if (slot->needed > 0 && slot->listed > slot->needed &&
				 check->index->rd_rel->relam != HASH_AM_OID && ++slot->times_surplus == n)
		{
			is_in_doubt = n < MAX_LISTS;
			if (!is_in_doubt)
				report(check, FAULT_SURPLUS, &slot->tid);
		}
		slot->listed = 0;
	}
	return is_in_doubt;
}

/* --- the function --- */

/* Compares the open index with its table, and appends the faults to "result". */
static void
compare(Check *check, StringInfo result)
{
	HASHCTL		options = {.keysize = sizeof(ItemPointerData),.entrysize = sizeof(Slot),.hcxt = CurrentMemoryContext};

	check->slots = hash_create("TIDs", 1024, &options, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	check->row_context = AllocSetContextCreate(CurrentMemoryContext, "row", ALLOCSET_DEFAULT_SIZES);
	if (check->index->rd_rel->relam == GIN_AM_OID)
		initGinState(&check->gin, check->index);

	/* The snapshot comes first, so that all of its rows have their entries when the list begins. */
	check->snapshot = RegisterSnapshot(GetLatestSnapshot());
	PushActiveSnapshot(check->snapshot);
	list_entries(check);
	check_rows(check);
	for (int n = 1; check_entries(check, n); n++)
		list_entries_again(check);
	PopActiveSnapshot();
	UnregisterSnapshot(check->snapshot);

	for (int i = 0; i < N_FAULTS; i++)
	{
		if (check->n_faults[i] > 0)
			appendStringInfo(result, "%s%s: %d, such as (%u,%u)", result->len > 0 ? "; " : "",
							 fault_names[i], check->n_faults[i],
							 ItemPointerGetBlockNumber(&check->examples[i]),
							 ItemPointerGetOffsetNumber(&check->examples[i]));
	}
}

/*
 * index_faults(index regclass, equality oid, lock bool) returns text
 *
 * Describes how an index differs from its table; '' if it does not, or is no longer there or valid.
 * "equality" is an operator with which the first column can be searched, or 0.  "lock" may be false
 * only if a prepared transaction keeps VACUUM away already.
 */
Datum
index_faults(PG_FUNCTION_ARGS)
{
	Oid			index = PG_GETARG_OID(0);
	LOCKMODE	mode = PG_GETARG_BOOL(2) ? ShareUpdateExclusiveLock : AccessShareLock;
	Check		check = {.equality = PG_GETARG_OID(1)};
	StringInfoData result;

	initStringInfo(&result);
	if ((check.table = try_table_open(IndexGetRelation(index, true), mode)) != NULL)
	{
		if ((check.index = try_relation_open(index, RowExclusiveLock)) != NULL)
		{
			if (check.index->rd_index->indisvalid)
				compare(&check, &result);
			relation_close(check.index, RowExclusiveLock);
		}
		table_close(check.table, mode);
	}
	PG_RETURN_TEXT_P(cstring_to_text(result.data));
}
