/*-------------------------------------------------------------------------
 *
 * pages.c
 *	  The pages of the table raft.log: layout, space on disk, reading.
 *
 * No function here uses a relcache entry, because the node worker runs outside transactions.
 * raft_pages_reserve() extends the file directly, through smgr.  The reading functions use shared
 * buffers: they share-lock one buffer at a time, and copy what they need.  No pin remains after a
 * call, because DROP EXTENSION would wait forever for a worker's pin.
 *
 * If a page has unexpected contents, the reading functions say so in their result instead of
 * raising an error, because the log's writer may have reused the page by then.  It is up to the caller to check
 * whether the log still has the wanted entries, and if so to report damage.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/lwlock.h"
#include "storage/smgr.h"

#include "server/log/pages.h"

StaticAssertDecl(RAFT_CONFIG_BLOCKS < 4,
				 "the base configuration and the meta page must fit one WAL record");
StaticAssertDecl(sizeof(RaftLogMeta) <= RAFT_PAGE_PAYLOAD, "the meta data must fit block 0");
StaticAssertDecl(sizeof(RaftLogHistory) <= RAFT_PAGE_PAYLOAD,
				 "the history of starts must fit one block");
StaticAssertDecl(RAFT_PAGE_PAYLOAD < RAFT_PAGE_NO_START, "offsets must fit 16 bits");

/* --- pins outside transactions --- */

static ResourceOwner own_owner = NULL;
static bool own_owner_busy = false;

/*
 * Releases the buffer pins that an error has left in own_owner, this file's resource owner, and
 * deletes the owner.  PostgreSQL 17 requires all three phases of ResourceOwnerRelease().
 */
static void
release_own_owner(void)
{
	/* Do not leave CurrentResourceOwner pointing to the owner that we are going to delete. */
	if (CurrentResourceOwner == own_owner)
		CurrentResourceOwner = NULL;
	ResourceOwnerRelease(own_owner, RESOURCE_RELEASE_BEFORE_LOCKS, false, true);
	ResourceOwnerRelease(own_owner, RESOURCE_RELEASE_LOCKS, false, true);
	ResourceOwnerRelease(own_owner, RESOURCE_RELEASE_AFTER_LOCKS, false, true);
	ResourceOwnerDelete(own_owner);
	own_owner = NULL;
	own_owner_busy = false;
}

/*
 * before_shmem_exit callback that unpins the log's buffers.  If a worker ends with an error outside
 * a transaction, nothing else would, and the pins would remain until the server is restarted.
 */
static void
release_at_exit(int code, Datum arg)
{
	if (own_owner == NULL)
		return;
	LWLockReleaseAll();
	release_own_owner();
}

/*
 * Prepares for pinning the log's buffers: outside a transaction, makes a private resource owner
 * the current one.  Returns the previous owner, to be passed to raft_pages_end().  Calls may be
 * nested.
 */
ResourceOwner
raft_pages_begin(void)
{
	static bool registered = false;
	ResourceOwner saved = CurrentResourceOwner;

	if (IsTransactionState() || (saved != NULL && saved == own_owner))
		return saved;

	if (own_owner_busy)
		release_own_owner();
	if (!registered)
	{
		before_shmem_exit(release_at_exit, (Datum) 0);
		registered = true;
	}
	if (own_owner == NULL)
		own_owner = ResourceOwnerCreate(NULL, "raft log");
	own_owner_busy = true;
	CurrentResourceOwner = own_owner;
	return saved;
}

void
raft_pages_end(ResourceOwner saved)
{
	if (CurrentResourceOwner == own_owner && saved != own_owner)
		own_owner_busy = false;
	CurrentResourceOwner = saved;
}

/* --- layout --- */

void
raft_page_init(Page page, RaftPageKind kind, uint64 page_no)
{
	RaftPageSpecial *special;

	PageInit(page, BLCKSZ, sizeof(RaftPageSpecial));
	special = (RaftPageSpecial *) PageGetSpecialPointer(page);
	special->magic = RAFT_LOG_MAGIC;
	special->kind = kind;
	special->page_no = page_no;
	special->first_index = 0;
	special->first_offset = RAFT_PAGE_NO_START;
}

