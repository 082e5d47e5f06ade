/*-------------------------------------------------------------------------
 *
 * mutant_runs.h
 *	  Old bugs put back into the core, one at a time.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_MUTANT_RUNS_H
#define RAFT_TEST_SIM_MUTANT_RUNS_H

#include "campaign.h"

/* Returns false if there is no such mutant, or if this build has none. */
extern bool mutant_set(const char *name);

/* Returns the name of the current mutant; NULL if there is none. */
extern const char *mutant_now(void);

/* Puts each bug back, or only the selected one, and looks for it.  Returns an exit status. */
extern int	mutants_run(Sim *sim, const SimTest *const *suites, size_t n_suites);

#endif							/* RAFT_TEST_SIM_MUTANT_RUNS_H */
