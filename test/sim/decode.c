/*-------------------------------------------------------------------------
 *
 * decode.c
 *	  Decodes a recording.  A server only writes them.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "decode.h"
#include "raft/wire/bytes.h"

const char *
raft_event_name(RaftEventType type)
{
	switch (type)
	{
		case RAFT_EVENT_BOOT:
			return "boot";
		case RAFT_EVENT_TICK:
			return "tick";
		case RAFT_EVENT_RECEIVE:
			return "receive";
		case RAFT_EVENT_PROPOSE:
			return "propose";
		case RAFT_EVENT_WRITE_DURABLE:
			return "write durable";
		case RAFT_EVENT_WRITE_FAILED:
			return "write failed";
		case RAFT_EVENT_APPLIED:
			return "applied";
		case RAFT_EVENT_COMPACTED:
			return "compacted";
		case RAFT_EVENT_INSTALLED:
			return "installed";
		case RAFT_EVENT_PEER_UNREACHABLE:
			return "peer unreachable";
		case RAFT_EVENT_SETTINGS:
			return "settings";
		case RAFT_EVENT_RESIGN:
			return "resign";
		case RAFT_EVENT_TRANSFER:
			return "transfer";
		case RAFT_EVENT_READ:
			return "read";
		case RAFT_EVENT_FORWARD:
			return "forward";
	}
	return "?";
}

static void
get_settings(const uint8_t *bytes, RaftSettings *settings)
{
	settings->heartbeat_interval = get_u64(bytes);
	settings->election_timeout = get_u64(bytes + 8);
	settings->commit_notice = get_u64(bytes + 16);
	settings->max_batch_bytes = get_u32(bytes + 24);
	settings->max_inflight = get_u32(bytes + 28);
	settings->max_inflight_bytes = get_u32(bytes + 32);
	settings->disk_timeout = get_u64(bytes + 36);
	settings->priority = get_u32(bytes + 44);
	settings->lease = get_u64(bytes + 48);
	settings->batch_delay = get_u64(bytes + 56);
	settings->max_replay_lag = get_u64(bytes + 64);
}

RaftDecodeResult
raft_eventlog_header_decode(const uint8_t *bytes, size_t available, RaftEventLogHeader *header)
{
	if (available < RAFT_EVENTLOG_HEADER)
		return RAFT_DECODE_SHORT;
	if (memcmp(bytes, RAFT_EVENTLOG_MAGIC, 8) != 0)
		return RAFT_DECODE_MALFORMED;
	if (get_u32(bytes + 8) != raft_host_crc32c(0, bytes + 12, RAFT_EVENTLOG_HEADER - 12))
		return RAFT_DECODE_CHECKSUM;
	if (get_u16(bytes + 12) != RAFT_EVENTLOG_VERSION)
		return RAFT_DECODE_VERSION;
	for (size_t i = 0; i < RAFT_EVENTLOG_N_BOUNDS; i++)
		if (get_u32(bytes + RAFT_EVENTLOG_BOUNDS_AT + 4 * i) != raft_eventlog_bounds[i])
			return RAFT_DECODE_VERSION;
	memcpy(header->group, bytes + 16, RAFT_GROUP_ID_BYTES);
	header->self = get_u32(bytes + 32);
	header->boot = get_u64(bytes + 40);
	header->seed = get_u64(bytes + 48);
	header->clock = get_u64(bytes + 56);
	get_settings(bytes + 64, &header->settings);
	return header->self != 0 && header->boot != 0 ? RAFT_DECODE_OK : RAFT_DECODE_MALFORMED;
}

/* The part of a record that has not been decoded yet. */
typedef struct Rest
{
	const uint8_t *bytes;
	size_t		size;
} Rest;

/* Returns the next bytes of the rest, NULL if it is shorter. */
static const uint8_t *
take(Rest *rest, size_t size)
{
	const uint8_t *bytes = rest->bytes;

	if (rest->size < size)
		return NULL;
	rest->bytes += size;
	rest->size -= size;
	return bytes;
}

static bool
get_config(Rest *rest, RaftConfig *config)
{
	const uint8_t *bytes = take(rest, RAFT_EVENTLOG_CONFIG);

	if (bytes == NULL)
		return false;
	config->index = get_u64(bytes);
	config->n_members = get_u32(bytes + 8);
	config->identified = get_u32(bytes + 12) != 0;
	config->highest_id = get_u32(bytes + 16);
	if (config->n_members > RAFT_MAX_MEMBERS)
		return false;
	for (uint32_t i = 0; i < config->n_members; i++)
	{
		if ((bytes = take(rest, RAFT_EVENTLOG_MEMBER)) == NULL)
			return false;
		config->members[i].id = get_u32(bytes);
		config->members[i].flags = (uint8_t) get_u32(bytes + 4);
		config->members[i].log_id = get_u64(bytes + 8);
	}
	return true;
}

