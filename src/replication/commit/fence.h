/*-------------------------------------------------------------------------
 *
 * fence.h
 *	  The session's side of the write fence: prevents a transaction from starting to write while it would
 *	  not be able to commit.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_FENCE_H
#define RAFT_COMMIT_FENCE_H

#include "server/group/group.h"
#include "replication/order/order.h"
#include "nodes/plannodes.h"
#include "utils/snapshot.h"

/* Returns true if writers must wait: the write fence is raised, or this is an interim leader. */
extern bool raft_fence_holds_writers(RaftGroup *group);

/*
 * Makes sure that the write fence lets the current transaction write.  If the fence is raised and
 * the transaction has no xid yet, waits up to raft_pg.wait_timeout for it to be lifted, unless
 * that is pointless, as when another node leads.  Raises an ERROR if the fence is still raised, or
 * if the transaction's xid or SERIALIZABLE snapshot is from before the fence was lifted.  The
 * caller must not hold a lock that the applier may need.
 */
extern void raft_fence_await(RaftGroup *group);

/*
 * Call this before SQL gets the transaction's id or, with "is_snapshot", the active MVCC snapshot.
 * On a new leader, waits until this node's ids are beyond those of earlier leaders.  Raises ERROR
 * 40001 if that snapshot predates the election, and so has lower ids.  Does nothing on a follower,
 * in raft_pg's workers, or for local writes.
 */
extern void raft_fence_before_ids(bool is_snapshot);

/*
 * Does the same for PostgreSQL's own pg_current_xact_id() and its relatives, which SQL version 1.0
 * mostly uses; called for every OAT_FUNCTION_EXECUTE event.  Also refuses an outdated plan.
 */
extern void raft_fence_before_call(Oid function);

/*
 * Records whether the write fence has stayed lifted from the start of the transaction up to now. If
 * that holds through its last statement, the transaction may commit even if an orphan raises the
 * fence afterwards, unless it is SERIALIZABLE or has DDL or deferrable constraints. Call this at
 * the start of each statement, after any wait at the fence, and again at the statement's end.
 */
extern void raft_fence_note(void);

/*
 * Returns what the write fence needs in order to decide whether the current transaction may commit:
 * its xid, the age of a SERIALIZABLE snapshot, and whether the fence has stayed lifted while it
 * ran. Assigns an xid if the transaction has none.
 */
extern RaftCommitter raft_fence_committer(RaftGroup *group);

/*
 * Raises an ERROR that tells the client why the write fence rejects its transaction. Does nothing
 * if "verdict" is RAFT_VERDICT_ACCEPTED.
 */
extern void raft_fence_check_verdict(RaftGroup *group, RaftVerdict verdict);

/*
 * Clears the marks in shared memory which say that this session is waiting for the write fence, if
 * they are set. Called at the end of a transaction.
 */
extern void raft_fence_forget(void);

/* Returns true if the query is not a SELECT, or has a data-modifying WITH clause. */
extern bool raft_is_write(const PlannedStmt *query);

/*
 * Waits at the write fence, with raft_fence_await(), if the query writes a replicated table and the
 * session's writes are not local; that may raise an ERROR.  Returns true if the caller must run the query
 * with a newer MVCC snapshot, because "snapshot" may be missing what the applier wrote before the fence was
 * lifted.  Never returns true above READ COMMITTED, where the snapshot cannot be replaced.
 */
extern bool raft_fence_await_query(const PlannedStmt *query, Snapshot snapshot);

/*
 * Waits at the write fence, like raft_fence_await(), before a utility statement that changes
 * replicated data: COPY FROM, TRUNCATE, REFRESH MATERIALIZED VIEW CONCURRENTLY, or DDL. Returns
 * true for any statement of the first three kinds, and for DDL that may be replicated and has
 * passed the fence. If the session's writes are local, returns false at once.
 */
extern bool raft_fence_await_statement(Node *statement);

/*
 * Raises an ERROR which tells the client that this node is not the leader, or that no leader is
 * known. Returns normally if this node is the leader.
 */
extern void raft_refuse_on_follower(RaftGroup *group);

/*
 * Raises ERROR 40001 (serialization_failure) with this detail message.  Use it only for a
 * transaction that certainly had no effect, since the client is told to retry.
 */
pg_noreturn extern void raft_refuse_transaction(const char *detail);

#endif							/* RAFT_COMMIT_FENCE_H */
