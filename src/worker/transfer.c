/*-------------------------------------------------------------------------
 *
 * transfer.c
 *	  Leadership transfers: requested by a session, planned by the core, or because this process ends.
 *
 * The core plans a transfer if a member has a higher priority, or if this node is no longer a voter.  Requested and
 * planned transfers drain the clients first (server/group/drain.c).  An unhealthy leader does not wait for that:
 * the core transfers the leadership by itself.
 *
 * The groups of a server move together.  The main group (server/instance/priority.c) chooses the server,
 * and each leader publishes its RaftReadiness to go there:
 *
 *		main group								each other group
 *		publishes its destination ------------>	waits until its peer there is ready
 *		drains once all may	<------------------	RAFT_MAY_DRAIN; drains while the main group does
 *		transfers once all may	<--------------	RAFT_MAY_TRANSFER; keeps its clients held
 *		learns of its new leader ------------->	transfers
 *
 * In a failover, the other groups let the main group elect its leader first, and then campaign on that
 * server.  But the logs decide who can win each election.  So a node that wins on the wrong server
 * is only an interim leader.  It transfers the leadership as soon as it can, and admits no clients until then,
 * because the transfer would end their new sessions.  If the transfer takes too long, it serves them after all.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "server/group/control.h"
#include "server/group/server_log.h"
#include "server/group/shared.h"
#include "server/instance/priority.h"
#include "server/net/inbox.h"
#include "utils/timestamp.h"
#include "worker/node.h"

/* How long an exiting leader waits at most for its last message to its successor to be sent. */
#define RESIGN_US	(200 * 1000)

/*
 * In a switchover, we block the drained clients for at most this long plus one heartbeat interval, while the
 * successor applies their last transactions.  Each further drain for the same transfer adds the same time again.
 */
#define HOLD_US		(300 * 1000)

/* For how many heartbeat intervals an interim leader (see above) waits for a known successor to get ready. */
#define INTERIM_HEARTBEATS	10

/* For how many heartbeat intervals a node lets the server that leads the main group campaign first. */
#define AWAIT_HEARTBEATS	10

/* For how many election timeouts the other groups wait for the main group to get a leader. */
#define FOLLOW_TIMEOUTS		2

/*
 * A transfer is urgent if the group belongs on another server (see is_urgent()).  Its drain then lasts at most the
 * election timeout divided by this number, even if raft_pg.drain_timeout is longer.
 */
#define URGENT_DRAINS_PER_TIMEOUT	4

/*
 * While the main group chooses the server that is to lead, a node that raft_successor_priority() has given a lower
 * priority computes it again at this interval.
 */
#define CHOOSING_INTERVAL_US	5000

/* --- following the main group --- */

/*
 * Returns the id of the peer to which this leader should transfer the leadership, so that it stays on the same
 * server as the main group's leader, or 0.  Stores in *permitted how far the main group lets that transfer proceed
 * now.
 *
 * We follow only soon after our election, or after the main group's leadership has left this server, and only once
 * in each of the main group's terms.  So even servers that disagree about the main group cannot pass a group back
 * and forth.
 */
static RaftNodeId
follow_main_group(RaftNode *node, RaftGroup *main_group, RaftReadiness *permitted)
{
	RaftGroupStatus status;
	RaftLeadership leadership;
	const RaftPeerStatus *peer;
	bool		is_draining = raft_drain_is_running(node->group);

	/* This runs in each iteration, so avoid copying the status while nothing moves. */
	raft_group_get_leadership(main_group, &leadership);
	if (leadership.is_leader && !main_group->has_destination && !is_draining)
	{
		node->follow_until = node->now + FOLLOW_TIMEOUTS * raft_election_timeout();
		return 0;
	}

	/* Read the role last: the main group steps down before it ends its drain. */
	*permitted = raft_drain_is_running(main_group) ? RAFT_MAY_DRAIN : RAFT_PEER_READY;
	raft_group_get_status(main_group, &status);
	raft_group_get_leadership(main_group, &leadership);
	if (leadership.is_leader ||
		(is_draining && leadership.leader != 0 && node->now < node->follow_until))
		node->follow_until = node->now + FOLLOW_TIMEOUTS * raft_election_timeout();

	if (leadership.is_leader)
		peer = raft_peer_on(&node->status, status.destination);
	else if (node->now >= node->follow_until || node->followed_term == raft_group_term(main_group))
		return 0;
	else if (leadership.leader == 0)
	{
		peer = is_draining ? raft_peer_on(&node->status, node->status.destination) : NULL;
		*permitted = RAFT_MAY_DRAIN;
	}
	else
	{
		peer = raft_peer_on(&node->status, raft_server_of(&status, leadership.leader));
		*permitted = RAFT_MAY_TRANSFER;
	}
	return peer == NULL ? 0 : peer->id;
}

