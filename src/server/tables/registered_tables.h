/*-------------------------------------------------------------------------
 *
 * registered_tables.h
 *	  The table raft.tables: the application's tables that commands may write.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_REGISTERED_TABLES_H
#define RAFT_REGISTERED_TABLES_H

#include "raft_pg.h"

/* Returns true if raft.tables lists this table.  All functions here need a transaction. */
extern bool raft_table_is_registered(const char *schema, const char *table);

/*
 * Adds a table to raft.tables.  "index" is the log entry that has requested the registration, and
 * is stored in column added_at.  If the table is listed already, added_at is changed only if it was
 * 0.
 */
extern void raft_table_register(const char *schema, const char *table, RaftIndex index);

/* Removes a table from raft.tables, if it is listed. */
extern void raft_table_unregister(const char *schema, const char *table);

#endif							/* RAFT_REGISTERED_TABLES_H */
