/*-------------------------------------------------------------------------
 *
 * image.c
 *	  The bytes on a node's disk: a first block, followed by entry records, as in
 *	  the server's log.
 *
 *		meta: term, vote, first, last, positions			 tail
 *		bytes	... | record | record | record | record |^| left over, torn
 *				^ first_position
 *
 * Records are written first, and the first block last and atomically.  So anything after the tail
 * was never durable, and is not read.  An append after a truncation could overwrite records to
 * which the old first block still refers, so the truncation is written separately before.
 * All records between the first position and the tail must be intact: they may have been
 * acknowledged, so a node that has lost one must not continue with its identity.
 *
 *-------------------------------------------------------------------------
 */
#include <stddef.h>
#include <string.h>

#include "host_mutants.h"

static uint64_t
meta_crc(const DiskMeta *meta)
{
	return raft_host_crc32c(0, meta, offsetof(DiskMeta, crc));
}

/* Writes the first block, from what the node knows. */
static void
write_meta(DiskImage *image)
{
	image->meta.crc = meta_crc(&image->meta);
	image->block = image->meta;
}

/* Creates a disk with only a first block. */
void
image_format(DiskImage *image)
{
	memset(image, 0, sizeof(*image));
	image->meta.first = 1;
	write_meta(image);
}

void
image_copy(DiskImage *image, const DiskImage *from)
{
	*image = *from;
	if (from->capacity > 0)
		image->bytes = run_copy(from->bytes, from->capacity);
}

static void
put_bytes(DiskImage *image, uint64_t position, const void *data, size_t size)
{
	if (position + size > image->capacity)
	{
		size_t		capacity = (position + size) * 2 + 1024;
		uint8_t    *bytes = run_alloc(capacity);

		if (image->size > 0)
			memcpy(bytes, image->bytes, image->size);
		image->bytes = bytes;
		image->capacity = capacity;
	}
	memcpy(image->bytes + position, data, size);
	if (position + size > image->size)
		image->size = position + size;
}

/* Writes an op.  "log" is the log after the op, with positions. */
void
image_write(DiskImage *image, const SimLog *log, const DiskOp *op)
{
	DiskMeta   *meta = &image->meta;

	for (uint32_t i = 0; i < op->n_entries; i++)
	{
		const LogEntry *entry = simlog_at(log, op->first + i);

		put_bytes(image, entry->position, entry->record, entry->length);
	}
	meta->term = op->term;
	meta->vote = op->vote;
	meta->lease_length = op->lease_length;
	meta->last = log->last;
	if (log->last >= log->first)
		meta->tail = simlog_at(log, log->last)->position + simlog_at(log, log->last)->length;
	else
		meta->tail = meta->first_position;
	if (meta->commit < op->commit)
		meta->commit = op->commit < meta->last ? op->commit : meta->last;
	write_meta(image);
}

/* The power fails during a write: some bytes of the records are after the tail. */
void
image_tear(Rng *rng, DiskImage *image, const DiskOp *op)
{
	uint64_t	position = image->meta.tail;
	uint64_t	total = 0,
				torn;

	for (uint32_t i = 0; i < op->n_entries; i++)
		total += op->entries[i].length;
	torn = rng_below(rng, total + 1);
	for (uint32_t i = 0; i < op->n_entries && torn > 0; i++)
	{
		const LogEntry *entry = &op->entries[i];
		uint64_t	part = torn < entry->length ? torn : entry->length;

		put_bytes(image, position, entry->record, part);
		position += part;
		torn -= part;
	}
}

/* The first records of the log were dropped, and are no longer read. */
void
image_compact(DiskImage *image, const SimLog *log)
{
	DiskMeta   *meta = &image->meta;

	meta->first = log->first;
	meta->base_term = log->base.term;
	meta->first_position = log->base.position + log->base.length;
	if (meta->commit < log->first - 1)
		meta->commit = log->first - 1;
	write_meta(image);
}

/* The log has no records any more, and continues from the tail. */
void
image_begin(DiskImage *image, const SimLog *log, RaftTerm term, RaftNodeId vote)
{
	DiskMeta   *meta = &image->meta;

	meta->term = term;
	meta->vote = vote;
	meta->first = log->first;
	meta->last = meta->commit = log->last;
	meta->base_term = log->base.term;
	meta->first_position = meta->tail;
	write_meta(image);
}

/* Flips a bit that a start will read. */
void
image_flip(Rng *rng, DiskImage *image)
{
	uint64_t	records = image->meta.tail - image->meta.first_position;
	uint8_t		bit = (uint8_t) (1 << rng_below(rng, 8));

	if (records == 0 || rng_percent(rng, 10))
		((uint8_t *) &image->block)[rng_below(rng, sizeof(DiskMeta))] ^= bit;
	else
		image->bytes[image->meta.first_position + rng_below(rng, records)] ^= bit;
}

