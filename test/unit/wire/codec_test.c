/*-------------------------------------------------------------------------
 *
 * codec_test.c
 *	  The byte formats: round trips, and invalid bytes.
 *
 * Every input is in an allocation of exactly its size, so that AddressSanitizer detects a read of a
 * single byte too many.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "../../sim/sim.h"

#define MAX_RECORD		(RAFT_RECORD_HEADER + 4096)
#define MAX_ENTRIES		16

static const uint8_t group[RAFT_GROUP_ID_BYTES] = "a codec group";

/* ----------------------------------------------------------------- input */

static RaftEntry
random_entry(Rng *rng, RaftTerm term, uint32_t max_size)
{
	RaftEntry	entry = {
		.term = term,.clock = rng_next(rng),.wall_clock = rng_next(rng),
		.size = (uint32_t) rng_below(rng, max_size + 1),
		.kind = (uint8_t) rng_between(rng, 1, UINT8_MAX),
		.origin = {.node = (RaftNodeId) rng_next(rng),.slot = (uint32_t) rng_next(rng),
		.serial = rng_next(rng)}
	};
	uint8_t    *data = run_alloc(entry.size);

	for (uint32_t i = 0; i < entry.size; i++)
		data[i] = (uint8_t) rng_next(rng);
	entry.data = data;
	return entry;
}

static uint8_t *
encode_record(RaftIndex index, const RaftEntry *entry, uint32_t *size)
{
	uint8_t    *bytes;

	*size = RAFT_RECORD_HEADER + entry->size;
	bytes = run_alloc(*size);
	raft_record_header(bytes, index, entry);
	if (entry->size > 0)
		memcpy(bytes + RAFT_RECORD_HEADER, entry->data, entry->size);
	return bytes;
}

/* Makes a message of a type.  No field is 0, so that a forgotten one is noticed. */
static RaftMessage
random_message(Rng *rng, RaftMessageType type)
{
	RaftMessage message = {
		.type = type,
		.from = (RaftNodeId) rng_between(rng, 1, 1000),
		.to = (RaftNodeId) rng_between(rng, 1001, 2000),
		.boot = rng_between(rng, 1, 1000),.term = rng_between(rng, 20, 1000),
		.round = rng_next(rng)
	};
	RaftIndex	index = rng_between(rng, 1, 100000);
	RaftIndex	later = index + rng_below(rng, 100000);
	RaftTerm	term = rng_between(rng, 1, 10);
	uint64_t	room = rng_between(rng, 1, RAFT_ROOM_ENOUGH);

	switch (type)
	{
		case RAFT_MSG_PREVOTE:
		case RAFT_MSG_VOTE:
			message.ask.last = index;
			message.ask.last_term = term;
			message.ask.transfer = rng_percent(rng, 50);
			break;
		case RAFT_MSG_PREVOTE_REPLY:
		case RAFT_MSG_VOTE_REPLY:
			message.answer.granted = rng_percent(rng, 50);
			break;
		case RAFT_MSG_APPEND:
			message.append.previous = index;
			message.append.previous_term = term;
			message.append.commit = later;
			message.append.floor = rng_between(rng, 1, later);
			message.append.first = rng_between(rng, 1, index + 1);
			message.append.lease = rng_between(rng, 1, 1000);
			message.append.source = (RaftNodeId) rng_between(rng, 1, 1000);
			message.append.awaited = message.append.commit / 2;
			message.append.defer = rng_percent(rng, 50);
			break;
		case RAFT_MSG_ACCEPTED:
			message.accepted.match = index;
			message.accepted.received = later;
			message.accepted.room = room;
			message.accepted.priority = rng_below(rng, 1000);
			message.accepted.applied = rng_below(rng, 1000);
			message.accepted.health = (RaftHealth) rng_below(rng, RAFT_STUCK + 1);
			message.accepted.unreached = rng_below(rng, 1000);
			message.accepted.cost = rng_below(rng, 1000);
			break;
		case RAFT_MSG_REJECTED:
			message.rejected.previous = later;
			message.rejected.hint = index;
			message.rejected.hint_term = term;
			message.rejected.room = room;
			break;
		case RAFT_MSG_NEWER_TERM:
			break;
		case RAFT_MSG_TRANSFER:
			message.transfer.resigned = rng_percent(rng, 50);
			break;
		case RAFT_MSG_READ:
		case RAFT_MSG_FORWARD:
			break;
		case RAFT_MSG_READ_INDEX:
			message.read_index.index = index;
			break;
		case RAFT_MSG_FORWARD_REFUSED:
			message.forward_refused.reason = (uint32_t) rng_between(rng, 1, RAFT_REFUSAL_MAX);
			break;
	}
	return message;
}

