/*-------------------------------------------------------------------------
 *
 * roles.h
 *	  Roles, and the owner, privileges and settings of the database: the same on all nodes.
 *
 * These belong to the server, so of several groups on one server only one governs the roles.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_H
#define RAFT_ROLES_H

#include "replication/roles/changes.h"
#include "replication/roles/records.h"
#include "utils/snapshot.h"

/* A new group begins with the roles that this server has, if it governs them. */
extern void raft_roles_list_all(void);

/* --- on the node that sends them (state.c); each returns records --- */

/*
 * These lock until the transaction ends, and are meant for its commit.  The first keeps others from
 * renaming or dropping a role between the encoding of its name and the entry's place in the log.
 * The second must precede raft_roles_share(), and the first one; "renames" includes dropping.
 */
extern void raft_role_names_lock(void);
extern void raft_roles_lock(bool renames);

/* What a statement has changed; NIL if nothing.  From now on these roles belong to the group. */
extern List *raft_roles_share(const RaftRoleChanges *changes);

/* Stand-ins for those of these roles (OIDs) that do not belong to the group. */
extern List *raft_roles_unlisted(const List *roles);

/* Everything that a snapshot must contain. */
extern List *raft_roles_for_snapshot(Snapshot snapshot);

/* A record for each role and one for the database, without what may differ between nodes. */
extern List *raft_roles_comparable(Snapshot snapshot);

/* --- on the node that gets them (apply.c) --- */

/* Applies the records of an entry.  Whatever roles this server has, that is no error. */
extern void raft_roles_apply(const List *records);

/*
 * Applies those of a snapshot: call the first function before objects are created, and the second
 * one when no object needs the roles that the group has dropped.
 *
 * takes_password: the members can still connect here if their role gets the source's password.
 * is_first: this node has had no state of the group yet, so the roles that it lacks are our own.
 */
extern void raft_roles_install(const List *records, bool takes_password);
extern void raft_roles_install_drops(const List *records, bool is_first);

#endif							/* RAFT_ROLES_H */
