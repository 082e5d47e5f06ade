/*-------------------------------------------------------------------------
 *
 * shrink.h
 *	  Reduces a failing run as far as possible.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_SHRINK_H
#define RAFT_TEST_SIM_SHRINK_H

#include "plan.h"

/*
 * Reduces the plan of a test that has just failed with this seed, writes it into the
 * folder, and prints how to run it again.  For a test without a plan, prints the seed
 * with the shortest failing run.
 */
extern void shrink_failure(Sim *sim, const SimTest *test, uint64_t seed, const char *folder);

/*
 * Reduces a plan whose run has just failed on this sim.  Returns the number of runs that this took.
 */
extern uint64_t shrink_reduce(Sim *sim, Plan *plan);

/* Runs a plan from its text.  Returns false if it failed, with the reason in sim->failure. */
extern bool sim_run_plan(Sim *sim, const Plan *plan);

#endif							/* RAFT_TEST_SIM_SHRINK_H */
