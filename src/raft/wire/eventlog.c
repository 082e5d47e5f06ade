/*-------------------------------------------------------------------------
 *
 * eventlog.c
 *	  Encodes a recording: the events of a core, and digests of its actions.  Layout: eventlog.h.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/wire/bytes.h"
#include "raft/wire/eventlog.h"

#include <string.h>

const uint32_t raft_eventlog_bounds[] = {
	RAFT_MAX_MEMBERS, RAFT_MAX_CONFIGS, RAFT_MAX_HELD, RAFT_MAX_PENDING, RAFT_MAX_RUNS,
	RAFT_MAX_INFLIGHT, RAFT_FORWARD_WINDOW, RAFT_PROTOCOL_MAX
};

static void
put_settings(uint8_t *out, const RaftSettings *settings)
{
	put_u64(out, settings->heartbeat_interval);
	put_u64(out + 8, settings->election_timeout);
	put_u64(out + 16, settings->commit_notice);
	put_u32(out + 24, settings->max_batch_bytes);
	put_u32(out + 28, settings->max_inflight);
	put_u32(out + 32, settings->max_inflight_bytes);
	put_u64(out + 36, settings->disk_timeout);
	put_u32(out + 44, settings->priority);
	put_u64(out + 48, settings->lease);
	put_u64(out + 56, settings->batch_delay);
	put_u64(out + 64, settings->max_replay_lag);
}

void
raft_eventlog_header(uint8_t out[RAFT_EVENTLOG_HEADER], const RaftEventLogHeader *header)
{
	memset(out, 0, RAFT_EVENTLOG_HEADER);
	memcpy(out, RAFT_EVENTLOG_MAGIC, 8);
	put_u16(out + 12, RAFT_EVENTLOG_VERSION);
	memcpy(out + 16, header->group, RAFT_GROUP_ID_BYTES);
	put_u32(out + 32, header->self);
	put_u64(out + 40, header->boot);
	put_u64(out + 48, header->seed);
	put_u64(out + 56, header->clock);
	put_settings(out + 64, &header->settings);
	for (size_t i = 0; i < RAFT_EVENTLOG_N_BOUNDS; i++)
		put_u32(out + RAFT_EVENTLOG_BOUNDS_AT + 4 * i, raft_eventlog_bounds[i]);
	put_u32(out + 8, raft_host_crc32c(0, out + 12, RAFT_EVENTLOG_HEADER - 12));
}

static size_t
config_size(const RaftConfig *config)
{
	return RAFT_EVENTLOG_CONFIG + (size_t) config->n_members * RAFT_EVENTLOG_MEMBER;
}

static size_t
boot_size(const RaftBoot *boot)
{
	size_t		size = RAFT_EVENTLOG_BOOT + (size_t) boot->n_runs * RAFT_EVENTLOG_RUN;

	for (uint32_t i = 0; i < boot->n_configs; i++)
		size += config_size(&boot->configs[i]);
	return size;
}

static size_t
proposed_size(const RaftEntry *entries, uint32_t n_entries)
{
	size_t		size = 4;

	for (uint32_t i = 0; i < n_entries; i++)
		size += RAFT_EVENTLOG_PROPOSED + (size_t) entries[i].size;
	return size;
}

size_t
raft_eventlog_event_size(const RaftEvent *event, size_t frame_size)
{
	size_t		size = RAFT_EVENTLOG_RECORD;

	switch (event->type)
	{
		case RAFT_EVENT_TICK:
		case RAFT_EVENT_RESIGN:
			break;
		case RAFT_EVENT_BOOT:
			size += boot_size(event->u.boot);
			break;
		case RAFT_EVENT_RECEIVE:
			size += 8 + frame_size;
			break;
		case RAFT_EVENT_PROPOSE:
			size += proposed_size(event->u.propose.entries, event->u.propose.n_entries);
			break;
		case RAFT_EVENT_FORWARD:
			size += 8 + proposed_size(event->u.forward.entries, event->u.forward.n_entries);
			break;
		case RAFT_EVENT_WRITE_DURABLE:
		case RAFT_EVENT_WRITE_FAILED:
		case RAFT_EVENT_COMPACTED:
		case RAFT_EVENT_READ:
			size += 8;
			break;
		case RAFT_EVENT_APPLIED:
			size += 18;
			break;
		case RAFT_EVENT_INSTALLED:
			size += RAFT_EVENTLOG_SNAPSHOT + config_size(event->u.installed->config);
			break;
		case RAFT_EVENT_PEER_UNREACHABLE:
		case RAFT_EVENT_TRANSFER:
			size += 4;
			break;
		case RAFT_EVENT_SETTINGS:
			size += RAFT_EVENTLOG_SETTINGS;
			break;
	}
	return size;
}

static void
put_config(uint8_t *out, const RaftConfig *config)
{
	put_u64(out, config->index);
	put_u32(out + 8, config->n_members);
	put_u32(out + 12, config->identified);
	put_u32(out + 16, config->highest_id);
	out += RAFT_EVENTLOG_CONFIG;
	for (uint32_t i = 0; i < config->n_members; i++, out += RAFT_EVENTLOG_MEMBER)
	{
		put_u32(out, config->members[i].id);
		put_u32(out + 4, config->members[i].flags);
		put_u64(out + 8, config->members[i].log_id);
	}
}

static void
put_boot(uint8_t *out, const RaftBoot *boot)
{
	put_u64(out, boot->term);
	put_u64(out + 8, boot->first);
	put_u64(out + 16, boot->last);
	put_u64(out + 24, boot->base_term);
	put_u64(out + 32, boot->commit);
	put_u64(out + 40, boot->applied);
	put_u64(out + 48, boot->lease_length);
	put_u32(out + 56, boot->vote);
	put_u32(out + 60, boot->n_runs);
	put_u32(out + 64, boot->n_configs);
	out += RAFT_EVENTLOG_BOOT;
	for (uint32_t i = 0; i < boot->n_runs; i++, out += RAFT_EVENTLOG_RUN)
	{
		put_u64(out, boot->runs[i].first);
		put_u64(out + 8, boot->runs[i].term);
	}
	for (uint32_t i = 0; i < boot->n_configs; i++)
	{
		put_config(out, &boot->configs[i]);
		out += config_size(&boot->configs[i]);
	}
}

static void
put_installed(uint8_t *out, const RaftSnapshot *snapshot)
{
	put_u64(out, snapshot->index);
	put_u64(out + 8, snapshot->term);
	put_u64(out + 16, snapshot->known_in);
	put_config(out + RAFT_EVENTLOG_SNAPSHOT, snapshot->config);
}

static void
put_proposed(uint8_t *out, const RaftEntry *entries, uint32_t n_entries)
{
	put_u32(out, n_entries);
	out += 4;
	for (uint32_t i = 0; i < n_entries; i++)
	{
		const RaftEntry *entry = &entries[i];

		put_u64(out, entry->clock);
		put_u64(out + 8, entry->origin.serial);
		put_u32(out + 16, entry->origin.node);
		put_u32(out + 20, entry->origin.slot);
		put_u32(out + 24, entry->size);
		put_u32(out + 28, entry->kind);
		out += RAFT_EVENTLOG_PROPOSED;
		if (entry->size > 0)
			memcpy(out, entry->data, entry->size);
		out += entry->size;
	}
}

void
raft_eventlog_event(uint8_t *out, const RaftEvent *event, const uint8_t *frame, size_t frame_size)
{
	memset(out, 0, RAFT_EVENTLOG_RECORD);
	out[12] = (uint8_t) event->type;
	put_u64(out + 16, event->now);
	out += RAFT_EVENTLOG_RECORD;
	switch (event->type)
	{
		case RAFT_EVENT_TICK:
		case RAFT_EVENT_RESIGN:
			break;
		case RAFT_EVENT_BOOT:
			put_boot(out, event->u.boot);
			break;
		case RAFT_EVENT_RECEIVE:
			put_u64(out, event->u.receive.room);
			memcpy(out + 8, frame, frame_size);
			break;
		case RAFT_EVENT_PROPOSE:
			put_proposed(out, event->u.propose.entries, event->u.propose.n_entries);
			break;
		case RAFT_EVENT_FORWARD:
			put_u64(out, event->u.forward.term);
			put_proposed(out + 8, event->u.forward.entries, event->u.forward.n_entries);
			break;
		case RAFT_EVENT_READ:
			put_u64(out, event->u.context);
			break;
		case RAFT_EVENT_WRITE_DURABLE:
		case RAFT_EVENT_WRITE_FAILED:
			put_u64(out, event->u.op);
			break;
		case RAFT_EVENT_APPLIED:
			put_u64(out, event->u.applied.visible);
			put_u64(out + 8, event->u.applied.durable);
			out[16] = event->u.applied.stuck;
			out[17] = event->u.applied.unavailable;
			break;
		case RAFT_EVENT_COMPACTED:
			put_u64(out, event->u.compacted);
			break;
		case RAFT_EVENT_INSTALLED:
			put_installed(out, event->u.installed);
			break;
		case RAFT_EVENT_PEER_UNREACHABLE:
		case RAFT_EVENT_TRANSFER:
			put_u32(out, event->u.peer);
			break;
		case RAFT_EVENT_SETTINGS:
			put_settings(out, event->u.settings);
			break;
	}
}

void
raft_eventlog_answer(uint8_t out[RAFT_EVENTLOG_ANSWER], const RaftBatchAnswer *answer)
{
	put_u64(out, answer->first);
	put_u32(out + 8, (uint32_t) (answer->last + 1 - answer->first));
	put_u32(out + 12, (uint32_t) (answer->end + 1 - answer->first));
	put_u32(out + 16, answer->bytes);
}

size_t
raft_eventlog_finish(uint8_t *record, size_t size, uint32_t n_answers, const uint64_t *digest)
{
	if (digest != NULL)
	{
		put_u64(record + size, *digest);
		size += RAFT_EVENTLOG_DIGEST;
		record[13] = 1;
	}
	put_u16(record + 14, (uint16_t) n_answers);
	put_u32(record, (uint32_t) size);
	put_u32(record + 4, raft_host_crc32c(0, record, 4));
	put_u32(record + 8, raft_host_crc32c(0, record + 12, size - 12));
	return size;
}

/* --- a digest of what a core has answered: a replay must give the same one --- */

