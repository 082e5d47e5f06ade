/*-------------------------------------------------------------------------
 *
 * function.h
 *	  Calls the apply function, and distinguishes errors of commands from transient errors.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMAND_FUNCTION_H
#define RAFT_COMMAND_FUNCTION_H

#include "raft_pg.h"

#include "catalog/pg_proc.h"

/* The argument types of the apply function.  raft_set_apply() appends them to its name. */
#define RAFT_APPLY_SIGNATURE	"(bigint, bytea)"

/* An apply function that has been looked up and is ready to be called; private to function.c. */
typedef struct RaftApplyCall RaftApplyCall;

/*
 * Returns true if a command that fails with this SQLSTATE fails in the same way on every node, so
 * that the error can be recorded as the command's result.  Returns false for a transient error,
 * such as a deadlock or running out of memory: on another node, or later, the command may succeed.
 */
extern bool raft_error_is_deterministic(int sqlstate);

/* Raises an ERROR unless this is a plain, permanent function with the arguments (bigint, bytea). */
extern void raft_check_apply_function(Form_pg_proc function);

/*
 * Looks up the apply function, given as a qualified name followed by RAFT_APPLY_SIGNATURE.  Raises
 * an ERROR if the function does not exist or is unsuitable.  The result is valid until the
 * transaction ends.
 */
extern RaftApplyCall *raft_call_prepare(const char *function);

/* Passes the command in a log entry to the apply function.  The function's errors are raised. */
extern void raft_call_execute(RaftApplyCall *call, RaftIndex index, const RaftEntry *entry);

/*
 * Releases the session-level advisory locks that a user's function has left, which even survive a
 * rollback.  Does nothing while the applier holds locks on behalf of prepared transactions, because some of those
 * may be advisory locks too.
 */
extern void raft_release_advisory_locks(void);

#endif							/* RAFT_COMMAND_FUNCTION_H */