/* -------------------------------------------------------------- reading */

/* Returns the record of an index.  If it is damaged, returns NULL, and sets the reason. */
static const char *
read_record(const DiskImage *image, uint64_t position, uint64_t end, RaftIndex index,
			RaftEntry *entry, uint32_t *length)
{
	RaftIndex	found;
	RaftDecodeResult result;

	result = raft_record_decode(image->bytes + position, end - position, end - position,
								&found, entry, length);
	if (result != RAFT_DECODE_OK)
		return raft_decode_message(result);
	return found == index ? NULL : "another index";
}

/* Adds a configuration.  The core needs only the newest ones. */
static const char *
take_config(RaftBoot *boot, RaftIndex index, const RaftEntry *entry)
{
	RaftConfig *configs = (RaftConfig *) boot->configs;

	if (boot->n_configs == RAFT_MAX_CONFIGS)
		memmove(configs, configs + 1, --boot->n_configs * sizeof(RaftConfig));
	if (raft_config_decode(entry->data, entry->size, &configs[boot->n_configs],
						   NULL) != RAFT_DECODE_OK)
		return "a configuration that is none";
	configs[boot->n_configs++].index = index;
	return NULL;
}

static const char *
take_entry(SimLog *log, RaftBoot *boot, RaftIndex index, const RaftEntry *entry, uint64_t position)
{
	RaftRun    *runs = (RaftRun *) boot->runs;
	LogEntry	made = simlog_make_entry(log, index, entry);

	made.position = position;
	simlog_append(log, &made);
	if (boot->n_runs == 0 || runs[boot->n_runs - 1].term != entry->term)
		runs[boot->n_runs++] = (RaftRun) {.first = index, .term = entry->term};
	return entry->kind == RAFT_ENTRY_CONFIG ? take_config(boot, index, entry) : NULL;
}

/* Reads the configuration that was stored separately when its entry was dropped. */
static const char *
take_base_config(SimLog *log, RaftBoot *boot)
{
	RaftEntry	entry;
	RaftIndex	index;
	uint32_t	length;

	if (log->config_index == 0)
		return NULL;
	if (raft_record_decode(log->config.record, log->config.length, log->config.length, &index,
						   &entry, &length) != RAFT_DECODE_OK)
		return "no compacted configuration";
	return take_config(boot, log->config_index, &entry);
}

/*
 * Reads the records into a log that already has its base, and sets the state for the
 * core.  Returns what is wrong with the disk, or NULL.
 */
const char *
image_read(const DiskImage *image, SimLog *log, RaftBoot *boot)
{
	const DiskMeta *meta = &image->block;
	uint64_t	position = meta->first_position;
	uint64_t	end = HOST_MUTANT(RESURRECT_TAIL) ? image->size : meta->tail;
	RaftTerm	term = meta->base_term;
	const char *wrong;
	size_t		most;

	memset(boot, 0, sizeof(*boot));
	if (meta->crc != meta_crc(meta))
		return "a first block with a wrong checksum";
	most = (size_t) (meta->last + 2 - meta->first) + (HOST_MUTANT(RESURRECT_TAIL) ?
													  image->size / RAFT_RECORD_HEADER : 0);
	boot->runs = run_alloc(most * sizeof(RaftRun));
	boot->configs = run_alloc(RAFT_MAX_CONFIGS * sizeof(RaftConfig));
	boot->term = meta->term;
	boot->vote = (RaftNodeId) meta->vote;
	boot->lease_length = meta->lease_length;
	boot->first = meta->first;
	boot->base_term = meta->base_term;
	boot->commit = meta->commit;
	if ((wrong = take_base_config(log, boot)) != NULL)
		return wrong;

	for (boot->last = meta->first - 1; position < end; boot->last++)
	{
		RaftEntry	entry;
		uint32_t	length;

		wrong = read_record(image, position, end, boot->last + 1, &entry, &length);
		if (wrong == NULL && (entry.term < term || entry.term > meta->term))
			wrong = "a term out of order";
		if (wrong == NULL)
			wrong = take_entry(log, boot, boot->last + 1, &entry, position);
		if (wrong != NULL && (HOST_MUTANT(CORRUPT_CUT) ||
							  (HOST_MUTANT(RESURRECT_TAIL) && boot->last >= meta->last)))
			return NULL;
		if (wrong != NULL)
			return wrong;
		term = entry.term;
		position += length;
	}
	if (boot->last < meta->last)
		return "fewer records than its first block says";
	if (HOST_MUTANT(TORN_UNBOOTABLE) && image->size > meta->tail)
	{
		RaftEntry	entry;
		uint32_t	length;

		return read_record(image, meta->tail, image->size, meta->last + 1, &entry, &length);
	}
	return NULL;
}
