/*-------------------------------------------------------------------------
 *
 * recover.c
 *	  Reads the log when a node starts.
 *
 * PostgreSQL's own recovery has already replayed the pages.  Up to the tail in block 0, the newest
 * records must be intact, indexes must have no gap, and terms must not decrease.  A damaged record
 * may have been acknowledged.  Without it, the node must not continue with its old identity,
 * because it could help to elect a leader that does not have the entry.
 *
 * The time for this must not grow with the log.  So of a long log's older part we only look up the
 * terms and configurations.  Its records are checked when they are read (reader.c).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"

#include "server/log/writer.h"

#define SCAN_BYTES		(64 * 1024)

/* State for reading the log's records in order from its pages, when the node starts. */
typedef struct RecordScan
{
	RaftLogWriter *writer;
	BufferAccessStrategy strategy;	/* bulk read: the log may exceed shared_buffers */
	uint64		pos;			/* log position of the first byte in "buffer" */
	StringInfoData buffer;
	Size		used;			/* bytes of "buffer" that scan_next() has returned */
} RecordScan;

/*
 * Reads from the pages until scan->buffer has at least "want" bytes after scan->used.  Returns
 * false if the log ends before that, or if a page does not have the expected contents.
 */
static bool
scan_fill(RecordScan *scan, Size want)
{
	const RaftLogMeta *meta = &scan->writer->meta;
	StringInfo	buffer = &scan->buffer;
	Size		have = buffer->len - scan->used;
	Size		more;

	if (have >= want)
		return true;

	memmove(buffer->data, buffer->data + scan->used, have);
	buffer->len = have;
	scan->pos += scan->used;
	scan->used = 0;

	more = Min(Max(want - have, SCAN_BYTES), meta->tail - scan->pos - have);
	if (have + more < want)
		return false;
	enlargeStringInfo(buffer, more);
	if (!raft_pages_copy(scan->writer->pages->file, &meta->map, scan->pos + have,
						 more, buffer->data + have, scan->strategy))
		return false;
	buffer->len += more;
	return true;
}

/*
 * Returns the next encoded record of the scan, with its decoded form in *entry and its size in
 * *length.  Raises an error if the record is damaged or does not have this index.
 */
static const uint8 *
scan_next(RecordScan *scan, RaftIndex index, RaftEntry *entry, uint32 *length)
{
	const uint8 *record;
	RaftIndex	found;
	RaftDecodeResult result;

	if (!scan_fill(scan, RAFT_RECORD_HEADER) ||
		!scan_fill(scan, raft_record_length((uint8 *) scan->buffer.data + scan->used)))
		raft_log_report_damage(index, "Its pages do not contain the whole record.");

	record = (uint8 *) scan->buffer.data + scan->used;
	result = raft_record_decode(record, scan->buffer.len - scan->used, MaxAllocSize,
								&found, entry, length);
	if (result != RAFT_DECODE_OK || found != index)
		raft_log_report_damage(index, raft_log_describe(result));
	scan->used += *length;
	return record;
}

/*
 * Records the term of the entry at "index" in boot->runs, which has one element for each sequence
 * of entries with the same term; *max_runs is its allocated length.  Raises an error if the term
 * is lower than that of the preceding entry, or higher than the node's current term.
 */
static void
note_term(RaftLogWriter *writer, RaftBoot *boot, uint32 *max_runs, RaftIndex index, RaftTerm term)
{
	RaftRun    *runs = (RaftRun *) boot->runs;
	RaftTerm	before = boot->n_runs > 0 ? runs[boot->n_runs - 1].term : writer->meta.base_term;

	if (term < before || term > writer->meta.term)
		raft_log_report_damage(index, psprintf("Its term %llu is not between %llu and %llu.",
											   (unsigned long long) term,
											   (unsigned long long) before,
											   (unsigned long long) writer->meta.term));
	if (boot->n_runs > 0 && term == before)
		return;
	if (boot->n_runs == *max_runs)
	{
		*max_runs *= 2;
		runs = repalloc(runs, *max_runs * sizeof(RaftRun));
		boot->runs = runs;
	}
	runs[boot->n_runs].first = index;
	runs[boot->n_runs].term = term;
	boot->n_runs++;
}

