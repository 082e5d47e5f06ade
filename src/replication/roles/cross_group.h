/*-------------------------------------------------------------------------
 *
 * cross_group.h
 *	  Two-phase commit for a transaction that changes shared objects of another Raft group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_CROSS_GROUP_H
#define RAFT_ROLES_CROSS_GROUP_H

#include "raft_pg.h"

#include "nodes/parsenodes.h"
#include "replication/roles/changes.h"
#include "server/group/group.h"
#include "storage/lockdefs.h"
#include "utils/uuid.h"

/*
 * How long the coordinator remembers a transaction's outcome, in microseconds: ten years.  An
 * outcome that was forgotten while a participant still needs it would read as "aborted".
 */
#define RAFT_CROSS_GROUP_RETENTION		UINT64CONST(315576000000000)

/* --- in the session --- */

/*
 * Waits until this server leads the database's group and has applied all entries of earlier
 * leaders, and returns the term.  Raises ERROR 40001 after the timeout.
 */
extern RaftTerm raft_participant_await(Oid database, long timeout_ms);

/*
 * Locks another database until the transaction ends, at a moment when its applier is connected to it.  A
 * process that adds an entry to the database's log takes RowExclusiveLock, as a login does, and so waits
 * while CREATE DATABASE copies the database.  Raises ERROR 40001 if the applier is not connected within
 * raft_pg.wait_timeout, although no copy is under way.
 */
extern void raft_participant_lock(Oid database, LOCKMODE mode);

/*
 * Makes these records (RaftRecord) durable in the group of another database, where they take effect
 * if and only if the current transaction commits.  The caller must hold raft_roles_lock(), and must
 * have got "term" from raft_participant_await() and called raft_cross_group_check() under that lock,
 * before it made the records.
 *
 * Returns false if the group needs a role in full of which the records have only a difference.  The
 * caller must then call this again, with records that replace the earlier ones.
 */
extern bool raft_cross_group_prepare(Oid database, RaftTerm term, const List *records);

/*
 * Commits what raft_cross_group_prepare() has stored, for a session whose own database has no group, and waits
 * until this node has applied it.  Raises FATAL 08007 if the outcome is unknown, as COMMIT does.
 */
extern void raft_cross_group_commit(Oid database, RaftTerm term);

/* Returns the request id of the current transaction if it has called raft_cross_group_prepare(), else NULL. */
extern const pg_uuid_t *raft_cross_group_request_id(void);

/*
 * Tells the participants how the transaction has ended, and returns the OIDs of their databases.
 * Call this after the transaction has released its locks.  Raises no error.
 */
extern List *raft_cross_group_after_transaction(bool is_commit);

/*
 * Returns true if the database's group still holds prepared changes of this session's latest
 * transaction that had participants.  It allocates no memory, so it may run after the commit.
 */
extern bool raft_cross_group_is_prepared_in(Oid database);

/* --- after a failure --- */

/*
 * If this server leads the database's group, waits for the transactions that it has prepared to end,
 * and commits or discards their changes as the coordinators say.  InvalidOid means all databases.
 * Returns a RaftCrossGroupChange for each that stays in doubt, because one of the groups does not answer.
 */
extern List *raft_cross_group_settle(Oid database);

/*
 * Raises ERROR 40001 if these changes, or the drops and renames in "records", conflict with one of the
 * transactions that raft_cross_group_settle() has returned.
 */
extern void raft_cross_group_check(const List *in_doubt, const RaftRoleChanges *changes,
								   const List *records);

/* Reports that a cross-group transaction is in doubt, with SQLSTATE 40001. */
extern void raft_cross_group_report(const RaftCrossGroupChange *change, int elevel);

/*
 * Settles the cross-group transactions that have run in a database that is about to be dropped, since only
 * its group knows their outcome.  For a transaction that would stay in doubt, raises ERROR 40001, or with
 * FORCE a WARNING.
 */
extern void raft_cross_group_before_drop(const DropdbStmt *statement);

/*
 * Settles the cross-group transactions that have run in a database that is about to be renamed, since their
 * rows identify the database by name.  Raises ERROR 40001 if one stays in doubt.
 */
extern void raft_cross_group_before_rename(const char *name);

/*
 * Discards the abandoned transactions of the dropped database with this id in raft.databases.  Returns
 * false if a participant does not answer.
 */
extern bool raft_cross_group_discard(int64 database_id);

/* Commits or discards the changes that the database's group has prepared under this request id. */
extern void raft_cross_group_finish(Oid database, const uint8 *id, bool commits);

/* --- the table raft.cross_group_changes (cross_group_rows.c) --- */

/* What a RAFT_ENTRY_FINISH says about a transaction. */
typedef enum RaftFinishKind
{
	RAFT_FINISH_ABORTED,
	RAFT_FINISH_COMMITTED,
	RAFT_FINISH_ABANDONED		/* see RaftCrossGroupChange.is_abandoned; the row stays */
} RaftFinishKind;

/*
 * Returns a RaftCrossGroupChange for each row of raft.cross_group_changes in this database, or in all
 * databases for InvalidOid.
 */
extern List *raft_cross_group_list(Oid database);

/*
 * Returns true if the cross-group transaction changes or refers to the role with this name or key.  We use
 * a Bloom filter, so there are rare false positives.  raft_cross_group_need_role() asks that of all rows in
 * the current database.
 */
extern bool raft_cross_group_has_role(const RaftCrossGroupChange *change, const char *name);
extern bool raft_cross_group_need_role(const char *name);

/*
 * Waits until this node has applied the outcome of the participant's present rows that concern a login
 * of "user" (InvalidOid = of anybody) to "database".  Returns false at the deadline.
 */
extern bool raft_cross_group_await(Oid participant, Oid database, Oid user, RaftTime deadline);

/* Returns true if raft.cross_group_changes has a row, according to the transaction's MVCC snapshot. */
extern bool raft_cross_group_exist(void);

/*
 * Copies the rows of raft.cross_group_changes to shared memory, where raft_cross_group_list() finds them.
 * Called by the applier.
 */
extern void raft_cross_group_publish(RaftGroup *group);

/* Applies an entry of kind RAFT_ENTRY_PREPARE or RAFT_ENTRY_FINISH. */
extern void raft_cross_group_apply(const RaftEntry *entry, RaftIndex index);

#endif							/* RAFT_ROLES_CROSS_GROUP_H */
