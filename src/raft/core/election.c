/*-------------------------------------------------------------------------
 *
 * election.c
 *	  Elections: timer, pre-vote, vote (§5.2, §5.4.1; pre-vote and leader
 *	  stickiness: §4.2.3 and §9.6 of the dissertation).
 *
 * A node that hears no leader first asks whether a quorum would vote for it, without changing any
 * term.  So a node that was cut off cannot disturb the others when it returns.  A node that has
 * heard its leader within the election timeout refuses pre-votes and votes.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

#define MAX_EARLY_RETRIES		3

/*
 * Returns the range of the random delay that is added to the election timeout.
 *
 * If the range is not much longer than an election, nodes time out together again and again, and
 * split the votes each time.  But the whole delay adds to the time of a failover.  So we use only a fraction of a
 * long election timeout: a user raises that to outlast pauses of the network, not because elections take longer.
 */
static RaftTime
random_range(const RaftCore *core)
{
	RaftTime	timeout = core->settings.election_timeout;

	return raft_min(2 * timeout, raft_max(6 * core->settings.heartbeat_interval, timeout / 4));
}

/*
 * Restarts the election timer, with a new random delay.
 *
 * Only a message of the current leader, granting a vote, and starting an election restart
 * the timer.  If anything else did, a node that cannot win could hold up those that can.
 * yield_to_candidate() and retry_early() move the deadline a little: for another candidate that may win now,
 * and after a refused campaign.
 */
void
election_reset_timer(RaftCore *core)
{
	RaftTime	timeout = core->settings.election_timeout;

	core->election_deadline = core->now + timeout + raft_random(core, random_range(core));
}

/*
 * Shortens the running timer after the election timeout was lowered.  Otherwise a node without a
 * leader would wait out the old timeout, and nothing but a restart could make it campaign sooner.
 */
void
election_shorten_timer(RaftCore *core)
{
	RaftTime	deadline = core->election_deadline;

	raft_assert(core, deadline != RAFT_NEVER);	/* set since RAFT_EVENT_BOOT */
	election_reset_timer(core);
	core->election_deadline = raft_min(core->election_deadline, deadline);
}

/*
 * Puts off our own campaign if the leader has said that a healthier member could take over.  That member gets the
 * longest election timeout to do it.  We do not wait longer, because it may have failed, too.
 */
void
election_defer(RaftCore *core, bool defer)
{
	core->defer_until = defer ? core->now + core->settings.election_timeout + random_range(core) : 0;
}

/* Returns the time before which this node does not campaign unless it is asked to. */
static RaftTime
earliest_campaign(const RaftCore *core)
{
	RaftTime	earliest = lease_is_granted(core) ? core->granted_until : 0;

	return health_of_self(core) == RAFT_HEALTHY ? earliest : raft_max(earliest, core->defer_until);
}

/*
 * Stops waiting for a healthier member to campaign first, because a candidate is missing entries that we have, and
 * so cannot get our vote.  We campaign after a heartbeat interval, in which it may still win without us, and
 * transfer the leadership later.
 */
static void
stop_deferring(RaftCore *core)
{
	if (core->now < core->defer_until)
		core->election_deadline = raft_min(core->election_deadline,
										   core->now + core->settings.heartbeat_interval);
	core->defer_until = 0;
}

/* Returns for how long the leader must be silent before we give it up, if our connection to it has broken. */
RaftTime
election_broken_timeout(const RaftCore *core)
{
	return raft_min(2 * core->settings.heartbeat_interval, core->settings.election_timeout);
}

/*
 * Returns true if there is reason to believe that the leader of our term is alive, or if a
 * leader relies on a lease that we granted.
 */
bool
election_leader_is_alive(const RaftCore *core)
{
	if (core->role == RAFT_LEADER || lease_is_granted(core))
		return true;
	return core->leader != 0 && core->now < core->leader_contact +
		(core->leader_broken ? election_broken_timeout(core) : core->settings.election_timeout);
}

/* §5.4.1: returns true if the sender's log is at least as new as ours. */
static bool
is_up_to_date(const RaftCore *core, const RaftMessage *message)
{
	RaftTerm	last_term = trail_last_term(&core->trail);

	if (message->ask.last_term != last_term)
		return message->ask.last_term > last_term;
	return message->ask.last >= core->trail.last;
}