/*
 * Returns the special space of a page of the log.  Returns NULL unless the page has this kind and
 * number: the block may never have been written, or may hold an older or newer page.
 */
RaftPageSpecial *
raft_page_check(Page page, RaftPageKind kind, uint64 page_no)
{
	RaftPageSpecial *special;

	if (PageIsNew(page) || PageGetSpecialSize(page) != MAXALIGN(sizeof(RaftPageSpecial)))
		return NULL;
	special = (RaftPageSpecial *) PageGetSpecialPointer(page);
	if (special->magic != RAFT_LOG_MAGIC || special->kind != kind || special->page_no != page_no)
		return NULL;
	return special;
}

/* Pins and share-locks a block. */
static Buffer
read_locked(RaftRelFile file, BlockNumber block, BufferAccessStrategy strategy)
{
	Buffer		buffer;

	buffer = ReadBufferWithoutRelcache(file, MAIN_FORKNUM, block, RBM_NORMAL, strategy, true);
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	return buffer;
}

/* --- space on disk --- */

#define BLOCKS_PER_STEP		2048	/* blocks to add between checks for interrupts */

/*
 * Extends the log's file with zeroed blocks to "want" blocks, if it is shorter, and syncs it.
 * This is used when the log is created or opened; size.c extends the file later on.  If "creating"
 * is true and an error occurs, such as a full disk, the file is emptied before the error is
 * rethrown.
 */
void
raft_pages_reserve(RaftRelFile file, BlockNumber want, bool creating)
{
	BlockNumber have = smgrnblocks(raft_smgropen(file), MAIN_FORKNUM);

	if (have >= want)
		return;

	PG_TRY();
	{
		while (have < want)
		{
			BlockNumber next = have + Min(want - have, BLOCKS_PER_STEP);

			raft_smgr_zeroextend(raft_smgropen(file), have, next);
			have = next;
			CHECK_FOR_INTERRUPTS();
		}
		smgrimmedsync(raft_smgropen(file), MAIN_FORKNUM);
	}
	PG_CATCH();
	{
		if (creating)
			raft_smgr_empty(raft_smgropen(file));
		PG_RE_THROW();
	}
	PG_END_TRY();
}

/* --- block 0 --- */

static uint32
meta_crc(const RaftLogMeta *meta)
{
	return raft_host_crc32c(0, meta, offsetof(RaftLogMeta, crc));
}

uint32
raft_history_crc(const RaftLogHistory *history)
{
	return raft_host_crc32c(0, (const char *) history + sizeof(history->crc),
							sizeof(RaftLogHistory) - sizeof(history->crc));
}

/* Sets meta->crc.  Call this after the last change to *meta, before writing it to block 0. */
void
raft_meta_seal(RaftLogMeta *meta)
{
	meta->unused = 0;
	meta->crc = meta_crc(meta);
}

static RaftMetaResult
check_meta(const RaftLogMeta *meta)
{
	if (meta->magic != RAFT_LOG_MAGIC)
		return RAFT_META_DAMAGED;
	if (meta->format != RAFT_LOG_FORMAT || meta->page_payload != RAFT_PAGE_PAYLOAD)
		return RAFT_META_FORMAT;
	if (meta->crc != meta_crc(meta) ||
		meta->map.n_extents > RAFT_MAX_EXTENTS ||
		meta->map.first_page != raft_page_of(meta->first_pos) ||
		meta->config_size > RAFT_MAX_CONFIG_BYTES ||
		meta->first_index == 0 ||
		meta->first_index > meta->last_index + 1 ||
		meta->first_pos > meta->tail ||
		meta->tail > raft_page_start(raft_page_map_end(&meta->map)))
		return RAFT_META_DAMAGED;
	return RAFT_META_OK;
}

/*
 * Returns true if the history block has ever been written.  A log's first start writes it, so a
 * table that has a history but a zeroed block 0 is not new, but damaged.
 */
