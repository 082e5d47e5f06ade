/*-------------------------------------------------------------------------
 *
 * read_only.h
 *	  Sessions of a node that does not lead are read-only, so that clients find
 *	  the leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_READ_ONLY_H
#define RAFT_READ_ONLY_H

#include "raft_pg.h"

#include "access/xact.h"
#include "executor/execdesc.h"
#include "util/utility_handler.h"

/* The LISTEN channel on which every node announces changes of the leader. */
#define RAFT_LEADER_CHANNEL		"raft_leader"

/*
 * Decides during a login whether the session is read-only, according to the node's role, and sets
 * default_transaction_read_only and the values reported to the client accordingly.  Returns true if
 * it is read-only, so that the client will not take this node for the leader.
 *
 * "database" and "user" are InvalidOid if they do not exist here.  Without a database nothing is
 * set, and the result depends on whether raft_pg.databases lists the name.  "executes_sql" is false
 * for a connection that runs no statements, such as a physical WAL sender.
 */
extern bool raft_read_only_begin(Oid database, Oid user, bool executes_sql);

/* Says whether drivers are to take this session for one on a standby, whatever the node's role. */
extern void raft_show_read_only(bool read_only);

/* Returns true if drivers are told so.  That is decided at each transaction's first statement. */
extern bool raft_shows_read_only(void);

/* Returns true if this node's role makes the sessions of ordinary users read-only at present. */
extern bool raft_node_is_standby(void);

/*
 * Hooks, which hooks.c calls before and after each query, around each utility statement, and for
 * transaction events.  They make each transaction of a client read-only or writable according to
 * the node's current role, and fail the commit of writes if the leadership has been lost.  They
 * also make writers, including other extensions' background workers, wait at the write fence
 * (commit/fence.h).
 */
extern void raft_read_only_before_query(QueryDesc *query, int flags);
extern void raft_read_only_after_query(void);
extern void raft_read_only_utility(const RaftUtility *call);
extern void raft_read_only_xact_event(XactEvent event);

/*
 * Called before a function is executed.  For nextval() and setval(), by which a mere SELECT can write, checks that
 * the session's login is still valid by the current roles (see stale_login.c).
 */
extern void raft_read_only_before_call(Oid function);

/*
 * Like PreventCommandIfReadOnly(), but raises no error if the transaction is read-only merely
 * because this node does not lead.  This is for SQL functions that also work on a follower.
 */
extern void raft_prevent_if_read_only(const char *function);

/*
 * Call this before a client's session writes a table.  If this node is not a leader that accepts
 * writes, raises ERROR 25006 for a table that only the leader may write, such as a replicated one.
 * On such a leader, remembers the table, so that the commit fails if the leadership is lost before then.
 *
 * Does nothing in a database without a node, for local writes, or for a superuser in a database
 * that is not replicated yet.
 */
extern void raft_read_only_check_write(Oid relation);

/*
 * Call this before a function opens a large object or, with is_write, writes one.  Adjusts the
 * transaction's read-only mode to the node's role.  For a write, also waits at the write fence, and
 * calls raft_read_only_check_write().  The hooks for statements do not suffice, because the
 * fastpath protocol can call such a function outside any statement.
 */
extern void raft_read_only_before_large_object(bool is_write);

/* Returns true for nextval() and setval(). */
#define raft_changes_sequence(function) \
	((function) == F_NEXTVAL || (function) == F_SETVAL_REGCLASS_INT8 || \
	 (function) == F_SETVAL_REGCLASS_INT8_BOOL)

#endif							/* RAFT_READ_ONLY_H */
