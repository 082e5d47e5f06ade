/*-------------------------------------------------------------------------
 *
 * chunk.h
 *	  A transaction that is too large for one entry: the data of its entries of kind
 *	  RAFT_ENTRY_CHUNK, and what the last one, of kind RAFT_ENTRY_TRANSACTION, says about them.
 *
 *	  chunk									summary
 *		 0	uint32	number, from 0			 0	uint32	number of chunks
 *		 4	bytes							 4	uint64	bytes in all of them
 *											12	uint32	CRC-32C of these
 *
 * Chunk 0 replaces all that the same session has left.  So without any bytes it removes them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_CHUNK_H
#define RAFT_WIRE_CHUNK_H

#include "raft/wire/bytes.h"

#define RAFT_CHUNK_HEAD		4
#define RAFT_CHUNKS_BYTES	16

typedef struct RaftChunks
{
	uint32_t	n;
	uint64_t	size;
	uint32_t	crc;
} RaftChunks;

static inline void
raft_chunks_encode(uint8_t out[RAFT_CHUNKS_BYTES], const RaftChunks *chunks)
{
	put_u32(out, chunks->n);
	put_u64(out + 4, chunks->size);
	put_u32(out + 12, chunks->crc);
}

static inline RaftChunks
raft_chunks_decode(const uint8_t data[RAFT_CHUNKS_BYTES])
{
	return (RaftChunks) {get_u32(data), get_u64(data + 4), get_u32(data + 12)};
}

#endif							/* RAFT_WIRE_CHUNK_H */
