/*-------------------------------------------------------------------------
 *
 * tids.h
 *	  Sets of TIDs, which take at most 8 bytes for each, and far less for neighbors in a page.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_TIDS_H
#define RAFT_WRITESET_TIDS_H

#include "raft_pg.h"

#include "storage/itemptr.h"

/* Initialize with zeroes.  The items are in the transaction's memory context. */
typedef struct RaftTids
{
	uint64	   *items;
	int64		n;				/* of the items; 0 = no TID was added */
	int64		allocated;
	int64		n_passed;		/* those that raft_tids_since() has returned */
} RaftTids;

/* Initialize with zeroes. */
typedef struct RaftTidCursor
{
	int64		item;
	int			bit;
} RaftTidCursor;

/* This leaves the set unsorted. */
extern void raft_tids_add(RaftTids *tids, ItemPointer tid);

/* Returns a copy of those that were added since the last call.  The set must never be sorted. */
extern RaftTids raft_tids_since(RaftTids *tids);

/* Sorts the TIDs in physical order, and removes duplicates.  The functions below need that. */
extern void raft_tids_sort(RaftTids *tids);

/* The copy is in the current memory context. */
extern RaftTids raft_tids_copy(const RaftTids *tids);

extern bool raft_tids_contain(const RaftTids *tids, ItemPointer tid);
extern void raft_tids_remove(RaftTids *tids, ItemPointer tid);

/* Gets the next TID; returns false at the end. */
extern bool raft_tids_next(const RaftTids *tids, RaftTidCursor *cursor, ItemPointer tid);

#endif							/* RAFT_WRITESET_TIDS_H */
