/*-------------------------------------------------------------------------
 *
 * historic_read.h
 *	  Lets a session read the whole database as of one moment, while DDL continues.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_HISTORIC_READ_H
#define RAFT_SNAPSHOT_HISTORIC_READ_H

#include "raft_pg.h"

#include "access/xact.h"
#include "executor/tuptable.h"
#include "utils/relcache.h"
#include "utils/snapshot.h"

/*
 * Begins a historic read: until raft_historic_end(), the end of the transaction, or an abort of the current
 * subtransaction, queries and the catalog caches show the database as it is at this moment, whatever DDL
 * commits later.  The caller must not write during that time.  May wait for committing transactions that
 * unlink relation files.  Raises an error if a historic read is in progress already.
 */
extern void raft_historic_begin(void);

/*
 * Undoes raft_historic_begin(), if that is in effect: the session sees the current catalogs again,
 * and the old relation files that were kept for the session may be unlinked.
 */
extern void raft_historic_end(void);

/*
 * Calls raft_historic_begin(), so that the current transaction sees data and catalogs as of this
 * moment until it ends.  Raises an error unless the transaction is read-only and has written
 * nothing.  This is for the session that sends a Raft snapshot to another member.  Its locks are
 * released after each statement, so that they do not block DDL while the session waits for its
 * client.
 */
extern void raft_historic_transaction(void);

/*
 * Returns the MVCC snapshot with which this session reads data and catalogs since
 * raft_historic_begin().  Raises ERROR 55000 if no such read is in progress.
 */
extern Snapshot raft_historic_snapshot(void);

/*
 * A sequential scan of a table or materialized view, as of the moment of raft_historic_begin().  A
 * heap table is locked only within the calls of the raft_historic_scan_* functions, not between
 * them.  A table of another access method stays locked until the scan ends.
 */
typedef struct RaftHistoricScan RaftHistoricScan;

/* "after_pages", unless it is NULL, is called whenever a few pages have been read. */
extern RaftHistoricScan *raft_historic_scan_begin(Oid table, void (*after_pages) (void));
extern Relation raft_historic_scan_relation(const RaftHistoricScan *scan);
extern TupleTableSlot *raft_historic_scan_next(RaftHistoricScan *scan); /* NULL after last row */
extern void raft_historic_scan_end(RaftHistoricScan *scan);

/*
 * Hooks, called by hooks.c.  raft_historic_after_statement() releases the locks of a top-level
 * statement if the transaction is sending a Raft snapshot.  The two event callbacks call
 * raft_historic_end() when the transaction that called raft_historic_begin() ends, or when the
 * subtransaction that did so aborts.
 */
extern void raft_historic_after_statement(void);
extern void raft_historic_xact_event(XactEvent event);
extern void raft_historic_subxact_event(SubXactEvent event, SubTransactionId subtransaction);

#endif							/* RAFT_SNAPSHOT_HISTORIC_READ_H */
