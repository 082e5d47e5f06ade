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
	raft_chunks_delete(&entry->origin, number);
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

char *
raft_chunks_take(const RaftOrigin *origin, const RaftChunks *chunks)
{
	char	   *bytes = palloc(chunks->size);

	if (!raft_chunks_read(origin, chunks->n, bytes, chunks->size))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("chunks of a transaction are missing in table \"%s.chunks\"", RAFT_SCHEMA),
				 errdetail("The transaction has %u chunks with %u bytes.", chunks->n, chunks->size),
				 errhint("Call raft_repair() on this node.")));
	if (raft_host_crc32c(0, bytes, chunks->size) != chunks->crc)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("chunks of a transaction in table \"%s.chunks\" are damaged", RAFT_SCHEMA),
				 errhint("Call raft_repair() on this node.")));
	raft_chunks_delete(origin, 0);
	return bytes;
}