/* Makes a frame in an allocation of its size, from existing records. */
static uint8_t *
build_frame(const RaftMessage *message, uint16_t version, uint8_t *const *records,
			const uint32_t *sizes, uint32_t n, uint32_t *size)
{
	uint8_t		header[RAFT_MAX_FRAME_HEADER];
	uint32_t	total = 0;
	uint32_t	at;
	uint8_t    *frame;

	for (uint32_t i = 0; i < n; i++)
		total += sizes[i];
	at = raft_frame_header(header, version, group, message, total);
	*size = at + total;
	frame = run_alloc(*size);
	memcpy(frame, header, at);
	for (uint32_t i = 0; i < n; at += sizes[i++])
		memcpy(frame + at, records[i], sizes[i]);
	return frame;
}

/* Encodes a message.  An append gets n entries with ascending terms, and a forward one more. */
static uint8_t *
encode_frame(Rng *rng, RaftMessage *message, uint16_t version, uint32_t n, RaftEntry *entries,
			 uint32_t *size)
{
	uint8_t    *records[MAX_ENTRIES];
	uint32_t	sizes[MAX_ENTRIES];
	RaftTerm	term = message->append.previous_term + 1;
	RaftIndex	previous = message->append.previous;
	bool		forward = message->type == RAFT_MSG_FORWARD;

	message->n_entries = message->type == RAFT_MSG_APPEND ? n : forward ? 1 + n % MAX_ENTRIES : 0;
	if (forward)
	{
		term = message->term;
		previous = 0;
	}
	for (uint32_t i = 0; i < message->n_entries; i++)
	{
		term += rng_below(rng, 2);
		if (term > message->term)
			term = message->term;
		entries[i] = random_entry(rng, term, 40);
		if (forward)
		{
			entries[i].kind |= 32;	/* above those that only a leader proposes */
			entries[i].origin.node = message->from;
			entries[i].origin.serial = rng_between(rng, 1, 1000);
		}
		records[i] = encode_record(previous + 1 + i, &entries[i], &sizes[i]);
	}
	return build_frame(message, version, records, sizes, message->n_entries, size);
}

static RaftDecodeResult
decode_frame(const uint8_t *bytes, size_t size, RaftMessage *message, RaftEntry *scratch)
{
	uint8_t		got[RAFT_GROUP_ID_BYTES];

	return raft_frame_decode(bytes, size, got, message, scratch, MAX_ENTRIES);
}

static bool
same_entry(const RaftEntry *a, const RaftEntry *b)
{
	return a->term == b->term && a->clock == b->clock && a->wall_clock == b->wall_clock &&
		a->kind == b->kind && a->size == b->size &&
		a->origin.node == b->origin.node && a->origin.slot == b->origin.slot &&
		a->origin.serial == b->origin.serial &&
		(a->size == 0 || memcmp(a->data, b->data, a->size) == 0);
}

static void
put_u32(uint8_t *bytes, uint32_t value)
{
	for (int i = 0; i < 4; i++)
		bytes[i] = (uint8_t) (value >> (8 * i));
}

/* Corrects the checksum of a header, which covers the bytes from 8 to end, and then the length. */
static void
sign(uint8_t *bytes, size_t end)
{
	uint32_t	crc = raft_host_crc32c(0, bytes + 8, end - 8);

	put_u32(bytes + 4, raft_host_crc32c(crc, bytes, 4));
}

/* Changes the version in a frame. */
static void
relabel(uint8_t *frame, uint16_t version)
{
	frame[8] = (uint8_t) version;
	frame[9] = (uint8_t) (version >> 8);
	sign(frame, raft_frame_header_size(frame));
}

/* ------------------------------------------------------------- the tests */

/* Checks the check value of CRC-32C, and that a checksum can be computed in pieces. */
static void
codec_crc(Sim *sim)
{
	const char *text = "123456789";

	sim_check(sim, raft_host_crc32c(0, text, 9) == 0xE3069283, "not CRC-32C");
	for (size_t i = 0; i <= 9; i++)
		sim_check(sim, raft_host_crc32c(raft_host_crc32c(0, text, i), text +i,
										9 - i) == 0xE3069283,
				  "pieces of %zu and %zu bytes do not chain", i, 9 - i);
}

static void
codec_record_round_trip(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;

	for (int i = 0; i < 50; i++)
	{
		RaftEntry	entry = random_entry(rng, rng_between(rng, 1, UINT64_MAX - 1),
										 i == 0 ? 0 : 4096);
		RaftIndex	index = rng_between(rng, 1, UINT64_MAX - 1);
		uint32_t	size,
					length;
		uint8_t    *bytes = encode_record(index, &entry, &size);
		RaftEntry	decoded;
		RaftIndex	decoded_index;
		RaftDecodeResult result = raft_record_decode(bytes, size, MAX_RECORD, &decoded_index,
													 &decoded, &length);

		sim_check(sim, result == RAFT_DECODE_OK, "a record is refused: %s",
				  raft_decode_message(result));
		sim_check(sim, decoded_index == index && length == size && same_entry(&entry, &decoded) &&
				  raft_record_length(bytes) == size, "a record came back changed");
		sim_check(sim, raft_record_decode(bytes, size, size - 1, &decoded_index, &decoded,
										  &length) ==
				  RAFT_DECODE_LENGTH, "a record over the limit is accepted");
		raft_record_set_xid(bytes, index);
		sim_check(sim, raft_record_xid(bytes) == index &&
				  raft_record_decode(bytes, size, size, &decoded_index, &decoded, &length) ==
				  RAFT_DECODE_OK, "a record with an xid is refused");
	}
}

