/*-------------------------------------------------------------------------
 *
 * ladder_b.c
 *	  Ladder B: agreement on the log.
 *
 * The checks use the numbers of commands as indexes, because no-ops of leaders have an index in
 * the log, too.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#define ONCE	false
#define RETRY	true

static uint64_t
one(Sim *sim, uint64_t number, uint32_t n, bool retry)
{
	return cluster_one(sim, cluster_number(number), n, retry);
}

static uint64_t
one_random(Sim *sim, uint32_t n, bool retry)
{
	return cluster_one(sim, cluster_random_command(sim, 8), n, retry);
}

static Started
start(Sim *sim, RaftNodeId node, uint64_t number)
{
	return cluster_start(sim, node, cluster_number(number));
}

static void
nobody_committed(Sim *sim, uint64_t command)
{
	sim_check(sim, cluster_committed(sim, command, NULL) == 0,
			  "command %llu is committed without a majority", (unsigned long long) command);
}

/* Commands get consecutive numbers, in the order in which they are proposed. */
static void
basic_agree(Sim *sim)
{
	for (uint64_t i = 1; i <= 3; i++)
	{
		sim_check(sim, cluster_committed(sim, i, NULL) == 0, "committed before it was offered");
		sim_check(sim, one(sim, 100 * i, 3, ONCE) == i, "another place than %llu",
				  (unsigned long long) i);
	}
}

/*
 * Each command is sent to each peer once.  Our limit is lower than the ladder's 3 *
 * 50,000 + 50,000: each of two peers gets each command as one record in one frame, and
 * 8,000 bytes remain for acknowledgements, commit notices and heartbeats (120 bytes each)
 * while the ten commands are committed.
 */
static void
rpc_bytes(Sim *sim)
{
	const uint64_t commands = 10;
	const uint32_t size = 5000;
	uint64_t	expected = commands * 2 * (size + RAFT_RECORD_HEADER + HEARTBEAT_BYTES);
	uint64_t	before,
				sent;

	one(sim, 99, 3, ONCE);
	before = sim->network.bytes;
	for (uint64_t i = 0; i < commands; i++)
		cluster_one(sim, cluster_random_command(sim, size), 3, ONCE);
	sent = sim->network.bytes - before;
	if (sent > expected + 8000)
		sim_fail(sim, 19, "%llu bytes for %llu commands of %u bytes to 2 peers",
				 (unsigned long long) sent, (unsigned long long) commands, size);
}

/* Followers fail one by one, and commands are committed until no majority is left. */
static void
follower_failure(Sim *sim)
{
	RaftNodeId	leader;
	Started		started;

	one(sim, 101, 3, ONCE);
	leader = cluster_one_leader(sim);
	cluster_disconnect(sim, cluster_nth(sim, leader, 1));
	one(sim, 102, 2, ONCE);
	cluster_sleep(sim, T);
	one(sim, 103, 2, ONCE);

	leader = cluster_one_leader(sim);
	cluster_disconnect(sim, cluster_nth(sim, leader, 1));
	cluster_disconnect(sim, cluster_nth(sim, leader, 2));
	started = start(sim, leader, 104);
	sim_check(sim, started.leader && started.command == 4, "the leader did not take command 4");
	cluster_sleep(sim, 2 * T);
	nobody_committed(sim, 4);
}

/* The same with failing leaders. */
static void
leader_failure(Sim *sim)
{
	one(sim, 101, 3, ONCE);
	cluster_disconnect(sim, cluster_one_leader(sim));
	one(sim, 102, 2, ONCE);
	cluster_sleep(sim, T);
	one(sim, 103, 2, ONCE);

	cluster_disconnect(sim, cluster_one_leader(sim));
	for (RaftNodeId i = 1; i <= sim->n; i++)
		start(sim, i, 104);
	cluster_sleep(sim, 2 * T);
	nobody_committed(sim, 4);
}

/* A follower that was disconnected catches up. */
static void
fail_agree(Sim *sim)
{
	RaftNodeId	away;

	one(sim, 101, 3, ONCE);
	away = cluster_nth(sim, cluster_one_leader(sim), 1);
	cluster_disconnect(sim, away);
	one(sim, 102, 2, ONCE);
	one(sim, 103, 2, ONCE);
	cluster_sleep(sim, T);
	one(sim, 104, 2, ONCE);
	one(sim, 105, 2, ONCE);

	cluster_connect(sim, away);
	one(sim, 106, 3, RETRY);
	cluster_sleep(sim, T);
	one(sim, 107, 3, RETRY);
}

