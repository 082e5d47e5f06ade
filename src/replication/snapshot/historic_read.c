/*-------------------------------------------------------------------------
 *
 * historic_read.c
 *	  Lets a session read the whole database as of one moment, while DDL continues.
 *
 * We call that a historic read.  An MVCC snapshot alone is not enough for it.  PostgreSQL looks up
 * a table's file, its columns and their types in the current catalogs, and it deletes the file of a
 * table that is truncated, rewritten or dropped.  Locking all tables would prevent that, but DDL
 * would have to wait as long as we read, and the lock table has no room for thousands of tables.
 *
 * So we use the MVCC snapshot for catalog lookups too, as logical decoding does with its historic
 * snapshots, and DDL defers the unlinking of files (deferred_unlink.c).  A heap table is locked
 * only while a few of its pages are being read; that much is needed because VACUUM may truncate
 * the file.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/historic_read.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "miscadmin.h"
#include "replication/snapshot/deferred_unlink.h"
#include "storage/lmgr.h"
#include "util/forced_settings.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/inval.h"
#include "utils/rel.h"
#include "utils/resowner.h"
#include "utils/snapmgr.h"

/*
 * The maximum number of pages that a RaftHistoricScan reads before it unlocks its heap table
 * again.
 */
#define PAGES_PER_LOCK	32

static Snapshot historic = NULL;	/* MVCC snapshot of raft_historic_begin(), or NULL */
static SubTransactionId begun_in;	/* subtransaction that called raft_historic_begin() */
static bool is_transaction = false; /* true if this transaction sends a Raft snapshot */

/* --- beginning and ending to read the database as of one moment --- */

void
raft_historic_begin(void)
{
	if (historic != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("this transaction is already reading the database as it was")));
	raft_deferred_unlink_request();
	historic = RegisterSnapshotOnOwner(GetLatestSnapshot(), TopTransactionResourceOwner);
	begun_in = GetCurrentSubTransactionId();
	raft_set_historic_snapshot(historic);
	InvalidateSystemCaches();
}

void
raft_historic_end(void)
{
	if (historic != NULL)
	{
		raft_set_historic_snapshot(NULL);
		UnregisterSnapshotFromOwner(historic, TopTransactionResourceOwner);
		historic = NULL;
		is_transaction = false;
		InvalidateSystemCaches();
	}
	raft_deferred_unlink_release();
}

Snapshot
raft_historic_snapshot(void)
{
	if (historic == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this transaction serves no snapshot")));
	return historic;
}

/* --- the transaction that sends a snapshot to another member --- */

/* Raises an error unless the current transaction is read-only and has written nothing. */
static void
check_read_only(void)
{
	if (!XactReadOnly || TransactionIdIsValid(GetTopTransactionIdIfAny()))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_STATE),
				 errmsg("a transaction that serves a snapshot must be read-only")));
}

void
raft_historic_transaction(void)
{
	check_read_only();
	raft_historic_begin();
	is_transaction = true;

	/*
	 * CREATE INDEX CONCURRENTLY need not wait for this transaction, which reads the catalogs as of
	 * a fixed moment and so will never use the new index.
	 */
	raft_let_index_builds_pass();

	/*
	 * This transaction reads the catalogs as of a fixed moment.  Parallel workers would see the
	 * current catalogs, so use none.  Avoid index-only scans, too: we may see an index that has
	 * since been replaced.  VACUUM no longer removes dead entries from such an index, although it
	 * marks their heap pages as all-visible.
	 */
	raft_set_local("max_parallel_workers_per_gather", "0");
	raft_set_local("enable_indexonlyscan", "off");
}

/*
 * Releases the locks that the last statement took, if this transaction is sending a Raft snapshot.
 * Otherwise even a lock on a catalog would block a VACUUM FULL of that catalog for as long as the
 * sending takes, and other sessions would queue up behind the VACUUM FULL.
 */
void
raft_historic_after_statement(void)
{
	ResourceOwner statement = CurrentResourceOwner;

	if (!is_transaction)
		return;
	LockReleaseCurrentOwner(NULL, 0);
	CurrentResourceOwner = CurTransactionResourceOwner;
	LockReleaseCurrentOwner(NULL, 0);
	CurrentResourceOwner = statement;
}

/*
 * Transaction callback that undoes raft_historic_begin() when the transaction ends.  Before the
 * commit of a transaction that has sent a Raft snapshot, raises an error if the transaction has
 * written anything or is no longer read-only.
 */
void
raft_historic_xact_event(XactEvent event)
{
	if (is_transaction && (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE))
		check_read_only();
	if (historic != NULL || event == XACT_EVENT_ABORT)
		raft_historic_end();
}

