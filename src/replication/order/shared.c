/*-------------------------------------------------------------------------
 *
 * shared.c
 *	  The order in which entries take effect on this node, shared by its processes.
 *
 * Each change is made under the group's lock, for a moment.  Then whoever has the turn is woken, a session
 * or the applier: they pass it to each other, and the node worker starts the chain when entries are
 * committed.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/order/shared.h"
#include "storage/procarray.h"
#include "util/futex.h"

/* What a session needs besides its promise. */
typedef struct Member
{
	PGPROC	   *proc;
	uint64		clock;			/* of its entry, once that is placed */
	Size		size;			/* of its entry */
	bool		waits;			/* its entry is committed, but had to wait for an earlier one */
	int			at_gate;		/* process that waits until the gate is open; 0 = none */
} Member;

struct RaftOrder
{
	bool		storing;		/* the applier writes raft.applied, and no session may do so */
	int			told;			/* who was woken last .. */
	RaftIndex	told_at;		/* .. for the entry after this one */
	RaftPendingCommits pending; /* of sessions */
	RaftCommitCounters counters;	/* as last published */
	Member	   *members;		/* by session */
	RaftTurns	turns;			/* must be the last field */
};

static Size
turns_size(void)
{
	return MAXALIGN(offsetof(RaftOrder, turns) + raft_turns_size((uint32) MaxBackends));
}

Size
raft_order_shmem_size(void)
{
	return add_size(turns_size(), mul_size((Size) MaxBackends, sizeof(Member)));
}

void
raft_order_shmem_init(void *memory)
{
	RaftOrder  *order = memory;

	order->members = (Member *) ((char *) memory + turns_size());
	order->storing = false;
	order->told = RAFT_TURN_NOBODY;
	order->told_at = 0;
	order->pending.oldest.index = 0;
	order->counters = (RaftCommitCounters) {0};
	memset(order->members, 0, sizeof(Member) * (Size) MaxBackends);
	raft_turns_init(&order->turns, (uint32) MaxBackends, 0);
}

/* Is the session still there that has given this promise? */
static bool
has_session(const RaftPromise *promise)
{
	return promise->state != RAFT_PROMISE_NONE && !promise->orphan;
}

/* Sessions look at their promises again, and at the state of the group. */
static void
wake_sessions(const RaftOrder *order, bool only_settled)
{
	for (uint32 i = 0; i < order->turns.end; i++)
	{
		const RaftPromise *promise = &order->turns.promise[i];

		if (has_session(promise) &&
			(!only_settled || promise->state == RAFT_PROMISE_VOID || promise->state == RAFT_PROMISE_COVERED))
			raft_rouse(&order->members[i].proc->procLatch);
	}
}

void
raft_order_reset(RaftGroup *group)
{
	uint64		closings;

	LWLockAcquire(group->order_lock, LW_EXCLUSIVE);
	wake_sessions(group->order, false);
	closings = group->order->turns.closings;
	raft_order_shmem_init(group->order);
	group->order->turns.closings = closings;
	raft_gate_depose(&group->order->turns); /* a session may remember an earlier number */
	raft_publish(&group->commits, NULL);
	pg_atomic_write_u64(&group->gate, RAFT_GATE_CLOSED);
	pg_write_barrier();			/* as in unlock() */
	pg_atomic_write_u64(&group->gate_closings, group->order->turns.closings);
	pg_atomic_write_u32(&group->batch_held, 0);
	LWLockRelease(group->order_lock);
}

/* --- commits that may not be durable yet --- */

void
raft_pending_add(RaftPendingCommits *pending, RaftIndex index)
{
	pending->newest = (RaftPendingCommit) {index, XactLastCommitEnd};
	if (pending->oldest.index == 0)
		pending->oldest = pending->newest;
}

RaftIndex
raft_pending_take(RaftPendingCommits *pending)
{
	XLogRecPtr	flushed;
	RaftIndex	durable;

	if (pending->oldest.index == 0)
		return 0;
	flushed = GetFlushRecPtr(NULL);
	if (pending->oldest.end > flushed)
		return 0;
	durable = pending->newest.end <= flushed ? pending->newest.index : pending->oldest.index;
	pending->oldest = pending->newest;
	if (pending->newest.index == durable)
		pending->oldest.index = 0;
	return durable;
}

/* --- the lock --- */

static RaftTurns *
lock(RaftGroup *group)
{
	LWLockAcquire(group->order_lock, LW_EXCLUSIVE);
	return &group->order->turns;
}

