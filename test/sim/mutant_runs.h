/*-------------------------------------------------------------------------
 *
 * mutant_runs.h
 *	  Old bugs, put back one at a time.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_MUTANT_RUNS_H
#define RAFT_TEST_SIM_MUTANT_RUNS_H

#include "campaign.h"

/* Switches on a bug of the simulator's host.  Returns false if there is no such bug. */
extern bool mutant_set(const char *name);

/* Reads the header of the patch that this program was built with.  Returns false if malformed. */
extern bool mutant_read_patch(const char *path);

/* Returns the name of the current mutant; NULL if there is none. */
extern const char *mutant_now(void);
extern bool mutant_is(const char *name);

/* Looks for the current mutant, or else for each one of the host.  Returns an exit status. */
extern int	mutants_run(Sim *sim, const SimTest *const *suites, size_t n_suites);

#endif							/* RAFT_TEST_SIM_MUTANT_RUNS_H */
