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
raft_turns_size(uint32_t sessions)
{
	return offsetof(RaftTurns, promise) + sessions * sizeof(RaftPromise);
}

void
raft_turns_init(RaftTurns *turns, uint32_t sessions, RaftIndex visible)
{
	memset(turns, 0, raft_turns_size(sessions));
	turns->sessions = sessions;
	turns->visible = turns->ready = visible;
}

/* --- promises --- */

/* May its entry still take effect, or has it done so just now? */
static bool
is_open(const RaftPromise *promise)
{
	return promise->state != RAFT_PROMISE_NONE && promise->state != RAFT_PROMISE_VOID &&
		promise->state != RAFT_PROMISE_COVERED;
}

/* Is the entry in the log, and will its own session make it visible? */
static bool
is_own(const RaftPromise *promise)
{
	return !promise->orphan && (promise->state == RAFT_PROMISE_PLACED || promise->state == RAFT_PROMISE_AGREED);
}

static void
set_state(RaftTurns *turns, RaftPromise *promise, RaftPromiseState state)
{
	turns->given += (state == RAFT_PROMISE_GIVEN);
	turns->given -= (promise->state == RAFT_PROMISE_GIVEN);
	promise->state = state;
}

static void
clear(RaftTurns *turns, RaftPromise *promise)
{
	set_state(turns, promise, RAFT_PROMISE_NONE);
	turns->orphans -= promise->orphan;
	*promise = (RaftPromise) {0};
	while (turns->end > 0 && turns->promise[turns->end - 1].state == RAFT_PROMISE_NONE)
		turns->end--;
}

/* Nobody will execute the entry here: it is VOID or COVERED.  If a session waits for that, it must learn it. */
static void
settle(RaftTurns *turns, RaftPromise *promise, RaftPromiseState state)
{
	if (promise->orphan)
		clear(turns, promise);
	else
		set_state(turns, promise, state);
}

/*
 * Had the transaction done everything before orphans closed the gate?  They had their locks then.  SERIALIZABLE ones
 * must have been checked before that as well, since PostgreSQL forgets what has aborted.
 */
static bool
is_excused(const RaftTurns *turns, const RaftPasser *passer)
{
	return turns->leads && passer->snapshot == RAFT_ANY_SNAPSHOT && passer->since != RAFT_NOT_SINCE &&
		(passer->since >= turns->strict || MUTANT(TURN_ALL_EXCUSED));
}

static void
close_gate(RaftTurns *turns, bool is_strict)
{
	turns->open = false;
	turns->closings++;
	if (is_strict)
		turns->strict = turns->closings;
}

RaftVerdict
raft_gate_judge(const RaftTurns *turns, const RaftPasser *passer)
{
	if (is_excused(turns, passer))
		return RAFT_VERDICT_GIVEN;
	if (!turns->open)
		return RAFT_VERDICT_CLOSED;
	if (passer->transaction < turns->floor && !MUTANT(TURN_OLD_WRITES))
		return RAFT_VERDICT_TOO_OLD;

	/* conflicts between SERIALIZABLE transactions are detected only if all of them ran in sessions of this node */
	if (passer->snapshot < turns->floor && !MUTANT(TURN_OLD_SNAPSHOT))
		return RAFT_VERDICT_TOO_OLD;
	return RAFT_VERDICT_GIVEN;
}

RaftVerdict
raft_promise_give(RaftTurns *turns, uint32_t session, const RaftPasser *passer)
{
	RaftPromise *promise = &turns->promise[session];
	RaftVerdict verdict = raft_gate_judge(turns, passer);

	turn_assert(session < turns->sessions);
	if (verdict != RAFT_VERDICT_GIVEN)
		return verdict;

	/* when the transaction began, the gate was open, so there was no orphan of an earlier process with this number */
	turn_assert(promise->state == RAFT_PROMISE_NONE);
	*promise = (RaftPromise) {.transaction = passer->transaction, .term = turns->term};
	set_state(turns, promise, RAFT_PROMISE_GIVEN);
	if (turns->end <= session)
		turns->end = session + 1;
	return RAFT_VERDICT_GIVEN;
}

int
raft_promise_next_open(const RaftTurns *turns, int session)
{
	for (uint32_t i = session == RAFT_TURN_NOBODY ? 0 : (uint32_t) session + 1; i < turns->end; i++)
		if (is_open(&turns->promise[i]) && !turns->promise[i].orphan)
			return (int) i;
	return RAFT_TURN_NOBODY;
}

void
raft_promise_keep(RaftTurns *turns, uint32_t session)
{
	RaftPromise *promise = &turns->promise[session];

	turn_assert(raft_turn_is_of(turns, session));
	turns->visible = promise->index;
	clear(turns, promise);
}

void
raft_promise_withdraw(RaftTurns *turns, uint32_t session, bool has_locks)
{
	RaftPromise *promise = &turns->promise[session];

	turn_assert(promise->state != RAFT_PROMISE_NONE && !promise->orphan);
	if (!is_open(promise))
	{
		clear(turns, promise);
		return;
	}
	promise->orphan = true;
	turns->orphans++;
	if (!MUTANT(TURN_ORPHAN_PASSES))
		close_gate(turns, !has_locks);
}

