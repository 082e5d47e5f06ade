/*-------------------------------------------------------------------------
 *
 * replicated_tables.h
 *	  Decides which tables are replicated, and creates and drops the internal triggers ("capture
 *	  triggers") that record a transaction's writes to them.
 *
 * An ordinary replicated table (not a partitioned table or a materialized view) normally has four
 * capture triggers, for INSERT, UPDATE, DELETE and TRUNCATE.  Their function is raft.capture(),
 * but the work is done by their WHEN condition, which calls capture.c.  Since they are internal
 * triggers, pg_dump skips them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_REPLICATED_TABLES_H
#define RAFT_WRITESET_REPLICATED_TABLES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/reltrigger.h"

/*
 * Returns true if the relation is a permanent table or materialized view in a replicated database,
 * and is neither a system table nor in schema "raft".  Partitioned tables count too.
 */
extern bool raft_is_replicated(Oid table);

/*
 * Raises ERROR 0A000 unless the table access method "method" stores rows as a heap.  The table is
 * only named in the message.
 */
extern void raft_check_access_method(Oid table, Oid method);

/* Returns true if the table has any capture trigger, which records writes for the write set. */
extern bool raft_is_captured(Oid table);

/*
 * Returns the OIDs of all tables that have capture triggers, which record writes for the write
 * set.  Replicated partitioned tables and materialized views have none.
 */
extern List *raft_replicated_tables(void);

/*
 * Creates the capture triggers, which record a table's writes, if the relation is an ordinary replicated
 * table that does not have them.  Returns true if it has created them; ShareRowExclusiveLock, which locks
 * out the table's writers, is then held until the transaction ends.  Raises ERROR 0A000 if the table needs
 * the triggers but is not stored as a heap.  Checks no privileges.
 */
extern bool raft_replicated_begin(Oid table);

/*
 * Creates the capture triggers of an ordinary replicated table that does not have them, like
 * raft_replicated_begin(), but takes only ShareUpdateExclusiveLock, which admits writers.  A writer that
 * has locked the table before the caller commits may not see the triggers.
 */
extern void raft_replicated_begin_concurrently(Oid table);

/*
 * Returns the OIDs of all ordinary replicated tables, whether or not they have capture triggers
 * yet, without locking them.  Raises ERROR 0A000 if one of them is not stored as a heap, or if a
 * partitioned table that is not temporary fails raft_check_partition_key().
 */
extern List *raft_tables_to_replicate(void);

/*
 * Drops the table's capture triggers, if it has any, and then clears pg_class.relhastriggers
 * unless other triggers remain.
 */
extern void raft_replicated_end(Oid table);

/* Returns true if this is the OID of raft.capture(), the function of the capture triggers. */
extern bool raft_is_capture(Oid function);

/*
 * Returns true if this is a capture trigger for INSERT, UPDATE or DELETE.  It reads no catalog,
 * because it is called for every writing statement.
 */
extern bool raft_is_row_capture(const Trigger *trigger);

#endif							/* RAFT_WRITESET_REPLICATED_TABLES_H */
