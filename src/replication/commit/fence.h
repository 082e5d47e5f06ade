/*-------------------------------------------------------------------------
 *
 * fence.h
 *	  A transaction does not begin to write while it could not commit.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_FENCE_H
#define RAFT_COMMIT_FENCE_H

#include "server/group/group.h"
#include "replication/order/order.h"
#include "nodes/plannodes.h"
#include "tcop/utility.h"
#include "utils/snapshot.h"

/*
 * Waits up to raft_pg.propose_timeout until the current transaction can write; otherwise raises the
 * error that its COMMIT would.  The caller must not hold a lock that the applier may need.
 */
extern void raft_fence_await(RaftGroup *group);

/*
 * This function may be called.  If it returns transaction ids on a new leader, waits until they are
 * beyond those of earlier leaders, and raises ERROR 40001 if the statement is too old for that.
 */
extern void raft_fence_before_call(Oid function);

/*
 * Notes whether the fence was raised since the transaction began.  Call this when a statement
 * begins, after any wait at the fence, and when it has ended.
 */
extern void raft_fence_note(void);

/* What the fence checks when the current transaction, which has written, commits. */
extern RaftCommitter raft_fence_committer(RaftGroup *group);

/* Raises the error of a COMMIT that must not continue. */
extern void raft_fence_obey(RaftGroup *group, RaftVerdict verdict);

/* The transaction has ended, perhaps while it was waiting. */
extern void raft_fence_forget(void);

/* Does this query write any table? */
extern bool raft_is_write(const PlannedStmt *query);

/*
 * Calls raft_fence_await() if the query writes a replicated table.  Returns true if it needs a
 * newer MVCC snapshot, because its own may lack what earlier leaders have committed.
 */
extern bool raft_fence_await_query(const PlannedStmt *query, Snapshot snapshot);

/* The same before COPY, TRUNCATE and replicated DDL.  Returns true if the statement writes. */
extern bool raft_fence_await_statement(Node *statement);

/* Fail a transaction that certainly had no effect.  The first one returns if this node leads. */
extern void raft_refuse_on_follower(RaftGroup *group);
pg_noreturn extern void raft_refuse_transaction(const char *detail);

#endif							/* RAFT_COMMIT_FENCE_H */