static bool
has_history(RaftRelFile file)
{
	Buffer		buffer;
	bool		is_new;

	if (smgrnblocks(raft_smgropen(file), MAIN_FORKNUM) <= RAFT_HISTORY_BLOCK)
		return false;
	buffer = read_locked(file, RAFT_HISTORY_BLOCK, NULL);
	is_new = PageIsNew(BufferGetPage(buffer));
	UnlockReleaseBuffer(buffer);
	return !is_new;
}

RaftMetaResult
raft_pages_read_meta(RaftRelFile file, RaftLogMeta *meta)
{
	RaftMetaResult result = RAFT_META_DAMAGED;
	Buffer		buffer;
	Page		page;

	if (smgrnblocks(raft_smgropen(file), MAIN_FORKNUM) == 0)
		return RAFT_META_EMPTY;

	buffer = read_locked(file, RAFT_META_BLOCK, NULL);
	page = BufferGetPage(buffer);
	if (PageIsNew(page))
		result = RAFT_META_EMPTY;
	else if (raft_page_check(page, RAFT_PAGE_META, 0) != NULL)
	{
		memcpy(meta, PageGetContents(page), sizeof(RaftLogMeta));
		result = check_meta(meta);
	}
	UnlockReleaseBuffer(buffer);
	if (result == RAFT_META_EMPTY && has_history(file))
		result = RAFT_META_DAMAGED;
	return result;
}

/*
 * Copies the stored configuration, the one that is active before the log's first entry, to "out"
 * (meta->config_size bytes).  Returns false if its pages or its checksum do not match *meta.
 */
bool
raft_pages_read_config(RaftRelFile file, const RaftLogMeta *meta, uint8 *out)
{
	uint32		done = 0;

	for (uint32 i = 0; done < meta->config_size; i++)
	{
		Buffer		buffer = read_locked(file, RAFT_CONFIG_BLOCK + i, NULL);
		Page		page = BufferGetPage(buffer);
		uint32		part = Min(meta->config_size - done, RAFT_PAGE_PAYLOAD);
		bool		good = raft_page_check(page, RAFT_PAGE_CONFIG, i) != NULL;

		if (good)
			memcpy(out + done, PageGetContents(page), part);
		UnlockReleaseBuffer(buffer);
		if (!good)
			return false;
		done += part;
	}
	return raft_host_crc32c(0, out, done) == meta->config_crc;
}

/* Copies the list of the node's starts from its block.  Returns false if that block is damaged. */
bool
raft_pages_read_history(RaftRelFile file, RaftLogHistory *history)
{
	Buffer		buffer = read_locked(file, RAFT_HISTORY_BLOCK, NULL);
	Page		page = BufferGetPage(buffer);
	bool		good = raft_page_check(page, RAFT_PAGE_HISTORY, 0) != NULL;

	if (good)
		memcpy(history, PageGetContents(page), sizeof(RaftLogHistory));
	UnlockReleaseBuffer(buffer);
	return good && history->n_starts <= RAFT_LOG_MAX_STARTS &&
		history->crc == raft_history_crc(history);
}

/* --- the pages that hold the records --- */

/*
 * Pins and share-locks the block that "map" assigns to page page_no, sets *buffer, and returns the
 * page's special space.  Returns NULL, with nothing pinned, if the map does not cover that page or
 * the block holds another page.
 */
static const RaftPageSpecial *
read_ring_page(RaftRelFile file, const RaftPageMap *map, uint64 page_no,
			   BufferAccessStrategy strategy, Buffer *buffer)
{
	BlockNumber block = raft_page_block(map, page_no);
	const RaftPageSpecial *special;

	if (block == InvalidBlockNumber)
		return NULL;
	*buffer = read_locked(file, block, strategy);
	special = raft_page_check(BufferGetPage(*buffer), RAFT_PAGE_RING, page_no);
	if (special == NULL)
		UnlockReleaseBuffer(*buffer);
	return special;
}

/*
 * Copies "size" bytes at log position "pos" from the pages to "out".  Returns false if a page does
 * not contain those bytes, or no longer does.
 */
