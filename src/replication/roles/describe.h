/*-------------------------------------------------------------------------
 *
 * describe.h
 *	  Reads roles and the properties of this database from the catalogs, and returns them as
 *	  records (records.h).
 *
 * These functions see the catalogs as the given MVCC snapshot shows them, or in their newest state
 * if the snapshot is NULL.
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

/*
 * Returns a record of kind RAFT_RECORD_ROLE with a role's attributes, password, memberships,
 * settings and other properties, or NULL if the role does not exist.  For InvalidOid, returns the
 * record named RAFT_NO_ROLE, which has the privileges of PUBLIC on parameters and the settings of
 * ALTER ROLE ALL.
 */
extern RaftRecord *raft_describe_role(Oid role, Snapshot snapshot);

/*
 * Returns a record of kind RAFT_RECORD_DATABASE with the owner, connection limit, privileges,
 * settings, comment and security labels of a database.
 */
extern RaftRecord *raft_describe_database(Oid database, Snapshot snapshot);

/*
 * Appends to "records" a record of kind RAFT_RECORD_STAND_IN for each role whose OID is in "roles",
 * and for each role to which any of the records refers (as owner, grantor, grantee or granted role,
 * or by a setting), recursively.  From such a record, a node that lacks the role creates it without
 * LOGIN.  Roles that "records" describes in full are skipped.  Returns the extended list.
 */
extern List *raft_describe_stand_ins(List *records, const List *roles, Snapshot snapshot);

/* Returns a copy of an aclitem[] column of a catalog row, or NULL if the column is null. */
extern Acl *raft_catalog_acl(Oid catalog, HeapTuple row, AttrNumber column);

#endif							/* RAFT_ROLES_DESCRIBE_H */
