/*-------------------------------------------------------------------------
 *
 * batching.c
 *	  Peers that commits do not wait for get their entries in larger batches.
 *
 * An append costs its receiver a flush and several wake-ups, however small it is.  But a commit
 * needs only the fastest peers.  So a peer that was too late for the last commit is batched: once it has been sent
 * everything, it gets nothing more for settings.batch_delay.
 *
 *	fast peer		1  2  3  4  5  6  7  8  9
 *	batched peer	1           2-5         6-9
 *
 * If a fast peer stalls, one commit waits for that time.  Then the batched peer has made the
 * commit, and they change places.  Safety does not depend on any of this: the network might have
 * delayed the same entries.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/*
 * A RaftMemberValue callback: the log index up to which a member that could lead has our log.  We leave out
 * witnesses.  Otherwise the only other node with data might be batched, and could not take over at once.
 */
static uint64_t
match_of_candidate(const RaftCore *core, RaftNodeId id)
{
	const RaftProgress *progress;

	if (id == core->self)
		return core->durable;
	progress = progress_of(core, id);
	return progress->lost || (progress->flags & RAFT_MEMBER_WITNESS) != 0 ? 0 : progress->match;
}

/* Called when the commit index has advanced. Marks the peers that this commit did not need as batched. */
void
batching_choose(RaftCore *core)
{
	RaftIndex	reached = membership_quorum(core, match_of_candidate);

	for (uint32_t i = 0; i < core->n_progress; i++)
		core->progress[i].batched = core->progress[i].match < reached;
}

/* Ends batching for all peers, because the next commit, or the next leader, may need any of them. */
void
batching_reset(RaftCore *core)
{
	for (uint32_t i = 0; i < core->n_progress; i++)
		core->progress[i].batched = false;
}

/*
 * Exempts this peer from batching for a while, because one of its clients is waiting for it to apply an entry, and
 * more such clients are likely to follow.
 */
void
batching_note_client(const RaftCore *core, RaftProgress *progress)
{
	progress->clients_until = core->now + core->settings.election_timeout;
}

/* Returns when this peer may be sent more entries: now, or later. */
RaftTime
batching_until(const RaftCore *core, const RaftProgress *progress)
{
	if (!progress->batched || core->now < progress->clients_until || core->successor != 0)
		return core->now;
	return raft_max(core->now, progress->sent_all + core->settings.batch_delay);
}
