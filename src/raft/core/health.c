/*-------------------------------------------------------------------------
 *
 * health.c
 *	  Tracks whether each member applies its log and could serve clients, and reacts if not.
 *
 * Raft elects by the log alone.  But a leader can serve no client before it has applied that log.
 * So each acknowledgement says how far its sender has applied, and whether it is healthy, is missing a table's
 * index, lags, is stuck, or is unavailable for a reason that its host knows.  The leader concludes:
 *
 *	- It tells a member to let a healthier one campaign first (election.c).
 *	- It transfers the leadership if it cannot itself apply or serve (transfer.c).
 *	- It tells a stuck member which other one has applied the entry, and can give a snapshot.
 *	- It knows how much more a quorum can store, since a log that is not applied fills up.
 *
 * Health never decides a vote.  The only member with the last committed entries may be stuck,
 * and must then lead until another one has them, like a witness.  So safety does not depend
 * on anything here.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/* --- this node --- */

/*
 * Measures the replay lag; called at the end of each step.  We measure in rounds: a round starts with the entries
 * that can be applied at that time, and ends when they have been applied.  Its length is the replay lag of its
 * last entry.  We do not count the time in which a new leader prepares to lead, since any successor would need it
 * too.
 */
void
health_measure(RaftCore *core)
{
	RaftIndex	ready = raft_min(core->commit, core->durable);
	bool		behind = core->visible < ready && core->settings.max_replay_lag != 0 &&
		!witness_is_self(core) && !core->starting;

	if (behind && core->visible < core->replay.goal)
		return;
	core->replay = !behind ? (RaftReplay) {0} : (RaftReplay) {
		.goal = ready,
		.due = core->now + core->settings.max_replay_lag,
		.advanced = core->now,
		.was_late = core->replay.goal != 0 && core->now >= core->replay.due
	};
}

/* Returns the health of this node. */
RaftHealth
health_of_self(const RaftCore *core)
{
	if (core->stuck)
		return RAFT_STUCK;
	if (core->unavailable)
		return RAFT_UNAVAILABLE;
	if (core->replay.was_late || (core->replay.goal != 0 && core->now >= core->replay.due))
		return RAFT_LAGGING;
	return core->settings.max_replay_lag != 0 ? core->indexes : RAFT_HEALTHY;
}

/* Returns true if entries have waited for an election timeout, and this node has applied none of them. */
bool
health_has_halted(const RaftCore *core)
{
	return core->replay.goal != 0 && core->now >= core->replay.advanced + core->settings.election_timeout;
}

/* Returns the time at which this node will be lagging unless it applies more, or RAFT_NEVER. */
RaftTime
health_deadline(const RaftCore *core)
{
	return core->replay.due > core->now ? core->replay.due : RAFT_NEVER;
}

/* --- the leader's view --- */

/*
 * Returns the worst health with which a peer may succeed us.  That is our own, so that clients lose
 * nothing by the change.  But if all peers that could serve clients have failed to build an index,
 * we accept that, or we might never be able to transfer the leadership.
 */
RaftHealth
health_required(const RaftCore *core)
{
	for (const RaftProgress *p = core->progress; p < core->progress + core->n_progress; p++)
		if (transfer_may_succeed(core, p) && p->health != RAFT_INDEX_FAILED &&
			p->health < RAFT_UNAVAILABLE)
			return health_of_self(core);
	return raft_max(health_of_self(core), RAFT_INDEX_FAILED);
}

/* Returns true if this peer has enough of the log to take over at once, and at least this health. */
static bool
health_can_take_over(const RaftCore *core, const RaftProgress *progress, RaftHealth health)
{
	return transfer_may_succeed(core, progress) && progress_keeps_up(core, progress) &&
		progress->health <= health;
}

/*
 * Returns true if this peer is ready to succeed us.  Requested transfers, those for a priority or
 * for health, and RaftPeerStatus.can_take_over all rely on this test.  A peer leaves the state
 * RAFT_REPLICATE as soon as our connection to it breaks.
 */
bool
health_is_ready(const RaftCore *core, const RaftProgress *progress)
{
	return progress->state == RAFT_REPLICATE &&
		health_can_take_over(core, progress, health_required(core));
}

/*
 * Returns true if clients would be better off with this peer as their leader.  It must have
 * applied more, or it may just not have met our trouble yet.  Of two lagging nodes neither is
 * better: they could overtake each other again and again.  An unavailable leader may well have
 * applied the most.  It still serves some clients, so only a peer that does not lag is better.
 * A table's index that we have not built is no reason to end all sessions.
 */
bool
health_is_better(const RaftCore *core, const RaftProgress *progress)
{
	RaftHealth	own = health_of_self(core);

	if (own < RAFT_LAGGING)
		return false;

	if (own == RAFT_UNAVAILABLE)
		return progress->health < RAFT_LAGGING;
	return progress->applied > core->visible && (progress->health < own || own == RAFT_STUCK);
}

/* Returns true if another peer, which is healthier than this one, could take over. */
bool
health_has_better_peer(const RaftCore *core, const RaftProgress *progress)
{
	if (progress->health == RAFT_HEALTHY)
		return false;
	for (uint32_t i = 0; i < core->n_progress; i++)
		if (health_can_take_over(core, &core->progress[i], progress->health - 1))
			return true;
	return false;
}

/*
 * Returns true if this peer has links in both directions with enough of "peers", a mask of
 * positions in core->progress, to form a quorum.
 */
