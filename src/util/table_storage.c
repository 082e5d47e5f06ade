/*-------------------------------------------------------------------------
 *
 * table_storage.c
 *	  Replaces the rows of a table, while the old ones can be read until the commit.
 *
 * Like TRUNCATE, we give the table a new file in this transaction.  Unlike TRUNCATE, we do not lock
 * out readers from the start.  Other sessions see the old catalogs until we commit, and therefore
 * the old file.  The file is deleted at the commit, so only then must no session use it.  The table
 * keeps its OID, and with it privileges, views, triggers and foreign keys that refer to it.
 *
 *	  lock against writers    new files   rows   indexes    lock against readers   commit
 *	  |-------------------------- hours, perhaps ----------|------ moments ------|
 *
 * Rows are stored as frozen, as by COPY with FREEZE under the same condition.  So an MVCC snapshot
 * that is older than the commit sees the new rows; replication/apply/readers.c refuses its queries.
 *
 * The rows come from a table with the same constraints.  So we only check uniqueness again, by
 * building the indexes after the rows have been inserted, and no triggers are fired.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/genam.h"
#include "access/generic_xlog.h"
#include "access/heapam.h"
#include "access/heapam_xlog.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "access/xloginsert.h"
#include "catalog/index.h"
#include "catalog/pg_type.h"
#include "commands/tablecmds.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "storage/procarray.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"

/* raft_storage_load() inserts a batch of rows when it reaches either of these limits. */
#define LOAD_ROWS		1000
#define LOAD_BYTES		(64 * 1024)

/* --- files --- */

void		(*raft_new_file_hook) (RaftRelFile file, bool is_filled_next) = NULL;

void
raft_storage_new_file(Relation relation)
{
	raft_set_new_file(relation);
	if (raft_new_file_hook != NULL)
		raft_new_file_hook(raft_rel_file(relation), true);
}

void
raft_storage_loosen_keys(Relation index)
{
	for (int i = 0; raft_is_worker() && i < RelationGetNumberOfAttributes(index); i++)
	{
		Form_pg_attribute key = TupleDescAttr(RelationGetDescr(index), i);

		if (key->attlen == -1 && TypeIsToastable(key->atttypid))
			raft_set_cached_storage(index, i, TYPSTORAGE_EXTENDED);
	}
}

bool
raft_storage_is_empty_unlogged(Relation table)
{
	return table->rd_rel->relpersistence == RELPERSISTENCE_UNLOGGED &&
		RelationGetNumberOfBlocks(table) == 0;
}

/*
 * Builds an index again, in a new file, from the table's new file.  We use no parallel workers, whose locks would
 * keep readers out of the index.
 */
static void
rebuild_index(Relation table, Oid oid)
{
	Relation	index = index_open(oid, ExclusiveLock);
	IndexInfo  *info;

	if (!index->rd_index->indisready)
	{
		/*
		 * Skip an index that is not ready.  Nothing reads or writes it, and it may be in that
		 * state because one of its expressions fails.
		 */
		index_close(index, NoLock);
		return;
	}
	info = raft_storage_is_empty_unlogged(table) ?
		BuildDummyIndexInfo(index) : BuildIndexInfo(index);
	if (!index->rd_index->indisvalid || !index->rd_index->indimmediate)
	{
		/*
		 * Do not check uniqueness or exclusion.  An invalid index may be invalid because of
		 * duplicates, and a deferrable one has duplicates if they were written while its trigger
		 * was disabled.
		 */
		info->ii_Unique = false;
		info->ii_ExclusionOps = NULL;
	}
	raft_storage_new_file(index);
	raft_storage_loosen_keys(index);
	raft_index_build(table, index, info);
	index_close(index, NoLock);
}

/*
 * Rebuilds all indexes of a table that are ready (indisready), as the table's owner.  index_build()
 * switches to the owner itself, but BuildIndexInfo() may already call functions in an index's
 * expressions.
 */
