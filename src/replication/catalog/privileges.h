/*-------------------------------------------------------------------------
 *
 * privileges.h
 *	  Sends and applies only the difference in an object's privileges.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_PRIVILEGES_H
#define RAFT_CATALOG_PRIVILEGES_H

#include "replication/catalog/changes.h"
#include "replication/catalog/rows.h"

/*
 * Sets change->old_acl and change->role_key, which the functions below need.  "before" shows the catalogs
 * as other nodes have them.  Raises ERROR 54000 if an ACL has grown too large to be stored on those nodes.
 */
extern void raft_privileges_look_back(RaftChange *change, Snapshot before);

/*
 * Returns the new row of a change that has an old_acl, without the ACL items that the old version
 * had, too.  Appends the data of a RAFT_CATALOG_KEPT_ITEMS record for these items to "kept".
 */
extern HeapTuple raft_acl_omit_kept(const RaftChange *change, StringInfo kept);

/*
 * Reads a RAFT_CATALOG_KEPT_ITEMS record, and puts the omitted items back into the received row, from this
 * node's old version of that row.  Raises ERROR 55R02 if the old version is missing, or has other
 * privileges.
 */
extern void raft_acl_restore_kept(RaftRow *row, StringInfo in);

/* Returns the deleted rows of pg_shdepend as a List of Lists of RaftChange, one for each dependent object. */
extern List *raft_shdepend_deletions(const RaftChanges *changes);

/*
 * Appends the data of the RAFT_CATALOG_DEPENDENT record for one of the Lists that raft_shdepend_deletions()
 * returns.
 */
extern void raft_shdepend_send_deletions(StringInfo out, const List *deletions);

/*
 * Reads a RAFT_CATALOG_DEPENDENT record, and deletes its rows from pg_shdepend.  Raises ERROR 55R02 if one
 * is missing.
 */
extern void raft_shdepend_apply_deletions(StringInfo in);

#endif							/* RAFT_CATALOG_PRIVILEGES_H */
