/*-------------------------------------------------------------------------
 *
 * base.c
 *	  Where the log starts, and what it must know about the entries before: term and clock of the
 *	  last one, and the configuration that is active there.
 *
 * The start of the log moves in two ways.  Compaction drops the oldest entries.  And if a Raft snapshot was
 * installed that the log cannot continue, because its entries end earlier or differ, all entries are dropped and
 * the log restarts after the snapshot.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"


#include "server/log/writer.h"

static void
set_config(RaftLogMeta *meta, RaftIndex index, const uint8 *config, uint32 size)
{
	meta->config_index = index;
	meta->config_size = size;
	meta->config_crc = raft_host_crc32c(0, config, size);
}

/* --- compaction --- */

void
raft_log_fetch(RaftLogWriter *writer, RaftIndex index, RaftEntry *entry)
{
	if (!raft_log_read_entry(writer->reader, index, &writer->scratch, entry))
		raft_log_report_damage(index, NULL);
}

RaftIndex
raft_log_config_before(RaftLogWriter *writer, RaftIndex index)
{
	const RaftLogMeta *meta = &writer->meta;
	RaftIndex	config_index = writer->config_index;
	uint64		pos;

	if (index <= meta->last_index &&
		!raft_pages_locate(writer->pages->file, &meta->map, meta->first_pos, meta->tail, index,
						   &pos, &config_index))
		raft_log_report_damage(index, NULL);
	return config_index;
}

void
raft_log_compact(RaftLogWriter *writer, RaftIndex index)
{
	ResourceOwner saved;
	RaftLogMeta meta = writer->meta;
	RaftIndex	config_index;
	RaftEntry	entry;

	if (index < meta.first_index)
		return;
	if (index > meta.last_index)
		elog(FATAL, "entry %llu is not in the Raft log, which ends at %llu",
			 (unsigned long long) index, (unsigned long long) meta.last_index);

	saved = raft_pages_begin();
	meta.first_pos = raft_log_position(writer->reader, index + 1);
	meta.first_index = index + 1;
	Assert(meta.first_pos >= writer->meta.first_pos && meta.first_pos <= meta.tail);
	meta.commit = Max(meta.commit, index);
	raft_log_fetch(writer, index, &entry);

	/* Terms never decrease along a log, and none is later than the node's current term. */
	Assert(entry.term >= meta.base_term && entry.term <= meta.term);
	meta.base_term = entry.term;
	meta.base_clock = entry.clock;
	raft_log_plan(&meta, writer->limit);

	config_index = raft_log_config_before(writer, index + 1);
	if (config_index >= writer->meta.first_index)
	{
		raft_log_fetch(writer, config_index, &entry);
		set_config(&meta, config_index, entry.data, entry.size);
		raft_meta_seal(&meta);
		writer->lsn = raft_pages_write_config(writer->pages, &meta, entry.data);
	}
	else
	{
		raft_meta_seal(&meta);
		writer->lsn = raft_pages_write_meta(writer->pages, &meta);
	}
	writer->meta = meta;
	raft_ring_compact(writer->shared, meta.first_index, meta.first_pos);
	raft_ring_set_map(writer->shared, &meta.map);
	raft_pages_end(saved);
}

/* --- what other processes can read --- */

/*
 * How often raft_log_read_base() tries to read before it returns false.  A read can fail because
 * the node worker drops entries at the same time.
 */
#define MAX_READS		10

/*
 * Fills *base with index, term and clock of the last entry that was dropped from the log, and with
 * the configuration that was active there.  Returns false if the stored copy of that configuration
 * cannot be read.
 */
static bool
read_dropped(RaftRelFile file, const RaftLogMeta *meta, RaftLogBase *base)
{
	uint8	   *config = palloc(RAFT_MAX_CONFIG_BYTES);

	*base = (RaftLogBase) {
		.index = meta->first_index - 1,.term = meta->base_term,.clock = meta->base_clock,
		.config_index = meta->config_index,.config = config,.config_size = meta->config_size
	};
	return raft_pages_read_config(file, meta, config);
}

/*
 * Fills *base from the entry at "index".  Returns false if that entry is not in the log.  The
 * configuration fields of *base are meaningful only if the entry is itself a configuration.
 */