void
raft_storage_index(Relation table)
{
	List	   *indexes = RelationGetIndexList(table);
	RaftSelf	self;

	raft_become_user(table->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, &self);
	foreach_oid(index, indexes)
	{
		rebuild_index(table, index);
		CommandCounterIncrement();
		CHECK_FOR_INTERRUPTS();
	}
	raft_become_self(&self);
	list_free(indexes);
}

void
raft_storage_log_truncate(const List *tables, uint8 flags)
{
	xl_heap_truncate record = {.dbId = MyDatabaseId,.nrelids = list_length(tables),.flags = flags};
	Oid		   *oids;

	if (!XLogLogicalInfoActive() || tables == NIL)
		return;
	oids = palloc(record.nrelids * sizeof(Oid));
	for (int i = 0; i < list_length(tables); i++)
		oids[i] = list_nth_oid(tables, i);
	(void) GetCurrentTransactionId();	/* logical decoding needs an xid in the record */
	XLogBeginInsert();
	XLogRegisterData((char *) &record, SizeOfHeapTruncate);
	XLogRegisterData((char *) oids, record.nrelids * sizeof(Oid));
	XLogSetRecordFlags(XLOG_INCLUDE_ORIGIN);
	(void) XLogInsert(RM_HEAP_ID, XLOG_HEAP_TRUNCATE);
}

/* Makes the TOAST pointers in a row name this TOAST table.  "values" and "nulls" are work space. */
static void
repoint_row(HeapTuple row, TupleDesc descriptor, Oid toast, Datum *values, bool *nulls)
{
	heap_deform_tuple(row, descriptor, values, nulls);
	for (int i = 0; i < descriptor->natts; i++)
	{
		char	   *value = DatumGetPointer(values[i]);

		if (!nulls[i] && TupleDescAttr(descriptor, i)->attlen == -1 &&
			VARATT_IS_EXTERNAL_ONDISK(value))
			memcpy(VARDATA_EXTERNAL(value) + offsetof(varatt_external, va_toastrelid), &toast,
				   sizeof(toast));
	}
}

void
raft_storage_repoint(Relation table)
{
	TupleDesc	descriptor = RelationGetDescr(table);
	Datum	   *values = palloc(descriptor->natts * sizeof(Datum));
	bool	   *nulls = palloc(descriptor->natts * sizeof(bool));
	BufferAccessStrategy strategy = GetAccessStrategy(BAS_BULKWRITE);
	TransactionId horizon = GetOldestNonRemovableTransactionId(table);
	BlockNumber n_blocks = RelationGetNumberOfBlocks(table);

	for (BlockNumber block = 0; block < n_blocks; block++)
	{
		Buffer		buffer = ReadBufferExtended(table, MAIN_FORKNUM, block, RBM_NORMAL, strategy);
		Page		page = BufferGetPage(buffer);
		GenericXLogState *record = NULL;
		Page		copy = NULL;

		LockBuffer(buffer, BUFFER_LOCK_EXCLUSIVE);
		for (OffsetNumber at = FirstOffsetNumber; at <= PageGetMaxOffsetNumber(page); at++)
		{
			HeapTupleData row;

			/* The row of an aborted transaction may have columns that the table never got. */
			if (!raft_page_row(table, buffer, at, &row) || !HeapTupleHasExternal(&row) ||
				HeapTupleSatisfiesVacuum(&row, horizon, buffer) == HEAPTUPLE_DEAD)
				continue;
			if (record == NULL)
				copy = GenericXLogRegisterBuffer(record = GenericXLogStart(table), buffer, 0);
			row.t_data = (HeapTupleHeader) PageGetItem(copy, PageGetItemId(copy, at));
			repoint_row(&row, descriptor, table->rd_rel->reltoastrelid, values, nulls);
		}
		if (record != NULL)
			GenericXLogFinish(record);
		UnlockReleaseBuffer(buffer);
		CHECK_FOR_INTERRUPTS();
	}
	FreeAccessStrategy(strategy);
}

