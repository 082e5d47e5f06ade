/*-------------------------------------------------------------------------
 *
 * append.c
 *	  The follower's side of AppendEntries (§5.3).
 *
 *		ours	1 1 2 2 2 3		prev = (4, term 2), entries 5:2 6:4 7:4
 *							^
 *		5 agrees, 6 conflicts: truncate from 6, append 6:4 7:4
 *
 * An entry that agrees is skipped, not truncated: an old, shorter append that arrives
 * late must not remove what a newer one has brought.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/*
 * Returns how many bytes of entries we can take after a log index at which our log agrees with the leader's.  If
 * we have entries after that index, they either equal the leader's or will be truncated.  We need not know how
 * much room that frees before the leader's entries arrive.
 */
static uint64_t
room_behind(const RaftCore *core, RaftIndex index)
{
	if (core->blocked)
		return 0;
	return index < core->trail.last ? RAFT_ROOM_ENOUGH : core->room;
}

/*
 * Acknowledges the entries that are durable and agree with the leader's log.  We must not report our own last
 * index, because the end of our log may be left over from another term.
 */
static void
send_ack(RaftCore *core, uint64_t round)
{
	RaftMessage reply = {.type = RAFT_MSG_ACCEPTED,.to = core->leader,.round = round};
	RaftIndex	match = raft_min(core->verified, core->durable);

	reply.accepted.match = match;
	reply.accepted.received = core->verified;
	reply.accepted.room = room_behind(core, core->verified);
	reply.accepted.priority = core->settings.priority;
	reply.accepted.applied = core->visible;
	reply.accepted.health = health_of_self(core);
	reply.accepted.unreached = core->unreached;
	writes_send(core, &reply, writes_op_of(core, match));
}

/*
 * Rejects an append because the logs differ at the previous index, and says where they
 * may still agree.  That is never before the last dropped entry: earlier terms are
 * unknown, and no correct leader differs there.
 */
static void
send_rejection(RaftCore *core, const RaftMessage *message)
{
	RaftMessage reply = {.type = RAFT_MSG_REJECTED,.to = core->leader,.round = message->round};
	RaftIndex	previous = message->append.previous;
	RaftIndex	hint = trail_last_not_above(&core->trail, previous - 1,
											message->append.previous_term);

	hint = raft_max(hint, core->trail.first - 1);
	reply.rejected.previous = previous;
	reply.rejected.hint = hint;
	reply.rejected.hint_term = trail_term_at(&core->trail, hint);
	reply.rejected.room = room_behind(core, hint);
	writes_send(core, &reply, 0);
}

/* Returns the number of bytes that a truncation from this index on frees. */
static uint64_t
bytes_from(const RaftCore *core, RaftIndex from)
{
	uint64_t	bytes = 0;

	while (from <= core->trail.last)
	{
		uint32_t	part = 0;
		RaftIndex	end = core->batch_end(core->batch_end_arg, from, core->trail.last,
										  INT32_MAX, &part);

		raft_assert(core, end >= from && end <= core->trail.last);
		bytes += part;
		from = end + 1;
	}
	return bytes;
}

/*
 * Returns how many of the entries fit into the host's log, and subtracts their size from the free room.  Our own
 * entries from "first" on, if any, will have been truncated.
 */
static uint32_t
count_fitting(RaftCore *core, const RaftEntry *entries, uint32_t n_entries, RaftIndex first)
{
	uint64_t	needed = 0;
	uint32_t	n = 0;

	for (uint32_t i = 0; i < n_entries; i++)
		needed += RAFT_ENTRY_OVERHEAD + entries[i].size;
	/* this walks through the log, so do it only if it matters */
	if (needed > core->room)
		core->room += bytes_from(core, first);
	for (; n < n_entries && RAFT_ENTRY_OVERHEAD + entries[n].size <= core->room; n++)
		if (core->room < RAFT_ROOM_ENOUGH)
			core->room -= RAFT_ENTRY_OVERHEAD + entries[n].size;
	return n;
}

/*
 * Returns how many of the entries can be stored.  The number of term runs (see trail.c) is limited, and a
 * configuration that cannot be decoded ends the batch.  The leader sends the rest again.
 */
