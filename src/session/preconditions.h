/*-------------------------------------------------------------------------
 *
 * preconditions.h
 *	  Checks that the current session may call one of raft_pg's SQL functions.
 *
 * The argument "function" is the SQL function's name for error messages, such as "raft_skip()".
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_PRECONDITIONS_H
#define RAFT_SESSION_PRECONDITIONS_H

/*
 * Raises ERROR 42501 unless the current user is a superuser.  "function" names the calling SQL
 * function in the message.
 */
extern void raft_check_superuser(const char *function);

/*
 * Raises ERROR 25001 in an applier, that is, if an apply function has called the SQL function that
 * "function" names for the message.
 */
extern void raft_check_not_applier(const char *function);

/*
 * Raises an ERROR unless this session can start, stop or recover the database's node: the library
 * must be preloaded, the server must not be in recovery, and the transaction must not be read-only,
 * except because this node does not lead.  "function" names the calling SQL function in the
 * message.
 */
extern void raft_check_may_change_node(const char *function);

/*
 * Raises an ERROR unless this session may add an entry to the Raft log now.  The SQLSTATE is 25001
 * where a rollback would seem to undo the entry: in a transaction block, a subtransaction or an
 * apply function, or after a write.  It is 25006 during recovery, and if the transaction is
 * read-only for another reason than this node's role.  "function" names the calling SQL function in
 * the message.
 *
 * On success, also calls raft_client_protect_result(), so that the client gets its result even if
 * this node loses the leadership.
 */
extern void raft_check_may_propose(const char *function);

/*
 * Raises ERROR 42501 unless the session's role may ask for the state of this node, as the members
 * ask each other.  That is allowed for superusers, for the members' role, and for members of
 * pg_monitor, who can read the status views anyway.  A member may also ask as another role with
 * REPLICATION, as raft_alter_node() does to try a new connection string.  It is never allowed
 * within a security-restricted operation.
 */
extern void raft_check_may_ask(void);

/* Is like raft_check_may_ask(), but for answers that only superusers and members may have. */
extern void raft_check_member_asks(void);

#endif							/* RAFT_SESSION_PRECONDITIONS_H */
