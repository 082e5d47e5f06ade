/*-------------------------------------------------------------------------
 *
 * cluster.c
 *	  Helpers for writing tests: run the world for a while, find the leader,
 *	  propose commands, disconnect, crash and restart servers.
 *
 * Servers have the numbers 1..n.  A command is a string of bytes.  Its number is its position
 * among the commands, not its index, because no-ops of leaders have indexes, too.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "plan.h"

#define START_TIME			(1 * MS)	/* the core uses 0 for "never" */
#define LEADER_TRIES		10
#define ONE_TIME			(10 * T)
#define ONE_WAIT			(2 * T)
#define ONE_POLL			(20 * MS)
#define ONE_RETRY			(50 * MS)	/* wait this long if no server accepted */
#define WAIT_POLLS			30

/*
 * Half of the seeds have an instant disk, as the ladder assumes.  The others write for up
 * to 3 ms, apply late, or drop entries as they go, and the ladder must pass as well.
 */
static void
draw_settings(Sim *sim)
{
	SimSettings *s = &sim->settings;
	Rng			rng;

	rng_seed(&rng, sim->seed, "settings");
	memset(s, 0, sizeof(*s));
	s->core.heartbeat_interval = 100 * MS;
	s->core.election_timeout = 300 * MS;
	s->core.commit_notice = 10 * MS;
	s->core.max_batch_bytes = 64 * 1024;
	s->core.max_inflight = 8;
	s->core.max_inflight_bytes = 1024 * 1024;
	if (rng_percent(&rng, 50))
		s->disk_latency = 3 * MS;
	if (rng_percent(&rng, 50))
	{
		s->apply_delay = rng_below(&rng, 5 * MS);
		s->apply_durable_delay = rng_below(&rng, 20 * MS);
	}
	s->compact = rng_percent(&rng, 33);
	s->keep_for_all = rng_percent(&rng, 50);
	s->max_pending = RAFT_MAX_PENDING;
	s->max_held = RAFT_MAX_HELD;
	s->max_runs = RAFT_MAX_RUNS;
}

/* Creates the world of a group of n servers, which have not started yet. */
void
cluster_prepare(Sim *sim, uint32_t n)
{
	sim->n = n;
	sim->now = START_TIME;
	sim->limit = START_TIME + SIM_TEST_LIMIT;
	sim->next_start = 0;
	sim->settled = false;
	sim->clients = NULL;
	draw_settings(sim);
	network_init(sim);
}

/* Starts all servers except the spares, connected, with new disks. */
void
cluster_boot(Sim *sim)
{
	raft_limits = (RaftLimits) {
		.pending = sim->settings.max_pending, .held = sim->settings.max_held,
			.runs = sim->settings.max_runs
	};
	for (uint32_t i = 1; i <= sim->n; i++)
	{
		Node	   *node = &sim->nodes[i];
		void	   *memory = node->memory;

		memset(node, 0, sizeof(*node));
		node->memory = memory;
		node->id = i;
		node->connected = true;
		node->clock_rate = 1000;
		node->spare = i > sim->n - sim->settings.spares;
		node->witness = (members_flags(sim, i) & RAFT_MEMBER_WITNESS) != 0;
		disk_format(sim, &node->disk);
	}
	history_append(sim, &sim->nodes[1], 1, simlog_at(&sim->nodes[1].disk.log, 1));
	sim->nodes[1].status.term = 1;
	history_commit(sim, &sim->nodes[1], 1, simlog_at(&sim->nodes[1].disk.log, 1));
	for (uint32_t i = 1; i <= sim->n; i++)
		node_start(sim, &sim->nodes[i]);
}

void
cluster_init(Sim *sim, uint32_t n)
{
	cluster_prepare(sim, n);
	cluster_boot(sim);
}

/* Runs the world for a while. */
void
cluster_sleep(Sim *sim, RaftTime duration)
{
	RaftTime	until = sim->now + duration;
	SimEvent	event;

	while (sched_next(&sim->sched, until, &event))
	{
		if (event.at > sim->now)
			sim->now = event.at;
		if (sim->sched.handled > SIM_EVENT_LIMIT)
			sim_fail(sim, 19, "more than %d events", SIM_EVENT_LIMIT);
		if (event.type == SIM_CLIENT)
			clients_wake(sim, &event);
		else if (event.type == SIM_FLAP)
			plan_flap(sim, &event);
		else if (event.type == SIM_JOIN)
			members_join(sim, &event);
		else
			node_handle(sim, &event);
	}
	sim->now = until;
	sim_check(sim, sim->now <= sim->limit, "the test takes more than %llu s of virtual time",
			  (unsigned long long) (SIM_TEST_LIMIT / T));
}

