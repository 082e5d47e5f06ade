/*-------------------------------------------------------------------------
 *
 * roles.h
 *	  Statements about roles and databases, and the roles that other statements need.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_ROLES_H
#define RAFT_DDL_ROLES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "util/utility.h"

/* For hooks.c. */
extern void raft_roles_utility(const RaftUtility *call);
extern void raft_passwords_utility(const RaftUtility *call);

/* Is this a statement about roles or the database that only the leader can execute? */
extern bool raft_roles_needs_leader(Node *statement);

/*
 * The step at this position needs the current user and these roles (RoleSpec or NULL) on every
 * node.  A node that lacks one then creates a stand-in first.
 */
extern void raft_roles_require(int step, const List *roles);

#endif							/* RAFT_DDL_ROLES_H */
