/*-------------------------------------------------------------------------
 *
 * uncaptured_writes.h
 *	  Detects writes that no capture trigger has seen, and adds them to the write set.
 *
 * This works by comparing our count of the captured rows in each relation with the count that
 * PostgreSQL keeps for its cumulative statistics.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_UNCAPTURED_WRITES_H
#define RAFT_WRITESET_UNCAPTURED_WRITES_H

#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/objectaccess.h"
#include "utils/relcache.h"

/* Adds one to our count of the rows that the capture triggers have seen in a table. */
extern void raft_count_captured_row(Oid table);

/*
 * Resets our count of the rows written in a table that was truncated, as pgstat_count_truncate()
 * resets PostgreSQL's.
 */
extern void raft_count_truncate(Oid table);

/*
 * Returns true if PostgreSQL's count of the rows that the transaction has written in this table
 * differs from our count of the captured rows.  That usually means that the capture triggers have
 * not seen some rows, or not yet.
 */
extern bool raft_uncaptured_exist(Oid table);

/*
 * Returns true if the transaction has inserted, updated or deleted any row of this relation,
 * according to its pgstat counters.  These leave out aborted subtransactions, and are reset by
 * TRUNCATE.
 */
extern bool raft_relation_is_written(Oid relation);

/*
 * Returns the OIDs of the system catalogs that the transaction has written.  Returns NIL if the
 * database is not replicated, in parallel mode, or if this process's writes are exempt, like those
 * of our workers.  Call this outside any subtransaction.
 */
extern List *raft_uncaptured_catalogs(void);

/*
 * Records that the current file of "table" belonged to relation "file_source" earlier in this
 * transaction, so that the rows written in that file, captured or not, are sent as rows of
 * "table".
 */
extern void raft_uncaptured_follow_file(Oid file_source, Oid table);

/*
 * Returns true if the transaction may have written permanent data that its log entry will not
 * contain.  Replaying the entry would not restore that data after a crash, so the commit then waits
 * for the local WAL flush, unless synchronous_commit is off.
 */
extern bool raft_has_local_writes(void);

/*
 * Returns true if the transaction has changed raft_pg.local_writes after its first write, so that
 * it may have both local and replicated writes.
 */
extern bool raft_local_writes_toggled(void);

/*
 * Call this for a relation that a statement is about to write.  Raises ERROR 0A000 if it is a
 * system table whose direct changes cannot be replicated, such as pg_authid.  Does nothing if the
 * session's writes or the database are not replicated.
 */
extern void raft_uncaptured_check_write(Oid relation);

/*
 * Call this before each query, and before and after each utility statement.  In a database that
 * has a node, it keeps PostgreSQL's per-table counts of written rows switched on (track_counts),
 * by which we detect uncaptured writes.  If raft_pg.local_writes has changed, it handles the
 * uncaptured writes so far according to the old value.  may_write says that the next statement is
 * expected to write.  In that case, or if the transaction has an xid, the current WAL position is
 * recorded, to shorten a later search for written rows.
 */
extern void raft_uncaptured_at_statement(bool may_write);

/*
 * Called by the object access hook.  A function that initdb did not create, or one that writes
 * large objects, may write rows that no trigger captures.  So before it runs, we prepare to detect
 * such rows, as raft_uncaptured_at_statement() does before a statement.  Raises ERROR 55000 for the
 * TRUNCATE of a replicated table that has lost its capture triggers, unless writes are local or the
 * table's file is new in this transaction.  Does nothing in our workers, and during
 * pg_upgrade or process exit.
 */
extern void raft_uncaptured_object_access(ObjectAccessType access, Oid object_id);

/*
 * Called by the transaction callback.  Before a commit or PREPARE, it adds to the write set those
 * writes of replicated tables and large objects that no capture trigger has seen, unless the
 * session's writes are local.  It raises an ERROR if they cannot be replicated.  At the end of a
 * transaction, it resets our counts.
 */
extern void raft_uncaptured_xact_event(XactEvent event);

/*
 * Returns true if a table that the transaction writes is one of raft_pg's own replicated tables, and then
 * arranges for raft_group_tables_changed() to be called after the commit.
 */
extern bool raft_note_own_table(Oid table);

#endif							/* RAFT_WRITESET_UNCAPTURED_WRITES_H */