bool
raft_promise_may_place(RaftTurns *turns, uint32_t session, RaftTerm term)
{
	RaftPromise *promise = &turns->promise[session];

	turn_assert(promise->state == RAFT_PROMISE_GIVEN);

	/* another leader may have changed the rows in between */
	if (promise->term == term || MUTANT(TURN_ANY_TERM))
		return true;
	settle(turns, promise, RAFT_PROMISE_VOID);
	return false;
}

void
raft_promise_placed(RaftTurns *turns, uint32_t session, RaftIndex index)
{
	RaftPromise *promise = &turns->promise[session];

	turn_assert(promise->state == RAFT_PROMISE_GIVEN);
	set_state(turns, promise, RAFT_PROMISE_PLACED);
	promise->index = index;
	if (index <= turns->ready)	/* the node worker does not know of the snapshot yet */
		settle(turns, promise, RAFT_PROMISE_COVERED);
}

void
raft_promise_refused(RaftTurns *turns, uint32_t session)
{
	RaftPromise *promise = &turns->promise[session];

	turn_assert(promise->state == RAFT_PROMISE_GIVEN);
	settle(turns, promise, RAFT_PROMISE_VOID);
}

/* --- turns --- */

void
raft_turns_committed(RaftTurns *turns, RaftIndex ready,
					 RaftTerm (*term_at) (void *log, RaftIndex index), void *log)
{
	turn_assert(ready >= turns->ready);
	for (uint32_t i = 0; i < turns->end; i++)
	{
		RaftPromise *promise = &turns->promise[i];
		RaftTerm	term;

		if (promise->state != RAFT_PROMISE_PLACED)
			continue;

		/*
		 * An entry is the same if index and term are (§5.3).  Terms never decrease in a log, so a committed
		 * entry of a later term means that an earlier one will not follow.
		 */
		term = term_at(log, promise->index <= ready ? promise->index : ready);
		if (term > promise->term && !MUTANT(TURN_TERM_IGNORED))
			settle(turns, promise, RAFT_PROMISE_VOID);
		else if (promise->index <= ready && term < promise->term && !MUTANT(TURN_COVERED_AGREED))
			settle(turns, promise, RAFT_PROMISE_COVERED);
		else if (promise->index <= ready)
			set_state(turns, promise, RAFT_PROMISE_AGREED);
	}
	turns->ready = ready;
}

bool
raft_turns_batch_is_due(const RaftTurns *turns)
{
	return !turns->leads || turns->given == 0 || turns->given >= RAFT_BATCH_PER_TURN * (turns->ready - turns->visible);
}

bool
raft_turn_is_of(const RaftTurns *turns, uint32_t session)
{
	const RaftPromise *promise = &turns->promise[session];

	return is_own(promise) && promise->index == turns->visible + 1 && promise->index <= turns->ready;
}

int
raft_turn_holder(const RaftTurns *turns)
{
	if (turns->visible == turns->ready)
		return RAFT_TURN_NOBODY;
	for (uint32_t i = 0; i < turns->end; i++)
		if (raft_turn_is_of(turns, i))
			return (int) i;
	return RAFT_TURN_APPLIER;
}

RaftIndex
raft_turns_applier_end(const RaftTurns *turns)
{
	RaftIndex	end = turns->ready;

	for (uint32_t i = 0; i < turns->end; i++)
		if (is_own(&turns->promise[i]) && turns->promise[i].index <= end && !MUTANT(TURN_TAKEN_BY_BOTH))
			end = turns->promise[i].index - 1;
	return end;
}

void
raft_turns_applied(RaftTurns *turns, RaftIndex index)
{
	turn_assert(index > turns->visible && index <= raft_turns_applier_end(turns));
	for (uint32_t i = 0; i < turns->end; i++)
		if (turns->promise[i].state == RAFT_PROMISE_AGREED && turns->promise[i].index <= index)
			clear(turns, &turns->promise[i]);
	turns->visible = index;
}

void
raft_turns_installed(RaftTurns *turns, RaftIndex index)
{
	turn_assert(index > turns->visible);
	for (uint32_t i = 0; i < turns->end; i++)
	{
		RaftPromise *promise = &turns->promise[i];

		if (is_open(promise) && promise->state != RAFT_PROMISE_GIVEN && promise->index <= index)
			settle(turns, promise, RAFT_PROMISE_COVERED);
	}
	close_gate(turns, true);
	turns->visible = index;
	if (turns->ready < index)
		turns->ready = index;
}

/* --- the gate --- */

void
raft_gate_lead(RaftTurns *turns, RaftTerm term, RaftIndex first)
{
	turn_assert(term > turns->term && !turns->open);
	turns->leads = true;
	turns->term = term;
	turns->first = first;
}

void
raft_gate_depose(RaftTurns *turns)
{
	turns->leads = false;
	close_gate(turns, true);
}

bool
raft_gate_could_open(const RaftTurns *turns, RaftIndex visible)
{
	uint32_t	orphans = turns->orphans;

	for (uint32_t i = 0; i < turns->end; i++)
		orphans -= turns->promise[i].orphan && turns->promise[i].state == RAFT_PROMISE_AGREED && turns->promise[i].index <= visible;
	return turns->leads && !turns->open && orphans == 0 && (visible >= turns->first || MUTANT(TURN_GATE_EARLY));
}

bool
raft_gate_can_open(const RaftTurns *turns)
{
	return raft_gate_could_open(turns, turns->visible);
}

void
raft_gate_open(RaftTurns *turns, uint64_t next)
{
	turn_assert(raft_gate_can_open(turns));
	turns->open = true;
	turns->floor = next;
}