/* A torn or damaged record is never accepted. */
static void
codec_record_damage(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;
	RaftEntry	entry = random_entry(rng, 5, 60);
	RaftEntry	decoded;
	RaftIndex	index;
	uint32_t	size,
				length;
	uint8_t    *bytes = encode_record(7, &entry, &size);

	for (uint32_t n = 0; n < size; n++)
		sim_check(sim, raft_record_decode(run_copy(bytes, n), n, MAX_RECORD, &index, &decoded,
										  &length) ==
				  RAFT_DECODE_SHORT, "a record torn after %u bytes is not short", n);
	for (uint32_t bit = 0; bit < size * 8; bit++)
	{
		uint8_t    *bad = run_copy(bytes, size);

		bad[bit / 8] ^= (uint8_t) (1 << (bit % 8));
		sim_check(sim, raft_record_decode(bad, size, MAX_RECORD, &index, &decoded, &length) !=
				  RAFT_DECODE_OK, "a record with bit %u flipped is accepted", bit);
	}
}

/* Round trips for every type in every version. */
static void
codec_frame_round_trip(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;

	for (int i = 0; i < 10 * RAFT_MSG_TYPE_MAX; i++)
	{
		RaftEntry	entries[MAX_ENTRIES],
					scratch[MAX_ENTRIES];
		RaftMessage message = random_message(rng, (RaftMessageType) (1 + i % RAFT_MSG_TYPE_MAX)),
					decoded;
		uint16_t	version = (uint16_t) rng_between(rng, RAFT_PROTOCOL_MIN, RAFT_PROTOCOL_MAX);
		uint8_t		got[RAFT_GROUP_ID_BYTES];
		uint32_t	size;
		uint8_t    *frame = encode_frame(rng, &message, version,
										 (uint32_t) rng_below(rng, MAX_ENTRIES + 1),
										 entries, &size);
		RaftDecodeResult result = raft_frame_decode(frame, size, got, &decoded, scratch,
													MAX_ENTRIES);

		sim_check(sim, result == RAFT_DECODE_OK, "a frame with a %s is refused: %s",
				  raft_message_name(message.type), raft_decode_message(result));
		sim_check(sim, memcmp(got, group, sizeof(group)) == 0 && raft_frame_length(frame) == size &&
				  raft_frame_version(frame) == version,
				  "a frame's group, length or version came back changed");
		for (uint32_t k = 0; k < message.n_entries; k++)
			sim_check(sim, same_entry(&decoded.entries[k], &entries[k]),
					  "an entry came back changed");
		decoded.entries = NULL;
		sim_check(sim, memcmp(&decoded, &message, sizeof(message)) == 0, "a %s came back changed",
				  raft_message_name(message.type));
	}
}

/* A frame that is truncated, damaged, or followed by more bytes is not accepted. */
static void
codec_frame_damage(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;
	RaftEntry	entries[MAX_ENTRIES],
				scratch[MAX_ENTRIES];
	RaftMessage message = random_message(rng, RAFT_MSG_APPEND),
				decoded;
	uint32_t	size;
	uint8_t    *frame = encode_frame(rng, &message, RAFT_PROTOCOL_MAX, 3, entries, &size);
	uint8_t    *longer;

	for (uint32_t n = 0; n < size; n++)
		sim_check(sim, decode_frame(run_copy(frame, n), n, &decoded, scratch) != RAFT_DECODE_OK,
				  "a frame cut after %u bytes is accepted", n);
	for (uint32_t bit = 0; bit < size * 8; bit++)
	{
		uint8_t    *bad = run_copy(frame, size);

		bad[bit / 8] ^= (uint8_t) (1 << (bit % 8));
		sim_check(sim, decode_frame(bad, size, &decoded, scratch) != RAFT_DECODE_OK,
				  "a frame with bit %u flipped is accepted", bit);
	}
	longer = run_alloc(size + 1);
	memcpy(longer, frame, size);
	sim_check(sim, decode_frame(longer, size + 1, &decoded, scratch) != RAFT_DECODE_OK,
			  "a frame with a byte behind its end is accepted");
}

/* Decodes an append of two entries with one wrong field and correct checksums. */
static RaftDecodeResult
decode_wrong_append(Rng *rng, RaftIndex second_index, RaftTerm first_term, RaftTerm second_term,
					uint32_t count)
{
	RaftMessage message = random_message(rng, RAFT_MSG_APPEND),
				decoded;
	RaftEntry	entries[2],
				scratch[MAX_ENTRIES];
	uint8_t    *records[2];
	uint32_t	sizes[2];
	uint32_t	size;
	uint8_t    *frame;

	message.append.previous = 10;
	message.append.previous_term = 2;
	message.append.first = 1;
	message.term = 5;
	message.n_entries = count;
	entries[0] = random_entry(rng, first_term, 20);
	entries[1] = random_entry(rng, second_term, 20);
	records[0] = encode_record(11, &entries[0], &sizes[0]);
	records[1] = encode_record(second_index, &entries[1], &sizes[1]);
	frame = build_frame(&message, RAFT_PROTOCOL_MAX, records, sizes, 2, &size);
	return decode_frame(frame, size, &decoded, scratch);
}

