/*-------------------------------------------------------------------------
 *
 * throttle.h
 *	  Back pressure: how fast transactions may commit, so that a follower can keep up.
 *
 * Many sessions write on the leader, but one applier replays on a follower, and a failover has to
 * wait for what that lacks.  So the leader measures how fast its best successor applies entries,
 * and spaces the commits so that the backlog is worth less than half of the permitted lag.
 *
 * This is plain C.  The caller lets in one process at a time.  Times are in microseconds.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_THROTTLE_H
#define RAFT_ORDER_THROTTLE_H

#include "raft/core/raft.h"

/* Initialize with zeroes. */
typedef struct RaftThrottle
{
	/* the last sample */
	RaftTime	sampled_at;
	RaftIndex	commit;
	RaftIndex	applied;
	bool		was_behind;		/* it lacked what was committed at the sample before */
	double		rate;			/* entries that it applies in a microsecond; 0 = unknown */

	/* commits are numbered, and pass at regular intervals */
	double		interval;		/* 0 = there is no limit */
	uint64_t	tickets;		/* the last number */
	RaftTime	since;
	double		passed;			/* the number whose turn it was then */
} RaftThrottle;

/*
 * Reports the commit index, and how far the best successor has applied; 0 = there is none.  The
 * permitted lag is 0 if there is no limit.  Returns true if waiting commits are due at other times.
 */
extern bool raft_throttle_observe(RaftThrottle *throttle, RaftTime now, RaftTime max_lag,
								  RaftIndex commit, RaftIndex applied);

/* Returns the number of a transaction that wants to commit. */
extern uint64_t raft_throttle_enter(RaftThrottle *throttle, RaftTime now);

/* Returns when that may do so. */
extern RaftTime raft_throttle_due(const RaftThrottle *throttle, uint64_t ticket);

#endif							/* RAFT_ORDER_THROTTLE_H */
