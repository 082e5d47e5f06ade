/*-------------------------------------------------------------------------
 *
 * convert.c
 *	  The only place where a role, a term or the known leader changes.
 *
 *		   timeout			 quorum would vote		quorum voted
 *	follower ----> pre-candidate ----> candidate (term + 1) ----> leader
 *	   ^				|  <----- timeout ------+					^
 *	   |				+---- late votes of this term --------------+
 *	   +---- a higher term, or a leader of this term
 *	   +---- leader only: a quorum was not heard from (check quorum)
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

static bool
is_legal(const RaftCore *core, RaftRole role, RaftTerm term, RaftNodeId leader)
{
	switch (role)
	{
		case RAFT_FOLLOWER:
			return leader != core->self;
		case RAFT_PRECANDIDATE:
			return core->role != RAFT_LEADER && term == core->term && leader == 0;
		case RAFT_CANDIDATE:
			return core->role == RAFT_PRECANDIDATE && term == core->term + 1 && leader == 0;
		case RAFT_LEADER:
			return (core->role == RAFT_CANDIDATE || core->role == RAFT_PRECANDIDATE) &&
				term == core->term && core->vote == core->self && leader == core->self;
	}
	return false;
}

/*
 * Forgets the votes and pre-votes that are no longer valid after a change of role.  Votes remain valid for the
 * whole term.  Pre-votes, which are not binding, remain valid until we hear from a leader.  Otherwise no campaign
 * could succeed if answers took longer than a timeout.
 */
static void
reset_grants(RaftCore *core, RaftRole from)
{
	core->campaign_refused = false;
	if (core->role == RAFT_PRECANDIDATE)
	{
		if (from != RAFT_PRECANDIDATE)
			core->prevotes = (RaftGrants) {.round = ++core->round};
		return;
	}
	core->prevotes = core->votes = (RaftGrants) {0};
	core->vote_sent = false;
	if (core->role == RAFT_CANDIDATE)
		core->votes.round = ++core->round;
}

/* Reports the role, term and leader to the host. */
void
convert_tell(RaftCore *core, RaftRole from)
{
	RaftAction *action = raft_add_action(core, RAFT_ACTION_ROLE);

	action->u.role.from = from;
	action->u.role.to = core->role;
	action->u.role.term = core->term;
	action->u.role.leader = core->leader;
}

/* Changes role, term and known leader.  Only a new term clears the vote (§5.2). */
void
convert_to(RaftCore *core, RaftRole role, RaftTerm term, RaftNodeId leader)
{
	RaftRole	from = core->role;
	bool		unchanged = (from == role && core->term == term && core->leader == leader);

	raft_assert(core, term >= core->term);
	raft_assert(core, is_legal(core, role, term, leader));

	if (term > core->term || leader == 0)
		core->ack_first = core->ack_last = core->accepted_round = 0;	/* nobody to acknowledge to */
	if (term > core->term)
	{
		core->term = term;
		core->vote = 0;
		core->hard_dirty = true;
		lease_forget(core);
		core->verified = 0;		/* the leader of the new term has not confirmed anything yet */
		core->leader_contact = 0;
		core->leader_broken = false;
		core->blocked = false;	/* the new leader's entries may fit */
	}
	if (role == RAFT_CANDIDATE)
	{
		core->vote = core->self;
		core->hard_dirty = true;
	}
	core->role = role;
	core->leader = leader;
	if (leader != 0)
		core->needed = false;

	reset_grants(core, from);
	if (role != RAFT_LEADER)
	{
		core->n_progress = 0;
		core->successor = 0;
		core->first_of_term = 0;
		core->uncommitted = (RaftUncommitted) {0};
		core->lease_ended = false;
		core->reads = (RaftReads) {0};
		core->read_round = core->read_index = 0;
		core->notice_deadline = RAFT_NEVER;
	}
	if (from == RAFT_LEADER)
	{
		core->early_retries = 0;
		election_reset_timer(core);
	}

	if (!unchanged)
		convert_tell(core, from);
}
