/*-------------------------------------------------------------------------
 *
 * order.c
 *	  The order in which entries take effect on a node, and who is next.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/order.h"

#include <string.h>

#include "raft/core/mutants.h"

#define turn_assert(condition) \
	do { \
		if (!(condition)) \
			raft_host_panic(NULL, __FILE__, __LINE__, #condition); \
	} while (0)

size_t
raft_commit_order_size(uint32_t sessions)
{
	return offsetof(RaftCommitOrder, pending) + sessions * sizeof(RaftPendingCommit);
}

void
raft_commit_order_init(RaftCommitOrder *turns, uint32_t sessions, RaftIndex visible)
{
	memset(turns, 0, raft_commit_order_size(sessions));
	turns->sessions = sessions;
	turns->visible = turns->ready = visible;
}

/* --- promises --- */

/* May its entry still take effect, or has it done so just now? */
static bool
is_open(const RaftPendingCommit *pending)
{
	return pending->state != RAFT_PENDING_NONE && pending->state != RAFT_PENDING_VOID &&
		pending->state != RAFT_PENDING_COVERED;
}

/* Is the entry in the log, and will its own session make it visible? */
static bool
is_own(const RaftPendingCommit *pending)
{
	return !pending->orphan && (pending->state == RAFT_PENDING_PLACED || pending->state == RAFT_PENDING_AGREED);
}

static void
set_state(RaftCommitOrder *turns, RaftPendingCommit *pending, RaftPendingState state)
{
	turns->given += (state == RAFT_PENDING_QUEUED);
	turns->given -= (pending->state == RAFT_PENDING_QUEUED);
	pending->state = state;
}

static void
clear(RaftCommitOrder *turns, RaftPendingCommit *pending)
{
	set_state(turns, pending, RAFT_PENDING_NONE);
	turns->orphans -= pending->orphan;
	*pending = (RaftPendingCommit) {0};
	while (turns->end > 0 && turns->pending[turns->end - 1].state == RAFT_PENDING_NONE)
		turns->end--;
}

/* Nobody will execute the entry here: it is VOID or COVERED.  If a session waits for that, it must learn it. */
static void
settle(RaftCommitOrder *turns, RaftPendingCommit *pending, RaftPendingState state)
{
	if (pending->orphan)
		clear(turns, pending);
	else
		set_state(turns, pending, state);
}

/*
 * Had the transaction done everything before orphans closed the gate?  They had their locks then.  SERIALIZABLE ones
 * must have been checked before that as well, since PostgreSQL forgets what has aborted.
 */
static bool
is_excused(const RaftCommitOrder *turns, const RaftCommitter *committer)
{
	return turns->leads && committer->snapshot == RAFT_ANY_SNAPSHOT && committer->since != RAFT_NOT_SINCE &&
		(committer->since >= turns->strict || MUTANT(TURN_ALL_EXCUSED));
}

static void
close_fence(RaftCommitOrder *turns, bool is_strict)
{
	turns->open = false;
	turns->closings++;
	if (is_strict)
		turns->strict = turns->closings;
}

RaftVerdict
raft_fence_judge(const RaftCommitOrder *turns, const RaftCommitter *committer)
{
	if (is_excused(turns, committer))
		return RAFT_VERDICT_ACCEPTED;
	if (!turns->open)
		return RAFT_VERDICT_CLOSED;
	if (committer->transaction < turns->fence_xid && !MUTANT(TURN_OLD_WRITES))
		return RAFT_VERDICT_TOO_OLD;

	/* conflicts between SERIALIZABLE transactions are detected only if all of them ran in sessions of this node */
	if (committer->snapshot < turns->fence_xid && !MUTANT(TURN_OLD_SNAPSHOT))
		return RAFT_VERDICT_TOO_OLD;
	return RAFT_VERDICT_ACCEPTED;
}

