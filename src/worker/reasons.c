/*-------------------------------------------------------------------------
 *
 * reasons.c
 *	  Why this node's role changes, for the server log, pg_stat_raft_history and raft_history.
 *
 * The core only says what it does.  The reason follows from the event that it has reacted to, and
 * from its status at the end of the last iteration.  A leader that transfers its leadership sends the
 * reason to its successor.  Each new leader writes the reason into the first entry of its term, from
 * which all nodes store it (server/tables/leaders.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/group/control.h"
#include "server/group/history.h"
#include "server/group/server_log.h"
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

/* Returns the reason that the leader has given in this RAFT_MSG_TRANSFER. */
static char *
received_reason(RaftNode *node, const RaftMessage *message)
{
	if (message->n_entries > 0)
		return pnstrdup((const char *) message->entries[0].data, message->entries[0].size);
	return psprintf(message->transfer.resigned ? "leader \"%s\" is stopping" : "leader \"%s\" transfers the leadership",
					raft_node_member_name(node, message->from));
}

/* Returns a text that says why this follower has lost its leader, unless the leader has asked it to take over. */
static char *
lost_leader_reason(RaftNode *node)
{
	RaftNodeId	leader = node->published.leader;

	if (leader == 0 || leader == node->id)
		return "no leader is known";
	return psprintf(raft_peer_is_reached(node->peers, leader) ?
					"leader \"%s\" was silent for %llu ms" :
					"leader \"%s\" was silent for %llu ms, and is unreachable",
					raft_node_member_name(node, leader),
					milliseconds_since(node, node->published.leader_contact));
}

/* Returns why this leader steps down, or NULL if it has no other reason than its slow log. */
static char *
other_step_down_reason(RaftNode *node, const RaftEvent *event, RaftTerm term)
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
	return NULL;
}

/* Returns why this leader steps down. */
static const char *
step_down_reason(RaftNode *node, const RaftEvent *event, RaftTerm term)
{
	const char *reason = other_step_down_reason(node, event, term);

	return reason != NULL ? reason : RAFT_SLOW_LOG;
}

bool
raft_node_steps_down_for_its_log(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	return action->u.role.from == RAFT_LEADER && action->u.role.to != RAFT_LEADER &&
		other_step_down_reason(node, event, action->u.role.term) == NULL;
}

/*
 * Maintains node->election_reason at a change of role.  The reason for which a leader was lost stays
 * until we follow another one, since it also explains all further attempts to elect a successor.
 */
static void
update_election_reason(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	const RaftMessage *message = message_of(event);
	const char *reason;

	if (action->u.role.to == RAFT_LEADER)
		return;
	if (action->u.role.leader != 0 && action->u.role.to == RAFT_FOLLOWER)
		reason = "";
	else if (message != NULL && message->type == RAFT_MSG_TRANSFER)
		reason = received_reason(node, message);
	else if (action->u.role.from == RAFT_LEADER)
		reason = psprintf("leader \"%s\" has stepped down: %s", node->name,
						  step_down_reason(node, event, action->u.role.term));
	else if (node->election_reason[0] == '\0')
		reason = lost_leader_reason(node);
	else
		return;
	raft_copy_text(node->election_reason, sizeof(node->election_reason), reason);
}

/* Logs a change of role, but not the start of a pre-vote or election, which may fail again and again. */
static void
log_role(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	unsigned long long term = action->u.role.term;

	if (action->u.role.to == RAFT_LEADER && node->group->is_witness)
		ereport(LOG,
				(errmsg("Raft witness \"%s\" leads in term %llu until another node has the newest entries: %s",
						node->name, term, node->election_reason),
				 raft_errevent(RAFT_SUBJECT_ROLE)));
	else if (action->u.role.to == RAFT_LEADER)
		ereport(LOG,
				(errmsg("Raft node \"%s\" became leader in term %llu: %s", node->name, term,
						node->election_reason),
				 raft_errevent(RAFT_SUBJECT_ROLE)));
	else if (action->u.role.to == RAFT_FOLLOWER && action->u.role.leader != 0)
		ereport(LOG,
				(errmsg("Raft node \"%s\" follows node \"%s\" in term %llu", node->name,
						raft_node_member_name(node, action->u.role.leader), term),
				 raft_errevent(RAFT_SUBJECT_ROLE)));
	else if (action->u.role.from == RAFT_LEADER)
		ereport(LOG,
				(errmsg("Raft node \"%s\" is no longer leader in term %llu: %s", node->name, term,
						step_down_reason(node, event, term)),
				 raft_errevent(RAFT_SUBJECT_ROLE)));
}

