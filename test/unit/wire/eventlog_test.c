/*-------------------------------------------------------------------------
 *
 * eventlog_test.c
 *	  The format of recordings: round trips, damage, forged and foreign files.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "../../sim/replay.h"
#include "raft/wire/eventlog.h"

#define MAX_ENTRIES		8

static RaftEventRecord decoded;

static RaftSettings
random_settings(Rng *rng)
{
	return (RaftSettings) {
		.heartbeat_interval = rng_next(rng), .election_timeout = rng_next(rng),
		.commit_notice = rng_next(rng), .max_batch_bytes = (uint32_t) rng_next(rng),
		.max_inflight = (uint32_t) rng_next(rng), .max_inflight_bytes = (uint32_t) rng_next(rng),
		.disk_timeout = rng_next(rng), .priority = (uint32_t) rng_next(rng),
		.lease = rng_next(rng), .batch_delay = rng_next(rng), .max_replay_lag = rng_next(rng)
	};
}

static bool
same_settings(const RaftSettings *a, const RaftSettings *b)
{
	return a->heartbeat_interval == b->heartbeat_interval &&
		a->election_timeout == b->election_timeout && a->commit_notice == b->commit_notice &&
		a->max_batch_bytes == b->max_batch_bytes && a->max_inflight == b->max_inflight &&
		a->max_inflight_bytes == b->max_inflight_bytes && a->disk_timeout == b->disk_timeout &&
		a->priority == b->priority && a->lease == b->lease && a->batch_delay == b->batch_delay &&
		a->max_replay_lag == b->max_replay_lag;
}

static RaftEntry *
random_entries(Rng *rng, uint32_t n, RaftTerm term)
{
	RaftEntry  *entries = run_alloc(n * sizeof(RaftEntry));

	for (uint32_t i = 0; i < n; i++)
	{
		uint8_t    *data;

		entries[i] = (RaftEntry) {
			.term = term, .clock = rng_next(rng), .size = (uint32_t) rng_below(rng, 30),
			.kind = (uint8_t) rng_between(rng, 1, UINT8_MAX),
			.origin = {.node = (RaftNodeId) rng_next(rng), .slot = (uint32_t) rng_next(rng),
			.serial = rng_next(rng)}
		};
		data = run_alloc(entries[i].size);
		for (uint32_t k = 0; k < entries[i].size; k++)
			data[k] = (uint8_t) rng_next(rng);
		entries[i].data = data;
	}
	return entries;
}

static bool
same_entries(const RaftEntry *a, const RaftEntry *b, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (a[i].term != b[i].term || a[i].clock != b[i].clock || a[i].kind != b[i].kind ||
			a[i].origin.node != b[i].origin.node || a[i].origin.slot != b[i].origin.slot ||
			a[i].origin.serial != b[i].origin.serial || a[i].size != b[i].size ||
			(a[i].size > 0 && memcmp(a[i].data, b[i].data, a[i].size) != 0))
			return false;
	return true;
}

static RaftConfig
random_config(Rng *rng)
{
	RaftConfig	config = {
		.index = rng_next(rng), .identified = rng_percent(rng, 50),
			.highest_id = (RaftNodeId) rng_next(rng),
		.n_members = (uint32_t) rng_below(rng, RAFT_MAX_MEMBERS + 1)
	};

	for (uint32_t i = 0; i < config.n_members; i++)
		config.members[i] = (RaftMember) {
			.id = (RaftNodeId) rng_next(rng), .flags = (uint8_t) rng_next(rng),
				.log_id = rng_next(rng)
		};
	return config;
}

static bool
same_config(const RaftConfig *a, const RaftConfig *b)
{
	if (a->index != b->index || a->identified != b->identified || a->highest_id != b->highest_id ||
		a->n_members != b->n_members)
		return false;
	for (uint32_t i = 0; i < a->n_members; i++)
		if (a->members[i].id != b->members[i].id || a->members[i].flags != b->members[i].flags ||
			a->members[i].log_id != b->members[i].log_id)
			return false;
	return true;
}

static RaftSnapshot *
random_snapshot(Rng *rng)
{
	RaftSnapshot *snapshot = run_alloc(sizeof(RaftSnapshot));
	RaftConfig	config = random_config(rng);

	*snapshot = (RaftSnapshot) {
		.index = rng_next(rng), .term = rng_next(rng), .known_in = rng_next(rng),
		.config = run_copy(&config, sizeof(config))
	};
	return snapshot;
}

static bool
same_snapshot(const RaftSnapshot *a, const RaftSnapshot *b)
{
	return a->index == b->index && a->term == b->term && a->known_in == b->known_in &&
		same_config(a->config, b->config);
}

static RaftBoot *
random_boot(Rng *rng)
{
	RaftBoot   *boot = run_alloc(sizeof(RaftBoot));
	uint32_t	n_runs = (uint32_t) rng_below(rng, 5);
	uint32_t	n_configs = (uint32_t) rng_below(rng, RAFT_MAX_CONFIGS + 1);
	RaftRun    *runs = run_alloc((n_runs + 1) * sizeof(RaftRun));
	RaftConfig *configs = run_alloc((n_configs + 1) * sizeof(RaftConfig));

	for (uint32_t i = 0; i < n_runs; i++)
		runs[i] = (RaftRun) {.first = rng_next(rng), .term = rng_next(rng)};
	for (uint32_t i = 0; i < n_configs; i++)
		configs[i] = random_config(rng);
	*boot = (RaftBoot) {
		.term = rng_next(rng), .vote = (RaftNodeId) rng_next(rng), .first = rng_next(rng),
		.last = rng_next(rng), .base_term = rng_next(rng), .commit = rng_next(rng),
		.applied = rng_next(rng), .runs = runs, .n_runs = n_runs, .configs = configs,
		.n_configs = n_configs, .lease_length = rng_next(rng)
	};
	return boot;
}

static bool
same_boot(const RaftBoot *a, const RaftBoot *b)
{
	if (a->term != b->term || a->vote != b->vote || a->first != b->first || a->last != b->last ||
		a->base_term != b->base_term || a->commit != b->commit || a->applied != b->applied ||
		a->n_runs != b->n_runs || a->n_configs != b->n_configs ||
		a->lease_length != b->lease_length)
		return false;
	for (uint32_t i = 0; i < a->n_runs; i++)
		if (a->runs[i].first != b->runs[i].first || a->runs[i].term != b->runs[i].term)
			return false;
	for (uint32_t i = 0; i < a->n_configs; i++)
		if (!same_config(&a->configs[i], &b->configs[i]))
			return false;
	return true;
}

/* Makes an event of a type.  The frame of a message is stored in *frame. */
static RaftEvent
random_event(Rng *rng, RaftEventType type, uint8_t **frame, size_t *frame_size)
{
	RaftEvent	event = {.type = type, .now = rng_next(rng)};
	uint32_t	n = (uint32_t) rng_between(rng, 1, MAX_ENTRIES);
	RaftMessage *message;
	RaftSettings *settings;

	*frame = NULL;
	*frame_size = 0;
	switch (type)
	{
		case RAFT_EVENT_BOOT:
			event.u.boot = random_boot(rng);
			break;
		case RAFT_EVENT_RECEIVE:
			message = run_alloc(sizeof(RaftMessage));
			*message = (RaftMessage) {
				.type = RAFT_MSG_APPEND, .from = 1, .to = 2, .boot = 1, .term = 9,
					.round = rng_next(rng),
				.append = {.previous = rng_between(rng, 1, 1000), .previous_term = 3, .first = 1},
				.n_entries = n, .entries = random_entries(rng, n, 5)
			};
			*frame = recording_frame(message, frame_size);
			event.u.receive.message = message;
			event.u.receive.room = rng_next(rng);
			break;
		case RAFT_EVENT_PROPOSE:
			event.u.propose.entries = random_entries(rng, n, 0);
			event.u.propose.n_entries = n;
			break;
		case RAFT_EVENT_WRITE_DURABLE:
		case RAFT_EVENT_WRITE_FAILED:
			event.u.op = rng_next(rng);
			break;
		case RAFT_EVENT_APPLIED:
			event.u.applied.visible = rng_next(rng);
			event.u.applied.durable = rng_next(rng);
			event.u.applied.stuck = rng_percent(rng, 50);
			event.u.applied.unavailable = rng_percent(rng, 50);
			break;
		case RAFT_EVENT_COMPACTED:
			event.u.compacted = rng_next(rng);
			break;
		case RAFT_EVENT_INSTALLED:
			event.u.installed = random_snapshot(rng);
			break;
		case RAFT_EVENT_TRANSFER:
		case RAFT_EVENT_PEER_UNREACHABLE:
			event.u.peer = (RaftNodeId) rng_next(rng);
			break;
		case RAFT_EVENT_SETTINGS:
			settings = run_alloc(sizeof(RaftSettings));
			*settings = random_settings(rng);
			event.u.settings = settings;
			break;
		case RAFT_EVENT_READ:
			event.u.context = rng_next(rng);
			break;
		case RAFT_EVENT_FORWARD:
			event.u.forward.entries = random_entries(rng, n, 0);
			event.u.forward.n_entries = n;
			event.u.forward.term = rng_next(rng);
			break;
		case RAFT_EVENT_TICK:
		case RAFT_EVENT_RESIGN:
			break;
	}
	return event;
}