/* Frames with wrong contents are refused even if the checksums are correct. */
static void
codec_frame_rules(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;

	sim_check(sim, decode_wrong_append(rng, 12, 3, 5, 2) == RAFT_DECODE_OK,
			  "a right append is refused");
	sim_check(sim, decode_wrong_append(rng, 13, 3, 5, 2) != RAFT_DECODE_OK,
			  "a gap in the indexes is accepted");
	sim_check(sim, decode_wrong_append(rng, 12, 4, 3, 2) != RAFT_DECODE_OK,
			  "terms that go back are accepted");
	sim_check(sim, decode_wrong_append(rng, 12, 1, 3, 2) != RAFT_DECODE_OK,
			  "a term before the previous one is accepted");
	sim_check(sim, decode_wrong_append(rng, 12, 3, 6, 2) != RAFT_DECODE_OK,
			  "a term above the sender's is accepted");
	sim_check(sim, decode_wrong_append(rng, 12, 3, 5, 1) != RAFT_DECODE_OK,
			  "a record too many is accepted");
	sim_check(sim, decode_wrong_append(rng, 12, 3, 5, 3) != RAFT_DECODE_OK,
			  "a record too few is accepted");
	sim_check(sim, decode_wrong_append(rng, 12, 3, 5, UINT32_MAX) != RAFT_DECODE_OK,
			  "four billion records are accepted");
	sim_check(sim, decode_wrong_append(rng, 12, 3, 5, MAX_ENTRIES + 1) != RAFT_DECODE_OK,
			  "more entries than the receiver has room for are accepted");
}

/* A node forwards only its own proposals, with serial numbers, for the leader of its term. */
static void
codec_forward_rules(Sim *sim)
{
	const RaftEntry right = {.term = 5,.kind = RAFT_ENTRY_HOST,
	.origin = {.node = 1,.serial = 9}};
	RaftEntry	entries[] = {right, right, right, right, right, right, right, right, right, right};
	RaftMessage message = {.type = RAFT_MSG_FORWARD,.from = 1,.to = 2,.boot = 1,.term = 5,
	.n_entries = 1};

	entries[1].term = 4;
	entries[2].kind = RAFT_ENTRY_CONFIG;
	entries[3].origin.node = 2;
	entries[4].origin.serial = 0;
	entries[5].origin.serial = UINT64_MAX;
	entries[6].kind = RAFT_ENTRY_TRANSACTION;
	entries[7].kind = RAFT_ENTRY_CHUNK;
	entries[8].kind = RAFT_ENTRY_RELEASE;
	entries[9].kind = RAFT_ENTRY_PADDING;
	for (size_t i = 0; i < lengthof(entries); i++)
	{
		RaftEntry	scratch[MAX_ENTRIES];
		RaftMessage decoded;
		uint32_t	record_size,
					size;
		uint8_t    *record = encode_record(1, &entries[i], &record_size);
		uint8_t    *frame = build_frame(&message, RAFT_PROTOCOL_MAX, &record, &record_size, 1,
										&size);

		sim_check(sim, decode_frame(frame, size, &decoded,
									scratch) == (i == 0 ? RAFT_DECODE_OK : RAFT_DECODE_MALFORMED),
				  "forwarded entry %zu", i);
	}
}

/* A frame is decoded according to its own version, and never as another one. */
static void
codec_frame_versions(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;
	RaftMessage message = random_message(rng, RAFT_MSG_APPEND),
				decoded;
	uint32_t	size;

	for (uint16_t version = RAFT_PROTOCOL_MIN; version <= RAFT_PROTOCOL_MAX; version++)
		for (uint16_t label = 0; label <= RAFT_PROTOCOL_MAX + 1; label++)
		{
			uint8_t    *frame = encode_frame(rng, &message, version, 0, NULL, &size);
			RaftDecodeResult expected = label == version ? RAFT_DECODE_OK : RAFT_DECODE_MALFORMED;

			if (label < RAFT_PROTOCOL_MIN || label > RAFT_PROTOCOL_MAX)
				expected = RAFT_DECODE_VERSION;
			relabel(frame, label);
			sim_check(sim, decode_frame(frame, size, &decoded, NULL) == expected,
					  "a frame of version %u that says %u is taken for %s", version, label,
					  raft_decode_message(decode_frame(frame, size, &decoded, NULL)));
		}
}

/*
 * What each type must not contain, above all a term higher than the sender's, or an index
 * without its term.
 */
