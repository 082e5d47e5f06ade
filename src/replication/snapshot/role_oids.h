/*-------------------------------------------------------------------------
 *
 * role_oids.h
 *	  Refuses a Raft snapshot whose columns of type oid would name other roles on this server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_ROLE_OIDS_H
#define RAFT_SNAPSHOT_ROLE_OIDS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Returns the source's roles whose OIDs differ here.  With "keeps_known", leaves out those that our
 * tables name already, as version 1.0 has allowed.  Call this when the roles are installed, and
 * the rows are not.
 */
extern List *raft_snapshot_differing_roles(bool keeps_known);

/*
 * Raises ERROR 55000 if a replicated table has the OID of one of these roles, unless another
 * database of this server has it already.
 */
extern void raft_snapshot_check_role_oids(const List *roles);

#endif							/* RAFT_SNAPSHOT_ROLE_OIDS_H */
