/*-------------------------------------------------------------------------
 *
 * prefetch.h
 *	  Tells the kernel which blocks the next rows of the log will need.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_PREFETCH_H
#define RAFT_WRITESET_PREFETCH_H

#include "raft/core/raft.h"
#include "replication/writeset/decode.h"

/*
 * Tells us where the log continues after the segment that is about to be applied: at this offset in the
 * data of the entry at "index".  With index 0, raft_prefetch() does not look beyond that segment.
 */
extern void raft_prefetch_continue_at(RaftIndex index, Size offset);

/*
 * Prefetches for the decoder's next row, which belongs to "table", and for those after it, unless
 * an earlier call has covered that row.  Call this once before each row, not counting successors.
 * It may increment the command counter, and raises an ERROR only if the process is canceled.
 */
extern void raft_prefetch(const RaftDecoder *decoder, Oid table);

#endif							/* RAFT_WRITESET_PREFETCH_H */