static void
codec_message_rules(Sim *sim)
{
#define HEAD(t)	.type = t, .from = 1, .to = 2, .boot = 1, .term = 5
	const uint64_t huge = UINT64_MAX / 2 + 1;
	const RaftMessage right[] = {
		{HEAD(RAFT_MSG_VOTE),.ask = {3, 5}},
		{HEAD(RAFT_MSG_PREVOTE),.ask = {0, 0}},
		{HEAD(RAFT_MSG_APPEND),
		.append = {.previous = 3,.previous_term = 2,.commit = 1,.floor = 1,.first = 4}},
		{HEAD(RAFT_MSG_ACCEPTED),.accepted = {.match = 3,.received = 3}},
		{HEAD(RAFT_MSG_REJECTED),.rejected = {.previous = 3,.hint = 3,.hint_term = 5}},
		{HEAD(RAFT_MSG_REJECTED),.rejected = {.previous = 1}}
	};
	const RaftMessage wrong[] = {
		{.type = RAFT_MSG_NEWER_TERM,.to = 2,.boot = 1,.term = 5},
		{.type = RAFT_MSG_NEWER_TERM,.from = 1,.boot = 1,.term = 5},
		{.type = RAFT_MSG_NEWER_TERM,.from = 1,.to = 2,.term = 5},
		{.type = RAFT_MSG_NEWER_TERM,.from = 1,.to = 2,.boot = 1},
		{.type = RAFT_MSG_NEWER_TERM,.from = 1,.to = 2,.boot = 1,.term = huge},
		{HEAD(RAFT_MSG_NEWER_TERM),.n_entries = 1},
		{HEAD(RAFT_MSG_VOTE),.ask = {3, 0}},
		{HEAD(RAFT_MSG_VOTE),.ask = {0, 3}},
		{HEAD(RAFT_MSG_PREVOTE),.ask = {3, 6}},
		{HEAD(RAFT_MSG_PREVOTE),.ask = {huge, 5}},
		{HEAD(RAFT_MSG_APPEND),.append = {.previous = 3,.first = 1}},
		{HEAD(RAFT_MSG_APPEND),.append = {.previous = 3,.previous_term = 6,.first = 1}},
		{HEAD(RAFT_MSG_APPEND),.append = {.previous = 3,.previous_term = 2}},
		{HEAD(RAFT_MSG_APPEND),.append = {.previous = 3,.previous_term = 2,.first = 5}},
		{HEAD(RAFT_MSG_APPEND),
		.append = {.previous = 3,.previous_term = 2,.commit = 1,.floor = 2,.first = 1}},
		{HEAD(RAFT_MSG_ACCEPTED),.accepted = {.match = 3,.received = 2}},
		{HEAD(RAFT_MSG_REJECTED),.rejected = {.previous = 0}},
		{HEAD(RAFT_MSG_REJECTED),.rejected = {.previous = 3,.hint = 4,.hint_term = 5}},
		{HEAD(RAFT_MSG_REJECTED),.rejected = {.previous = 3,.hint = 2}},
		{HEAD(RAFT_MSG_FORWARD)},
		{HEAD(RAFT_MSG_FORWARD_REFUSED),.forward_refused = {.reason = RAFT_REFUSAL_MAX + 1}}
	};
#undef HEAD
	RaftMessage answer = random_message(&sim->rng_test, RAFT_MSG_VOTE_REPLY),
				decoded;
	uint32_t	size;
	uint8_t    *frame;

	for (size_t i = 0; i < lengthof(right) + lengthof(wrong); i++)
	{
		bool		is_right = i < lengthof(right);
		size_t		at = is_right ? i : i - lengthof(right);

		frame = build_frame(is_right ? &right[at] : &wrong[at], RAFT_PROTOCOL_MAX, NULL, NULL, 0,
							&size);
		sim_check(sim, decode_frame(frame, size, &decoded, NULL) ==
				  (is_right ? RAFT_DECODE_OK : RAFT_DECODE_MALFORMED),
				  "%s message %zu is taken for %s",
				  is_right ? "right" : "wrong", at,
				  raft_decode_message(decode_frame(frame, size, &decoded, NULL)));
	}

	frame = build_frame(&answer, RAFT_PROTOCOL_MAX, NULL, NULL, 0, &size);
	frame[RAFT_MIN_FRAME_HEADER] = 2;
	sign(frame, size);
	sim_check(sim, decode_frame(frame, size, &decoded, NULL) == RAFT_DECODE_MALFORMED,
			  "neither yes nor no");
	frame = build_frame(&answer, RAFT_PROTOCOL_MAX, NULL, NULL, 0, &size);
	frame[10] = RAFT_MSG_TYPE_MAX + 1;
	sign(frame, size);
	sim_check(sim, decode_frame(frame, size, &decoded, NULL) == RAFT_DECODE_MALFORMED,
			  "a type that there is not");
}

