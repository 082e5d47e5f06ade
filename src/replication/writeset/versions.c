/*-------------------------------------------------------------------------
 *
 * versions.c
 *	  Finds the row versions that the current transaction has written without a capture trigger.
 *
 * The headers of a page's tuples say which transaction has written or deleted them, and in which
 * command.  So we only need to know which pages to read.  The transaction's own WAL records name
 * them, and we need not understand these records any further.
 *
 * Reading all pages finds the same.  We do that if it is cheaper, or if the WAL cannot tell.  Since
 * PostgreSQL counts our versions, we can stop when we have seen all.  Most are in the last pages.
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
#include "replication/writeset/versions.h"
#include "replication/writeset/touched.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/pg_private.h"
#include "utils/rel.h"

/* WAL can be read only after a flush, which costs about as much as reading this many bytes. */
#define FLUSH_COST		(256 * BLCKSZ)

/* We look at so many pages at the end of a relation before we consider the WAL. */
#define LAST_PAGES		8

/* Others' records of up to this size between two of ours are not worth skipping. */
#define SMALL_GAP		(4 * XLOG_BLCKSZ)

/* A part of the WAL that begins and ends between two records. */
typedef struct Stretch
{
	XLogRecPtr	begin;			/* InvalidXLogRecPtr = unknown */
	XLogRecPtr	end;
} Stretch;

/* In order.  They contain the transaction's records before next_begin; in its memory context. */
static List *stretches = NIL;
static XLogRecPtr next_begin = InvalidXLogRecPtr;

/* --- where the transaction's records are --- */

static void
end_stretch(void)
{
	Stretch    *last = stretches == NIL ? NULL : llast(stretches);

	if (XactLastRecEnd <= next_begin || !TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	if (last == NULL || next_begin > last->end + SMALL_GAP)
	{
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

		last = palloc0(sizeof(Stretch));
		last->begin = next_begin;
		stretches = lappend(stretches, last);
		MemoryContextSwitchTo(context);
	}
	last->end = next_begin = XactLastRecEnd;
}

void
raft_versions_skip_others(void)
{
	if (RecoveryInProgress())
		return;
	end_stretch();
	next_begin = GetXLogInsertRecPtr();
}

void
raft_versions_forget(void)
{
	stretches = NIL;
	next_begin = Max(next_begin, XactLastCommitEnd);
}

/* A checkpoint removes the records of a running transaction like all others. */
static bool
is_worth_reading(const List *parts, BlockNumber n_blocks)
{
	uint64		cost = XLogNeedsFlush(XactLastRecEnd) ? FLUSH_COST : FLUSH_COST / 8;

	foreach_ptr(const Stretch, part, parts)
	{
		XLogSegNo	segment;

		XLByteToSeg(part->begin, segment, wal_segment_size);
		if (segment <= XLogGetLastRemovedSegno())
			return false;
		cost += part->end - part->begin;
	}
	return cost < (uint64) n_blocks * BLCKSZ;
}

/* --- which pages they name --- */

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

/* Returns false if a record is no longer there. */
static bool
read_parts(XLogReaderState *reader, const List *parts, Relation table, List **blocks)
{
	foreach_ptr(const Stretch, part, parts)
	{
		char	   *error;

		raft_begin_wal_read(reader, part->begin);
		while (reader->EndRecPtr < part->end)
		{
			CHECK_FOR_INTERRUPTS();
			if (XLogReadRecord(reader, &error) == NULL)
				return false;
			if (raft_touched_by(XLogRecGetXid(reader)))
				*blocks = add_blocks(*blocks, reader, table);
		}
	}
	return true;
}

/* Block numbers have the size of OIDs, and sort like them. */
static bool
find_blocks(const List *parts, Relation table, List **blocks)
{
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL,
												 XL_ROUTINE(.page_read = read_local_xlog_page,
															.segment_open = wal_segment_open,
															.segment_close = wal_segment_close),
												 NULL);
	volatile bool found = false;

	if (reader == NULL)
		return false;
	PG_TRY();
	{
		XLogFlush(XactLastRecEnd);
		found = read_parts(reader, parts, table, blocks);
	}
	PG_FINALLY();
	{
		XLogReaderFree(reader); /* closes its file */
	}
	PG_END_TRY();
	list_sort(*blocks, list_oid_cmp);
	list_deduplicate_oid(*blocks);
	return found;
}

/* --- what is ours in a page --- */

/* Returns copies of the tuples (HeapTuple) in a page that we have written or deleted. */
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
		ItemId		item = PageGetItemId(page, at);
		HeapTupleData row = {.t_len = ItemIdGetLength(item),.t_tableOid = RelationGetRelid(table)};

		if (!ItemIdIsNormal(item))
			continue;
		row.t_data = (HeapTupleHeader) PageGetItem(page, item);
		ItemPointerSet(&row.t_self, block, at);
		if (raft_touched_by(HeapTupleHeaderGetXmin(row.t_data)) || raft_is_deleted_by_us(row.t_data))
			rows = lappend(rows, heap_copytuple(&row));
	}
	UnlockReleaseBuffer(buffer);
	return rows;
}

typedef struct Search
{
	Relation	table;
	int64		missing;		/* how many insertions and deletions we have yet to see */
	CommandId	since;			/* for raft_versions_find() */
	RaftVersionVisitor visit;	/* for raft_versions_visit() */
	void	   *arg;
} Search;

/* Passes on a tuple that we have written, deleted, or both. */
static void
report(const Search *search, HeapTuple row, bool is_written, bool is_deleted)
{
	if (search->visit != NULL)
	{
		if (is_written != is_deleted)
			search->visit(row, is_written, search->arg);
		return;
	}
	if (is_written && HeapTupleHeaderGetCmin(row->t_data) >= search->since)
		raft_touched_add(search->table, &row->t_self, true);
	if (is_deleted && HeapTupleHeaderGetCmax(row->t_data) >= search->since)
		raft_touched_add(search->table, &row->t_self, false);
}

/* Reports our versions in one page. */
static void
search_page(Search *search, BlockNumber block)
{
	List	   *rows = read_page(search->table, block);

	foreach_tuple(row, rows)
	{
		bool		is_written = raft_touched_by(HeapTupleHeaderGetXmin(row->t_data));
		bool		is_deleted = raft_is_deleted_by_us(row->t_data);

		search->missing -= is_written + is_deleted;
		report(search, row, is_written, is_deleted);
	}
	list_free_deep(rows);
}

/*
 * Searches the last pages, then those that the WAL names, and then all others, until no version is
 * missing.  The count can be too high, so we trust the WAL if the file is surely the one that was
 * written.  Otherwise the writer has released its lock, and VACUUM FULL may have moved the rows.
 */
static void
search_relation(Search *search, bool is_same_file)
{
	BlockNumber rest = RelationGetNumberOfBlocks(search->table);
	List	   *blocks = NIL;
	int			n_named;

	for (int i = 0; i < LAST_PAGES && rest > 0 && search->missing > 0; i++)
		search_page(search, --rest);
	end_stretch();
	if (search->missing > 0 && RelationNeedsWAL(search->table) && is_worth_reading(stretches, rest) &&
		find_blocks(stretches, search->table, &blocks))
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
raft_versions_visit(Relation catalog, RaftVersionVisitor visit, void *arg)
{
	Search		search = {catalog, raft_write_counts(catalog->rd_id).versions,
	.visit = visit,.arg = arg};

	search_relation(&search, false);
	raft_assert(search.missing >= 0);
}