void
raft_node_explain_role(RaftNode *node, const RaftEvent *event, const RaftAction *action)
{
	RaftRole	to = action->u.role.to;
	RaftNodeId	leader = to == RAFT_LEADER ? node->id : action->u.role.leader;
	RaftTerm	term = action->u.role.term;

	update_election_reason(node, event, action);
	log_role(node, event, action);
	if (action->u.role.from == RAFT_LEADER && to != RAFT_LEADER)
		raft_history_add(node->group, RAFT_HISTORY_STEP_DOWN, node->name,
						 step_down_reason(node, event, term));
	if (to == RAFT_CANDIDATE)
		raft_history_add(node->group, RAFT_HISTORY_ELECTION, node->name, node->election_reason);
	if (leader != 0 && term > node->last_led_term)
	{
		raft_history_add(node->group, RAFT_HISTORY_NEW_LEADER, raft_node_member_name(node, leader),
						 to == RAFT_LEADER ? node->election_reason : NULL);
		node->last_led_term = term;
	}
}

/*
 * Stores this node's name and the reason for its election in a new leader's first entry.  We leave the entry empty
 * if it would have to use the log's reserve, which must last for as many elections as possible.
 */
void
raft_node_describe_election(RaftNode *node, RaftEntry *noop)
{
	StringInfoData data;

	initStringInfo(&data);
	appendBinaryStringInfo(&data, node->name, strlen(node->name) + 1);
	appendStringInfoString(&data, node->election_reason);
	if (raft_node_own_room(node) < RAFT_RECORD_HEADER + (uint64) data.len)
		return;
	noop->data = (const uint8 *) data.data;
	noop->size = data.len;
}

/* Returns what makes this leader unfit to lead, as the rest of a sentence; NULL if it is fit. */
static const char *
unfitness(RaftNode *node, const RaftEvent *event)
{
	if (event->type == RAFT_EVENT_RESIGN)
		return "is stopping";
	if (!raft_node_is_voter(node))
		return "is no longer a voter";
	if (node->group->is_witness)
		return "is a witness";
	if (node->stuck_since != 0)
		return "is stuck";

	/* Keep the wording: HISTORY_QUERY in http/documents.c takes the error out of this text. */
	if (node->availability.told_core)
		return psprintf("cannot serve clients: %s", node->status.unavailable);
	if (node->published.health >= RAFT_LAGGING)
		return "is lagging";
	return raft_groups_summary().n_unserved > 0 ? "cannot serve a logical slot" : NULL;
}

/* Returns why this node transfers its leadership to "successor". */
static const char *
transfer_reason(RaftNode *node, const RaftEvent *event, RaftNodeId successor)
{
	const RaftPeerStatus *peer = raft_group_find_peer(&node->status, successor);
	const char *unfit = unfitness(node, event);

	if (event->type == RAFT_EVENT_TRANSFER && raft_transfer_wanted(node->group) != 0)
		return raft_transfer_reason(node->group);
	if (event->type == RAFT_EVENT_TRANSFER && event->u.peer != node->published.planned)
		return "one server is to lead all groups";
	if (unfit != NULL)
		return psprintf("leader \"%s\" %s", node->name, unfit);
	if (peer != NULL && raft_configured_priority(peer->priority) <= raft_priority)
		return "one server is to lead all groups";
	return psprintf("node \"%s\" has a higher priority", raft_node_member_name(node, successor));
}

void
raft_node_explain_transfer(RaftNode *node, const RaftEvent *event, RaftNodeId successor)
{
	if (successor != 0)
	{
		raft_copy_text(node->transfer_reason, sizeof(node->transfer_reason),
					   transfer_reason(node, event, successor));
		raft_history_add(node->group, RAFT_HISTORY_TRANSFER, raft_node_member_name(node, successor),
						 node->transfer_reason);
	}
	else
		raft_history_add(node->group, RAFT_HISTORY_TRANSFER_FAILED,
						 raft_node_member_name(node, node->successor),
						 "it did not take over within the election timeout");
}
