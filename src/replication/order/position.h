/*-------------------------------------------------------------------------
 *
 * position.h
 *	  Which entries of the log the tables contain, including those that sessions have committed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_POSITION_H
#define RAFT_ORDER_POSITION_H

#include "server/catalog/applied.h"

/*
 * Reads raft.applied with the transaction's snapshot, and adds the entries of this node's sessions
 * that the snapshot contains.  Returns the index in the row itself, for raft_applied_store().
 *
 * Raises an ERROR if the log has dropped these entries, or PostgreSQL no longer knows whether their
 * transactions have committed.  Unless upper_bound is NULL, it stops at such an entry instead, so
 * that *applied is a lower bound.  No entry after *upper_bound has taken effect.
 */
extern RaftIndex raft_position_read(RaftApplied *applied, RaftIndex *upper_bound);

/*
 * Session: call this before the transaction's entry is queued.  "has_written_rows" says that it has
 * changed a replicated table.
 */
extern void raft_position_log_xid(bool has_written_rows);

/*
 * Applier: call this before executing an entry whose record has this xid.  Waits until that
 * transaction has ended, and raises an ERROR unless it is known to have aborted.
 */
extern void raft_position_check_aborted(RaftIndex index, uint64 xid);

#endif							/* RAFT_ORDER_POSITION_H */
