/*-------------------------------------------------------------------------
 *
 * remote_apply.c
 *	  Lets a client of the leader wait until a majority has applied its entry.
 *
 * Each acknowledgement says how far its sender has applied, but an idle leader would learn that only
 * with its next heartbeat.  So the host names the newest committed entry that a client awaits.  The
 * leader passes that on at once, and followers acknowledge each step that brings them closer to it.
 * If such a message is lost, the next heartbeat makes up for it.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/* Records that a client awaits this entry, as the host or the leader has said. */
void
remote_apply_await(RaftCore *core, RaftIndex index)
{
	index = raft_min(index, core->commit);
	if (index <= core->awaited)
		return;
	core->awaited = index;
	if (core->role == RAFT_LEADER)
		replication_send_heartbeats(core);
}

/*
 * A RaftMemberValue callback: the log index up to which a member has applied.  The leader itself is no limit,
 * since its client waits for it separately.  A witness applies nothing, so we credit it only with what all voters
 * with data have applied.
 */
static uint64_t
applied_of(const RaftCore *core, RaftNodeId id)
{
	RaftIndex	lowest = core->commit;

	if (id == core->self)
		return lowest;
	if ((progress_of(core, id)->flags & RAFT_MEMBER_WITNESS) == 0)
		return progress_of(core, id)->applied;
	for (const RaftProgress *p = core->progress; p < core->progress + core->n_progress; p++)
		if ((p->flags & RAFT_MEMBER_VOTES) != 0 && (p->flags & RAFT_MEMBER_WITNESS) == 0)
			lowest = raft_min(lowest, p->applied);
	return lowest;
}

/* Returns how far a majority of this leader's voters has applied; 0 if no client has ever asked. */
RaftIndex
remote_apply_index(const RaftCore *core)
{
	return core->awaited == 0 ? 0 : membership_quorum(core, applied_of);
}
