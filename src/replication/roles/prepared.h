/*-------------------------------------------------------------------------
 *
 * prepared.h
 *	  Two-phase commit for a transaction that changes shared objects of another Raft group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_PREPARED_H
#define RAFT_ROLES_PREPARED_H

#include "raft_pg.h"

#include "nodes/pg_list.h"
#include "server/group/group.h"
#include "utils/uuid.h"

/*
 * How long the coordinator remembers a transaction's outcome, in microseconds: ten years.  An
 * outcome that was forgotten while a participant still needs it would read as "aborted".
 */
#define RAFT_PREPARED_RETENTION		UINT64CONST(315576000000000)

/* --- in the session --- */

/*
 * Waits until this server leads the database's group and has applied all earlier changes of that
 * group's shared objects, and returns the term.  Raises ERROR 40001 after the timeout.
 */
extern RaftTerm raft_participant_await(Oid database, long timeout_ms);

/*
 * Makes these records (RaftRecord) durable in the group of another database, where they take effect
 * if and only if the current transaction commits.  The caller must hold raft_roles_lock(), and must
 * have got "term" from raft_participant_await() under that lock, before it made the records.
 */
extern void raft_prepare(Oid database, RaftTerm term, const List *records);

/*
 * Commits what raft_prepare() has stored, for a session whose own database has no group, and waits
 * until this node has applied it.  Raises ERROR 08007 if the outcome is unknown.
 */
extern void raft_prepared_commit(Oid database, RaftTerm term);

/* Returns the request id of the current transaction if it has called raft_prepare(), else NULL. */
extern const pg_uuid_t *raft_prepared_request_id(void);

/*
 * Tells the participants how the transaction has ended, and returns the OIDs of their databases.
 * Call this after the transaction has released its locks.  Raises no error.
 */
extern List *raft_prepared_after_transaction(bool is_commit);

/* --- after a failure --- */

/*
 * If this server leads the database's group, and that group has prepared changes, waits for their
 * transaction to end, and commits or discards them as the coordinator says.  Raises ERROR 40001 if
 * one of the groups does not answer.  raft_prepared_settle_all() does this for all databases.
 */
extern void raft_prepared_settle(Oid database);
extern void raft_prepared_settle_all(void);

/* Commits or discards the changes that the database's group has prepared under this request id. */
extern void raft_prepared_finish(Oid database, const uint8 *id, bool commits);

/* --- in the participant's database --- */

/* Returns what raft.prepared holds, according to the transaction's MVCC snapshot. */
extern RaftPrepared raft_prepared_read(void);

/* Applies an entry of kind RAFT_ENTRY_PREPARE or RAFT_ENTRY_FINISH. */
extern void raft_prepared_apply(const RaftEntry *entry);

#endif							/* RAFT_ROLES_PREPARED_H */
