/*-------------------------------------------------------------------------
 *
 * transfer.c
 *	  Transfer of leadership (§3.10 of the dissertation).
 *
 *		leader						successor					others
 *		takes no more proposals
 *		sends what it needs ------>
 *				  <---------------- has it durably
 *		"start an election" ------>
 *									pre-vote, vote -----------> vote although they hear the leader
 *
 * The successor sends pre-votes first, unless the leader has resigned.  So a successor that cannot
 * win does not depose the leader.  If anything fails, the leader continues after an election
 * timeout.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/* A peer that is preferred as the leader takes over after it could have led for this many election timeouts. */
#define PROBATION		10
/* That time doubles after each failed transfer to the peer, at most this many times. */
#define MAX_DOUBLED		6

/* Returns true if this peer could lead, as far as we know. */
bool
transfer_may_succeed(const RaftCore *core, const RaftProgress *progress)
{
	return raft_member_may_lead(progress->flags) && progress_is_heard(core, progress);
}

/* Returns the last entry that a peer has, or gets once it is chosen, unless an append is lost. */
static RaftIndex
last_sent(const RaftCore *core, const RaftProgress *progress)
{
	if (progress->state != RAFT_REPLICATE)
		return progress->match;
	return progress->more && batching_until(core, progress) > core->now ?
		core->trail.last : progress->next - 1;
}

/*
 * Returns true if peer a is a better successor than b.  The log decides first, because a node with a shorter log
 * than the others gets no votes.
 */
static bool
is_better(const RaftCore *core, const RaftProgress *a, const RaftProgress *b)
{
	if (last_sent(core, a) != last_sent(core, b))
		return last_sent(core, a) > last_sent(core, b);
	if (a->health != b->health)
		return a->health < b->health;
	if (a->priority != b->priority)
		return a->priority > b->priority;
	return a->match > b->match;
}

/* Returns the best of the possible successors with at least this health; NULL if there are none. */
static const RaftProgress *
find_successor(const RaftCore *core, RaftHealth health)
{
	const RaftProgress *best = NULL;

	for (uint32_t i = 0; i < core->n_progress; i++)
		if (transfer_may_succeed(core, &core->progress[i]) && core->progress[i].health <= health &&
			(best == NULL || is_better(core, &core->progress[i], best)))
			best = &core->progress[i];
	return best;
}

/*
 * Returns for how long a preferred peer must have been able to lead before it takes over.
 *
 * The group takes no commands during a transfer, and sessions are closed.  So a peer that fails
 * again and again must not get the leadership each time it is back, and we must not keep trying
 * a peer that cannot win.  But nothing is lost by leaving at once if we serve no client: we are
 * stuck, or have not even applied what earlier leaders committed.  If we are unavailable, the host
 * has waited already; but a peer that has just started needs a moment to find the same trouble.
 * If we have stopped applying, no commit passes either, but a short stall must not end all sessions.
 * For a peer with an urgent priority, we wait only long enough for news that might change it to reach us.
 */
static RaftTime
probation_time(const RaftCore *core, const RaftProgress *progress)
{
	RaftTime	timeout = core->settings.election_timeout <<
		raft_min(progress->failures, MAX_DOUBLED);

	if (health_of_self(core) != RAFT_UNAVAILABLE && health_is_better(core, progress) &&
		(core->stuck || core->visible < core->first_of_term))
		return timeout - core->settings.election_timeout;
	if (core->settings.urgent_priority != 0 && progress->priority >= core->settings.urgent_priority)
		return timeout / 2;
	if (health_of_self(core) == RAFT_UNAVAILABLE ||
		(health_has_halted(core) && health_is_better(core, progress)))
		return timeout;
	return PROBATION * timeout;
}

/*
 * Returns true if this peer should lead instead of us now: it is preferred for its health or priority, has been so
 * for the time of probation_time(), and is ready.
 */
static bool
is_due(const RaftCore *core, RaftProgress *progress)
{
	bool		preferred = health_is_better(core, progress) ||
		(progress->priority > core->settings.priority &&
		 progress->health <= raft_min(health_of_self(core), RAFT_INDEX_FAILED));

	if (!preferred || !transfer_may_succeed(core, progress) ||
		!progress_keeps_up(core, progress) || !membership_may_change(core))
		progress->fit_since = 0;
	else if (progress->fit_since == 0)
		progress->fit_since = core->now;
	return progress->fit_since != 0 && health_is_ready(core, progress) &&
		core->now >= progress->fit_since + probation_time(core, progress);
}

/* Returns the peer that should lead instead of us; NULL if there is none. */
static const RaftProgress *
find_preferred(RaftCore *core)
{
	const RaftProgress *best = NULL;

	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		RaftProgress *progress = &core->progress[i];

		if (is_due(core, progress) &&
			(best == NULL || progress->health < best->health ||
			 (progress->health == best->health && progress->priority > best->priority)))
			best = progress;
	}
	return best;
}

