/*-------------------------------------------------------------------------
 *
 * row_versions.c
 *	  Finds the row versions that the current transaction has written without a capture trigger.
 *
 * The header of each tuple says which transaction has created or deleted it, and in which command.
 * So we only need to know which pages to read.  The block references in the transaction's WAL
 * records name these pages, and we need not understand the records any further.
 *
 * Reading all pages of the relation gives the same result.  We do that if it is cheaper, or if the
 * WAL is not available.  The transaction's pgstat counters tell us how many row versions it has
 * written, so we can stop when we have seen them all.  Most of them are in the relation's last
 * pages, which we therefore read first.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "access/xlogutils.h"
#include "catalog/catalog.h"
#include "miscadmin.h"
#include "replication/writeset/row_versions.h"
#include "replication/writeset/capture.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/pg_private.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/rel.h"

XLogReaderRoutine raft_local_wal = {
	.page_read = read_local_xlog_page,.segment_open = wal_segment_open,
	.segment_close = wal_segment_close
};

/*
 * WAL can be read only after it is flushed.  When we choose between reading the WAL and reading a
 * relation's pages, we assume that a flush costs as much as reading this many bytes.
 */
#define FLUSH_COST		(256 * BLCKSZ)

/*
 * When looking for the tuples that the transaction has written, we first read this many pages at
 * the end of the relation, where most of them are.  Only if some are still missing do we consider
 * reading the WAL for their page numbers.
 */
#define LAST_PAGES		8

/*
 * When we record which ranges of WAL hold this transaction's records, two ranges are merged if at
 * most this many bytes lie between them: skipping so few is not worthwhile.
 */
#define SMALL_GAP		(4 * XLOG_BLCKSZ)

/*
 * GetXLogInsertRecPtr() takes the spinlock for which all writers of WAL compete.  So we keep using
 * a position for this long, at the risk of reading what others have written meanwhile.
 */
#define POSITION_MS		10

/* A range of the WAL that begins and ends at record boundaries. */
typedef struct WalRange
{
	XLogRecPtr	begin;			/* InvalidXLogRecPtr if the start is unknown */
	XLogRecPtr	end;
} WalRange;

/*
 * The ranges (WalRange) that contain all of the transaction's WAL records before next_begin, in
 * ascending order.  They are allocated in TopTransactionContext.
 */
static List *wal_ranges = NIL;

/*
 * The WAL position from which this transaction may have records that wal_ranges does not cover
 * yet.
 */
static XLogRecPtr next_begin = InvalidXLogRecPtr;

/* Until this time, next_begin is recent enough. */
static RaftTime recent_until = 0;

/* --- tracking where the transaction's WAL records are --- */

/*
 * Adds the WAL that the transaction has written since next_begin, if any, to wal_ranges.  Does
 * nothing if the transaction has no xid.
 */
