/*-------------------------------------------------------------------------
 *
 * role_oids.h
 *	  Makes sure that a role's OID in a column of type oid names that role on every node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_ROLE_OIDS_H
#define RAFT_ROLES_ROLE_OIDS_H

#include "raft_pg.h"

#include "access/transam.h"
#include "catalog/pg_authid.h"
#include "nodes/pg_list.h"
#include "server/group/group.h"
#include "server/tables/role_keys.h"

/* A query for the columns "oid" and "key" of a server's roles. */
#define RAFT_ROLE_OIDS_SQL \
	"SELECT r.oid, coalesce(l.label, r.rolname::text) AS key FROM pg_roles r" \
	" LEFT JOIN pg_shseclabel l ON l.objoid = r.oid AND l.provider = '" RAFT_ROLE_PROVIDER "'"

/* Describes this module's part of a group's shared memory. */
extern const RaftGroupPart raft_role_oids_part;

/* Returns true if this may be a role's OID that is not the same on all servers. */
#define raft_role_oid_may_differ(oid) \
	((oid) >= FirstNormalObjectId || (oid) == BOOTSTRAP_SUPERUSERID)

/*
 * The first of these records that a role with this key is dropped.  The second returns true if that
 * has happened since the server's start, and rarely for another key.  A follower may still have
 * such a role for another database's sake, and would take a new role with the same key for it.
 */
extern void raft_role_key_note_drop(const char *key);
extern bool raft_role_key_was_dropped(const char *key);

/*
 * Takes note of the roles among these values of type oid, which the current transaction stores in a
 * table.  With is_removed, they are from a committed row that it deletes there, perhaps to insert
 * it with another key.  For a partition, pass its topmost parent.
 */
extern void raft_role_oids_note(const List *oids, Oid table, bool is_removed);

/*
 * The first of these records that the current transaction has added or altered a column.  The
 * second returns true if it has.  DDL stores no new values in any other column.
 */
extern void raft_role_oids_note_column(Oid table, AttrNumber column, bool is_added);
extern bool raft_column_is_changed(Oid table, AttrNumber column, bool must_be_added);

/*
 * Returns records of the noted roles for the transaction's entry, or NIL.  Raises ERROR 55000 if a
 * running member has other OIDs.
 */
extern List *raft_role_oids_describe(void);

/*
 * Raises ERROR 55000 if this server contradicts one of these records of kind RAFT_RECORD_ROLE_OID.
 */
extern void raft_role_oids_check(const List *records);

/*
 * Returns true if this server has another OID for the role with this key, or another role with the
 * OID.
 */
extern bool raft_role_oid_differs(const char *key, Oid oid);

/*
 * Returns true if a value of type oid may well mean something else than a role, such as a large
 * object.
 */
extern bool raft_oid_names_other_object(Oid oid);

/* Raises ERROR 55000, because a table has this OID of a role, and raft_role_oid_differs(). */
pg_noreturn extern void raft_role_oid_report(const char *key, Oid oid);

#endif							/* RAFT_ROLES_ROLE_OIDS_H */
