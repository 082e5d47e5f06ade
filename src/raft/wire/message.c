/*-------------------------------------------------------------------------
 *
 * message.c
 *	  The types of messages.  Each has a row in the table at the end of this file.
 *
 * A body is an array of 64-bit words.  For each kind of body, one function lists the
 * fields, both for writing and for reading.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/wire/bytes.h"
#include "raft/wire/kinds.h"
#include "raft/wire/message.h"

#include <string.h>

/* Limit for numbers that only grow.  Counting never gets there; higher ones could wrap around. */
#define MAX_NUMBER		(UINT64_MAX / 2)

/* A body that is being written or read. */
typedef struct Body
{
	uint8_t    *bytes;
	uint32_t	size;			/* so far */
	uint16_t	version;
	bool		reading;
	bool		wrong;			/* a field has an invalid value */
} Body;

/* --- fields --- */

static void
number(Body *body, uint64_t *value)
{
	if (body->reading)
		*value = get_u64(body->bytes + body->size);
	else
		put_u64(body->bytes + body->size, *value);
	body->wrong |= *value > MAX_NUMBER;
	body->size += 8;
}

static void
flag(Body *body, bool *value)
{
	uint64_t	word = *value;

	number(body, &word);
	body->wrong |= word > 1;
	*value = word == 1;
}

/* Reads or writes a field whose valid values are 0 to "most", and returns the value. */
static uint32_t
small(Body *body, uint32_t value, uint32_t most)
{
	uint64_t	word = value;

	number(body, &word);
	body->wrong |= word > most;
	return word > most ? 0 : (uint32_t) word;
}

/* --- bodies --- */

static void
ask(Body *body, RaftMessage *message)
{
	number(body, &message->ask.last);
	number(body, &message->ask.last_term);
	flag(body, &message->ask.transfer);
}

static void
answer(Body *body, RaftMessage *message)
{
	flag(body, &message->answer.granted);
}

static void
append(Body *body, RaftMessage *message)
{
	number(body, &message->append.previous);
	number(body, &message->append.previous_term);
	number(body, &message->append.commit);
	number(body, &message->append.floor);
	number(body, &message->append.first);
	number(body, &message->append.lease);
	number(body, &message->append.awaited);
	message->append.source = small(body, message->append.source, UINT32_MAX);
	flag(body, &message->append.defer);
#ifdef RAFT_PROTOCOL_TRIAL
	/* repeat the commit index: this changes the format without changing the core */
	if (body->version > RAFT_PROTOCOL_MIN)
		number(body, &message->append.commit);
#endif
}

static void
accepted(Body *body, RaftMessage *message)
{
	number(body, &message->accepted.match);
	number(body, &message->accepted.received);
	number(body, &message->accepted.room);
	number(body, &message->accepted.priority);
	number(body, &message->accepted.applied);
	message->accepted.health = small(body, message->accepted.health, RAFT_STUCK);
	number(body, &message->accepted.unreached);
	number(body, &message->accepted.cost);
}

static void
rejected(Body *body, RaftMessage *message)
{
	number(body, &message->rejected.previous);
	number(body, &message->rejected.hint);
	number(body, &message->rejected.hint_term);
	number(body, &message->rejected.room);
}

static void
transfer(Body *body, RaftMessage *message)
{
	flag(body, &message->transfer.resigned);
}

static void
read_index(Body *body, RaftMessage *message)
{
	number(body, &message->read_index.index);
}

static void
forward_refused(Body *body, RaftMessage *message)
{
	message->forward_refused.reason = small(body, message->forward_refused.reason, UINT32_MAX);
}

static void
nothing(Body *body, RaftMessage *message)
{
	(void) body;
	(void) message;
}

/* --- checks --- */

static bool
is_any(const RaftMessage *message)
{
	(void) message;
	return true;
}

/* Returns true if the sender's log could have an entry with this index and term. Index 0 means no entry. */
static bool
is_entry(const RaftMessage *message, RaftIndex index, RaftTerm term)
{
	return term <= message->term && (index == 0) == (term == 0);
}

static bool
is_ask(const RaftMessage *message)
{
	return is_entry(message, message->ask.last, message->ask.last_term);
}

