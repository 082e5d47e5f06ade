/*-------------------------------------------------------------------------
 *
 * network.c
 *	  Directed links between nodes.
 *
 * Every message is encoded by the real codec, sent as bytes, and decoded by the receiver.  A
 * reliable link keeps the order of its messages, like a TCP connection.  An unreliable network
 * loses, delays and reorders them.  In a build with several versions of the protocol, each
 * link uses one of them.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "sim.h"

#define RELIABLE_DELAY		(1 * MS)
#define UNORDERED_DELAY		(5 * MS)
#define REQUEST_DELAY		(26 * MS)	/* delays of the ladder's unreliable network */
#define REPLY_DELAY			(1 * MS)
#define LOSS_PERCENT		10
#define FAILED_CALL			(99 * MS)
#define FAILED_CALL_LONG	(6999 * MS)

const uint8_t sim_group[RAFT_GROUP_ID_BYTES] = "the simulator";

static RaftEntry scratch[RAFT_MAX_MESSAGE_ENTRIES];

void
network_init(Sim *sim)
{
	memset(&sim->network, 0, sizeof(sim->network));
	sim->network.long_delays = true;
	sim->network.loss_percent = LOSS_PERCENT;
	sim->network.request_delay = REQUEST_DELAY;
	sim->network.reply_delay = REPLY_DELAY;
	for (uint32_t i = 1; i <= sim->n; i++)
		for (uint32_t j = 1; j <= sim->n; j++)
			sim->network.enabled[i][j] = true;
}

/* Returns the records of proposals for the leader.  They have no place in a log yet. */
static const uint8_t *
encode_forwarded(const RaftMessage *message, uint32_t *size)
{
	uint8_t    *records;
	uint32_t	at = 0;

	*size = 0;
	for (uint32_t i = 0; i < message->n_entries; i++)
		*size += RAFT_RECORD_HEADER + message->entries[i].size;
	records = run_alloc(*size);
	for (uint32_t i = 0; i < message->n_entries; i++)
	{
		RaftEntry	entry = message->entries[i];

		entry.term = message->term;
		raft_record_header(records + at, 1 + i, &entry);
		at += RAFT_RECORD_HEADER;
		if (entry.size > 0)
			memcpy(records + at, entry.data, entry.size);
		at += entry.size;
	}
	return records;
}

/* Returns the records of a range.  Copies them only if they are not those sent last. */
static void
read_range(Node *node, RaftIndex first, RaftIndex last)
{
	uint8_t    *records;
	uint32_t	size = 0;

	if (node->range_first == first && node->range_last == last)
		return;
	for (RaftIndex i = first; i <= last; i++)
		size += simlog_at(&node->log, i)->length;
	records = run_alloc(size);
	node->range_first = first;
	node->range_last = last;
	node->range = records;
	node->range_size = size;
	for (RaftIndex i = first; i <= last; i++)
	{
		const LogEntry *entry = simlog_at(&node->log, i);

		memcpy(records, entry->record, entry->length);
		records += entry->length;
	}
}

static uint8_t *
encode_frame(Sim *sim, Node *from, const RaftMessage *message, uint32_t *size)
{
	uint16_t	version = RAFT_PROTOCOL_MIN +
		(message->from + message->to) % (RAFT_PROTOCOL_MAX - RAFT_PROTOCOL_MIN + 1);
	uint8_t		header[RAFT_MAX_FRAME_HEADER];
	uint32_t	header_size;
	uint32_t	records = 0;
	const uint8_t *bytes = NULL;
	uint8_t    *frame;

	if (message->type == RAFT_MSG_FORWARD)
		bytes = encode_forwarded(message, &records);
	else if (message->n_entries > 0)
	{
		read_range(from, message->append.previous + 1,
				   message->append.previous + message->n_entries);
		records = from->range_size;
		bytes = from->range;
	}
	header_size = raft_frame_header(header, version, sim_group, message, records);
	*size = header_size + records;
	frame = run_alloc(*size);
	memcpy(frame, header, header_size);
	if (records > 0)
		memcpy(frame + header_size, bytes, records);
	if (message->n_entries > 1 && records > sim->settings.core.max_batch_bytes)
		sim_fail(sim, 19, "node %u sends %u bytes of entries in one message", from->id, records);
	return frame;
}

