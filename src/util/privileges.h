/*-------------------------------------------------------------------------
 *
 * privileges.h
 *	  Whose functions run with whose privileges: the only way to change the user.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PRIVILEGES_H
#define RAFT_PRIVILEGES_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* What the functions that run meanwhile can do.  None of them can change the role. */
typedef enum RaftConfinement
{
	RAFT_RESTRICTED,			/* change the database, but not the session, which is a worker's */
	RAFT_INERT					/* only compute: their DDL is skipped, their writes are errors */
} RaftConfinement;

/* What raft_become_self() restores. */
typedef struct RaftSelf
{
	Oid			user;
	int			security;
	int			guc_level;
	bool		discards;		/* cursors and temporary objects */
} RaftSelf;

/*
 * Between these calls this process has only the privileges of that role.  After an error, the end
 * of the (sub)transaction restores our own.
 */
extern void raft_become_user(Oid user, RaftConfinement confinement, RaftSelf *self);
extern void raft_become_self(const RaftSelf *self);

/* Gives a process that will never have a database the user that pg_stat_activity is to show. */
extern void raft_show_as_user(Oid user);

/*
 * Executes GRANT as the current user, without passing through ProcessUtility().  objects: as in a
 * GrantStmt.  role: NULL for PUBLIC.  The change is visible on return.
 */
extern void raft_grant(ObjectType type, List *objects, const char *privilege, const char *role);

/*
 * Calls a function in a subtransaction, which is rolled back if it raises an error.  Returns a copy
 * of that error in the current memory context, or NULL.
 */
extern ErrorData *raft_call_in_subtransaction(void (*function) (void *arg), void *arg);

/* Is what runs now confined by RAFT_INERT? */
extern bool raft_is_inert(void);

#endif							/* RAFT_PRIVILEGES_H */
