/*-------------------------------------------------------------------------
 *
 * digest.c
 *	  A digest of what a core has answered.  A replay of a recording must give the same one.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/wire/bytes.h"
#include "raft/wire/eventlog.h"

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