RaftVerdict
raft_pending_begin(RaftCommitOrder *turns, uint32_t session, const RaftCommitter *committer)
{
	RaftPendingCommit *pending = &turns->pending[session];
	RaftVerdict verdict = raft_fence_judge(turns, committer);

	turn_assert(session < turns->sessions);
	if (verdict != RAFT_VERDICT_ACCEPTED)
		return verdict;

	/* when the transaction began, the gate was open, so there was no orphan of an earlier process with this number */
	turn_assert(pending->state == RAFT_PENDING_NONE);
	*pending = (RaftPendingCommit) {.transaction = committer->transaction, .term = turns->term};
	set_state(turns, pending, RAFT_PENDING_QUEUED);
	if (turns->end <= session)
		turns->end = session + 1;
	return RAFT_VERDICT_ACCEPTED;
}

int
raft_pending_next_open(const RaftCommitOrder *turns, int session)
{
	for (uint32_t i = session == RAFT_NEXT_NOBODY ? 0 : (uint32_t) session + 1; i < turns->end; i++)
		if (is_open(&turns->pending[i]) && !turns->pending[i].orphan)
			return (int) i;
	return RAFT_NEXT_NOBODY;
}

void
raft_pending_finish(RaftCommitOrder *turns, uint32_t session)
{
	RaftPendingCommit *pending = &turns->pending[session];

	turn_assert(raft_commit_order_is_next(turns, session));
	turns->visible = pending->index;
	clear(turns, pending);
}

void
raft_pending_withdraw(RaftCommitOrder *turns, uint32_t session, bool has_locks)
{
	RaftPendingCommit *pending = &turns->pending[session];

	turn_assert(pending->state != RAFT_PENDING_NONE && !pending->orphan);
	if (!is_open(pending))
	{
		clear(turns, pending);
		return;
	}
	pending->orphan = true;
	turns->orphans++;
	if (!MUTANT(TURN_ORPHAN_PASSES))
		close_fence(turns, !has_locks);
}

bool
raft_pending_may_place(RaftCommitOrder *turns, uint32_t session, RaftTerm term)
{
	RaftPendingCommit *pending = &turns->pending[session];

	turn_assert(pending->state == RAFT_PENDING_QUEUED);

	/* another leader may have changed the rows in between */
	if (pending->term == term || MUTANT(TURN_ANY_TERM))
		return true;
	settle(turns, pending, RAFT_PENDING_VOID);
	return false;
}

void
raft_pending_placed(RaftCommitOrder *turns, uint32_t session, RaftIndex index)
{
	RaftPendingCommit *pending = &turns->pending[session];

	turn_assert(pending->state == RAFT_PENDING_QUEUED);
	set_state(turns, pending, RAFT_PENDING_PLACED);
	pending->index = index;
	if (index <= turns->ready)	/* the node worker does not know of the snapshot yet */
		settle(turns, pending, RAFT_PENDING_COVERED);
}

void
raft_pending_refused(RaftCommitOrder *turns, uint32_t session)
{
	RaftPendingCommit *pending = &turns->pending[session];

	turn_assert(pending->state == RAFT_PENDING_QUEUED);
	settle(turns, pending, RAFT_PENDING_VOID);
}

/* --- turns --- */

void
raft_commit_order_committed(RaftCommitOrder *turns, RaftIndex ready,
					 RaftTerm (*term_at) (void *log, RaftIndex index), void *log)
{
	turn_assert(ready >= turns->ready);
	for (uint32_t i = 0; i < turns->end; i++)
	{
		RaftPendingCommit *pending = &turns->pending[i];
		RaftTerm	term;

		if (pending->state != RAFT_PENDING_PLACED)
			continue;

		/*
		 * An entry is the same if index and term are (§5.3).  Terms never decrease in a log, so a committed
		 * entry of a later term means that an earlier one will not follow.
		 */
		term = term_at(log, pending->index <= ready ? pending->index : ready);
		if (term > pending->term && !MUTANT(TURN_TERM_IGNORED))
			settle(turns, pending, RAFT_PENDING_VOID);
		else if (pending->index <= ready && term < pending->term && !MUTANT(TURN_COVERED_AGREED))
			settle(turns, pending, RAFT_PENDING_COVERED);
		else if (pending->index <= ready)
			set_state(turns, pending, RAFT_PENDING_AGREED);
	}
	turns->ready = ready;
}

