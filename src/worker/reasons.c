/*-------------------------------------------------------------------------
 *
 * reasons.c
 *	  Why this node's role changes, for its history (server/group/history.h).
 *
 * The core only says what it does.  The reason follows from the event that it has reacted to, and
 * from its status at the end of the last iteration.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/group/control.h"
#include "server/group/history.h"
#include "server/group/shared.h"
#include "worker/node.h"

static const RaftMessage *
message_of(const RaftEvent *event)
{
	return event->type == RAFT_EVENT_RECEIVE ? event->u.receive.message : NULL;
}

static unsigned long long
milliseconds_since(const RaftNode *node, RaftTime time)
{
	return (node->now - Min(time, node->now)) / 1000;
}

bool
raft_node_is_voter(const RaftNode *node)
{
	const RaftConfig *config = node->published.config;

	for (uint32 i = 0; i < config->n_members; i++)
	{
		if (config->members[i].id == node->id)
			return (config->members[i].flags & RAFT_MEMBER_VOTES) != 0;
	}
	return false;
}

/*
 * Returns why this node tries to become leader.  Call this when the pre-vote begins; the election
 * follows only if the pre-vote is won.
 */
static char *
campaign_reason(RaftNode *node, const RaftEvent *event, RaftRole from)
{
	const RaftMessage *message = message_of(event);
	RaftNodeId	leader = node->published.leader;

	if (message != NULL && message->type == RAFT_MSG_TRANSFER)
		return psprintf(message->transfer.resigned ? "leader \"%s\" is stopping" :
						"leader \"%s\" hands over", raft_node_member_name(node, message->from));
	if (from == RAFT_CANDIDATE)
		return "the last election had no winner";
	if (leader == 0 || leader == node->id)
		return "no leader is known";
	return psprintf(raft_peer_is_reached(node->peers, leader) ?
					"leader \"%s\" was silent for %llu ms" :
					"leader \"%s\" was silent for %llu ms, and is unreachable",
					raft_node_member_name(node, leader),
					milliseconds_since(node, node->published.leader_contact));
}

/* Returns why this leader steps down. */
static char *
step_down_reason(RaftNode *node, const RaftEvent *event, RaftTerm term)
{
	const RaftMessage *message = message_of(event);
	const RaftStatus *status = &node->published;

	if (event->type == RAFT_EVENT_RESIGN)
		return "this node is stopping";
	if (message != NULL && term > status->term)
		return psprintf("node \"%s\" is in a newer term",
						raft_node_member_name(node, message->from));
	if (!raft_node_is_voter(node))
		return "this node is no longer a voter";
	if (node->now >= status->quorum_contact + raft_election_timeout())
		return psprintf("no majority has answered for %llu ms",
						milliseconds_since(node, status->quorum_contact));
	return RAFT_SLOW_LOG;
}

bool
raft_node_steps_down_for_its_log(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	return action->u.role.from == RAFT_LEADER && action->u.role.to != RAFT_LEADER &&
		strcmp(step_down_reason(node, event, action->u.role.term), RAFT_SLOW_LOG) == 0;
}

void
raft_node_explain_role(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	RaftRole	from = action->u.role.from;
	RaftRole	to = action->u.role.to;
	RaftNodeId	leader = to == RAFT_LEADER ? node->id : action->u.role.leader;
	RaftTerm	term = action->u.role.term;

	if (from == RAFT_LEADER && to != from)
		raft_history_add(node->group, RAFT_HISTORY_STEP_DOWN, node->name,
						 step_down_reason(node, event, term));
	else if (to != RAFT_FOLLOWER && to != RAFT_LEADER && from != RAFT_PRECANDIDATE)
		strlcpy(node->campaign_reason, campaign_reason(node, event, from),
				sizeof(node->campaign_reason));
	if (to == RAFT_CANDIDATE)
		raft_history_add(node->group, RAFT_HISTORY_ELECTION, node->name, node->campaign_reason);
	if (leader != 0 && term > node->last_led_term)
	{
		raft_history_add(node->group, RAFT_HISTORY_NEW_LEADER, raft_node_member_name(node, leader),
						 to == RAFT_LEADER ? node->campaign_reason : NULL);
		node->last_led_term = term;
	}
}

/*
 * Returns a text for pg_stat_raft_history that says why this node hands its leadership over to
 * "successor".
 */
static const char *
transfer_reason(RaftNode *node, const RaftEvent *event, RaftNodeId successor)
{
	const RaftPeerStatus *peer = raft_group_find_peer(&node->status, successor);

	if (event->type == RAFT_EVENT_TRANSFER && event->u.peer != node->published.planned)
		return raft_transfer_wanted(node->group) != 0 ? "raft_transfer_leadership() was called" :
			"one server is to lead all groups";
	if (event->type == RAFT_EVENT_RESIGN)
		return "this node is stopping";
	if (!raft_node_is_voter(node))
		return "this node is no longer a voter";
	if (node->group->is_witness)
		return "this node is a witness";
	if (node->stuck_since != 0)
		return "this node is stuck";
	if (node->availability.told_core)
		return node->status.unavailable;
	if (node->published.health >= RAFT_LAGGING)
		return "this node is lagging";
	if (raft_shared->summary.n_unserved > 0)
		return "this server cannot serve a logical slot";
	return peer != NULL && raft_configured_priority(peer->priority) <= raft_priority ?
		"one server is to lead all groups" : "the other node has a higher priority";
}

void
raft_node_explain_transfer(RaftNode *node, const RaftEvent *event, RaftNodeId successor)
{
	if (successor != 0)
		raft_history_add(node->group, RAFT_HISTORY_TRANSFER, raft_node_member_name(node, successor),
						 transfer_reason(node, event, successor));
	else
		raft_history_add(node->group, RAFT_HISTORY_TRANSFER_FAILED,
						 raft_node_member_name(node, node->successor),
						 "it did not take over within the election timeout");
}
