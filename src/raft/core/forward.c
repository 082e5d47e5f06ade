/*-------------------------------------------------------------------------
 *
 * forward.c
 *	  Lets a follower pass proposals to its leader, which appends ("places") each at most once.
 *
 *		follower		FORWARD, term 5, serials 41 42 ------> leader of term 5
 *																places 41 42, remembers them
 *						FORWARD, term 5, serials 41 42 ------> has placed them: does nothing
 *						<------ APPEND with both entries
 *
 * The message may be lost, so the follower's host resends it until the entries arrive.  The
 * leader takes it only in the term for which it was sent, and recognizes what it has placed in
 * this term by the serial numbers.  So nothing about this needs to be stored durably or
 * replicated: when an entry of a newer term is committed, the entries of the older term are
 * either before it or will never be committed.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

#define WORDS	(RAFT_FORWARD_WINDOW / 64)

/* --- the follower --- */

static uint64_t
encoded_size(const RaftEntry *entries, uint32_t n_entries)
{
	uint64_t	size = 0;

	for (uint32_t i = 0; i < n_entries; i++)
		size += RAFT_ENTRY_OVERHEAD + entries[i].size;
	return size;
}

/* Sends the event's entries to the leader at once: the message points into the event. */
void
forward_send(RaftCore *core)
{
	const RaftEntry *entries = core->event->u.forward.entries;
	uint32_t	n = core->event->u.forward.n_entries;
	RaftMessage message = {
		.type = RAFT_MSG_FORWARD,.to = core->leader,.n_entries = n,
		.round = ++core->round,.entries = entries
	};

	raft_assert(core, n > 0);
	raft_assert(core, core->event->u.forward.term <= core->term);
	for (uint32_t i = 0; i < n; i++)
		raft_assert(core, entries[i].kind >= RAFT_ENTRY_HOST &&
					entries[i].origin.node == core->self && entries[i].origin.serial != 0);
	if (core->stopped)
		replication_refuse(core, RAFT_REFUSED_STOPPED);
	else if (core->role != RAFT_FOLLOWER || core->leader == 0 ||
			 core->event->u.forward.term != core->term || core->term_op > core->synced)
		replication_refuse(core, RAFT_REFUSED_NOT_LEADER);
	else if (n > 1 && encoded_size(entries, n) > core->settings.max_batch_bytes)
		replication_refuse(core, RAFT_REFUSED_SIZE);
	else
		writes_send(core, &message, 0);
}

/* Handles the leader's answer that it has not appended the entries that we forwarded. */
void
forward_receive_refused(RaftCore *core, const RaftMessage *message)
{
	RaftAction *action = raft_add_action(core, RAFT_ACTION_FORWARD_REFUSED);

	action->u.forward_refused.round = message->round;
	action->u.forward_refused.reason = (RaftRefusal) message->forward_refused.reason;
}

/* --- the leader --- */

static bool
is_among(const uint64_t *serials, uint64_t serial)
{
	return ((serials[serial / 64 % WORDS] >> (serial % 64)) & 1) != 0;
}

static void
add_serials(uint64_t *serials, const RaftMessage *message)
{
	for (uint32_t i = 0; i < message->n_entries; i++)
	{
		uint64_t	serial = message->entries[i].origin.serial;

		serials[serial / 64 % WORDS] |= UINT64_C(1) << (serial % 64);
	}
}

/*
 * Advances the window of a member's recent serial numbers so that it includes this one.  We move it by whole words
 * of the bitmaps, forgetting the oldest numbers, as in RFC 6479.
 */
static void
advance_window(RaftWindow *window, uint64_t serial)
{
	uint64_t	word = window->newest / 64;

	if (serial <= window->newest)
		return;
	for (uint32_t i = 0; i < WORDS && word < serial / 64; i++)
	{
		word++;
		window->placed[word % WORDS] = window->refused[word % WORDS] = 0;
	}
	window->newest = serial;
}

static void
send_refusal(RaftCore *core, const RaftMessage *forward, RaftRefusal reason)
{
	RaftMessage message = {
		.type = RAFT_MSG_FORWARD_REFUSED,.to = forward->from,.round = forward->round,
		.forward_refused = {.reason = reason}
	};

	writes_send(core, &message, 0);
}

/*
 * Refuses forwarded entries for good.  The follower may tell their proposers that they have failed, so we remember
 * the serial numbers, and append none of these entries if they arrive again.
 */
static void
refuse_finally(RaftCore *core, RaftWindow *window, const RaftMessage *message)
{
	add_serials(window->refused, message);
	send_refusal(core, message, RAFT_REFUSED_FULL);
}

typedef enum Known
{
	NEW,
	PLACED,						/* we have appended at least one of the entries */
	REFUSED,					/* we have refused at least one, and appended none */
	FORGOTTEN					/* at least one is too old for us to remember */
} Known;

/* Returns whether we have seen any entry of this forwarding message before, and what we did with it. */
static Known
look_up_serials(RaftWindow *window, const RaftMessage *message)
{
	Known		known = NEW;

	for (uint32_t i = 0; i < message->n_entries; i++)
		advance_window(window, message->entries[i].origin.serial);
	for (uint32_t i = 0; i < message->n_entries; i++)
	{
		uint64_t	serial = message->entries[i].origin.serial;

		if (serial / 64 + WORDS <= window->newest / 64)
			return FORGOTTEN;
		if (is_among(window->placed, serial))
			return PLACED;
		if (is_among(window->refused, serial))
			known = REFUSED;
	}
	return known;
}

/* Appends the entries that a member has forwarded, all or none, unless we have seen any of them before. */
static void
take_forwarded(RaftCore *core, RaftWindow *window, const RaftMessage *message)
{
	Known		known = look_up_serials(window, message);
	bool		fits = encoded_size(message->entries, message->n_entries) <=
		core->event->u.receive.room;

	if (known == PLACED)
		return;					/* a duplicate, or the host will resend the others without it */
	if (known == FORGOTTEN)
		send_refusal(core, message, RAFT_REFUSED_LATE);
	else if (known == REFUSED || !fits)
		refuse_finally(core, window, message);
	else
	{
		add_serials(window->placed, message);
		replication_place(core, message->n_entries);
	}
}

/* Handles the proposals that a member has forwarded to us, the leader of its term. */
void
forward_receive(RaftCore *core, const RaftMessage *message)
{
	RaftProgress *progress = progress_find(core, message->from);

	raft_assert(core, message->term == core->term);
	if (core->role != RAFT_LEADER)
		send_refusal(core, message, RAFT_REFUSED_NOT_LEADER);
	else if (progress == NULL || progress->flags == 0)
		send_refusal(core, message, RAFT_REFUSED_STRANGER);
	else if (core->successor != 0 || witness_is_self(core))
		send_refusal(core, message, RAFT_REFUSED_TRANSFER);
	else
	{
		batching_note_client(core, progress);
		take_forwarded(core, &progress->forwarded, message);
	}
}
