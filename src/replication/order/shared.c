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
#include "replication/order/applying.h"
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
	int			at_fence;		/* process that waits until the gate is open; 0 = none */
} Member;

struct RaftOrder
{
	/* read without the lock */
	pg_atomic_uint64 fence;		/* transactions with a lower xid cannot commit */
	pg_atomic_uint64 fence_closings;	/* how often it was raised */
	pg_atomic_uint32 batch_held;	/* transactions stay in the queue, for a larger batch */
	pg_atomic_uint32 batch_in_flight;	/* the node worker will wake up anyway; it writes this */
	pg_atomic_uint64 applied_row;	/* TID in raft.applied, a hint for the session that is next */
	pg_atomic_uint32 stalled;	/* node worker: no quorum can store the appended entries */

	bool		storing;		/* the applier writes raft.applied, and no session may do so */
	int			told;			/* who was woken last .. */
	RaftIndex	told_at;		/* .. for the entry after this one */
	RaftUnflushedCommits unflushed; /* of sessions */
	RaftCommitCounters counters;
	Member	   *members;		/* by session */
	RaftCommitOrder	turns;			/* must be the last field */
};

static Size
turns_size(void)
{
	return MAXALIGN(offsetof(RaftOrder, turns) + raft_commit_order_size((uint32) MaxBackends));
}

static Size
shmem_size(void)
{
	return add_size(turns_size(), mul_size((Size) MaxBackends, sizeof(Member)));
}

static void
clear(RaftOrder *order)
{
	order->storing = false;
	order->told = RAFT_NEXT_NOBODY;
	order->told_at = 0;
	order->unflushed.oldest.index = 0;
	order->counters = (RaftCommitCounters) {0};
	memset(order->members, 0, sizeof(Member) * (Size) MaxBackends);
	raft_commit_order_init(&order->turns, (uint32) MaxBackends, 0);
}

static void
shmem_init(void *memory)
{
	RaftOrder  *order = memory;

	pg_atomic_init_u64(&order->fence, RAFT_FENCE_CLOSED);
	pg_atomic_init_u64(&order->fence_closings, 0);
	pg_atomic_init_u32(&order->batch_held, 0);
	pg_atomic_init_u32(&order->batch_in_flight, 0);
	pg_atomic_init_u32(&order->stalled, 0);
	pg_atomic_init_u64(&order->applied_row, 1); /* the first one of the first page */
	order->members = (Member *) ((char *) memory + turns_size());
	clear(order);
}

/* Is the session still there that has given this promise? */
static bool
has_session(const RaftPendingCommit *pending)
{
	return pending->state != RAFT_PENDING_NONE && !pending->orphan;
}

/* Sessions look at their promises again, and at the state of the group. */
static void
wake_sessions(const RaftOrder *order, bool only_settled)
{
	for (uint32 i = 0; i < order->turns.end; i++)
	{
		const RaftPendingCommit *pending = &order->turns.pending[i];

		if (has_session(pending) &&
			(!only_settled || pending->state == RAFT_PENDING_VOID || pending->state == RAFT_PENDING_COVERED))
			raft_futex_wake(&order->members[i].proc->procLatch);
	}
}

static void
reset(RaftGroup *group)
{
	uint64		closings;

	LWLockAcquire(group->order_lock, LW_EXCLUSIVE);
	wake_sessions(group->order, false);
	closings = group->order->turns.closings;
	clear(group->order);
	group->order->turns.closings = closings;
	raft_fence_depose(&group->order->turns); /* a session may remember an earlier number */
	pg_atomic_write_u64(&group->order->fence, RAFT_FENCE_CLOSED);
	pg_write_barrier();			/* as in unlock() */
	pg_atomic_write_u64(&group->order->fence_closings, group->order->turns.closings);
	pg_atomic_write_u32(&group->order->batch_held, 0);
	LWLockRelease(group->order_lock);
}

/* A stopping group deposes itself at once: raft_start() may come before its node worker has ended. */
const RaftGroupPart raft_order_part = {
	.pointer = offsetof(RaftGroup, order),.size = shmem_size,.init = shmem_init,.reset = reset,
	.stopping = raft_order_depose,.applier_ended = raft_order_end_store,.node_ended = raft_order_depose
};

/* --- without the lock --- */

uint64
raft_order_fence(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->order->fence);
}

uint64
raft_order_fence_closings(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->order->fence_closings);
}

bool
raft_order_is_stalled(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->order->stalled) != 0;
}

pg_atomic_uint64 *
raft_order_applied_row(RaftGroup *group)
{
	return &group->order->applied_row;
}

