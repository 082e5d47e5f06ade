/*-------------------------------------------------------------------------
 *
 * roles.h
 *	  Statements about roles and databases, whose effects other nodes get.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_ROLES_H
#define RAFT_DDL_ROLES_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "util/utility.h"

/* Does the statement set a password, on a server whose roles a group governs? */
extern bool raft_roles_has_password(Node *statement);

/* For hooks.c: executes a statement, and notes what it has done to roles and to this database. */
extern void raft_roles_utility(const RaftUtility *call);

/* Is this a statement about roles or the database that only the leader can execute? */
extern bool raft_roles_needs_leader(Node *statement);

/* Has the transaction changed roles or the database in a way that other nodes must learn of? */
extern bool raft_roles_are_changed(void);

/* Appends the segments that say how.  Call it at the commit, before any role's name is encoded. */
extern void raft_roles_encode(StringInfo out);

#endif							/* RAFT_DDL_ROLES_H */
