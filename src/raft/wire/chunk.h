/*-------------------------------------------------------------------------
 *
 * chunk.h
 *	  The entries of a transaction that is too large for one entry.
 *
 * An entry of kind RAFT_ENTRY_CHUNK has this header, and then a piece of the write set:
 *		 0	uint64	index of the transaction's chunk 0; 0 in that chunk itself
 *		 8	uint32	number of this chunk
 *
 * Chunk 0 discards the earlier chunks of its session, and if it is empty, it does nothing else.  Any other empty
 * chunk announces the COMMIT.  The entry of kind RAFT_ENTRY_TRANSACTION ends with the header that the next chunk
 * would have.
 *
 * An entry of kind RAFT_ENTRY_RELEASE has a uint64: no later entry refers to a chunk before that
 * index, or, if it is 0, before this entry.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_CHUNK_H
#define RAFT_WIRE_CHUNK_H

#include "raft/wire/bytes.h"
#include "raft/wire/kinds.h"

#define RAFT_CHUNK_HEAD		12
#define RAFT_RELEASE_BYTES	8

typedef struct RaftChunkHead
{
	uint64_t	first;
	uint32_t	number;
} RaftChunkHead;

static inline void
raft_chunk_encode(uint8_t out[RAFT_CHUNK_HEAD], RaftChunkHead head)
{
	put_u64(out, head.first);
	put_u32(out + 8, head.number);
}

static inline RaftChunkHead
raft_chunk_decode(const uint8_t data[RAFT_CHUNK_HEAD])
{
	return (RaftChunkHead) {get_u64(data), get_u32(data + 8)};
}

/* Returns true if the entry is the first chunk (number 0) of a transaction. */
static inline bool
raft_chunk_is_first(const RaftEntry *entry)
{
	return entry->kind == RAFT_ENTRY_CHUNK && entry->size > RAFT_CHUNK_HEAD &&
		raft_chunk_decode(entry->data).number == 0;
}

/*
 * Returns the log index of the oldest chunk that may still be needed after this entry, or 0 if there is none.  The
 * caller passes that index as it was before the entry.  A transaction commits only in the term in which it began
 * to write, so no earlier chunk is needed after a new leader's no-op.
 */
static inline RaftIndex
raft_oldest_chunk_after(RaftIndex oldest, RaftIndex index, const RaftEntry *entry)
{
	if (entry->kind == RAFT_ENTRY_NOOP)
		return 0;
	if (entry->kind == RAFT_ENTRY_RELEASE)
		return get_u64(entry->data);
	return oldest == 0 && raft_chunk_is_first(entry) ? index : oldest;
}

#endif							/* RAFT_WIRE_CHUNK_H */