void
raft_storage_mark_discarded(Relation table, bool is_discarded)
{
	Relation	classes = table_open(RelationRelationId, RowExclusiveLock);
	ScanKeyData key;
	HeapTuple	row;
	void	   *state;

	ScanKeyInit(&key, Anum_pg_class_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(RelationGetRelid(table)));
	systable_inplace_update_begin(classes, ClassOidIndexId, true, NULL, 1, &key, &row, &state);
	raft_assert(row != NULL);
	((Form_pg_class) GETSTRUCT(row))->relrewrite = is_discarded ? RAFT_DISCARDED : InvalidOid;
	systable_inplace_update_finish(state, row);
	table_close(classes, RowExclusiveLock);

	/* CommandCounterIncrement() processes the invalidation only if the command was used. */
	CacheInvalidateRelcache(table);
	(void) GetCurrentCommandId(true);
	CommandCounterIncrement();
}

bool
raft_storage_any_discarded(void)
{
	ScanKeyData key;

	ScanKeyInit(&key, Anum_pg_class_relrewrite, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(RAFT_DISCARDED));
	return raft_catalog_scan(RelationRelationId, InvalidOid, &key, 1, NULL) != NIL;
}

/*
 * Raises ERROR 40001 if this node has discarded the table's rows.  A standby gives the same SQLSTATE to a query
 * whose table the primary has dropped.
 */
void
raft_storage_check_complete(Relation table)
{
	if (raft_storage_is_discarded(table->rd_rel))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("this node has discarded the rows of table \"%s\"", RelationGetRelationName(table)),
				 errdetail("Its disk was full, and a transaction that it has yet to apply drops or truncates the table."),
				 errhint("Try again, or use another node.")));
}

void
raft_storage_renew(Relation table)
{
	Oid			toast = table->rd_rel->reltoastrelid;

	raft_assert(CheckRelationLockedByMe(table, ExclusiveLock, true));
	CheckTableNotInUse(table, "replace the rows of");
	raft_storage_new_file(table);
	if (OidIsValid(toast))
	{
		Relation	values = table_open(toast, ExclusiveLock);

		raft_storage_new_file(values);
		CommandCounterIncrement();
		raft_storage_index(values); /* storing toasted values needs this index */
		table_close(values, NoLock);
	}
	CommandCounterIncrement();
	if (raft_storage_is_discarded(table->rd_rel))
		raft_storage_mark_discarded(table, false);
	pgstat_count_truncate(table);
}

/* Takes an AccessExclusiveLock on a table and on each of its indexes. */
static void
lock_with_indexes(Oid oid)
{
	Relation	table = table_open(oid, AccessExclusiveLock);
	List	   *indexes = RelationGetIndexList(table);

	foreach_oid(index, indexes)
		LockRelationOid(index, AccessExclusiveLock);
	list_free(indexes);
	table_close(table, NoLock);
}

void
raft_storage_lock(Oid oid)
{
	Relation	table;

	lock_with_indexes(oid);
	table = table_open(oid, NoLock);
	if (OidIsValid(table->rd_rel->reltoastrelid))
		lock_with_indexes(table->rd_rel->reltoastrelid);
	table_close(table, NoLock);
}

/* --- rows --- */

/* Returns true if the row would not fit into a heap page without toasting. */
static bool
is_too_large(TupleTableSlot *row)
{
	TupleDesc	descriptor = row->tts_tupleDescriptor;

	slot_getallattrs(row);
	return MAXALIGN(SizeofHeapTupleHeader + BITMAPLEN(descriptor->natts)) +
		heap_compute_data_size(descriptor, row->tts_values, row->tts_isnull) > MaxHeapTupleSize;
}

/*
 * If one of the rows is too large for a page, changes the toastable columns with STORAGE PLAIN to
 * STORAGE MAIN, and returns their numbers, counted from 0; otherwise returns NIL.  Only this
 * process's relcache entry changes.
 */