static void
mix(uint64_t *digest, uint64_t value)
{
	*digest = (*digest ^ value) * UINT64_C(0x9e3779b97f4a7c15);
	*digest ^= *digest >> 32;
}

/* Mixes in the whole header of the message's frame, except length and checksum. */
static void
mix_message(uint64_t *digest, const RaftMessage *message)
{
	static const uint8_t no_group[RAFT_GROUP_ID_BYTES];
	uint8_t		header[RAFT_MAX_FRAME_HEADER];
	uint32_t	size = raft_frame_header(header, RAFT_PROTOCOL_MAX, no_group, message, 0);

	for (uint32_t at = 8; at < size; at += 8)
		mix(digest, get_u64(header + at));
}

static void
mix_write(uint64_t *digest, const RaftWrite *write)
{
	mix(digest, write->op);
	mix(digest, write->term);
	mix(digest, write->vote);
	mix(digest, write->base);
	mix(digest, write->truncate_from);
	mix(digest, write->source);
	mix(digest, write->skip);
	mix(digest, write->first);
	mix(digest, write->n_entries);
	mix(digest, write->lease_length);
}

static void
mix_action(uint64_t *digest, const RaftAction *action)
{
	mix(digest, action->type);
	switch (action->type)
	{
		case RAFT_ACTION_WRITE:
			mix_write(digest, &action->u.write);
			break;
		case RAFT_ACTION_SEND:
			mix_message(digest, &action->u.send.message);
			mix(digest, action->u.send.after);
			break;
		case RAFT_ACTION_COMMIT:
			mix(digest, action->u.commit.commit);
			mix(digest, action->u.commit.ready);
			break;
		case RAFT_ACTION_PLACED:
			mix(digest, action->u.placed.first);
			mix(digest, action->u.placed.term);
			mix(digest, action->u.placed.n_entries);
			break;
		case RAFT_ACTION_REFUSED:
			mix(digest, action->u.refused.reason);
			mix(digest, action->u.refused.leader);
			break;
		case RAFT_ACTION_ROLE:
			mix(digest, action->u.role.from);
			mix(digest, action->u.role.to);
			mix(digest, action->u.role.term);
			mix(digest, action->u.role.leader);
			break;
		case RAFT_ACTION_PEER_LOST:
			mix(digest, action->u.lost.peer);
			mix(digest, action->u.lost.confirmed);
			mix(digest, action->u.lost.agrees);
			break;
		case RAFT_ACTION_SNAPSHOT_NEEDED:
			mix(digest, action->u.needed.from);
			mix(digest, action->u.needed.at_least);
			mix(digest, action->u.needed.stuck);
			break;
		case RAFT_ACTION_TRANSFER:
			mix(digest, action->u.transfer.to);
			break;
		case RAFT_ACTION_READ:
			mix(digest, action->u.read.context);
			mix(digest, action->u.read.index);
			break;
		case RAFT_ACTION_FORWARD_REFUSED:
			mix(digest, action->u.forward_refused.round);
			mix(digest, action->u.forward_refused.reason);
			break;
		case RAFT_ACTION_CONFIG:
			mix(digest, action->u.config.index);
			mix(digest, action->u.config.term);
			break;
	}
}

uint64_t
raft_eventlog_digest(uint64_t before, const RaftEvent *event, const RaftActions *actions)
{
	uint64_t	digest = before;

	mix(&digest, event->type);
	mix(&digest, event->now);
	mix(&digest, actions->n);
	for (uint32_t i = 0; i < actions->n; i++)
		mix_action(&digest, &actions->item[i]);
	mix(&digest, actions->deadline);
	return digest;
}
