/*-------------------------------------------------------------------------
 *
 * grants.h
 *	  Statements about privileges that PostgreSQL accepts from a role without any.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_GRANTS_H
#define RAFT_DDL_GRANTS_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"

/* Is this a GRANT or REVOKE on objects for none of which the current user has a grant option? */
extern bool raft_ddl_is_powerless_grant(Node *statement);

#endif							/* RAFT_DDL_GRANTS_H */
