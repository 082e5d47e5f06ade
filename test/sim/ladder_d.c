/*-------------------------------------------------------------------------
 *
 * ladder_d.c
 *	  Ladder D: logs whose entries are dropped all the time, and servers that need a
 *	  snapshot when they return.
 *
 *-------------------------------------------------------------------------
 */
#include "lab.h"

#define RETRY		true
#define INTERVAL	10			/* number of entries between two such points */

/*
 * Maximum size of each server's log.  The original ladder has the same limit for records
 * of a few bytes, although ours have a header of 60 bytes.
 */
#define MAX_LOG_BYTES	2000

typedef enum Fault
{
	NO_FAULT,
	DISCONNECT,
	CRASH
} Fault;

/* Drops entries after every INTERVAL of them, even if a member lacks them. */
static void
begin(Lab *lab, bool unreliable)
{
	lab->settings.compact = true;
	lab->settings.compact_to_tip = true;
	lab->settings.keep_for_all = false;
	lab->settings.compact_interval = INTERVAL;
	lab->network.unreliable = unreliable;
}

static uint64_t
one(Lab *lab, uint32_t n)
{
	return cluster_one(lab, cluster_number(rng_next(&lab->rng_test)), n, RETRY);
}

static void
break_server(Lab *lab, RaftNodeId server, Fault fault)
{
	if (fault == CRASH)
		cluster_crash(lab, server);
	else if (fault == DISCONNECT)
		cluster_disconnect(lab, server);
}

static void
heal_server(Lab *lab, RaftNodeId server, Fault fault)
{
	if (fault == CRASH)
		cluster_restart(lab, server);
	else if (fault == DISCONNECT)
		cluster_connect(lab, server);
}

static void
check_log_sizes(Lab *lab)
{
	for (RaftNodeId i = 1; i <= lab->n; i++)
		lab_check(lab, node_log_bytes(&lab->nodes[i]) < MAX_LOG_BYTES, "the log of node %u has %llu bytes", i,
				  (unsigned long long) node_log_bytes(&lab->nodes[i]));
}

/* A server is absent until the entries that it lacks are dropped.  Every third time it is the leader. */
static void
snapshots(Lab *lab, Fault fault, bool unreliable)
{
	RaftNodeId	leader;

	begin(lab, unreliable);
	one(lab, 3);
	leader = cluster_one_leader(lab);
	for (int i = 0; i < 30; i++)
	{
		RaftNodeId	victim = cluster_nth(lab, leader, 1);
		RaftNodeId	sender = leader;
		uint64_t	n = INTERVAL / 2 + rng_below(&lab->rng_test, INTERVAL);

		if (i % 3 == 1)
		{
			sender = victim;
			victim = leader;
		}
		break_server(lab, victim, fault);
		if (fault != NO_FAULT)
			one(lab, 2);
		for (uint64_t k = 0; k < n; k++)
			cluster_start(lab, sender, cluster_number(rng_next(&lab->rng_test)));
		one(lab, fault == NO_FAULT ? 3 : 2);
		check_log_sizes(lab);
		heal_server(lab, victim, fault);
		if (fault != NO_FAULT)
		{
			one(lab, 3);
			leader = cluster_one_leader(lab);
		}
	}
	lab_check(lab, fault == NO_FAULT || lab->history.installed > 0, "no server needed a snapshot");
}

static void
snapshot_basic(Lab *lab)
{
	snapshots(lab, NO_FAULT, false);
}

static void
snapshot_install(Lab *lab)
{
	snapshots(lab, DISCONNECT, false);
}

static void
snapshot_install_unreliable(Lab *lab)
{
	snapshots(lab, DISCONNECT, true);
}

static void
snapshot_install_crash(Lab *lab)
{
	snapshots(lab, CRASH, false);
}

static void
snapshot_install_unreliable_crash(Lab *lab)
{
	snapshots(lab, CRASH, true);
}

static void
restart_all(Lab *lab)
{
	for (RaftNodeId i = 1; i <= lab->n; i++)
		cluster_crash(lab, i);
	for (RaftNodeId i = 1; i <= lab->n; i++)
		cluster_restart(lab, i);
}

/* All servers crash, and continue from where they were. */
static void
snapshot_all_crash(Lab *lab)
{
	begin(lab, true);
	one(lab, 3);
	for (int i = 0; i < 5; i++)
	{
		uint64_t	n = INTERVAL / 2 + rng_below(&lab->rng_test, INTERVAL);
		uint64_t	before = 0;

		for (uint64_t k = 0; k < n; k++)
			before = one(lab, 3);
		restart_all(lab);
		lab_check(lab, one(lab, 3) > before, "command %llu comes again after a restart",
				  (unsigned long long) before);
	}
}

/* All servers crash twice: the second start finds the log as the first one has left it. */
static void
snapshot_init(Lab *lab)
{
	begin(lab, true);
	for (int i = 0; i < INTERVAL + 2; i++)
		one(lab, 3);
	restart_all(lab);
	one(lab, 3);
	restart_all(lab);
	one(lab, 3);
}

const LabTest ladder_d_tests[] = {
	{"snapshot_basic", "D", 3, 0, snapshot_basic},
	{"snapshot_install", "D", 3, 0, snapshot_install},
	{"snapshot_install_unreliable", "D", 3, 0, snapshot_install_unreliable},
	{"snapshot_install_crash", "D", 3, 0, snapshot_install_crash},
	{"snapshot_install_unreliable_crash", "D", 3, 0, snapshot_install_unreliable_crash},
	{"snapshot_all_crash", "D", 3, 0, snapshot_all_crash},
	{"snapshot_init", "D", 3, 0, snapshot_init},
	{0}
};
