/*-------------------------------------------------------------------------
 *
 * catch_errors.h
 *	  Catches errors within a transaction.  No other file begins a subtransaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATCH_ERRORS_H
#define RAFT_CATCH_ERRORS_H

#include "raft_pg.h"

#include "storage/lock.h"

/*
 * Calls BeginInternalSubTransaction(), and asserts that we may.  Our workers always may, but a
 * client's session only after raft_allow_subtransactions(), and only until its statement ends.
 * src/README.md lists these statements.
 *
 * The reason is that other libraries hear of each subtransaction, by a SubXactCallback.  Citus then
 * sends SAVEPOINT to other servers, which fails during a COPY and after its pre-commit callback.
 */
extern void raft_begin_subtransaction(void);
extern void raft_allow_subtransactions(void);

/* Returns true if raft_begin_subtransaction() may be called now. */
extern bool raft_may_begin_subtransaction(void);

/*
 * Calls a function after raft_begin_subtransaction(), and rolls back if it raises an error.  Returns
 * a copy of that error in the current memory context, or NULL.
 */
extern ErrorData *raft_call_in_subtransaction(void (*function) (void *arg), void *arg);

/*
 * Like raft_call_in_subtransaction(), but where no subtransaction is allowed, just calls the function and lets its
 * errors propagate.
 */
extern ErrorData *raft_call_catching_if_allowed(void (*function) (void *arg), void *arg);

/*
 * Acquires a lock for the transaction, and returns true.  Returns false after waiting in the lock's
 * queue for timeout_ms, or at once if that is 0.  This needs no subtransaction.
 */
extern bool raft_lock_within(const LOCKTAG *tag, LOCKMODE mode, int timeout_ms);

#endif							/* RAFT_CATCH_ERRORS_H */
