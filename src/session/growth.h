/*-------------------------------------------------------------------------
 *
 * growth.h
 *	  Refuses statements that would use up the disk's reserve for WAL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_GROWTH_H
#define RAFT_SESSION_GROWTH_H

#include "access/xact.h"
#include "nodes/nodes.h"
#include "util/disk_reserve.h"

/*
 * Call this before the current statement writes rows or creates a file.  Raises ERROR 53100 if the disk has
 * less room than the reserve, and makes the statement fail in the same way if that happens while it runs.
 */
extern void raft_growth_begin(RaftDiskReserve reserve);

/*
 * Call this before each utility statement.  Raises ERROR 53100 for REINDEX and for DDL if the disk is nearly full.
 */
extern void raft_growth_before_statement(Node *statement);

/*
 * Call this at the end of each outermost statement.  Stops watching the disk.  Raises ERROR 53100 instead if we have
 * requested a cancel because of a full disk, which the statement has not noticed or has caught.
 */
extern void raft_growth_end(void);

/*
 * If the current error is a query cancel that we requested because the disk is nearly full, turns it into ERROR
 * 53100 (disk_full).  Call this in PG_CATCH(), and only when the error leaves the outermost statement.
 */
extern void raft_growth_explain_cancel(void);

/*
 * Transaction callback that stops watching the disk.  It must run before raft_commit_xact_event(), because we must
 * not cancel a commit that is waiting for the group.
 */
extern void raft_growth_xact_event(XactEvent event);

#endif							/* RAFT_SESSION_GROWTH_H */