/*
 * In the server, too, the host reports a broken connection, but late and not always: so
 * only half of the failed calls report it.
 */
static void
report_unreachable(Sim *sim, RaftNodeId node, RaftNodeId peer)
{
	Network    *net = &sim->network;

	if (net->unreachable_posted[node][peer] || rng_percent(&sim->rng_network, 50))
		return;
	net->unreachable_posted[node][peer] = true;
	sched_post(&sim->sched, (SimEvent) {
		.at = sim->now + rng_below(&sim->rng_network,
								   (net->long_delays ? FAILED_CALL_LONG : FAILED_CALL) + 1),
		.type = SIM_UNREACHABLE,
		.node = node,
		.peer = peer,
		.boot = sim->nodes[node].boot
	});
}

void
network_unreachable(Sim *sim, const SimEvent *event)
{
	Node	   *node = &sim->nodes[event->node];
	RaftEvent	step = {.type = RAFT_EVENT_PEER_UNREACHABLE,.now = sim->now};

	sim->network.unreachable_posted[event->node][event->peer] = false;
	if (!node->up || node->boot != event->boot)
		return;
	sim_trace(sim, "n%u  learns that n%u is unreachable", node->id, event->peer);
	step.u.peer = event->peer;
	node_step(sim, node, &step);
}

static void
post_frame(Sim *sim, RaftNodeId from, const SentFrame *sent, RaftTime at)
{
	sched_post(&sim->sched, (SimEvent) {
		.at = at,
		.type = SIM_MESSAGE,
		.node = sent->to,
		.peer = from,
		.boot = sim->network.connection[from][sent->to],
		.value = sent->size,
		.start = sent->start,
		.position = sent->position,
		.frame = sent->frame
	});
}

/* Returns when a message on an unreliable network arrives. */
static RaftTime
unreliable_arrival(Sim *sim, bool request)
{
	Rng		   *rng = &sim->rng_network;
	RaftTime	most = request ? sim->network.request_delay : sim->network.reply_delay;
	RaftTime	delay = rng_below(rng, most + 1);

	if (!request && sim->network.long_reordering && rng_below(rng, 3) != 0)
		delay = 200 * MS + rng_below(rng, 1 + rng_below(rng, 2000)) * MS;
	return sim->now + delay;
}

/* Adds our own faults to those of the ladder's network. */
static void
extra_faults(Sim *sim, RaftNodeId from, const SentFrame *sent, RaftTime at)
{
	Network    *net = &sim->network;
	Rng		   *rng = &sim->rng_network;

	if (rng_percent(rng, net->duplicate_percent))
		post_frame(sim, from, sent, at + rng_below(rng, 30 * MS));
	if (rng_percent(rng, net->replay_percent))
		post_frame(sim, from, sent, at + rng_below(rng, 3 * T));
	if (rng_percent(rng, net->corrupt_percent))
	{
		uint8_t    *bytes = run_copy(sent->frame, sent->size);
		SentFrame	bad = *sent;

		net->damaged = true;
		bytes[rng_below(rng, sent->size)] ^= (uint8_t) (1 << rng_below(rng, 8));
		bad.frame = bytes;
		post_frame(sim, from, &bad, at + rng_below(rng, 30 * MS));
	}
}

/* Delivers a message again that a node sent earlier, possibly long ago. */
void
network_replay(Sim *sim, RaftNodeId from, uint32_t n)
{
	Network    *net = &sim->network;
	uint64_t	kept = net->n_sent[from] < NETWORK_KEPT ? net->n_sent[from] : NETWORK_KEPT;

	for (uint32_t i = 0; i < n && kept > 0; i++)
	{
		const SentFrame *sent = &net->sent[from][rng_below(&sim->rng_network, kept)];

		post_frame(sim, from, sent, sim->now + rng_below(&sim->rng_network, 3 * T));
	}
}