static bool
same_event(const RaftEvent *a, const RaftEvent *b)
{
	if (a->type != b->type || a->now != b->now)
		return false;
	switch (a->type)
	{
		case RAFT_EVENT_TICK:
		case RAFT_EVENT_RESIGN:
			return true;
		case RAFT_EVENT_BOOT:
			return same_boot(a->u.boot, b->u.boot);
		case RAFT_EVENT_RECEIVE:
			return a->u.receive.room == b->u.receive.room &&
				a->u.receive.message->round == b->u.receive.message->round &&
				a->u.receive.message->append.previous == b->u.receive.message->append.previous &&
				a->u.receive.message->n_entries == b->u.receive.message->n_entries &&
				same_entries(a->u.receive.message->entries, b->u.receive.message->entries,
							 a->u.receive.message->n_entries);
		case RAFT_EVENT_PROPOSE:
			return a->u.propose.n_entries == b->u.propose.n_entries &&
				same_entries(a->u.propose.entries, b->u.propose.entries, a->u.propose.n_entries);
		case RAFT_EVENT_WRITE_DURABLE:
		case RAFT_EVENT_WRITE_FAILED:
			return a->u.op == b->u.op;
		case RAFT_EVENT_APPLIED:
			return a->u.applied.visible == b->u.applied.visible &&
				a->u.applied.durable == b->u.applied.durable &&
				a->u.applied.stuck == b->u.applied.stuck &&
				a->u.applied.unavailable == b->u.applied.unavailable;
		case RAFT_EVENT_COMPACTED:
			return a->u.compacted == b->u.compacted;
		case RAFT_EVENT_INSTALLED:
			return same_snapshot(a->u.installed, b->u.installed);
		case RAFT_EVENT_TRANSFER:
		case RAFT_EVENT_PEER_UNREACHABLE:
			return a->u.peer == b->u.peer;
		case RAFT_EVENT_SETTINGS:
			return same_settings(a->u.settings, b->u.settings);
		case RAFT_EVENT_READ:
			return a->u.context == b->u.context;
		case RAFT_EVENT_FORWARD:
			return a->u.forward.term == b->u.forward.term &&
				a->u.forward.n_entries == b->u.forward.n_entries &&
				same_entries(a->u.forward.entries, b->u.forward.entries, a->u.forward.n_entries);
	}
	return false;
}

