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
#include "util/utility.h"

/* The channel on which every node announces changes of the leader. */
#define RAFT_LEADER_CHANNEL		"raft_leader"

/*
 * Sets a session's mode during its login, and returns true if the node must not pass for the
 * leader.  "database" and "user" are invalid if they do not exist here.
 */
extern bool raft_read_only_begin(Oid database, Oid user, bool executes_sql);

/* For hooks.c.  These do nothing in a process that has not called raft_read_only_begin(). */
extern void raft_read_only_before_query(QueryDesc *query, int flags);
extern void raft_read_only_after_query(void);
extern void raft_read_only_utility(const RaftUtility *call);
extern void raft_read_only_xact_event(XactEvent event);

/* Like PreventCommandIfReadOnly(), but passes if being a follower is the only reason. */
extern void raft_prevent_if_read_only(const char *function);

/* Before a session writes a table: ERROR 25006 if it is replicated, and another node leads. */
extern void raft_read_only_check_write(Oid relation);

/* A function is about to open or to write a large object, perhaps outside any statement. */
extern void raft_read_only_before_large_object(bool is_write);

#endif							/* RAFT_READ_ONLY_H */
