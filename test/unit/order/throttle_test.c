/*-------------------------------------------------------------------------
 *
 * throttle_test.c
 *	  Back pressure, with sessions that commit as fast as they may and one applier, in virtual time.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "../../sim/sim.h"
#include "replication/order/throttle.h"

#define WRITERS		32			/* sessions from 1 on; session 0 has small commits */
#define SMALL_COST	50
#define STEP		1000
#define HEARTBEAT	100000		/* the follower reports this often */
#define SECOND		1000000
#define MAX_LAG		SECOND
#define MAX_ENTRIES	(1 << 20)

typedef struct Session
{
	uint64_t	cost;			/* of each of its transactions; 0 = it is idle */
	RaftThrottleQueue *queue;	/* in which it waits, or NULL */
	uint64_t	position;
	RaftTime	since;
} Session;

static struct
{
	RaftThrottle throttle;
	RaftTime	now;
	Session		sessions[1 + WRITERS];
	RaftIndex	commit;
	RaftIndex	applied;
	uint64_t	done;			/* cost that the follower has worked off */
	uint64_t	total[MAX_ENTRIES]; /* cost of the log up to each index */
}			model;

typedef struct Figures
{
	double		small;			/* part of the steps in which session 0 has committed */
	double		work;			/* cost that was committed, over the time */
	double		backlog;		/* the most seconds that the follower would have needed */
	RaftTime	wait;			/* the longest */
} Figures;

/* Begins again, with so many writers whose transactions have this cost. */
static void
begin(int n_writers, uint64_t cost)
{
	memset(&model, 0, sizeof(model));
	model.commit = model.applied = 1;
	model.sessions[0].cost = SMALL_COST;
	for (int i = 1; i <= n_writers; i++)
		model.sessions[i].cost = cost;
}

/* Lets a session try to commit, as pressure.c does, and returns true if it has. */
static bool
step_session(Session *session, Figures *figures)
{
	if (session->cost == 0)
		return false;
	if (session->queue == NULL)
	{
		session->queue = &model.throttle.queues[raft_throttle_queue(session->cost)];
		session->position = session->queue->entered;
		session->queue->entered += session->cost;
		session->since = model.now;
	}
	if (model.now - session->since > figures->wait)
		figures->wait = model.now - session->since;
	if (session->position >= session->queue->limit)
		return false;
	model.commit++;
	model.total[model.commit] = model.total[model.commit - 1] + session->cost;
	session->queue->finished += session->cost;
	session->queue = NULL;
	return true;
}

/*
 * Runs with a follower whose speed is this multiple of the estimated one.  If is_silent, it shows no
 * progress within an entry.
 */
static Figures
run(int seconds, double speed, bool is_silent)
{
	int			steps = seconds * (SECOND / STEP);
	uint64_t	before = model.total[model.commit];
	Figures		figures = {0};

	for (int step = 0; step < steps; step++)
	{
		double		backlog;

		model.now += STEP;
		(void) raft_throttle_observe(&model.throttle, model.now, MAX_LAG, model.commit, model.applied);
		figures.small += (double) step_session(&model.sessions[0], &figures) / steps;
		for (int i = 1; i <= WRITERS; i++)
			(void) step_session(&model.sessions[i], &figures);
		model.done += (uint64_t) (speed * STEP);
		if (model.done > model.total[model.commit])
			model.done = model.total[model.commit];
		backlog = (double) (model.total[model.commit] - model.done) / SECOND;
		if (speed > 0 && backlog / speed > figures.backlog)
			figures.backlog = backlog / speed;
		if (model.now % HEARTBEAT != 0)
			continue;
		while (model.applied < model.commit && model.total[model.applied + 1] <= model.done)
			model.applied++;
		if (!is_silent)
			raft_throttle_progress(&model.throttle, model.now);
	}
	figures.work = (double) (model.total[model.commit] - before) / SECOND / seconds;
	return figures;
}

static void
fast_follower_costs_nothing(Sim *sim)
{
	begin(4, 200);
	(void) run(1, 1, false);
	sim_check(sim, run(5, 1, false).wait == 0, "commits wait");
}