static bool
read_entry(RaftLogReader *reader, RaftIndex index, RaftLogBase *base)
{
	RaftEntry	entry;

	if (!raft_log_read_entry(reader, index, makeStringInfo(), &entry))
		return false;
	*base = (RaftLogBase) {
		.index = index,.term = entry.term,.clock = entry.clock,
		.config_index = index,.config = entry.data,.config_size = entry.size
	};
	return true;
}

/*
 * Fills *base with term and clock of the entry at "index", and with the configuration that is
 * active there.  Returns false unless both that entry and the next one are in the log, and the
 * configuration can be read.
 */
static bool
read_inner(RaftLogReader *reader, RaftRelFile file, const RaftLogMeta *meta, RaftIndex index,
		   RaftLogBase *base)
{
	RaftLogBase entry;
	RaftIndex	config_index;

	if (!read_entry(reader, index, &entry) ||
		(config_index = raft_log_config_index(reader, index + 1)) == 0 ||
		!(config_index == meta->config_index && meta->first_index > 1 ?
		  read_dropped(file, meta, base) : read_entry(reader, config_index, base)))
		return false;
	base->index = index;
	base->term = entry.term;
	base->clock = entry.clock;
	return true;
}

bool
raft_log_read_base(RaftLogShared *shared, RaftRelFile file, RaftIndex index, RaftLogBase *base)
{
	RaftLogReader *reader = raft_log_reader_create(shared, file);
	RaftLogMeta meta;
	bool		found = false;

	for (int i = 0; !found && i < MAX_READS; i++)
	{
		if (raft_pages_read_meta(file, &meta) != RAFT_META_OK)
			continue;
		if (index != 0 && index + 1 != meta.first_index)
			found = read_inner(reader, file, &meta, index, base);
		else
			/* Use the last dropped entry; if there is none, entry 1, always a configuration. */
			found = meta.first_index == 1 ? read_entry(reader, 1, base) :
				read_dropped(file, &meta, base);
	}
	raft_log_reader_free(reader);
	base->known_in = meta.term;
	return found;
}

/* --- restarting the log --- */

/* Returns the term of the entry at "index", which must be from boot->first - 1 to boot->last. */
static RaftTerm
term_at(const RaftBoot *boot, RaftIndex index)
{
	RaftTerm	term = boot->base_term;

	for (uint32 i = 0; i < boot->n_runs && boot->runs[i].first <= index; i++)
		term = boot->runs[i].term;
	return term;
}

bool
raft_log_knows_base(const RaftLogRecovery *recovery, const RaftLogBase *base)
{
	const RaftBoot *boot = &recovery->boot;

	if (base->index + 1 < boot->first)
		return true;			/* the log has been compacted beyond the snapshot */
	return base->index <= boot->last && term_at(boot, base->index) == base->term;
}

void
raft_log_restart_after(RaftLogWriter *writer, RaftTerm term, RaftNodeId vote,
					   const RaftLogBase *base)
{
	ResourceOwner saved = raft_pages_begin();
	RaftLogMeta meta = writer->meta;

	if (base->index <= meta.commit)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("the Raft log does not contain the entry at which a snapshot was taken"),
				 errdetail("The snapshot was taken at index %llu in term %llu. The log is committed up to index %llu and has another entry there.",
						   (unsigned long long) base->index, (unsigned long long) base->term,
						   (unsigned long long) meta.commit)));
	if (term < meta.term || term < base->term)
		elog(FATAL, "term %llu of the Raft log would go back to %llu",
			 (unsigned long long) Max(meta.term, base->term), (unsigned long long) term);

	meta.term = term;
	meta.vote = vote;

	/*
	 * Start on a new page.  Readers find a record by counting from the index of the first record
	 * on its page, so the indexes on a page must have no gap.
	 */
	meta.first_pos = meta.tail = raft_page_start(raft_next_page(meta.tail));
	meta.first_index = base->index + 1;
	meta.last_index = meta.commit = base->index;
	meta.base_term = base->term;
	meta.base_clock = base->clock;
	meta.truncations++;
	raft_log_plan(&meta, writer->limit);
	set_config(&meta, base->config_index, base->config, base->config_size);
	raft_meta_seal(&meta);
	writer->lsn = raft_pages_write_config(writer->pages, &meta, base->config);

	writer->meta = meta;
	writer->config_index = base->config_index;
	raft_ring_reset(writer->shared, writer->pages->file, &meta.map, meta.first_index,
					meta.first_pos);
	raft_ring_set_ready(writer->shared);
	raft_pages_end(saved);
}