/*
 * Returns true if this node should put off its election, so that the server which leads the main group can win it.
 *
 * A win on the wrong server would cost a transfer and a second election.  We wait only for a limited time, and not
 * at all if we have heard from a candidate whose log is older than ours.  Waiting never affects how we vote.
 */
bool
raft_node_awaits_main_group(RaftNode *node)
{
	RaftGroup  *main_group = raft_main_group(node->group);
	RaftTime	heartbeat = (RaftTime) raft_heartbeat_interval_ms * 1000;
	RaftTime	contact = node->published.leader_contact;
	RaftGroupStatus status;
	const RaftPeerStatus *peer;

	if (main_group == node->group || raft_group_role(main_group) == RAFT_LEADER ||
		!node->identified || node->n_members == 1)
		return false;
	if (node->timed_out_at <= contact)
		node->timed_out_at = node->now;
	if (node->now >= node->timed_out_at + Min(AWAIT_HEARTBEATS * heartbeat, raft_election_timeout()) ||
		node->asked_by_older_at > contact)
		return false;

	raft_group_get_status(main_group, &status);
	peer = raft_peer_on(&node->status, raft_server_of(&status, status.leader));
	if (peer != NULL && peer->id != node->published.leader && raft_peer_is_reached(node->peers, peer->id))
		return true;

	/*
	 * The main group may have no leader yet, or be about to lose it, since the processes of a
	 * server do not all end at once.  Or only our stream has broken, and our idle leader's next
	 * heartbeat is still to come.  So we campaign only if the main group's leader outlasts both.
	 */
	return raft_group_contact(main_group) <
		Max(node->timed_out_at, contact + raft_idle_heartbeat_interval()) + heartbeat;
}

/*
 * Lets an interim leader keep clients out for another INTERIM_HEARTBEATS while it waits for a successor, but not
 * beyond node->follow_until.
 */
static void
prolong_interim(RaftNode *node)
{
	node->interim_until = Min(raft_deadline_in(INTERIM_HEARTBEATS * raft_heartbeat_interval_ms),
							  node->follow_until);
}

/*
 * Decides whether a node that has just won an election begins as an interim leader.
 *
 * The main group's own leader may be on the wrong server too, unless the previous leader has chosen it, because it
 * learns the other members' priorities only from their answers.  A group that is being adopted has no interim
 * leader, since the application is already running on this server.
 */
void
raft_node_begin_interim(RaftNode *node)
{
	bool		moves_server = raft_replicates_server() || raft_shared->has_stopped_node;

	foreach_group(other)
		moves_server |= other != node->group && other->state != RAFT_GROUP_FREE;
	node->follow_until = node->now + FOLLOW_TIMEOUTS * raft_election_timeout();
	node->established_at = 0;
	if (node->n_members > 1 && !node->group->is_witness && !raft_group_is_adopting(node->group) &&
		(raft_main_group(node->group) != node->group ||
		 (moves_server && node->identified &&
		  node->invited_term + 1 != raft_group_term(node->group))))
		prolong_interim(node);
}

/*
 * Returns the priority that the core should have now.
 *
 * After the main group has lost its leader, and until an interim leader must have chosen the next one, its nodes
 * use raft_successor_priority(), which also considers the work that the server has left in its other groups.  Once
 * there is an interim leader, we poll for that short time, so that no applier has to wake the node workers of
 * other groups.
 */