void
transfer_choose(RaftCore *core, RaftNodeId to)
{
	RaftAction *action = raft_add_action(core, RAFT_ACTION_TRANSFER);

	action->u.transfer.to = core->successor = to;
	core->successor_until = core->now + core->settings.election_timeout;
	core->successor_told = false;
}

/*
 * Handles the host's request to transfer the leadership to a peer, or to the best one if the id is 0.  The
 * successor must be healthy enough.
 */
void
transfer_begin(RaftCore *core, RaftNodeId to)
{
	RaftHealth	health = health_required(core);
	const RaftProgress *progress;

	if (core->role != RAFT_LEADER)
	{
		replication_refuse(core, RAFT_REFUSED_NOT_LEADER);
		return;
	}
	progress = to == 0 ? find_successor(core, health) : progress_find(core, to);
	if (progress == NULL || !transfer_may_succeed(core, progress) || progress->health > health)
		replication_refuse(core, RAFT_REFUSED_SUCCESSOR);
	else
		transfer_choose(core, progress->id);
}

static void
invite_successor(RaftCore *core, RaftNodeId to, bool resigned)
{
	RaftMessage message = {
		.type = RAFT_MSG_TRANSFER,.to = to,.round = ++core->round,
		.transfer = {.resigned = resigned}
	};

	lease_end(core);
	writes_send(core, &message, 0);
}

/*
 * Transfers the leadership at once, because the host is about to stop.  We would not receive any answer, so we do
 * not wait until the successor has confirmed all entries.  Those that we have sent arrive before this message.
 */
void
transfer_resign(RaftCore *core)
{
	const RaftProgress *best;

	if (core->role != RAFT_LEADER)
		return;
	batching_reset(core);
	replication_send_entries(core);

	/* two candidates at the same time could split the votes */
	best = core->successor != 0 ? progress_find(core, core->successor) :
		find_successor(core, RAFT_STUCK);
	if (best != NULL)
	{
		transfer_choose(core, best->id);
		invite_successor(core, best->id, true);
	}
	convert_to(core, RAFT_FOLLOWER, core->term, 0);
}

/*
 * Tells a successor that has all entries to start an election.  This is sent instead of
 * heartbeats, which would end its campaign, and resent because the message can be lost.
 */
bool
transfer_tell(RaftCore *core, RaftProgress *progress)
{
	if (progress->id != core->successor || progress->match < core->trail.last)
		return false;
	progress->sent = core->now;
	core->successor_told = true;
	invite_successor(core, progress->id, false);
	return true;
}

/* Gives up a transfer whose successor has not become leader in time: it is dead, too slow, or cannot win. */
static void
give_up(RaftCore *core)
{
	RaftProgress *progress = progress_find(core, core->successor);

	progress->failures++;
	progress->fit_since = 0;
	if (!membership_is_voter(core, core->self))
		convert_to(core, RAFT_FOLLOWER, core->term, 0);
	else
		transfer_choose(core, 0);
}

/*
 * Starts a transfer that the host has not requested: to a peer that is healthier or has a higher
 * priority, because we are a witness, or because we are no longer a voter.  In the last case we
 * wait until that configuration is committed, and the members removed with us know of their removal.
 *
 * Between healthy nodes there is no hurry, so if the host wants to drain its clients beforehand, we let it
 * choose the time.
 */
static void
start_if_due(RaftCore *core)
{
	bool		removed = membership_active(core)->index <= core->commit &&
		!membership_is_voter(core, core->self);
	const RaftProgress *next = NULL;

	if (removed && removal_is_over(core))
	{
		next = find_successor(core, RAFT_STUCK);
		if (next == NULL)
			convert_to(core, RAFT_FOLLOWER, core->term, 0);
	}
	else if (witness_is_self(core))
		witness_transfer_leadership(core);
	else
		next = find_preferred(core);
	if (next != NULL && core->settings.drains && !witness_is_self(core) &&
		next->health < RAFT_LAGGING && health_of_self(core) < RAFT_LAGGING)
		core->planned = next->id;
	else if (next != NULL)
		transfer_choose(core, next->id);
}

/* Starts, continues or gives up a transfer of the leadership. Called at the end of each step of a leader. */
void
transfer_carry_on(RaftCore *core)
{
	core->planned = 0;
	if (core->successor == 0)
		start_if_due(core);
	if (core->successor == 0)
		return;
	if (core->now >= core->successor_until)
		give_up(core);
	else if (!core->successor_told)
		(void) transfer_tell(core, progress_find(core, core->successor));	/* still a member */
}

/* Handles our leader's request that we campaign in order to succeed it. */
void
transfer_receive(RaftCore *core, const RaftMessage *message)
{
	if (core->role == RAFT_LEADER || (core->leader != 0 && core->leader != message->from))
		return;
	election_campaign(core, message);
}
