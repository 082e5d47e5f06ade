/*-------------------------------------------------------------------------
 *
 * campaign.h
 *	  Runs one test with very many seeds, on several processors.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_CAMPAIGN_H
#define RAFT_TEST_SIM_CAMPAIGN_H

#include "sim.h"

/*
 * Runs the seeds first .. first + seeds - 1 in several processes.  Returns an exit
 * status.  Each process reduces its first failure, and stores the plan in the folder
 * "shrink", unless that is empty.
 */
extern int	campaign_run(Sim *sim, const SimTest *test, uint64_t first, uint64_t seeds,
						 uint32_t jobs, const char *shrink);

/* --- main.c --- */
extern bool sim_run(Sim *sim, const SimTest *test, uint64_t seed);
extern bool sim_same_trace_twice(Sim *sim, const SimTest *test, uint64_t seed);
extern void sim_report_failure(Sim *sim, const SimTest *test, uint64_t seed, const char *shrink);

#endif							/* RAFT_TEST_SIM_CAMPAIGN_H */