uint32
raft_node_priority(RaftNode *node)
{
	bool		has_leader = node->published.leader != 0;
	uint32		priority = node->lasting_priority;

	if (has_leader && node->choosing_term != node->published.term)
	{
		node->choosing_term = node->published.term;
		node->choosing_until = raft_deadline_in(INTERIM_HEARTBEATS * raft_heartbeat_interval_ms);
	}
	if ((node->role == RAFT_LEADER ? node->interim_until != 0 :
		 !has_leader || node->now < node->choosing_until) &&
		raft_main_group(node->group) == node->group)
		priority = raft_successor_priority(node->group, priority);
	node->priority_at = has_leader && priority != node->lasting_priority ?
		node->now + CHOOSING_INTERVAL_US : 0;
	return priority;
}

/* --- requested or planned --- */

/*
 * Returns true if a transfer to the peer with this id (0 = none) is urgent: its priority says that the group
 * belongs on its server, and not on ours.
 */
static bool
is_urgent(RaftNode *node, RaftNodeId id)
{
	const RaftPeerStatus *peer = raft_group_find_peer(&node->status, id);

	return peer != NULL && peer->priority >= raft_urgent_priority(node->lasting_priority);
}

/*
 * Returns true if we must not block clients for a transfer to this peer yet, because it has not applied
 * node->transfer_goal.  Until the peer has tried to apply an entry, it does not know that the entry takes long,
 * fails, or leaves an index to build, and so it still reports that it is ready.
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
 * Returns how ready this peer's server is to lead our server's other groups too.  The result is at most
 * RAFT_PEER_READY.
 */
static RaftReadiness
takes_others(RaftNode *node, const RaftPeerStatus *peer)
{
	RaftReadiness readiness =
		raft_others_readiness(node->group, raft_server_of(&node->status, peer->id), true, NULL);

	return Min(readiness, RAFT_PEER_READY);
}

/*
 * Returns true if a is a better successor than b.  We keep an earlier choice although another peer
 * has applied more, because the other groups start over if the destination changes.
 */
static bool
is_better(RaftNode *node, const RaftPeerStatus *a, const RaftPeerStatus *b)
{
	int			others = (int) takes_others(node, a) - (int) takes_others(node, b);

	if (others != 0)
		return others > 0;
	if (a->health != b->health)
		return a->health < b->health;
	if (a->priority != b->priority)
		return a->priority > b->priority;
	if (node->status.destination == 0)
		return a->applied > b->applied;
	return raft_server_of(&node->status, a->id) == node->status.destination;
}

/*
 * Returns the member "wanted" if it is ready to take over.  For RAFT_ANY_SUCCESSOR, returns the
 * best ready member.  Returns 0 if there is none.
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
			(best == NULL || is_better(node, peer, best)))
			best = peer;
	}
	return best == NULL ? 0 : best->id;
}

/*
 * Returns the member to which the core plans to transfer the leadership, or 0.  If that transfer is urgent, we may
 * choose another member to which it would be urgent too, since the core does not know which server could also lead
 * our other groups.
 */
static RaftNodeId
find_planned(RaftNode *node)
{
	RaftNodeId	best = is_urgent(node, node->published.planned) ? find_successor(node, RAFT_ANY_SUCCESSOR) : 0;

	return is_urgent(node, best) ? best : node->published.planned;
}

/*
 * Marks a session's request for a transfer as finished, unless the session has withdrawn it.  The
 * session then checks which node leads.
 */
static void
answer_transfer_request(RaftNode *node, uint32 wanted)
{
	raft_transfer_end(node->group, wanted);
	node->state_changed = true;
}

/* Lets the clients continue, because the transfer is over or is no longer possible or wanted. */
static void
end_drain(RaftNode *node)
{
	node->state_changed |= raft_drain_is_running(node->group);
	if (raft_drain_is_running(node->group))
		raft_drain_end(node->group);
	node->drain_began = node->drain_at = node->hold_until = 0;
}

