/*-------------------------------------------------------------------------
 *
 * describe.h
 *	  Reads roles and the properties of this database from the catalogs, as records.
 *
 * These functions see what an MVCC snapshot shows, or the newest state if that is NULL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_DESCRIBE_H
#define RAFT_ROLES_DESCRIBE_H

#include "raft_pg.h"

#include "access/htup.h"
#include "replication/roles/records.h"
#include "utils/acl.h"
#include "utils/snapshot.h"

/* A role with all its parts; InvalidOid is RAFT_NO_ROLE.  NULL if there is no such role. */
extern RaftRecord *raft_describe_role(Oid role, Snapshot snapshot);

extern RaftRecord *raft_describe_database(Snapshot snapshot);

/* Adds a stand-in for each of these roles (OIDs), and for each that the records refer to. */
extern List *raft_describe_stand_ins(List *records, const List *roles, Snapshot snapshot);

/* A copy of such a column of privileges; NULL if it is null. */
extern Acl *raft_catalog_acl(Oid catalog, HeapTuple row, AttrNumber column);

#endif							/* RAFT_ROLES_DESCRIBE_H */
