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

/* Call this before each utility statement.  Raises the same error for REINDEX, and for DDL. */
extern void raft_growth_before_statement(Node *statement);

/* Call this at the end of each outermost statement.  Raises ERROR 53100 if a cancel of ours is pending. */
extern void raft_growth_end(void);

/* For an error context callback of the outermost statement: turns our cancel into ERROR 53100. */
extern void raft_growth_explain_cancel(void);

/* Transaction callback.  Must precede raft_commit_xact_event(), whose wait we must not cancel. */
extern void raft_growth_xact_event(XactEvent event);

#endif							/* RAFT_SESSION_GROWTH_H */
