/*-------------------------------------------------------------------------
 *
 * other_logs.h
 *	  Keeps the roles consistent although a server applies the logs of its groups independently.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_OTHER_LOGS_H
#define RAFT_ROLES_OTHER_LOGS_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"
#include "server/group/group.h"
#include "server/tables/applied.h"

/*
 * Appends to "records", which are meant for the group of "database", a RAFT_RECORD_LOG_INDEX if
 * another group governs the roles.  Returns the extended list.
 */
extern List *raft_other_logs_describe(List *records, Oid database);

/*
 * If this database's group governs the roles, records that its committed entries up to "index" may
 * have changed them.  Call this before the change becomes visible.
 */
extern void raft_other_logs_note_change(RaftIndex index);

/*
 * Returns the last such index, for raft.applied; 0 unless this database's group governs the roles.
 */
extern RaftIndex raft_other_logs_last_change(void);

/*
 * Restores the index of the last change from raft.applied, when the applier loads its state.
 * "stored" is the applied index in that table, without the later commits of sessions.
 */
extern void raft_other_logs_load(const RaftApplied *applied, RaftIndex stored);

/*
 * Returns an encoded RAFT_RECORD_LOG_INDEX for the last such change in another group's log, and
 * stores its index in *change.  Returns NULL if there is none, or if its index is "known".  Needs
 * no transaction.
 */
extern StringInfo raft_other_logs_describe_change(RaftIndex known, RaftIndex *change);

/* Does that for the current transaction's entry, unless a committed one has the record already. */
extern StringInfo raft_other_logs_name_change(RaftGroup *group);

/* Call this when a transaction ends, with the group that has committed its entry, or else NULL. */
extern void raft_other_logs_end(RaftGroup *committed_in);

/*
 * Waits until this server has applied other logs as far as these records of kind RAFT_RECORD_LOG_INDEX say,
 * and prevents the server from dropping roles until the transaction ends.
 */
extern void raft_other_logs_await(const List *log_indexes);

/*
 * Returns the role with this key.  If there is none, returns InvalidOid, and prevents the workers of other
 * groups from creating it until this transaction ends.  The unique index of pg_authid is not enough for
 * that, since they may know the role by another name.
 */
extern Oid	raft_role_find_or_reserve(const char *key);

/* These set and test the mark of a role that this server drops when nothing refers to it any more. */
extern void raft_unused_role_mark(Oid role);
extern bool raft_role_is_marked(Oid role);

/* Drops a role and returns true, unless something on this server refers to it, or soon may. */
extern bool raft_unused_role_drop(Oid role);

/* Drops the marked roles that are unused.  Called by the applier of the group that governs the roles. */
extern void raft_unused_roles_drop(void);

/*
 * raft_unused_roles_note() records that the current transaction may leave a role unused.  If so,
 * raft_unused_roles_after_transaction() asks the governing group's applier to look; call it after locks are
 * released.
 */
extern void raft_unused_roles_note(void);
extern void raft_unused_roles_after_transaction(void);

#endif							/* RAFT_ROLES_OTHER_LOGS_H */