static void
end_wal_range(void)
{
	WalRange   *last = wal_ranges == NIL ? NULL : llast(wal_ranges);

	if (XactLastRecEnd <= next_begin || !TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	if (last == NULL || raft_exceeds((int64) (next_begin - last->end), SMALL_GAP))
	{
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

		last = palloc0(sizeof(WalRange));
		last->begin = next_begin;
		wal_ranges = lappend(wal_ranges, last);
		MemoryContextSwitchTo(context);
	}
	last->end = next_begin = XactLastRecEnd;
}

void
raft_versions_skip_others(void)
{
	if (RecoveryInProgress() || !raft_crosses(POSITION_MS, raft_now() >= recent_until))
		return;
	end_wal_range();
	next_begin = GetXLogInsertRecPtr();
	recent_until = raft_deadline_in(raft_threshold(POSITION_MS));
}

void
raft_versions_forget(void)
{
	wal_ranges = NIL;
	if (XactLastCommitEnd > next_begin)
		recent_until = raft_deadline_in(raft_threshold(POSITION_MS));
	next_begin = Max(next_begin, XactLastCommitEnd);
}

/*
 * Returns true if reading these ranges of WAL is cheaper than reading n_blocks pages of a
 * relation.  Returns false if some of the WAL is gone: a checkpoint removes old segments even if
 * they contain records of a running transaction.
 *
 * An autovacuum worker can change a catalog, but must not read WAL: since PostgreSQL 18, WALRead()
 * counts that in pg_stat_io, and pgstat_tracks_io_op() has no such counter for these workers.
 */
static bool
is_worth_reading(const List *ranges, BlockNumber n_blocks)
{
	uint64		cost = raft_threshold(FLUSH_COST) / (XLogNeedsFlush(XactLastRecEnd) ? 1 : 8);

	if (MyBackendType == B_AUTOVAC_WORKER)
		return false;
	foreach_ptr(const WalRange, range, ranges)
	{
		XLogSegNo	segment;

		XLByteToSeg(range->begin, segment, wal_segment_size);
		if (segment <= XLogGetLastRemovedSegno())
			return false;
		cost += range->end - range->begin;
	}
	return raft_crosses(FLUSH_COST, cost < (uint64) n_blocks * BLCKSZ);
}

/* --- finding the pages that these records name --- */

/*
 * Appends to a list the numbers of the blocks in the table's main fork that a WAL record refers
 * to.
 */
static List *
add_blocks(List *blocks, XLogReaderState *record, Relation table)
{
	for (int i = 0; i <= XLogRecMaxBlockId(record); i++)
	{
		RaftRelFile file;
		ForkNumber	fork;
		BlockNumber block;

		if (XLogRecGetBlockTagExtended(record, i, &file, &fork, &block, NULL) &&
			fork == MAIN_FORKNUM && memcmp(&file, &raft_rel_file(table), sizeof(file)) == 0 &&
			(blocks == NIL || llast_oid(blocks) != block))
			blocks = lappend_oid(blocks, block);
	}
	return blocks;
}

/*
 * Reads the ranges of WAL, and appends to *blocks the table's blocks that the current
 * transaction's records refer to.  Returns false if a record can no longer be read.
 */
static bool
read_ranges(XLogReaderState *reader, const List *ranges, Relation table, List **blocks)
{
	foreach_ptr(const WalRange, range, ranges)
	{
		char	   *error;

		raft_begin_wal_read(reader, range->begin);
		while (reader->EndRecPtr < range->end)
		{
			CHECK_FOR_INTERRUPTS();
			if (XLogReadRecord(reader, &error) == NULL)
				return false;
			if (raft_is_current_xid(XLogRecGetXid(reader)))
				*blocks = add_blocks(*blocks, reader, table);
		}
	}
	return true;
}

/*
 * Flushes and reads the ranges of WAL, and stores in *blocks the sorted, distinct numbers of the
 * table's blocks that the transaction has written.  Returns false if the WAL could not be read.
 * We use a list of OIDs, since block numbers have the same size and order.
 */
static bool
find_blocks(const List *ranges, Relation table, List **blocks)
{
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL, &raft_local_wal, NULL);
	volatile bool found = false;

	raft_assert(MyBackendType != B_AUTOVAC_WORKER);
	if (reader == NULL)
		return false;
	PG_TRY();
	{
		XLogFlush(XactLastRecEnd);
		found = read_ranges(reader, ranges, table, blocks);
	}
	PG_FINALLY();
	{
		XLogReaderFree(reader); /* also closes the open WAL segment */
	}
	PG_END_TRY();
	list_sort(*blocks, list_oid_cmp);
	list_deduplicate_oid(*blocks);
	return found;
}

/* --- finding the transaction's row versions in pages --- */

/*
 * Returns a list with copies of those tuples (HeapTuple) in a page that the current transaction
 * has created or deleted.
 */
static List *
read_page(Relation table, BlockNumber block)
{
	Buffer		buffer = ReadBuffer(table, block);
	Page		page = BufferGetPage(buffer);
	List	   *rows = NIL;

	CHECK_FOR_INTERRUPTS();
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	for (OffsetNumber at = FirstOffsetNumber; at <= PageGetMaxOffsetNumber(page); at++)
	{
		HeapTupleData row;

		if (raft_page_row(table, buffer, at, &row) &&
			(raft_is_current_xid(HeapTupleHeaderGetXmin(row.t_data)) ||
			 raft_is_deleted_by_us(row.t_data)))
			rows = lappend(rows, heap_copytuple(&row));
	}
	UnlockReleaseBuffer(buffer);
	return rows;
}

/*
 * The state of a search for the tuples that the transaction has created or deleted in a relation.
 */
typedef struct Search
{
	Relation	table;

	/*
	 * How many creations and deletions of tuples are still to be found, according to the
	 * transaction's pgstat counters.  The search can stop at 0.
	 */
	int64		missing;

	CommandId	since;			/* writes before this command are ignored */
	RaftVersionCounts *counts;	/* the argument of raft_versions_visit() */
	RaftVersionVisitor visit;	/* callback of raft_versions_visit(), or NULL */
	void	   *arg;			/* passed to "visit" */
	bool		only_recent;	/* "missing" leaves out the writes before "since" */
} Search;

