/*-------------------------------------------------------------------------
 *
 * changes.h
 *	  What a statement has changed in the catalogs that all databases of a server share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_CHANGES_H
#define RAFT_ROLES_CHANGES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

typedef struct RaftRoleChanges
{
	List	   *records;		/* RaftRecord: roles that were dropped or renamed */
	List	   *roles;			/* OIDs of new or changed ones; InvalidOid is RAFT_NO_ROLE */
	List	   *passwords;		/* OIDs of those whose password has changed */
	List	   *databases;		/* OIDs of those whose replicated properties have changed */
} RaftRoleChanges;

/* Finds what the current transaction has changed since this command began. */
extern void raft_role_changes_find(CommandId since, RaftRoleChanges *changes);

#endif							/* RAFT_ROLES_CHANGES_H */
