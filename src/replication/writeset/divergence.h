/*-------------------------------------------------------------------------
 *
 * divergence.h
 *	  Marks the transactions that this node may decode differently from the other nodes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_DIVERGENCE_H
#define RAFT_WRITESET_DIVERGENCE_H

#include "raft_pg.h"

#include "utils/relcache.h"

/* hooks.c sets this to raft_failover_slot_count_divergence(), which writes our marks and notes to the WAL. */
extern void (*raft_divergence_hook) (TransactionId xid, int32 amount);

/*
 * Marks the current transaction as divergent: this node's WAL may have other events for it than the write
 * set, or have them in another order.  A rollback to a savepoint does not remove the mark.  Does nothing
 * unless wal_level is "logical".
 */
extern void raft_divergence_mark(void);

/*
 * Records that the message or TRUNCATE record which the current subtransaction has written to the WAL is
 * also in the write set.  Call this exactly once for each such record, on every node.
 */
extern void raft_divergence_note_record(void);

/*
 * Marks the transaction if the capture trigger may have seen the current row of this table too late.  Call
 * this if the previous event comes from a nested command, or is a message of the row's own command.
 */
extern void raft_divergence_check_nested(Relation table, bool index_calls_functions);

/* Records that the transaction executes DDL after it has added an event. */
extern void raft_divergence_note_later_ddl(void);

/* Like raft_divergence_check_written(), but for one relation that is about to be dropped. */
extern void raft_divergence_before_drop(Oid relation);

/*
 * Marks the transaction if it has written rows that no write set can contain, or that other nodes decode under
 * later definitions.  Called at its commit.  "has_catalog_rows" says whether it sends DDL.
 */
extern void raft_divergence_check_written(bool has_catalog_rows);

#endif							/* RAFT_WRITESET_DIVERGENCE_H */
