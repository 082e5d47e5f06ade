/*-------------------------------------------------------------------------
 *
 * applied.h
 *	  The table raft.applied: how far this node has executed the log.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLIED_H
#define RAFT_APPLIED_H

#include "raft_pg.h"

#include "port/atomics.h"
#include "storage/lockdefs.h"

/* The one row of raft.applied. */
typedef struct RaftApplied
{
	RaftIndex	index;
	uint64		failures;		/* commands up to there whose result is an error */
	const char *function;		/* function that gets the commands; NULL = none */
	RaftTerm	term;			/* of the entry at index */
	uint64		clock;			/* likewise */
} RaftApplied;

/* Call both functions in a transaction. */
extern void raft_applied_read(RaftApplied *applied);

/* Raises an ERROR if the stored index is not "before", because something else has changed the row. */
extern void raft_applied_store(RaftIndex before, const RaftApplied *applied);

/*
 * Stores the index of the current transaction's own entry.  Only the transaction that has the turn may call this, in
 * any isolation level.  "row" is shared by these sessions: where the last one has put the row, as far as they know.
 */
extern void raft_applied_advance(RaftIndex index, RaftTerm term, uint64 clock, pg_atomic_uint64 *row);

/*
 * A SERIALIZABLE transaction will do that.  Raises the ERROR to which others could lead who have read the table, while the transaction may
 * still fail.
 */
extern void raft_applied_check_conflicts(void);

/*
 * Locks the table until the transaction ends.  Sessions do so before their promise and the snapshot worker
 * in a conflicting mode, so that no snapshot is installed while a session waits for its turn.
 */
extern void raft_applied_lock(LOCKMODE mode);

#endif							/* RAFT_APPLIED_H */