bool
raft_pages_copy(RaftRelFile file, const RaftPageMap *map, uint64 pos, Size size,
				char *out, BufferAccessStrategy strategy)
{
	while (size > 0)
	{
		uint64		page_no = raft_page_of(pos);
		Size		offset = pos - raft_page_start(page_no);
		Size		part = Min(size, RAFT_PAGE_PAYLOAD - offset);
		Buffer		buffer;
		Page		page;
		bool		good;

		if (read_ring_page(file, map, page_no, strategy, &buffer) == NULL)
			return false;
		page = BufferGetPage(buffer);
		good = ((PageHeader) page)->pd_lower >= RAFT_PAGE_HEADER + offset + part;
		if (good)
			memcpy(out, PageGetContents(page) + offset, part);
		UnlockReleaseBuffer(buffer);
		if (!good)
			return false;

		out += part;
		pos += part;
		size -= part;
	}
	return true;
}

/*
 * Sets *index to the lowest index whose record starts on page page_no or a later one.  Returns
 * false if that page is not found in the block that "map" assigns to it.
 */
bool
raft_pages_first_from(RaftRelFile file, const RaftPageMap *map, uint64 page_no, RaftIndex *index)
{
	Buffer		buffer;
	const RaftPageSpecial *special = read_ring_page(file, map, page_no, NULL, &buffer);

	if (special == NULL)
		return false;
	*index = special->first_index;
	UnlockReleaseBuffer(buffer);
	return true;
}

/*
 * Finds the position of record "index", which must start on this page, and the index of the newest
 * configuration before it.  Returns false if the page does not have the expected records.  The
 * preceding records that start on the page also end on it, so no other page is needed.
 */
static bool
walk_page(Page page, const RaftPageSpecial *special, RaftIndex index, uint64 *pos,
		  RaftIndex *config_index)
{
	const uint8 *payload = (const uint8 *) PageGetContents(page);
	Size		used = ((PageHeader) page)->pd_lower - RAFT_PAGE_HEADER;
	Size		offset = special->first_offset;

	if (offset == RAFT_PAGE_NO_START || special->first_index > index ||
		special->config_crc != raft_page_config_crc(special))
		return false;
	*config_index = special->config_index;
	for (RaftIndex i = special->first_index; i < index; i++)
	{
		RaftIndex	found;
		RaftEntry	entry;
		uint32		length;

		if (offset >= used ||
			raft_record_decode(payload + offset, used - offset, used - offset, &found, &entry,
							   &length) != RAFT_DECODE_OK || found != i)
			return false;
		if (entry.kind == RAFT_ENTRY_CONFIG)
			*config_index = i;
		offset += length;
	}
	*pos = raft_page_start(special->page_no) + offset;
	return true;
}

/*
 * Finds the byte position of the record with this index, and the index of the newest configuration
 * entry before it, by a binary search over the pages from first_pos to "tail" and a walk within
 * one page.  Returns false if the log is empty or the pages do not have the expected contents.
 */
bool
raft_pages_locate(RaftRelFile file, const RaftPageMap *map, uint64 first_pos,
				  uint64 tail, RaftIndex index, uint64 *pos, RaftIndex *config_index)
{
	uint64		low = raft_page_of(first_pos);
	uint64		high;
	Buffer		buffer;
	const RaftPageSpecial *special;
	bool		found;

	if (tail <= first_pos)
		return false;
	high = raft_page_of(tail - 1);

	/* find the last page whose first record is not after index */
	while (low < high)
	{
		uint64		middle = low + (high - low + 1) / 2;
		RaftIndex	there;

		if (!raft_pages_first_from(file, map, middle, &there))
			return false;
		if (there <= index)
			low = middle;
		else
			high = middle - 1;
	}

	special = read_ring_page(file, map, low, NULL, &buffer);
	if (special == NULL)
		return false;
	found = walk_page(BufferGetPage(buffer), special, index, pos, config_index);
	UnlockReleaseBuffer(buffer);
	return found;
}
