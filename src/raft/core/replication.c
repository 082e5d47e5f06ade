/*-------------------------------------------------------------------------
 *
 * replication.c
 *	  The leader: what it sends to whom and when, and what is committed.
 *
 * Appends are pipelined within a window for each peer.  While the window is full, proposals
 * accumulate, and are then sent together.  So a hundred proposals do not become a hundred messages.
 *
 * The leader sends entries before they are durable on its own disk (parallel write,
 * §10.2.1 of the dissertation), and counts itself only for those that are.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/*
 * After this many election timeouts without an answer, we stop keeping entries for a peer that needs a Raft
 * snapshot (see is_given_up()).  A short break of the network must not waste a snapshot that took hours.  With the
 * default settings this is 72 s, longer than a snapshot waits for a silent source.
 */
#define GIVE_UP_TIMEOUTS		120

/*
 * Returns the size of the data of an entry that was appended in this step.  We count a no-op as empty,
 * although the host may give it a few bytes: it is sent alone, and each peer checks its own room.
 */
static uint32_t
size_in_event(const RaftCore *core, uint32_t i)
{
	const RaftEvent *event = core->event;

	if (event->type == RAFT_EVENT_PROPOSE)
		return event->u.propose.entries[i].size;
	if (event->type == RAFT_EVENT_RECEIVE && event->u.receive.message->type == RAFT_MSG_FORWARD)
		return event->u.receive.message->entries[i].size;
	return 0;
}

/*
 * Returns the last index of a batch that starts at first and contains at least one entry.  Entries
 * appended in this step are not in the host's log yet, so their sizes come from the event.
 */
static RaftIndex
batch_end(RaftCore *core, RaftIndex first, uint32_t max_bytes, uint32_t *bytes)
{
	RaftIndex	last = raft_min(core->trail.last, first + RAFT_MAX_MESSAGE_ENTRIES - 1);
	RaftIndex	stored = core->step_first > 0 ? core->step_first - 1 : core->trail.last;
	RaftIndex	end = first - 1;

	*bytes = 0;
	if (first <= stored)
	{
		end = core->batch_end(core->batch_end_arg, first, raft_min(last, stored), max_bytes, bytes);
		raft_assert(core, end >= first && end <= raft_min(last, stored));
		if (end < stored)
			return end;
	}
	while (end < last)
	{
		uint32_t	size = RAFT_ENTRY_OVERHEAD +
			size_in_event(core, (uint32_t) (end + 1 - core->step_first));

		if (*bytes > 0 && *bytes + size > max_bytes)
			break;
		*bytes += size;
		end++;
	}
	return end;
}

/* Sends the entries previous + 1 .. last.  If last = previous, this is a heartbeat. */
static void
send_append(RaftCore *core, RaftProgress *progress, RaftIndex previous, RaftIndex last)
{
	RaftMessage message = {.type = RAFT_MSG_APPEND,.to = progress->id,.round = ++core->round};

	raft_assert(core, previous + 1 >= core->trail.first && last >= previous);
	message.n_entries = (uint32_t) (last - previous);
	message.append.previous = previous;
	message.append.previous_term = trail_term_at(&core->trail, previous);
	message.append.commit = core->commit;
	message.append.floor = core->floor;
	message.append.first = core->trail.first;
	message.append.awaited = core->awaited;
	if (progress->health == RAFT_STUCK)
		message.append.source = health_find_source(core, progress->applied);
	message.append.defer = health_has_better_peer(core, progress);
	lease_ask(core, progress, &message);
	progress->told_commit = core->commit;
	progress->sent = core->now;
	removal_sent(core, progress);
	writes_send(core, &message, 0);
}

/* Returns the last entry of the next batch, or next - 1 if the peer has no room for any. */
static RaftIndex
next_batch(RaftCore *core, const RaftProgress *progress, uint32_t *bytes)
{
	uint64_t	room = progress->room - raft_min(progress->room, progress->inflight.bytes);
	uint32_t	most = (uint32_t) raft_max(raft_min(core->settings.max_batch_bytes, room), 1);
	RaftIndex	end = batch_end(core, progress->next, most, bytes);

	return *bytes <= room ? end : progress->next - 1;
}

