/*-------------------------------------------------------------------------
 *
 * privileges.h
 *	  Runs code as another role.  No other file changes the current user.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PRIVILEGES_H
#define RAFT_PRIVILEGES_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/*
 * What functions may do while they run under raft_become_user().  Both levels are
 * security-restricted operations, in which no function can change the role.
 */
typedef enum RaftConfinement
{
	RAFT_RESTRICTED,			/* may change the database, but not the worker's session */
	RAFT_RESTRICTED_READ_ONLY	/* read-only: DDL is skipped, and writes are errors */
} RaftConfinement;

/* The state that raft_become_user() saves, and raft_become_self() restores. */
typedef struct RaftSelf
{
	Oid			user;
	int			security;
	int			guc_level;
	bool		discards;		/* must raft_become_self() drop cursors and temporary objects? */
} RaftSelf;

/*
 * raft_become_user() makes "user" the current user, so that this process has only that role's
 * privileges.  raft_become_self() switches back, and rolls back changes of settings.  After an
 * error, the abort of the (sub)transaction does that.  "confinement" says whether functions may write as that
 * role, and *self keeps the state to restore.
 */
extern void raft_become_user(Oid user, RaftConfinement confinement, RaftSelf *self);
extern void raft_become_self(const RaftSelf *self);

/*
 * Ends a worker's transaction by preparing it under this identifier, with this role as its owner.
 */
extern void raft_prepare_as_user(Oid user, const char *gid);

/* Sets the user that pg_stat_activity shows for a process that will never have a database. */
extern void raft_show_as_user(Oid user);

/*
 * Executes GRANT as the current user, without passing through ProcessUtility().  "type" and
 * "objects" are as in a GrantStmt, and a NULL role stands for PUBLIC.  The change is visible on
 * return.
 */
extern void raft_grant(ObjectType type, List *objects, const char *privilege, const char *role);

/* Returns true if the running code is security-restricted and read-only: see RAFT_RESTRICTED_READ_ONLY. */
extern bool raft_is_restricted_read_only(void);

/*
 * Returns true if the role is a member of one of the roles in "list", the value of a setting.  A
 * superuser counts only if it has really been granted such a role.  "matches_star" says whether the
 * item "*" stands for this role.
 */
extern bool raft_setting_lists_role(const char *list, Oid role, bool matches_star);

#endif							/* RAFT_PRIVILEGES_H */
