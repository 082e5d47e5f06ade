/*-------------------------------------------------------------------------
 *
 * size.c
 *	  Makes the log's table grow and shrink with its contents.
 *
 * The node worker must not wait for the disk.  So it only says how many blocks it wants, and uses
 * those that the file is known to have.  The flusher extends the file, ahead of need.  The
 * maintenance worker truncates it, since that may take long.
 *
 *	  |<-- mapped to pages: <= wanted -->|
 *	  |<------------- usable ------------------->|
 *	  |<------------------ the file ------------------>|
 *
 * The node worker lowers "wanted" only after it has written a map without the blocks beyond, and
 * the file is truncated only after that WAL record is durable.  Extensions are not WAL-logged: a
 * page is logged as a full image when it is first written, and replay extends the file.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"


#include "access/table.h"
#include "access/xlog.h"
#include "catalog/storage.h"
#include "miscadmin.h"
#include "server/log/writer.h"
#include "storage/latch.h"
#include "storage/smgr.h"
#include "storage/standby.h"
#include "util/disk_reserve.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "utils/rel.h"

#define BLOCKS_PER_MB		(1024 * 1024 / BLCKSZ)

/*
 * The length that the log's table should have is rounded up to a multiple of this many blocks.
 * The flusher also extends the file by at most this much between two WAL flushes.
 */
#define STEP_BLOCKS			(4 * BLOCKS_PER_MB)

/*
 * The log's table should be longer than its contents by MIN_SLACK_BLOCKS, or by 1/SLACK_SHARE of
 * the contents if that is more, so that appends need not wait for an extension.
 * raft_pg.max_log_size takes precedence.
 */
#define MIN_SLACK_BLOCKS	(16 * BLOCKS_PER_MB)
#define SLACK_SHARE			4

/*
 * A new log's table has FIRST_BLOCKS.  That holds the reserve of worker/space.c and several entries
 * of the largest size.  Until the table has its usual length, it grows by EARLY_GROWTH blocks for each
 * page that is written, so that it soon is MIN_SLACK_BLOCKS ahead.
 */
#define FIRST_BLOCKS		(8 * BLOCKS_PER_MB)
#define EARLY_GROWTH		4

/* --- the node worker --- */

/* Returns the number of blocks that a busy log's table has while no member lags. */
static BlockNumber
usual_blocks(void)
{
	return (BlockNumber) (raft_usual_log_bytes() / BLCKSZ);
}

/* Returns raft_pg.max_log_size in blocks. */
static BlockNumber
most_blocks(void)
{
	return (BlockNumber) raft_max_log_size_mb * BLOCKS_PER_MB;
}

BlockNumber
raft_log_first_blocks(void)
{
	return Min(FIRST_BLOCKS, most_blocks());
}

/*
 * Returns the number of blocks that the table should have for its present contents.  For a new log we count all
 * that was ever written to it, so that dropping entries does not make it shrink again.
 */
static BlockNumber
ideal_blocks(RaftLogWriter *writer)
{
	uint64		used = RAFT_RING_BLOCK + raft_log_used(writer) / RAFT_PAGE_PAYLOAD;
	uint64		ideal = TYPEALIGN64(STEP_BLOCKS, used + Max(MIN_SLACK_BLOCKS, used / SLACK_SHARE));
	uint64		steps = raft_page_of(writer->meta.tail) * EARLY_GROWTH / STEP_BLOCKS;

	ideal = Min(Max(ideal, usual_blocks()), FIRST_BLOCKS + steps * STEP_BLOCKS);
	return (BlockNumber) Min(ideal, most_blocks());
}

uint64
raft_log_used(RaftLogWriter *writer)
{
	return writer->meta.tail - raft_page_start(raft_page_of(writer->meta.first_pos));
}

uint64
raft_log_bytes_after(RaftLogWriter *writer, RaftIndex index)
{
	ResourceOwner saved = raft_pages_begin();
	uint64		pos = raft_log_position(writer->reader, Max(index + 1, writer->meta.first_index));

	raft_pages_end(saved);
	return writer->meta.tail - pos;
}

uint64
raft_log_capacity(RaftLogWriter *writer)
{
	uint64		blocks = most_blocks();

	if (writer->cannot_grow)
		blocks = Min(blocks, writer->limit);
	return (blocks - RAFT_RING_BLOCK) * RAFT_PAGE_PAYLOAD;
}

bool
raft_log_is_growing(RaftLogWriter *writer)
{
	return !writer->cannot_grow && writer->limit < ideal_blocks(writer);
}

bool
raft_log_is_shrinking(RaftLogWriter *writer)
{
	return raft_page_map_blocks(&writer->meta.map) > ideal_blocks(writer);
}

void
raft_log_plan(RaftLogMeta *meta, BlockNumber limit)
{
	meta->map = raft_page_map_plan(&meta->map, raft_page_of(meta->first_pos),
								   raft_next_page(meta->tail), limit);
}