/* Returns true if an APPEND message is plausible. In particular, the terms of its entries must never decrease. */
static bool
is_append(const RaftMessage *message)
{
	RaftTerm	term = message->append.previous_term;

	if (!is_entry(message, message->append.previous, term) ||
		message->append.first == 0 || message->append.first > message->append.previous + 1 ||
		message->append.floor > message->append.commit)
		return false;
	for (uint32_t i = 0; i < message->n_entries; i++)
	{
		if (message->entries[i].term < term)
			return false;
		term = message->entries[i].term;
	}
	return term <= message->term;
}

static bool
is_accepted(const RaftMessage *message)
{
	return message->accepted.match <= message->accepted.received;
}

static bool
is_rejected(const RaftMessage *message)
{
	return message->rejected.previous > 0 && message->rejected.hint <= message->rejected.previous &&
		is_entry(message, message->rejected.hint, message->rejected.hint_term);
}

/*
 * Returns true if a FORWARD message is plausible.  It must have no entries of the core's kinds, nor any that
 * belong to transactions, since only the leader itself proposes those.
 */
static bool
is_forward(const RaftMessage *message)
{
	for (uint32_t i = 0; i < message->n_entries; i++)
	{
		const RaftEntry *entry = &message->entries[i];

		if (entry->term != message->term || entry->kind < RAFT_ENTRY_HOST ||
			raft_is_transaction(entry->kind) || entry->kind == RAFT_ENTRY_CHUNK ||
			entry->kind == RAFT_ENTRY_RELEASE || entry->kind == RAFT_ENTRY_PADDING ||
			entry->origin.node != message->from || entry->origin.serial == 0 ||
			entry->origin.serial > MAX_NUMBER)
			return false;
	}
	return message->n_entries > 0;
}

static bool
is_forward_refused(const RaftMessage *message)
{
	return message->forward_refused.reason <= RAFT_REFUSAL_MAX;
}

/* --- the types --- */

static const struct
{
	void		(*body) (Body *body, RaftMessage *message);
	bool		(*is_well_formed) (const RaftMessage *message);
}			types[RAFT_MSG_TYPE_MAX + 1] = {
	[RAFT_MSG_PREVOTE] = {ask, is_ask},
	[RAFT_MSG_PREVOTE_REPLY] = {answer, is_any},
	[RAFT_MSG_VOTE] = {ask, is_ask},
	[RAFT_MSG_VOTE_REPLY] = {answer, is_any},
	[RAFT_MSG_APPEND] = {append, is_append},
	[RAFT_MSG_ACCEPTED] = {accepted, is_accepted},
	[RAFT_MSG_REJECTED] = {rejected, is_rejected},
	[RAFT_MSG_NEWER_TERM] = {nothing, is_any},
	[RAFT_MSG_TRANSFER] = {transfer, is_any},
	[RAFT_MSG_READ] = {nothing, is_any},
	[RAFT_MSG_READ_INDEX] = {read_index, is_any},
	[RAFT_MSG_FORWARD] = {nothing, is_forward},
	[RAFT_MSG_FORWARD_REFUSED] = {forward_refused, is_forward_refused}
};

uint32_t
raft_body_encode(uint8_t out[RAFT_MAX_BODY], const RaftMessage *message, uint16_t version)
{
	Body		body = {.bytes = out,.version = version};
	RaftMessage copy = *message;

	types[message->type].body(&body, &copy);
	return body.size;
}

bool
raft_body_decode(const uint8_t *bytes, size_t size, RaftMessage *message, uint16_t version)
{
	uint8_t		padded[RAFT_MAX_BODY] = {0};	/* so that we can read a body that is too short */
	Body		body = {.bytes = padded,.version = version,.reading = true};

	if (message->type < 1 || message->type > RAFT_MSG_TYPE_MAX || size > sizeof(padded))
		return false;
	memcpy(padded, bytes, size);
	types[message->type].body(&body, message);
	return body.size == size && !body.wrong;
}

bool
raft_message_is_well_formed(const RaftMessage *message)
{
	return message->from != 0 && message->to != 0 && message->boot != 0 &&
		message->term != 0 && message->term <= MAX_NUMBER &&
		types[message->type].is_well_formed(message);
}