/* Publishes what has changed, and wakes whoever has the turn now, waits for the gate, or for the next batch. */
static void
unlock(RaftGroup *group)
{
	RaftOrder  *order = group->order;
	const RaftTurns *turns = &order->turns;
	int			holder = raft_turn_holder(turns);
	bool		is_new = holder != order->told || turns->visible != order->told_at;
	Latch	   *latch = holder >= 0 ? &order->members[holder].proc->procLatch : NULL;
	bool		applier = (holder == RAFT_TURN_APPLIER && is_new) || raft_gate_can_open(turns);
	uint64		gate = turns->open ? turns->floor : RAFT_GATE_CLOSED;
	bool		gate_moved = pg_atomic_read_u64(&group->gate) != gate;
	bool		is_held = !raft_turns_batch_is_due(turns);
	bool		came_due = !is_held && turns->visible != order->told_at && pg_atomic_read_u32(&group->batch_held) != 0;

	order->told = holder;
	order->told_at = turns->visible;
	if (pg_atomic_read_u64(&group->visible) < turns->visible)
		pg_atomic_write_u64(&group->visible, turns->visible);
	if (gate_moved)
		pg_atomic_write_u64(&group->gate, gate);
	pg_write_barrier();			/* whoever reads the new number sees that the gate is closed */
	pg_atomic_write_u64(&group->gate_closings, turns->closings);
	pg_atomic_write_u32(&group->batch_held, is_held);
	LWLockRelease(group->order_lock);

	if (latch != NULL && is_new)
		raft_rouse(latch);
	if (applier)
		raft_group_wake_applier(group);
	if (came_due)
		raft_group_wake_node(group);
	if (gate_moved)
	{
		ConditionVariableBroadcast(&group->state_cv);
		ConditionVariableBroadcast(&group->applied_cv); /* sessions that send parts cannot commit any more */
	}
}

/* --- sessions --- */

bool
raft_order_has_orphan(RaftGroup *group)
{
	RaftTurns  *turns = &group->order->turns;
	uint64	   *open = palloc(sizeof(uint64) * (Size) MaxBackends);
	int			n = 0;
	bool		found = false;

	LWLockAcquire(group->order_lock, LW_SHARED);
	for (int session = raft_promise_next_open(turns, RAFT_TURN_NOBODY); session != RAFT_TURN_NOBODY;
		 session = raft_promise_next_open(turns, session))
	{
		uint64		transaction = turns->promise[session].transaction;

		/* most of them are waiting, and a search among all processes for each would take long */
		if (group->order->members[session].proc->xid != (TransactionId) transaction)
			open[n++] = transaction;
	}
	LWLockRelease(group->order_lock);

	for (int i = 0; i < n && !found; i++)
	{
		TransactionId xid = XidFromFullTransactionId(FullTransactionIdFromU64(open[i]));

		/* in this order, because a transaction is marked as committed before it ceases to run */
		found = !TransactionIdIsInProgress(xid) && !TransactionIdDidCommit(xid);
	}
	pfree(open);
	return found;
}

RaftVerdict
raft_order_judge(RaftGroup *group, const RaftPasser *passer)
{
	RaftVerdict verdict;

	LWLockAcquire(group->order_lock, LW_SHARED);
	verdict = raft_gate_judge(&group->order->turns, passer);
	LWLockRelease(group->order_lock);
	return verdict;
}

RaftVerdict
raft_order_give(RaftGroup *group, const RaftPasser *passer, Size size)
{
	uint32		session = (uint32) raft_my_backend_slot();
	RaftTurns  *turns = lock(group);
	RaftVerdict verdict = raft_promise_give(turns, session, passer);

	if (verdict == RAFT_VERDICT_GIVEN)
		group->order->members[session] = (Member) {.proc = MyProc,.size = size};
	unlock(group);
	return verdict;
}

RaftFate
raft_order_fate(RaftGroup *group, RaftIndex *index, RaftTerm *term, uint64 *clock)
{
	uint32		session = (uint32) raft_my_backend_slot();
	const RaftTurns *turns = &group->order->turns;
	const RaftPromise *promise = &turns->promise[session];
	RaftFate	fate = RAFT_FATE_OPEN;

	LWLockAcquire(group->order_lock, LW_SHARED);
	if (promise->state == RAFT_PROMISE_NONE)
		fate = RAFT_FATE_LOST;
	else if (promise->state == RAFT_PROMISE_VOID)
		fate = RAFT_FATE_VOID;
	else if (promise->state == RAFT_PROMISE_COVERED)
		fate = RAFT_FATE_COVERED;
	else if (raft_turn_is_of(turns, session) && !group->order->storing)
		fate = RAFT_FATE_TURN;
	*index = promise->index;
	*term = promise->term;
	*clock = group->order->members[session].clock;
	LWLockRelease(group->order_lock);
	return fate;
}

