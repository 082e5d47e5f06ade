/*-------------------------------------------------------------------------
 *
 * ladder_a.c
 *	  Ladder A: elections.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

/* A leader is elected, and remains leader while nothing fails. */
static void
initial_election(Sim *sim)
{
	RaftTerm	term;

	cluster_one_leader(sim);

	/* the followers hear from the new leader, and then all terms must be equal */
	cluster_sleep(sim, 50 * MS);
	term = cluster_same_term(sim);
	sim_check(sim, term >= 1, "the term is %llu", (unsigned long long) term);

	cluster_sleep(sim, 2 * T);
	sim_check(sim, cluster_same_term(sim) == term, "the term changed though nothing failed");
	cluster_one_leader(sim);
}

/*
 * A failed leader is replaced, a returning one changes nothing, and without a quorum nobody leads.
 */
static void
re_election(Sim *sim)
{
	RaftNodeId	first = cluster_one_leader(sim);
	RaftNodeId	second;

	cluster_disconnect(sim, first);
	cluster_one_leader(sim);

	cluster_connect(sim, first);
	second = cluster_one_leader(sim);

	cluster_disconnect(sim, second);
	cluster_disconnect(sim, cluster_nth(sim, second, 1));
	cluster_sleep(sim, 2 * T);
	cluster_no_leader(sim);

	cluster_connect(sim, cluster_nth(sim, second, 1));
	cluster_one_leader(sim);

	cluster_connect(sim, second);
	cluster_one_leader(sim);
}

/* Three of seven servers fail again and again: there must always be a leader, old or new. */
static void
many_elections(Sim *sim)
{
	cluster_one_leader(sim);
	for (int i = 0; i < 9; i++)
	{
		RaftNodeId	gone[3];

		for (size_t k = 0; k < lengthof(gone); k++)
		{
			gone[k] = (RaftNodeId) rng_between(&sim->rng_test, 1, sim->n);
			cluster_disconnect(sim, gone[k]);
		}
		cluster_one_leader(sim);
		for (size_t k = 0; k < lengthof(gone); k++)
			cluster_connect(sim, gone[k]);
	}
	cluster_one_leader(sim);
}

const SimTest ladder_a_tests[] = {
	{"initial_election", "A", 3, 0, initial_election},
	{"re_election", "A", 3, 0, re_election},
	{"many_elections", "A", 7, 0, many_elections},
	{0}
};
