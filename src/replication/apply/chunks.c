/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  Entries of kind RAFT_ENTRY_CHUNK: pieces of a transaction that is too large for one entry.
 *
 * Each chunk is stored until the entry of its transaction arrives.  If the session fails in
 * between, that never happens.  Then the session removes its chunks, or its next large transaction
 * replaces them, or the next leader's first entry removes all chunks: what was checked under an
 * earlier leader can no longer commit (replication/order/order.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "raft/wire/chunk.h"
#include "raft/wire/record.h"
#include "replication/apply/kinds.h"
#include "server/catalog/chunks.h"
#include "utils/memutils.h"

void
raft_chunk_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	const RaftEntry *entry = &item->entry;
	uint32		number;

	if (entry->size < RAFT_CHUNK_HEAD)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("entry %llu of the log is damaged", (unsigned long long) index),
				 errdetail("It is a chunk without a number.")));
	number = get_u32(entry->data);
	if (number == 0)
		raft_chunks_delete(&entry->origin);
	if (entry->size > RAFT_CHUNK_HEAD)
		raft_chunk_store(&entry->origin, number, entry->data + RAFT_CHUNK_HEAD,
						 entry->size - RAFT_CHUNK_HEAD);
	CommandCounterIncrement();
	run->may_have_chunks = true;
}

bool
raft_noop_has_effects(const RaftBatchEntry *item, const RaftApplyState *state)
{
	return state->may_have_chunks;
}

void
raft_noop_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	if (run->may_have_chunks)
		raft_chunks_delete_all();
	run->may_have_chunks = false;
}

/* --- reading them --- */

static void
report_damaged(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("chunks of a transaction in table \"%s.chunks\" are damaged", RAFT_SCHEMA),
			 errhint("Call raft_repair() on this node.")));
}

static void
load_chunk(RaftChunkReader *reader)
{
	const RaftChunks *expected = &reader->expected;
	MemoryContext old_context;
	bytea	   *chunk;

	MemoryContextReset(reader->context);
	old_context = MemoryContextSwitchTo(reader->context);
	chunk = raft_chunk_read(&reader->origin, reader->loaded.n++);
	MemoryContextSwitchTo(old_context);
	if (chunk == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("chunks of a transaction are missing in table \"%s.chunks\"", RAFT_SCHEMA),
				 errdetail("The transaction has %u chunks with %llu bytes.", expected->n,
						   (unsigned long long) expected->size),
				 errhint("Call raft_repair() on this node.")));
	reader->next = VARDATA(chunk);
	reader->rest = VARSIZE(chunk) - VARHDRSZ;
	reader->loaded.size += reader->rest;
	reader->loaded.crc = raft_host_crc32c(reader->loaded.crc, reader->next, reader->rest);
	if (reader->loaded.n == expected->n ?
		reader->loaded.size != expected->size || reader->loaded.crc != expected->crc :
		reader->loaded.size >= expected->size)
		report_damaged();
}

static uint64
count_unread(const RaftChunkReader *reader)
{
	return reader->expected.size - reader->loaded.size + reader->rest;
}

static char *
read_bytes(RaftChunkReader *reader, Size size)
{
	char	   *bytes;

	if (size > count_unread(reader))
		report_damaged();
	bytes = palloc(size);
	for (Size done = 0; done < size;)
	{
		Size		part;

		if (reader->rest == 0)
			load_chunk(reader);
		part = Min(size - done, reader->rest);
		memcpy(bytes + done, reader->next, part);
		reader->next += part;
		reader->rest -= part;
		done += part;
	}
	return bytes;
}

void
raft_chunks_begin_reading(RaftChunkReader *reader, const RaftOrigin *origin, RaftChunks chunks)
{
	*reader = (RaftChunkReader) {.origin = *origin,.expected = chunks};
	reader->context = AllocSetContextCreate(CurrentMemoryContext, "raft_pg chunk",
											ALLOCSET_DEFAULT_SIZES);
}

bool
raft_chunks_next_segment(RaftChunkReader *reader, RaftSegment *segment)
{
	char	   *header;

	if (count_unread(reader) == 0)
		return false;
	header = read_bytes(reader, RAFT_SEGMENT_HEADER);
	raft_segment_read_header(header, segment);
	pfree(header);
	if (segment->type == RAFT_SEGMENT_CHUNKS)
		report_damaged();
	segment->data = read_bytes(reader, segment->size);
	return true;
}

void
raft_chunks_end_reading(RaftChunkReader *reader)
{
	raft_chunks_delete(&reader->origin);
	MemoryContextDelete(reader->context);
}
