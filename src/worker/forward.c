/*-------------------------------------------------------------------------
 *
 * forward.c
 *	  Proposals that followers forward to the leader, on both sides.
 *
 * The core and the proposal slots do most of the work: the leader appends each command only once in a term, and
 * when the command arrives in this node's log, we record that in its proposal slot (raft/core/forward.c,
 * server/proposal/slots.h).  The session itself retries a command that does not arrive, so nothing is stored here.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "worker/node.h"

/*
 * Asks the core to forward n entries of node->proposed, starting at position "first", to the leader
 * in one message.
 */
static void
forward_entries(RaftNode *node, int first, int n)
{
	RaftEvent	event = {.type = RAFT_EVENT_FORWARD};

	if (n == 0)
		return;
	event.u.forward.entries = &node->proposed[first];
	event.u.forward.n_entries = (uint32) n;
	event.u.forward.term = raft_group_term(node->group);
	raft_node_step(node, &event);
}

/*
 * On a follower, forwards to the leader those of the n proposals in node->taken that allow it.
 * Moves the proposals that must be proposed here to the front, and returns their number.
 *
 * A command that was already forwarded in an earlier term is left out, since that term's leader may
 * have appended it.  The applier will find out what has become of it.
 */
int
raft_node_forward(RaftNode *node, int n)
{
	RaftTerm	term = raft_group_term(node->group);
	int			kept = 0;
	int			first = 0;
	int			end = 0;
	Size		bytes = 0;

	for (int i = 0; i < n; i++)
	{
		const RaftTaken *taken = &node->taken[i];
		Size		size = RAFT_RECORD_HEADER + taken->size;

		if (taken->forwarded != 0 && (taken->forwarded != term || node->role == RAFT_LEADER))
			continue;
		if (node->role == RAFT_LEADER || !taken->may_forward)
		{
			node->taken[kept++] = *taken;
			continue;
		}
		if (end > first && bytes + size > RAFT_MAX_BATCH_BYTES)
		{
			forward_entries(node, first, end - first);
			first = end;
			bytes = 0;
		}
		raft_node_make_entry(node, taken, &node->proposed[end++]);
		bytes += size;
	}
	forward_entries(node, first, end - first);
	return kept;
}

/*
 * Records the term and round number of this forwarding message in the proposal slot of each session
 * whose command it carries.
 */
void
raft_node_note_forwarded(RaftNode *node, const RaftMessage *message)
{
	for (uint32 i = 0; i < message->n_entries; i++)
		raft_slot_forwarded(node->group->slots, &message->entries[i].origin, message->term,
							message->round);
}

/*
 * Handles the leader's refusal of the forwarded commands in the message with this round number.  If
 * the leader's log was full, tells the sessions that the commands were not appended.  If the
 * message came too late, tells them that the outcome is unknown.  After any other refusal the
 * sessions retry by themselves.
 */
void
raft_node_forward_refused(RaftNode *node, uint64 round, RaftRefusal reason)
{
	RaftSlots  *slots = node->group->slots;

	if (reason == RAFT_REFUSED_FULL)
		raft_slots_forward_refused(slots, round, RAFT_OUTCOME_LOG_FULL,
								   raft_group_leader(node->group));
	else if (reason == RAFT_REFUSED_LATE)
		raft_slots_forward_refused(slots, round, RAFT_OUTCOME_UNKNOWN, 0);
}

/*
 * Returns false if this node, as the leader, must ignore a message with forwarded commands for now.
 * Like the leader's own proposals, they have to wait until the members' log IDs are in the
 * configuration, and until the logs have room for them.  They also wait while the database is copied as a
 * template, because the applier is locked out, just as PostgreSQL makes new sessions wait then.
 */
bool
raft_node_takes_forwarded(RaftNode *node, const RaftMessage *message)
{
	uint64		bytes = 0;

	if (node->role != RAFT_LEADER)
		return true;
	if (raft_group_is_copied(node->group))
		return false;
	for (uint32 i = 0; i < message->n_entries; i++)
		bytes += RAFT_RECORD_HEADER + message->entries[i].size;
	return node->identified && !raft_node_awaits_room(node, message->entries[0].kind, bytes);
}