/* Makes a record of a random event, in an allocation of its size. */
static uint8_t *
random_record(Rng *rng, RaftEventType type, RaftEvent *event, RaftBatchAnswer *answer,
			  uint64_t *digest, size_t *size)
{
	uint8_t    *frame;
	size_t		frame_size;
	uint8_t    *bytes;
	bool		complete = rng_percent(rng, 80);
	size_t		at;

	*event = random_event(rng, type, &frame, &frame_size);
	at = raft_eventlog_event_size(event, frame_size);
	*size = at + RAFT_EVENTLOG_ANSWER + (complete ? RAFT_EVENTLOG_DIGEST : 0);
	bytes = run_alloc(*size);
	raft_eventlog_event(bytes, event, frame, frame_size);
	answer->first = rng_between(rng, 1, 1000);
	answer->last = answer->first + rng_below(rng, 1000);
	answer->end = rng_between(rng, answer->first, answer->last);
	answer->bytes = (uint32_t) rng_next(rng);
	raft_eventlog_answer(bytes + at, answer);
	*digest = complete ? rng_next(rng) | 1 : 0;
	*size = raft_eventlog_finish(bytes, at + RAFT_EVENTLOG_ANSWER, 1, complete ? digest : NULL);
	return bytes;
}

static void
eventlog_round_trip(Sim *sim)
{
	for (int i = 0; i < 10 * (RAFT_EVENT_TYPE_MAX + 1); i++)
	{
		RaftEvent	event;
		RaftBatchAnswer answer;
		uint64_t	digest;
		size_t		size;
		uint32_t	length;
		RaftEventType type = (RaftEventType) (i % (RAFT_EVENT_TYPE_MAX + 1));
		uint8_t    *bytes = random_record(&sim->rng_test, type, &event, &answer, &digest, &size);
		RaftDecodeResult result = raft_eventlog_decode(bytes, size, &decoded, &length);

		sim_check(sim, result == RAFT_DECODE_OK && length == size, "a %s is refused: %s",
				  raft_event_name(type), raft_decode_message(result));
		sim_check(sim, same_event(&event, &decoded.event), "a %s came back changed",
				  raft_event_name(type));
		sim_check(sim, decoded.complete == (digest != 0) && decoded.digest == digest &&
				  decoded.n_answers == 1 && decoded.answers[0].first == answer.first &&
				  decoded.answers[0].last == answer.last && decoded.answers[0].end == answer.end &&
				  decoded.answers[0].bytes == answer.bytes,
				  "an answer or a digest came back changed");
	}
}

