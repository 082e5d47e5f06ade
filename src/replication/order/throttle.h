/*-------------------------------------------------------------------------
 *
 * throttle.h
 *	  Back pressure: computes which transactions may commit, so that a follower can keep up.
 *
 * Many sessions write on the leader, but a follower replays their entries with a single applier,
 * and after a failover the new leader must first work off its backlog.  So the leader limits the
 * backlog of the most advanced follower that could take over.
 *
 * The "cost" of a transaction is the time that the follower is expected to need for it.
 * Transactions of similar cost share a queue, so that a cheap one never waits behind a costly one.
 * A queue position is the total cost of all transactions that have entered it before.
 *
 * This module is plain C without PostgreSQL.  Costs and times are in microseconds.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_THROTTLE_H
#define RAFT_ORDER_THROTTLE_H

#include "raft/core/raft.h"

#define RAFT_THROTTLE_QUEUES	7
#define RAFT_THROTTLE_SAMPLES	32

/* The positions in one queue.  The caller sets the first two, and reads the last. */
typedef struct RaftThrottleQueue
{
	uint64_t	entered;		/* cost of the transactions that have entered the queue */
	uint64_t	finished;		/* cost of those of them that have committed or aborted */
	uint64_t	applied;		/* cost of those that the follower has applied */
	uint64_t	limit;			/* a transaction at a lower position may commit */
} RaftThrottleQueue;

/* Each queue's "finished" at one commit index, which translates a log index into positions. */
typedef struct RaftThrottleSample
{
	RaftIndex	commit;
	uint64_t	finished[RAFT_THROTTLE_QUEUES];
} RaftThrottleSample;

/* The state of back pressure.  Initialize it with zeroes. */
typedef struct RaftThrottle
{
	RaftThrottleQueue queues[RAFT_THROTTLE_QUEUES];
	RaftThrottleSample samples[RAFT_THROTTLE_SAMPLES];	/* not applied yet; the oldest is first */
	int			n_samples;
	RaftTime	sampled_at;		/* when the newest sample was taken */
	RaftTime	granted_at;		/* when the limits were last raised */
	RaftIndex	applied;		/* the follower's applied index */
	RaftTime	progress_at;	/* when the follower last made progress, or had nothing to do */
	RaftTime	longest_pause;	/* the longest time without progress lately */
} RaftThrottle;

/* Returns the number of the queue for a transaction of this cost. */
extern int	raft_throttle_queue(uint64_t cost);

/* Records that the follower has applied something, if only a part of an entry. */
extern void raft_throttle_progress(RaftThrottle *throttle, RaftTime now);

/*
 * Recomputes the queues' limits if that is due, and then returns true.  "commit" is the leader's
 * commit index, and "applied" the follower's applied index, or 0 to lift all limits.  "max_lag" is
 * the permitted replay lag; call this at least five times within that.
 */
extern bool raft_throttle_observe(RaftThrottle *throttle, RaftTime now, RaftTime max_lag,
								  RaftIndex commit, RaftIndex applied);

#endif							/* RAFT_ORDER_THROTTLE_H */
