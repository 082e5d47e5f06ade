/*-------------------------------------------------------------------------
 *
 * tids.h
 *	  Compact sets of TIDs: one 8-byte element holds up to 24 neighboring TIDs of a page.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_TIDS_H
#define RAFT_WRITESET_TIDS_H

#include "raft_pg.h"

#include "storage/itemptr.h"

/*
 * A set of TIDs.  Initialize it with zeroes.  raft_tids_add() allocates in TopTransactionContext.
 */
typedef struct RaftTids
{
	uint64	   *items;			/* each holds up to 24 TIDs of one page; see tids.c */
	int64		n;				/* number of items; 0 if no TID was added */
	int64		allocated;		/* capacity of the array */

	/* Number of leading elements of "items" that raft_tids_since() has returned. */
	int64		n_passed;

	/* Number of leading elements of "items" that take no further TIDs; see raft_tids_cut(). */
	int64		n_cut;
} RaftTids;

/* A position in a set, for raft_tids_next().  Initialize it with zeroes. */
typedef struct RaftTidCursor
{
	int64		item;			/* index of the current element of RaftTids.items */

	/* The next bit to examine in the current element's bitmap of offsets. */
	int			bit;
} RaftTidCursor;

/* Adds a TID to the set.  Call raft_tids_sort() afterwards, before searching or iterating. */
extern void raft_tids_add(RaftTids *tids, ItemPointer tid);

/*
 * Returns a new set with the TIDs that were added since the last call for this set (or all, at the
 * first call), in the current memory context.  This relies on the order of addition, so the
 * original set must never have been sorted.
 */
extern RaftTids raft_tids_since(RaftTids *tids);

/*
 * raft_tids_cut() returns a position that divides the TIDs added so far from all later ones.
 * raft_tids_between() returns a new set with those between two positions, in the current memory
 * context.  The original set must not have been sorted since.
 */
extern int64 raft_tids_cut(RaftTids *tids);
extern RaftTids raft_tids_between(const RaftTids *tids, int64 first, int64 end);

/* Sorts the set in physical order, and removes duplicates. */
extern void raft_tids_sort(RaftTids *tids);

/* Returns a copy of the set, allocated in the current memory context. */
extern RaftTids raft_tids_copy(const RaftTids *tids);

/*
 * raft_tids_contain() returns true if a TID is in the set.  raft_tids_remove() removes a TID from
 * the set, if it is there.  For both, the set must be sorted.
 */
extern bool raft_tids_contain(const RaftTids *tids, ItemPointer tid);
extern void raft_tids_remove(RaftTids *tids, ItemPointer tid);

/*
 * Stores the next TID of a sorted set in *tid, and advances the cursor.  Returns false at the end.
 */
extern bool raft_tids_next(const RaftTids *tids, RaftTidCursor *cursor, ItemPointer tid);

#endif							/* RAFT_WRITESET_TIDS_H */