/* Breaks a connection.  Messages in transit are lost, and their sender may be told. */
void
network_reset(Sim *sim, RaftNodeId from, RaftNodeId to)
{
	sim->network.connection[from][to]++;
	sim_trace(sim, "test: the connection n%u -> n%u breaks", from, to);
	if (sim->nodes[from].up)
		report_unreachable(sim, from, to);
}

void
network_send(Sim *sim, Node *from, const RaftMessage *message)
{
	Network    *net = &sim->network;
	RaftNodeId	to = message->to;
	bool		request = raft_message_is_request(message->type);
	SentFrame	sent = {
		.to = to,.start = from->start,.position = identity_position(from)
	};
	RaftTime	at;

	sim_check(sim, to >= 1 && to <= sim->n && to != from->id && message->from == from->id,
			  "node %u sends a message from %u to %u", from->id, message->from, to);
	sent.frame = encode_frame(sim, from, message, &sent.size);
	net->sent[from->id][net->n_sent[from->id]++ % NETWORK_KEPT] = sent;
	if (!net->enabled[from->id][to])
	{
		if (sim->tracing)
			trace_message(sim, "no link", message);
		if (!net->silent)
			report_unreachable(sim, from->id, to);
		return;
	}
	net->bytes += sent.size;
	net->messages++;
	if (net->unreliable && rng_percent(&sim->rng_network, net->loss_percent))
	{
		if (sim->tracing)
			trace_message(sim, "lost", message);
		return;
	}
	if (net->unreliable)
		at = unreliable_arrival(sim, request);
	else if (net->unordered)
		at = sim->now + rng_below(&sim->rng_network, UNORDERED_DELAY + 1);
	else
	{
		at = sim->now + rng_below(&sim->rng_network, RELIABLE_DELAY + 1);
		if (at < net->last_arrival[from->id][to])
			at = net->last_arrival[from->id][to];
		net->last_arrival[from->id][to] = at;
	}
	at += net->distance;
	if (sim->tracing)
		trace_message(sim, "send", message);
	post_frame(sim, from->id, &sent, at);
	extra_faults(sim, from->id, &sent, at);
}

void
network_deliver(Sim *sim, const SimEvent *event)
{
	Network    *net = &sim->network;
	Node	   *node = &sim->nodes[event->node];
	RaftMessage message;
	RaftEvent	step = {.type = RAFT_EVENT_RECEIVE,.now = sim->now};
	uint8_t		group[RAFT_GROUP_ID_BYTES];
	uint32_t	size = (uint32_t) event->value;
	RaftDecodeResult result;

	if (!node->up || !net->enabled[event->peer][event->node] ||
		event->boot != net->connection[event->peer][event->node])
		return;
	result = raft_frame_decode(event->frame, size, group, &message, scratch,
							   RAFT_MAX_MESSAGE_ENTRIES);
	if (result != RAFT_DECODE_OK || memcmp(group, sim_group, sizeof(group)) != 0)
	{
		sim_check(sim, net->damaged, "node %u cannot decode a frame: %s", node->id,
				  raft_decode_message(result));
		sim_trace(sim, "n%u  refuses a damaged frame: %s", node->id, raft_decode_message(result));
		return;
	}
	if (!identity_admits(node, event->peer, event->start, &event->position))
	{
		sim_trace(sim, "n%u  refuses n%u", node->id, event->peer);
		return;
	}
	if (raft_message_is_request(message.type))
		net->requests[node->id]++;
	if (sim->tracing)
		trace_message(sim, "recv", &message);
	step.u.receive.message = &message;
	step.u.receive.room = node_room(node, &message);
	step.u.receive.sender_is_down =
		net->refused[node->id][event->peer] && !net->enabled[node->id][event->peer];
	node_step(sim, node, &step);
}