static void
replay_lag_is_bounded(Sim *sim)
{
	for (uint64_t cost = 300; cost < 5 * SECOND; cost *= 10)
	{
		for (double speed = 0.7; speed < 2; speed *= 2)
		{
			Figures		figures;

			begin(WRITERS, cost);
			figures = run(30, speed, false);
			sim_check(sim, figures.backlog < 1 + 1.5 * (double) cost / SECOND / speed,
					  "the lag reaches %.2f s", figures.backlog);
			sim_check(sim, figures.work > 0.9 * speed, "the follower idles at %.2f", figures.work);
			sim_check(sim, figures.small > 0.95, "small commits keep only %.2f", figures.small);
		}
	}
}

static void
no_size_of_transaction_starves(Sim *sim)
{
	Figures		figures;

	begin(0, 0);
	for (int i = 1; i <= WRITERS; i++)
		model.sessions[i].cost = (uint64_t) 25 << (2 * (i % RAFT_THROTTLE_QUEUES));
	(void) run(5, 1, false);
	figures = run(10, 1, false);
	sim_check(sim, figures.backlog < 1, "the lag stays at %.2f s", figures.backlog);
	sim_check(sim, figures.wait < 4 * SECOND, "a commit waits for more than its share");
}

static void
small_commits_pass_a_huge_one(Sim *sim)
{
	begin(1, 30 * SECOND);
	sim_check(sim, run(40, 1, false).small > 0.95, "small commits wait");
}

static void
stopped_applier_stops_nobody(Sim *sim)
{
	begin(2, 1000);
	(void) run(3, 1, false);
	sim_check(sim, run(2, 0, true).work > 0.45, "commits stop with the applier");
	(void) run(1, 0, true);
	sim_check(sim, run(2, 0, true).wait == 0, "commits go on waiting for it");
	sim_check(sim, run(5, 1, false).work > 0.45, "commits stop while it catches up");
	(void) run(15, 1, false);
	sim_check(sim, run(2, 1, false).backlog < 1, "it does not catch up");
}

static void
batches_yield_to_a_backlog(Sim *sim)
{
	Figures		figures;

	begin(WRITERS, SECOND / 10);
	model.total[++model.commit] = 20 * SECOND;
	figures = run(20, 1, false);
	sim_check(sim, figures.work > 0.1 && figures.work < 0.25, "writers get %.2f", figures.work);
}

static void
slow_applier_is_not_taken_for_stopped(Sim *sim)
{
	begin(0, 0);
	model.total[++model.commit] = 4 * SECOND;
	(void) run(5, 1, true);
	for (int i = 1; i <= WRITERS; i++)
		model.sessions[i].cost = 4 * SECOND;
	sim_check(sim, run(40, 1, true).backlog < 6, "the lag grows");
}

/* Without a follower to wait for, all limits are lifted, even before the next sample is due. */
static void
lost_follower_stops_nobody(Sim *sim)
{
	RaftThrottle throttle = {0};

	(void) raft_throttle_observe(&throttle, SECOND, MAX_LAG, 9, 1);
	sim_check(sim, throttle.queues[0].limit != UINT64_MAX, "a follower sets no limit");
	sim_check(sim, raft_throttle_observe(&throttle, SECOND + 1, MAX_LAG, 9, 0), "nothing changes");
	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
		sim_check(sim, throttle.queues[i].limit == UINT64_MAX, "queue %d keeps its limit", i);
}

const SimTest throttle_tests[] = {
	{"fast_follower_costs_nothing", "unit", 0, 1, fast_follower_costs_nothing},
	{"replay_lag_is_bounded", "unit", 0, 1, replay_lag_is_bounded},
	{"no_size_of_transaction_starves", "unit", 0, 1, no_size_of_transaction_starves},
	{"small_commits_pass_a_huge_one", "unit", 0, 1, small_commits_pass_a_huge_one},
	{"stopped_applier_stops_nobody", "unit", 0, 1, stopped_applier_stops_nobody},
	{"batches_yield_to_a_backlog", "unit", 0, 1, batches_yield_to_a_backlog},
	{"slow_applier_is_not_taken_for_stopped", "unit", 0, 1, slow_applier_is_not_taken_for_stopped},
	{"lost_follower_stops_nobody", "unit", 0, 1, lost_follower_stops_nobody},
	{NULL, NULL, 0, 0, NULL}
};
