/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  Handles entries of kind RAFT_ENTRY_CHUNK, the pieces of a write set that is too large for one
 *	  entry.
 *
 * Chunks are stored only in the log, and are read from there when the transaction's final entry is
 * applied.  Until then the log must keep them.  So raft.applied holds the index of the oldest chunk
 * to which a later entry may refer, and the node worker drops no entry from that index on.  The
 * leader advances that index with entries of kind RAFT_ENTRY_RELEASE (worker/chunks.c).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "raft/wire/record.h"
#include "replication/apply/kinds.h"
#include "replication/apply/parallel.h"
#include "replication/order/apply_state.h"
#include "util/threshold.h"

/* Bytes of the log to read at a time when looking for chunks, unless a single entry is larger. */
#define READ_BYTES		(256 * 1024)

void
raft_chunks_track(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	const RaftEntry *entry = &item->entry;

	if (entry->kind == RAFT_ENTRY_CHUNK ? entry->size < RAFT_CHUNK_HEAD :
		entry->kind == RAFT_ENTRY_RELEASE && entry->size != RAFT_RELEASE_BYTES)
		raft_report_damaged_entry(index, "It has the wrong size for its kind.");
	run->applied.oldest_chunk = raft_oldest_chunk_after(run->applied.oldest_chunk, index, entry);
	raft_parallel_release(run->applied.oldest_chunk);
	if (entry->kind == RAFT_ENTRY_CHUNK && raft_chunk_decode(entry->data).number == 0)
		raft_parallel_stop(&entry->origin);
}

/* --- reading a transaction's chunks from the log --- */

/* Raises the ERROR for chunks that are missing from the log, or do not form valid segments. */
pg_noreturn static void
report_damaged(const RaftChunkReader *reader)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("the chunks that begin at entry %llu of the log are missing or damaged",
					(unsigned long long) reader->loaded.first),
			 errhint("Call raft_repair() on this node.")));
}

/*
 * Advances the reader by one log entry; raises an ERROR if that entry is missing, or is a damaged
 * chunk. Returns true, with the entry in *entry, if that entry is a chunk of the transaction that
 * is being read, and false for any other entry.
 */
static bool
read_entry(RaftChunkReader *reader, RaftEntry *entry)
{
	StringInfo	records = &reader->records;
	const uint8 *record;
	RaftIndex	index;
	uint32		length;

	if (records->cursor == records->len)
	{
		CHECK_FOR_INTERRUPTS();
		if (raft_crosses(READ_BYTES, records->len > 0))
			resetStringInfo(records);
		if (raft_log_read(reader->log, reader->index, PG_INT64_MAX, raft_threshold(READ_BYTES),
						  records) == 0)
			report_damaged(reader);
	}
	record = (const uint8 *) records->data + records->cursor;
	length = raft_record_length(record);
	records->cursor += length;
	reader->index++;
	if (raft_record_kind(record) != RAFT_ENTRY_CHUNK)
		return false;
	if (raft_record_decode(record, length, length, &index, entry, &length) != RAFT_DECODE_OK ||
		entry->size < RAFT_CHUNK_HEAD)
		report_damaged(reader);
	return index == reader->loaded.first ||
		raft_chunk_decode(entry->data).first == reader->loaded.first;
}

/*
 * Returns true if the transaction's chunks have unread bytes, and false at their end. Loads the
 * next chunk if the current one is used up, waiting for it through reader->await if that is set.
 */
static bool
has_more(RaftChunkReader *reader)
{
	while (reader->rest == 0 && (reader->await != NULL ? reader->await(reader->loaded.number) :
								 reader->loaded.number < reader->n_chunks))
	{
		RaftEntry	entry;

		while (!read_entry(reader, &entry))
			continue;
		if (raft_chunk_decode(entry.data).number != reader->loaded.number++)
			report_damaged(reader);
		reader->next = (const char *) entry.data + RAFT_CHUNK_HEAD;
		reader->rest = entry.size - RAFT_CHUNK_HEAD;
		if (reader->n_chunks != 0)	/* the number of chunks is known only once the transaction has
									 * committed */
			raft_applying_advance(raft_group_find_unlocked(MyDatabaseId), entry.size,
								  reader->rest * (reader->n_chunks - reader->loaded.number + 1));
	}
	return reader->rest > 0;
}

/*
 * Consumes the next "size" bytes of the transaction's chunks, crossing from one chunk to the next
 * if necessary, and returns a palloc'd copy. Raises an ERROR if fewer than "size" bytes are left.
 */
static char *
read_bytes(RaftChunkReader *reader, Size size)
{
	char	   *bytes = palloc(size);

	for (Size done = 0; done < size;)
	{
		Size		part;

		if (!has_more(reader))
			report_damaged(reader);
		part = Min(size - done, reader->rest);
		memcpy(bytes + done, reader->next, part);
		reader->next += part;
		reader->rest -= part;
		done += part;
	}
	return bytes;
}

RaftChunkReader *
raft_chunks_begin_reading(RaftIndex first)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftChunkReader *reader = palloc0(sizeof(RaftChunkReader));

	reader->log = raft_log_reader_create(group->log, group->log_file);
	reader->index = reader->loaded.first = first;
	initStringInfo(&reader->records);
	return reader;
}

bool
raft_chunks_is_next(RaftChunkReader *reader, RaftSegmentType type)
{
	return has_more(reader) && *reader->next == (char) type;
}

bool
raft_chunks_next_segment(RaftChunkReader *reader, RaftSegment *segment)
{
	char	   *header;

	if (!has_more(reader))
		return false;
	header = read_bytes(reader, RAFT_SEGMENT_HEADER);
	raft_segment_read_header(header, segment);
	pfree(header);
	if (segment->type == RAFT_SEGMENT_CHUNKS)
		report_damaged(reader);
	segment->data = read_bytes(reader, segment->size);
	return true;
}
