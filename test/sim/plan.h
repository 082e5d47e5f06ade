/*-------------------------------------------------------------------------
 *
 * plan.h
 *	  What will happen to the group in a run: drawn from the seed before it
 *	  starts, printed, read back, reduced, executed.
 *
 * A plan contains everything that a random test does to its servers: their number, the properties
 * of the world (the knobs), and steps, each with its time.  Random numbers during the run (delays,
 * losses, what a crash keeps) come from the plan's seed.  So a plan determines the run, and a part
 * of the plan is a smaller run: every step can be executed in every state, whatever was left out
 * before it.
 *
 * A test with a plan draws it into sim->plan and runs it:
 *	- the world: call plan_world(), change sim->settings and sim->network as needed, then
 *	  call plan_take_knobs();
 *	- the steps: call plan_add(), with the name of a verb (plan_run.c);
 *	- the time at which the faults end, and the state of each server after that;
 *	- plan_run().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_PLAN_H
#define RAFT_TEST_SIM_PLAN_H

#include <stdio.h>

#include "sim.h"

#define PLAN_MAX_ARGS	3
#define PLAN_MAX_KNOBS	64

/*
 * An action of a plan.  Its arguments, one letter each:
 *	n	a server
 *	s	a set of servers, a bit for each
 *	t	a time
 *	c	a count, at least 1
 *	z	a number that may be 0
 */
typedef struct PlanVerb
{
	const char *name;
	const char *args;
	void		(*run) (Sim *sim, const uint64_t *args);
} PlanVerb;

extern const PlanVerb plan_verbs[]; /* plan_run.c; ends with a NULL name */
extern const PlanVerb fault_verbs[];	/* plan_faults.c; ends with a NULL name */
extern const PlanVerb member_verbs[];	/* members.c; ends with a NULL name */

typedef struct PlanStep
{
	RaftTime	at;				/* time since the servers were started */
	const PlanVerb *verb;
	uint64_t	args[PLAN_MAX_ARGS];
} PlanStep;

/* The state of a server after the faults have ended. */
typedef enum PlanFate
{
	PLAN_WELL,
	PLAN_DOWN,
	PLAN_CUT_OFF,
	PLAN_DEAF,
	PLAN_MUTE,
	PLAN_ONE_FRIEND,			/* linked with only one healthy server */
	/* all states below are linked with all healthy servers */
	PLAN_PAUSED,
	PLAN_CRASHING,				/* crashes again and again */
	PLAN_COMES_AND_GOES,		/* its links fail and return */
	PLAN_STUCK_DISK,
	PLAN_STARVED,				/* its ticks are up to a second late */
	PLAN_NO_APPLIER
} PlanFate;
#define PLAN_FATES	(PLAN_NO_APPLIER + 1)

struct Plan
{
	char		test[64];
	uint64_t	seed;
	uint32_t	n;				/* number of servers; 0 = this run has no plan */
	uint64_t	knobs[PLAN_MAX_KNOBS];
	PlanStep   *steps;			/* ascending by time */
	size_t		n_steps;
	size_t		capacity;
	RaftTime	end;			/* when the faults end */
	bool		heals;			/* the healthy servers must then elect a leader, commit and agree */
	PlanFate	fate[SIM_MAX_NODES + 1];
	RaftNodeId	friend[SIM_MAX_NODES + 1];
};

/* --- plan.c --- */
extern void plan_reset(Plan *plan, const char *test, uint64_t seed);
extern void plan_copy(Plan *to, const Plan *from);
extern void plan_world(Sim *sim, Plan *plan, uint32_t n);
extern void plan_add(Plan *plan, RaftTime at, const char *verb, uint64_t a, uint64_t b, uint64_t c);
extern void plan_sort(Plan *plan);
extern void plan_take_knobs(Plan *plan, const Sim *sim);
extern void plan_give_knobs(const Plan *plan, Sim *sim);
extern size_t plan_n_knobs(void);
extern bool plan_calm_knob(Plan *plan, size_t knob);
extern uint32_t plan_well(const Plan *plan);
extern void plan_print(const Plan *plan, const char *indent, FILE *out);
extern bool plan_read(Plan *plan, FILE *in, const char **error);

/* --- plan_run.c --- */
extern void plan_run(Sim *sim, const Plan *plan);

/* --- liveness.c --- */
extern void liveness_phase(Sim *sim, const Plan *plan);
extern void plan_flap(Sim *sim, const SimEvent *event);

#endif							/* RAFT_TEST_SIM_PLAN_H */
