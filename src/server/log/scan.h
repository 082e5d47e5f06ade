/*-------------------------------------------------------------------------
 *
 * scan.h
 *	  Reads raft.log for SQL.  This is what tableam.c uses of scan.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOG_SCAN_H
#define RAFT_LOG_SCAN_H

#include "access/relscan.h"
#include "access/tableam.h"
#include "server/log/reader.h"

/* Creates a reader for the table.  It uses shared memory if the group runs here. */
extern RaftLogReader *raft_log_reader_for(Relation rel);

extern TableScanDesc raft_scan_begin(Relation rel, Snapshot snapshot, int nkeys,
									 struct ScanKeyData *key,
									 ParallelTableScanDesc pscan, uint32 flags);
extern void raft_scan_end(TableScanDesc sscan);
extern void raft_scan_rescan(TableScanDesc sscan, struct ScanKeyData *key,
							 bool set_params, bool allow_strat, bool allow_sync,
							 bool allow_pagemode);
extern bool raft_scan_getnextslot(TableScanDesc sscan, ScanDirection direction,
								  TupleTableSlot *slot);
extern bool raft_fetch_row(Relation rel, ItemPointer tid, Snapshot snapshot, TupleTableSlot *slot);

#endif							/* RAFT_LOG_SCAN_H */
