/*-------------------------------------------------------------------------
 *
 * twophase_order.c
 *	  What the statements of two-phase commit add to the commit order.
 *
 * twophase_order.h documents the functions, and README.md lists the invariants.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/twophase_order.h"

/* --- registering a statement --- */

/*
 * Returns whether the write fence accepts a statement.  A transaction to be prepared is judged as
 * at COMMIT, but is never exempt from a raised fence.  A decision is valid only if the fence has
 * stayed lifted since its session looked up the transaction, which may otherwise be decided
 * already, or have another local prepared transaction.
 */
static RaftVerdict
judge_statement(const RaftCommitOrder *order, const RaftCommitter *committer)
{
	RaftCommitter without_exemption = *committer;

	without_exemption.since = RAFT_NOT_SINCE;
	if (committer->kind == RAFT_PENDING_PREPARE)
		return raft_fence_judge(order, &without_exemption);
	if (!order->lifted)
		return RAFT_VERDICT_FENCED;
	return committer->since == order->raises ? RAFT_VERDICT_ACCEPTED : RAFT_VERDICT_TOO_OLD;
}

RaftVerdict
raft_twophase_order_begin(RaftCommitOrder *order, uint32_t session, const RaftCommitter *committer)
{
	RaftVerdict verdict = judge_statement(order, committer);
	RaftPendingKind kind = committer->kind;

	if (verdict != RAFT_VERDICT_ACCEPTED)
		return verdict;

	/*
	 * Only a transaction that is being prepared has locks to lose, and only a local prepared
	 * transaction has an xid to commit.
	 */
	raft_pending_add(order, session, kind == RAFT_PENDING_PREPARE ? committer->transaction : 0,
					 kind == RAFT_PENDING_LOCAL_PREPARED ? committer->transaction : 0);
	order->pending[session].twophase.kind = kind;
	return verdict;
}

bool
raft_twophase_order_is_pending(const RaftCommitOrder *order)
{
	for (uint32_t i = 0; i < order->end; i++)
		if (order->pending[i].twophase.kind != RAFT_PENDING_COMMIT && !order->pending[i].orphan)
			return true;
	return false;
}

/* --- committing a local prepared transaction --- */

bool
raft_twophase_order_may_share(const RaftCommitOrder *order, uint32_t session)
{
	return order->pending[session].twophase.kind == RAFT_PENDING_LOCAL_PREPARED &&
		(order->committing == RAFT_NEXT_NONE ||
		 order->pending[order->committing].twophase.is_sharing);
}

bool
raft_twophase_order_try_commit(RaftCommitOrder *order, uint32_t session)
{
	if (!raft_twophase_order_may_share(order, session) ||
		!raft_commit_order_is_next(order, session))
		return false;
	order->pending[session].twophase.is_sharing = true;
	order->committing = (int) session;
	return true;
}

/*
 * Gives the right to commit to one of the sessions that still share it, if there are any.  To all
 * other sessions, that one seems to have the exclusive right.
 */
static void
pass_on_right(RaftCommitOrder *order)
{
	foreach_unblocked(i, order)
	{
		if (order->pending[i].twophase.is_sharing)
			order->committing = i;
	}
}

/* --- waiting for the applier --- */

bool
raft_twophase_order_is_applied(const RaftCommitOrder *order, uint32_t session)
{
	const RaftPendingCommit *pending = &order->pending[session];

	return pending->logged_xid == 0 && pending->state == RAFT_PENDING_AGREED &&
		pending->index <= order->visible;
}

void
raft_twophase_order_committed(RaftCommitOrder *order, RaftIndex ready,
							  RaftTerm (*term_at) (void *log, RaftIndex index), void *log)
{
	foreach_placed(i, order)
	{
		RaftPendingCommit *pending = &order->pending[i];

		if (pending->twophase.kind == RAFT_PENDING_PREPARE && !pending->orphan &&
			pending->state == RAFT_PENDING_AGREED && pending->twophase.limit == 0 &&
			term_at(log, ready) != pending->term)
			pending->twophase.limit = order->ready;
	}
}

RaftIndex
raft_twophase_order_limit(const RaftCommitOrder *order)
{
	RaftIndex	limit = order->ready;

	foreach_placed(i, order)
	{
		if (order->pending[i].twophase.limit != 0 && order->pending[i].twophase.limit < limit)
			limit = order->pending[i].twophase.limit;
	}
	return limit;
}

bool
raft_twophase_order_is_overtaken(const RaftCommitOrder *order, uint32_t session)
{
	const RaftPendingCommit *pending = &order->pending[session];

	return pending->twophase.limit != 0 && pending->index > pending->twophase.limit;
}

/* --- the end of a statement --- */

void
raft_twophase_order_finish(RaftCommitOrder *order, uint32_t session)
{
	const RaftPendingCommit *pending = &order->pending[session];

	if (pending->twophase.is_sharing)
	{
		order->committing = (int) session;
		raft_pending_finish(order, session);
		pass_on_right(order);
		return;
	}

	/*
	 * Once a session has made its local prepared transaction, no lock prevents the installation of
	 * a Raft snapshot.
	 */
	raft_order_assert(pending->logged_xid == 0 &&
					  (raft_twophase_order_is_applied(order, session) ||
					   pending->state == RAFT_PENDING_COVERED));
	raft_pending_remove(order, session);
}

void
raft_twophase_order_withdraw(RaftCommitOrder *order, uint32_t session, bool has_locks)
{
	RaftPendingCommit *pending = &order->pending[session];

	/* Nothing is left to execute, but the applier may have to make a local prepared transaction. */
	if (raft_twophase_order_is_applied(order, session))
	{
		raft_fence_raise(order);
		raft_pending_remove(order, session);
		return;
	}
	pending->twophase.limit = 0;
	pending->twophase.is_sharing = false;
	raft_pending_withdraw(order, session, has_locks);
	pass_on_right(order);
}
