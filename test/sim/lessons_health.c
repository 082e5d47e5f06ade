/*-------------------------------------------------------------------------
 *
 * lessons_health.c
 *	  Groups with members that cannot apply: a healthier one leads, and no client waits for
 *	  an entry that no quorum can store.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

/* Starts a group in which no snapshot arrives, and returns its leader. */
static RaftNodeId
begin_group(Sim *sim, uint32_t n)
{
	cluster_prepare(sim, n);
	sim->settings.keep_for_all = true;
	sim->settings.snapshot_break_percent = 100;
	cluster_boot(sim);
	cluster_one(sim, cluster_number(1), n, true);
	return cluster_one_leader(sim);
}

/* After the leader's death a stuck node does not lead even for a moment, unless it must. */
static void
health_decides_failover(Sim *sim)
{
	RaftNodeId	leader = begin_group(sim, 3);
	RaftNodeId	stuck = cluster_nth(sim, leader, 1);
	RaftNodeId	healthy = cluster_nth(sim, leader, 2);
	RaftTerm	term = cluster_term(sim, leader);
	bool		must = rng_percent(&sim->rng_test, 50);

	node_stick_applier(&sim->nodes[stuck]);
	cluster_one(sim, cluster_number(2), 2, true);
	cluster_sleep(sim, T / 2);
	if (must)
	{
		cluster_disconnect(sim, healthy);
		cluster_one(sim, cluster_number(3), 1, true);
	}
	cluster_crash(sim, leader);
	cluster_connect(sim, healthy);
	cluster_sleep(sim, 3 * T);
	sim_check(sim, cluster_one_leader(sim) == healthy, "the stuck node leads");
	sim_check(sim, cluster_term(sim, healthy) == term + 1 + must, "there were %llu elections",
			  ULL(cluster_term(sim, healthy) - term));
	cluster_one(sim, cluster_number(4), 1, true);
}

/* Both survivors are stuck, so one of them leads; until the healthy node is back. */
static void
health_returns_the_lead(Sim *sim)
{
	RaftNodeId	healthy = begin_group(sim, 3);

	node_stick_applier(&sim->nodes[cluster_nth(sim, healthy, 1)]);
	node_stick_applier(&sim->nodes[cluster_nth(sim, healthy, 2)]);
	cluster_one(sim, cluster_number(2), 1, true);
	cluster_sleep(sim, T / 2);
	cluster_crash(sim, healthy);
	cluster_one_leader(sim);
	cluster_restart(sim, healthy);
	cluster_sleep(sim, 2 * T);
	sim_check(sim, cluster_one_leader(sim) == healthy, "a stuck node leads on");
	sim->settings.snapshot_break_percent = 0;
	cluster_one(sim, cluster_number(3), 3, true);
}

/* While no member could serve clients, one leads and stays.  The first that can takes over. */
static void
health_follows_availability(Sim *sim)
{
	RaftNodeId	leader = begin_group(sim, 3);
	RaftTerm	term = cluster_term(sim, leader);
	RaftNodeId	healthy;

	for (RaftNodeId id = 1; id <= 3; id++)
		sim->nodes[id].unavailable_until = UINT64_MAX;
	cluster_sleep(sim, 10 * T);
	cluster_one(sim, cluster_number(2), 3, true);
	sim_check(sim, cluster_term(sim, leader) == term, "the lead moves although all are alike");

	cluster_crash(sim, leader);
	cluster_one_leader(sim);
	cluster_restart(sim, leader);
	cluster_one(sim, cluster_number(3), 3, true);

	healthy = cluster_nth(sim, cluster_one_leader(sim), 1);
	sim->nodes[healthy].unavailable_until = 0;
	cluster_sleep(sim, 2 * T);
	sim_check(sim, cluster_one_leader(sim) == healthy, "an unavailable node leads on");
}

/* After the leader's death an unavailable node does not lead even for a moment. */
static void
health_elects_the_available(Sim *sim)
{
	RaftNodeId	leader = begin_group(sim, 3);
	RaftNodeId	healthy = cluster_nth(sim, leader, 2);
	RaftTerm	term = cluster_term(sim, leader);

	sim->nodes[cluster_nth(sim, leader, 1)].unavailable_until = UINT64_MAX;
	cluster_sleep(sim, T);
	cluster_crash(sim, leader);
	sim_check(sim, cluster_one_leader(sim) == healthy && cluster_term(sim, healthy) == term + 1,
			  "the unavailable node has campaigned first");
}