/* Sends a request to every voter except ourselves. */
static void
request_votes(RaftCore *core, RaftMessageType type)
{
	const RaftConfig *config = membership_active(core);

	for (uint32_t i = 0; i < config->n_members; i++)
	{
		RaftMessage message = {.type = type};

		if (config->members[i].id == core->self ||
			!membership_is_voter(core, config->members[i].id))
			continue;
		message.to = config->members[i].id;
		message.round = type == RAFT_MSG_VOTE ? core->votes.round : core->prevotes.round;
		message.ask.last = core->trail.last;
		message.ask.last_term = trail_last_term(&core->trail);
		message.ask.transfer = core->transferred;
		writes_send(core, &message, 0);
	}
}

static bool
is_among(const RaftGrants *grants, RaftNodeId id)
{
	for (uint32_t i = 0; i < grants->n; i++)
		if (grants->from[i] == id)
			return true;
	return false;
}

/* A RaftMemberValue callback: 1 if this member has granted our pre-vote, else 0. */
static uint64_t
gave_prevote(const RaftCore *core, RaftNodeId id)
{
	return is_among(&core->prevotes, id);
}

/* A RaftMemberValue callback: 1 if this member has voted for us in this term, else 0. */
static uint64_t
gave_vote(const RaftCore *core, RaftNodeId id)
{
	return is_among(&core->votes, id);
}

/* Records a vote or pre-vote for us, at most one from each voter. Returns true if we have a quorum now. */
static bool
count_grant(RaftCore *core, RaftGrants *grants, RaftNodeId from)
{
	if (!membership_is_voter(core, from) || is_among(grants, from))
		return false;
	raft_assert(core, grants->n < RAFT_MAX_MEMBERS);
	grants->from[grants->n++] = from;
	return membership_quorum(core, grants == &core->votes ? gave_vote : gave_prevote) >= 1;
}

/* Forgets the pre-vote of a voter that had granted it, but now refuses. */
static void
withdraw_prevote(RaftCore *core, RaftNodeId from)
{
	RaftGrants *grants = &core->prevotes;
	uint32_t	kept = 0;

	for (uint32_t i = 0; i < grants->n; i++)
		if (grants->from[i] != from)
			grants->from[kept++] = grants->from[i];
	grants->n = kept;
}

/*
 * Starts the actual election, with a new term and a vote for ourselves.  Our vote counts,
 * and the requests are sent, only when it is durable: see election_wrote().
 */
static void
start_election(RaftCore *core)
{
	convert_to(core, RAFT_CANDIDATE, core->term + 1, 0);
	election_reset_timer(core);
	core->vote_op = writes_start(core, 0, RAFT_WRITE_NOTHING, 0, 0);
}

/*
 * Starts a campaign, with a pre-vote.  "invitation" is the leader's message that asks for it, if
 * any.  If the leader has resigned, no leader can be deposed, and the pre-vote would only take
 * time.
 */
void
election_campaign(RaftCore *core, const RaftMessage *invitation)
{
	core->transferred = invitation != NULL;
	election_reset_timer(core);
	if (!membership_may_campaign(core) || !witness_may_campaign(core))
		return;
	if (invitation == NULL && core->now < earliest_campaign(core))
	{
		core->election_deadline = earliest_campaign(core) +
			raft_random(core, core->settings.heartbeat_interval);
		return;
	}
	/* a new leader appends an entry of its term: without room for a term run, winning is useless */
	if (!trail_can_begin_term(&core->trail))
		return;
	/* nor do we campaign if our disk is stuck */
	if (core->now >= writes_stuck_at(core))
		return;

	convert_to(core, RAFT_PRECANDIDATE, core->term, 0);
	if (count_grant(core, &core->prevotes, core->self) ||
		(invitation != NULL && invitation->transfer.resigned))
		start_election(core);
	else
		request_votes(core, RAFT_MSG_PREVOTE);
}

/* Starts a campaign if the election timeout has passed. */
void
election_tick(RaftCore *core)
{
	if (core->now >= core->election_deadline)
		election_campaign(core, NULL);
}

/* After a write has become durable: if it has our vote, counts it and asks the others. */
void
election_wrote(RaftCore *core)
{
	if (core->votes.round == 0 || core->vote_sent || core->synced < core->vote_op)
		return;
	core->vote_sent = true;
	request_votes(core, RAFT_MSG_VOTE);
	if (count_grant(core, &core->votes, core->self))
		replication_begin(core);
}

