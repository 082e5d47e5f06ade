/*-------------------------------------------------------------------------
 *
 * historic.c
 *	  Reads the whole database as it was at one moment, while DDL goes on.
 *
 * An MVCC snapshot alone does not do that.  PostgreSQL finds a table's file, its columns and their
 * types in the current catalogs, and deletes the file of a table that is truncated,
 * rewritten or dropped.  Locks would prevent that, but DDL would wait as long as we read, and the
 * lock table has no room for thousands of tables.
 *
 * So we make the MVCC snapshot that of the catalogs, too, as logical decoding does, and DDL keeps
 * the files (kept_files.c).  A table is locked only while some of its pages are read, because
 * VACUUM may shorten the file.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/historic.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "miscadmin.h"
#include "replication/snapshot/kept_files.h"
#include "storage/lmgr.h"
#include "util/forced_settings.h"
#include "util/pg_private.h"
#include "utils/inval.h"
#include "utils/rel.h"
#include "utils/resowner.h"
#include "utils/snapmgr.h"

#define PAGES_PER_LOCK	32

static Snapshot historic = NULL;	/* NULL = this session sees the present */
static SubTransactionId begun_in;
static bool is_transaction = false; /* see raft_historic_transaction() */

/* --- the catalogs --- */

void
raft_historic_begin(void)
{
	if (historic != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("this transaction is already reading the database as it was")));
	raft_kept_files_request();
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
	raft_kept_files_release();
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

/* --- a transaction of another member --- */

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
	raft_let_index_builds_pass();	/* we shall never see their indexes */

	/* parallel workers would see the present; an index that has been replaced is not vacuumed */
	raft_set_local("max_parallel_workers_per_gather", "0");
	raft_set_local("enable_indexonlyscan", "off");
}

/* Even a lock on a catalog would make VACUUM FULL wait, and all sessions behind that. */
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

void
raft_historic_xact_event(XactEvent event)
{
	if (is_transaction && (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE))
		check_read_only();
	if (historic != NULL || event == XACT_EVENT_ABORT)
		raft_historic_end();
}

void
raft_historic_subxact_event(SubXactEvent event, SubTransactionId subtransaction)
{
	if (historic != NULL && event == SUBXACT_EVENT_ABORT_SUB && subtransaction <= begun_in)
		raft_historic_end();
}

/* --- rows --- */

struct RaftHistoricScan
{
	Relation	table;
	bool		is_heap;		/* otherwise it stays locked */
	TableScanDesc scan;
	TupleTableSlot *slot;
	BlockNumber next_page;		/* InvalidBlockNumber at the end */
	MemoryContext context;		/* of the next field */
	List	   *rows;			/* copies of those on the last pages (HeapTuple) */
	int			next_row;
};

RaftHistoricScan *
raft_historic_scan_begin(Oid table)
{
	Snapshot	snapshot = raft_historic_snapshot();
	RaftHistoricScan *scan = palloc0(sizeof(RaftHistoricScan));

	scan->table = table_open(table, AccessShareLock);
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

/* Leaves no lock and no pin: our caller may wait for the network. */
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
	scan->next_page = first < end && end - first > PAGES_PER_LOCK ? first + PAGES_PER_LOCK :
		InvalidBlockNumber;
	if (first < end)
		heap_setscanlimits(scan->scan, first, Min(end - first, PAGES_PER_LOCK));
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
