/*-------------------------------------------------------------------------
 *
 * throttle_test.c
 *	  Back pressure, with sessions that commit as fast as they may and one applier, in virtual time.
 *
 *-------------------------------------------------------------------------
 */
#include "../../sim/sim.h"
#include "replication/order/throttle.h"

#define SESSIONS	16
#define STEP_US		500
#define BATCH_US	50000		/* the applier commits, and reports, this often */
#define SECOND		1000000
#define MAX_LAG		SECOND

typedef struct Model
{
	RaftThrottle throttle;
	RaftTime	now;
	RaftTime	pause;			/* of each session between its commits */
	RaftIndex	commit;
	double		applied;
	RaftIndex	reported;
	RaftTime	ready_at[SESSIONS];
	uint64_t	ticket[SESSIONS];	/* 0 = it does not wait */
} Model;

typedef struct Figures
{
	double		commits;		/* in a second */
	double		backlog;		/* the most seconds that the applier would have needed */
	RaftTime	wait;			/* the longest */
} Figures;

static void
step_session(Model *model, int i, Figures *figures)
{
	if (model->now < model->ready_at[i])
		return;
	if (model->ticket[i] == 0)
		model->ticket[i] = raft_throttle_enter(&model->throttle, model->now);
	if (raft_throttle_due(&model->throttle, model->ticket[i]) > model->now)
		return;
	if (model->ready_at[i] != 0 && model->now - model->ready_at[i] > figures->wait)
		figures->wait = model->now - model->ready_at[i];
	model->commit++;
	model->ticket[i] = 0;
	model->ready_at[i] = model->now + model->pause;
}

/* The sessions could commit so many times in a second, and the applier can apply so many. */
static Figures
run(Model *model, int seconds, double offered, double rate)
{
	RaftIndex	before = model->commit;
	Figures		figures = {0};

	model->pause = (RaftTime) (SESSIONS * (SECOND / offered));
	for (int step = 0; step < seconds * (SECOND / STEP_US); step++)
	{
		model->now += STEP_US;
		for (int i = 0; i < SESSIONS; i++)
			step_session(model, i, &figures);
		model->applied += rate * STEP_US / SECOND;
		if (model->applied > (double) model->commit)
			model->applied = (double) model->commit;
		if (model->now % BATCH_US == 0)
			model->reported = (RaftIndex) model->applied;
		(void) raft_throttle_observe(&model->throttle, model->now, MAX_LAG, model->commit,
									 model->reported);
		if (rate > 0 && ((double) model->commit - model->applied) / rate > figures.backlog)
			figures.backlog = ((double) model->commit - model->applied) / rate;
	}
	figures.commits = (double) (model->commit - before) / seconds;
	return figures;
}

static void
fast_follower_costs_nothing(Sim *sim)
{
	Model		model = {0};

	sim_check(sim, run(&model, 5, 20, 9000).wait < STEP_US, "rare commits wait");
	(void) run(&model, 1, 8000, 9000);
	sim_check(sim, run(&model, 5, 8000, 9000).wait < STEP_US, "frequent commits wait");
}

static void
replay_lag_is_bounded(Sim *sim)
{
	for (double rate = 100; rate < 5000; rate *= 3)
	{
		Model		model = {0};
		Figures		figures = run(&model, 5, 3 * rate, rate);

		sim_check(sim, figures.backlog < 1, "the lag reaches %.2f s at first", figures.backlog);
		figures = run(&model, 20, 3 * rate, rate);
		sim_check(sim, figures.backlog < 0.5, "the lag stays at %.2f s", figures.backlog);
		sim_check(sim, figures.commits > 0.98 * rate, "only %.0f commits", figures.commits);
		sim_check(sim, (double) figures.wait < 2 * SESSIONS * SECOND / rate,
				  "a commit waits much longer than the others");
	}
}

static void
limit_follows_the_applier(Sim *sim)
{
	Model		model = {0};

	(void) run(&model, 5, 8000, 4000);
	(void) run(&model, 3, 8000, 2000);
	sim_check(sim, run(&model, 5, 8000, 2000).backlog < 0.5, "the limit does not fall");
	(void) run(&model, 2, 8000, 16000);
	sim_check(sim, run(&model, 5, 8000, 16000).wait < STEP_US, "the limit is not lifted");
}

static void
stalled_applier_stops_nobody(Sim *sim)
{
	Model		model = {0};

	(void) run(&model, 1, 1000, 2000);
	sim_check(sim, run(&model, 10, 1000, 0).wait < STEP_US, "commits wait during the stall");
	sim_check(sim, run(&model, 3, 1000, 2000).commits > 450, "commits stop after it");
	(void) run(&model, 5, 1000, 2000);
	sim_check(sim, run(&model, 1, 1000, 2000).backlog < 0.1, "the applier does not catch up");
}

const SimTest throttle_tests[] = {
	{"fast_follower_costs_nothing", "unit", 0, 1, fast_follower_costs_nothing},
	{"replay_lag_is_bounded", "unit", 0, 1, replay_lag_is_bounded},
	{"limit_follows_the_applier", "unit", 0, 1, limit_follows_the_applier},
	{"stalled_applier_stops_nobody", "unit", 0, 1, stalled_applier_stops_nobody},
	{NULL, NULL, 0, 0, NULL}
};
