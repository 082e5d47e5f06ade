/*-------------------------------------------------------------------------
 *
 * drawn_limits.h
 *	  Limits of a core that the simulator lowers for each run, so that they are often reached.
 *
 * The Makefile has this read before every source file, so it must include nothing.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_DRAWN_LIMITS_H
#define RAFT_TEST_SIM_DRAWN_LIMITS_H

typedef struct RaftLimits
{
	unsigned	pending;		/* 1..RAFT_MAX_PENDING */
	unsigned	held;			/* 1..RAFT_MAX_HELD */
	unsigned	runs;			/* 2..RAFT_MAX_RUNS */
} RaftLimits;

extern RaftLimits raft_limits;

#define RAFT_LIMIT_PENDING	(raft_limits.pending)
#define RAFT_LIMIT_HELD		(raft_limits.held)
#define RAFT_LIMIT_RUNS		(raft_limits.runs)

#endif							/* RAFT_TEST_SIM_DRAWN_LIMITS_H */
