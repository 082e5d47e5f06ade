/*-------------------------------------------------------------------------
 *
 * builtin_functions.h
 *	  Redirects calls of built-in functions to our own versions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_BUILTINS_BUILTIN_FUNCTIONS_H
#define RAFT_BUILTINS_BUILTIN_FUNCTIONS_H

#include "raft_pg.h"
#include "fmgr.h"

/*
 * Returns true for the built-in functions whose calls
 * we may redirect to our own versions by a planner support function.  Each node sets
 * pg_proc.prosupport of these functions for itself, so that column is not replicated for them.
 */
extern bool raft_builtin_is_replaceable(Oid function);

/* Returns true for pg_current_xact_id(), its _if_assigned variant, and their txid equivalents. */
extern bool raft_returns_xid(Oid function);

/* Returns true for pg_current_snapshot() and txid_current_snapshot(). */
extern bool raft_returns_snapshot(Oid function);

/*
 * Starts (replace is true) or stops replacing the built-in functions for transaction ids by ours,
 * in this database; SQL version 1.1 always has ours.  In either case, the functions for logical decoding are replaced if and only
 * if wal_level is "logical", and those for a standby's state are replaced.
 */
extern void raft_builtins_replace(bool replace);

/* Replaces the built-in functions again if pg_upgrade has put the originals back. */
extern void raft_builtins_after_upgrade(void);

/* Stops redirecting calls of any built-in function.  Needs none of the extension's objects. */
extern void raft_builtins_restore(void);

/*
 * Returns the C function of the built-in function whose replacement is being called.  Raises an
 * error unless the user may execute the built-in function, since the executor has checked only the
 * privilege for the replacement.
 */
extern PGFunction raft_builtin_original(FunctionCallInfo fcinfo);

/*
 * Returns true if calls of pg_current_xact_id() and its relatives are being redirected to our own
 * versions in this database; see raft_builtins_replace().
 */
extern bool raft_xid_functions_are_replaced(void);

/*
 * Stops redirecting calls of built-in functions to our own versions, and warns if the ids that
 * pg_current_xact_id() returns go back as a result.  Call this before the extension is dropped.
 */
extern void raft_builtins_before_drop(void);

#endif							/* RAFT_BUILTINS_BUILTIN_FUNCTIONS_H */
