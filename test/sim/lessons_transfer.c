/*-------------------------------------------------------------------------
 *
 * lessons_transfer.c
 *	  Transfer of leadership in a group: on request, before a stop, and by priority.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

/* In a healthy group a transfer takes a moment, and nothing is lost. */
static void
transfer_in_a_group(Sim *sim)
{
	RaftNodeId	leader;

	cluster_init(sim, 3);
	leader = cluster_one_leader(sim);
	for (uint64_t i = 1; i <= 10; i++)
	{
		RaftNodeId	next = cluster_nth(sim, leader, (uint32_t) rng_between(&sim->rng_test, 1, 2));

		cluster_one(sim, cluster_number(i), 3, true);
		node_step(sim, &sim->nodes[leader],
				  &(RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = next});
		cluster_sleep(sim, 100 * MS);
		sim_check(sim, sim->nodes[next].status.role == RAFT_LEADER,
				  "node %u does not lead after 100 ms", next);
		leader = next;
	}
}

/* The next leader is there after an election, and not after a timeout. */
static void
transfer_before_a_stop(Sim *sim)
{
	cluster_init(sim, 3);
	for (uint64_t i = 1; i <= 10; i++)
	{
		RaftNodeId	leader = cluster_one_leader(sim);

		cluster_one(sim, cluster_number(i), 3, true);
		cluster_start(sim, leader, cluster_number(100 + i));
		node_step(sim, &sim->nodes[leader], &(RaftEvent) {.type = RAFT_EVENT_RESIGN});
		cluster_sleep(sim, 2 * MS); /* what was sent arrives, though its sender is gone */
		cluster_crash(sim, leader);
		cluster_sleep(sim, 50 * MS);
		sim_check(sim, sim->nodes[cluster_nth(sim, leader, 1)].status.role == RAFT_LEADER ||
				  sim->nodes[cluster_nth(sim, leader, 2)].status.role == RAFT_LEADER,
				  "there is no leader 50 ms after node %u has stopped", leader);
		cluster_restart(sim, leader);
	}
}

static void
prefer(Sim *sim, RaftNodeId id)
{
	RaftSettings settings = sim->settings.core;

	settings.priority = 1;
	node_step(sim, &sim->nodes[id],
			  &(RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
}

/* It leads, and keeps leading; when it was away it leads again, and not at once. */
static void
transfer_by_priority(Sim *sim)
{
	RaftNodeId	preferred;

	cluster_init(sim, 3);
	preferred = cluster_nth(sim, cluster_one_leader(sim), 1);
	prefer(sim, preferred);
	cluster_sleep(sim, 4 * T);
	sim_check(sim, cluster_one_leader(sim) == preferred,
			  "node %u does not lead, though it is preferred", preferred);
	cluster_disconnect(sim, preferred);
	cluster_one(sim, cluster_number(1), 2, true);
	cluster_connect(sim, preferred);
	cluster_sleep(sim, 2 * T);
	sim_check(sim, cluster_one_leader(sim) != preferred, "who has just come back leads at once");
	cluster_sleep(sim, 3 * T);
	sim_check(sim, cluster_one_leader(sim) == preferred, "node %u does not lead again", preferred);
	cluster_sleep(sim, 4 * T);
	sim_check(sim, cluster_one_leader(sim) == preferred, "node %u has lost the leadership",
			  preferred);
}

/* With an urgent priority it leads within two election timeouts, unless that priority ends at once. */
static void
transfer_by_urgent_priority(Sim *sim)
{
	RaftTime	timeout;
	RaftNodeId	leader;
	RaftNodeId	preferred;

	cluster_prepare(sim, 3);
	sim->settings.core.urgent_priority = 1;
	timeout = sim->settings.core.election_timeout;
	cluster_boot(sim);
	leader = cluster_one_leader(sim);
	preferred = cluster_nth(sim, leader, 1);
	cluster_one(sim, cluster_number(1), 3, true);
	prefer(sim, preferred);
	cluster_sleep(sim, timeout / 10);
	node_step(sim, &sim->nodes[preferred],
			  &(RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &sim->settings.core});
	cluster_sleep(sim, T);
	sim_check(sim, cluster_one_leader(sim) == leader, "a priority of a moment has moved the leadership");
	prefer(sim, preferred);
	cluster_sleep(sim, 2 * timeout);
	sim_check(sim, sim->nodes[preferred].status.role == RAFT_LEADER,
			  "node %u does not lead, though its priority is urgent", preferred);
}

const SimTest lesson_transfer_tests[] = {
	{"transfer_in_a_group", "lesson", 0, 0, transfer_in_a_group},
	{"transfer_before_a_stop", "lesson", 0, 0, transfer_before_a_stop},
	{"transfer_by_priority", "lesson", 0, 0, transfer_by_priority},
	{"transfer_by_urgent_priority", "lesson", 0, 0, transfer_by_urgent_priority},
	{0}
};
