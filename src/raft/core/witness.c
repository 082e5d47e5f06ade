/*-------------------------------------------------------------------------
 *
 * witness.c
 *	  Members without data: they vote and store the log durably, but have no state
 *	  machine.
 *
 * With two data nodes and a witness, the group survives the loss of any one of them.  An
 * entry may be committed by the leader and the witness alone.  If the leader then fails,
 * the other data node cannot win the witness's vote, because it does not have that entry (§5.4.1):
 *
 *		A data, fails		1 2 3 4 5
 *		B data				1 2 3			asks for votes, W refuses
 *		W witness			1 2 3 4 5		campaigns, leads, sends 4 and 5, and lets B lead
 *
 * So a witness campaigns only after it has refused its vote to a member whose log is behind, or if
 * no candidate has asked it for a long time.  The others may not know yet that they vote.  As a
 * leader it takes no proposals, and transfers the leadership to the first data node that has the whole log.  To
 * the others it is a leader like any other, so that this needs no further argument for safety.
 *
 * Nothing is ever applied here.  The entries that may be dropped are those that every member has,
 * and those that a leader has dropped: it had applied them.  Other entries must stay, because a
 * data node may not have them, and the witness may soon be the only one to have them.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/* Election timeouts without a leader or a candidate after which a witness campaigns by itself. */
#define PATIENCE	10

/*
 * Returns true if this node is a witness.  That never changes for an id, so look at the
 * newest configuration that contains the node.
 */
bool
witness_is_self(const RaftCore *core)
{
	for (uint32_t i = core->n_configs; i > 0; i--)
	{
		const RaftMember *member = membership_find(&core->configs[i - 1], core->self);

		if (member != NULL)
			return (member->flags & RAFT_MEMBER_WITNESS) != 0;
	}
	return false;
}

/*
 * Called when a member asks for votes, and only the logs decide whether it gets ours.
 *
 * If it is missing entries that we have, this node campaigns after a heartbeat interval.  That leaves time for a
 * data node that has the entries, too.
 */
void
witness_was_asked(RaftCore *core, bool granted)
{
	bool		is_first = !granted && !core->needed;

	if (!witness_is_self(core))
		return;
	core->needed = !granted;
	core->asked = core->now;
	if (is_first)
		core->election_deadline = raft_min(core->election_deadline,
										   core->now + core->settings.heartbeat_interval);
}

/* Returns false if this node is a witness that need not campaign now. */
bool
witness_may_campaign(const RaftCore *core)
{
	RaftTime	silent_since = raft_max(core->leader_contact, core->asked);

	if (!witness_is_self(core))
		return true;
	return core->needed || core->now >= silent_since + PATIENCE * core->settings.election_timeout;
}

/*
 * Advances the log index up to which a witness may drop entries.  Called when the commit index, or what the leader
 * says about the other logs, has changed.  "dropped" is the last entry that the leader has dropped from its log,
 * or 0.
 */
void
witness_release(RaftCore *core, RaftIndex dropped)
{
	RaftIndex	known = raft_min(core->commit, core->durable);

	if (!witness_is_self(core))
		return;
	known = raft_min(known, raft_max(dropped, core->floor));
	core->applied = core->visible = raft_max(core->applied, known);
}

/*
 * Transfers a witness's leadership once a data node has the whole log.  If there are several, one is chosen at
 * random: one that cannot win, because it does not reach enough of the others, must not be chosen again and again.
 * For the same reason, health counts only at the first attempt.
 */
void
witness_transfer_leadership(RaftCore *core)
{
	RaftNodeId	ready[RAFT_MAX_MEMBERS];
	uint32_t	n = 0;
	bool		has_failed = false;

	for (uint32_t i = 0; i < core->n_progress; i++)
		has_failed = has_failed || core->progress[i].failures > 0;
	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		const RaftProgress *progress = &core->progress[i];

		if (transfer_may_succeed(core, progress) && progress->match == core->trail.last &&
			(has_failed || !health_has_better_peer(core, progress)))
			ready[n++] = progress->id;
	}
	if (n > 0)
		transfer_choose(core, ready[raft_random(core, n)]);
}