/* A truncated record is reported as short, a damaged one as invalid. */
static void
eventlog_damage(Sim *sim)
{
	for (RaftEventType type = RAFT_EVENT_BOOT; type <= RAFT_EVENT_TYPE_MAX; type++)
	{
		RaftEvent	event;
		RaftBatchAnswer answer;
		uint64_t	digest;
		size_t		size;
		uint32_t	length;
		uint8_t    *bytes = random_record(&sim->rng_test, type, &event, &answer, &digest, &size);

		for (size_t cut = 0; cut < size; cut++)
			sim_check(sim, raft_eventlog_decode(run_copy(bytes, cut), cut, &decoded, &length) ==
					  RAFT_DECODE_SHORT, "a %s cut after %zu bytes is not short",
					  raft_event_name(type), cut);
		for (size_t bit = 0; bit < size * 8; bit++)
		{
			RaftDecodeResult result;

			bytes[bit / 8] ^= (uint8_t) (1 << (bit % 8));
			result = raft_eventlog_decode(bytes, size, &decoded, &length);
			sim_check(sim, result != RAFT_DECODE_OK && result != RAFT_DECODE_SHORT,
					  "a %s with bit %zu flipped is %s", raft_event_name(type), bit,
					  raft_decode_message(result));
			bytes[bit / 8] ^= (uint8_t) (1 << (bit % 8));
		}
	}
}

