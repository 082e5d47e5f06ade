/*-------------------------------------------------------------------------
 *
 * role_statements.h
 *	  Intercepts the statements that change roles or properties of a database, and puts their
 *	  effects into the transaction's log entry.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_ROLE_STATEMENTS_H
#define RAFT_DDL_ROLE_STATEMENTS_H

#include "raft_pg.h"

#include "access/xact.h"
#include "lib/stringinfo.h"
#include "util/utility_handler.h"

/*
 * Returns true if the statement is CREATE ROLE or ALTER ROLE with a PASSWORD clause, and a Raft
 * group replicates the roles of this server.  hooks.c then keeps the statement's text out of the
 * server log.
 */
extern bool raft_roles_has_password(Node *statement);

/*
 * Executes a utility statement, as one of the handlers of the ProcessUtility hook in hooks.c.  If
 * the statement changes roles or the properties of a replicated database, remembers the changes for
 * raft_roles_encode().  Raises an ERROR if they cannot be replicated from here, or if the members
 * could no longer connect to each other.  In raft_pg's workers,
 * with local writes, and during pg_upgrade, the statement is only executed.
 */
extern void raft_roles_utility(const RaftUtility *call);

/*
 * Like raft_roles_utility(), but for a finished query that has updated pg_database with this command id.
 * Makes its changes visible to our own later commands.
 */
extern void raft_roles_after_update(CommandId command);

/* Returns true if the statement can change roles, or the properties of a replicated database. */
extern bool raft_roles_are_subject(Node *statement);

/*
 * Returns true if, judging by its parse tree, the statement can change roles or properties of a
 * replicated database, so that only the leader of the current database can execute it.  Always
 * returns false in raft_pg's workers, with local writes, and during pg_upgrade.
 */
extern bool raft_roles_needs_leader(Node *statement);

/*
 * Returns true if the current transaction has changed roles or properties of a database, and
 * must send these changes to other nodes.
 */
extern bool raft_roles_are_changed(void);

/*
 * Transaction callback: before the commit, waits until no other database whose properties the transaction
 * has changed is being copied, and prevents such copies from then on.  Must precede raft_roles_encode().
 */
extern void raft_roles_xact_event(XactEvent event);

/*
 * Appends the segments that describe the transaction's changes of roles and of this database's
 * properties to "out", if there are any.  Call this at the commit, before anything else in the
 * entry is encoded with the name of a role.  Also prepares the changes that other groups replicate.
 */
extern void raft_roles_encode(StringInfo out);

#endif							/* RAFT_DDL_ROLE_STATEMENTS_H */