static bool
get_boot(Rest *rest, RaftEventRecord *record)
{
	const uint8_t *bytes = take(rest, RAFT_EVENTLOG_BOOT);
	RaftBoot   *boot = &record->boot;

	if (bytes == NULL)
		return false;
	boot->term = get_u64(bytes);
	boot->first = get_u64(bytes + 8);
	boot->last = get_u64(bytes + 16);
	boot->base_term = get_u64(bytes + 24);
	boot->commit = get_u64(bytes + 32);
	boot->applied = get_u64(bytes + 40);
	boot->lease_length = get_u64(bytes + 48);
	boot->vote = get_u32(bytes + 56);
	boot->n_runs = get_u32(bytes + 60);
	boot->n_configs = get_u32(bytes + 64);
	boot->runs = record->runs;
	boot->configs = record->configs;
	if (boot->n_runs > RAFT_MAX_RUNS || boot->n_configs > RAFT_MAX_CONFIGS)
		return false;
	for (uint32_t i = 0; i < boot->n_runs; i++)
	{
		if ((bytes = take(rest, RAFT_EVENTLOG_RUN)) == NULL)
			return false;
		record->runs[i].first = get_u64(bytes);
		record->runs[i].term = get_u64(bytes + 8);
	}
	for (uint32_t i = 0; i < boot->n_configs; i++)
		if (!get_config(rest, &record->configs[i]))
			return false;
	record->event.u.boot = boot;
	return true;
}

static bool
get_installed(Rest *rest, RaftEventRecord *record)
{
	const uint8_t *bytes = take(rest, RAFT_EVENTLOG_SNAPSHOT);

	if (bytes == NULL)
		return false;
	record->installed.index = get_u64(bytes);
	record->installed.term = get_u64(bytes + 8);
	record->installed.known_in = get_u64(bytes + 16);
	record->installed.config = &record->configs[0];
	record->event.u.installed = &record->installed;
	return get_config(rest, &record->configs[0]);
}

static bool
get_message(Rest *rest, RaftEventRecord *record)
{
	const uint8_t *bytes = take(rest, 8 + RAFT_MIN_FRAME_HEADER);
	uint32_t	size;

	if (bytes == NULL)
		return false;
	record->event.u.receive.room = get_u64(bytes);
	bytes += 8;
	size = raft_frame_length(bytes);
	if (size < RAFT_MIN_FRAME_HEADER || take(rest, size - RAFT_MIN_FRAME_HEADER) == NULL ||
		raft_frame_decode(bytes, size, record->group, &record->message, record->entries,
						  RAFT_MAX_MESSAGE_ENTRIES) != RAFT_DECODE_OK)
		return false;
	record->event.u.receive.message = &record->message;
	return true;
}

/* Decodes proposed entries, and returns their number; 0 if they are not valid. */
static uint32_t
get_proposed(Rest *rest, RaftEventRecord *record)
{
	const uint8_t *bytes = take(rest, 4);
	uint32_t	n_entries;

	if (bytes == NULL)
		return 0;
	n_entries = get_u32(bytes);
	if (n_entries > RAFT_MAX_MESSAGE_ENTRIES)
		return 0;
	for (uint32_t i = 0; i < n_entries; i++)
	{
		RaftEntry  *entry = &record->entries[i];

		if ((bytes = take(rest, RAFT_EVENTLOG_PROPOSED)) == NULL)
			return 0;
		entry->term = 0;
		entry->clock = get_u64(bytes);
		entry->wall_clock = 0;
		entry->origin.serial = get_u64(bytes + 8);
		entry->origin.node = get_u32(bytes + 16);
		entry->origin.slot = get_u32(bytes + 20);
		entry->size = get_u32(bytes + 24);
		entry->kind = (uint8_t) get_u32(bytes + 28);
		if ((entry->data = take(rest, entry->size)) == NULL ||
			get_u32(bytes + 28) == 0 || get_u32(bytes + 28) > UINT8_MAX)
			return 0;
	}
	return n_entries;
}

static bool
get_forward(Rest *rest, RaftEventRecord *record)
{
	const uint8_t *bytes = take(rest, 8);

	if (bytes == NULL)
		return false;
	record->event.u.forward.term = get_u64(bytes);
	record->event.u.forward.entries = record->entries;
	record->event.u.forward.n_entries = get_proposed(rest, record);
	return record->event.u.forward.n_entries > 0;
}