/*
 * Decodes the configuration entry at "index", and appends it to recovery->boot.configs and
 * recovery->config_data.  Only the newest RAFT_MAX_CONFIGS are kept, because no truncation of the
 * log can make an earlier one active again.
 */
static void
note_config(RaftLogRecovery *recovery, RaftIndex index, const uint8 *data, uint32 size)
{
	RaftBoot   *boot = &recovery->boot;
	RaftConfig *configs = (RaftConfig *) boot->configs;

	if (boot->n_configs == RAFT_MAX_CONFIGS)
	{
		pfree(recovery->config_data[0]);
		boot->n_configs--;
		memmove(configs, configs + 1, boot->n_configs * sizeof(configs[0]));
		memmove(recovery->config_data, recovery->config_data + 1,
				boot->n_configs * sizeof(recovery->config_data[0]));
		memmove(recovery->config_size, recovery->config_size + 1,
				boot->n_configs * sizeof(recovery->config_size[0]));
	}
	if (raft_config_decode(data, size, &configs[boot->n_configs], NULL) != RAFT_DECODE_OK)
		raft_log_report_damage(index, "It is not a valid configuration.");
	configs[boot->n_configs].index = index;
	recovery->config_data[boot->n_configs] = palloc(size);
	memcpy(recovery->config_data[boot->n_configs], data, size);
	recovery->config_size[boot->n_configs] = size;
	boot->n_configs++;
}

/*
 * Adds to *recovery the configuration that is active before the log's first entry, if a copy of it
 * was stored when entries were dropped.  Raises an error if that copy is damaged.
 */
static void
recover_base_config(RaftLogWriter *writer, RaftLogRecovery *recovery)
{
	const RaftLogMeta *meta = &writer->meta;
	uint8	   *data;

	if (meta->config_size == 0)
		return;
	data = palloc(meta->config_size);
	if (!raft_pages_read_config(writer->pages->file, meta, data))
		raft_log_report_damage(meta->config_index, "The copy of this configuration is damaged.");
	note_config(recovery, meta->config_index, data, meta->config_size);
	pfree(data);
}

/*
 * Finds by bisection the entries after "low" and up to "high" at which a new term begins, and
 * appends them to boot->runs, the list of terms with their first indexes.  Entry "low" must have
 * the term of that list's last element.  Terms never decrease, so the entries between two entries
 * of the same term need not be read.
 */
static void
search_terms(RaftLogWriter *writer, RaftBoot *boot, uint32 *max_runs, RaftIndex low, RaftIndex high)
{
	RaftIndex	middle = low + (high - low) / 2;
	RaftEntry	entry;

	raft_log_fetch(writer, high, &entry);
	if (middle == low)
		note_term(writer, boot, max_runs, high, entry.term);
	else if (entry.term != boot->runs[boot->n_runs - 1].term)
	{
		search_terms(writer, boot, max_runs, low, middle);
		search_terms(writer, boot, max_runs, middle, high);
	}
}

/*
 * Adds to *recovery the newest n configuration entries that precede index "before", the oldest
 * first; fewer if the log does not contain that many.
 */
static void
search_configs(RaftLogWriter *writer, RaftLogRecovery *recovery, RaftIndex before, int n)
{
	RaftIndex	index = raft_log_config_before(writer, before);
	RaftEntry	entry;

	if (n == 0 || index < writer->meta.first_index)
		return;
	if (index >= before)
		raft_log_report_damage(before, "Its page names a later configuration.");
	search_configs(writer, recovery, index, n - 1);
	raft_log_fetch(writer, index, &entry);
	note_config(recovery, index, entry.data, entry.size);
}

/*
 * Reads and checks the entries from index "first", whose record is at position "pos", to the end
 * of the log.  Adds their terms and configurations to *recovery, and copies the records into the
 * ring in shared memory.  Raises an error if one is damaged.
 */
