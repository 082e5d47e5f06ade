/*-------------------------------------------------------------------------
 *
 * requests.c
 *	  What a node does for its clients: it proposes commands, or passes them to the
 *	  leader, and asks for read indexes, as src/server/proposal and src/worker do in the server.
 *
 * Messages can be lost, so a node retries what was not answered.  A command has certainly not
 * been placed if its node has applied an entry of a newer term and not the command.  The node then
 * passes it on again, with the same serial number, or tells the client that it has failed.
 *
 *-------------------------------------------------------------------------
 */
#include "clients.h"
#include "host_mutants.h"

#define RETRY_AFTER		(120 * MS)
#define FAILS_PERCENT		50	/* a command that was not placed is not tried again by its node */
#define DIRECT_PERCENT		50	/* reads that do not wake the node while it has a lease */

/*
 * Looks at the request again after a while, or when the node continues.  This replaces any earlier
 * timer.
 */
static void
retry_after(Sim *sim, Node *node, Request *request, RaftTime pause)
{
	request->timer = ++node->timers;
	sched_post(&sim->sched, (SimEvent) {
		.at = sim->now + pause,
		.type = SIM_REQUEST,
		.node = node->id,
		.peer = request->client,
		.boot = node->boot,
		.value = request->timer
	});
}

static void
retry_later(Sim *sim, Node *node, Request *request)
{
	retry_after(sim, node, request, 1 + rng_below(&sim->rng_host, RETRY_AFTER));
}

/* Ends the request with an answer for the client; NULL if it has failed. */
static void
end(Sim *sim, Node *node, Request *request, const MachineAnswer *answer)
{
	request->state = REQUEST_NONE;
	clients_answer(sim, node, request->client, request->attempt, answer);
}

/* ------------------------------------------------------------- commands */

/* The command is not placed, and never will be. */
static void
fail(Sim *sim, Node *node, Request *request)
{
	Offer	   *offer = history_offer(sim, request->entry.origin.serial);

	offer->placed = offer->unknown = false;
	end(sim, node, request, NULL);
}

static void
propose(Sim *sim, Node *node, Request *request)
{
	ProposeResult result = node_propose(sim, node, &request->entry, 1);
	Offer	   *offer = history_offer(sim, request->entry.origin.serial);

	offer->placed = result.placed;
	offer->index = result.first;
	offer->term = request->term = result.term;
	offer->unknown = result.died;
	if (result.died)
		return;
	if (result.placed)
	{
		request->state = REQUEST_PLACED;
		request->index = result.first;
	}
	else
		fail(sim, node, request);
}

/*
 * Returns true if another command goes with this one, because it was passed on in the same term and
 * fits into the message.
 */
static bool
goes_with(Sim *sim, const Request *other, const Request *request, uint64_t bytes)
{
	return other != request && other->state == REQUEST_FORWARDED && other->term == request->term &&
		bytes + RAFT_RECORD_HEADER + other->entry.size <= sim->settings.core.max_batch_bytes &&
		rng_percent(&sim->rng_host, 50);
}

/*
 * Passes the command to the leader, perhaps again, and perhaps together with others that are
 * retried.
 */
static void
forward(Sim *sim, Node *node, Request *request)
{
	RaftEvent	event = {.type = RAFT_EVENT_FORWARD,.now = sim->now};
	RaftEntry	entries[MACHINE_CLIENTS] = {request->entry};
	uint64_t	bytes = RAFT_RECORD_HEADER + request->entry.size;
	uint32_t	n = 1;

	for (uint32_t i = 0; i < MACHINE_CLIENTS; i++)
		if (goes_with(sim, &node->requests[i], request, bytes))
		{
			entries[n++] = node->requests[i].entry;
			bytes += RAFT_RECORD_HEADER + node->requests[i].entry.size;
		}
	event.u.forward.entries = entries;
	event.u.forward.n_entries = n;
	event.u.forward.term = request->term;
	node->result = (ProposeResult) {.forwarded = true};
	node_step(sim, node, &event);
}

/* These commands were passed to the leader. */
void
requests_sent(Node *node, const RaftMessage *message)
{
	for (uint32_t i = 0; i < MACHINE_CLIENTS; i++)
		for (uint32_t k = 0; k < message->n_entries; k++)
			if (node->requests[i].entry.origin.serial == message->entries[k].origin.serial)
				node->requests[i].round = message->round;
}

/* Proposes a command, or passes it to the leader.  The node may die meanwhile. */
static void
submit(Sim *sim, Node *node, Request *request)
{
	Offer	   *offer = history_offer(sim, request->entry.origin.serial);

	if (node->status.role == RAFT_LEADER)
	{
		propose(sim, node, request);
		return;
	}
	offer->unknown = true;
	request->term = node->status.term;
	request->state = REQUEST_FORWARDED;
	forward(sim, node, request);
	if (node->up && !node->result.forwarded)
		fail(sim, node, request);	/* it was not sent */
	else if (node->up)
		retry_later(sim, node, request);
}

void
requests_submit(Sim *sim, Node *node, uint32_t client, uint64_t attempt, const RaftEntry *entry)
{
	Request    *request = &node->requests[client];

	*request = (Request) {.client = client, .attempt = attempt, .entry = *entry};
	submit(sim, node, request);
}

/* The leader has refused all commands of a message. */
void
requests_refused(Sim *sim, Node *node, uint64_t round, RaftRefusal reason)
{
	for (uint32_t i = 0; i < MACHINE_CLIENTS; i++)
	{
		Request    *request = &node->requests[i];

		if (request->state == REQUEST_FORWARDED && request->round == round &&
			reason == RAFT_REFUSED_FULL)
			fail(sim, node, request);
	}
}