/* Decodes the data of the event. */
static bool
get_event(Rest *rest, RaftEventRecord *record)
{
	RaftEvent  *event = &record->event;
	const uint8_t *bytes;

	switch (event->type)
	{
		case RAFT_EVENT_TICK:
		case RAFT_EVENT_RESIGN:
			return true;
		case RAFT_EVENT_BOOT:
			return get_boot(rest, record);
		case RAFT_EVENT_RECEIVE:
			return get_message(rest, record);
		case RAFT_EVENT_PROPOSE:
			event->u.propose.entries = record->entries;
			event->u.propose.n_entries = get_proposed(rest, record);
			return event->u.propose.n_entries > 0;
		case RAFT_EVENT_FORWARD:
			return get_forward(rest, record);
		case RAFT_EVENT_READ:
			if ((bytes = take(rest, 8)) != NULL)
				event->u.context = get_u64(bytes);
			return bytes != NULL;
		case RAFT_EVENT_WRITE_DURABLE:
		case RAFT_EVENT_WRITE_FAILED:
			if ((bytes = take(rest, 8)) != NULL)
				event->u.op = get_u64(bytes);
			return bytes != NULL;
		case RAFT_EVENT_APPLIED:
			if ((bytes = take(rest, 18)) == NULL || bytes[16] > 1 || bytes[17] > 1)
				return false;
			event->u.applied.visible = get_u64(bytes);
			event->u.applied.durable = get_u64(bytes + 8);
			event->u.applied.stuck = bytes[16] == 1;
			event->u.applied.unavailable = bytes[17] == 1;
			return true;
		case RAFT_EVENT_COMPACTED:
			if ((bytes = take(rest, 8)) != NULL)
				event->u.compacted = get_u64(bytes);
			return bytes != NULL;
		case RAFT_EVENT_INSTALLED:
			return get_installed(rest, record);
		case RAFT_EVENT_PEER_UNREACHABLE:
		case RAFT_EVENT_TRANSFER:
			if ((bytes = take(rest, 4)) != NULL)
				event->u.peer = get_u32(bytes);
			return bytes != NULL;
		case RAFT_EVENT_SETTINGS:
			if ((bytes = take(rest, RAFT_EVENTLOG_SETTINGS)) == NULL)
				return false;
			get_settings(bytes, &record->settings);
			event->u.settings = &record->settings;
			return true;
	}
	return false;
}

static bool
get_answers(Rest *rest, RaftEventRecord *record)
{
	if (record->n_answers > RAFT_MAX_ACTIONS)
		return false;
	for (uint32_t i = 0; i < record->n_answers; i++)
	{
		const uint8_t *bytes = take(rest, RAFT_EVENTLOG_ANSWER);
		RaftBatchAnswer *answer = &record->answers[i];

		if (bytes == NULL)
			return false;
		answer->first = get_u64(bytes);
		answer->last = answer->first + get_u32(bytes + 8) - 1;
		answer->end = answer->first + get_u32(bytes + 12) - 1;
		answer->bytes = get_u32(bytes + 16);
	}
	return true;
}

RaftDecodeResult
raft_eventlog_decode(const uint8_t *bytes, size_t available, RaftEventRecord *record,
					 uint32_t *length)
{
	Rest		rest;
	uint32_t	size;

	if (available < RAFT_EVENTLOG_RECORD)
		return RAFT_DECODE_SHORT;
	size = get_u32(bytes);
	if (get_u32(bytes + 4) != raft_host_crc32c(0, bytes, 4))
		return RAFT_DECODE_CHECKSUM;
	if (size < RAFT_EVENTLOG_RECORD)
		return RAFT_DECODE_LENGTH;
	if (size > available)
		return RAFT_DECODE_SHORT;
	if (get_u32(bytes + 8) != raft_host_crc32c(0, bytes + 12, size - 12))
		return RAFT_DECODE_CHECKSUM;

	record->event = (RaftEvent) {.type = (RaftEventType) bytes[12], .now = get_u64(bytes + 16)};
	record->complete = bytes[13] == 1;
	record->n_answers = get_u16(bytes + 14);
	rest.bytes = bytes + RAFT_EVENTLOG_RECORD;
	rest.size = size - RAFT_EVENTLOG_RECORD;
	if (bytes[13] > 1 || !get_event(&rest, record) || !get_answers(&rest, record))
		return RAFT_DECODE_MALFORMED;
	if (rest.size != (record->complete ? RAFT_EVENTLOG_DIGEST : 0))
		return RAFT_DECODE_LENGTH;
	record->digest = record->complete ? get_u64(rest.bytes) : 0;
	*length = size;
	return RAFT_DECODE_OK;
}