/* Tells the core to transfer the leadership to this peer. */
static void
begin_transfer(RaftNode *node, RaftNodeId peer)
{
	RaftGroup  *main_group = raft_main_group(node->group);

	node->followed_term = main_group == node->group ? 0 : raft_group_term(main_group);
	raft_node_step(node, &(RaftEvent) {.type = RAFT_EVENT_TRANSFER,.u.peer = peer});
}

/*
 * Returns true if this interim leader's priority may be low only because the other groups are just electing their
 * leaders on this server.  A node that campaigns has no quorum and may be missing entries, and after winning it
 * has to apply its first entry; both lower the server's priority.  Among many groups, one often needs a second
 * attempt, because a voter has heard the failed leader a moment longer.  So we allow one idle heartbeat interval
 * after the last campaign.
 */
static bool
awaits_own_elections(RaftNode *node)
{
	node->campaigned_at = Max(node->campaigned_at, node->established_at);
	foreach_group(other)
	{
		if (other->state == RAFT_GROUP_RUNNING && raft_group_role(other) == RAFT_PRECANDIDATE)
			node->campaigned_at = node->now;
	}
	return node->now < node->campaigned_at + raft_idle_heartbeat_interval() &&
		(node->priority < node->lasting_priority || raft_priority_is_avoided(node->priority));
}

/*
 * Returns true if the main group's interim leader should not yet settle for a server with this
 * priority, because the leadership would probably move again.
 *
 * A server with a higher raft_pg.priority may need a moment to catch up, or to hear from the other
 * groups' new leaders.  We wait for it only half as long as those leaders wait for us.  A peer that has not
 * answered may be the failed leader, so it gets just one heartbeat interval.
 */
static bool
awaits_better(RaftNode *node, uint64 priority)
{
	RaftTime	heartbeats = (node->now - node->established_at) / 1000 / raft_heartbeat_interval_ms;
	int			configured = raft_configured_priority(priority);
	bool		awaits = awaits_own_elections(node) || raft_priority > configured || raft_priority_is_avoided(priority);

	for (uint32 i = 0; i < node->published.n_peers; i++)
	{
		const RaftPeerStatus *peer = &node->published.peers[i];

		if (raft_member_may_lead(peer->flags) && raft_inbox_connected(node->group->inboxes, peer->id))
			awaits |= peer->match == 0 ? heartbeats == 0 :
				raft_configured_priority(peer->priority) > configured;
	}
	return awaits && heartbeats < INTERIM_HEARTBEATS / 2;
}

/*
 * Decides whether an interim leader transfers the leadership, goes on waiting, or admits clients after all.
 * "followed" is the result of follow_main_group().  The main group itself chooses by the members' priorities, once
 * a majority has answered.
 */
static void
continue_interim(RaftNode *node, RaftGroup *main_group, RaftNodeId followed)
{
	bool		is_main = main_group == node->group;
	bool		is_established = node->identified && node->published.may_configure;
	RaftNodeId	id = find_successor(node, is_main ? RAFT_ANY_SUCCESSOR : followed);
	const RaftPeerStatus *peer = raft_group_find_peer(&node->status, id);
	RaftLeadership leadership;

	raft_group_get_leadership(main_group, &leadership);
	if (leadership.leader == 0)
		prolong_interim(node);
	if (is_main && is_established && node->now < node->interim_until)
	{
		if (node->established_at == 0)
			node->established_at = node->now;

		/*
		 * The lowest bit of a priority marks a server that leads.  Set it in ours, because
		 * raft_group_priority() may not have seen our election yet.
		 */
		if (peer != NULL && peer->priority <= (node->priority | 1))
			peer = NULL;
		if (awaits_better(node, peer != NULL ? peer->priority : node->priority))
			return;
	}
	if (!leadership.is_leader && is_established && peer != NULL && node->now < node->interim_until)
		begin_transfer(node, peer->id);
	else if (leadership.is_leader || (is_main && is_established) || node->now >= node->interim_until)
	{
		node->interim_until = 0;
		node->state_changed = true;
		raft_group_set_role(node->group, RAFT_LEADER, node->id);
	}
}

