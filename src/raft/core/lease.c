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

#define ALLOWANCE		10		/* the leader does not use this part of a lease */

/* --- the follower --- */

/* This node has started, and may have granted a lease just before. */
void
lease_boot(RaftCore *core, RaftTime lease_length)
{
	core->lease_length = lease_length;
	if (lease_length > 0)
		core->granted_until = core->now + lease_length;
}

/* Our leader asks for a lease.  The answer waits until its length is durable. */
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

/* Term and vote are about to be written: a lease that is over need not be remembered. */
void
lease_forget(RaftCore *core)
{
	if (!lease_is_granted(core))
		core->lease_length = 0;
}

/* --- the leader --- */

/* Asks for a lease with an append. */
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

/* The peer has answered an append.  It has received that one after the one that asked was sent. */
void
lease_answered(RaftProgress *progress, uint64_t round)
{
	if (progress->asked_round == 0 || round < progress->asked_round)
		return;
	progress->granted_until = progress->asked_until;
	progress->asked_round = 0;
}

/* RaftMemberValue: until when a member votes for no other node, by our clock. */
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
	/* a leader without voters beside it must look again, too, because others may join */
	until = raft_min(membership_quorum(core, granted_until), core->now + core->settings.lease);
	return until > core->now ? until : 0;
}

/*
 * We are about to ask another node to campaign, and the others will vote for it.  That
 * message may arrive late, so there is no other lease in this term.
 */
void
lease_end(RaftCore *core)
{
	core->lease_ended = true;
}