/* Checks a condition at every step until it holds or the time is over. */
bool
cluster_until(Sim *sim, RaftTime duration, RaftTime step,
			  bool (*condition) (Sim *sim, void *arg), void *arg)
{
	RaftTime	end = sim->now + duration;

	while (!condition(sim, arg))
	{
		if (sim->now >= end)
			return false;
		cluster_sleep(sim, step);
	}
	return true;
}

/* Returns the server that is "distance" places after another one, in a ring. */
RaftNodeId
cluster_nth(Sim *sim, RaftNodeId node, uint32_t distance)
{
	return (node - 1 + distance) % sim->n + 1;
}

/* ------------------------------------------------------------- commands */

Command
cluster_number(uint64_t number)
{
	return (Command) {.data = run_copy(&number, sizeof(number)), .size = sizeof(number)};
}

Command
cluster_random_command(Sim *sim, uint32_t size)
{
	uint8_t    *data = run_alloc(size);

	for (uint32_t i = 0; i < size; i++)
		data[i] = (uint8_t) rng_next(&sim->rng_test);
	return (Command) {.data = data, .size = size};
}

static bool
same_command(Command a, Command b)
{
	return a.size == b.size && memcmp(a.data, b.data, a.size) == 0;
}

/* -------------------------------------------------------------- leaders */

static bool
is_connected(const Node *node)
{
	return node->up && node->connected;
}

/* Returns the connected leader of the highest term; 0 = none. */
static RaftNodeId
leader_now(Sim *sim)
{
	RaftNodeId	leader = 0;

	for (uint32_t i = 1; i <= sim->n; i++)
	{
		const RaftStatus *status = &sim->nodes[i].status;

		if (!is_connected(&sim->nodes[i]) || status->role != RAFT_LEADER)
			continue;
		for (uint32_t j = i + 1; j <= sim->n; j++)
			sim_check(sim, !is_connected(&sim->nodes[j]) ||
					  sim->nodes[j].status.role != RAFT_LEADER ||
					  sim->nodes[j].status.term != status->term,
					  "nodes %u and %u both lead term %llu", i, j,
					  (unsigned long long) status->term);
		if (leader == 0 || status->term > sim->nodes[leader].status.term)
			leader = i;
	}
	return leader;
}

/* Looks for a leader up to ten times, about half a second apart. */
RaftNodeId
cluster_one_leader(Sim *sim)
{
	for (int i = 0; i < LEADER_TRIES; i++)
	{
		RaftNodeId	leader;

		cluster_sleep(sim, (450 + rng_below(&sim->rng_test, 100)) * MS);
		leader = leader_now(sim);
		if (leader != 0)
		{
			sim_trace(sim, "test: n%u leads term %llu", leader,
					  (unsigned long long) sim->nodes[leader].status.term);
			return leader;
		}
	}
	sim_fail(sim, 0, "there is no leader");
}

void
cluster_no_leader(Sim *sim)
{
	for (uint32_t i = 1; i <= sim->n; i++)
		sim_check(sim, !is_connected(&sim->nodes[i]) ||
				  sim->nodes[i].status.role != RAFT_LEADER,
				  "node %u leads, no leader was expected", i);
}

RaftTerm
cluster_term(Sim *sim, RaftNodeId node)
{
	return sim->nodes[node].status.term;
}

/* Returns the term, which must be the same on all connected servers. */
RaftTerm
cluster_same_term(Sim *sim)
{
	RaftTerm	term = 0;

	for (uint32_t i = 1; i <= sim->n; i++)
	{
		if (!is_connected(&sim->nodes[i]))
			continue;
		sim_check(sim, term == 0 || term == cluster_term(sim, i), "servers disagree on the term");
		term = cluster_term(sim, i);
	}
	return term;
}

/* ------------------------------------------------------------ agreement */

/*
 * Returns how many servers have applied command number i, and the command.  Invariant 12,
 * which is checked at each apply, makes sure that it is the same one.
 */
uint32_t
cluster_committed(Sim *sim, uint64_t command, Command *value)
{
	uint32_t	n = 0;
	RaftIndex	index;
	const LogEntry *entry;

	for (uint32_t i = 1; i <= sim->n; i++)
		if (sim->nodes[i].machine.commands >= command)
			n++;
	if (n == 0 || value == NULL)
		return n;
	index = sim->history.command_index[command - 1];
	entry = &history_committed(sim, index)->entry;
	value->data = entry->record + RAFT_RECORD_HEADER;
	value->size = entry->length - RAFT_RECORD_HEADER;
	return n;
}

