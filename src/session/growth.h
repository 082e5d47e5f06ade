/*-------------------------------------------------------------------------
 *
 * growth.h
 *	  Keeps statements from using up the disk's reserve for WAL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_GROWTH_H
#define RAFT_SESSION_GROWTH_H

#include "access/xact.h"
#include "nodes/nodes.h"
#include "util/disk_reserve.h"

/*
 * Call this before the current statement writes rows or creates a file.  Raises ERROR 53100 if the
 * disk has less room than the reserve, unless the statement is to make room.
 */
extern void raft_growth_require(RaftDiskReserve reserve);

/* Call this before a function writes data to a large object.  Is like raft_growth_require(). */
extern void raft_growth_before_large_object(void);

/* Call this before a query reads a table.  Raises ERROR 53100 if that could stop the server. */
extern void raft_growth_before_read(Oid table);

/* Call this before each utility statement.  Refuses DDL and maintenance on a nearly full disk. */
extern void raft_growth_before_statement(Node *statement);

/*
 * Call these around the execution of an outermost statement, also if that fails; "utility" is NULL
 * for a query.  In between, the disk watcher cancels the statement if it writes while room is
 * short.  raft_growth_end() then raises an error, unless "has_failed".
 */
extern void raft_growth_begin(const Node *utility);
extern void raft_growth_end(bool has_failed);

/*
 * If the current error is the disk watcher's cancel, turns it into ERROR 53100 (disk_full).  Call
 * this only when the error leaves the outermost statement, or is reported.
 */
extern void raft_growth_explain_cancel(void);

/*
 * Transaction callback that suspends the watch.  It must run before raft_commit_xact_event(),
 * because a commit that is waiting for the group must not be canceled.
 */
extern void raft_growth_xact_event(XactEvent event);

/* Resumes the watch.  Call this after the last wait that follows a commit or an abort. */
extern void raft_growth_after_transaction(bool is_commit);

#endif							/* RAFT_SESSION_GROWTH_H */
