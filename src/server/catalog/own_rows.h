/*-------------------------------------------------------------------------
 *
 * own_rows.h
 *	  Rows and objects that a database has before it joins a group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_OWN_ROWS_H
#define RAFT_OWN_ROWS_H

#include "raft_pg.h"

#include "storage/lockdefs.h"

/* Such rows would be overwritten.  Only the user may decide that: no node heals this by itself. */
#define RAFT_ERRCODE_OWN_ROWS	MAKE_SQLSTATE('5', '5', 'R', '0', '5')

/* Does the table, or one of its partitions, have a row now?  Keeps the locks. */
extern bool raft_has_rows(Oid table, LOCKMODE mode);

/*
 * Raises RAFT_ERRCODE_OWN_ROWS if this database, which is joining, has rows, or if it is known to
 * be replicated and has objects.  Keeps writers out.
 */
extern void raft_check_database_is_empty(const char *hint);

/* Describes some permanent object that a user has created in this database; NULL = it has none. */
extern char *raft_find_user_object(void);
pg_noreturn extern void raft_refuse_own_object(const char *object, const char *hint);

#endif							/* RAFT_OWN_ROWS_H */