/*
 * Begins or continues the drain for a transfer to this peer.  Returns true if we can transfer the leadership now.
 *
 * The successor may need long to apply a large transaction that commits during the drain.  As
 * leader it would take no writes during that time, and would give the leadership back.  So it must report that it
 * has applied everything and is still ready, once before the drain and once after it.  If the second report does
 * not come soon, the clients continue until it does, and are then drained again.  They wait longer each time, or a
 * batch job that commits in every drain would prevent the transfer.
 */
static bool
drain_clients(RaftNode *node, const RaftPeerStatus *peer)
{
	RaftTime	timeout = (RaftTime) raft_drain_timeout_ms * 1000;

	/*
	 * Keep an urgent drain short: while our groups have their leaders on different servers, some
	 * clients are refused, and others wait while they hold locks.
	 */
	if (node->group->is_leaving_urgently)
		timeout = Min(timeout, raft_election_timeout() / URGENT_DRAINS_PER_TIMEOUT);
	if (node->drain_began == 0)
		node->drain_began = node->now;
	node->drain_at = raft_drain_advance(node->group, node->drain_began, node->now, timeout);
	if (node->drain_at == node->now)
	{
		/*
		 * The drain has entered another phase.  That may let clients commit again, for another
		 * group's sake, so we must start our wait for the successor again.
		 */
		node->state_changed = true;
		node->hold_until = 0;
	}
	if (node->drain_at != 0)
		return false;
	if (node->hold_until == 0 && raft_max_replay_lag_ms != 0)
	{
		node->transfer_goal = raft_group_visible(node->group);
		node->hold_time += HOLD_US + (RaftTime) raft_heartbeat_interval_ms * 1000;
		node->hold_until = node->now + node->hold_time;
	}
	if (peer->applied >= node->transfer_goal && (peer->is_ready || !lags_by_drain(node, peer)))
		return true;
	node->drain_at = node->hold_until;
	return false;
}

/*
 * Advances the transfer to the peer with this id (0 = none) as far as this server's other groups permit, and
 * publishes for them how far it has come.
 */
static void
advance_transfer(RaftNode *node, RaftNodeId id, RaftReadiness permitted)
{
	const RaftPeerStatus *peer = raft_group_find_peer(&node->status, id);
	uint64		server = node->role != RAFT_LEADER || peer == NULL || is_behind(node, peer) ? 0 :
		raft_server_of(&node->status, id);
	RaftReadiness readiness = RAFT_MAY_DRAIN;

	node->group->is_leaving_urgently = server != 0 &&
		(node->group->is_leaving_urgently || raft_main_group(node->group)->is_leaving_urgently ||
		 is_urgent(node, node->published.planned));
	if (server == 0 || permitted < RAFT_MAY_DRAIN)
		end_drain(node);
	else if (drain_clients(node, peer))
		readiness = RAFT_MAY_TRANSFER;
	node->state_changed |= server != node->status.destination || readiness != node->status.readiness;
	node->status.destination = server;
	node->group->has_destination = server != 0;
	node->group->is_destination_unable = server != 0 && permitted == RAFT_PEER_UNABLE;
	node->status.readiness = readiness;
	if (Min(readiness, permitted) == RAFT_MAY_TRANSFER)
		begin_transfer(node, id);
}

/*
 * Publishes since when a pending transfer has been waiting for a peer to build its indexes.  From then on,
 * sessions may not create further indexes that are slow to build (session/write_checks.c), or the wait might never
 * end.
 */
static void
watch_builds(RaftNode *node, bool is_pending, RaftNodeId wanted)
{
	pg_atomic_uint64 *since = &node->group->awaits_builds_since;

	if (!is_pending && pg_atomic_read_u64(since) != 0)
		pg_atomic_write_u64(since, 0);
	if (!is_pending || pg_atomic_read_u64(since) != 0 || find_successor(node, wanted) != 0)
		return;
	for (int i = 0; i < node->status.n_peers; i++)
	{
		if (raft_peer_readiness(&node->status.peers[i]) == RAFT_PEER_CATCHING_UP)
			pg_atomic_write_u64(since, GetCurrentTimestamp());
	}
}

