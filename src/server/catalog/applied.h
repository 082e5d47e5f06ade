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

/* Raises an ERROR if the stored index is not "before": something else has changed the row. */
extern void raft_applied_store(RaftIndex before, const RaftApplied *applied);

/*
 * Stores the index of the current transaction's own entry, in any isolation level.  The caller must
 * be next in the commit order.  "row" is shared by the sessions: the row's last known TID.
 */
extern void raft_applied_advance(RaftIndex index, RaftTerm term, uint64 clock,
								 pg_atomic_uint64 *row);

/*
 * Call this in a SERIALIZABLE transaction while it may still fail: raises the serialization failure
 * that raft_applied_advance() would meet because others have read the table.
 */
extern void raft_applied_check_conflicts(void);

/*
 * Locks the table until the transaction ends.  Sessions do so before their commit is pending, and
 * the snapshot worker does in a conflicting mode, so that no snapshot is installed while a session
 * waits in the commit order.
 */
extern void raft_applied_lock(LOCKMODE mode);

#endif							/* RAFT_APPLIED_H */