static uint32_t
count_acceptable(const RaftCore *core, const RaftEntry *entries, uint32_t n_entries)
{
	uint32_t	runs = core->trail.n_runs;
	RaftTerm	term = trail_last_term(&core->trail);
	RaftConfig	config;

	for (uint32_t i = 0; i < n_entries; i++)
	{
		/* an empty log's first entry starts a run even if dropped entries had its term */
		if ((runs == 0 || entries[i].term != term) && ++runs > RAFT_LIMIT_RUNS)
			return i;
		term = entries[i].term;
		if (entries[i].kind == RAFT_ENTRY_CONFIG &&
			!raft_host_decode_config(entries[i].data, entries[i].size, &config))
			return i;
	}
	return n_entries;
}

/* Appends a received entry to our log. If it is a configuration, that is active from now on. */
static void
append_entry(RaftCore *core, const RaftEntry *entry)
{
	RaftConfig	config;
	bool		decodes;

	trail_append(&core->trail, entry->term, 1);
	if (entry->kind != RAFT_ENTRY_CONFIG)
		return;
	decodes = raft_host_decode_config(entry->data, entry->size, &config);
	raft_assert(core, decodes); /* count_acceptable() has checked this */
	config.index = core->trail.last;
	membership_add(core, &config);
}

/*
 * Stores the message's entries from "skip" on.  The first of them conflicts with our log
 * or is after its end.  Returns the number of entries stored.
 */
static uint32_t
store_entries(RaftCore *core, const RaftMessage *message, uint32_t skip)
{
	RaftIndex	first = message->append.previous + 1 + skip;
	RaftIndex	truncate_from = 0;
	uint32_t	n = count_fitting(core, message->entries + skip, message->n_entries - skip, first);
	uint32_t	taken;

	if (first <= core->trail.last)
	{
		/* committed entries never change; see stop_if_contradicted() */
		raft_assert(core, first > core->commit);
		/* a leader never rewrites its own log within its term */
		raft_assert(core, first > core->verified);
		truncate_from = first;
		trail_truncate(&core->trail, first);
		membership_truncate(core, first);
		writes_truncated(core, first);
	}
	taken = count_acceptable(core, message->entries + skip, n);
	core->blocked = taken < n;
	n = taken;
	for (uint32_t i = 0; i < n; i++)
		append_entry(core, &message->entries[skip + i]);
	if (n > 0 || truncate_from != 0)
	{
		RaftOp		op = writes_start(core, truncate_from,
									  n > 0 ? RAFT_WRITE_EVENT : RAFT_WRITE_NOTHING, skip, n);

		if (core->ack_first == 0)
			core->ack_first = op;
		core->ack_last = op;
		core->ack_round = message->round;
	}
	return n;
}

/*
 * Returns the number of entries at the start of the message that our log already has.
 * Dropped entries were committed, so they are the same.
 */
static uint32_t
count_agreeing(const RaftCore *core, const RaftMessage *message)
{
	RaftIndex	first = message->append.previous + 1;
	uint32_t	n = 0;

	if (message->append.previous + message->n_entries < core->trail.first)
		return message->n_entries;
	if (first < core->trail.first)
	{
		n = (uint32_t) (core->trail.first - first);
		/* the term of the last dropped entry is known; only an incorrect leader has another one */
		raft_assert(core, message->entries[n - 1].term == core->trail.base_term);
	}
	while (n < message->n_entries &&
		   first + n <= core->trail.last &&
		   trail_term_at(&core->trail, first + n) == message->entries[n].term)
		n++;
	return n;
}

/*
 * Takes over the leader's commit index, and the index up to which every member has the
 * log.  The commit index is limited to what the leader has confirmed, because only that
 * part of the logs is known to be equal.
 */
static void
follow_commit(RaftCore *core, const RaftMessage *message)
{
	RaftIndex	commit = raft_min(message->append.commit, core->verified);

	core->commit = raft_max(core->commit, commit);
	core->floor = raft_min(message->append.floor, core->commit);
	witness_release(core, raft_max(message->append.first, 1) - 1);
}