/* Invalid bytes with correct checksums. */
static void
eventlog_forged(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;

	for (int i = 0; i < 3000; i++)
	{
		RaftEvent	event;
		RaftBatchAnswer answer;
		uint64_t	digest;
		size_t		size;
		uint32_t	length;
		RaftEventType type = (RaftEventType) rng_below(rng, RAFT_EVENT_TYPE_MAX + 1);
		uint8_t    *bytes = random_record(rng, type, &event, &answer, &digest, &size);
		uint64_t	n = rng_between(rng, 1, 4);
		uint8_t		complete;

		size = rng_between(rng, RAFT_EVENTLOG_RECORD, size);
		bytes = run_copy(bytes, size);
		for (uint64_t k = 0; k < n && size > 12; k++)
			bytes[rng_between(rng, 12, rng_percent(rng, 50) || size <= 60 ? size - 1 : 60)] =
				(uint8_t) (rng_percent(rng, 50) ? rng_next(rng) : rng_below(rng, 3));
		complete = bytes[13];
		raft_eventlog_finish(bytes, size, (uint32_t) rng_below(rng, 3), NULL);
		bytes[13] = complete;
		raft_eventlog_decode(bytes, size, &decoded, &length);
	}
}

static void
eventlog_header(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;
	RaftEventLogHeader header = {
		.self = (RaftNodeId) rng_between(rng, 1, UINT32_MAX),
			.boot = rng_between(rng, 1, UINT64_MAX - 1),
		.seed = rng_next(rng), .clock = rng_next(rng), .settings = random_settings(rng)
	};
	RaftEventLogHeader back;
	uint8_t    *bytes = run_alloc(RAFT_EVENTLOG_HEADER);

	memcpy(header.group, sim_group, sizeof(header.group));
	raft_eventlog_header(bytes, &header);
	sim_check(sim, raft_eventlog_header_decode(bytes, RAFT_EVENTLOG_HEADER,
											   &back) == RAFT_DECODE_OK &&
			  memcmp(back.group, header.group, sizeof(back.group)) == 0 &&
			  back.self == header.self &&
			  back.boot == header.boot && back.seed == header.seed && back.clock == header.clock &&
			  same_settings(&back.settings, &header.settings), "a header came back changed");
	for (size_t cut = 0; cut < RAFT_EVENTLOG_HEADER; cut++)
		sim_check(sim, raft_eventlog_header_decode(run_copy(bytes, cut), cut,
												   &back) == RAFT_DECODE_SHORT,
				  "a header cut after %zu bytes is not short", cut);
	for (size_t bit = 0; bit < RAFT_EVENTLOG_HEADER * 8; bit++)
	{
		bytes[bit / 8] ^= (uint8_t) (1 << (bit % 8));
		sim_check(sim, raft_eventlog_header_decode(bytes, RAFT_EVENTLOG_HEADER,
												   &back) != RAFT_DECODE_OK,
				  "a header with bit %zu flipped is accepted", bit);
		bytes[bit / 8] ^= (uint8_t) (1 << (bit % 8));
	}
	header.self = 0;
	raft_eventlog_header(bytes, &header);
	sim_check(sim, raft_eventlog_header_decode(bytes, RAFT_EVENTLOG_HEADER, &back) ==
			  RAFT_DECODE_MALFORMED, "a recording of nobody is accepted");
	header.self = 1;
	header.boot = 0;
	raft_eventlog_header(bytes, &header);
	sim_check(sim, raft_eventlog_header_decode(bytes, RAFT_EVENTLOG_HEADER, &back) ==
			  RAFT_DECODE_MALFORMED, "a recording before the first boot is accepted");
}

/* Records of another version, or of a core with other limits, with correct checksums. */
static void
eventlog_other_versions(Sim *sim)
{
	RaftEventLogHeader header = {.self = 1, .boot = 1};
	RaftEventLogHeader back;
	uint8_t    *bytes = run_alloc(RAFT_EVENTLOG_HEADER);
	static const size_t places[] = {12, 136, 140, 144, 148, 152, 156, 160, 164};

	for (size_t i = 0; i < lengthof(places); i++)
	{
		uint32_t	crc;

		raft_eventlog_header(bytes, &header);
		bytes[places[i]]++;
		crc = raft_host_crc32c(0, bytes + 12, RAFT_EVENTLOG_HEADER - 12);
		for (int k = 0; k < 4; k++)
			bytes[8 + k] = (uint8_t) (crc >> (8 * k));
		sim_check(sim, raft_eventlog_header_decode(bytes, RAFT_EVENTLOG_HEADER, &back) ==
				  RAFT_DECODE_VERSION, "a header with another byte %zu is accepted", places[i]);
	}
}

