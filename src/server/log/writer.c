/*-------------------------------------------------------------------------
 *
 * writer.c
 *	  Changes the log.  Only the group's node worker does so.
 *
 * A change is written first to the pages, as WAL records, and then to the ring, where readers see
 * it.  Only raft_log_open() waits for the disk; otherwise another process flushes.
 *
 * After an error the writer must not be used again.  The worker ends, and the next raft_log_open()
 * uses what block 0 contains.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "server/log/writer.h"

/* --- opening --- */

StaticAssertDecl(UINT64CONST(1024) * 1024 * RAFT_MAX_LOG_SIZE_MB / BLCKSZ < MaxBlockNumber,
				 "the pages of the largest log can be numbered");

/*
 * Copies the encoded configuration "bootstrap" to "config", and returns the size of the copy.  If
 * the configuration has only one member, without a log ID, the copy gets log_id as that member's.
 * A larger group agrees on its members' log IDs later, in another entry.
 */
static uint32
name_single_log(uint8 config[RAFT_MAX_CONFIG_BYTES], const uint8 *bootstrap, uint32 size,
				uint64 log_id)
{
	RaftConfig	decoded;
	RaftMemberInfo members[RAFT_MAX_MEMBERS];

	if (raft_config_decode(bootstrap, size, &decoded, members) != RAFT_DECODE_OK)
		elog(ERROR, "invalid configuration for a new Raft log");
	if (decoded.n_members == 1 && members[0].log_id == 0)
		members[0].log_id = log_id;
	return (uint32) raft_config_encode(config, RAFT_MAX_CONFIG_BYTES, members, decoded.n_members,
									   decoded.highest_id);
}

/* Writes the first entry of a new group's log, which is the same on every member. */
static void
write_bootstrap(RaftLogWriter *writer, const uint8 *bootstrap, uint32 bootstrap_size)
{
	RaftLogMeta *meta = &writer->meta;
	uint8	   *config = palloc(RAFT_MAX_CONFIG_BYTES);
	RaftEntry	entry = {.term = 1,.kind = RAFT_ENTRY_CONFIG,.data = config};
	uint8		header[RAFT_RECORD_HEADER];

	entry.size = name_single_log(config, bootstrap, bootstrap_size, meta->log_id);
	meta->term = 1;
	meta->first_index = 1;
	meta->last_index = 1;
	meta->tail = RAFT_RECORD_HEADER + entry.size;
	raft_meta_seal(meta);

	raft_record_header(header, 1, &entry);
	resetStringInfo(&writer->scratch);
	appendBinaryStringInfo(&writer->scratch, (char *) header, RAFT_RECORD_HEADER);
	appendBinaryStringInfo(&writer->scratch, (const char *) config, entry.size);
	raft_pages_write(writer->pages, meta, 0, 1, 0, writer->scratch.data, writer->scratch.len);
	pfree(config);
}

/*
 * Creates a log, which begins after the Raft snapshot "base" or, if that is NULL, with "bootstrap"
 * as entry 1.  is_empty says that the table holds no log yet.  Reserves the file's space first and
 * writes block 0 last, so that a full disk or a crash leaves either the table as it was or a
 * complete log.
 */
static void
create_log(RaftLogWriter *writer, const RaftLogIdentity *identity,
		   const uint8 *bootstrap, uint32 bootstrap_size, const RaftLogBase *base, bool is_empty)
{
	RaftLogMeta *meta = &writer->meta;

	memset(meta, 0, sizeof(RaftLogMeta));
	meta->magic = RAFT_LOG_MAGIC;
	meta->format = RAFT_LOG_FORMAT;
	meta->page_payload = RAFT_PAGE_PAYLOAD;
	memcpy(meta->group, identity->group, RAFT_GROUP_ID_BYTES);
	meta->node = identity->node;
	meta->log_id = identity->new_log_id != 0 ? identity->new_log_id : raft_log_random();

	raft_pages_reserve(writer->pages->file, raft_log_first_blocks(), is_empty);
	raft_log_open_file(writer);
	raft_log_set_identity(meta, writer->pages->file, identity);
	if (base != NULL)
		raft_log_restart_after(writer, base->known_in, 0, base);
	else
		write_bootstrap(writer, bootstrap, bootstrap_size);
}

/*
 * Brings the log in line with the last installed Raft snapshot: restarts the log after the snapshot if it does not
 * have the snapshot's last entry, and adopts the term of the snapshot's source if that is newer.
 *
 * This is needed if the node worker ended after the snapshot was committed, but before the core
 * knew of it.  The snapshot contains only the effects of committed entries, and the core
 * acknowledges entries up to its index without comparing them.  So the node must no longer follow
 * a leader of an older term, which may have other entries there.
 */
