/*-------------------------------------------------------------------------
 *
 * recorded.h
 *	  Checks histories that clients of real servers have recorded.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_RECORDED_H
#define RAFT_TEST_SIM_RECORDED_H

#include "sim.h"

/*
 * Checks whether each of these files contains a linearizable history, and prints a line for each;
 * with "trace" also the operations that do not fit together.  Returns an exit status.
 */
extern int	recorded_check(Sim *sim, const char **paths, int n_paths, bool trace);

#endif							/* RAFT_TEST_SIM_RECORDED_H */