/*
 * Stops the core, and returns true, if an append names another term than ours for a committed
 * entry.
 *
 * That cannot happen in Raft, but it does if the leader's voters were restored from older copies.
 * Following that leader, or taking its Raft snapshot, would destroy acknowledged commits.
 */
static bool
stop_if_contradicted(RaftCore *core, const RaftMessage *message)
{
	RaftIndex	previous = message->append.previous;

	/* only the newest configuration can be uncommitted */
	RaftIndex	committed = raft_max(core->commit, core->configs[0].index);
	RaftIndex	last = raft_min(core->trail.last, previous + message->n_entries);
	RaftIndex	end = raft_min(committed, last);

	for (RaftIndex index = raft_max(previous, core->trail.first - 1); index <= end; index++)
	{
		RaftTerm	term = index == previous ? message->append.previous_term :
			message->entries[index - previous - 1].term;
		RaftAction *action;

		if (term == trail_term_at(&core->trail, index))
			continue;
		action = raft_add_action(core, RAFT_ACTION_CONTRADICTED);
		action->u.contradicted.leader = message->from;
		action->u.contradicted.index = index;
		core->stopped = true;
		return true;
	}
	return false;
}

/* Handles AppendEntries of our own term from its possible leader; the caller handles others. */
void
append_receive(RaftCore *core, const RaftMessage *message)
{
	RaftIndex	previous = message->append.previous;
	uint32_t	agreeing;
	uint32_t	stored = 0;

	raft_assert(core, message->term == core->term);
	/* a term has only one leader: the sender is a stranger, or two nodes have the same identity */
	if (core->role == RAFT_LEADER || (core->leader != 0 && core->leader != message->from))
		return;
	if (stop_if_contradicted(core, message))
		return;
	if (core->leader != message->from)
		convert_to(core, RAFT_FOLLOWER, core->term, message->from);
	core->leader_contact = core->now;
	lease_grant(core, message->append.lease);
	core->leader_broken = false;
	core->early_retries = 0;
	core->room = raft_min(core->event->u.receive.room, RAFT_ROOM_ENOUGH);
	core->unreached = core->event->u.receive.unreached;
	election_reset_timer(core);
	election_defer(core, message->append.defer);

	/*
	 * Messages from the leader travel on another connection than ours to it.  So we may read the
	 * last heartbeat of a killed leader after we have heard that our connection broke.  As long as
	 * the leader accepts no new connection, we keep the shortened election timer of
	 * election_leader_unreachable().
	 */
	if (core->event->u.receive.sender_is_down)
		election_leader_unreachable(core);

	if (previous + 1 >= core->trail.first &&
		(previous > core->trail.last ||
		 trail_term_at(&core->trail, previous) != message->append.previous_term))
	{
		snapshot_look_for_need(core, message);
		send_rejection(core, message);
		return;
	}

	agreeing = count_agreeing(core, message);
	if (agreeing < message->n_entries)
		stored = store_entries(core, message, agreeing);

	/*
	 * Dropped entries cannot be compared, but they were committed, so every later leader has them.
	 * The entries that we still have are compared even if they are committed, to detect a leader
	 * that has lost them.
	 */
	core->verified = raft_max(core->verified,
							  raft_max(previous + agreeing + stored, core->trail.first - 1));
	raft_assert(core, core->verified <= core->trail.last);
	follow_commit(core, message);
	health_offer_source(core, message->append.source);
	remote_apply_await(core, message->append.awaited);
	core->accepted_round = message->round;

	if (stored == 0)
		send_ack(core, message->round);
}

/* Tells the leader how far we have applied, by acknowledging its last append again. */
void
append_applied(RaftCore *core)
{
	if (core->accepted_round == 0)
		return;
	raft_assert(core, core->role == RAFT_FOLLOWER && core->leader != 0);
	send_ack(core, core->accepted_round);
}

/* After a write has become durable, acknowledges the appends that waited, in one message. */
void
append_wrote(RaftCore *core)
{
	if (core->ack_first == 0 || core->synced < core->ack_first)
		return;
	raft_assert(core, core->role == RAFT_FOLLOWER && core->leader != 0);
	core->ack_first = core->synced >= core->ack_last ? 0 : core->synced + 1;
	send_ack(core, core->ack_round);
}
