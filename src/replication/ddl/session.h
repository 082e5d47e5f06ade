/*-------------------------------------------------------------------------
 *
 * session.h
 *	  What a statement takes from the session that executes it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_SESSION_H
#define RAFT_DDL_SESSION_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* The roles that a statement names: RoleSpec, or NULL. */
extern List *raft_ddl_named_roles(Node *statement);

#endif							/* RAFT_DDL_SESSION_H */
