/*-------------------------------------------------------------------------
 *
 * search.h
 *	  Finds the rows that a write set updates or deletes, with the indexes that this node has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEARCH_H
#define RAFT_WRITESET_SEARCH_H

#include "raft_pg.h"

#include "nodes/execnodes.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/postponed.h"

typedef struct RaftSearch RaftSearch;

typedef enum RaftSearchResult
{
	RAFT_SEARCH_FOUND,
	RAFT_SEARCH_MISSING,
	RAFT_SEARCH_POSTPONED		/* until raft_search_next() */
} RaftSearchResult;

/* The table's indexes must be open.  The search lives in the current memory context. */
extern RaftSearch *raft_search_begin(ResultRelInfo *table, const RaftDecodedColumns *columns);
extern void raft_search_end(RaftSearch *search);

/* Call this after the last row of a write set: the next one gets a fresh start. */
extern void raft_search_restart(RaftSearch *search, TupleTableSlot *found);

/* Puts a row with the key of the wanted one into the slot, or keeps a copy of the wanted one. */
extern RaftSearchResult raft_search_find(RaftSearch *search, const RaftWanted *wanted,
										 TupleTableSlot *found);

/* How many rows are postponed, and are they so many that they must be found now? */
extern int64 raft_search_postponed(const RaftSearch *search);
extern bool raft_search_is_full(const RaftSearch *search);

/*
 * Puts the next row for a postponed one into the slot, and returns the latter.  Call it until it
 * returns NULL; rows that are still postponed then are missing.
 */
extern const RaftWanted *raft_search_next(RaftSearch *search, TupleTableSlot *found);

/* The key of a missing row, for a message; NULL if there is no short way to say it. */
extern char *raft_search_describe(const RaftSearch *search, const RaftWanted *wanted);

/* The index that raft_search_find() uses, as a list of OIDs; NIL if there is none. */
extern List *raft_search_indexes(const RaftSearch *search);

#endif							/* RAFT_WRITESET_SEARCH_H */