static bool
reaches_quorum(const RaftCore *core, const RaftProgress *peer, uint32_t peers)
{
	uint32_t	voters = 0;
	uint32_t	outgoing = 0;

	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		const RaftProgress *other = &core->progress[i];

		if ((peers & 1U << i) == 0 || (peer->unreached & raft_node_bit(other->id)) != 0 ||
			(other->unreached & raft_node_bit(peer->id)) != 0)
			continue;
		voters += (other->flags & RAFT_MEMBER_VOTER) != 0;
		outgoing += (other->flags & RAFT_MEMBER_OUTGOING) != 0;
	}
	return membership_is_quorum(core, voters, outgoing);
}

/*
 * Returns the peers that would have a quorum if this leader failed now, as a mask of positions in
 * core->progress.
 *
 * A voter counts if it answers, and stores entries in time.  An unavailable one does not, since its
 * disk may not take a vote.  A voter must also reach a quorum itself: when the leader fails, it may
 * happen to have the longest log, and then it votes for nobody else (§5.4.1).  So we drop peers
 * until each remaining one reaches a quorum among those that remain.
 */
uint32_t
health_survivors(const RaftCore *core)
{
	uint32_t	peers = (1U << core->n_progress) - 1;
	uint32_t	before = 0;

	while (peers != before)
	{
		before = peers;
		for (uint32_t i = 0; i < core->n_progress; i++)
		{
			const RaftProgress *peer = &core->progress[i];

			if (!progress_is_heard(core, peer) || !progress_keeps_up(core, peer) ||
				peer->health == RAFT_UNAVAILABLE || !reaches_quorum(core, peer, peers))
				peers &= ~(1U << i);
		}
	}
	return peers;
}

/* --- snapshots for stuck members --- */

/*
 * Returns a member that has applied the log beyond this index, and so could give a Raft snapshot: this node, or
 * else the peer that has applied the most.  Returns 0 if there is none.
 */
RaftNodeId
health_find_source(const RaftCore *core, RaftIndex applied)
{
	RaftNodeId	source = 0;

	if (core->visible > applied && !witness_is_self(core))
		return core->self;
	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		const RaftProgress *progress = &core->progress[i];

		if (progress->flags != 0 && (progress->flags & RAFT_MEMBER_WITNESS) == 0 &&
			progress_is_heard(core, progress) && progress->applied > applied)
		{
			source = progress->id;
			applied = progress->applied;
		}
	}
	return source;
}

/*
 * If this node is stuck at an entry that it cannot apply, tells the host that a Raft snapshot of this member (0 =
 * none) would help.
 */
void
health_offer_source(RaftCore *core, RaftNodeId source)
{
	RaftAction *action;

	if (!core->stuck || source == 0 || source == core->self)
		return;
	action = raft_add_action(core, RAFT_ACTION_SNAPSHOT_NEEDED);
	action->u.needed.from = source;
	action->u.needed.at_least = core->visible + 1;
	action->u.needed.stuck = true;
}

/* --- room in the logs of a quorum --- */

/* Counts bytes that the leader has appended. */
void
health_count_appended(RaftCore *core, uint64_t bytes)
{
	core->uncommitted.newer += bytes;
}

/*
 * Removes committed entries from our count of uncommitted bytes.  The core does not know the size of each entry,
 * so it keeps two sums, for older and newer entries, and may count too many bytes.  When all older entries are
 * committed, the newer sum takes their place; so call this after an append, too.
 */
void
health_forget_committed(RaftCore *core)
{
	RaftUncommitted *open = &core->uncommitted;

	if (core->commit == core->trail.last)
		*open = (RaftUncommitted) {0};
	else if (core->commit >= open->older_end)
		*open = (RaftUncommitted) {.older = open->newer, .older_end = core->trail.last};
}

/*
 * A RaftMemberValue callback: the bytes that a member's log can take after our last entry, if it drops no entries.
 * A member that is missing committed entries needs an unknown number of bytes for these.
 */
static uint64_t
free_room_of(const RaftCore *core, RaftNodeId id)
{
	uint64_t	uncommitted = core->uncommitted.older + core->uncommitted.newer;
	const RaftProgress *progress;

	if (id == core->self)
		return RAFT_ROOM_ENOUGH;
	progress = progress_of(core, id);
	if (!progress_is_heard(core, progress))
		return 0;
	return progress->match < core->commit ? 0 :
		progress->room - raft_min(progress->room, uncommitted);
}

/*
 * A RaftMemberValue callback, like free_room_of().  But we assume that a member that has applied its whole log
 * will drop entries to make room.
 */
static uint64_t
room_of(const RaftCore *core, RaftNodeId id)
{
	const RaftProgress *progress = id == core->self ? NULL : progress_of(core, id);

	if (progress != NULL && progress_is_heard(core, progress) &&
		core->uncommitted.older + core->uncommitted.newer == 0 &&
		(progress->health < RAFT_LAGGING || progress->health == RAFT_UNAVAILABLE) &&
		(progress->applied >= raft_min(core->commit, progress->match) ||
		 (progress->flags & RAFT_MEMBER_WITNESS) != 0))
		return RAFT_ROOM_ENOUGH;
	return free_room_of(core, id);
}

uint64_t
raft_core_quorum_room(const RaftCore *core, bool can_drop)
{
	if (core->role != RAFT_LEADER || core->commit < core->first_of_term ||
		core->now >= progress_quorum_contact(core) + core->settings.election_timeout)
		return RAFT_ROOM_ENOUGH;
	return membership_quorum(core, can_drop ? room_of : free_room_of);
}
