/*-------------------------------------------------------------------------
 *
 * twophase_order.h
 *	  What the statements of two-phase commit add to the commit order.  A reader of COMMIT can skip
 *	  this file.
 *
 * These statements are pending commits, too.  A local prepared transaction is the leader's own prepared
 * transaction for one that the group has prepared (src/twophase).  Local prepared transactions can be
 * rolled back while the write fence is raised, and are made again before it is lifted.  So no such
 * statement passes a raised fence, and the fence is not lifted while one of them is pending.
 *
 * Like order.c, this module is plain C, and the caller must serialize all calls.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TWOPHASE_ORDER_H
#define RAFT_TWOPHASE_ORDER_H

#include "replication/order/order.h"

/* --- for sessions, in place of the functions raft_pending_*() of the same names --- */

/*
 * Registers a pending commit of any kind but RAFT_PENDING_COMMIT, if the write fence accepts it.
 *
 * For RAFT_PENDING_LOCAL_PREPARED and RAFT_PENDING_DECISION, committer->since is RaftCommitOrder.raises
 * from before the session looked up the prepared transaction, and committer->transaction is the xid
 * of the local prepared transaction, if any.
 */
extern RaftVerdict raft_twophase_order_begin(RaftCommitOrder *order, uint32_t session,
											 const RaftCommitter *committer);

/*
 * Grants the right to commit a local prepared transaction, and returns true, if the session is next in the
 * commit order and raft_twophase_order_may_share() holds.
 *
 * Sessions that commit local prepared transactions share that right, and so share their flushes.
 * FinishPreparedTransaction() flushes before it makes anything visible, so recovery ends in a state
 * that contains all that were visible.
 */
extern bool raft_twophase_order_try_commit(RaftCommitOrder *order, uint32_t session);

/*
 * Returns true if the session is to commit a local prepared transaction, and no session is committing any
 * other kind of transaction.
 */
extern bool raft_twophase_order_may_share(const RaftCommitOrder *order, uint32_t session);

/*
 * These two functions are for a session whose entry is left to the applier, and return false for any other
 * session.  raft_twophase_order_is_applied() returns true once the entry is visible; the session then goes
 * on, and finishes.  raft_twophase_order_is_overtaken() returns true if the session must withdraw, with an
 * unknown outcome, because the applier cannot execute the entry without those of a later term.
 */
extern bool raft_twophase_order_is_applied(const RaftCommitOrder *order, uint32_t session);
extern bool raft_twophase_order_is_overtaken(const RaftCommitOrder *order, uint32_t session);

/* These record that the statement has succeeded or failed, respectively. */
extern void raft_twophase_order_finish(RaftCommitOrder *order, uint32_t session);
extern void raft_twophase_order_withdraw(RaftCommitOrder *order, uint32_t session, bool has_locks);

/* --- for order.c --- */

/*
 * Limits the applier for each PREPARE TRANSACTION whose term ends among the newly committed entries.
 * raft_commit_order_committed() calls this with its own arguments, before it advances order->ready.
 */
extern void raft_twophase_order_committed(RaftCommitOrder *order, RaftIndex ready,
										  RaftTerm (*term_at) (void *log, RaftIndex index),
										  void *log);

/* Returns the index beyond which the applier must not go now, which is at most order->ready. */
extern RaftIndex raft_twophase_order_limit(const RaftCommitOrder *order);

/* Returns true if a session is in the middle of a statement of two-phase commit. */
extern bool raft_twophase_order_is_pending(const RaftCommitOrder *order);

#endif							/* RAFT_TWOPHASE_ORDER_H */