/*
 * Advances a requested or planned transfer of the leadership by one step.
 *
 * A successor that the user has named, or that is preferred for its priority, must be able to lead all of this
 * server's groups.  But if this node just has to give up the leadership, we do not wait for a group that cannot
 * move to the same server.
 */
void
raft_node_transfer_leadership(RaftNode *node)
{
	uint32		wanted = raft_transfer_wanted(node->group);
	RaftGroup  *main_group = raft_main_group(node->group);
	RaftReadiness permitted = RAFT_PEER_UNABLE;
	RaftNodeId	followed = node->role != RAFT_LEADER || main_group == node->group ? 0 :
		follow_main_group(node, main_group, &permitted);
	RaftNodeId	id;

	node->drain_at = 0;
	if ((wanted == 0 && followed == 0 && node->published.planned == 0) || node->interim_until != 0)
		node->transfer_goal = node->hold_time = 0;
	else if (wanted != 0 && node->role != RAFT_LEADER)
		answer_transfer_request(node, wanted);
	else if (node->transfer_goal == 0 && raft_max_replay_lag_ms != 0)
		node->transfer_goal = raft_group_visible(node->group);
	watch_builds(node, node->role == RAFT_LEADER && node->interim_until == 0 &&
				 (wanted != 0 || (followed != 0 && !main_group->is_destination_unable)),
				 followed != 0 ? followed : wanted);
	if (node->role == RAFT_LEADER && node->successor != 0)
		return;					/* a transfer is running: keep the drain in force until its outcome
								 * is known */

	if (node->interim_until != 0)
		continue_interim(node, main_group, followed);
	else if (!is_urgent(node, node->published.planned) && (id = find_successor(node, followed)) != 0)
		advance_transfer(node, id, permitted);
	else
	{
		if ((id = find_successor(node, wanted)) != 0 || (id = find_planned(node)) != 0)
			permitted = raft_others_readiness(node->group, raft_server_of(&node->status, id),
											  wanted != RAFT_ANY_SUCCESSOR && raft_node_is_voter(node),
											  NULL);
		advance_transfer(node, id, permitted);
	}
}

void
raft_node_note_successor(RaftNode *node, RaftNodeId successor)
{
	uint32		wanted = raft_transfer_wanted(node->group);

	if (successor != 0)
		ereport(LOG,
				(errmsg("Raft node \"%s\" transfers the leadership to node \"%s\": %s",
						node->name, raft_node_member_name(node, successor), node->transfer_reason),
				 raft_errevent(RAFT_SUBJECT_ROLE)));
	else
	{
		ereport(LOG,
				(errmsg("Raft node \"%s\" remains leader", node->name),
				 errdetail("Node \"%s\" did not take over within the election timeout.",
						   raft_node_member_name(node, node->successor))));
		if (wanted == RAFT_ANY_SUCCESSOR || wanted == node->successor)
			answer_transfer_request(node, wanted);
		end_drain(node);
		node->follow_until = 0;
	}
	node->successor = successor;
}

/* --- before the end --- */

/*
 * Transfers the leadership to another node, because this process is about to exit.
 *
 * When the server shuts down, all processes are signaled at the same time, including those that
 * receive messages of other nodes.  So we only wait until the message to the successor has been sent.
 */
void
raft_node_resign(RaftNode *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_RESIGN};
	RaftTime	deadline;

	if (node->role != RAFT_LEADER || node->published.n_peers == 0)
		return;

	/* Hold interrupts: SIGTERM has also set a query cancel, which must not abort the transfer. */
	HOLD_INTERRUPTS();
	node->now = raft_now();
	node->successor = 0;
	raft_node_step(node, &event);
	raft_peers_flush(node->peers);
	deadline = node->now + RESIGN_US;
	while (node->successor != 0 && !raft_peer_is_flushed(node->peers, node->successor) &&
		   raft_remaining_ms(deadline) != 0)
		(void) raft_peers_wait(node->peers, raft_remaining_ms(deadline),
							   raft_wait_event("RaftTransferLeadership"));
}
