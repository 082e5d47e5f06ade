/*-------------------------------------------------------------------------
 *
 * pace.c
 *	  Delays proposals and the applier a little, so that they work in larger batches.
 *
 * A batch costs a write, a flush, messages and several wake-ups on each node, however few entries
 * it has.  So a leader leaves transactions in the queue
 *
 *	- while its last batch is not durable (worker.c),
 *	- while that batch is not committed, if the followers are near,
 *	- while many sessions wait in the commit order (raft_commit_order_batch_is_due()), and
 *	- if the disk is slow, until the clients that have just got their answers are back.
 *
 * Followers are near if they have lately confirmed a batch about as soon as our own disk.  If they
 * take longer now, then they are busy, and more batches would make it worse.  To distant followers, several
 * batches are in flight at a time.
 *
 * A transaction that just misses a flush waits for the whole of it.  Busy clients would do so each
 * time, since they need a moment to send their next transaction.  So we give them three quarters of a flush's
 * duration, rounded up to milliseconds.
 *
 * A single client never waits for any of this, and safety does not depend on it.
 *
 * On a server with many groups, the idle ones also send their heartbeats less often.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/order/order_shmem.h"
#include "server/instance/priority.h"
#include "server/proposal/read.h"
#include "worker/node.h"

/*
 * Upper limit of each delay that the leader imposes on a batch of proposals.  It is reached if the
 * majority is lost, or if the session that is next in the commit order has been stopped.
 */
#define MAX_HOLD_US		50000

/*
 * If a batch of proposals is committed within NEAR_US after our own flush, we treat the followers as fast ("near")
 * for the next NEAR_BATCHES batches.  Each of those batches then waits until its predecessor is committed.
 */
#define NEAR_US			250
#define NEAR_BATCHES	16

/*
 * The leader delays a batch for the next transactions of clients that have just committed only if a
 * flush takes at least this long.  With a faster disk the wait, which is rounded up to
 * milliseconds, would cost more than missing a flush.
 */
#define SLOW_FLUSH_US	1500

/* --- the leader --- */

/* Records that the leader has appended a transaction at this index. */
void
raft_pace_placed(RaftNode *node, RaftIndex index)
{
	node->pace.uncommitted = index;
	node->pace.placed_at = node->now;
	node->pace.durable_at = 0;
	node->pace.n_expected = 0;
}

/*
 * Records that the newest batch has become durable, and updates the estimated duration of a flush.
 * The estimate falls at once but rises only slowly, because a single long flush or a busy processor
 * does not mean that the disk is slow.
 */
static void
observe_flush(RaftPace *pace, RaftTime now)
{
	pace->durable_at = now;
	pace->flush_us = Min(now - pace->placed_at, pace->flush_us + pace->flush_us / 16 + 1);
}

/*
 * Checks whether the newest transaction has become durable or committed, and concludes from the
 * time between the two whether the followers acknowledge about as fast as our own disk flushes
 * (pace->near_for).
 */
static void
observe_batch(RaftNode *node)
{
	RaftPace   *pace = &node->pace;

	if (node->role != RAFT_LEADER)
		pace->uncommitted = 0;
	if (pace->uncommitted == 0 || raft_node_is_flushing(node))
		return;
	if (pace->durable_at == 0)
		observe_flush(pace, node->now);
	if (node->commit < pace->uncommitted)
		return;
	pace->near_for = node->now <= pace->durable_at + NEAR_US ? NEAR_BATCHES :
		Max(pace->near_for - 1, 0);
	pace->uncommitted = 0;
}

/*
 * Returns true if the next batch of proposals should wait because the last one is not committed
 * yet.  That applies only if the followers have lately acknowledged about as fast as our own disk
 * flushes, and for at most MAX_HOLD_US.
 */
static bool
awaits_quorum(const RaftNode *node)
{
	return node->pace.uncommitted != 0 && node->pace.near_for > 0 &&
		node->now < node->pace.placed_at + MAX_HOLD_US;
}

/*
 * Returns the time until which the next batch waits for the next transactions of clients that have
 * just committed; 0 if it does not wait.
 */
