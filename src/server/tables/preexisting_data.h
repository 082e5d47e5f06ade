/*-------------------------------------------------------------------------
 *
 * preexisting_data.h
 *	  Finds preexisting rows and objects, which a database would lose by joining a group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PREEXISTING_DATA_H
#define RAFT_PREEXISTING_DATA_H

#include "raft_pg.h"

#include "storage/lockdefs.h"

/*
 * The SQLSTATE for a join that would overwrite preexisting rows or objects.  Only the user may
 * allow that, so a node never repairs this condition by itself.
 */
#define RAFT_ERRCODE_PREEXISTING_DATA	MAKE_SQLSTATE('5', '5', 'R', '0', '5')

/* Returns true if the table, or one of its partitions, has a row now.  Keeps the locks it takes. */
extern bool raft_has_rows(Oid table, LOCKMODE mode);

/*
 * Raises RAFT_ERRCODE_PREEXISTING_DATA if this database, which is about to join a group, has rows
 * in user tables, or if it is known to be replicated and has user-created objects.  Locks the
 * tables against writers until the end of the transaction.  "hint" is the error's hint.
 */
extern void raft_check_database_is_empty(const char *hint);

/* Returns a description of some permanent object that a user has created here; NULL if none. */
extern char *raft_find_user_object(void);

/* Raises RAFT_ERRCODE_PREEXISTING_DATA for an object that raft_find_user_object() has described. */
pg_noreturn extern void raft_refuse_preexisting_object(const char *object, const char *hint);

#endif							/* RAFT_PREEXISTING_DATA_H */