/* Without a majority nothing is committed.  With one again, everything is. */
static void
fail_no_agree(Sim *sim)
{
	RaftNodeId	leader;
	Started		started;

	one(sim, 10, 5, ONCE);
	leader = cluster_one_leader(sim);
	for (uint32_t k = 1; k <= 3; k++)
		cluster_disconnect(sim, cluster_nth(sim, leader, k));
	started = start(sim, leader, 20);
	sim_check(sim, started.leader && started.command == 2, "the leader did not take command 2");
	cluster_sleep(sim, 2 * T);
	nobody_committed(sim, 2);

	for (uint32_t k = 1; k <= 3; k++)
		cluster_connect(sim, cluster_nth(sim, leader, k));
	leader = cluster_one_leader(sim);
	started = start(sim, leader, 30);
	sim_check(sim, started.leader && (started.command == 2 || started.command == 3),
			  "the leader took command %llu, not 2 or 3", (unsigned long long) started.command);
	one(sim, 1000, 5, RETRY);
}

/* Proposes five commands at once on one leader.  Returns false if the term has changed. */
static bool
concurrent_starts_once(Sim *sim)
{
	RaftNodeId	leader = cluster_one_leader(sim);
	Started		first = start(sim, leader, 1);
	Started		started[5];
	bool		found[5] = {false};

	if (!first.leader)
		return false;
	for (uint64_t i = 0; i < lengthof(started); i++)
	{
		started[i] = start(sim, leader, 100 + i);
		if (!started[i].leader || started[i].term != first.term)
			return false;
		cluster_sleep(sim, rng_below(&sim->rng_test, 100) * US);
	}
	for (size_t i = 0; i < lengthof(started); i++)
	{
		Command		value;

		if (!cluster_wait(sim, started[i].command, 3, first.term, &value))
			return false;
		for (uint64_t k = 0; k < lengthof(found); k++)
			if (value.size == 8 && *(const uint64_t *) cluster_number(100 + k).data ==
				*(const uint64_t *) run_copy(value.data, 8))
				found[k] = true;
	}
	for (size_t i = 0; i < lengthof(found); i++)
		sim_check(sim, found[i], "command %zu is missing among those committed", 100 + i);
	return true;
}

/* Commands proposed at the same moment are all committed. */
static void
concurrent_starts(Sim *sim)
{
	for (int i = 0; i < 5; i++)
	{
		if (i > 0)
			cluster_sleep(sim, 3 * T);
		if (concurrent_starts_once(sim))
			return;
	}
	sim_fail(sim, 0, "the term changed in each of five tries");
}

/*
 * A leader that was cut off with uncommitted entries returns.  Commands after a change of
 * leader are proposed again if they are lost, because the old leader may accept one
 * before it learns of the new term.
 */
static void
rejoin(Sim *sim)
{
	RaftNodeId	first,
				second;

	one(sim, 101, 3, ONCE);
	first = cluster_one_leader(sim);
	cluster_disconnect(sim, first);
	start(sim, first, 102);
	start(sim, first, 103);
	start(sim, first, 104);
	one(sim, 103, 2, RETRY);

	second = cluster_one_leader(sim);
	cluster_disconnect(sim, second);
	cluster_connect(sim, first);
	one(sim, 104, 2, RETRY);

	cluster_connect(sim, second);
	one(sim, 105, 3, RETRY);
}

/*
 * Long divergent logs are repaired quickly.  A rejected append must skip more than one
 * entry: the whole test needs a few rejections per follower, whereas one entry per
 * message would need fifty.
 */
