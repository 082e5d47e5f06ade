/*-------------------------------------------------------------------------
 *
 * role_keys.h
 *	  The keys by which nodes refer to roles.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_ROLE_KEYS_H
#define RAFT_TABLES_ROLE_KEYS_H

#include "raft_pg.h"

#include "access/attnum.h"
#include "access/htup.h"
#include "utils/snapshot.h"

/* The provider of the security labels that hold the keys of roles (see role_keys.c). */
#define RAFT_ROLE_PROVIDER	"raft_pg_role"

/*
 * raft_role_key() returns the key by which all nodes know a role, or "" if there is no such role.
 * raft_role_by_key() returns the role with a key, or InvalidOid.  They see what the MVCC snapshot shows, or the
 * catalog snapshot if that is NULL.
 */
extern const char *raft_role_key(Oid role, Snapshot snapshot);
extern Oid	raft_role_by_key(const char *key, Snapshot snapshot);

/* Like raft_role_by_key(), but raises an ERROR for a missing role.  "" stands for PUBLIC. */
extern Oid	raft_role_require(const char *key);

/* Gives a role this key, or a random one for NULL.  Another role with the key gets a random one. */
extern void raft_role_set_key(Oid role, const char *key);

/* Removes all labels, so that each role's key is its name again. */
extern void raft_role_keys_remove(void);

/*
 * Raises ERROR 54000 if a row of this catalog, which has an ACL or null in "column", might be too large for
 * a page on a server whose roles have other OIDs.  Catalogs with a TOAST table always pass.
 */
extern void raft_acl_check_size(Oid catalog, HeapTuple row, AttrNumber column);

#endif							/* RAFT_TABLES_ROLE_KEYS_H */