/* If the group was started anew since, then its applier finds in raft.applied that the entry is visible. */
void
raft_order_keep(RaftGroup *group)
{
	uint32		session = (uint32) raft_my_backend_slot();
	RaftTurns  *turns = lock(group);
	RaftOrder  *order = group->order;

	if (turns->promise[session].state != RAFT_PROMISE_NONE)
	{
		raft_promise_keep(turns, session);
		raft_pending_add(&order->pending, turns->visible);
		order->counters.commits++;
		order->counters.bytes += order->members[session].size;
		order->counters.waits += order->members[session].waits;
		raft_publish(&group->commits, &order->counters);
	}
	unlock(group);
	ConditionVariableBroadcast(&group->applied_cv);
}

/* It may have done so already, and the applier may have executed its entry since. */
void
raft_order_withdraw(RaftGroup *group, bool has_locks)
{
	uint32		session = (uint32) raft_my_backend_slot();
	RaftTurns  *turns = lock(group);

	if (has_session(&turns->promise[session]))
		raft_promise_withdraw(turns, session, has_locks);
	unlock(group);
}

/* A restarted node worker may have refused it already, and a new group does not know it. */
static void
refuse(RaftTurns *turns, uint32 session)
{
	if (turns->promise[session].state == RAFT_PROMISE_GIVEN)
		raft_promise_refused(turns, session);
}

void
raft_order_take_back(RaftGroup *group)
{
	refuse(lock(group), (uint32) raft_my_backend_slot());
	unlock(group);
	raft_group_wake_node(group);	/* others may have left it to this session */
}

void
raft_order_at_gate(RaftGroup *group, int pid)
{
	LWLockAcquire(group->order_lock, LW_EXCLUSIVE);
	group->order->members[raft_my_backend_slot()].at_gate = pid;
	LWLockRelease(group->order_lock);
}

/* --- processes that others wait for --- */

bool
raft_order_is_waiting(RaftGroup *group, int pid)
{
	const RaftOrder *order = group->order;
	bool		found = false;

	LWLockAcquire(group->order_lock, LW_SHARED);
	for (uint32 i = 0; i < order->turns.end && !found; i++)
		found = has_session(&order->turns.promise[i]) && order->members[i].proc->pid == pid;
	for (int i = 0; i < MaxBackends && !found; i++)
		found = order->members[i].at_gate == pid;
	LWLockRelease(group->order_lock);
	return found;
}

/* --- node worker --- */

void
raft_order_lead(RaftGroup *group, RaftTerm term, RaftIndex first)
{
	raft_gate_lead(lock(group), term, first);
	unlock(group);
}

void
raft_order_depose(RaftGroup *group)
{
	raft_gate_depose(lock(group));
	wake_sessions(group->order, false); /* the group may have been stopped */
	unlock(group);
}

bool
raft_order_may_place(RaftGroup *group, uint32 session, RaftTerm term)
{
	RaftTurns  *turns = lock(group);
	bool		may_place = turns->promise[session].state == RAFT_PROMISE_GIVEN &&
		raft_promise_may_place(turns, session, term);

	unlock(group);
	return may_place;
}

void
raft_order_placed(RaftGroup *group, uint32 session, RaftIndex index, uint64 clock)
{
	raft_promise_placed(lock(group), session, index);
	group->order->members[session].clock = clock;
	if (group->order->turns.promise[session].state == RAFT_PROMISE_COVERED)
		wake_sessions(group->order, true);
	unlock(group);
}

void
raft_order_refused(RaftGroup *group, uint32 session)
{
	refuse(lock(group), session);
	wake_sessions(group->order, true);
	unlock(group);
}

/* Sessions whose entries are committed now, although an earlier one is not visible yet. */
static void
note_waits(RaftOrder *order)
{
	const RaftTurns *turns = &order->turns;

	for (uint32 i = 0; i < turns->end; i++)
		if (turns->promise[i].state == RAFT_PROMISE_AGREED && turns->promise[i].index > turns->visible + 1)
			order->members[i].waits = true;
}

