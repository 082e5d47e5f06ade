/*-------------------------------------------------------------------------
 *
 * unordered.c
 *	  Measures how long a commit takes if messages overtake each other or are lost.
 *
 * This happens if messages are sent as datagrams, or each on a connection of its own.  Virtual time
 * makes the results exact: the same seed gives the same numbers.  TRACE=1 shows them.
 *
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>

#include "sim.h"

#define COMMANDS	1000
#define STEP		(500 * US)

static int
compare_times(const void *a, const void *b)
{
	RaftTime	x = *(const RaftTime *) a;
	RaftTime	y = *(const RaftTime *) b;

	return (x > y) - (x < y);
}

/*
 * Proposes commands with pauses in between, and measures the time until the leader has committed
 * each.
 */
static void
measure(Sim *sim, RaftTime shortest, RaftTime longest, RaftTime times[COMMANDS])
{
	RaftIndex	index[COMMANDS];
	RaftTime	offered[COMMANDS];
	RaftNodeId	leader = cluster_one_leader(sim);
	RaftTerm	term = cluster_term(sim, leader);
	RaftTime	next = sim->now;
	uint32_t	placed = 0;
	uint32_t	done = 0;

	while (done < COMMANDS)
	{
		const Node *node = &sim->nodes[leader];

		sim_check(sim, node->status.role == RAFT_LEADER && node->status.term == term,
				  "the leader has changed");
		if (placed < COMMANDS && sim->now >= next)
		{
			Started		started = cluster_start(sim, leader, cluster_number(placed));

			sim_check(sim, started.leader, "the leader did not take a command");
			index[placed] = started.index;
			offered[placed++] = sim->now;
			next = sim->now + rng_between(&sim->rng_test, shortest, longest);
		}
		cluster_sleep(sim, STEP);
		for (; done < placed && node->status.commit >= index[done]; done++)
			times[done] = sim->now - offered[done];
	}
	qsort(times, COMMANDS, sizeof(RaftTime), compare_times);
}

static void
check_times(Sim *sim, RaftTime shortest, RaftTime longest, RaftTime half, RaftTime most)
{
	RaftTime   *times = run_alloc(COMMANDS * sizeof(RaftTime));

	/* a peer that has missed a message must not need a snapshot */
	sim->settings.keep_for_all = true;
	measure(sim, shortest, longest, times);
	sim_trace(sim, "test: half of the commits take up to %.1f ms, 99 of 100 up to %.1f ms, %llu messages",
			  (double) times[COMMANDS / 2] / 1000.0, (double) times[COMMANDS * 99 / 100] / 1000.0,
			  (unsigned long long) sim->network.messages);
	sim_check(sim, times[COMMANDS / 2] <= half && times[COMMANDS * 99 / 100] <= most,
			  "half of the commits take up to %.1f ms, 99 of 100 up to %.1f ms",
			  (double) times[COMMANDS / 2] / 1000.0, (double) times[COMMANDS * 99 / 100] / 1000.0);
}

/* Nothing is lost, but any message may overtake others by up to 5 ms. */
static void
unordered_commits(Sim *sim)
{
	cluster_prepare(sim, 3);
	sim->network.unordered = true;
	cluster_boot(sim);
	check_times(sim, 1 * MS, 7 * MS, 8 * MS, 15 * MS);
}

/* The ladder's unreliable network: requests take up to 26 ms, and one message in ten is lost. */
static void
unreliable_commits(Sim *sim)
{
	cluster_prepare(sim, 3);
	sim->network.unreliable = true;
	cluster_boot(sim);
	check_times(sim, 1 * MS, 7 * MS, 20 * MS, 60 * MS);
}

/* The same with single commands: no later message reveals that one was lost. */
static void
unreliable_lone_commits(Sim *sim)
{
	cluster_prepare(sim, 3);
	sim->network.unreliable = true;
	cluster_boot(sim);
	check_times(sim, 20 * MS, 150 * MS, 15 * MS, 90 * MS);
}

const SimTest unordered_tests[] = {
	{"unordered_commits", "lesson", 0, 50, unordered_commits},
	{"unreliable_commits", "lesson", 0, 50, unreliable_commits},
	{"unreliable_lone_commits", "lesson", 0, 50, unreliable_lone_commits},
	{0}
};