/* Sends entries that the peer does not have, as far as its window and its room allow. */
static void
replicate_to_peer(RaftCore *core, RaftProgress *progress)
{
	uint32_t	bytes = 0;
	uint32_t	sent = 0;
	RaftIndex	end;

	raft_assert(core, progress->match < progress->next);
	progress->more = false;
	snapshot_look_for_lagging(core, progress);
	/* its next entry was dropped, or it has lost entries: send only heartbeats */
	if (progress->state == RAFT_SNAPSHOT || progress->lost)
		return;

	if (progress->state == RAFT_PROBE)
	{
		if (!progress_window_open(core, progress))
			return;
		/* without entries to send, ask whether the rejection that led here still holds */
		end = core->trail.last;
		if (progress->next <= core->trail.last)
		{
			end = next_batch(core, progress, &bytes);
			if (end < progress->next)
				return;
		}
		progress->probing = true;
		send_append(core, progress, progress->next - 1, end);
		return;
	}
	while (progress->next <= core->trail.last && progress_window_open(core, progress))
	{
		if (batching_until(core, progress) > core->now)
		{
			progress->more = true;
			return;
		}
		end = next_batch(core, progress, &bytes);
		if (end < progress->next)
			return;
		if (sent++ == RAFT_MAX_BURST)
		{
			progress->more = true;
			return;
		}
		send_append(core, progress, progress->next - 1, end);
		progress_sent(core, progress, end, bytes);
	}
}

/* Sends each peer the entries that it does not have, unless it is batched and must wait (batching.c). */
void
replication_send_entries(RaftCore *core)
{
	for (uint32_t i = 0; i < core->n_progress; i++)
		replicate_to_peer(core, &core->progress[i]);
}

/*
 * Sends a heartbeat: an append without entries, which checks the previous entry like any
 * other.  A peer that has missed an append rejects it, and the leader probes again.
 */
static void
send_heartbeat(RaftCore *core, RaftProgress *progress)
{
	RaftIndex	previous = raft_max(progress->next, core->trail.first) - 1;

	send_append(core, progress, previous, previous);
}

/*
 * Sends a heartbeat to each peer at once.  We leave out a successor that we have told to campaign, since a
 * heartbeat would end its campaign.
 */
void
replication_send_heartbeats(RaftCore *core)
{
	for (uint32_t i = 0; i < core->n_progress; i++)
		if (core->progress[i].id != core->successor)
			send_heartbeat(core, &core->progress[i]);
}

/*
 * Begins our leadership after we have won an election.  We append a no-op, because entries of older terms can only
 * be committed together with one of our own term (§5.4.2, §8).
 */
void
replication_begin(RaftCore *core)
{
	convert_to(core, RAFT_LEADER, core->term, core->self);
	core->leader_since = core->now;
	core->notice_deadline = RAFT_NEVER;
	progress_configure(core);

	trail_append(&core->trail, core->term, 1);
	core->step_first = core->first_of_term = core->trail.last;
	writes_start(core, 0, RAFT_WRITE_NOOP, 0, 1);
	replication_send_entries(core);
}

void
replication_refuse(RaftCore *core, RaftRefusal reason)
{
	RaftAction *action = raft_add_action(core, RAFT_ACTION_REFUSED);

	action->u.refused.reason = reason;
	action->u.refused.leader = core->leader;
}

/* Appends the event's entries to our log. */
static void
append_own(RaftCore *core, uint32_t n_entries)
{
	uint64_t	bytes = 0;

	for (uint32_t i = 0; i < n_entries; i++)
		bytes += RAFT_ENTRY_OVERHEAD + size_in_event(core, i);
	trail_append(&core->trail, core->term, n_entries);
	health_count_appended(core, bytes);
	health_forget_committed(core);
	core->step_first = core->trail.last + 1 - n_entries;
	writes_start(core, 0, RAFT_WRITE_EVENT, 0, n_entries);
}

/* Appends the entries that a member has forwarded. */
void
replication_place(RaftCore *core, uint32_t n_entries)
{
	append_own(core, n_entries);
	replication_send_entries(core);
}

/* Appends the entries of a proposal. */
static void
place_proposal(RaftCore *core)
{
	uint32_t	n = core->event->u.propose.n_entries;
	RaftAction *action;

	append_own(core, n);
	action = raft_add_action(core, RAFT_ACTION_PLACED);
	action->u.placed.first = core->step_first;
	action->u.placed.term = core->term;
	action->u.placed.n_entries = n;
}