static void
scan_entries(RaftLogWriter *writer, RaftLogRecovery *recovery, uint32 *max_runs, RaftIndex first,
			 uint64 pos)
{
	const RaftLogMeta *meta = &writer->meta;
	RecordScan	scan = {.writer = writer,.pos = pos};

	scan.strategy = GetAccessStrategy(BAS_BULKREAD);
	initStringInfo(&scan.buffer);

	for (RaftIndex index = first; index <= meta->last_index; index++)
	{
		RaftEntry	entry;
		uint32		length;
		const uint8 *record = scan_next(&scan, index, &entry, &length);

		recovery->clock = entry.clock;
		note_term(writer, &recovery->boot, max_runs, index, entry.term);
		if (entry.kind == RAFT_ENTRY_CONFIG)
			note_config(recovery, index, entry.data, entry.size);
		raft_ring_append(writer->shared, index, 1, (const char *) record, length);
		CHECK_FOR_INTERRUPTS();
	}
	if (scan.pos + scan.used != meta->tail)
		raft_log_report_damage(meta->last_index, "It is followed by unknown data.");

	pfree(scan.buffer.data);
	FreeAccessStrategy(scan.strategy);
}

/*
 * Fills *recovery with the terms and configurations of the log's entries, and loads the ring in
 * shared memory.  Only the newest entries, about raft_usual_log_bytes() of them, are all read and
 * checked.  Among older ones we only search for changes of term and for configurations.
 */
static void
recover_entries(RaftLogWriter *writer, RaftLogRecovery *recovery)
{
	const RaftLogMeta *meta = &writer->meta;
	RaftIndex	first = meta->first_index;
	uint64		pos = meta->first_pos;
	uint32		max_runs = 64;

	recovery->boot.runs = palloc(max_runs * sizeof(RaftRun));
	raft_ring_reset(writer->shared, writer->pages->file, &meta->map, first, pos);
	if (raft_log_used(writer) > raft_usual_log_bytes())
	{
		first = raft_log_index_to_free(writer->reader,
									   raft_log_used(writer) - raft_usual_log_bytes()) + 1;
		first = Min(first, meta->last_index);
	}
	if (first > meta->first_index)
	{
		/*
		 * The first call only records the term of the log's first entry in boot.runs.  The second
		 * call needs that to find where later terms begin.
		 */
		search_terms(writer, &recovery->boot, &max_runs, meta->first_index, meta->first_index);
		search_terms(writer, &recovery->boot, &max_runs, meta->first_index, first - 1);
		search_configs(writer, recovery, first, RAFT_MAX_CONFIGS);
		pos = raft_log_position(writer->reader, first);
		raft_ring_reset(writer->shared, writer->pages->file, &meta->map, first, pos);
	}
	scan_entries(writer, recovery, &max_runs, Max(first, meta->first_index), pos);
	raft_ring_compact(writer->shared, meta->first_index, meta->first_pos);
}

void
raft_log_recover(RaftLogWriter *writer, RaftLogRecovery *recovery)
{
	const RaftLogMeta *meta = &writer->meta;
	RaftBoot   *boot = &recovery->boot;

	memset(recovery, 0, sizeof(RaftLogRecovery));
	boot->term = meta->term;
	boot->vote = meta->vote;
	boot->lease_length = meta->lease_length;
	boot->first = meta->first_index;
	boot->last = meta->last_index;
	boot->base_term = meta->base_term;
	boot->commit = meta->commit;
	boot->applied = meta->first_index - 1;
	recovery->clock = meta->base_clock;
	recovery->skip_index = Min(meta->skip_index, meta->last_index);
	boot->configs = palloc(RAFT_MAX_CONFIGS * sizeof(RaftConfig));

	recover_base_config(writer, recovery);
	recover_entries(writer, recovery);
	writer->config_index = boot->n_configs == 0 ? 0 : boot->configs[boot->n_configs - 1].index;
}
