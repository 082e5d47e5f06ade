/*-------------------------------------------------------------------------
 *
 * versions.c
 *	  Finds the row versions that the current transaction has written without a capture trigger.
 *
 * The headers of a page's tuples say which transaction has written or deleted them, and in which
 * command.  So we only need to know which pages to read.  The transaction's own WAL records name
 * them, and we need not understand these records any further.
 *
 * Reading all pages finds the same.  We do that if it is cheaper, or if the WAL cannot tell.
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
#include "miscadmin.h"
#include "replication/writeset/versions.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/touched.h"
#include "storage/bufmgr.h"
#include "utils/memutils.h"
#include "utils/rel.h"

/* WAL can be read only after a flush, which costs about as much as reading this many bytes. */
#define FLUSH_COST		(64 * BLCKSZ)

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

RaftMoment
raft_versions_now(void)
{
	CommandCounterIncrement();
	return (RaftMoment) {XactLastRecEnd, GetCurrentCommandId(false)};
}

void
raft_versions_forget(void)
{
	stretches = NIL;
	next_begin = Max(next_begin, XactLastCommitEnd);
}

/* Returns the stretches from there on, the last one first. */
static List *
stretches_since(XLogRecPtr lsn)
{
	List	   *found = NIL;

	end_stretch();
	for (int i = list_length(stretches) - 1; i >= 0; i--)
	{
		const Stretch *stretch = list_nth(stretches, i);
		Stretch    *part;

		if (stretch->end <= lsn)
			break;
		part = palloc(sizeof(Stretch));
		*part = (Stretch) {Max(stretch->begin, lsn), stretch->end};
		found = lappend(found, part);
	}
	return found;
}

/* A checkpoint removes the records of a running transaction like all others. */
static bool
is_worth_reading(const List *parts, BlockNumber n_blocks)
{
	uint64		cost = FLUSH_COST;
	ListCell   *cell;

	foreach(cell, parts)
	{
		const Stretch *part = lfirst(cell);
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
	ListCell   *cell;

	foreach(cell, parts)
	{
		const Stretch *part = lfirst(cell);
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

static void
consider(Relation table, ItemPointer tid, bool is_new, HeapTupleHeader row, CommandId since)
{
	CommandId	command = is_new ? HeapTupleHeaderGetCmin(row) : HeapTupleHeaderGetCmax(row);
	RaftFile	file = {RelationGetRelid(table), table->rd_rel->relfilenode};

	if (command < since || raft_steps_cover(file, tid, is_new, command))
		return;
	raft_touched_note_writer(is_new ? HeapTupleHeaderGetXmin(row) :
							 HeapTupleHeaderGetUpdateXid(row));
	raft_touched_add(table, tid, is_new);
}

static void
search_page(Relation table, BlockNumber block, CommandId since)
{
	Buffer		buffer = ReadBuffer(table, block);
	Page		page = BufferGetPage(buffer);

	CHECK_FOR_INTERRUPTS();
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	for (OffsetNumber at = FirstOffsetNumber; at <= PageGetMaxOffsetNumber(page); at++)
	{
		HeapTupleHeader row;
		ItemPointerData tid;

		if (!ItemIdIsNormal(PageGetItemId(page, at)))
			continue;
		row = (HeapTupleHeader) PageGetItem(page, PageGetItemId(page, at));
		ItemPointerSet(&tid, block, at);
		if (raft_touched_by(HeapTupleHeaderGetXmin(row)))
			consider(table, &tid, true, row, since);
		if (raft_is_deleted_by_us(row))
			consider(table, &tid, false, row, since);
	}
	UnlockReleaseBuffer(buffer);
}

/* If the writer has released its lock, VACUUM FULL may have moved the rows to another file. */
void
raft_versions_find(Relation table, RaftMoment since, bool was_locked)
{
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "raft_pg search",
												  ALLOCSET_DEFAULT_SIZES);
	MemoryContext old_context = MemoryContextSwitchTo(context);
	BlockNumber n_blocks = RelationGetNumberOfBlocks(table);
	List	   *parts = stretches_since(since.lsn);
	List	   *blocks = NIL;
	ListCell   *cell;

	if (was_locked && RelationNeedsWAL(table) && is_worth_reading(parts, n_blocks) &&
		find_blocks(parts, table, &blocks))
	{
		foreach(cell, blocks)
			search_page(table, lfirst_oid(cell), since.command);
	}
	else
	{
		for (BlockNumber block = 0; block < n_blocks; block++)
			search_page(table, block, since.command);
	}
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
}
