/*-------------------------------------------------------------------------
 *
 * progress.c
 *	  What the leader knows of each peer: match, next, and the unanswered appends.
 *
 *						1 ........ match ........ next ........ last
 *	durable on the peer ----------^	   sent ---^	  to be sent
 *
 * PROBE: it is unknown where the logs agree.  The leader sends one append at a time.
 * REPLICATE: the leader sends appends without waiting for answers, up to the window, so
 * "next" runs ahead of the answers.  A rejection means that an append was lost, the peer
 * has restarted, or its log is full.  The leader then returns to PROBE.
 *
 * Each answer says how much the peer can take, and the leader sends no more than that.  So
 * a peer whose log is full costs only heartbeats.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/* Returns the progress of a peer; NULL for ourselves and for strangers. */
RaftProgress *
progress_find(RaftCore *core, RaftNodeId id)
{
	for (uint32_t i = 0; i < core->n_progress; i++)
		if (core->progress[i].id == id)
			return &core->progress[i];
	return NULL;
}

/* Returns the progress of a node that must be a peer. */
const RaftProgress *
progress_of(const RaftCore *core, RaftNodeId id)
{
	for (uint32_t i = 0;; i++)
	{
		raft_assert(core, i < core->n_progress);
		if (core->progress[i].id == id)
			return &core->progress[i];
	}
}

/*
 * Resets what we know of a member, and makes us ignore its answers to earlier requests.  We still remember the
 * proposals that it has forwarded, because it can resend those messages.
 */
static void
reset_progress(RaftCore *core, RaftProgress *progress, const RaftMember *member)
{
	RaftWindow	forwarded = progress->forwarded;

	*progress = (RaftProgress) {
		.id = member->id, .flags = member->flags, .session = core->round + 1,
		.room = RAFT_ROOM_ENOUGH, .goal = core->trail.last, .goal_set = core->now,
		.forwarded = forwarded
	};
	progress_probe(core, progress, core->trail.last + 1);
}

/* Adds a new member.  Its id is higher than all others, so ids ascend as in a configuration. */
static void
add_progress(RaftCore *core, const RaftMember *member)
{
	uint32_t	at = core->n_progress++;

	raft_assert(core, core->n_progress <= RAFT_MAX_MEMBERS);
	raft_assert(core, at == 0 || core->progress[at - 1].id < member->id);
	core->progress[at].forwarded = (RaftWindow) {0};
	reset_progress(core, &core->progress[at], member);
}

/*
 * Takes over the members of the active configuration.  A remaining member keeps its
 * progress, unless it has lost entries.  A new member, or one that returns, starts from
 * scratch.  A removed member is notified of its removal, if there is room for it.
 */
void
progress_configure(RaftCore *core)
{
	const RaftConfig *config = membership_active(core);
	uint32_t	room = RAFT_MAX_MEMBERS - config->n_members;
	uint32_t	kept = 0;

	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		const RaftMember *member = membership_find(config, core->progress[i].id);

		if (member == NULL && room == 0)
			continue;
		core->progress[kept] = core->progress[i];
		if (member == NULL)
		{
			removal_begin(core, &core->progress[kept]);
			room--;
		}
		else if (core->progress[kept].lost || core->progress[kept].flags == 0)
			reset_progress(core, &core->progress[kept], member);
		else
			core->progress[kept].flags = member->flags;
		kept++;
	}
	core->n_progress = kept;
	for (uint32_t i = 0; i < config->n_members; i++)
		if (config->members[i].id != core->self &&
			progress_find(core, config->members[i].id) == NULL)
			add_progress(core, &config->members[i]);
}

/* Switches to PROBE, continuing at "next".  Rejections of earlier appends are stale. */
void
progress_probe(RaftCore *core, RaftProgress *progress, RaftIndex next)
{
	progress->state = RAFT_PROBE;
	progress->probing = false;
	progress->next = next;
	progress->min_round = core->round + 1;
	progress->confirmed = progress->match;
	progress->inflight.start = 0;
	progress->inflight.count = 0;
	progress->inflight.bytes = 0;
	raft_assert(core, progress->match < progress->next);
	raft_assert(core, progress->next <= core->trail.last + 1);
}

void
progress_replicate(const RaftCore *core, RaftProgress *progress)
{
	raft_assert(core, progress->inflight.count == 0);
	progress->state = RAFT_REPLICATE;
	progress->probing = false;
}

/* Returns true if another append may be sent. */
bool
progress_window_open(const RaftCore *core, const RaftProgress *progress)
{
	if (progress->state == RAFT_PROBE)
		return !progress->probing;
	return progress->inflight.count < core->settings.max_inflight &&
		progress->inflight.bytes < core->settings.max_inflight_bytes;
}