static void
backup(Sim *sim)
{
	const uint64_t rejections_bound = 5;
	RaftNodeId	first,
				second,
				other;

	one_random(sim, 5, RETRY);
	first = cluster_one_leader(sim);
	for (uint32_t k = 2; k <= 4; k++)
		cluster_disconnect(sim, cluster_nth(sim, first, k));
	for (int i = 0; i < 50; i++)
		cluster_start(sim, first, cluster_random_command(sim, 8));
	cluster_sleep(sim, T / 2);

	/* the leader and one follower are cut off with 50 entries, and the other three commit some */
	cluster_disconnect(sim, first);
	cluster_disconnect(sim, cluster_nth(sim, first, 1));
	for (uint32_t k = 2; k <= 4; k++)
		cluster_connect(sim, cluster_nth(sim, first, k));
	for (int i = 0; i < 50; i++)
		one_random(sim, 3, RETRY);

	/* their leader stays with one follower, and takes 50 entries that are never committed */
	second = cluster_one_leader(sim);
	other = cluster_nth(sim, first, 2);
	if (other == second)
		other = cluster_nth(sim, second, 1);
	cluster_disconnect(sim, other);
	for (int i = 0; i < 50; i++)
		cluster_start(sim, second, cluster_random_command(sim, 8));
	cluster_sleep(sim, T / 2);

	/* the first leader and its follower return, together with the other one */
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_disconnect(sim, i);
	cluster_connect(sim, first);
	cluster_connect(sim, cluster_nth(sim, first, 1));
	cluster_connect(sim, other);
	for (int i = 0; i < 50; i++)
		one_random(sim, 3, RETRY);

	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_connect(sim, i);
	one_random(sim, 5, RETRY);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->network.rejections[i] > rejections_bound)
			sim_fail(sim, 19, "node %u refused %llu appends", i,
					 (unsigned long long) sim->network.rejections[i]);
}

/*
 * Commits twelve commands.  Returns false if the term has changed, because the count is then
 * useless.
 */
static bool
count_once(Sim *sim)
{
	const uint64_t commands = 10;
	RaftNodeId	leader = cluster_one_leader(sim);
	uint64_t	before = cluster_requests(sim);
	uint64_t	requests;
	Started		first = start(sim, leader, 1);

	if (!first.leader)
		return false;
	for (uint64_t i = 1; i <= commands + 1; i++)
	{
		Started		next = start(sim, leader, 1000 + i);

		if (!next.leader || next.term != first.term)
			return false;
		sim_check(sim, next.command == first.command + i, "a command takes another place");
	}
	for (uint64_t i = 0; i < commands; i++)
		if (!cluster_wait(sim, first.command + i, 3, first.term, NULL))
			return false;
	requests = cluster_requests(sim) - before;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (cluster_term(sim, i) != first.term)
			return false;
	if (requests > (commands + 1 + 3) * 3)
		sim_fail(sim, 19, "%llu requests for %llu commands", (unsigned long long) requests,
				 (unsigned long long) (commands + 2));
	return true;
}

/*
 * The number of messages is limited.  The ladder allows 30 for the first election.
 * Pre-vote adds a request to each peer for every attempt, but we keep this limit.
 */
static void
count(Sim *sim)
{
	uint64_t	requests;
	bool		counted = false;

	cluster_one_leader(sim);
	requests = cluster_requests(sim);
	if (requests < 1 || requests > 30)
		sim_fail(sim, 19, "%llu requests to elect the first leader",
				 (unsigned long long) requests);

	for (int i = 0; i < 5 && !counted; i++)
	{
		if (i > 0)
			cluster_sleep(sim, 3 * T);
		counted = count_once(sim);
	}
	sim_check(sim, counted, "the term changed in each of five tries");

	requests = cluster_requests(sim);
	cluster_sleep(sim, T);
	requests = cluster_requests(sim) - requests;
	if (requests > 60)
		sim_fail(sim, 19, "%llu requests in an idle second", (unsigned long long) requests);
}

const SimTest ladder_b_tests[] = {
	{"basic_agree", "B", 3, 0, basic_agree},
	{"rpc_bytes", "B", 3, 0, rpc_bytes},
	{"follower_failure", "B", 3, 0, follower_failure},
	{"leader_failure", "B", 3, 0, leader_failure},
	{"fail_agree", "B", 3, 0, fail_agree},
	{"fail_no_agree", "B", 5, 0, fail_no_agree},
	{"concurrent_starts", "B", 3, 0, concurrent_starts},
	{"rejoin", "B", 3, 0, rejoin},
	{"backup", "B", 5, 0, backup},
	{"count", "B", 3, 0, count},
	{0}
};
