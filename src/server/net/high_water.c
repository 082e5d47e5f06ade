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
raft_high_water_take(RaftHighWater *promises, RaftGroup *group, const RaftMessage *message)
{
	RaftIndex	committed = pg_atomic_read_u64(&group->ready);

	promises->term = Max(promises->term, message->term);
	if (message->type != RAFT_MSG_ACCEPTED)
		return;
	pg_read_barrier();
	if (pg_atomic_read_u64(&group->term) == message->term)
		promises->acknowledged = Max(promises->acknowledged, Min(message->accepted.match, committed));
}

static bool
has_news(const RaftHighWater *promises)
{
	return promises->acknowledged > promises->noted_acknowledged ||
		promises->term > promises->noted_term;
}

void
raft_high_water_note(RaftHighWater *promises, RaftNodeId sender)
{
	if (!has_news(promises))
		return;
	promises->noted_at = raft_now();
	if (!raft_note_peer_progress(sender, promises->acknowledged, promises->term))
		return;					/* try again next time */
	promises->noted_acknowledged = promises->acknowledged;
	promises->noted_term = promises->term;
}

long
raft_high_water_note_when_due(RaftHighWater *promises, RaftNodeId sender)
{
	RaftTime	since;

	if (!has_news(promises))
		return -1;
	since = raft_now() - promises->noted_at;
	if (since < NOTE_INTERVAL)
		return (long) ((NOTE_INTERVAL - since + 999) / 1000);
	raft_high_water_note(promises, sender);
	return has_news(promises) ? (long) (NOTE_INTERVAL / 1000) : -1;
}