static void
follow_base(RaftLogWriter *writer, const RaftLogBase *base, RaftLogRecovery *recovery)
{
	bool		is_newer = base->known_in > writer->meta.term;
	RaftWrite	write = {
		.term = is_newer ? base->known_in : writer->meta.term,
		.vote = is_newer ? 0 : writer->meta.vote,.lease_length = writer->meta.lease_length
	};

	if (!raft_log_knows_base(recovery, base))
		raft_log_restart_after(writer, Max(write.term, base->term), write.vote, base);
	else if (is_newer)
		raft_log_write(writer, &write, NULL, 0, 0);
	else
		return;
	raft_log_recover(writer, recovery);
}

/*
 * Returns true if this node was cloned from another member and has joined under a new identity,
 * but the table still holds the other member's log.  The caller then replaces that log by a new
 * one.
 */
static bool
is_of_original(const RaftLogMeta *meta, const RaftLogIdentity *identity, const RaftLogBase *base)
{
	return identity->new_log_id != 0 && base != NULL && meta->log_id != identity->new_log_id &&
		meta->node != identity->node &&
		memcmp(meta->group, identity->group, RAFT_GROUP_ID_BYTES) == 0;
}

RaftLogWriter *
raft_log_open(RaftLogShared *shared, RaftRelFile file, const RaftLogIdentity *identity,
			  const uint8 *bootstrap, uint32 bootstrap_size,
			  const RaftLogBase *base, RaftLogRecovery *recovery)
{
	ResourceOwner saved = raft_pages_begin();
	MemoryContext caller = MemoryContextSwitchTo(raft_context_create("raft log"));
	RaftLogWriter *writer = palloc0(sizeof(RaftLogWriter));
	RaftMetaResult result;

	writer->shared = shared;
	writer->pages = raft_pages_open(file);
	writer->reader = raft_log_reader_create(shared, file);
	initStringInfo(&writer->scratch);

	result = raft_pages_read_meta(file, &writer->meta);
	raft_log_check_meta(result, &writer->meta);
	if (result == RAFT_META_EMPTY || is_of_original(&writer->meta, identity, base))
		create_log(writer, identity, bootstrap, bootstrap_size, base, result == RAFT_META_EMPTY);
	else
	{
		raft_log_check_identity(&writer->meta, file, identity);

		/*
		 * The file may be missing blocks for future pages after a crash or a restore, because
		 * extensions are not WAL-logged.  Insist only on the length of a new log, since the disk
		 * may be full.
		 */
		raft_pages_reserve(file, Min(raft_page_map_blocks(&writer->meta.map),
									 raft_log_first_blocks()), false);
		raft_log_open_file(writer);
	}

	MemoryContextSwitchTo(caller);
	raft_log_recover(writer, recovery);
	if (base != NULL)
		follow_base(writer, base, recovery);
	if (memcmp(writer->meta.group, identity->group, RAFT_GROUP_ID_BYTES) != 0)
	{
		raft_log_leave_group(writer, identity, bootstrap, bootstrap_size, recovery->clock);
		raft_log_recover(writer, recovery);
		recovery->has_left_group = true;
	}

	raft_log_begin_incarnation(writer, recovery);
	XLogFlush(writer->lsn);
	recovery->log_id = writer->meta.log_id;

	raft_ring_set_ready(shared);
	raft_pages_end(saved);
	return writer;
}

/* --- writing --- */

/*
 * Returns the number of bytes that can be appended to the log before its page map is exhausted.
 * The page with the log's first record does not count as free, even if a part of it was dropped.
 */
static uint64
free_after(const RaftLogMeta *meta)
{
	return raft_page_start(raft_page_map_end(&meta->map)) - meta->tail;
}

uint64
raft_log_free(RaftLogWriter *writer)
{
	return free_after(&writer->meta);
}

/*
 * Ends the process (FATAL) if a write would lower the term, leave a gap in the indexes, or has
 * records that are malformed or do not fit.  After such a write the core's view of the log would
 * be wrong, so the node worker cannot go on.  The server's data is intact, so no PANIC is needed.
 */
