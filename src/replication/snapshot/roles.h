/*-------------------------------------------------------------------------
 *
 * roles.h
 *	  The roles in a snapshot, and the owner, privileges and settings of the database.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_ROLES_H
#define RAFT_SNAPSHOT_ROLES_H

#include "replication/roles/roles.h"

/*
 * Reads them in the source's transaction, and gives them to this server.  Call this before any
 * object is created.  Returns the records for raft_roles_install_drops().
 */
extern List *raft_snapshot_copy_roles(void);

#endif							/* RAFT_SNAPSHOT_ROLES_H */