void
raft_order_committed(RaftGroup *group, RaftIndex ready,
					 RaftTerm (*term_at) (void *log, RaftIndex index), void *log)
{
	RaftTurns  *turns = lock(group);

	/* after a copy was installed, we know that more is committed than the node worker does */
	if (ready > turns->ready)
	{
		raft_turns_committed(turns, ready, term_at, log);
		note_waits(group->order);
		wake_sessions(group->order, true);
		if (group->order->told == RAFT_TURN_APPLIER)
			group->order->told = RAFT_TURN_NOBODY;	/* an entry may say what to do with the one it is stuck at */
	}
	unlock(group);
}

bool
raft_order_has_given(RaftGroup *group)
{
	const RaftTurns *turns = &group->order->turns;
	bool		found = false;

	LWLockAcquire(group->order_lock, LW_SHARED);
	for (uint32 i = 0; i < turns->end && !found; i++)
		found = turns->promise[i].state == RAFT_PROMISE_GIVEN;
	LWLockRelease(group->order_lock);
	return found;
}

bool
raft_order_is_given(RaftGroup *group, uint32 session)
{
	bool		is_given;

	LWLockAcquire(group->order_lock, LW_SHARED);
	is_given = session < group->order->turns.end && group->order->turns.promise[session].state == RAFT_PROMISE_GIVEN;
	LWLockRelease(group->order_lock);
	return is_given;
}

void
raft_order_refuse_given(RaftGroup *group)
{
	RaftTurns  *turns = lock(group);

	for (uint32 i = turns->end; i-- > 0;)
		refuse(turns, i);
	wake_sessions(group->order, true);
	unlock(group);
}

void
raft_order_publish_durable(RaftGroup *group, RaftIndex index)
{
	uint64		known = pg_atomic_read_u64(&group->durable_applied);

	while (known < index && !pg_atomic_compare_exchange_u64(&group->durable_applied, &known, index))
		;
}

void
raft_order_check_durable(RaftGroup *group)
{
	RaftPendingCommits *pending = &group->order->pending;
	RaftIndex	durable;

	/* without the lock, since this is called in each turn, and a commit just now is not flushed yet */
	if (pending->oldest.index == 0)
		return;
	LWLockAcquire(group->order_lock, LW_EXCLUSIVE);
	durable = raft_pending_take(pending);
	LWLockRelease(group->order_lock);
	raft_order_publish_durable(group, durable);
}

/* --- applier --- */

RaftTerm
raft_order_could_open(RaftGroup *group, RaftIndex index)
{
	const RaftTurns *turns = &group->order->turns;
	RaftTerm	term;

	LWLockAcquire(group->order_lock, LW_SHARED);
	term = raft_gate_could_open(turns, index) ? turns->term : 0;
	LWLockRelease(group->order_lock);
	return term;
}

RaftShare
raft_order_applied(RaftGroup *group, RaftIndex index, uint64 next)
{
	RaftTurns  *turns = lock(group);
	RaftOrder  *order = group->order;
	uint32		orphans = turns->orphans;
	RaftShare	share;

	/* raft.applied may contain the entry of a session that has committed, but has not said so yet */
	index = Min(index, raft_turns_applier_end(turns));
	if (index > turns->visible)
		raft_turns_applied(turns, index);
	if (turns->orphans < orphans)
	{
		order->counters.orphans += orphans - turns->orphans;
		raft_publish(&group->commits, &order->counters);
	}
	if (next != 0 && raft_gate_can_open(turns))
		raft_gate_open(turns, next);
	share = (RaftShare) {turns->visible, raft_turns_applier_end(turns)};
	unlock(group);
	return share;
}

bool
raft_order_begin_store(RaftGroup *group)
{
	bool		may_store = raft_turn_holder(lock(group)) < 0;

	group->order->storing = may_store;
	unlock(group);
	return may_store;
}

void
raft_order_end_store(RaftGroup *group)
{
	RaftOrder  *order = group->order;

	lock(group);
	if (order->storing)
		order->told = RAFT_TURN_NOBODY; /* wake whoever has had to wait */
	order->storing = false;
	unlock(group);
}

void
raft_order_installed(RaftGroup *group, RaftIndex index)
{
	RaftTurns  *turns = lock(group);

	if (index > turns->visible)
		raft_turns_installed(turns, index);
	wake_sessions(group->order, true);
	unlock(group);
}