/*
 * Handles a tuple that the transaction has created (is_written), deleted, or both.  If
 * search->visit is set, passes the tuple to that callback, unless the tuple was both created and
 * deleted.  If it is not set, records the TID for the write set.  Either way, a change counts only
 * if it was made in command search->since or later.  Updates search->missing.
 */
static void
report_version(Search *search, HeapTuple row, bool is_written, bool is_deleted)
{
	bool		is_new = is_written && HeapTupleHeaderGetCmin(row->t_data) >= search->since;
	bool		is_old = is_deleted && HeapTupleHeaderGetCmax(row->t_data) >= search->since;

	search->missing -= search->only_recent ? is_new + is_old : is_written + is_deleted;
	if (search->visit != NULL)
	{
		search->counts->all += is_written + is_deleted;
		search->counts->recent += is_new + is_old;
		if (is_new != is_old)
			search->visit(row, is_new, search->arg);
		return;
	}
	if (is_new)
		raft_capture_add(search->table, &row->t_self, true);
	if (is_old)
		raft_capture_add(search->table, &row->t_self, false);
}

/* Calls report_version() for each tuple in one page that the transaction has created or deleted. */
static void
search_page(Search *search, BlockNumber block)
{
	List	   *rows = read_page(search->table, block);

	foreach_tuple(row, rows)
	{
		bool		is_written = raft_is_current_xid(HeapTupleHeaderGetXmin(row->t_data));
		bool		is_deleted = raft_is_deleted_by_us(row->t_data);

		report_version(search, row, is_written, is_deleted);
	}
	list_free_deep(rows);
}

/*
 * Finds the tuples that the transaction has created or deleted in a relation.  Reads the last
 * pages, then the pages that the transaction's WAL names (if the WAL is available and cheaper to
 * read), and then all others, until it has found as many as the pgstat counters say.
 *
 * These counters can be too high, which would make us read the whole relation.  So if is_same_file
 * is true, we stop after the pages that the WAL names.  The caller must pass false if the
 * transaction may have released its lock since it wrote, because VACUUM FULL may then have moved
 * the rows to another file.
 */
static void
search_relation(Search *search, bool is_same_file)
{
	BlockNumber rest = RelationGetNumberOfBlocks(search->table);
	List	   *blocks = NIL;
	int			n_named;

	for (int i = 0; rest > 0 && search->missing > 0 && !raft_reaches(i, LAST_PAGES); i++)
		search_page(search, --rest);
	end_wal_range();
	if (search->missing > 0 && RelationNeedsWAL(search->table) &&
		is_worth_reading(wal_ranges, rest) && find_blocks(wal_ranges, search->table, &blocks))
	{
		foreach_oid(block, blocks)
		{
			if (block < rest)
				search_page(search, block);
		}
		if (is_same_file)
			return;
	}
	else
		blocks = NIL;
	for (n_named = list_length(blocks); rest > 0 && search->missing > 0; rest--)
	{
		while (n_named > 0 && list_nth_oid(blocks, n_named - 1) >= rest)
			n_named--;
		if (n_named == 0 || list_nth_oid(blocks, n_named - 1) != rest - 1)
			search_page(search, rest - 1);
	}
}

void
raft_versions_find(Relation table, Oid counted, CommandId since)
{
	Search		search = {table, raft_write_counts(counted).versions,.since = since};
	bool		was_locked = CheckRelationLockedByMe(table, RowExclusiveLock, true);

	LockRelation(table, RowExclusiveLock);
	search_relation(&search, was_locked && !IsCatalogRelation(table));
}

void
raft_versions_visit(Relation catalog, CommandId since, RaftVersionCounts *counts,
					RaftVersionVisitor visit, void *arg)
{
	Search		search = {catalog, raft_write_counts(catalog->rd_id).versions,
	since, counts, visit, arg, false};

	search_relation(&search, false);
	raft_assert(search.missing >= 0);
}

void
raft_versions_visit_recent(Relation catalog, CommandId since, int64 n_recent, RaftVersionVisitor visit,
						   void *arg)
{
	search_relation(&(Search) {catalog, n_recent, since, &(RaftVersionCounts) {0}, visit, arg, true}, false);
}
