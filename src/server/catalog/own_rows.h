/*-------------------------------------------------------------------------
 *
 * own_rows.h
 *	  Rows that a node had before it joined, or before their table was replicated.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_OWN_ROWS_H
#define RAFT_OWN_ROWS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "storage/lockdefs.h"

/* Such rows would be overwritten.  Only the user may decide that: no node heals this by itself. */
#define RAFT_ERRCODE_OWN_ROWS	MAKE_SQLSTATE('5', '5', 'R', '0', '5')

/* Does the table, or one of its partitions, have a row now?  Keeps the locks. */
extern bool raft_has_rows(Oid table, LOCKMODE mode);

/* OIDs of the user's tables in a schema, or with InvalidOid in all, without partitions. */
extern List *raft_user_tables(Oid schema);

/* Raises RAFT_ERRCODE_OWN_ROWS if this database, which is joining, has rows.  Keeps writers out. */
extern void raft_check_database_is_empty(const char *hint);

#endif							/* RAFT_OWN_ROWS_H */
