/*-------------------------------------------------------------------------
 *
 * throttle.c
 *	  Back pressure: how fast transactions may commit, so that a follower can keep up.
 *
 * Commits pass at the follower's own rate if its backlog is worth the target, twice as fast at half
 * of that, and half as fast at twice.  So the backlog settles at the target, whatever entries cost.
 *
 * Only progress counts as a sample.  An applier that waits for a lock, or is busy with one large
 * entry, would not be any faster for it if writers stood still.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/throttle.h"

/* The backlog at which we aim, and the least time between samples, as shares of the limit. */
#define TARGET			0.4
#define SAMPLE			(1.0 / 16)

/* Writers always get this share of the follower's rate, and have no limit above the other. */
#define LEAST_SHARE		0.25
#define MOST_SHARE		2.0

/* An idle follower may seem to lack so many: each message tells of the entry before. */
#define UNREPORTED		2

/* Turns that nobody has taken are kept this long, since sessions sleep in whole milliseconds. */
#define KEPT_US			5000

static void
set_interval(RaftThrottle *throttle, RaftTime now, double interval)
{
	double		passed = (double) throttle->tickets;

	if (throttle->interval > 0 && raft_throttle_due(throttle, throttle->tickets) > now)
		passed = throttle->passed + (double) (now - throttle->since) / throttle->interval;
	throttle->passed = passed;
	throttle->since = now;
	throttle->interval = interval;
}

static double
choose_interval(const RaftThrottle *throttle, RaftTime max_lag)
{
	double		backlog = (double) (throttle->commit - throttle->applied) / throttle->rate;
	double		share = TARGET * (double) max_lag / backlog;

	if (share > MOST_SHARE)
		return 0;
	return 1 / (throttle->rate * (share < LEAST_SHARE ? LEAST_SHARE : share));
}

/* The rate is known only if the applier has had work all the time since the last sample. */
static void
sample(RaftThrottle *throttle, RaftTime now, RaftIndex commit, RaftIndex applied)
{
	bool		is_behind = applied > throttle->applied && applied + UNREPORTED < throttle->commit;

	if (is_behind && throttle->was_behind)
	{
		double		rate = (double) (applied - throttle->applied) /
			(double) (now - throttle->sampled_at);

		throttle->rate = throttle->rate == 0 ? rate : (throttle->rate + rate) / 2;
	}
	else
		throttle->rate = 0;
	throttle->was_behind = is_behind;
	throttle->sampled_at = now;
	throttle->commit = commit;
	throttle->applied = applied;
}

bool
raft_throttle_observe(RaftThrottle *throttle, RaftTime now, RaftTime max_lag, RaftIndex commit,
					  RaftIndex applied)
{
	bool		had_limit = throttle->interval > 0;

	if (max_lag == 0 || applied >= commit)
		applied = 0;
	if (applied == throttle->applied ||
		(applied > throttle->applied &&
		 (double) (now - throttle->sampled_at) <= SAMPLE * (double) max_lag))
		return false;
	sample(throttle, now, commit, applied);
	set_interval(throttle, now, throttle->rate == 0 ? 0 : choose_interval(throttle, max_lag));
	return had_limit || throttle->interval > 0;
}

uint64_t
raft_throttle_enter(RaftThrottle *throttle, RaftTime now)
{
	if (raft_throttle_due(throttle, ++throttle->tickets) + KEPT_US < now)
	{
		throttle->since = now - KEPT_US;
		throttle->passed = (double) throttle->tickets;
	}
	return throttle->tickets;
}

RaftTime
raft_throttle_due(const RaftThrottle *throttle, uint64_t ticket)
{
	double		turns = (double) ticket - throttle->passed;

	return throttle->since + (turns > 0 ? (RaftTime) (turns * throttle->interval) : 0);
}
