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

/*
 * Copies the chunks of this origin, in their order, into a buffer of this size.  Returns false if
 * they do not fill it exactly, or if some are missing.
 */
extern bool raft_chunks_read(const RaftOrigin *origin, uint32 n, char *buffer, Size size);

/* Deletes the chunks of this origin from this number on.  Works in any isolation level. */
extern void raft_chunks_delete(const RaftOrigin *origin, uint32 from);

extern void raft_chunks_delete_all(void);

extern bool raft_chunks_exist(void);

#endif							/* RAFT_CATALOG_CHUNKS_H */
