/*-------------------------------------------------------------------------
 *
 * member_roles.h
 *	  Finds and protects the roles as which the members of the group connect to each other.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_MEMBER_ROLES_H
#define RAFT_ROLES_MEMBER_ROLES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Returns the names (String) of the roles in the connection strings of a database's members,
 * without duplicates.  A string whose role raft_conninfo_role() cannot determine is skipped.
 */
extern List *raft_member_roles(Oid database);

/*
 * Returns the name of the role as which libpq connects with this connection string, or NULL if that
 * cannot be determined, as for an empty string, or one that names a service but no user.
 */
extern char *raft_conninfo_role(const char *conninfo);

/*
 * Returns the name of the role as which the other members connect to this node, according to this
 * node's connection string, or NULL if that is not known.
 */
extern const char *raft_own_member_role(void);

/*
 * Returns a sentence for errdetail() that says why the members could not connect to the database
 * as the given role, or NULL if it exists, has LOGIN, has not expired, and is a superuser or has
 * REPLICATION and CONNECT.  Pass is_changed if the role has just been altered; a finite VALID UNTIL
 * in the future then counts as a problem, too.
 */
extern const char *raft_member_role_problem(Oid role, Oid database, bool is_changed);

/*
 * After a REVOKE statement, grants the roles as which the members connect what they need and have
 * lost: USAGE on schema pg_catalog, EXECUTE on its functions, and CONNECT on a database if that
 * was revoked from PUBLIC.  The grants are made as the current user, who must be a superuser, or
 * for CONNECT have the grant option; otherwise they are skipped.  Roles that are superusers or lack
 * REPLICATION get nothing.  Does nothing after any other statement.
 */
extern void raft_member_privileges_after_statement(const Node *statement);

/* Makes the same grants to the named role, if any, for what was revoked before there was a group. */
extern void raft_member_privileges_grant(const char *name);

#endif							/* RAFT_ROLES_MEMBER_ROLES_H */
