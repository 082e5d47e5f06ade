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
#include "replication/roles/changes.h"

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

/* Returns true if the role may take a Raft snapshot, which reads all data.  It need not exist. */
extern bool raft_role_may_copy(Oid role);

/*
 * Call raft_protected_roles() before a statement about roles or databases, and pass its result to
 * raft_check_member_roles() afterwards.  That raises ERROR 55006 if the members could no longer connect
 * or copy a database, and emits a WARNING if the statement has changed their password.
 */
extern List *raft_protected_roles(void);
extern void raft_check_member_roles(const List *roles, const RaftRoleChanges *changes, Node *statement);

/*
 * After REVOKE or DROP OWNED, grants the roles as which the members connect what they need and have lost:
 * USAGE on schema pg_catalog, EXECUTE on its functions, and CONNECT on a database if that was revoked from
 * PUBLIC.  The grants are made as the current user, who must be a superuser, or for CONNECT have the grant
 * option; otherwise they are skipped.  Roles that are superusers or do not have REPLICATION get nothing.
 * Does nothing after any other statement.
 */
extern void raft_member_privileges_after_statement(const Node *statement);

/*
 * Makes the grants of raft_member_privileges_after_statement() to the named role, if any, for what was
 * revoked before there was a group.
 */
extern void raft_member_privileges_grant(const char *name);

#endif							/* RAFT_ROLES_MEMBER_ROLES_H */