/* ---------------------------------------------------------------- reads */

/* Asks for a read index.  Its answer counts for all reads of this node that wait. */
static void
ask(Sim *sim, Node *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_READ,.now = sim->now};

	event.u.context = ++node->context;
	node_step(sim, node, &event);
}

/* Returns true if a read of this node waits for its index. */
static bool
is_asking(const Node *node)
{
	for (uint32_t i = 0; i < MACHINE_CLIENTS; i++)
		if (node->requests[i].state == REQUEST_ASKS)
			return true;
	return false;
}

static void
finish_read(Sim *sim, Node *node, Request *request)
{
	MachineAnswer answer = machine_peek(&node->machine, &request->command);

	end(sim, node, request, &answer);
}

/* The read may be executed once this index is applied. */
static void
wait_for(Sim *sim, Node *node, Request *request, RaftIndex index)
{
	request->state = REQUEST_READS;
	request->index = index;
	if (index <= node->visible)
		finish_read(sim, node, request);
}

/*
 * A client wants to read.  While the node has a lease, half of the clients do not wake it: they
 * look at what it has published.  It must have published the lease and the commit index before the
 * actions of the step, and the client must look at the clock last.
 */
void
requests_read(Sim *sim, Node *node, uint32_t client, uint64_t attempt, const ClientCommand *command)
{
	Request    *request = &node->requests[client];
	bool		direct = node->status.lease_until > node_clock(sim, node) &&
		rng_percent(&sim->rng_clients, DIRECT_PERCENT);
	bool		joins = HOST_MUTANT(CONTEXT_REUSED) && is_asking(node);

	*request = (Request) {.client = client, .attempt = attempt, .command = *command,
						  .state = REQUEST_ASKS};
	if (direct)
	{
		wait_for(sim, node, request, node->status.commit);
		return;
	}
	retry_later(sim, node, request);
	request->context = node->context + 1;
	if (node->paused_until > sim->now)
		retry_after(sim, node, request, 0); /* it finds the request when it continues */
	else if (joins)
		request->context = node->context;
	else
		ask(sim, node);
}

/* The core has found the index for all reads up to this context. */
void
requests_read_index(Sim *sim, Node *node, uint64_t context, RaftIndex index)
{
	sim_trace(sim, "n%u  read index %llu for context %llu", node->id, (unsigned long long) index,
			  (unsigned long long) (context & UINT32_MAX));
	for (uint32_t i = 0; index != 0 && i < MACHINE_CLIENTS; i++)
		if (node->requests[i].state == REQUEST_ASKS && node->requests[i].context <= context)
			wait_for(sim, node, &node->requests[i], index);
}

/* ----------------------------------------------------------------- events */

/* Retries what was not answered. */
void
requests_wake(Sim *sim, Node *node, const SimEvent *event)
{
	Request    *request = &node->requests[event->peer];

	if (request->timer != event->value || request->state == REQUEST_NONE)
		return;
	if (!clients_is_waiting(sim, node, request->client, request->attempt))
	{
		request->state = REQUEST_NONE;	/* its backend has ended */
		return;
	}
	retry_later(sim, node, request);
	if (clients_are_paused(sim))
		return;
	if (request->state == REQUEST_ASKS)
		ask(sim, node);
	else if (request->state == REQUEST_FORWARDED &&
			 (request->term == node->status.term || HOST_MUTANT(FORWARDED_AGAIN)))
	{
		request->term = node->status.term;
		forward(sim, node, request);
	}
	else if (request->state == REQUEST_RETRIES)
		submit(sim, node, request);
}

static void
command_applied(Sim *sim, Node *node, Request *request, RaftIndex index, const LogEntry *entry,
				const MachineAnswer *answer)
{
	if (entry->origin.serial == request->entry.origin.serial ||
		(HOST_MUTANT(ANSWERS_CROSSED) && request->state == REQUEST_PLACED &&
		 index == request->index))
		end(sim, node, request, answer);
	else if (entry->term > request->term && rng_percent(&sim->rng_host, FAILS_PERCENT))
		fail(sim, node, request);
	else if (entry->term > request->term)
	{
		request->state = REQUEST_RETRIES;	/* not now, because this is in the middle of a step */
		retry_later(sim, node, request);
	}
}

/* The node has applied an entry. */
void
requests_applied(Sim *sim, Node *node, RaftIndex index, const LogEntry *entry,
				 const MachineAnswer *answer)
{
	for (uint32_t i = 0; i < MACHINE_CLIENTS; i++)
	{
		Request    *request = &node->requests[i];

		if (request->state == REQUEST_PLACED || request->state == REQUEST_FORWARDED)
			command_applied(sim, node, request, index, entry, answer);
		else if (request->state == REQUEST_READS && request->index <= index)
			finish_read(sim, node, request);
	}
}

/* The node has installed a snapshot.  A command that it was waiting for may be in it or not. */
void
requests_installed(Sim *sim, Node *node)
{
	for (uint32_t i = 0; i < MACHINE_CLIENTS; i++)
	{
		Request    *request = &node->requests[i];

		if (request->state == REQUEST_PLACED || request->state == REQUEST_FORWARDED)
			request->state = REQUEST_NONE;
		else if (request->state == REQUEST_READS && request->index <= node->visible)
			finish_read(sim, node, request);
	}
}