bool
raft_order_holds_batch(RaftGroup *group, bool in_flight)
{
	pg_atomic_write_u32(&group->order->batch_in_flight, in_flight);
	pg_memory_barrier();		/* a session sees this, or we see what it has queued */
	return pg_atomic_read_u32(&group->order->batch_held) != 0;
}

void
raft_order_announce(RaftGroup *group)
{
	if (pg_atomic_read_u32(&group->order->batch_held) == 0 &&
		pg_atomic_read_u32(&group->order->batch_in_flight) == 0)
		raft_group_wake_node(group);
}

/* --- commits that may not be durable yet --- */

void
raft_unflushed_add(RaftUnflushedCommits *unflushed, RaftIndex index)
{
	unflushed->newest = (RaftUnflushedCommit) {index, XactLastCommitEnd};
	if (unflushed->oldest.index == 0)
		unflushed->oldest = unflushed->newest;
}

RaftIndex
raft_unflushed_take(RaftUnflushedCommits *unflushed)
{
	XLogRecPtr	flushed;
	RaftIndex	durable;

	if (unflushed->oldest.index == 0)
		return 0;
	flushed = GetFlushRecPtr(NULL);
	if (unflushed->oldest.end > flushed)
		return 0;
	durable = unflushed->newest.end <= flushed ? unflushed->newest.index : unflushed->oldest.index;
	unflushed->oldest = unflushed->newest;
	if (unflushed->newest.index == durable)
		unflushed->oldest.index = 0;
	return durable;
}

/* --- the lock --- */

static RaftCommitOrder *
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
	const RaftCommitOrder *turns = &order->turns;
	int			holder = raft_commit_order_next(turns);
	bool		is_new = holder != order->told || turns->visible != order->told_at;
	Latch	   *latch = holder >= 0 ? &order->members[holder].proc->procLatch : NULL;
	bool		applier = (holder == RAFT_NEXT_APPLIER && is_new) || raft_fence_can_open(turns);
	uint64		fence = turns->open ? turns->fence_xid : RAFT_FENCE_CLOSED;
	bool		fence_moved = pg_atomic_read_u64(&order->fence) != fence;
	bool		is_held = !raft_commit_order_batch_is_due(turns);
	bool		came_due = !is_held && turns->visible != order->told_at && pg_atomic_read_u32(&order->batch_held) != 0;

	order->told = holder;
	order->told_at = turns->visible;
	if (raft_group_visible(group) < turns->visible)
		raft_group_set_visible(group, turns->visible);
	if (fence_moved)
		pg_atomic_write_u64(&order->fence, fence);
	pg_write_barrier();			/* whoever reads the new number sees that the gate is closed */
	pg_atomic_write_u64(&order->fence_closings, turns->closings);
	pg_atomic_write_u32(&order->batch_held, is_held);
	LWLockRelease(group->order_lock);

	if (latch != NULL && is_new)
		raft_futex_wake(latch);
	if (applier)
		raft_applying_wake(group);
	if (came_due)
		raft_group_wake_node(group);
	if (fence_moved)
	{
		ConditionVariableBroadcast(&group->state_cv);
		ConditionVariableBroadcast(&group->applied_cv); /* sessions that send parts cannot commit any more */
	}
}

/* --- sessions --- */