List *
raft_storage_loosen(Relation table, TupleTableSlot **rows, int n)
{
	TupleDesc	descriptor = RelationGetDescr(table);
	List	   *columns = NIL;
	int			row = 0;

	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, i);

		if (column->attlen == -1 && column->attstorage == TYPSTORAGE_PLAIN &&
			!column->attisdropped && TypeIsToastable(column->atttypid))
			columns = lappend_int(columns, i);
	}
	while (columns != NIL && row < n && !is_too_large(rows[row]))
		row++;
	if (row == n)
		return NIL;
	foreach_int(column, columns)
		raft_set_cached_storage(table, column, TYPSTORAGE_MAIN);
	return columns;
}

void
raft_storage_tighten(Relation table, const List *columns)
{
	foreach_int(column, columns)
		raft_set_cached_storage(table, column, TYPSTORAGE_PLAIN);
}

/* The state of raft_storage_load(), which collects rows in slots and inserts them in batches. */
typedef struct Loading
{
	Relation	table;
	MemoryContext batch_context;	/* contains the values of the rows in slots */
	BulkInsertState bulk;
	int			n;				/* number of rows in slots */
	TupleTableSlot *slots[LOAD_ROWS];
} Loading;

/* Reads the next row into the next slot.  Returns false if there is none. */
static bool
read_row(Loading *loading, RaftRowSource source, void *argument)
{
	MemoryContext old_context;
	TupleTableSlot *slot;
	bool		found;

	if (loading->slots[loading->n] == NULL)
		loading->slots[loading->n] = table_slot_create(loading->table, NULL);
	slot = loading->slots[loading->n];
	ExecClearTuple(slot);

	old_context = MemoryContextSwitchTo(loading->batch_context);
	found = source(argument, slot->tts_values, slot->tts_isnull);
	if (found)
	{
		ExecStoreVirtualTuple(slot);
		loading->n++;
	}
	MemoryContextSwitchTo(old_context);
	return found;
}

/* Inserts the collected rows as frozen tuples, and begins a new batch. */
static void
insert_rows(Loading *loading)
{
	MemoryContext old_context = MemoryContextSwitchTo(loading->batch_context);
	List	   *loosened = raft_storage_loosen(loading->table, loading->slots, loading->n);

	table_multi_insert(loading->table, loading->slots, loading->n, GetCurrentCommandId(true),
					   TABLE_INSERT_SKIP_FSM | TABLE_INSERT_FROZEN, loading->bulk);
	raft_storage_tighten(loading->table, loosened);
	MemoryContextSwitchTo(old_context);
	for (int i = 0; i < loading->n; i++)
		ExecClearTuple(loading->slots[i]);
	loading->n = 0;
	MemoryContextReset(loading->batch_context);
}

static void
end_loading(Loading *loading)
{
	FreeBulkInsertState(loading->bulk);
	table_finish_bulk_insert(loading->table, TABLE_INSERT_SKIP_FSM | TABLE_INSERT_FROZEN);
	for (int i = 0; i < LOAD_ROWS && loading->slots[i] != NULL; i++)
		ExecDropSingleTupleTableSlot(loading->slots[i]);
	MemoryContextDelete(loading->batch_context);
	pfree(loading);
}

void
raft_storage_load(Relation table, RaftRowSource source, void *argument)
{
	Loading    *loading = palloc0(sizeof(Loading));

	loading->table = table;
	loading->batch_context = raft_context_create("raft_pg rows");
	loading->bulk = GetBulkInsertState();
	while (read_row(loading, source, argument))
	{
		if (raft_reaches(loading->n, LOAD_ROWS) ||
			raft_reaches(MemoryContextMemAllocated(loading->batch_context, false), LOAD_BYTES))
			insert_rows(loading);
		CHECK_FOR_INTERRUPTS();
	}
	if (loading->n > 0)
		insert_rows(loading);
	end_loading(loading);
	CommandCounterIncrement();
}

bool
raft_storage_has_pages(Oid table)
{
	Relation	relation = relation_open(table, NoLock);
	bool		found = RelationGetNumberOfBlocks(relation) > 0;

	relation_close(relation, NoLock);
	return found;
}