bool
raft_commit_order_batch_is_due(const RaftCommitOrder *turns)
{
	return !turns->leads || turns->given == 0 || turns->given >= RAFT_BATCH_PER_WAITER * (turns->ready - turns->visible);
}

bool
raft_commit_order_is_next(const RaftCommitOrder *turns, uint32_t session)
{
	const RaftPendingCommit *pending = &turns->pending[session];

	return is_own(pending) && pending->index == turns->visible + 1 && pending->index <= turns->ready;
}

int
raft_commit_order_next(const RaftCommitOrder *turns)
{
	if (turns->visible == turns->ready)
		return RAFT_NEXT_NOBODY;
	for (uint32_t i = 0; i < turns->end; i++)
		if (raft_commit_order_is_next(turns, i))
			return (int) i;
	return RAFT_NEXT_APPLIER;
}

RaftIndex
raft_commit_order_applier_end(const RaftCommitOrder *turns)
{
	RaftIndex	end = turns->ready;

	for (uint32_t i = 0; i < turns->end; i++)
		if (is_own(&turns->pending[i]) && turns->pending[i].index <= end && !MUTANT(TURN_TAKEN_BY_BOTH))
			end = turns->pending[i].index - 1;
	return end;
}

void
raft_commit_order_applied(RaftCommitOrder *turns, RaftIndex index)
{
	turn_assert(index > turns->visible && index <= raft_commit_order_applier_end(turns));
	for (uint32_t i = 0; i < turns->end; i++)
		if (turns->pending[i].state == RAFT_PENDING_AGREED && turns->pending[i].index <= index)
			clear(turns, &turns->pending[i]);
	turns->visible = index;
}

void
raft_commit_order_installed(RaftCommitOrder *turns, RaftIndex index)
{
	turn_assert(index > turns->visible);
	for (uint32_t i = 0; i < turns->end; i++)
	{
		RaftPendingCommit *pending = &turns->pending[i];

		if (is_open(pending) && pending->state != RAFT_PENDING_QUEUED && pending->index <= index)
			settle(turns, pending, RAFT_PENDING_COVERED);
	}
	close_fence(turns, true);
	turns->visible = index;
	if (turns->ready < index)
		turns->ready = index;
}

/* --- the gate --- */

void
raft_fence_lead(RaftCommitOrder *turns, RaftTerm term, RaftIndex first)
{
	turn_assert(term > turns->term && !turns->open);
	turns->leads = true;
	turns->term = term;
	turns->first = first;
}

void
raft_fence_depose(RaftCommitOrder *turns)
{
	turns->leads = false;
	close_fence(turns, true);
}

bool
raft_fence_could_open(const RaftCommitOrder *turns, RaftIndex visible)
{
	uint32_t	orphans = turns->orphans;

	for (uint32_t i = 0; i < turns->end; i++)
		orphans -= turns->pending[i].orphan && turns->pending[i].state == RAFT_PENDING_AGREED && turns->pending[i].index <= visible;
	return turns->leads && !turns->open && orphans == 0 && (visible >= turns->first || MUTANT(TURN_FENCE_EARLY));
}

bool
raft_fence_can_open(const RaftCommitOrder *turns)
{
	return raft_fence_could_open(turns, turns->visible);
}

void
raft_fence_open(RaftCommitOrder *turns, uint64_t next)
{
	turn_assert(raft_fence_can_open(turns));
	turns->open = true;
	turns->fence_xid = next;
}
