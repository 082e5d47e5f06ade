/*-------------------------------------------------------------------------
 *
 * postponed.h
 *	  The rows that a write set updates or deletes, and that one scan of the table is to find.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_POSTPONED_H
#define RAFT_WRITESET_POSTPONED_H

#include "raft_pg.h"

#include "access/tupdesc.h"
#include "replication/writeset/bytes.h"

/* A decoded row, by this node's columns. */
typedef struct RaftWanted
{
	RaftRowOperation operation;
	Datum	   *values;
	bool	   *nulls;
	bool	   *unchanged;
} RaftWanted;

typedef struct RaftPostponed RaftPostponed;

/* It lives in the current memory context. */
extern RaftPostponed *raft_postponed_create(TupleDesc descriptor);

/* Keeps a copy of the row, under two hashes of its key.  Not once a row was looked for. */
extern void raft_postponed_add(RaftPostponed *postponed, const RaftWanted *wanted, uint32 hash,
							   uint32 rough_hash);

extern int	raft_postponed_count(const RaftPostponed *postponed);

/* Returns false if no row has this rough hash; seldom true then. */
extern bool raft_postponed_may_have(RaftPostponed *postponed, uint32 rough_hash);

/* Removes and returns a row with this hash that matches, or NULL.  Valid until the next call. */
extern const RaftWanted *raft_postponed_take(RaftPostponed *postponed, uint32 hash,
											 bool (*matches) (const RaftWanted *wanted, void *arg),
											 void *arg);

#endif							/* RAFT_WRITESET_POSTPONED_H */
