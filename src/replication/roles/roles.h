/*-------------------------------------------------------------------------
 *
 * roles.h
 *	  Replicates roles, and the owner, privileges and settings of the database.
 *
 * Roles belong to the server, not to a database.  So if several databases of one server are nodes
 * of Raft groups, only one of these groups "governs" the roles, which means that it replicates
 * them (raft_roles_database()).  The roles that it replicates are listed in table raft.roles.
 *
 * Replicated objects or other records can refer to a role that is not sent in full.  For such a role we
 * send a short record, from which a node that does not have the role creates a "placeholder role", without
 * LOGIN.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_H
#define RAFT_ROLES_H

#include "replication/roles/changes.h"
#include "replication/roles/records.h"
#include "utils/snapshot.h"

/*
 * Inserts the names of this server's roles, except the predefined ones, into table raft.roles,
 * which makes them replicated roles of the group.  This is how a new group gets its first roles.
 * Does nothing unless this database's group is the one that replicates this server's roles.
 */
extern void raft_roles_list_all(void);

/* --- on the node that sends roles (export.c); all lists returned are of RaftRecord --- */

/*
 * Prevents other transactions of this server from committing the rename or drop of a role until this
 * transaction ends.  Call this at the commit, before encoding the name of a role, so that the name is still
 * right at the entry's index in the log.
 */
extern void raft_role_names_lock(void);

/* Like raft_role_names_lock(), but returns false instead of waiting. */
extern bool raft_role_names_try_lock(void);

/* Undoes one call of raft_role_names_lock() or raft_role_names_try_lock() in the same subtransaction. */
extern void raft_role_names_unlock(void);

/*
 * Prevents other transactions of this server from committing changes of roles until this transaction ends.
 * "renames" says that this transaction renames or drops a role; the lock then also conflicts with
 * raft_role_names_lock().  Call this at the commit, before raft_roles_export_changes() and before
 * raft_role_names_lock().
 */
extern void raft_roles_lock(bool renames);

/* Undoes one call of raft_roles_lock(false) in the same subtransaction. */
extern void raft_roles_unlock(void);

/* Returns true if this transaction holds raft_roles_lock(). */
extern bool raft_roles_are_locked(void);

/* Returns true if another process waits because this transaction has taken one of these locks. */
extern bool raft_roles_lock_has_waiters(void);

/*
 * Returns the records that tell the nodes of a database's group about these changes, or NIL if there
 * is nothing to send.  The group gets a record of its database, if that has changed.  If it
 * governs the roles, it also gets drops and renames, and a record of each changed role.
 * Each other role that has changed or is referred to gets a RAFT_RECORD_PLACEHOLDER_ROLE.
 *
 * For changed roles that the current database governs, also updates raft.roles (sending all roles
 * if it was empty), and calls raft_roles_database_confirm(), which can raise an error.
 */
extern List *raft_roles_export_changes(const RaftRoleChanges *changes, Oid database);

/*
 * Returns true if the record is a difference of a role that raft.roles does not list, so that other
 * nodes may not have the rest of it.  Call this in the database of the governing group.
 */
extern bool raft_record_needs_full(const RaftRecord *record);

/*
 * Returns a record of kind RAFT_RECORD_PLACEHOLDER_ROLE for each of the given roles (OIDs) that is not
 * listed in raft.roles as replicated, and for the roles that these refer to, for example by membership.
 * From such a record, a node that does not have the role creates it without LOGIN.  If another group
 * governs the roles, its log index is included, even if "roles" is NIL.
 */
extern List *raft_roles_placeholders(const List *roles);

/*
 * Returns the records about roles that a Raft snapshot must contain: all roles that this group
 * replicates, the properties of this database, and a reduced description (RAFT_RECORD_PLACEHOLDER_ROLE) of
 * each other role that is referred to.  "snapshot" is the MVCC snapshot with which the catalogs
 * are read.
 */
extern List *raft_roles_for_snapshot(Snapshot snapshot);

/*
 * Returns a record for each role that this group replicates (except unmodified predefined roles)
 * and one for this database, without the details that may legitimately differ between nodes.
 * raft_verify() compares these records.
 */
extern List *raft_roles_comparable(Snapshot snapshot);

/* --- on the node that receives roles (apply.c) --- */

/*
 * Applies the role and database descriptions (RaftRecord) of a log entry to this server's roles and
 * to this database.  A conflict with this server's own roles causes at most a warning.  If the
 * group of another database replicates this server's roles, no role is altered, renamed or dropped;
 * only missing ones are created, without LOGIN.  "index" is the entry's, or 0 if it is not known.
 */
extern void raft_roles_apply(const List *records, RaftIndex index);

/*
 * Applies the role and database descriptions (RaftRecord) of a Raft snapshot: creates or updates
 * roles, and sets the properties of this database.  If the group of another database replicates
 * this server's roles, only creates missing roles, without LOGIN.  Call this before the snapshot's
 * objects are created, since they refer to the roles.
 *
 * takes_password concerns the role as which the other members connect to this node.  Pass true if
 * they can still connect once that role has the password in the records.  With false, the role
 * keeps its password on this server, if it has one.
 *
 * is_first says that this node has applied nothing yet.  Unless the server has other groups, its
 * roles are then matched by name, and get the group's keys.
 */
extern void raft_roles_install(const List *records, bool takes_password, bool is_first);

/*
 * Drops the roles that are listed in raft.roles but have no RAFT_RECORD_ROLE among the records of a
 * Raft snapshot, since the group has dropped them.  Call this after the snapshot's objects have
 * replaced the old objects, which may have depended on these roles.
 *
 * A role that cannot be dropped is disabled or kept, with a warning.  If is_first is true, the node
 * has had no data from this group before; such roles then belong to this server alone, so they are
 * not dropped, but only removed from raft.roles.  If the group does not replicate the roles of both
 * the source's server and this one, nothing is dropped, and is_first empties raft.roles.
 */
extern void raft_roles_install_drops(const List *records, bool is_first);

#endif							/* RAFT_ROLES_H */
