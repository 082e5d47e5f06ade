/*-------------------------------------------------------------------------
 *
 * postponed_rows.h
 *	  A temporary set of received updates and deletions, for which the applier has yet to find the
 *	  target rows.  search.c finds them all in one sequential scan of their table.
 *
 * For each row that the scan returns, search.c looks in the set for a change with the same key
 * (the columns that identify a row).  Each change is filed under two hashes of its key: one of the
 * full values, and a "rough" one that is cheaper to compute and rules out most rows (see
 * raft_value_hash()).
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_POSTPONED_ROWS_H
#define RAFT_WRITESET_POSTPONED_ROWS_H

#include "raft_pg.h"

#include "access/tupdesc.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/key_digest.h"

/*
 * A decoded update or deletion, whose row must be found.  The arrays are indexed like this node's
 * tuple descriptor; see raft_decode_row().
 */
typedef struct RaftWanted
{
	RaftRowOperation operation;
	Datum	   *values;
	bool	   *nulls;
	bool	   *unchanged;		/* for each column: true if the update keeps the old value */
	uint32		checksum;		/* of the old row's columns outside the key (bytes.h) */

	/* Of the values that a replaced row has as null and "unchanged"; NULL if there are none. */
	const RaftKeyDigest *digest;

	/* The encoded successor of a replaced row in a net effect; otherwise the size is 0. */
	const char *successor;
	uint32		successor_size;
} RaftWanted;

typedef struct RaftPostponed RaftPostponed;

/*
 * Creates an empty set of updates and deletions whose rows are to be found later, in one scan of a
 * table with this descriptor.  It is allocated in the current memory context.
 */
extern RaftPostponed *raft_postponed_create(TupleDesc descriptor);

/*
 * Adds a copy of an update or deletion to the set.  Both hashes are of the row's key: "hash" is
 * for raft_postponed_take(), and the cheaper, weaker rough_hash for raft_postponed_may_have().
 * This must not be called after either of these functions.
 */
extern void raft_postponed_add(RaftPostponed *postponed, const RaftWanted *wanted, uint32 hash,
							   uint32 rough_hash);

/*
 * Returns the number of changes that were added to the set and not yet removed by
 * raft_postponed_take().
 */
extern int	raft_postponed_count(const RaftPostponed *postponed);

/*
 * Tests whether a change may have been added to the set with this rough_hash.  As with a Bloom
 * filter, false means certainly not, whereas true is occasionally wrong.
 */
extern bool raft_postponed_may_have(RaftPostponed *postponed, uint32 rough_hash);

/*
 * Removes and returns a change that was added with this "hash" and for which the callback returns
 * true.  Returns NULL if there is none.  The result is valid until the next call.
 */
extern const RaftWanted *raft_postponed_take(RaftPostponed *postponed, uint32 hash,
											 bool (*matches) (const RaftWanted *wanted, void *arg),
											 void *arg);

#endif							/* RAFT_WRITESET_POSTPONED_ROWS_H */
