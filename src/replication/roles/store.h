/*-------------------------------------------------------------------------
 *
 * store.h
 *	  Writes records to the catalogs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_STORE_H
#define RAFT_ROLES_STORE_H

#include "replication/roles/records.h"

/* Sets a role's attributes, password and limits.  InvalidOid creates it. */
extern void raft_store_role(Oid role, const RaftRecord *record);

/* Sets the rest of a role, or of RAFT_NO_ROLE.  Ignores what refers to a missing role. */
extern void raft_store_role_parts(Oid role, const RaftRecord *record);

extern void raft_store_role_name(Oid role, const char *name);

/* Takes away all its attributes, parts and members. */
extern void raft_store_disable_role(Oid role);

/* Drops a disabled role.  Returns false if objects depend on it. */
extern bool raft_store_drop_role(Oid role);

extern void raft_store_database(const RaftRecord *record);

#endif							/* RAFT_ROLES_STORE_H */
