/*-------------------------------------------------------------------------
 *
 * ladder_d.c
 *	  Ladder D: logs whose entries are dropped all the time, and servers that need a
 *	  snapshot when they return.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#define RETRY		true
#define INTERVAL	10			/* number of entries between two such points */

/*
 * Maximum size of each server's log.  The original ladder has the same limit for records
 * of a few bytes, although ours have a header of 68 bytes.
 */
#define MAX_LOG_BYTES	2000

typedef enum Fault
{
	NO_FAULT,
	DISCONNECT,
	CRASH
} Fault;

/* Drops entries after every INTERVAL of them, even if a member does not have them. */
static void
begin(Sim *sim, bool unreliable)
{
	sim->settings.compact = true;
	sim->settings.compact_to_tip = true;
	sim->settings.keep_for_all = false;
	sim->settings.compact_interval = INTERVAL;
	sim->network.unreliable = unreliable;
}

static uint64_t
one(Sim *sim, uint32_t n)
{
	return cluster_one(sim, cluster_number(rng_next(&sim->rng_test)), n, RETRY);
}

static void
break_server(Sim *sim, RaftNodeId server, Fault fault)
{
	if (fault == CRASH)
		cluster_crash(sim, server);
	else if (fault == DISCONNECT)
		cluster_disconnect(sim, server);
}

static void
heal_server(Sim *sim, RaftNodeId server, Fault fault)
{
	if (fault == CRASH)
		cluster_restart(sim, server);
	else if (fault == DISCONNECT)
		cluster_connect(sim, server);
}

static void
check_log_sizes(Sim *sim)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		sim_check(sim, node_log_bytes(&sim->nodes[i]) < MAX_LOG_BYTES,
				  "the log of node %u has %llu bytes", i,
				  (unsigned long long) node_log_bytes(&sim->nodes[i]));
}

/*
 * A server is absent until the entries that it does not have are dropped.  Every third time it is the
 * leader.
 */
static void
snapshots(Sim *sim, Fault fault, bool unreliable)
{
	RaftNodeId	leader;

	begin(sim, unreliable);
	one(sim, 3);
	leader = cluster_one_leader(sim);
	for (int i = 0; i < 30; i++)
	{
		RaftNodeId	victim = cluster_nth(sim, leader, 1);
		RaftNodeId	sender = leader;
		uint64_t	n = INTERVAL / 2 + rng_below(&sim->rng_test, INTERVAL);

		if (i % 3 == 1)
		{
			sender = victim;
			victim = leader;
		}
		break_server(sim, victim, fault);
		if (fault != NO_FAULT)
			one(sim, 2);
		for (uint64_t k = 0; k < n; k++)
			cluster_start(sim, sender, cluster_number(rng_next(&sim->rng_test)));
		one(sim, fault == NO_FAULT ? 3 : 2);
		check_log_sizes(sim);
		heal_server(sim, victim, fault);
		if (fault != NO_FAULT)
		{
			one(sim, 3);
			leader = cluster_one_leader(sim);
		}
	}
	sim_check(sim, fault == NO_FAULT || sim->history.installed > 0, "no server needed a snapshot");
}

static void
snapshot_basic(Sim *sim)
{
	snapshots(sim, NO_FAULT, false);
}

static void
snapshot_install(Sim *sim)
{
	snapshots(sim, DISCONNECT, false);
}

static void
snapshot_install_unreliable(Sim *sim)
{
	snapshots(sim, DISCONNECT, true);
}

static void
snapshot_install_crash(Sim *sim)
{
	snapshots(sim, CRASH, false);
}

static void
snapshot_install_unreliable_crash(Sim *sim)
{
	snapshots(sim, CRASH, true);
}

static void
restart_all(Sim *sim)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_crash(sim, i);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_restart(sim, i);
}

/* All servers crash, and continue from where they were. */
static void
snapshot_all_crash(Sim *sim)
{
	begin(sim, true);
	one(sim, 3);
	for (int i = 0; i < 5; i++)
	{
		uint64_t	n = INTERVAL / 2 + rng_below(&sim->rng_test, INTERVAL);
		uint64_t	before = 0;

		for (uint64_t k = 0; k < n; k++)
			before = one(sim, 3);
		restart_all(sim);
		sim_check(sim, one(sim, 3) > before, "command %llu comes again after a restart",
				  (unsigned long long) before);
	}
}

/* All servers crash twice: the second start finds the log as the first one has left it. */
static void
snapshot_init(Sim *sim)
{
	begin(sim, true);
	for (int i = 0; i < INTERVAL + 2; i++)
		one(sim, 3);
	restart_all(sim);
	one(sim, 3);
	restart_all(sim);
	one(sim, 3);
}

const SimTest ladder_d_tests[] = {
	{"snapshot_basic", "D", 3, 0, snapshot_basic},
	{"snapshot_install", "D", 3, 0, snapshot_install},
	{"snapshot_install_unreliable", "D", 3, 0, snapshot_install_unreliable},
	{"snapshot_install_crash", "D", 3, 0, snapshot_install_crash},
	{"snapshot_install_unreliable_crash", "D", 3, 0, snapshot_install_unreliable_crash},
	{"snapshot_all_crash", "D", 3, 0, snapshot_all_crash},
	{"snapshot_init", "D", 3, 0, snapshot_init},
	{0}
};
