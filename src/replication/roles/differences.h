/*-------------------------------------------------------------------------
 *
 * differences.h
 *	  Describes how a transaction has changed the memberships, privileges and settings of roles and
 *	  databases, and repeats such changes in an ACL or an array of settings.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_DIFFERENCES_H
#define RAFT_ROLES_DIFFERENCES_H

#include "replication/roles/changes.h"
#include "replication/roles/records.h"
#include "utils/acl.h"

/*
 * Returns a hash table with the differences that these rows, all that the transaction has written,
 * make to each role and database.  The caller must hold raft_roles_lock().
 */
extern HTAB *raft_differences_find(const RaftSharedRows *rows);

/*
 * Returns the record of a role or database, given by the OID of its catalog and its own OID.  That
 * is a difference (RAFT_RECORD_DIFFERENCE), unless the object must be sent in full, or
 * "differences" is NULL.
 */
extern RaftRecord *raft_difference_describe(HTAB *differences, Oid catalog, Oid object);

/*
 * Returns the items (AclItem) that were removed, moved, changed or added in a row of
 * pg_parameter_acl.
 */
extern List *raft_changed_parameter_items(const RaftSharedRow *row);

/*
 * Returns a copy of an ACL with the changes in these records of kind RAFT_RECORD_PRIVILEGE, whose
 * names are the keys of grantees.  If "acl" is NULL, the records describe a whole ACL.  Records for
 * grantees that do not exist here are ignored.  Unlike aclupdate(), this never revokes dependent
 * privileges.
 */
extern Acl *raft_acl_edit(const Acl *acl, const List *parts);

/*
 * Like raft_acl_edit(), but changes a list of "setting=value" strings, in place, by a record of kind
 * RAFT_RECORD_SETTING.
 */
extern List *raft_settings_edit(List *settings, const RaftRecord *part);

#endif							/* RAFT_ROLES_DIFFERENCES_H */