/* Random headers with correct checksums: every field of the result must be in its domain. */
static void
codec_random_headers(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;

	for (int i = 0; i < 3000; i++)
	{
		uint32_t	size = RAFT_MIN_FRAME_HEADER + (uint32_t) rng_below(rng, 200);
		uint8_t    *bytes = run_alloc(size);
		uint32_t	header;
		RaftMessage message;
		RaftEntry	scratch[MAX_ENTRIES];

		for (uint32_t k = 0; k < size; k++)
			bytes[k] = rng_percent(rng, 50) ? 0 : (uint8_t) rng_next(rng);
		put_u32(bytes, rng_percent(rng, 80) ? size : (uint32_t) rng_next(rng));
		if (rng_percent(rng, 90))
		{
			bytes[8] = RAFT_PROTOCOL_MAX;
			bytes[9] = 0;
			bytes[10] = (uint8_t) rng_below(rng, RAFT_MSG_TYPE_MAX + 2);
			bytes[11] = (uint8_t) rng_below(rng, RAFT_MAX_BODY / 8 + 2);
			put_u32(bytes + 20, (uint32_t) rng_below(rng, 3));
		}
		header = raft_frame_header_size(bytes);
		if (header <= size)
			sign(bytes, header);
		if (decode_frame(bytes, size, &message, scratch) != RAFT_DECODE_OK)
			continue;
		sim_check(sim, message.type >= 1 && message.type <= RAFT_MSG_TYPE_MAX &&
				  message.n_entries <= MAX_ENTRIES &&
				  (message.n_entries == 0 || message.type == RAFT_MSG_APPEND) &&
				  (message.n_entries == 0) == (size == header),
				  "a frame of random bytes decodes to a message outside of its domain");
	}
}

/* Random bytes. */
static void
codec_random_bytes(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;

	for (int i = 0; i < 3000; i++)
	{
		uint32_t	size = (uint32_t) rng_below(rng, 400);
		uint8_t    *bytes = run_alloc(size);
		RaftMessage message;
		RaftEntry	scratch[MAX_ENTRIES],
					entry;
		RaftConfig	config;
		RaftMemberInfo info[RAFT_MAX_MEMBERS];
		RaftIndex	index;
		uint32_t	length;

		for (uint32_t k = 0; k < size; k++)
			bytes[k] = (uint8_t) rng_next(rng);
		if (size >= 4 && rng_percent(rng, 50))
			put_u32(bytes, (uint32_t) rng_below(rng, 2 * size));
		sim_check(sim, decode_frame(bytes, size, &message, scratch) != RAFT_DECODE_OK,
				  "random bytes are a frame");
		sim_check(sim, raft_record_decode(bytes, size, MAX_RECORD, &index, &entry, &length) !=
				  RAFT_DECODE_OK, "random bytes are a record");
		(void) raft_config_decode(bytes, size, &config, info);
	}
}

/* ------------------------------------------------------- configurations */

static size_t
random_config(Rng *rng, uint8_t *out, size_t out_size, RaftMemberInfo *members, uint32_t n)
{
	static const char letters[RAFT_MAX_CONNINFO] = "host=";
	static const uint8_t kinds[] = {
		RAFT_MEMBER_VOTER, RAFT_MEMBER_OUTGOING, RAFT_MEMBER_VOTES, RAFT_MEMBER_LEARNER,
		RAFT_MEMBER_LEARNER | RAFT_MEMBER_OUTGOING, RAFT_MEMBER_LEARNER | RAFT_MEMBER_JOINING,
		RAFT_MEMBER_VOTER | RAFT_MEMBER_LEAVING,
		RAFT_MEMBER_VOTER | RAFT_MEMBER_LEAVING | RAFT_MEMBER_LEARNER
	};
	RaftNodeId	id = 0;

	for (uint32_t i = 0; i < n; i++)
	{
		id += (RaftNodeId) rng_between(rng, 1, 50);
		members[i] = (RaftMemberInfo) {
			.id = id, .flags = i == 0 ? RAFT_MEMBER_VOTER :
			kinds[rng_below(rng, lengthof(kinds))] | (rng_percent(rng, 30) ? RAFT_MEMBER_WITNESS :
													  0),
			.name = "nnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnn",
			.name_size = (uint8_t) rng_between(rng, 1, RAFT_MAX_NODE_NAME),
			.conninfo = letters, .conninfo_size = (uint16_t) rng_below(rng, 40),
			.log_id = rng_percent(rng, 80) ? rng_next(rng) : 0
		};
	}
	return raft_config_encode(out, out_size, members, n, id + (RaftNodeId) rng_below(rng, 3));
}

/* Checks that the core can use a configuration that the decoder has accepted. */
static void
check_config_domain(Sim *sim, const RaftConfig *config)
{
	uint32_t	leaders = 0;

	sim_check(sim, config->n_members >= 1 && config->n_members <= RAFT_MAX_MEMBERS,
			  "a configuration of %u members", config->n_members);
	for (uint32_t i = 0; i < config->n_members; i++)
	{
		uint8_t		flags = config->members[i].flags;

		sim_check(sim, config->members[i].id != 0 &&
				  (i == 0 || config->members[i].id > config->members[i - 1].id),
				  "ids do not ascend");
		sim_check(sim, (flags & (RAFT_MEMBER_VOTES | RAFT_MEMBER_LEARNER)) != 0 &&
				  (flags & 0xC0) == 0, "a member that is nothing, or something unknown");
		leaders += (flags & (RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS)) == RAFT_MEMBER_VOTER;
		sim_check(sim, config->members[i].id <= config->highest_id, "an id that was never given");
	}
	sim_check(sim, leaders > 0, "a configuration of which nobody may lead");
}

