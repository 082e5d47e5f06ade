/*-------------------------------------------------------------------------
 *
 * lessons_witness.c
 *	  Two nodes and a witness survive the loss of any one of them.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#define V	RAFT_MEMBER_VOTER
#define W	RAFT_MEMBER_WITNESS

static void
begin_group(Sim *sim, uint32_t n, uint32_t witnesses)
{
	cluster_prepare(sim, n);
	sim->settings.witnesses = witnesses;
	sim->settings.keep_for_all = true;
	cluster_boot(sim);
}

static uint64_t
one(Sim *sim, uint32_t n)
{
	return cluster_one(sim, cluster_number(rng_next(&sim->rng_test)), n, true);
}

/*
 * The leader and the witness commit an entry, and the leader dies.  The other node, which
 * was disconnected, becomes leader and has that entry.
 */
static void
witness_brings_last_entries(Sim *sim)
{
	begin_group(sim, 3, UINT32_C(1) << 3);
	one(sim, 2);
	for (int i = 0; i < 10; i++)
	{
		RaftNodeId	leader = cluster_one_leader(sim);
		RaftNodeId	other = 3 - leader;
		uint64_t	last = 0;

		cluster_disconnect(sim, other);
		for (uint64_t k = rng_between(&sim->rng_test, 1, 20); k > 0; k--)
			last = one(sim, 1);
		cluster_crash(sim, leader);
		cluster_connect(sim, other);
		sim_check(sim, one(sim, 1) > last && sim->nodes[other].machine.commands > last,
				  "node %u leads without command %llu", other, ULL(last));
		sim_check(sim, cluster_one_leader(sim) == other, "a witness leads on");
		cluster_restart(sim, leader);
		one(sim, 2);
	}
}

/*
 * Any one of the three is lost and returns, under load.  The other two commit commands meanwhile.
 */
static void
witness_survives_any_loss(Sim *sim)
{
	begin_group(sim, 3, UINT32_C(1) << rng_between(&sim->rng_test, 1, 3));
	for (int i = 0; i < 20; i++)
	{
		RaftNodeId	victim = (RaftNodeId) rng_between(&sim->rng_test, 1, 3);

		for (int k = 0; k < 5; k++)
			for (RaftNodeId id = 1; id <= 3; id++)
				cluster_start(sim, id, cluster_number(rng_next(&sim->rng_test)));
		cluster_sleep(sim, rng_below(&sim->rng_test, 10 * MS));
		cluster_crash(sim, victim);
		one(sim, sim->nodes[victim].witness ? 2 : 1);
		cluster_restart(sim, victim);
		one(sim, 2);
	}
}

/* While it was absent, entries that it does not have were dropped.  It continues without a snapshot. */
static void
witness_restarts_log(Sim *sim)
{
	RaftNodeId	witness = 3;

	cluster_prepare(sim, 3);
	sim->settings.witnesses = UINT32_C(1) << witness;
	sim->settings.compact = sim->settings.compact_to_tip = true;
	sim->settings.keep_for_all = false;
	cluster_boot(sim);
	for (int i = 0; i < 10; i++)
	{
		RaftNodeId	victim = (RaftNodeId) rng_between(&sim->rng_test, 1, 2);

		cluster_crash(sim, witness);
		for (int k = 0; k < 10; k++)
			one(sim, 2);
		cluster_restart(sim, witness);
		one(sim, 2);
		cluster_sleep(sim, T);
		cluster_crash(sim, victim);
		one(sim, 1);
		cluster_restart(sim, victim);
		one(sim, 2);
	}
	sim_check(sim, sim->history.installed > 0, "the witness could always continue");
}

const SimTest lesson_witness_tests[] = {
	{"witness_brings_last_entries", "lesson", 0, 0, witness_brings_last_entries},
	{"witness_survives_any_loss", "lesson", 0, 0, witness_survives_any_loss},
	{"witness_restarts_log", "lesson", 0, 0, witness_restarts_log},
	{0}
};
