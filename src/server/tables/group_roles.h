/*-------------------------------------------------------------------------
 *
 * group_roles.h
 *	  The table raft.roles: the roles of this server that belong to the group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_GROUP_ROLES_H
#define RAFT_TABLES_GROUP_ROLES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "utils/snapshot.h"

/*
 * raft_role_list() adds a role to raft.roles, unless it is listed already; raft_role_unlist()
 * removes it if it is listed.  The empty name and the names of predefined roles, which all servers
 * have, are never added.
 */
extern void raft_role_list(const char *name);
extern void raft_role_unlist(const char *name);

/*
 * These return true if raft.roles contains this role, or any role at all.  They see what the MVCC
 * snapshot shows, or the newest state if that is NULL.
 */
extern bool raft_role_is_listed(const char *name, Snapshot snapshot);
extern bool raft_listed_roles_exist(Snapshot snapshot);

/* Returns the names (char *) of all roles in raft.roles. */
extern List *raft_listed_roles(void);

#endif							/* RAFT_TABLES_GROUP_ROLES_H */
