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

/* Why could the members not connect here as this role?  NULL if they can. */
extern const char *raft_member_role_problem(Oid role);

#endif							/* RAFT_ROLES_MEMBERS_H */
