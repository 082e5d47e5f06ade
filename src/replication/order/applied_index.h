/*-------------------------------------------------------------------------
 *
 * applied_index.h
 *	  Determines the applied index: which log entries have taken effect in this node's tables,
 *	  including entries that were committed by their own sessions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_APPLIED_INDEX_H
#define RAFT_ORDER_APPLIED_INDEX_H

#include "server/tables/applied.h"

/*
 * Sets *applied to the applied index as of the transaction's MVCC snapshot.  That is the row of
 * raft.applied, plus the later entries whose sessions' transactions are visible to the snapshot.
 * Returns the index that is stored in the row itself, which raft_applied_store() needs.
 *
 * The applied index is unknown if the log has dropped those later entries, or if pg_xact no longer has
 * the status of their transactions.  If upper_bound is NULL, that raises an ERROR.  Otherwise
 * *applied is then only a lower bound.  Whether or not it is known, *upper_bound is set
 * to an index after which no entry has taken effect.
 */
extern RaftIndex raft_applied_index_read(RaftApplied *applied, RaftIndex *upper_bound);

/*
 * Makes sure that the current transaction's xid appears in the WAL.  A session must call this
 * before it queues its entry.  "has_written_rows" says that the transaction has changed a
 * replicated table, in which case no extra WAL record is usually needed.
 */
extern void raft_applied_index_log_xid(bool has_written_rows);

/*
 * Waits until the transaction "xid", whose session proposed entry "index", has ended, and raises an
 * ERROR unless it is known to have aborted.  The applier must call this before it executes an entry
 * that has an xid in this node's log, so that the entry does not take effect twice.
 */
extern void raft_applied_index_check_aborted(RaftIndex index, uint64 xid);

#endif							/* RAFT_ORDER_APPLIED_INDEX_H */
