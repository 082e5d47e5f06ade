/*-------------------------------------------------------------------------
 *
 * replicated.h
 *	  Which tables are replicated, and their capture triggers.
 *
 * Each replicated table that stores rows has a trigger with the function raft.capture() for each of
 * INSERT, UPDATE, DELETE and TRUNCATE.  They are internal, so pg_dump and other tools skip them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_REPLICATED_H
#define RAFT_WRITESET_REPLICATED_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/reltrigger.h"

/* Is this a permanent table or a materialized view of a database that is replicated? */
extern bool raft_is_replicated(Oid table);

/* Raises ERROR 0A000 unless this access method of the relation stores a heap. */
extern void raft_check_access_method(Oid table, Oid method);

/* Has it the capture triggers? */
extern bool raft_is_captured(Oid table);

/* All that have them: a list of OIDs. */
extern List *raft_replicated_tables(void);

/*
 * Creates the triggers if the relation needs and lacks them, and returns whether it did.  Locks out
 * writers then; checks no privileges.  Raises ERROR 0A000 if the table does not store a heap.
 */
extern bool raft_replicated_begin(Oid table);

/* The same beside writers: those that have locked the table before the commit may miss them. */
extern void raft_replicated_begin_concurrently(Oid table);

/*
 * The OIDs of all tables that need the triggers, without locks.  Raises the same error, and that of
 * raft_check_partition_key().
 */
extern List *raft_tables_to_replicate(void);

/* Drops the triggers, if the table has them. */
extern void raft_replicated_end(Oid table);

/* Is this the function of these triggers? */
extern bool raft_is_capture(Oid function);

/* Is this the one for INSERT, UPDATE or DELETE?  Reads no catalog, since each statement asks. */
extern bool raft_is_row_capture(const Trigger *trigger);

#endif							/* RAFT_WRITESET_REPLICATED_H */