/* Proposes a command on one server. */
Started
cluster_start(Sim *sim, RaftNodeId id, Command command)
{
	Node	   *node = &sim->nodes[id];
	Started		started = {0};
	RaftEntry	entry = {0};
	ProposeResult result;
	Offer	   *offer;

	if (!node->up || node->paused_until > sim->now)
		return started;
	started.serial = history_new_offer(sim, id);
	entry.kind = RAFT_ENTRY_COMMAND;
	entry.clock = sim->now;
	entry.origin.node = id;
	entry.origin.serial = started.serial;
	entry.data = command.data;
	entry.size = command.size;
	result = node_propose(sim, node, &entry, 1);
	offer = history_offer(sim, started.serial);
	offer->placed = result.placed;
	offer->unknown = result.died;
	offer->index = result.first;
	offer->term = result.term;
	if (!result.placed || result.died)
		return started;
	started.leader = true;
	started.index = result.first;
	started.term = result.term;
	started.command = simlog_at(&node->log, result.first)->commands;
	sim_trace(sim, "test: n%u takes command %llu at index %llu of term %llu", id,
			  (unsigned long long) started.command, (unsigned long long) started.index,
			  (unsigned long long) started.term);
	return started;
}

/*
 * Proposes a command on each connected server in turn until one accepts it.  Returns the
 * number of the command, or 0 if no server accepts it.
 */
uint64_t
cluster_start_anywhere(Sim *sim, Command command)
{
	for (uint32_t i = 0; i < sim->n; i++)
	{
		Started		started;

		sim->next_start = sim->next_start % sim->n + 1;
		if (!is_connected(&sim->nodes[sim->next_start]))
			continue;
		started = cluster_start(sim, sim->next_start, command);
		if (started.leader)
			return started.command;
	}
	return 0;
}

/* Returns true if n servers apply this command at that number within two seconds. */
static bool
agreed(Sim *sim, uint64_t number, Command command, uint32_t n)
{
	RaftTime	end = sim->now + ONE_WAIT;

	while (sim->now < end)
	{
		Command		value;
		uint32_t	have = cluster_committed(sim, number, &value);

		if (have >= n && same_command(value, command))
			return true;
		cluster_sleep(sim, ONE_POLL);
	}
	return false;
}

/*
 * Proposes a command until n servers have applied it, and returns its number.  With
 * "retry", proposes it again if it was lost, for example because the leader changed.
 */
uint64_t
cluster_one(Sim *sim, Command command, uint32_t n, bool retry)
{
	RaftTime	end = sim->now + ONE_TIME;

	while (sim->now < end)
	{
		uint64_t	number = cluster_start_anywhere(sim, command);

		if (number == 0)
		{
			cluster_sleep(sim, ONE_RETRY);
			continue;
		}
		if (agreed(sim, number, command, n))
			return number;
		sim_check(sim, retry, "command %llu is not agreed upon by %u servers",
				  (unsigned long long) number, n);
	}
	sim_fail(sim, 0, "no agreement within %llu s", (unsigned long long) (ONE_TIME / T));
}

/*
 * Waits until n servers have applied a command.  Returns false if a server has left the
 * term (0 = any term), because the result is then unknown.
 */
bool
cluster_wait(Sim *sim, uint64_t command, uint32_t n, RaftTerm term, Command *value)
{
	RaftTime	pause = 10 * MS;

	for (int i = 0; i < WAIT_POLLS && cluster_committed(sim, command, NULL) < n; i++)
	{
		cluster_sleep(sim, pause);
		if (pause < T)
			pause *= 2;
		for (uint32_t j = 1; term != 0 && j <= sim->n; j++)
			if (cluster_term(sim, j) > term)
				return false;
	}
	sim_check(sim, cluster_committed(sim, command, value) >= n,
			  "command %llu is applied by %u servers, not by %u", (unsigned long long) command,
			  cluster_committed(sim, command, NULL), n);
	return true;
}

/* Returns the number of requests that all servers have handled. */
uint64_t
cluster_requests(Sim *sim)
{
	uint64_t	sum = 0;

	for (uint32_t i = 1; i <= sim->n; i++)
		sum += sim->network.requests[i];
	return sum;
}

/* --------------------------------------------------------------- faults */

static void
set_links(Sim *sim, RaftNodeId node)
{
	for (uint32_t i = 1; i <= sim->n; i++)
	{
		bool		enabled = sim->nodes[node].connected && sim->nodes[i].connected;

		sim->network.enabled[node][i] = enabled;
		sim->network.enabled[i][node] = enabled;
	}
}

void
cluster_connect(Sim *sim, RaftNodeId node)
{
	sim->nodes[node].connected = true;
	set_links(sim, node);
	sim_trace(sim, "test: connect n%u", node);
}

void
cluster_disconnect(Sim *sim, RaftNodeId node)
{
	sim->nodes[node].connected = false;
	set_links(sim, node);
	sim_trace(sim, "test: disconnect n%u", node);
}

void
cluster_crash(Sim *sim, RaftNodeId node)
{
	cluster_disconnect(sim, node);
	node_crash(sim, &sim->nodes[node]);
}

void
cluster_restart(Sim *sim, RaftNodeId node)
{
	node_start(sim, &sim->nodes[node]);
	cluster_connect(sim, node);
}