static void
codec_config(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;
	uint8_t		buffer[RAFT_MAX_CONFIG_BYTES];
	RaftMemberInfo members[RAFT_MAX_MEMBERS],
				info[RAFT_MAX_MEMBERS];
	RaftConfig	config;
	uint32_t	n = (uint32_t) rng_between(rng, 1, RAFT_MAX_MEMBERS);
	uint32_t	unknown = 0;
	size_t		size = random_config(rng, buffer, sizeof(buffer), members, n);

	sim_check(sim, size > 0, "a configuration is not encoded");
	sim_check(sim, raft_config_decode(run_copy(buffer, size), size, &config,
									  NULL) == RAFT_DECODE_OK &&
			  raft_config_decode(buffer, size, &config, info) == RAFT_DECODE_OK,
			  "a configuration is refused");
	sim_check(sim, config.n_members == n, "the number of members came back changed");
	check_config_domain(sim, &config);
	for (uint32_t i = 0; i < n; i++)
		unknown += members[i].log_id == 0 && (members[i].flags & RAFT_MEMBER_VOTES) != 0;
	sim_check(sim, config.identified == (unknown == 0), "%u voters' logs are not known", unknown);
	for (uint32_t i = 0; i < n; i++)
		sim_check(sim, config.members[i].id == members[i].id && info[i].id == members[i].id &&
				  info[i].log_id == members[i].log_id &&
				  config.members[i].flags == members[i].flags &&
				  info[i].flags == members[i].flags &&
				  info[i].name_size == members[i].name_size &&
				  info[i].conninfo_size == members[i].conninfo_size &&
				  memcmp(info[i].name, members[i].name, info[i].name_size) == 0 &&
				  memcmp(info[i].conninfo, members[i].conninfo, info[i].conninfo_size) == 0,
				  "member %u came back changed", i);

	for (size_t cut = 0; cut < size; cut++)
		sim_check(sim, raft_config_decode(run_copy(buffer, cut), cut, &config,
										  info) != RAFT_DECODE_OK,
				  "a configuration cut after %zu bytes is accepted", cut);
	for (size_t bit = 0; bit < size * 8; bit++)
	{
		uint8_t    *bad = run_copy(buffer, size);

		bad[bit / 8] ^= (uint8_t) (1 << (bit % 8));
		if (raft_config_decode(bad, size, &config, info) == RAFT_DECODE_OK)
			check_config_domain(sim, &config);
	}
	sim_check(sim, random_config(rng, buffer, size / 2, members, RAFT_MAX_MEMBERS) == 0 ||
			  size / 2 > 100, "a configuration is encoded into too small a place");
}

/* Configurations that must not be encoded. */
static void
codec_config_refused(Sim *sim)
{
	uint8_t		buffer[RAFT_MAX_CONFIG_BYTES];
	const RaftMemberInfo good = {.id = 1,.flags = RAFT_MEMBER_VOTER,.name_size = 1,.name = "a",
	.conninfo = ""};
	RaftMemberInfo members[RAFT_MAX_MEMBERS + 1];

	for (uint32_t i = 0; i < lengthof(members); i++)
	{
		members[i] = good;
		members[i].id = i + 1;
	}
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, RAFT_MAX_MEMBERS, 0) > 0,
			  "the largest is refused");
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, RAFT_MAX_MEMBERS + 1,
									  0) == 0, "16 members");
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 0, 0) == 0, "no members");
	members[1].id = 1;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 2, 0) == 0, "an id twice");
	members[1].id = 2;
	members[1].flags = 0;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 2, 0) == 0,
			  "a member without a flag");
	members[1].flags = 0x80;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 2, 0) == 0,
			  "an unknown flag");
	members[1] = good;
	members[1].id = 2;
	members[1].name_size = 0;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 2, 0) == 0, "an empty name");
	members[0].flags = RAFT_MEMBER_LEARNER;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 1, 0) == 0, "no voter");
	members[0].flags = RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 1, 0) == 0,
			  "witnesses alone");
	for (uint32_t flags = 0; flags < 0x40; flags++)
	{
		bool		waits = (flags & (RAFT_MEMBER_JOINING | RAFT_MEMBER_LEAVING)) != 0;

		members[1] = good;
		members[1].id = 2;
		members[1].flags = (uint8_t) flags;
		members[0] = good;
		sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 2, 0) == 0 || !waits ||
				  (flags & RAFT_MEMBER_OUTGOING) == 0, "one that waits for what is there already");
	}
}