/* Proposes a configuration, which must be the only entry of the proposal. */
static void
propose_config(RaftCore *core)
{
	const RaftEntry *entry = core->event->u.propose.entries;
	RaftConfig	config;

	raft_assert(core, core->event->u.propose.n_entries == 1);
	if (!raft_host_decode_config(entry->data, entry->size, &config) ||
		!membership_may_follow(core, &config))
	{
		replication_refuse(core, RAFT_REFUSED_CONFIG_INVALID);
		return;
	}
	if (!membership_may_change(core))
	{
		replication_refuse(core, RAFT_REFUSED_CONFIG_EARLY);
		return;
	}
	place_proposal(core);
	config.index = core->step_first;
	membership_add(core, &config);
	progress_configure(core);
	for (uint32_t i = 0; i < core->n_progress; i++)
		if (core->progress[i].match == 0)
			core->floor = 0;	/* a new member has no entries yet */
	replication_send_entries(core);
}

/* Appends the event's entries, all or none. */
void
replication_propose(RaftCore *core)
{
	uint32_t	n = core->event->u.propose.n_entries;

	raft_assert(core, n > 0);
	if (core->stopped || core->role != RAFT_LEADER)
	{
		replication_refuse(core, core->stopped ? RAFT_REFUSED_STOPPED : RAFT_REFUSED_NOT_LEADER);
		return;
	}
	if (core->successor != 0 || witness_is_self(core))
	{
		replication_refuse(core, RAFT_REFUSED_TRANSFER);
		return;
	}
	if (core->event->u.propose.entries[0].kind == RAFT_ENTRY_CONFIG)
	{
		propose_config(core);
		return;
	}
	for (uint32_t i = 1; i < n; i++)
		raft_assert(core, core->event->u.propose.entries[i].kind != RAFT_ENTRY_CONFIG);
	place_proposal(core);
	replication_send_entries(core);
}

/* A RaftMemberValue callback: the log index up to which a member has our log durably. */
static uint64_t
match_of(const RaftCore *core, RaftNodeId id)
{
	if (id == core->self)
		return core->durable;
	return progress_of(core, id)->lost ? 0 : progress_of(core, id)->match;
}

/*
 * Returns true if keeping entries would not help this peer: it needs a Raft snapshot anyway, and has not answered
 * for long.  A peer that answers may be installing that snapshot, and will need the entries after it.  So may a
 * new member, which answers only afterwards.
 */
static bool
is_given_up(const RaftCore *core, const RaftProgress *progress)
{
	return progress->state == RAFT_SNAPSHOT && (progress->flags & RAFT_MEMBER_JOINING) == 0 &&
		core->now >= progress->contact + GIVE_UP_TIMEOUTS * core->settings.election_timeout;
}

/*
 * Advances the index up to which every member has the log, voter or learner.  No member
 * needs these entries any more.  A member that has lost entries is left out, because
 * sending them again does not repair it.  A member that we have given up (is_given_up()) will continue after a
 * snapshot, so it needs only what we have not applied.  The members are certain only once their configuration is
 * committed: a removed one may be back under the next leader.
 */
static void
advance_floor(RaftCore *core)
{
	RaftIndex	lowest = raft_min(core->commit, core->durable);

	if (membership_active(core)->index > core->commit)
		return;
	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		const RaftProgress *progress = &core->progress[i];

		if (!progress->lost && progress->flags != 0)
			lowest = raft_min(lowest,
							  is_given_up(core, progress) ? core->applied : progress->match);
	}
	core->floor = raft_max(core->floor, lowest);
}

/*
 * Advances the commit index (§5.3, §5.4.2).  An entry is committed once a quorum has it
 * durably and it is of the leader's own term.  Entries of older terms are committed
 * together with it, never by counting.
 */
static void
advance_commit(RaftCore *core)
{
	RaftIndex	reached = raft_min(membership_quorum(core, match_of), core->trail.last);

	if (reached > core->commit && trail_term_at(&core->trail, reached) == core->term)
	{
		core->commit = reached;
		health_forget_committed(core);
		batching_choose(core);
		if (core->n_progress > 0)
			core->notice_deadline = core->now + core->settings.commit_notice;
	}
	advance_floor(core);
	witness_release(core, 0);
}

/*
 * Marks a peer as having lost entries, because it has rejected an entry that it had confirmed as durable before we
 * asked.  We ignore its confirmations from now on.  Relying on them could stall the group, or lose acknowledged
 * entries.
 */