static RaftTime
awaits_clients_until(const RaftNode *node)
{
	const RaftPace *pace = &node->pace;
	RaftTime	until = pace->released_at + Min(pace->flush_us * 3 / 4, MAX_HOLD_US);

	return pace->flush_us >= SLOW_FLUSH_US && pace->n_expected > 1 && node->now < until &&
		raft_order_count_queued(node->group) < pace->n_expected ? until : 0;
}

/*
 * Returns true if proposals should stay in the queue for now.  Call this before looking at the
 * queue: it also tells the sessions whether they must wake the node worker, which they need not do
 * while a flush or an acknowledgement is going to wake it anyway.
 */
bool
raft_pace_defers_batch(RaftNode *node)
{
	RaftPace   *pace = &node->pace;
	bool		in_flight;

	observe_batch(node);
	in_flight = awaits_quorum(node) || (node->role == RAFT_LEADER && raft_node_is_flushing(node));
	if (!raft_order_defers_batch(node->group, in_flight))
		pace->hold_until = 0;
	else if (pace->hold_until == 0)
		pace->hold_until = node->now + MAX_HOLD_US;
	return in_flight || pace->hold_until > node->now || awaits_clients_until(node) != 0;
}

/* --- followers --- */

/*
 * Returns when to wake the processes that make committed entries take effect; PG_UINT64_MAX if
 * there are no new entries.
 *
 * Starting and committing a transaction costs the applier more than the few rows of an entry.  So a
 * busy follower collects entries for raft_batch_delay(), unless a session here or on the leader
 * waits for one of them.
 */
RaftTime
raft_pace_release_at(RaftNode *node)
{
	RaftIndex	awaited = Max(node->pace.last_own, raft_reads_index(node->group));

	if (node->pace.released >= node->ready || node->group->is_witness)
		return PG_UINT64_MAX;
	if (node->role == RAFT_LEADER || node->state_changed ||
		node->pace.released < Max(awaited, node->published.awaited))
		return node->now;
	return node->pace.released_at + raft_batch_delay();
}

/* --- both --- */

/*
 * Records that the applier and the committing sessions have been woken for all entries up to node->ready.
 * n_sessions sessions are now committing or have a queued transaction; we expect as many in the next batch.
 */
void
raft_pace_released(RaftNode *node, uint32 n_sessions)
{
	node->pace.released = node->ready;
	node->pace.released_at = node->now;
	node->pace.n_expected = n_sessions;
}

/*
 * Returns when the node worker must wake up to end a delay of proposals or of the applier's
 * wake-up; PG_UINT64_MAX if nothing is delayed.
 */
RaftTime
raft_pace_deadline(RaftNode *node)
{
	RaftTime	deadline = raft_pace_release_at(node);
	RaftTime	clients_until = awaits_clients_until(node);

	if (clients_until != 0)
		deadline = Min(deadline, clients_until);
	if (awaits_quorum(node))
		deadline = Min(deadline, node->pace.placed_at + MAX_HOLD_US);

	/*
	 * While sessions are committing, one of them can start a delay of the next batch without
	 * waking us, so do not sleep longer than such a delay may last.
	 */
	if (node->role == RAFT_LEADER && node->visible < node->ready)
		deadline = Min(deadline, node->now + MAX_HOLD_US);
	return deadline;
}

/* --- heartbeats --- */

/*
 * Returns the heartbeat interval that the core should use now, which is longer in an idle group.
 *
 * Only a leader's interval changes, so followers time out as early as ever.  The length of a lease does not depend
 * on it either.  The main group keeps the configured interval, because its messages carry the priorities by which
 * we choose the server that leads all groups.  So does a leader that has not heard from a majority for half an
 * election timeout.
 */
RaftTime
raft_node_heartbeat_interval(RaftNode *node)
{
	bool		is_idle = node->role == RAFT_LEADER && node->now >= node->active_at + raft_election_timeout() &&
		node->commit == node->status.last && node->transfer_goal == 0 && node->drain_began == 0 &&
		node->successor == 0 && node->now < node->published.quorum_contact + raft_election_timeout() / 2 &&
		raft_main_group(node->group) != node->group;

	return is_idle ? raft_idle_heartbeat_interval() : (RaftTime) raft_heartbeat_interval_ms * 1000;
}