/* Wrong fields in a record whose checksum is correct. */
static void
codec_record_domain(Sim *sim)
{
	static const struct
	{
		size_t		at;
		uint8_t		value;
		bool		eight;		/* set eight bytes, not one */
	}			cases[] = {
		{8, 0, true}, {16, 0, true}, {48, 0, false},
		{49, 1, false}, {50, 1, false}, {51, 1, false}
	};
	RaftEntry	entry = {.term = 3,.kind = RAFT_ENTRY_COMMAND};
	RaftEntry	read;
	RaftIndex	index;
	uint32_t	size,
				length;

	for (size_t i = 0; i < lengthof(cases); i++)
	{
		uint8_t    *record = encode_record(7, &entry, &size);

		sim_check(sim, raft_record_kind(record) == RAFT_ENTRY_COMMAND, "the kind is elsewhere");
		memset(record + cases[i].at, cases[i].value, cases[i].eight ? 8 : 1);
		sign(record, RAFT_RECORD_HEADER);
		sim_check(sim, raft_record_decode(record, size, size, &index, &read, &length) ==
				  RAFT_DECODE_MALFORMED, "a record with %u at %zu is taken", cases[i].value,
				  cases[i].at);
	}
}

/* Configurations that the encoder refuses to write, and the decoder to read. */
static void
codec_config_domain(Sim *sim)
{
	RaftMemberInfo members[2] = {
		{.id = 1,.flags = RAFT_MEMBER_VOTER,.name = "a",.name_size = 1,.conninfo = ""},
		{.id = 2,.flags = RAFT_MEMBER_VOTER,.name = "b",.name_size = 1,.conninfo = ""}
	};
	uint8_t		buffer[RAFT_MAX_CONFIG_BYTES];
	RaftConfig	config;
	size_t		size = raft_config_encode(buffer, sizeof(buffer), members, 2, 0);

	sim_check(sim, raft_config_decode(buffer, size, &config, NULL) == RAFT_DECODE_OK, "two voters");
	buffer[8 + 4] = RAFT_MEMBER_LEARNER;
	sim_check(sim, raft_config_decode(buffer, size, &config, NULL) == RAFT_DECODE_OK,
			  "a learner first");
	buffer[8 + 17 + 4] = RAFT_MEMBER_OUTGOING;
	sim_check(sim, raft_config_decode(buffer, size, &config, NULL) == RAFT_DECODE_MALFORMED,
			  "no voter");
	buffer[8 + 17 + 4] = RAFT_MEMBER_VOTER;
	buffer[4] = 1;
	sim_check(sim, raft_config_decode(buffer, size, &config, NULL) == RAFT_DECODE_MALFORMED,
			  "an id that was never given");
	sim_check(sim, raft_config_encode(buffer, 3, members, 1, 0) == 0, "no room for the header");
	members[0].conninfo_size = RAFT_MAX_CONNINFO + 1;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 1, 0) == 0,
			  "a long conninfo");
	members[0].conninfo_size = 0;
	members[0].name_size = RAFT_MAX_NODE_NAME + 1;
	sim_check(sim, raft_config_encode(buffer, sizeof(buffer), members, 1, 0) == 0, "a long name");
}

/* The receiver would take an xid of another server for one of its own transactions. */
static void
codec_frame_has_no_xid(Sim *sim)
{
	RaftMessage message = random_message(&sim->rng_test, RAFT_MSG_APPEND);
	RaftEntry	entries[MAX_ENTRIES];
	uint32_t	size;
	uint8_t    *frame = encode_frame(&sim->rng_test, &message, RAFT_PROTOCOL_MAX, 1, entries, &size);

	sim_check(sim, decode_frame(frame, size, &message, entries) == RAFT_DECODE_OK,
			  "a record without an xid is refused");
	raft_record_set_xid(frame + raft_frame_header_size(frame), 100);
	sim_check(sim, decode_frame(frame, size, &message, entries) == RAFT_DECODE_MALFORMED,
			  "a record with an xid is accepted");
}

const SimTest codec_tests[] = {
	{"codec_crc", "unit", 0, 1, codec_crc},
	{"codec_record_round_trip", "unit", 0, 0, codec_record_round_trip},
	{"codec_record_damage", "unit", 0, 50, codec_record_damage},
	{"codec_frame_round_trip", "unit", 0, 0, codec_frame_round_trip},
	{"codec_frame_damage", "unit", 0, 20, codec_frame_damage},
	{"codec_frame_rules", "unit", 0, 50, codec_frame_rules},
	{"codec_forward_rules", "unit", 0, 1, codec_forward_rules},
	{"codec_frame_versions", "unit", 0, 1, codec_frame_versions},
	{"codec_message_rules", "unit", 0, 1, codec_message_rules},
	{"codec_random_headers", "unit", 0, 20, codec_random_headers},
	{"codec_random_bytes", "unit", 0, 20, codec_random_bytes},
	{"codec_config", "unit", 0, 20, codec_config},
	{"codec_record_domain", "unit", 0, 1, codec_record_domain},
	{"codec_config_domain", "unit", 0, 1, codec_config_domain},
	{"codec_config_refused", "unit", 0, 1, codec_config_refused},
	{"codec_frame_has_no_xid", "unit", 0, 1, codec_frame_has_no_xid},
	{0}
};
