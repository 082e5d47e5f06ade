/*-------------------------------------------------------------------------
 *
 * format_0.h
 *	  Recognizes the data of the candidates before 1.0, which move into a new group by adoption.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_FORMAT_0_H
#define RAFT_TABLES_FORMAT_0_H

#include "raft_pg.h"

#include "access/genam.h"

/* What format 0 calls raft.failover_slots. */
#define RAFT_FORMAT_0_SLOTS		"feeds"

/* Returns true if the extension's objects in this database are of format 0.  Needs a transaction. */
extern bool raft_is_format_0(void);

/* If they are, reports that at this level, and what to do. */
extern void raft_report_format_0(int level);

/* Does so with an ERROR if a function of format 0 is about to be called that we do not have. */
extern void raft_format_0_before_call(Oid function);

/* Does what raft_table_last_row() does, for the table of slots. */
extern HeapTuple raft_format_0_last_slot(Relation table, ScanKey keys, int n_keys, Snapshot snapshot);

#endif							/* RAFT_TABLES_FORMAT_0_H */