bool
raft_order_has_orphan(RaftGroup *group)
{
	RaftCommitOrder  *turns = &group->order->turns;
	uint64	   *open = palloc(sizeof(uint64) * (Size) MaxBackends);
	int			n = 0;
	bool		found = false;

	LWLockAcquire(group->order_lock, LW_SHARED);
	for (int session = raft_pending_next_open(turns, RAFT_NEXT_NOBODY); session != RAFT_NEXT_NOBODY;
		 session = raft_pending_next_open(turns, session))
	{
		uint64		transaction = turns->pending[session].transaction;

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
raft_order_judge(RaftGroup *group, const RaftCommitter *committer)
{
	RaftVerdict verdict;

	LWLockAcquire(group->order_lock, LW_SHARED);
	verdict = raft_fence_judge(&group->order->turns, committer);
	LWLockRelease(group->order_lock);
	return verdict;
}

RaftVerdict
raft_order_begin(RaftGroup *group, const RaftCommitter *committer, Size size)
{
	uint32		session = (uint32) raft_my_backend_slot();
	RaftCommitOrder  *turns = lock(group);
	RaftVerdict verdict = raft_pending_begin(turns, session, committer);

	if (verdict == RAFT_VERDICT_ACCEPTED)
		group->order->members[session] = (Member) {.proc = MyProc,.size = size};
	unlock(group);
	return verdict;
}

RaftFate
raft_order_fate(RaftGroup *group, RaftIndex *index, RaftTerm *term, uint64 *clock)
{
	uint32		session = (uint32) raft_my_backend_slot();
	const RaftCommitOrder *turns = &group->order->turns;
	const RaftPendingCommit *pending = &turns->pending[session];
	RaftFate	fate = RAFT_FATE_OPEN;

	LWLockAcquire(group->order_lock, LW_SHARED);
	if (pending->state == RAFT_PENDING_NONE)
		fate = RAFT_FATE_LOST;
	else if (pending->state == RAFT_PENDING_VOID)
		fate = RAFT_FATE_VOID;
	else if (pending->state == RAFT_PENDING_COVERED)
		fate = RAFT_FATE_COVERED;
	else if (raft_commit_order_is_next(turns, session) && !group->order->storing)
		fate = RAFT_FATE_NEXT;
	*index = pending->index;
	*term = pending->term;
	*clock = group->order->members[session].clock;
	LWLockRelease(group->order_lock);
	return fate;
}

/* If the group was started anew since, then its applier finds in raft.applied that the entry is visible. */
void
raft_order_finish(RaftGroup *group)
{
	uint32		session = (uint32) raft_my_backend_slot();
	RaftCommitOrder  *turns = lock(group);
	RaftOrder  *order = group->order;

	if (turns->pending[session].state != RAFT_PENDING_NONE)
	{
		raft_pending_finish(turns, session);
		raft_unflushed_add(&order->unflushed, turns->visible);
		order->counters.commits++;
		order->counters.bytes += order->members[session].size;
		order->counters.waits += order->members[session].waits;
	}
	unlock(group);
	ConditionVariableBroadcast(&group->applied_cv);
}

/* It may have done so already, and the applier may have executed its entry since. */
void
raft_order_withdraw(RaftGroup *group, bool has_locks)
{
	uint32		session = (uint32) raft_my_backend_slot();
	RaftCommitOrder  *turns = lock(group);

	if (has_session(&turns->pending[session]))
		raft_pending_withdraw(turns, session, has_locks);
	unlock(group);
}

/* A restarted node worker may have refused it already, and a new group does not know it. */
static void
refuse(RaftCommitOrder *turns, uint32 session)
{
	if (turns->pending[session].state == RAFT_PENDING_QUEUED)
		raft_pending_refused(turns, session);
}

void
raft_order_take_back(RaftGroup *group)
{
	refuse(lock(group), (uint32) raft_my_backend_slot());
	unlock(group);
	raft_group_wake_node(group);	/* others may have left it to this session */
}

void
raft_order_at_fence(RaftGroup *group, int pid)
{
	LWLockAcquire(group->order_lock, LW_EXCLUSIVE);
	group->order->members[raft_my_backend_slot()].at_fence = pid;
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
		found = has_session(&order->turns.pending[i]) && order->members[i].proc->pid == pid;
	for (int i = 0; i < MaxBackends && !found; i++)
		found = order->members[i].at_fence == pid;
	LWLockRelease(group->order_lock);
	return found;
}

void
raft_order_get_counters(RaftGroup *group, RaftCommitCounters *counters)
{
	LWLockAcquire(group->order_lock, LW_SHARED);
	*counters = group->order->counters;
	LWLockRelease(group->order_lock);
}

/* --- node worker --- */

void
raft_order_lead(RaftGroup *group, RaftTerm term, RaftIndex first)
{
	raft_fence_lead(lock(group), term, first);
	unlock(group);
}

void
raft_order_set_stalled(RaftGroup *group, bool stalled)
{
	if (stalled == raft_order_is_stalled(group))
		return;
	lock(group);
	pg_atomic_write_u32(&group->order->stalled, stalled);
	wake_sessions(group->order, false);
	unlock(group);
	ConditionVariableBroadcast(&group->state_cv);
	ConditionVariableBroadcast(&group->applied_cv);
}

void
raft_order_depose(RaftGroup *group)
{
	pg_atomic_write_u32(&group->order->stalled, 0);
	raft_fence_depose(lock(group));
	wake_sessions(group->order, false); /* the group may have been stopped */
	unlock(group);
}

bool
raft_order_may_place(RaftGroup *group, uint32 session, RaftTerm term)
{
	RaftCommitOrder  *turns = lock(group);
	bool		may_place = turns->pending[session].state == RAFT_PENDING_QUEUED &&
		raft_pending_may_place(turns, session, term);

	unlock(group);
	return may_place;
}

void
raft_order_placed(RaftGroup *group, uint32 session, RaftIndex index, uint64 clock)
{
	raft_pending_placed(lock(group), session, index);
	group->order->members[session].clock = clock;
	if (group->order->turns.pending[session].state == RAFT_PENDING_COVERED)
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
	const RaftCommitOrder *turns = &order->turns;

	for (uint32 i = 0; i < turns->end; i++)
		if (turns->pending[i].state == RAFT_PENDING_AGREED && turns->pending[i].index > turns->visible + 1)
			order->members[i].waits = true;
}

void
raft_order_committed(RaftGroup *group, RaftIndex ready,
					 RaftTerm (*term_at) (void *log, RaftIndex index), void *log)
{
	RaftCommitOrder  *turns = lock(group);

	/* after a copy was installed, we know that more is committed than the node worker does */
	if (ready > turns->ready)
	{
		raft_commit_order_committed(turns, ready, term_at, log);
		note_waits(group->order);
		wake_sessions(group->order, true);
		if (group->order->told == RAFT_NEXT_APPLIER)
			group->order->told = RAFT_NEXT_NOBODY;	/* an entry may say what to do with the one it is stuck at */
	}
	unlock(group);
}

bool
raft_order_has_queued(RaftGroup *group)
{
	const RaftCommitOrder *turns = &group->order->turns;
	bool		found = false;

	LWLockAcquire(group->order_lock, LW_SHARED);
	for (uint32 i = 0; i < turns->end && !found; i++)
		found = turns->pending[i].state == RAFT_PENDING_QUEUED;
	LWLockRelease(group->order_lock);
	return found;
}

bool
raft_order_is_queued(RaftGroup *group, uint32 session)
{
	bool		is_given;

	LWLockAcquire(group->order_lock, LW_SHARED);
	is_given = session < group->order->turns.end && group->order->turns.pending[session].state == RAFT_PENDING_QUEUED;
	LWLockRelease(group->order_lock);
	return is_given;
}

void
raft_order_refuse_queued(RaftGroup *group)
{
	RaftCommitOrder  *turns = lock(group);

	for (uint32 i = turns->end; i-- > 0;)
		refuse(turns, i);
	wake_sessions(group->order, true);
	unlock(group);
}

void
raft_order_check_durable(RaftGroup *group)
{
	RaftUnflushedCommits *unflushed = &group->order->unflushed;
	RaftIndex	durable;

	/* without the lock, since this is called in each turn, and a commit just now is not flushed yet */
	if (unflushed->oldest.index == 0)
		return;
	LWLockAcquire(group->order_lock, LW_EXCLUSIVE);
	durable = raft_unflushed_take(unflushed);
	LWLockRelease(group->order_lock);
	raft_group_advance_durable(group, durable);
}

/* --- applier --- */

RaftTerm
raft_order_could_open(RaftGroup *group, RaftIndex index)
{
	const RaftCommitOrder *turns = &group->order->turns;
	RaftTerm	term;

	LWLockAcquire(group->order_lock, LW_SHARED);
	term = raft_fence_could_open(turns, index) ? turns->term : 0;
	LWLockRelease(group->order_lock);
	return term;
}

RaftShare
raft_order_applied(RaftGroup *group, RaftIndex index, uint64 next)
{
	RaftCommitOrder  *turns = lock(group);
	RaftOrder  *order = group->order;
	uint32		orphans = turns->orphans;
	RaftShare	share;

	/* raft.applied may contain the entry of a session that has committed, but has not said so yet */
	index = Min(index, raft_commit_order_applier_end(turns));
	if (index > turns->visible)
		raft_commit_order_applied(turns, index);
	if (turns->orphans < orphans)
		order->counters.orphans += orphans - turns->orphans;
	if (next != 0 && raft_fence_can_open(turns))
		raft_fence_open(turns, next);
	share = (RaftShare) {turns->visible, raft_commit_order_applier_end(turns)};
	unlock(group);
	return share;
}

bool
raft_order_begin_store(RaftGroup *group)
{
	bool		may_store = raft_commit_order_next(lock(group)) < 0;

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
		order->told = RAFT_NEXT_NOBODY; /* wake whoever has had to wait */
	order->storing = false;
	unlock(group);
}

void
raft_order_installed(RaftGroup *group, RaftIndex index)
{
	RaftCommitOrder  *turns = lock(group);

	if (index > turns->visible)
		raft_commit_order_installed(turns, index);
	wake_sessions(group->order, true);
	unlock(group);
}
