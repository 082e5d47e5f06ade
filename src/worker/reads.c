/*-------------------------------------------------------------------------
 *
 * reads.c
 *	  Asks the core for the index up to which sessions have to wait before they read.
 *
 * See server/proposal/read.c.  The core wants a new number for each attempt.  We use the number of
 * tickets that sessions have taken, and take one ourselves to ask again.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/proposal/read.h"
#include "worker/node.h"

/* The first number of this start is higher than all before it. */
void
raft_node_start_reads(RaftNode *node, uint64 boot_count)
{
	RaftGroup  *group = node->group;
	uint64		first = boot_count << 32;
	uint64		wanted = raft_reads_wanted(group);

	node->read_asked = Max(first, wanted);
	if (wanted <= first)
		(void) raft_reads_add(group, first + 1 - wanted);
}

static bool
is_unanswered(RaftNode *node)
{
	return raft_reads_answered(node->group) < node->read_asked;
}

/* Returns the time at which an unanswered read is retried; 0 if there is none. */
RaftTime
raft_node_read_again_at(RaftNode *node)
{
	return is_unanswered(node) ? node->read_again : 0;
}

/* Asks for all sessions that have begun to wait, and again if there was no answer. */
void
raft_node_read(RaftNode *node)
{
	RaftGroup  *group = node->group;
	RaftEvent	event = {.type = RAFT_EVENT_READ};
	uint64		wanted = raft_reads_wanted(group);

	if (wanted <= node->read_asked)
	{
		if (!is_unanswered(node) || node->now < node->read_again)
			return;
		wanted = raft_reads_add(group, 1);
	}
	node->now = raft_now();		/* a lease must be valid after the sessions have begun to wait */
	node->read_asked = event.u.context = wanted;
	node->read_again = node->now + 2 * (RaftTime) raft_heartbeat_interval_ms * 1000;
	raft_node_step(node, &event);
}

/* The core's answer for all reads up to this number; index 0: ask again. */
void
raft_node_answer_reads(RaftNode *node, uint64 context, RaftIndex index)
{
	if (index == 0)
		node->read_again = node->now + (RaftTime) raft_heartbeat_interval_ms * 1000 / 2;
	else
		raft_reads_answer(node->group, context, index);
}
