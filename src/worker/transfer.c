/*-------------------------------------------------------------------------
 *
 * transfer.c
 *	  Leadership transfers: requested by a session, planned by the core, or because this process ends.
 *
 * The core plans one if a member has a higher priority, or if this node has lost its vote.
 * Requested and planned ones drain the clients first (server/group/drain.c).  An unhealthy leader
 * does not wait for that: the core hands over by itself.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "server/group/control.h"
#include "worker/node.h"

/* How long an exiting leader waits at most for its last message to its successor to be sent. */
#define RESIGN_US	(200 * 1000)

/*
 * How long drained clients wait at most, besides one heartbeat interval, for the successor to apply
 * their last transactions.  It grows by as much with each further drain for the same transfer.
 */
#define HOLD_US		(300 * 1000)

/* --- requested or planned --- */

/*
 * Returns true if clients must not be held for this peer, because it has not applied
 * node->transfer_goal.  Until it has tried, it does not know that an entry takes long, fails, or
 * leaves an index to build, and so it still seems ready.
 */
static bool
is_behind(RaftNode *node, const RaftPeerStatus *peer)
{
	return peer->applied < node->transfer_goal && node->now >= node->hold_until;
}

/* Returns true if this peer lags only because of the transactions that the drain has waited for. */
static bool
lags_by_drain(RaftNode *node, const RaftPeerStatus *peer)
{
	return node->now < node->hold_until && peer->health == RAFT_LAGGING &&
		raft_member_may_lead(peer->flags);
}

/*
 * Returns the member "wanted" if it is ready to take over.  For RAFT_ANY_SUCCESSOR, returns the
 * best ready member by health, priority and applied index.  Returns 0 if there is none.
 */
static RaftNodeId
find_successor(RaftNode *node, uint32 wanted)
{
	const RaftStatus *status = &node->published;
	const RaftPeerStatus *best = NULL;

	for (uint32 i = 0; i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];

		if ((wanted == RAFT_ANY_SUCCESSOR || wanted == peer->id) &&
			(peer->is_ready || lags_by_drain(node, peer)) && !is_behind(node, peer) &&
			(best == NULL || (peer->health != best->health ? peer->health < best->health :
							  peer->priority != best->priority ? peer->priority > best->priority :
							  peer->applied > best->applied)))
			best = peer;
	}
	return best == NULL ? 0 : best->id;
}

/*
 * Marks a session's request for a transfer as finished, unless the session has withdrawn it.  The
 * session then checks which node leads.
 */
static void
answer(RaftNode *node, uint32 wanted)
{
	raft_transfer_end(node->group, wanted);
	node->state_changed = true;
}

/* Lets the clients continue, because the transfer is over or is no longer possible or wanted. */
static void
end_drain(RaftNode *node)
{
	if (raft_drain_is_running(node->group))
		raft_drain_end(node->group);
	node->drain_began = node->drain_at = node->hold_until = 0;
}

/*
 * Advances a requested or planned leadership transfer: chooses the successor, drains the clients,
 * and then tells the core to hand over.
 *
 * The successor may need long to apply a large transaction that commits during the drain.  As
 * leader it would take no writes meanwhile, and hand the leadership back.  So it must report that
 * it has applied everything and is still ready, once before the drain and once after it.  If the
 * second report does not come soon, the clients continue until it does, and are then drained again.
 * They wait longer each time, or a batch job that commits in every drain would prevent the transfer.
 */
void
raft_node_hand_over(RaftNode *node)
{
	uint32		wanted = raft_transfer_wanted(node->group);
	RaftEvent	event = {.type = RAFT_EVENT_TRANSFER};
	const RaftPeerStatus *peer;

	node->drain_at = 0;
	if (wanted == 0 && node->published.planned == 0)
		node->transfer_goal = node->hold_time = 0;
	else if (wanted != 0 && node->role != RAFT_LEADER)
		answer(node, wanted);
	else if (node->transfer_goal == 0 && raft_max_replay_lag_ms != 0)
		node->transfer_goal = raft_group_visible(node->group);
	if (node->role == RAFT_LEADER && node->successor != 0)
		return;					/* a transfer is running: keep the drain in force until its outcome
								 * is known */

	if (wanted == 0 || (event.u.peer = find_successor(node, wanted)) == 0)
		event.u.peer = node->published.planned;
	if (node->drain_began == 0)
		node->drain_began = node->now;
	peer = raft_group_find_peer(&node->status, event.u.peer);
	if (node->role != RAFT_LEADER || peer == NULL || is_behind(node, peer))
		end_drain(node);
	else if ((node->drain_at = raft_drain_advance(node->group, node->drain_began, node->now)) == 0)
	{
		if (node->hold_until == 0 && raft_max_replay_lag_ms != 0)
		{
			node->transfer_goal = raft_group_visible(node->group);
			node->hold_time += HOLD_US + (RaftTime) raft_heartbeat_interval_ms * 1000;
			node->hold_until = node->now + node->hold_time;
		}
		if (peer->applied >= node->transfer_goal && (peer->is_ready || !lags_by_drain(node, peer)))
			raft_node_step(node, &event);
		else
			node->drain_at = node->hold_until;
	}
}

void
raft_node_note_successor(RaftNode *node, RaftNodeId successor)
{
	uint32		wanted = raft_transfer_wanted(node->group);

	if (successor != 0)
		ereport(LOG,
				(errmsg("Raft node \"%s\" hands leadership over to node \"%s\"",
						node->name, raft_node_member_name(node, successor))));
	else
	{
		ereport(LOG,
				(errmsg("Raft node \"%s\" remains leader", node->name),
				 errdetail("Node \"%s\" did not take over within the election timeout.",
						   raft_node_member_name(node, node->successor))));
		if (wanted == RAFT_ANY_SUCCESSOR || wanted == node->successor)
			answer(node, wanted);
		end_drain(node);
	}
	node->successor = successor;
}

/* --- before the end --- */

/*
 * Hands the leadership over to another node, because this process is about to exit.
 *
 * When the server shuts down, all processes are signaled at the same time, including those that
 * receive messages of other nodes. So we only wait until the message to the successor has been
 * sent.
 */
void
raft_node_resign(RaftNode *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_RESIGN};
	RaftTime	deadline;

	if (node->role != RAFT_LEADER || node->published.n_peers == 0)
		return;

	/* Hold interrupts: SIGTERM has also set a query cancel, which must not abort the handover. */
	HOLD_INTERRUPTS();
	node->now = raft_now();
	node->successor = 0;
	raft_node_step(node, &event);
	raft_peers_flush(node->peers);
	deadline = node->now + RESIGN_US;
	while (node->successor != 0 && !raft_peer_is_flushed(node->peers, node->successor) &&
		   raft_remaining_ms(deadline) != 0)
		(void) raft_peers_wait(node->peers, raft_remaining_ms(deadline),
							   raft_wait_event("RaftHandOver"));
}