void
raft_log_open_file(RaftLogWriter *writer)
{
	RaftLogFile *file = raft_ring_file(writer->shared);

	/*
	 * Lock out the flusher and the maintenance worker, which may still be changing the file's
	 * length at the request of the previous node worker.
	 */
	LWLockAcquire(&file->lock, LW_EXCLUSIVE);

	/*
	 * Close the file before measuring it: mdnblocks() would trust segments that were opened before
	 * a truncation.
	 */
	smgrclose(raft_smgropen(writer->pages->file));
	writer->limit = smgrnblocks(raft_smgropen(writer->pages->file), MAIN_FORKNUM);
	file->file = writer->pages->file;
	file->writer_pid = MyProcPid;
	SpinLockAcquire(&file->mutex);
	file->wanted = file->usable = writer->usable = writer->limit;
	file->cannot_grow = false;
	SpinLockRelease(&file->mutex);
	LWLockRelease(&file->lock);
	raft_log_plan(&writer->meta, writer->limit);
}

/*
 * Assigns the log's future pages to blocks below "limit", writes the new page map to block 0, and
 * returns true.  Returns false if it has changed nothing: either the limit is unchanged, or a
 * lower limit would leave too little room for appends, because entries that cannot be dropped yet
 * occupy the blocks below it.  Without room, the node could not even append a leader's no-op
 * entry.
 */
bool
raft_log_set_limit(RaftLogWriter *writer, BlockNumber limit)
{
	RaftLogMeta meta = writer->meta;
	uint64		end = raft_page_map_end(&meta.map);
	ResourceOwner saved;

	/*
	 * If the log is empty and its map reaches beyond the limit, continue on a new page.  Otherwise
	 * the block of the partly filled last page could prevent the table from shrinking.
	 */
	if (meta.first_index > meta.last_index && raft_page_map_blocks(&meta.map) > limit)
	{
		meta.first_pos = meta.tail = raft_page_start(raft_next_page(meta.tail));
		meta.truncations++;
	}
	else if (limit == writer->limit)
		return false;

	raft_log_plan(&meta, limit);
	if (limit < writer->limit &&
		raft_page_map_end(&meta.map) < Min(end, raft_next_page(meta.tail) + limit / 8))
		return false;

	saved = raft_pages_begin();
	raft_meta_seal(&meta);
	writer->lsn = raft_pages_write_meta(writer->pages, &meta);
	raft_injection_point("log_mapped");
	if (meta.tail != writer->meta.tail)
		raft_ring_reset(writer->shared, writer->pages->file, &meta.map, meta.first_index,
						meta.first_pos);
	raft_ring_set_map(writer->shared, &meta.map);
	writer->meta = meta;
	writer->limit = limit;
	raft_pages_end(saved);
	return true;
}

/*
 * Publishes how long the log's file should be, starts to use blocks that were added, and returns
 * whether another process must now be woken to extend or truncate the file.  While the log is
 * larger than usual_blocks(), a file that is only a little too long is not truncated,
 * since the log may grow again.
 */
RaftLogNeed
raft_log_adjust_size(RaftLogWriter *writer)
{
	RaftLogFile *file = raft_ring_file(writer->shared);
	BlockNumber ideal = ideal_blocks(writer);
	BlockNumber wanted = Max(Max(ideal, writer->limit), raft_page_map_blocks(&writer->meta.map));
	BlockNumber tolerated = wanted + (wanted > usual_blocks() ? wanted / SLACK_SHARE : 0);
	BlockNumber usable;
	bool		is_news;
	bool		has_grown;

	SpinLockAcquire(&file->mutex);
	is_news = file->wanted != wanted;
	file->wanted = wanted;
	file->lsn = writer->lsn;
	usable = file->usable;
	has_grown = usable > writer->usable;
	writer->usable = usable;
	file->cannot_grow &= wanted > usable;
	writer->cannot_grow = file->cannot_grow;
	SpinLockRelease(&file->mutex);

	if (raft_log_set_limit(writer, Min(ideal, usable)))

		/*
		 * The map has changed, so run the main loop again: proposals may be waiting for room, and
		 * the next call may be able to ask for a shorter file.
		 */
		SetLatch(MyLatch);
	if (is_news && wanted > usable)
		return RAFT_LOG_NEEDS_EXTENSION;

	/* The flusher may have finished an extension that we no longer want. */
	if ((is_news || has_grown) && usable > Max(wanted, Min(tolerated, most_blocks())))
		return RAFT_LOG_NEEDS_TRUNCATION;
	return RAFT_LOG_NEEDS_NOTHING;
}

/* --- the flusher --- */

/*
 * Raises an error if the disk is too full for the log to grow to this many blocks.  Any size is
 * allowed if statvfs() fails.
 *
 * A disk without room for WAL would stop the server.  So two WAL segments have to remain free, and
 * "max_wal_size" if the log exceeds its usual length.  Then we also require as much free space as
 * the log's size, because applying its entries makes the tables grow, too.
 */
