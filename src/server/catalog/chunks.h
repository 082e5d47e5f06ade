/*-------------------------------------------------------------------------
 *
 * chunks.h
 *	  The table raft.chunks: chunks of write sets that are too large for one log entry.
 *
 * They wait there for the entry that completes the transaction.  The applier stores them, on every
 * node.  A session has at most one such transaction at a time, so chunks belong to the origin of
 * their entries.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_CHUNKS_H
#define RAFT_CATALOG_CHUNKS_H

#include "raft_pg.h"

/* Stores a chunk; CommandCounterIncrement() makes it visible. */
extern void raft_chunk_store(const RaftOrigin *origin, uint32 number, const uint8 *data, Size size);

/* Returns a palloc'd copy of a chunk; NULL if it is missing. */
extern bytea *raft_chunk_read(const RaftOrigin *origin, uint32 number);

/* Deletes the chunks of this origin.  Works in any isolation level. */
extern void raft_chunks_delete(const RaftOrigin *origin);

extern void raft_chunks_delete_all(void);

extern bool raft_chunks_exist(void);

#endif							/* RAFT_CATALOG_CHUNKS_H */
