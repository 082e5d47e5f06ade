/*-------------------------------------------------------------------------
 *
 * throttle.c
 *	  Back pressure: computes which transactions may commit, so that a follower can keep up.
 *
 * This is flow control with a sliding window, as in TCP.  The follower's backlog may fill the
 * window, and what it applies makes room for more.  So an error in the estimated costs changes the
 * lag by a factor, but does not add up.  The queues that want room get equal shares of it.
 *
 * A window alone would stop all commits while the follower is busy with one large entry, or catches
 * up after a restart.  So the queues always get room at half of the follower's speed.  And if the
 * follower makes no progress at all, as when it waits for a lock, all limits are lifted: it would
 * not get any faster if the writers were stopped.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/throttle.h"

#include <string.h>

#include "util/threshold.h"

/*
 * Fractions of the permitted lag, in this order: the size of the window; the room that a queue may save up,
 * so that transactions need not wait for the next raft_throttle_observe(); and the interval between
 * samples.
 */
#define WINDOW(max_lag)		((max_lag) * 2 / 5)
#define BURST(max_lag)		((max_lag) / 5)
#define INTERVAL(max_lag)	((max_lag) / 40)

/* The first queue is for costs below this.  Each further one has four times the previous bound. */
#define LEAST_BOUND		32

/*
 * The queues from this one on, with costs from 8 ms, are those of batch jobs.  While the window is
 * full they get only an eighth of the follower's speed, so that it catches up sooner.
 */
#define FIRST_BATCH_QUEUE	5

int
raft_throttle_queue(uint64_t cost)
{
	int			queue = 0;

	for (; raft_reaches(cost, LEAST_BOUND) && !raft_reaches(queue + 1, RAFT_THROTTLE_QUEUES);
		 cost /= 4)
		queue++;
	return queue;
}

/*
 * Records that the follower has made progress.  We let the longest pause decay, so that it is forgotten
 * within eight times its length.
 */
void
raft_throttle_progress(RaftThrottle *throttle, RaftTime now)
{
	RaftTime	pause = now - throttle->progress_at;

	throttle->longest_pause = pause > throttle->longest_pause ? pause :
		throttle->longest_pause - pause / 8;
	throttle->progress_at = now;
}

/* Adds a sample.  If there is no room, it replaces the newest, which overstates the backlog. */
static void
add_sample(RaftThrottle *throttle, RaftTime now, RaftIndex commit)
{
	RaftThrottleSample *sample;

	throttle->n_samples += !raft_reaches(throttle->n_samples, RAFT_THROTTLE_SAMPLES);
	throttle->sampled_at = now;
	sample = &throttle->samples[throttle->n_samples - 1];
	sample->commit = commit;
	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
		sample->finished[i] = throttle->queues[i].finished;
}

/* Moves the samples that the follower has passed into the queues.  Returns true if there are any. */
static bool
pass_samples(RaftThrottle *throttle)
{
	int			n = 0;

	while (n < throttle->n_samples && throttle->samples[n].commit <= throttle->applied)
		n++;
	if (n == 0)
		return false;
	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
		throttle->queues[i].applied = throttle->samples[n - 1].finished[i];
	throttle->n_samples -= n;
	memmove(throttle->samples, throttle->samples + n,
			(size_t) throttle->n_samples * sizeof(RaftThrottleSample));
	return true;
}

/*
 * Raises the queues' limits by the room in the window, but at least by "least" in total.  If the follower
 * has applied all transactions of a queue, that queue may always commit one more.  So no transaction is too
 * costly to commit, and no queue starves.
 */
static void
grant_room(RaftThrottle *throttle, RaftTime max_lag, uint64_t least)
{
	uint64_t	room = WINDOW(max_lag);
	uint64_t	wanted[RAFT_THROTTLE_QUEUES];
	uint64_t	n_wanting = 0;
	uint64_t	for_batches;

	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
	{
		RaftThrottleQueue *queue = &throttle->queues[i];
		uint64_t	most = queue->entered + BURST(max_lag);

		queue->limit = queue->limit > queue->applied ? raft_min(queue->limit, most) :
			queue->applied + 1;
		room -= raft_min(room, raft_min(queue->limit, queue->entered) - queue->applied);
		wanted[i] = most - queue->limit;
		n_wanting += wanted[i] > 0;
	}
	for_batches = raft_max(room, least / 4);
	room = raft_max(room, least);
	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
	{
		uint64_t	share;

		if (i == FIRST_BATCH_QUEUE && raft_crosses(FIRST_BATCH_QUEUE, room > for_batches))
			room = for_batches;
		share = wanted[i] == 0 ? 0 : raft_min(wanted[i], room / n_wanting--);
		throttle->queues[i].limit += share;
		room -= share;
	}
}

/*
 * Recomputes the limits of the queues, if that is due.  We consider the follower stopped only after more
 * than twice its longest recent pause.  Otherwise each of a series of slow steps, such as scans of a table
 * without a key, would let all writers through.
 */
bool
raft_throttle_observe(RaftThrottle *throttle, RaftTime now, RaftTime max_lag, RaftIndex commit,
					  RaftIndex applied)
{
	bool		is_due = now >= throttle->sampled_at + INTERVAL(max_lag);

	if (throttle->applied == 0)
	{
		throttle->n_samples = 0;
		throttle->longest_pause = 0;
		throttle->progress_at = throttle->granted_at = now;
	}
	if (applied != throttle->applied || applied >= commit)
		raft_throttle_progress(throttle, now);
	throttle->applied = applied;
	if (is_due)
		add_sample(throttle, now, commit);
	if (!pass_samples(throttle) && !is_due && applied != 0)
		return false;
	if (applied != 0 && now < throttle->progress_at + 2 * (max_lag + throttle->longest_pause))
		grant_room(throttle, max_lag, (now - throttle->granted_at) / 2);
	else
	{
		for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
			throttle->queues[i].limit = UINT64_MAX;
	}
	throttle->granted_at = now;
	return true;
}
