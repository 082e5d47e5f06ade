/*-------------------------------------------------------------------------
 *
 * high_water.c
 *	  What the sender of a stream must never lose.  If it returns with less, it has
 *	  lost a part of its log (peer_log.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "datatype/timestamp.h"
#include "server/net/high_water.h"
#include "server/net/peer_log.h"

#define NOTE_INTERVAL		(3 * USECS_PER_SEC) /* between updates of raft.peers */

/*
 * A message is sent only after its term is durable on the sender.  An
 * acknowledgement says how much of this leader's log is durable there; the sender
 * must never lose the part of it that is committed.
 *
 * Read the commit index before the term.  Then it belongs to this term or to an
 * earlier one, whose committed entries this leader has.
 */
void
raft_high_water_take(RaftHighWater *marks, RaftGroup *group, const RaftMessage *message)
{
	RaftIndex	committed = raft_group_ready(group);

	marks->term = Max(marks->term, message->term);
	if (message->type != RAFT_MSG_ACCEPTED)
		return;
	pg_read_barrier();
	if (raft_group_term(group) == message->term)
		marks->acknowledged = Max(marks->acknowledged, Min(message->accepted.match, committed));
}

static bool
has_news(const RaftHighWater *marks)
{
	return marks->acknowledged > marks->noted_acknowledged || marks->term > marks->noted_term;
}

void
raft_high_water_note(RaftHighWater *marks, RaftNodeId sender)
{
	if (!has_news(marks))
		return;
	marks->noted_at = raft_now();
	if (!raft_note_peer_progress(sender, marks->acknowledged, marks->term))
		return;					/* try again next time */
	marks->noted_acknowledged = marks->acknowledged;
	marks->noted_term = marks->term;
}

long
raft_high_water_note_when_due(RaftHighWater *marks, RaftNodeId sender)
{
	RaftTime	since;

	if (!has_news(marks))
		return -1;
	since = raft_now() - marks->noted_at;
	if (since < NOTE_INTERVAL)
		return (long) ((NOTE_INTERVAL - since + 999) / 1000);
	raft_high_water_note(marks, sender);
	return has_news(marks) ? (long) (NOTE_INTERVAL / 1000) : -1;
}
