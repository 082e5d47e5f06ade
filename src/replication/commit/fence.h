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
 * Waits until the current transaction can write, for "raft_pg.propose_timeout" at most.  Raises the error of its COMMIT if it
 * cannot.  The caller must not hold a lock that the applier may need.
 */
extern void raft_fence_await(RaftGroup *group);

/*
 * Call this when a statement begins, after any wait at the gate, and when it has ended: has the gate been closed since the transaction
 * began?
 */
extern void raft_fence_note(void);

/* What counts at the gate when the current transaction commits.  It has written something. */
extern RaftCommitter raft_fence_committer(RaftGroup *group);

/* Raises the error of a COMMIT that must not go on. */
extern void raft_fence_obey(RaftGroup *group, RaftVerdict verdict);

/* The transaction has ended, perhaps while it was waiting. */
extern void raft_fence_forget(void);

/* Does this query write any table? */
extern bool raft_is_write(const PlannedStmt *query);

/*
 * Like raft_fence_await(), before such a query is executed, if it writes a replicated table.  Returns true if the query needs a newer
 * snapshot, because its own may lack what earlier leaders have committed.
 */
extern bool raft_fence_await_query(const PlannedStmt *query, Snapshot snapshot);

/* The same before COPY, TRUNCATE, and definitions that all nodes have in common.  Returns true if the statement is one that writes. */
extern bool raft_fence_await_statement(Node *statement, ProcessUtilityContext context);

/* Raise the errors of a transaction that has certainly had no effect; the first one returns if this node leads. */
extern void raft_refuse_on_follower(RaftGroup *group);
pg_noreturn extern void raft_refuse_transaction(const char *detail);

#endif							/* RAFT_COMMIT_FENCE_H */
