/*-------------------------------------------------------------------------
 *
 * members.h
 *	  The roles as which the members connect to each other.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_MEMBERS_H
#define RAFT_ROLES_MEMBERS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/* Their names (String), by the members' connection strings. */
extern List *raft_member_roles(void);

/* The name of the role as which this string connects; NULL = unknown. */
extern char *raft_conninfo_role(const char *conninfo);

/* The one as which the others connect to this node; NULL if that is not known. */
extern const char *raft_own_member_role(void);

/*
 * Returns why the members could not connect here as this role, or NULL if they can.  is_changed:
 * the role has just been altered; then a VALID UNTIL in the future counts too.
 */
extern const char *raft_member_role_problem(Oid role, bool is_changed);

/*
 * After a REVOKE, grants these roles what they have lost of USAGE on pg_catalog and EXECUTE on its
 * functions, and as a part of PUBLIC, of CONNECT on this database.
 */
extern void raft_member_privileges_after_statement(const Node *statement);

#endif							/* RAFT_ROLES_MEMBERS_H */
