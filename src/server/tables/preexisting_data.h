/*-------------------------------------------------------------------------
 *
 * preexisting_data.h
 *	  Finds preexisting objects, which a database would lose by joining a group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PREEXISTING_DATA_H
#define RAFT_PREEXISTING_DATA_H

#include "raft_pg.h"

#include "storage/lockdefs.h"

/*
 * The SQLSTATE for a join that would overwrite preexisting objects.  Only the user may
 * allow that, so a node never repairs this condition by itself.
 */
#define RAFT_ERRCODE_PREEXISTING_DATA	MAKE_SQLSTATE('5', '5', 'R', '0', '5')

/*
 * Raises RAFT_ERRCODE_PREEXISTING_DATA if this database, which is about to join a group, has an
 * object that a user has created.  "hint" is the error's hint.
 */
extern void raft_check_database_is_empty(const char *hint);

/* Returns a description of some permanent object that a user has created here; NULL if none. */
extern char *raft_find_user_object(void);

#endif							/* RAFT_PREEXISTING_DATA_H */
