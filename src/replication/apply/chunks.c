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
#include "replication/apply/parallel.h"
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
	{
		raft_parallel_stop(&entry->origin);
		raft_chunks_delete(&entry->origin);
	}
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
	raft_parallel_stop(NULL);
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
check_loaded(const RaftChunkReader *reader)
{
	const RaftChunks *expected = &reader->expected;
	const RaftChunks *loaded = &reader->loaded;

	if (loaded->n < expected->n ? loaded->size >= expected->size :
		loaded->n != expected->n || loaded->size != expected->size || loaded->crc != expected->crc)
		report_damaged();
}

static void
load_chunk(RaftChunkReader *reader)
{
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
				 errdetail("Chunk %u is the first of these.", reader->loaded.n - 1),
				 errhint("Call raft_repair() on this node.")));
	reader->next = VARDATA(chunk);
	reader->rest = VARSIZE(chunk) - VARHDRSZ;
	reader->loaded.size += reader->rest;
	reader->loaded.crc = raft_host_crc32c(reader->loaded.crc, reader->next, reader->rest);
	if (reader->await == NULL)
		check_loaded(reader);
}

/* Makes sure that the next byte is in memory.  Returns false if there is none. */
static bool
has_more(RaftChunkReader *reader)
{
	if (reader->rest == 0 && (reader->await != NULL ? reader->await(reader->loaded.n) :
							  reader->loaded.n < reader->expected.n))
		load_chunk(reader);
	return reader->rest > 0;
}

static char *
read_bytes(RaftChunkReader *reader, Size size)
{
	char	   *bytes;

	if (reader->await == NULL && size > reader->expected.size - reader->loaded.size + reader->rest)
		report_damaged();
	bytes = palloc(size);
	for (Size done = 0; done < size;)
	{
		Size		part;

		if (!has_more(reader))
			report_damaged();
		part = Min(size - done, reader->rest);
		memcpy(bytes + done, reader->next, part);
		reader->next += part;
		reader->rest -= part;
		done += part;
	}
	return bytes;
}

RaftChunkReader *
raft_chunks_begin_reading(const RaftOrigin *origin)
{
	RaftChunkReader *reader = palloc0(sizeof(RaftChunkReader));

	reader->origin = *origin;
	reader->context = AllocSetContextCreate(CurrentMemoryContext, "raft_pg chunk",
											ALLOCSET_DEFAULT_SIZES);
	return reader;
}

void
raft_chunks_expect(RaftChunkReader *reader, RaftChunks chunks)
{
	reader->expected = chunks;
	reader->await = NULL;
	check_loaded(reader);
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
