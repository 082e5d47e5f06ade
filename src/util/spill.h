/*-------------------------------------------------------------------------
 *
 * spill.h
 *	  Bytes that are appended and read again: in memory, or if many, in a temporary file.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SPILL_H
#define RAFT_SPILL_H

#include "raft_pg.h"

typedef struct RaftSpill RaftSpill;

/* It ends, and its file is removed, with the current memory context, in whatever subtransaction. */
extern RaftSpill *raft_spill_create(void);

extern uint64 raft_spill_size(const RaftSpill *spill);

/* After an ERROR, such as a full disk, the spill has its earlier bytes and perhaps some more. */
extern void raft_spill_append(RaftSpill *spill, const char *data, Size size);

extern void raft_spill_read(const RaftSpill *spill, uint64 offset, char *buffer, Size size);

/* Keeps only this many bytes.  Cannot fail. */
extern void raft_spill_truncate(RaftSpill *spill, uint64 size);

#endif							/* RAFT_SPILL_H */