static void
mark_peer_lost(RaftCore *core, RaftProgress *progress, const RaftMessage *message)
{
	RaftAction *action = raft_add_action(core, RAFT_ACTION_PEER_LOST);

	action->u.lost.peer = progress->id;
	action->u.lost.confirmed = progress->match;
	action->u.lost.agrees = raft_min(message->rejected.hint, message->rejected.previous - 1);
	progress->lost = true;
}

/*
 * Handles a peer's rejection of an append: its log differs at the previous index, so we continue from where the
 * logs may agree.
 */
static void
back_up(RaftCore *core, RaftProgress *progress, const RaftMessage *message)
{
	RaftIndex	previous = message->rejected.previous;
	RaftIndex	hint = message->rejected.hint;
	RaftTerm	hint_term = message->rejected.hint_term;
	RaftIndex	guess;

	/* ignore a stale answer, or one that fits no request */
	if (message->round < progress->min_round || previous >= progress->next || previous == 0 ||
		progress->lost)
		return;
	if (previous <= progress->confirmed)
	{
		mark_peer_lost(core, progress, message);
		return;
	}
	/* if "previous" has been confirmed since the request, ask about it once more */
	guess = trail_last_not_above(&core->trail, hint, hint_term);
	guess = raft_max(raft_min(guess, previous - 1), progress->match);
	progress_probe(core, progress, guess + 1);

	/*
	 * The peer has our entry there.  So it is missing only later ones, which were lost, or are
	 * late because the network has reordered them.  Send them without waiting for the answer to a
	 * probe.
	 */
	if (guess == hint && trail_term_at(&core->trail, guess) == hint_term)
		progress_replicate(core, progress);
}

/* Returns the progress of a peer that has answered an append of this term; NULL = ignore it. */
static RaftProgress *
note_answer(RaftCore *core, const RaftMessage *answer, uint64_t room)
{
	RaftProgress *progress = progress_find(core, answer->from);

	raft_assert(core, answer->term == core->term);
	/* a member that was removed and has returned may have another log now */
	if (core->role != RAFT_LEADER || progress == NULL || answer->round < progress->session)
		return NULL;
	progress->contact = core->now;
	progress->broken = core->event->u.receive.sender_is_down;	/* it came another way */
	progress->room = room;
	progress->answered = raft_max(progress->answered, answer->round);
	lease_answered(progress, answer->round);
	return progress;
}

/*
 * Handles a peer's acceptance of an append: it has everything up to "match" durably, and up to "received" in its
 * log.
 */
static void
accept_append(RaftCore *core, RaftProgress *progress, uint64_t round, RaftIndex match,
			  RaftIndex received)
{
	progress_acknowledge(core, progress, match);
	progress->next = raft_max(progress->next, received + 1);
	progress_freed(core, progress, received);
	if (progress->state == RAFT_SNAPSHOT && progress->next >= core->trail.first)
		progress->state = RAFT_PROBE;	/* it has installed a snapshot */
	if (progress->state == RAFT_PROBE && round >= progress->min_round &&
		received + 1 == progress->next)
		progress_replicate(core, progress);
	advance_commit(core);
}

void
replication_receive_accepted(RaftCore *core, const RaftMessage *message)
{
	RaftIndex	match = message->accepted.match;
	RaftIndex	received = raft_max(message->accepted.received, match);
	RaftProgress *progress;

	/* it cannot have entries that do not exist */
	if (received > core->trail.last)
		return;
	progress = note_answer(core, message, message->accepted.room);
	if (progress == NULL)
		return;
	progress->priority = message->accepted.priority;
	progress->applied = message->accepted.applied;
	progress->health = message->accepted.health;
	progress->unreached = message->accepted.unreached;
	accept_append(core, progress, message->round, match, received);
	replicate_to_peer(core, progress);
	removal_answered(core, progress, message->round);
}

void
replication_receive_rejected(RaftCore *core, const RaftMessage *message)
{
	RaftProgress *progress = note_answer(core, message, message->rejected.room);

	if (progress == NULL)
		return;
	back_up(core, progress, message);
	replicate_to_peer(core, progress);
}

/* Called after a write has become durable on our own disk. */
void
replication_wrote(RaftCore *core)
{
	if (core->role == RAFT_LEADER)
		advance_commit(core);
}

