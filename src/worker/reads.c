/*-------------------------------------------------------------------------
 *
 * reads.c
 *	  Asks the core for the index up to which sessions have to wait before they read.
 *
 * See server/proposal/read.c.  One read is under way at a time.  The core wants a new number for
 * each attempt, so to ask again we begin the next one.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/proposal/read.h"
#include "worker/node.h"

/*
 * While the sessions of the last read wait for a processor, another read would only take it from
 * them.  So the next one waits, at most this long, and is shared by more.
 */
#define MAX_HOLD_US		2000

/* The first number of this start is higher than all before it.  That read is due at once. */
void
raft_node_start_reads(RaftNode *node, uint64 boot_count)
{
	node->read_asked = raft_reads_begin(node->group, (boot_count << 32) + 1);
}

static bool
is_unanswered(RaftNode *node)
{
	return raft_reads_answered(node->group) < node->read_asked;
}

/* Returns when the next read begins, unless one is answered before; 0 if none is needed. */
RaftTime
raft_node_read_at(RaftNode *node)
{
	if (is_unanswered(node))
		return Max(node->read_again, 1);
	if (!raft_reads_are_wanted(node->group))
		return 0;
	return raft_reads_have_sleepers(node->group, node->read_asked) ? node->read_again : node->now;
}

/* Asks for all sessions that have begun to wait, and again if there was no answer. */
void
raft_node_read(RaftNode *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_READ};
	RaftTime	at = raft_node_read_at(node);

	if (at == 0 || at > node->now)
		return;
	node->read_asked = event.u.context = raft_reads_begin(node->group, 0);
	node->now = raft_now();		/* a lease must be valid after the sessions have begun to wait */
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
	if (!is_unanswered(node))
		node->read_again = node->now + MAX_HOLD_US;
}
