/*-------------------------------------------------------------------------
 *
 * lease.c
 *	  Leases: followers do not vote for other nodes for a while, so that the
 *	  leader can answer reads without asking them (§6.4.1 of the dissertation).
 *
 *		leader		sends an append at 0				has the lease until 0.9 L, by its clock
 *		follower		receives it at d				refuses votes until d + L, by its clock
 *
 * The leader measures from the time when it sent the append, which was before any follower
 * received it.  The tenth that it leaves is for clocks that do not run equally fast.
 *
 * The append says how long the lease is, so the settings of the members may differ.  The
 * length is part of the hard state: a follower that restarts has forgotten when it granted the
 * lease, so it honors the whole of it once more.  A lease outlives the term in which it was
 * granted.  Only the leader can release its followers: it ends its lease, and then asks another
 * node to campaign (transfer.c).
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

#define ALLOWANCE		10		/* the leader does not use the last 1/ALLOWANCE of a lease */

/* --- the follower --- */

/* Called at the node's start. We may have granted a lease just before we stopped, so we honor its full length. */
void
lease_boot(RaftCore *core, RaftTime lease_length)
{
	core->lease_length = lease_length;
	if (lease_length > 0)
		core->granted_until = core->now + lease_length;
}

/* Grants the lease that our leader asks for. Our answer waits until the lease's length is durable. */
void
lease_grant(RaftCore *core, RaftTime duration)
{
	if (duration == 0)
		return;
	core->granted_until = raft_max(core->granted_until, core->now + duration);
	if (duration > core->lease_length)
	{
		core->lease_length = duration;
		core->hard_dirty = true;
	}
}

/* Returns true if this node must not vote, unless the leader has asked for an election. */
bool
lease_is_granted(const RaftCore *core)
{
	return core->now < core->granted_until;
}

/* Called before term and vote are written. If the last lease is over, we need not store its length any more. */
void
lease_forget(RaftCore *core)
{
	if (!lease_is_granted(core))
		core->lease_length = 0;
}

/* --- the leader --- */

/* Makes an append to this peer ask for a lease. */
void
lease_ask(const RaftCore *core, RaftProgress *progress, RaftMessage *append)
{
	RaftTime	duration = core->settings.lease;

	append->append.lease = duration;
	if (duration == 0 || progress->asked_round != 0)
		return;
	progress->asked_round = append->round;
	progress->asked_until = core->now + duration - duration / ALLOWANCE;
}

/*
 * Called when the peer has answered an append.  If that is the append that asked for a lease, or a later one, the
 * peer has granted the lease.
 */
void
lease_answered(RaftProgress *progress, uint64_t round)
{
	if (progress->asked_round == 0 || round < progress->asked_round)
		return;
	progress->granted_until = progress->asked_until;
	progress->asked_round = 0;
}

/* A RaftMemberValue callback: until when a member will vote for no other node, by our clock. */
static uint64_t
granted_until(const RaftCore *core, RaftNodeId id)
{
	if (id == core->self)
		return RAFT_NEVER;
	return progress_of(core, id)->lost ? 0 : progress_of(core, id)->granted_until;
}

/*
 * For a leader: returns the time before which no other node can lead; 0 if there is no lease.
 * While nothing is committed in this term, the commit index may be too low for a read.
 */
RaftTime
lease_until(const RaftCore *core)
{
	RaftTime	until;

	raft_assert(core, core->role == RAFT_LEADER);
	if (core->settings.lease == 0 || core->lease_ended ||
		trail_term_at(&core->trail, core->commit) != core->term)
		return 0;
	/* even a leader that is the only voter must limit its lease, because others may join */
	until = raft_min(membership_quorum(core, granted_until), core->now + core->settings.lease);
	return until > core->now ? until : 0;
}

/*
 * Ends our lease, because we are about to ask another node to campaign, and the others will vote for it despite
 * their leases.  That message may arrive late, so we use no further lease in this term.
 */
void
lease_end(RaftCore *core)
{
	core->lease_ended = true;
}
