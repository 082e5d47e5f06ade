/*-------------------------------------------------------------------------
 *
 * node_label.h
 *	  The security label of a database that has a node.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INSTANCE_NODE_LABEL_H
#define RAFT_INSTANCE_NODE_LABEL_H

#include "raft_pg.h"
#include "nodes/nodes.h"

/*
 * These change "the label": the database's security label in pg_shseclabel, by which the launcher
 * finds the groups to start.  The change is transactional.
 *
 * raft_autostart_set() marks the current database's node to be started; is_alone says that its
 * group has no other member.  raft_autostart_stop() marks a node that is stopped or was removed
 * from its group: it keeps a label, but is not started any more.  raft_autostart_clear() removes
 * the label when the node is dropped.
 */
extern void raft_autostart_set(bool is_alone);
extern void raft_autostart_stop(void);
extern void raft_autostart_clear(Oid database);

/* Stops the node of any database now, and starts it at commit, as raft_start() there would. */
extern void raft_group_restart_at_commit(Oid database);

/*
 * raft_autostart_adopt() labels a database without a node, so that the starter worker begins a group of one with
 * it.  From then on it takes writes, as in the first stage of any adoption.  raft_database_awaits_adoption()
 * returns true while it has that label.
 */
extern void raft_autostart_adopt(Oid database);
extern bool raft_database_awaits_adoption(Oid database);

/*
 * Makes the nodes of all other databases fail at once, with this text for raft_state().  If the
 * current transaction commits, they stay stopped after a restart, too.
 */
extern void raft_fail_other_groups(const char *error);

/*
 * Returns true if raft_pg.node is set and raft_pg.databases names this database, which must exist.
 */
extern bool raft_starts_from_settings(Oid database);

/*
 * Returns true if the database has a security label of raft_pg.  It then has a node, or awaits one.
 */
extern bool raft_database_has_label(Oid database);

/*
 * Returns true if the database's security label says that it has a node, running or not.  That includes
 * a clone, such as the result of pg_upgrade, that awaits raft_confirm_identity().  Can be called during
 * authentication.
 */
extern bool raft_database_is_member(Oid database);

/* Like raft_database_is_member(), but returns false if the label is still the one from before pg_upgrade. */
extern bool raft_database_label_is_current(Oid database);

/* Returns true if the database's security label says that its node is not to be started. */
extern bool raft_database_is_stopped(Oid database);

/*
 * Returns true if the database has a node that replicates it.  Unlike raft_replicates_database(),
 * this reads the security label, and so works from any database.
 */
extern bool raft_database_is_replicated(Oid database);

/* Returns the OIDs of all databases for which raft_database_is_replicated() is true. */
extern List *raft_replicated_databases(void);

/* Records in the current database's security label whether its new node replicates the database. */
extern void raft_autostart_note_replicated(bool is_replicated);

/*
 * Returns the database whose group replicates this server's roles, or InvalidOid if no database is
 * replicated.  Roles are shared by all databases, so only one group may replicate them.  That is
 * the group that has already sent or received roles (see raft_roles_database_confirm()); if none
 * has, it is the replicated database whose node was created first.
 */
extern Oid	raft_roles_database(void);

/*
 * Returns true if the current database's group may replicate this server's roles, because no other
 * database has been chosen for that by raft_roles_database_confirm().
 */
extern bool raft_roles_database_is_open(void);

/*
 * Records in the current database's security label that its group is the one that replicates this
 * server's roles.  Raises ERROR 40001 if another database has been recorded as such.
 */
extern void raft_roles_database_confirm(void);

/* Returns true if the database's node is known to be the only member of its group. */
extern bool raft_database_is_alone(Oid database);

/*
 * raft_database_is_empty() returns true if the database's node has joined a group, and has not
 * installed a Raft snapshot since.  raft_autostart_note_empty() records that for the current database.
 */
extern bool raft_database_is_empty(Oid database);
extern void raft_autostart_note_empty(bool is_empty);

/* Records in the current database's security label that its group has another member now. */
extern void raft_autostart_note_joiner(void);

/*
 * raft_database_is_preparing() returns true if the database's security label says that its adoption
 * is in stage RAFT_ADOPTION_PREPARING, and also stores whether the label says that the node is
 * alone.  Call raft_autostart_note_adoption() after each change of the stage, to update the label.
 */
extern bool raft_database_is_preparing(Oid database, bool *is_alone);
extern void raft_autostart_note_adoption(void);

/*
 * raft_database_begin_drop() closes a database to clients and stops its node, when the transaction
 * commits and also after a restart.  raft_database_awaits_drop() returns true once that has happened.
 */
extern void raft_database_begin_drop(Oid database);
extern bool raft_database_awaits_drop(Oid database);

/* Registers our provider of security labels when a SECURITY LABEL statement names it. */
extern void raft_node_label_note_statement(const Node *statement);

/*
 * Marks a group as to be started for each database whose security label says "autostart", unless it
 * has a group in shared memory already.  Call this in a transaction.
 */
extern void raft_autostart_scan(void);

#endif							/* RAFT_INSTANCE_NODE_LABEL_H */