/*
 * Returns when to step down unless a quorum is heard from (check quorum, §6.2 of the
 * dissertation).  The followers wait more than one election timeout.  If the leader
 * waited only one, it would give up before they do whenever answers are slow, and a slow
 * network would change leaders again and again.
 */
static RaftTime
quorum_deadline(const RaftCore *core)
{
	return progress_quorum_contact(core) + 2 * core->settings.election_timeout;
}

/*
 * Returns when to send the next heartbeat to a peer.  If a peer is alive but has not
 * answered an append, it may have missed it, and a commit or a read may be waiting for it.
 * So we ask it earlier.  We do the same for a peer that is about to apply our last entries, because in a planned
 * transfer, clients wait until we know that it has.
 */
static RaftTime
heartbeat_at(const RaftCore *core, const RaftProgress *progress)
{
	RaftTime	interval = core->settings.heartbeat_interval;
	bool		waiting = progress->state == RAFT_PROBE ? progress->probing :
		progress->inflight.count > 0;

	/* the peer must hear us on a new connection before either of us gives the other up */
	if (progress->broken && core->now < progress->contact + election_broken_timeout(core))
		return progress->sent + interval / 4;
	waiting |= core->settings.drains && core->settings.max_replay_lag != 0 &&
		raft_member_may_lead(progress->flags) && progress->health < RAFT_LAGGING &&
		progress->applied < core->visible;
	if ((waiting || read_waits_for(core, progress)) && core->now < progress->contact + interval)
		return progress->sent + interval / 4;
	return progress->sent + interval;
}

/* Returns true if a peer that may lead has stored entries that this node is still writing. */
static bool
has_faster_peer(const RaftCore *core)
{
	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		if (raft_member_may_lead(core->progress[i].flags) && core->progress[i].match > core->durable)
			return true;
	}
	return false;
}

/*
 * Handles the leader's deadlines: check quorum, a stuck disk, commit notices, heartbeats,
 * and appends that the previous step left over.
 */
void
replication_tick(RaftCore *core)
{
	/* stepping down ends the clients' sessions: not if we are alone, or all disks are stuck */
	if (core->now >= writes_stuck_at(core) && !has_faster_peer(core))
	{
		for (uint32_t i = 0; i < core->n_pending; i++)
			core->pending[i].started = core->now;
	}
	if (core->now >= quorum_deadline(core) || core->now >= writes_stuck_at(core))
	{
		convert_to(core, RAFT_FOLLOWER, core->term, 0);
		return;
	}
	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		RaftProgress *progress = &core->progress[i];
		bool		notice = core->now >= core->notice_deadline && !progress->more &&
			progress->state == RAFT_REPLICATE && progress->told_commit < core->commit;

		if ((notice || core->now >= heartbeat_at(core, progress)) && !transfer_tell(core, progress))
			send_heartbeat(core, progress);
		if (progress->more)
			replicate_to_peer(core, progress);
	}
	if (core->now >= core->notice_deadline)
		core->notice_deadline = RAFT_NEVER;
	removal_end_late_ones(core);
	health_offer_source(core, health_find_source(core, core->visible));
}

/*
 * Called when the connection to a peer has broken, which may have lost the appends in transit.  Our next heartbeat
 * finds out what has arrived.
 */
void
replication_peer_unreachable(RaftCore *core, RaftNodeId peer)
{
	RaftProgress *progress = progress_find(core, peer);

	if (progress == NULL)
		return;
	progress->broken = true;
	if (progress->state == RAFT_REPLICATE)
	{
		progress_probe(core, progress, progress->match + 1);
		progress->probing = true;
		batching_reset(core);
	}
}

RaftTime
replication_deadline(const RaftCore *core)
{
	RaftTime	deadline = core->notice_deadline;

	deadline = raft_min(deadline, writes_stuck_at(core));
	if (core->n_progress == 0)
		return deadline;
	deadline = raft_min(deadline, quorum_deadline(core));
	if (core->successor != 0)
		deadline = raft_min(deadline, core->successor_until);
	for (uint32_t i = 0; i < core->n_progress; i++)
	{
		deadline = raft_min(deadline, heartbeat_at(core, &core->progress[i]));
		if (core->progress[i].more)
			deadline = raft_min(deadline, batching_until(core, &core->progress[i]));
	}
	return deadline;
}