static void
check_write(const RaftLogMeta *meta, const RaftWrite *write, const char *records, Size size)
{
	Size		seen = 0;

	if (write->term < meta->term)
		elog(FATAL, "term %llu of the Raft log would go back to %llu",
			 (unsigned long long) meta->term, (unsigned long long) write->term);
	if (write->n_entries > 0 && write->first != meta->last_index + 1)
		elog(FATAL, "entry %llu would follow entry %llu of the Raft log",
			 (unsigned long long) write->first, (unsigned long long) meta->last_index);
	for (uint32 i = 0; i < write->n_entries; i++)
	{
		uint32		length = 0;

		if (seen + RAFT_RECORD_HEADER <= size)
			length = raft_record_length((const uint8 *) records + seen);
		if (length < RAFT_RECORD_HEADER || length > size - seen)
			elog(FATAL, "the records to write to the Raft log are malformed");
		seen += length;
	}
	if (seen != size)
		elog(FATAL, "the records to write to the Raft log are malformed");
	if (size > free_after(meta))
		elog(FATAL,
			 "%zu bytes do not fit the " UINT64_FORMAT " bytes that are free in the Raft log",
			 size, free_after(meta));
}

/*
 * Removes the entries from index "from" on, in *meta and in shared memory; the caller writes *meta
 * to block 0.  Ends the process (FATAL) if that entry is committed or already dropped.
 */
static void
truncate_tail(RaftLogWriter *writer, RaftLogMeta *meta, RaftIndex from)
{
	uint64		pos;

	if (from < meta->first_index || from <= meta->commit)
		elog(FATAL, "entries from %llu on would be truncated from the Raft log, which begins at %llu and is committed up to %llu",
			 (unsigned long long) from, (unsigned long long) meta->first_index,
			 (unsigned long long) meta->commit);

	pos = raft_log_position(writer->reader, from);
	meta->last_index = from - 1;
	meta->tail = pos;
	meta->truncations++;
	writer->config_index = raft_log_config_before(writer, from);
	raft_ring_truncate(writer->shared, from, pos);
}

/*
 * Updates *config_index, meta->skip_index and meta->xid_term if the records being written include
 * a configuration, a RAFT_ENTRY_SKIP, or an entry with a transaction ID, respectively.  Readers
 * then need not search the log for such entries.
 */
static void
note_entries(RaftLogMeta *meta, RaftIndex *config_index, const RaftWrite *write,
			 const char *records)
{
	const uint8 *record = (const uint8 *) records;

	for (uint32 i = 0; i < write->n_entries; i++)
	{
		if (raft_record_kind(record) == RAFT_ENTRY_CONFIG)
			*config_index = write->first + i;
		if (raft_record_kind(record) == RAFT_ENTRY_SKIP)
			meta->skip_index = write->first + i;
		if (raft_record_xid(record) != 0)
			meta->xid_term = write->term;
		record += raft_record_length(record);
	}
}

void
raft_log_write(RaftLogWriter *writer, const RaftWrite *write, const char *records,
			   Size size, RaftIndex commit)
{
	ResourceOwner saved = raft_pages_begin();
	RaftLogMeta meta = writer->meta;
	uint64		pos;
	RaftIndex	config_index;
	bool		truncate = write->truncate_from != 0 &&
		write->truncate_from <= meta.last_index;

	if (truncate)
		truncate_tail(writer, &meta, write->truncate_from);
	check_write(&meta, write, records, size);

	/* A node never changes its vote within a term (Raft paper, section 5.2). */
	Assert(write->term > meta.term || meta.vote == 0 || write->vote == meta.vote);
	meta.term = write->term;
	meta.vote = write->vote;
	meta.lease_length = write->lease_length;
	pos = meta.tail;

	/*
	 * Records on more than three pages need several WAL records, of which only the last updates
	 * block 0.  After a crash between them, block 0 would still count the truncated entries, whose
	 * bytes are overwritten.  So write the truncation first, in a WAL record of its own.
	 */
	if (truncate && !raft_pages_write_is_atomic(pos, size))
	{
		raft_meta_seal(&meta);
		raft_pages_write_meta(writer->pages, &meta);
	}

	if (write->n_entries > 0)
		meta.last_index = write->first + write->n_entries - 1;
	meta.tail = pos + size;
	config_index = writer->config_index;
	note_entries(&meta, &writer->config_index, write, records);
	meta.commit = Max(meta.commit, Min(commit, meta.last_index));

	/* The log has all committed entries that it has not dropped, and has dropped no others. */
	Assert(meta.first_index - 1 <= meta.commit && meta.commit <= meta.last_index);
	Assert(meta.first_pos <= meta.tail);
	raft_meta_seal(&meta);
	writer->lsn = raft_pages_write(writer->pages, &meta, pos, write->first, config_index, records,
								   size);
	writer->meta = meta;

	/* The caller flushes up to writer->lsn before it acknowledges these entries. */
	Assert(!XLogRecPtrIsInvalid(writer->lsn));
	if (write->n_entries > 0)
		raft_ring_append(writer->shared, write->first, write->n_entries, records, size);
	raft_pages_end(saved);
}

XLogRecPtr
raft_log_end(RaftLogWriter *writer)
{
	return writer->lsn;
}