static void
check_disk(RaftRelFile file, BlockNumber blocks)
{
	char	   *path = raft_rel_path(file);
	uint64		needed = (uint64) max_wal_size_mb * 1024 * 1024 + (uint64) blocks * BLCKSZ;
	uint64		room = raft_disk_free_bytes(path);

	if (blocks > usual_blocks() && room < needed)
		ereport(ERROR,
				(errcode(ERRCODE_DISK_FULL),
				 errmsg("its disk has %llu MB free, which is less than \"max_wal_size\" and the size of the log together",
						(unsigned long long) room / (1024 * 1024))));
	if (room < 2 * (uint64) wal_segment_size + STEP_BLOCKS * BLCKSZ)
		ereport(ERROR,
				(errcode(ERRCODE_DISK_FULL),
				 errmsg("its disk has only %llu MB free", (unsigned long long) room / (1024 * 1024))));
}

/*
 * Extends the file to "blocks" blocks.  Returns NULL on success; otherwise catches the error and
 * returns it.  The caller holds an LWLock and so holds off interrupts.  An error resets
 * InterruptHoldoffCount, so we restore that count afterwards.
 */
static ErrorData *
try_to_extend(RaftRelFile file, BlockNumber blocks)
{
	MemoryContext context = CurrentMemoryContext;
	uint32		holdoffs = raft_interrupts_allow();
	ErrorData  *volatile error = NULL;

	PG_TRY();
	{
		BlockNumber have = smgrnblocks(raft_smgropen(file), MAIN_FORKNUM);

		check_disk(file, blocks);
		raft_injection_point("log_extending");
		if (have < blocks)
			raft_smgr_zeroextend(raft_smgropen(file), have, blocks);
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
	}
	PG_END_TRY();
	raft_interrupts_hold(holdoffs);

	/* Close the file: the flusher gets no invalidation messages, so it would miss a truncation. */
	smgrclose(raft_smgropen(file));
	return error;
}

/* Returns how many more blocks the node worker wants; less than 0 if the file is too long. */
static int64
missing_blocks(RaftLogFile *file)
{
	int64		missing;

	SpinLockAcquire(&file->mutex);
	missing = (int64) file->wanted - file->usable;
	SpinLockRelease(&file->mutex);
	return missing;
}

bool
raft_log_needs_extension(RaftLogShared *shared)
{
	return missing_blocks(raft_ring_file(shared)) > 0;
}

bool
raft_log_extend(RaftLogShared *shared)
{
	RaftLogFile *file = raft_ring_file(shared);
	BlockNumber blocks;
	ErrorData  *error;
	bool		was_full;

	if (!LWLockConditionalAcquire(&file->lock, LW_SHARED))
		return false;
	SpinLockAcquire(&file->mutex);
	blocks = Max(file->usable, Min(file->wanted, file->usable + STEP_BLOCKS));
	SpinLockRelease(&file->mutex);

	error = try_to_extend(file->file, blocks);

	SpinLockAcquire(&file->mutex);
	was_full = file->cannot_grow;
	file->cannot_grow = error != NULL;
	if (error == NULL)
		file->usable = blocks;
	SpinLockRelease(&file->mutex);
	LWLockRelease(&file->lock);

	if (error != NULL && !was_full)
		ereport(WARNING,
				(errcode(error->sqlerrcode),
				 errmsg("the Raft log cannot grow: %s", error->message),
				 errdetail("Entries that a member does not have are dropped, and that member will need a snapshot.")));
	return error == NULL;
}

/* --- the maintenance worker --- */

/*
 * Truncates the log's file to the length that the node worker wants, if it is longer.
 *
 * RelationTruncate() expects that nobody reads the blocks.  We ensure that with file->lock and not
 * with AccessExclusiveLock, since our workers read without locking the table, and pg_dump would
 * hold us up.  Readers on a hot standby do not take file->lock, so we write a WAL record that locks
 * the table there, as the truncation by VACUUM does.
 */
void
raft_log_truncate(RaftLogShared *shared)
{
	RaftLogFile *file = raft_ring_file(shared);
	Relation	log;
	BlockNumber blocks;
	XLogRecPtr	lsn;

	if (missing_blocks(file) >= 0)
		return;
	log = table_open(raft_log_find_relation(), RowExclusiveLock);
	if (XLogStandbyInfoActive())
	{
		LogAccessExclusiveLockPrepare();
		LogAccessExclusiveLock(MyDatabaseId, RelationGetRelid(log));
	}
	LWLockAcquire(&file->lock, LW_EXCLUSIVE);
	SpinLockAcquire(&file->mutex);
	blocks = file->wanted;
	lsn = file->lsn;
	file->usable = Min(file->usable, blocks);
	SpinLockRelease(&file->mutex);

	if (RelationGetNumberOfBlocks(log) > blocks)
	{
		XLogFlush(lsn);
		raft_injection_point("log_truncating");
		RelationTruncate(log, blocks);
		raft_injection_point("log_truncated");
	}
	LWLockRelease(&file->lock);
	table_close(log, RowExclusiveLock);
}