/* Records that entries up to last were sent. */
void
progress_sent(const RaftCore *core, RaftProgress *progress, RaftIndex last, uint32_t bytes)
{
	RaftInflight *inflight = &progress->inflight;
	uint32_t	at = (inflight->start + inflight->count) % RAFT_MAX_INFLIGHT;

	raft_assert(core, progress->state == RAFT_REPLICATE);
	raft_assert(core, last >= progress->next);
	raft_assert(core, inflight->count < RAFT_MAX_INFLIGHT);
	inflight->item[at].last = last;
	inflight->item[at].bytes = bytes;
	inflight->count++;
	inflight->bytes += bytes;
	progress->next = last + 1;
	if (last == core->trail.last)
		progress->sent_all = core->now;
}

/* Removes the appends up to this log index from the peer's window, because the peer has received them. */
void
progress_freed(const RaftCore *core, RaftProgress *progress, RaftIndex upto)
{
	RaftInflight *inflight = &progress->inflight;

	while (inflight->count > 0 && inflight->item[inflight->start].last <= upto)
	{
		raft_assert(core, inflight->bytes >= inflight->item[inflight->start].bytes);
		inflight->bytes -= inflight->item[inflight->start].bytes;
		inflight->start = (inflight->start + 1) % RAFT_MAX_INFLIGHT;
		inflight->count--;
	}
}

/*
 * Records that the peer has everything up to match durably.
 *
 * Also determines whether the peer keeps up.  If a round of catching up takes no longer
 * than an election timeout, neither will the next one, which has to bring what was
 * appended during the first (§4.2.1 of the dissertation).
 */
void
progress_acknowledge(const RaftCore *core, RaftProgress *progress, RaftIndex match)
{
	progress->match = raft_max(progress->match, match);
	if (progress->match < progress->goal)
		return;
	progress->kept_up = core->now <= progress->goal_set + core->settings.election_timeout;
	progress->goal = core->trail.last;
	progress->goal_set = core->now;
}

/* Returns true if the peer has answered within the election timeout, and has not lost entries. */
bool
progress_is_heard(const RaftCore *core, const RaftProgress *progress)
{
	return !progress->lost && core->now < progress->contact + core->settings.election_timeout;
}

/*
 * Returns true if the peer is close enough behind us that it could vote without delaying commits.  Both its last
 * round of catching up and the current one must be shorter than an election timeout.
 */
bool
progress_keeps_up(const RaftCore *core, const RaftProgress *progress)
{
	return progress->kept_up && !progress->lost &&
		core->now <= progress->goal_set + core->settings.election_timeout;
}

/*
 * A RaftMemberValue callback: when we last heard from a member.  Winning our election is treated as contact with
 * all members.
 */
static uint64_t
last_contact(const RaftCore *core, RaftNodeId id)
{
	const RaftProgress *progress;

	if (id == core->self)
		return core->now;
	progress = progress_of(core, id);
	return progress->lost ? 0 : raft_max(progress->contact, core->leader_since);
}

/* Returns the latest time by which we had heard from a quorum. */
RaftTime
progress_quorum_contact(const RaftCore *core)
{
	return membership_quorum(core, last_contact);
}

/*
 * A RaftMemberValue callback: until when a member refuses to elect another leader, as far as we
 * know.  If our connection to it has broken, so may its own to us, and then it does not wait for
 * the election timeout (election_leader_unreachable()).
 */
static uint64_t
follows_until(const RaftCore *core, RaftNodeId id)
{
	const RaftProgress *progress;

	if (id == core->self)
		return RAFT_NEVER;
	progress = progress_of(core, id);
	if (!progress->broken)
		return last_contact(core, id) + core->settings.election_timeout;
	return raft_max(last_contact(core, id) + election_broken_timeout(core),
					core->lease_ended ? 0 : progress->granted_until);
}

/* A RaftMemberValue callback: follows_until() in reverse order, so the earliest time is highest. */
static uint64_t
follows_until_reversed(const RaftCore *core, RaftNodeId id)
{
	return RAFT_NEVER - follows_until(core, id);
}

/*
 * Returns the time at which our host must stop acting as the leader, unless more answers arrive:
 * an election timeout after we have heard from a quorum, or as soon as another leader is possible.
 */
RaftTime
progress_quorum_until(const RaftCore *core)
{
	RaftTime	until = membership_quorum(core, follows_until);

	/*
	 * Half of the voters can take our quorum away, but cannot elect anybody.  So the restart of
	 * one of two voters need not end the leadership.  We cannot count on that while the others may
	 * be using an older configuration.
	 */
	if (membership_active(core)->index <= core->commit)
		until = raft_max(until, RAFT_NEVER - membership_quorum(core, follows_until_reversed));
	return raft_min(until, progress_quorum_contact(core) + core->settings.election_timeout);
}

/* A RaftMemberValue callback: when the member last answered, or 0 if it needs a Raft snapshot. */
static uint64_t
last_contact_unless_behind(const RaftCore *core, RaftNodeId id)
{
	return id != core->self && progress_of(core, id)->state == RAFT_SNAPSHOT ? 0 :
		last_contact(core, id);
}

/* Returns true if we have recently heard from a quorum whose members need no snapshot. */
bool
progress_quorum_can_store(const RaftCore *core)
{
	return core->now <
		membership_quorum(core, last_contact_unless_behind) + core->settings.election_timeout;
}