/* The logs of stuck followers fill up.  Whatever the leader has taken until then is committed. */
static void
health_commits_what_it_takes(Sim *sim)
{
	RaftNodeId	id = begin_group(sim, 3);
	Node	   *leader = &sim->nodes[id];

	for (uint32_t k = 1; k <= 2; k++)
	{
		Node	   *follower = &sim->nodes[cluster_nth(sim, id, k)];

		node_stick_applier(follower);
		follower->log_capacity = rng_between(&sim->rng_test, 2000, 6000);
	}
	cluster_sleep(sim, T / 2);
	for (int i = 0; i < 300; i++)
	{
		if (raft_core_quorum_room(leader->core, true) >= 400)
			cluster_start(sim, id, cluster_random_command(sim, 200));
		cluster_sleep(sim, rng_below(&sim->rng_test, 2 * MS));
	}
	cluster_sleep(sim, T);
	sim_check(sim, leader->status.commit == leader->status.last,
			  "entries wait for room that never comes");
	sim_check(sim, raft_core_quorum_room(leader->core, true) < 400, "the logs are not full");
}

/* With the server's default timing, a second of silence changes nothing, and three are enough. */
static void
health_outlasts_short_silence(Sim *sim)
{
	RaftNodeId	leader;
	RaftTerm	term;

	cluster_prepare(sim, 3);
	sim->settings.core.heartbeat_interval = 100 * MS;
	sim->settings.core.election_timeout = 2000 * MS;
	sim->network.silent = true; /* broken connections would end the leadership early */
	cluster_boot(sim);
	cluster_sleep(sim, 7000 * MS);
	leader = cluster_one_leader(sim);
	term = cluster_term(sim, leader);

	cluster_disconnect(sim, leader);
	cluster_sleep(sim, 1000 * MS);
	sim_check(sim, sim->nodes[leader].status.has_quorum, "the leadership expires within a second");
	cluster_connect(sim, leader);
	cluster_one(sim, cluster_number(1), 3, true);
	sim_check(sim, cluster_term(sim, leader) == term, "a second of silence causes an election");

	cluster_disconnect(sim, leader);
	cluster_sleep(sim, 3000 * MS);
	sim_check(sim, sim->nodes[cluster_nth(sim, leader, 1)].status.role == RAFT_LEADER ||
			  sim->nodes[cluster_nth(sim, leader, 2)].status.role == RAFT_LEADER,
			  "a silent leader is not replaced within three seconds");
}

/* A failover prefers a node that has its indexes, but does not depend on one. */
static void
health_elects_by_indexes(Sim *sim)
{
	bool		both = rng_percent(&sim->rng_test, 50);
	RaftNodeId	leader;
	RaftNodeId	other;

	cluster_prepare(sim, 3);
	sim->settings.core.max_replay_lag = T;
	cluster_boot(sim);
	leader = cluster_one_leader(sim);
	other = cluster_nth(sim, leader, 2);
	sim->nodes[cluster_nth(sim, leader, 1)].indexes = RAFT_INDEXING;
	sim->nodes[other].indexes = both ? RAFT_INDEXING : RAFT_HEALTHY;
	cluster_one(sim, cluster_number(1), 3, true);
	cluster_sleep(sim, T);
	cluster_crash(sim, leader);
	sim_check(sim, cluster_one_leader(sim) == other || both, "the node that does not have an index leads");
	cluster_one(sim, cluster_number(2), 2, true);
}

const SimTest lesson_health_tests[] = {
	{"health_decides_failover", "lesson", 0, 0, health_decides_failover},
	{"health_returns_the_lead", "lesson", 0, 0, health_returns_the_lead},
	{"health_follows_availability", "lesson", 0, 0, health_follows_availability},
	{"health_elects_the_available", "lesson", 0, 0, health_elects_the_available},
	{"health_commits_what_it_takes", "lesson", 0, 0, health_commits_what_it_takes},
	{"health_outlasts_short_silence", "lesson", 0, 0, health_outlasts_short_silence},
	{"health_elects_by_indexes", "lesson", 0, 0, health_elects_by_indexes},
	{0}
};
