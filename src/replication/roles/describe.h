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
 * Returns true if the group that governs the roles also replicates the owners and privileges of
 * tablespaces, which version 1.0 does not.  In another database than that group's, we can only tell
 * whether any database of this server has been updated.
 */
extern bool raft_tablespaces_are_replicated(void);

/* Returns a record of kind RAFT_RECORD_TABLESPACE for this row of pg_tablespace. */
extern RaftRecord *raft_describe_tablespace(HeapTuple row, Snapshot snapshot);

/*
 * Like raft_describe_role() and raft_describe_database(), but without memberships, privileges and settings,
 * of which there can be any number.
 */
extern RaftRecord *raft_describe_role_briefly(Oid role, Snapshot snapshot);
extern RaftRecord *raft_describe_database_briefly(Oid database, Snapshot snapshot);

/* Returns true if a row of pg_shseclabel is one of raft_pg's own, which records leave out. */
extern bool raft_is_own_label(HeapTuple row);

/*
 * Returns the rows of pg_auth_members that make "member" a member of "role", or of any role for
 * InvalidOid.
 */
extern List *raft_membership_rows(Oid member, Oid role, Snapshot snapshot);

/* Returns a sorted list with a RAFT_RECORD_MEMBERSHIP for each of these rows. */
extern List *raft_describe_memberships(Oid member, Oid role, Snapshot snapshot);

/*
 * Returns a record of kind RAFT_RECORD_PRIVILEGE with the privileges and grant options of an ACL
 * item.  "name" is the parameter for a privilege of a role, and the grantee for a privilege on the
 * database.
 */
extern RaftRecord *raft_describe_privilege(const char *name, const char *grantor, const AclItem *item);

/*
 * Appends to "records" a record of kind RAFT_RECORD_PLACEHOLDER_ROLE for each role whose OID is in "roles",
 * and for each role to which any of the records refers (as owner, grantor, grantee or granted role, or by a
 * setting), recursively.  From such a record, a node that does not have the role creates it without LOGIN.
 * Roles that have a RAFT_RECORD_ROLE in "records" are skipped.  Returns the extended list.
 *
 * Without a snapshot, as for a log entry, the placeholder roles get only a limited number of memberships and
 * privileges in all.  A role that has too many gets none.  Then a snapshot must be active, for detoasting.
 */
extern List *raft_describe_placeholder_roles(List *records, const List *roles, Snapshot snapshot);

/*
 * Returns the key that a role had before this command of the current transaction, or "" if it did
 * not exist.
 */
extern const char *raft_role_key_before(Oid role, CommandId command);

/*
 * Returns the OID of the grantor of a membership or privilege.  That is the bootstrap superuser if
 * the record names no grantor.  If the grantor does not exist here, it is the bootstrap superuser
 * too, but InvalidOid for a removed privilege, which then matches no item.
 */
extern Oid	raft_grantor_of(const RaftRecord *part);

/*
 * These return a copy of the ACL in a row of pg_database, pg_tablespace or pg_parameter_acl, or the
 * default ACL if that is null.  For a parameter, the row may be NULL.
 */
extern Acl *raft_owned_acl(Oid catalog, HeapTuple row);
extern Acl *raft_parameter_acl(HeapTuple row);

/* Returns the row of pg_db_role_setting for a database and a role, or NULL if there is none. */
extern HeapTuple raft_settings_row(Oid database, Oid role, Snapshot snapshot);

/* Returns true if a role has settings, for all databases or in any one. */
extern bool raft_role_has_settings(Oid role);

/* Returns the "setting=value" strings in a row of pg_db_role_setting, or NIL if the row is NULL. */
extern List *raft_row_all_settings(HeapTuple row);

/* Returns those of them that are replicated: all but this server's fallback settings. */
extern List *raft_row_settings(HeapTuple row);

#endif							/* RAFT_ROLES_DESCRIBE_H */