/*
 * Subtransaction callback that calls raft_historic_end() if the subtransaction that called
 * raft_historic_begin(), or an enclosing one, aborts.
 */
void
raft_historic_subxact_event(SubXactEvent event, SubTransactionId subtransaction)
{
	if (historic != NULL && event == SUBXACT_EVENT_ABORT_SUB && subtransaction <= begun_in)
		raft_historic_end();
}

/* --- scanning a table --- */

struct RaftHistoricScan
{
	Relation	table;
	bool		is_heap;		/* false = not a heap; locked during the whole scan */
	TableScanDesc scan;
	TupleTableSlot *slot;
	BlockNumber next_page;		/* next page to read; InvalidBlockNumber after the last */
	MemoryContext context;		/* holds "rows" */
	List	   *rows;			/* copies (HeapTuple) of the rows on the pages read last */
	int			next_row;		/* position in "rows" of the next row to return */
	void		(*after_pages) (void);	/* called after each read_pages(), unless NULL */
};

RaftHistoricScan *
raft_historic_scan_begin(Oid table, void (*after_pages) (void))
{
	Snapshot	snapshot = raft_historic_snapshot();
	RaftHistoricScan *scan = palloc0(sizeof(RaftHistoricScan));

	scan->after_pages = after_pages;
	scan->table = table_open(table, AccessShareLock);
	raft_storage_check_complete(scan->table);
	scan->is_heap = scan->table->rd_tableam == GetHeapamTableAmRoutine();
	scan->scan = table_beginscan_strat(scan->table, snapshot, 0, NULL, true, false);
	scan->slot = MakeSingleTupleTableSlot(RelationGetDescr(scan->table),
										  scan->is_heap ? &TTSOpsHeapTuple :
										  table_slot_callbacks(scan->table));
	scan->context = raft_context_create("raft_pg historic rows");
	if (scan->is_heap)
		UnlockRelationOid(table, AccessShareLock);
	return scan;
}

Relation
raft_historic_scan_relation(const RaftHistoricScan *scan)
{
	return scan->table;
}

/*
 * Replaces scan->rows with copies of the visible rows of the next PAGES_PER_LOCK pages, or of the
 * remaining pages if there are fewer.  Holds no lock and no buffer pin on return, because the
 * caller may then wait for the network for a long time.
 */
static void
read_pages(RaftHistoricScan *scan)
{
	MemoryContext context = MemoryContextSwitchTo(MemoryContextGetParent(scan->context));
	BlockNumber first = scan->next_page;
	BlockNumber end;
	HeapTuple	row;

	MemoryContextReset(scan->context);
	scan->rows = NIL;
	scan->next_row = 0;
	LockRelationOid(RelationGetRelid(scan->table), AccessShareLock);
	table_rescan(scan->scan, NULL);
	end = ((HeapScanDesc) scan->scan)->rs_nblocks;
	scan->next_page = first < end && raft_exceeds(end - first, PAGES_PER_LOCK) ?
		first + raft_threshold(PAGES_PER_LOCK) : InvalidBlockNumber;
	if (first < end)
		heap_setscanlimits(scan->scan, first, Min(end - first, raft_threshold(PAGES_PER_LOCK)));
	while (first < end && (row = heap_getnext(scan->scan, ForwardScanDirection)) != NULL)
	{
		MemoryContext scan_context = MemoryContextSwitchTo(scan->context);

		scan->rows = lappend(scan->rows, heap_copytuple(row));
		MemoryContextSwitchTo(scan_context);
	}
	UnlockRelationOid(RelationGetRelid(scan->table), AccessShareLock);
	MemoryContextSwitchTo(context);
}

TupleTableSlot *
raft_historic_scan_next(RaftHistoricScan *scan)
{
	CHECK_FOR_INTERRUPTS();
	if (!scan->is_heap)
		return table_scan_getnextslot(scan->scan, ForwardScanDirection, scan->slot) ?
			scan->slot : NULL;
	while (scan->next_row == list_length(scan->rows))
	{
		if (scan->next_page == InvalidBlockNumber)
			return NULL;
		read_pages(scan);
		if (scan->rows == NIL && scan->next_page != InvalidBlockNumber)
			raft_injection_point(scan->next_page / PAGES_PER_LOCK % 2 ? "odd_gap" : "even_gap");
		if (scan->after_pages != NULL)
			scan->after_pages();
	}
	return ExecStoreHeapTuple(list_nth(scan->rows, scan->next_row++), scan->slot, false);
}

void
raft_historic_scan_end(RaftHistoricScan *scan)
{
	ExecDropSingleTupleTableSlot(scan->slot);
	table_endscan(scan->scan);
	table_close(scan->table, scan->is_heap ? NoLock : AccessShareLock);
	MemoryContextDelete(scan->context);
	pfree(scan);
}
