/*-------------------------------------------------------------------------
 *
 * row_versions.h
 *	  Finds the row versions that the current transaction has written without a capture trigger.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_ROW_VERSIONS_H
#define RAFT_WRITESET_ROW_VERSIONS_H

#include "raft_pg.h"

#include "access/xlogreader.h"
#include "access/htup.h"
#include "utils/relcache.h"

/* The XLogReaderRoutine for this server's flushed WAL. */
extern XLogReaderRoutine raft_local_wal;

/*
 * Records a recent WAL position, unless the server is in recovery.  raft_versions_find() and
 * raft_versions_visit() may read the transaction's WAL to learn which pages it wrote, and can then
 * skip what other processes wrote between its last record and this position.  Call this when the
 * process may be about to write.  These calls affect only the cost of those functions, not their
 * results.
 */
extern void raft_versions_skip_others(void);

/*
 * Finds the row versions in a table that the transaction has created or deleted in command "since"
 * or later, and records them for the write set with raft_capture_add().  "counted" is the relation
 * whose pgstat counters include these writes, and so tell how many row versions to look for: the
 * table itself, or the relation that had the table's file before.  Takes RowExclusiveLock on the
 * table.
 */
extern void raft_versions_find(Relation table, Oid counted, CommandId since);

/* Numbers of creations and deletions of tuples. */
typedef struct RaftVersionCounts
{
	int64		all;
	int64		recent;			/* those from a given command on */
} RaftVersionCounts;

/* Callback for raft_versions_visit().  The tuple is valid only during the call. */
typedef void (*RaftVersionVisitor) (HeapTuple row, bool is_new, void *arg);

/*
 * Calls "visit" for each tuple of a system catalog that the transaction has created and not deleted again
 * (is_new is true), and for each preexisting tuple that it has updated or deleted (false).  What commands
 * before "since" have done is treated as preexisting.  Adds the creations and deletions that it has seen to
 * *counts.
 */
extern void raft_versions_visit(Relation catalog, CommandId since, RaftVersionCounts *counts,
								RaftVersionVisitor visit, void *arg);

/*
 * Like raft_versions_visit(), but stops when it has seen n_recent creations and deletions from command
 * "since" on.  So it need not read the pages that only earlier commands have written.
 */
extern void raft_versions_visit_recent(Relation catalog, CommandId since, int64 n_recent,
									   RaftVersionVisitor visit, void *arg);

/* Forgets where the transaction's WAL records are.  Call this at the end of each transaction. */
extern void raft_versions_forget(void);

#endif							/* RAFT_WRITESET_ROW_VERSIONS_H */