/*
 * Called when the connection to our leader has broken or was refused.  We campaign soon, unless we hear from the
 * leader again.  But we keep refusing other candidates until the leader has been silent for two heartbeats,
 * because a connection can break while the node at the other end is well.
 */
void
election_leader_unreachable(RaftCore *core)
{
	RaftTime	given_up = raft_max(core->now,
									core->leader_contact + election_broken_timeout(core));

	core->leader_broken = true;
	core->election_deadline = raft_min(core->election_deadline, given_up + 1 +
									   raft_random(core, core->settings.heartbeat_interval));
}

/*
 * Gives another candidate a heartbeat interval to win.  Two candidates at the same time
 * would split the votes, and both would wait for a whole timeout.
 */
static void
yield_to_candidate(RaftCore *core)
{
	core->election_deadline = raft_max(core->election_deadline,
									   core->now + core->settings.heartbeat_interval);
}

/*
 * Shortens the election timer after our campaign was refused.  Either the votes are split, or a voter still
 * believes in a leader that we have just given up.  Both may be over soon, so we retry early.  After a few such
 * retries, we wait for the normal timeout.
 */
static void
retry_early(RaftCore *core)
{
	RaftTime	soon;

	if (core->campaign_refused || core->early_retries == MAX_EARLY_RETRIES)
		return;
	core->campaign_refused = true;
	core->early_retries++;
	soon = core->now + core->settings.heartbeat_interval +
		raft_random(core, random_range(core) / 4 + 1);
	core->election_deadline = raft_min(core->election_deadline, soon);
}

static void
reply_vote(RaftCore *core, const RaftMessage *request, RaftMessageType type, bool granted)
{
	RaftMessage reply = {.type = type,.to = request->from,.round = request->round};

	reply.answer.granted = granted;
	writes_send(core, &reply, 0);
}

/* Answers a pre-vote.  This changes neither our term nor our vote. */
void
election_receive_prevote(RaftCore *core, const RaftMessage *message)
{
	bool		free_to_vote = message->term >= core->term &&
		(!election_leader_is_alive(core) || message->ask.transfer);
	bool		granted = free_to_vote && is_up_to_date(core, message);

	if (free_to_vote)
		witness_was_asked(core, granted);
	if (free_to_vote && !granted)
		stop_deferring(core);
	if (granted)
		yield_to_candidate(core);
	reply_vote(core, message, RAFT_MSG_PREVOTE_REPLY, granted);
}

/*
 * Handles the answer to a pre-vote.  It may come from a lower term, because the request was about the next one.  A
 * grant remains valid until we hear from a leader, the term changes or the voter refuses, even if we have sent
 * more requests since.
 */
void
election_receive_prevote_reply(RaftCore *core, const RaftMessage *message)
{
	if (core->prevotes.round == 0 || message->round != core->prevotes.round)
		return;
	if (!message->answer.granted)
	{
		withdraw_prevote(core, message->from);
		retry_early(core);
	}
	else if (count_grant(core, &core->prevotes, message->from))
		start_election(core);
}

/* Handles RequestVote of our own term.  The caller has handled other terms. */
void
election_receive_vote(RaftCore *core, const RaftMessage *message)
{
	bool		free_to_vote = core->vote == message->from ||
		(core->vote == 0 && core->leader == 0 &&
		 (!lease_is_granted(core) || message->ask.transfer));
	bool		granted = free_to_vote && is_up_to_date(core, message);

	raft_assert(core, message->term == core->term);
	if (granted)
	{
		raft_assert(core, core->role == RAFT_FOLLOWER || core->role == RAFT_PRECANDIDATE);
		if (core->vote != message->from)
		{
			core->vote = message->from;
			core->hard_dirty = true;
		}
		election_reset_timer(core);
	}
	reply_vote(core, message, RAFT_MSG_VOTE_REPLY, granted);
}

/*
 * Handles the answer to RequestVote.  A vote is for the whole term, so we count it even if we have timed out and
 * are asking for pre-votes again.
 */
void
election_receive_vote_reply(RaftCore *core, const RaftMessage *message)
{
	raft_assert(core, message->term == core->term);
	if (core->votes.round == 0 || message->round != core->votes.round)
		return;
	if (!message->answer.granted)
		retry_early(core);
	else if (count_grant(core, &core->votes, message->from))
		replication_begin(core);
}
