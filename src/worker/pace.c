/*-------------------------------------------------------------------------
 *
 * pace.c
 *	  When work waits a little, so that more of it is done at once.
 *
 * A batch costs a write, a flush, messages and several wake-ups on each node, however few entries
 * it has.  So a leader leaves transactions in the queue
 *
 *	- while its last batch is not durable (worker.c),
 *	- while that is not committed, if the followers are near, and
 *	- while many others wait in the commit order (raft_commit_order_batch_is_due()).
 *
 * Followers are near if they have lately confirmed a batch about as soon as our own disk.  If they
 * take longer now, then they are busy, and more batches would make it worse.  To distant ones,
 * several batches are in flight at a time.
 *
 * A single client never waits for any of this, and safety does not depend on it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/order/shared.h"
#include "server/proposal/read.h"
#include "worker/node.h"

/* Longest delay by a lost majority, or by a stopped session that is next in the commit order. */
#define MAX_HOLD_US		50000

/* A commit this soon after our own flush shows that followers are near, for so many batches. */
#define NEAR_US			250
#define NEAR_BATCHES	16

/* --- the leader --- */

/* A transaction has got this index. */
void
raft_pace_placed(RaftNode *node, RaftIndex index)
{
	node->pace.uncommitted = index;
	node->pace.placed_at = node->now;
	node->pace.durable_at = 0;
}

/* Follows the newest transaction until it is committed. */
static void
observe_batch(RaftNode *node)
{
	RaftPace   *pace = &node->pace;

	if (node->role != RAFT_LEADER)
		pace->uncommitted = 0;
	if (pace->uncommitted == 0 || raft_node_is_flushing(node))
		return;
	if (pace->durable_at == 0)
		pace->durable_at = node->now;
	if (node->commit < pace->uncommitted)
		return;
	pace->near_for = node->now <= pace->durable_at + NEAR_US ? NEAR_BATCHES :
		Max(pace->near_for - 1, 0);
	pace->uncommitted = 0;
}

static bool
awaits_quorum(const RaftNode *node)
{
	return node->pace.uncommitted != 0 && node->pace.near_for > 0 &&
		node->now < node->pace.placed_at + MAX_HOLD_US;
}

/*
 * Must proposals stay in the queue?  Call this before looking there.  If we will be woken anyway
 * before we take any, sessions learn that they need not wake us.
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
	return in_flight || pace->hold_until > node->now;
}

/* --- followers --- */

/*
 * Returns when committed entries are released to take effect; PG_UINT64_MAX if there are none.  A
 * transaction of the applier costs more than the few rows of an entry.  So a busy follower collects
 * entries, unless a client of its own waits for one.
 */
RaftTime
raft_pace_release_at(RaftNode *node)
{
	RaftIndex	awaited = Max(node->pace.last_own, raft_reads_index(node->group));

	if (node->pace.released >= node->ready || node->group->is_witness)
		return PG_UINT64_MAX;
	if (node->role == RAFT_LEADER || node->state_changed || node->pace.released < awaited)
		return node->now;
	return node->pace.released_at + raft_batch_delay();
}

/* --- both --- */

/* Returns when the next of these delays is over; PG_UINT64_MAX = there is none. */
RaftTime
raft_pace_deadline(RaftNode *node)
{
	RaftTime	deadline = raft_pace_release_at(node);

	if (awaits_quorum(node))
		deadline = Min(deadline, node->pace.placed_at + MAX_HOLD_US);
	/* a session may begin to defer the batch without waking us */
	if (node->role == RAFT_LEADER && node->visible < node->ready)
		deadline = Min(deadline, node->now + MAX_HOLD_US);
	return deadline;
}
