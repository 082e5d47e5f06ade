/*-------------------------------------------------------------------------
 *
 * plan_run.c
 *	  Executes a plan.  The verbs are here, except for single faults, which are in
 *	  plan_faults.c.  liveness.c contains what follows when the faults end.
 *
 * A verb does what is possible in the current state: for example, a server that is down is not
 * crashed again.  So every part of a plan is a plan.
 *
 *-------------------------------------------------------------------------
 */
#include "plan.h"

/* ---------------------------------------------------------------- verbs */

static void
verb_crash(Sim *sim, const uint64_t *args)
{
	cluster_crash(sim, (RaftNodeId) args[0]);
}

static void
verb_restart(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];

	if (node->up && !node->stopped)
		return;
	node_crash(sim, node);		/* as the server does after a failed flush */
	cluster_restart(sim, node->id);
}

/* The power fails everywhere, and returns. */
static void
verb_restart_all(Sim *sim, const uint64_t *args)
{
	(void) args;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		node_crash(sim, &sim->nodes[i]);
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_restart(sim, i);
}

/* A pending write fails, and the node's core stops. */
static void
verb_fail_write(Sim *sim, const uint64_t *args)
{
	disk_fail(sim, &sim->nodes[args[0]]);
}

/* Stops the process.  Its events wait. */
static void
verb_pause(Sim *sim, const uint64_t *args)
{
	Node	   *node = &sim->nodes[args[0]];

	if (!node->up)
		return;
	node->paused_until = sim->now + args[1];
	sim_trace(sim, "test: n%u is stopped until %llu ms", node->id,
			  (unsigned long long) (node->paused_until / MS));
}

static void
verb_connect(Sim *sim, const uint64_t *args)
{
	cluster_connect(sim, (RaftNodeId) args[0]);
}

static void
verb_connect_all(Sim *sim, const uint64_t *args)
{
	(void) args;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		cluster_connect(sim, i);
}

static void
verb_disconnect(Sim *sim, const uint64_t *args)
{
	cluster_disconnect(sim, (RaftNodeId) args[0]);
}

/* Disconnects the leaders. */
static void
verb_depose(Sim *sim, const uint64_t *args)
{
	(void) args;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->nodes[i].connected && sim->nodes[i].status.role == RAFT_LEADER)
			cluster_disconnect(sim, i);
}

static void
verb_split(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: split into two sides");
	for (RaftNodeId i = 1; i <= sim->n; i++)
		for (RaftNodeId j = 1; j <= sim->n; j++)
			sim->network.enabled[i][j] = ((args[0] >> i) & 1) == ((args[0] >> j) & 1);
}

/* Cuts one direction of a link. */
static void
verb_cut(Sim *sim, const uint64_t *args)
{
	sim_trace(sim, "test: cut n%u -> n%u", (RaftNodeId) args[0], (RaftNodeId) args[1]);
	sim->network.enabled[args[0]][args[1]] = false;
}

static void
offer(Sim *sim, RaftNodeId node, const uint64_t *args)
{
	for (uint64_t i = 0; i < args[0]; i++)
		cluster_start(sim, node, cluster_random_command(sim, (uint32_t) rng_below(&sim->rng_test,
																				  args[1] + 1)));
}

/* A client proposes commands on one server. */
static void
verb_offer(Sim *sim, const uint64_t *args)
{
	offer(sim, (RaftNodeId) args[0], args + 1);
}

/* A client proposes commands on every server that believes that it leads. */
static void
verb_offer_leaders(Sim *sim, const uint64_t *args)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->nodes[i].up && sim->nodes[i].status.role == RAFT_LEADER)
			offer(sim, i, args);
}

const PlanVerb plan_verbs[] = {
	{"crash", "n", verb_crash},
	{"restart", "n", verb_restart},
	{"restart-all", "", verb_restart_all},
	{"fail-write", "n", verb_fail_write},
	{"pause", "nt", verb_pause},
	{"connect", "n", verb_connect},
	{"connect-all", "", verb_connect_all},
	{"disconnect", "n", verb_disconnect},
	{"depose", "", verb_depose},
	{"split", "s", verb_split},
	{"cut", "nn", verb_cut},
	{"offer", "ncz", verb_offer},
	{"offer-leaders", "cz", verb_offer_leaders},
	{0}
};

/* ------------------------------------------------------------- the run */

void
plan_run(Sim *sim, const Plan *plan)
{
	RaftTime	start;

	rng_seed(&sim->rng_test, plan->seed, "plan");
	cluster_prepare(sim, plan->n);
	plan_give_knobs(plan, sim);
	cluster_boot(sim);
	if (sim->settings.clients > 0)
		clients_start(sim);
	start = sim->now;
	for (size_t i = 0; i < plan->n_steps; i++)
	{
		const PlanStep *step = &plan->steps[i];

		if (start + step->at > sim->now)
			cluster_sleep(sim, start + step->at - sim->now);
		step->verb->run(sim, step->args);
	}
	if (start + plan->end > sim->now)
		cluster_sleep(sim, start + plan->end - sim->now);
	if (plan->heals)
		liveness_phase(sim, plan);
	else
		clients_finish(sim, false);
}
