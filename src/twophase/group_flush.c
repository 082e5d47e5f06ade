/*-------------------------------------------------------------------------
 *
 * group_flush.c
 *	  Lets the statements of two-phase commit share one WAL flush with the leader's next batch.
 *
 * Such a statement needs two flushes on the leader: one for its entry, and after that one for
 * PostgreSQL's own record.  Left alone, the first session of a commit group flushes only its own
 * record, the others need a second flush, and the next batch a third.
 *
 * So if the disk is slow, the flusher does what commit_delay does in XLogFlush(): it holds
 * WALWriteLock for a moment before each flush.  But instead of a fixed time, it waits until
 *
 *	- the clients that the last flush has served have their next entries in a batch, and
 *	- the sessions whose entries were in the last flush are waiting for this one.
 *
 * The clients thus form two halves that take turns.  If they mostly come too late, as when they
 * pause or the followers are distant, the flusher leaves them alone for a while.
 *
 * Safety does not depend on any of this.  Whoever holds another LWLock may need WALWriteLock to
 * evict a buffer, so we read the commit order without its lock, and every wait has a deadline.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "access/xlog.h"
#include "replication/order/order_shmem.h"
#include "server/group/status.h"
#include "util/injection_point.h"
#include "util/pg_private.h"

/* With fewer pending statements than this, no flush is delayed. */
#define MIN_STATEMENTS		3

/* We wait two flushes' time for clients, and three in all.  A flush counts as at most this. */
#define MAX_FLUSH_US		10000

/* PostgreSQL has no event for a process that begins to wait for an LWLock, so we have to poll. */
#define POLL_US				30

/*
 * If the delays that reach a deadline outnumber the others by MAX_LATE, then so many flushes are
 * not delayed.
 */
#define MAX_LATE			8
#define PAUSE_FLUSHES		200

/* The pending statements of two-phase commit. */
typedef struct Statements
{
	uint32		n_pending;
	uint32		n_flushing;		/* those that wait for WALWriteLock */
	uint32		n_expected;		/* those that will soon do so, or are just finishing */
	RaftIndex	last;			/* the highest index of their entries */
} Statements;

/* Will the next flush be delayed?  If so, "served" is from the start of the last one. */
static bool is_active = false;
static Statements served;

static int	n_late = 0;
static int	n_paused = 0;		/* flushes until the end of a pause */

/* Returns true if this session has written its record, and waits for the flush. */
static bool
is_flushing(RaftGroup *group, uint32 session)
{
	const PGPROC *proc = raft_order_peek_process(group, session);

	return proc != NULL && raft_waits_for_lwlock(proc, WALWriteLock);
}

/*
 * Counts the pending statements.  None is expected behind a commit group that itself needs the
 * flush, be it for a session or for the applier's ROLLBACK PREPARED.
 */
static Statements
count_statements(RaftGroup *group)
{
	const RaftCommitOrder *order = raft_order_peek(group);
	RaftIndex	limit = served.last;
	Statements	found = {0};

	for (uint32 i = 0; i < order->end; i++)
	{
		const RaftPendingCommit *pending = &order->pending[i];

		if (pending->is_sharing && is_flushing(group, i))
			limit = Min(limit, pending->index - pending->rank);
		else if (pending->kind == RAFT_PENDING_DECISION && pending->state == RAFT_PENDING_AGREED)
			limit = Min(limit, pending->index - pending->rank - 1);
	}
	for (uint32 i = 0; i < order->end; i++)
	{
		const RaftPendingCommit *pending = &order->pending[i];

		if (pending->kind == RAFT_PENDING_COMMIT || pending->orphan)
			continue;
		found.n_pending++;
		found.last = Max(found.last, pending->index);
		if (is_flushing(group, i))
			found.n_flushing++;
		else if (pending->index != 0 && pending->index - pending->rank <= limit)
			found.n_expected++;
	}
	return found;
}

/* Returns true if the node worker has written something that is not flushed yet. */
static bool
has_batch(RaftGroup *group)
{
	return raft_group_flush_wanted(group) > GetFlushRecPtr(NULL);
}

/*
 * Waits for the next batch, if "n_clients" are due or any is queued.  Returns false at the
 * deadline.
 */
static bool
await_batch(RaftGroup *group, uint32 n_clients, RaftTime deadline)
{
	while (!has_batch(group) && n_clients + raft_order_peek(group)->queued > 0)
	{
		if (raft_now() >= deadline)
			return false;
		raft_wait_latch(raft_remaining_ms(deadline), raft_wait_event("RaftGroupFlush"));
	}
	return true;
}

/* Waits until no more sessions are expected.  Returns false at the deadline. */
static bool
await_sessions(RaftGroup *group, RaftTime deadline)
{
	uint32		n;

	while ((n = count_statements(group).n_expected) > 0 && raft_now() < deadline)
		pg_usleep(Min(n, 8) * POLL_US);
	return n == 0;
}

/* Keeps all processes from flushing until the next flush is worthwhile, and sets "served". */
static void
delay_flush(RaftGroup *group, RaftTime flush_us)
{
	RaftTime	start = raft_now();
	bool		is_in_time;

	LWLockAcquire(WALWriteLock, LW_EXCLUSIVE);
	is_in_time = await_batch(group, served.n_flushing, start + 2 * flush_us);
	if (!is_in_time)
	{
		raft_order_set_batch_size(group, 1);
		(void) await_batch(group, 0, start + 3 * flush_us);
	}
	is_in_time &= await_sessions(group, start + 3 * flush_us);
	served = count_statements(group);
	LWLockRelease(WALWriteLock);
	if (served.n_flushing > 1)
		raft_injection_point("flush_shared");

	n_late = Max(n_late + (is_in_time ? -1 : 1), 0);
	if (n_late >= MAX_LATE)
	{
		n_late = 0;
		n_paused = PAUSE_FLUSHES;
	}
}

XLogRecPtr
raft_group_flush_delay(RaftGroup *group)
{
	RaftTime	flush_us = Min(raft_order_slow_flush(group), MAX_FLUSH_US);
	uint32		size;

	if (n_paused > 0)
		n_paused--;
	else if (is_active)
		delay_flush(group, flush_us);
	else if (flush_us > 0 && max_prepared_xacts > 0)
		served = count_statements(group);
	is_active = n_paused == 0 && flush_us > 0 && served.n_pending >= MIN_STATEMENTS &&
		(served.n_flushing > 0 || has_batch(group));

	/* One half must not absorb the other, or the disk and the processors would take turns. */
	size = Min(served.n_flushing + raft_order_peek(group)->queued, (served.n_pending + 1) / 2);
	raft_order_set_batch_size(group, is_active ? Max(size, 1) : 0);

	/* GetXLogInsertRecPtr() can point behind a page header, up to where nobody can flush. */
	return is_active ? GetLastImportantRecPtr() + 1 : InvalidXLogRecPtr;
}