/* Unknown types, and impossible lengths and counts. */
static void
eventlog_refused(Sim *sim)
{
	RaftEvent	event = {.type = (RaftEventType) (RAFT_EVENT_TYPE_MAX + 1)};
	RaftActions *actions = run_alloc(sizeof(RaftActions));
	uint64_t	digest = 1,
				plain = raft_eventlog_digest(0, &event, actions);
	uint8_t    *bytes = run_alloc(RAFT_EVENTLOG_RECORD + RAFT_EVENTLOG_DIGEST);
	size_t		size;
	uint32_t	length;

	for (RaftEventType type = RAFT_EVENT_BOOT; type <= RAFT_EVENT_TYPE_MAX; type++)
		sim_check(sim, raft_event_name(type)[0] != '?', "event %d has no name", type);
	sim_check(sim, raft_event_name(event.type)[0] == '?', "there is an event %d", event.type);
	actions->n = 1;
	actions->item[0].type = (RaftActionType) (RAFT_ACTION_CONFIG + 1);
	sim_check(sim, raft_eventlog_digest(0, &event, actions) != plain, "an action left no trace");
	actions->item[0].type = RAFT_ACTION_REFUSED;
	plain = raft_eventlog_digest(0, &event, actions);
	actions->item[0].u.refused.leader = 7;
	sim_check(sim, raft_eventlog_digest(0, &event, actions) != plain, "a refusal left no trace");
	actions->item[0].type = RAFT_ACTION_PEER_LOST;
	plain = raft_eventlog_digest(0, &event, actions);
	actions->item[0].u.lost.agrees = 7;
	sim_check(sim, raft_eventlog_digest(0, &event, actions) != plain, "a lost peer left no trace");
	actions->item[0].type = RAFT_ACTION_TRANSFER;
	plain = raft_eventlog_digest(0, &event, actions);
	actions->item[0].u.transfer.to = 7;
	sim_check(sim, raft_eventlog_digest(0, &event, actions) != plain, "a transfer left no trace");

	size = raft_eventlog_event_size(&event, 0);
	raft_eventlog_event(bytes, &event, NULL, 0);
	size = raft_eventlog_finish(bytes, size, 0, &digest);
	sim_check(sim, raft_eventlog_decode(bytes, size, &decoded, &length) == RAFT_DECODE_MALFORMED,
			  "an unknown event is accepted");
	event.type = RAFT_EVENT_TICK;
	raft_eventlog_event(bytes, &event, NULL, 0);
	size = raft_eventlog_finish(bytes, RAFT_EVENTLOG_RECORD, RAFT_MAX_ACTIONS + 1, &digest);
	sim_check(sim, raft_eventlog_decode(bytes, size, &decoded, &length) == RAFT_DECODE_MALFORMED,
			  "more answers than questions are accepted");
	raft_eventlog_finish(bytes, RAFT_EVENTLOG_RECORD - 1, 0, NULL);
	sim_check(sim, raft_eventlog_decode(bytes, size, &decoded, &length) == RAFT_DECODE_LENGTH,
			  "a record shorter than its head is accepted");
}

const SimTest eventlog_tests[] = {
	{"eventlog_round_trip", "unit", 0, 20, eventlog_round_trip},
	{"eventlog_damage", "unit", 0, 5, eventlog_damage},
	{"eventlog_forged", "unit", 0, 5, eventlog_forged},
	{"eventlog_header", "unit", 0, 5, eventlog_header},
	{"eventlog_other_versions", "unit", 0, 1, eventlog_other_versions},
	{"eventlog_refused", "unit", 0, 1, eventlog_refused},
	{0}
};
