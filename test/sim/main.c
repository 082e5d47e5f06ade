/*-------------------------------------------------------------------------
 *
 * main.c
 *	  Runs the tests: each with many seeds, or one seed with its timeline, or all of
 *	  them for each old bug.  options.c has the command line.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../unit/suites.h"
#include "campaign.h"
#include "mutant_runs.h"
#include "options.h"
#include "plan.h"
#include "progress.h"
#include "recorded.h"
#include "scripts.h"
#include "shrink.h"
#include "svg.h"

#define SHOWN_FAILURES	3		/* failing seeds printed for each test */

Sim		   *current_sim;
void	   *panicked_host;
RaftLimits	raft_limits = {RAFT_MAX_PENDING, RAFT_MAX_HELD, RAFT_MAX_RUNS};

static Plan the_plan;
static Sim	the_sim = {.plan = &the_plan};

static const SimTest *const unit_suites[] = {UNIT_SUITES};
static const SimTest *suites[] = {
	NULL,						/* replaced by the scripts, if there are any */
	UNIT_SUITES,
	plan_tests, linearize_tests, image_tests, lesson_transfer_tests, lesson_witness_tests,
	lesson_health_tests, lesson_fault_tests, lesson_tests, unordered_tests,
	ladder_a_tests, ladder_b_tests, ladder_c_tests, ladder_d_tests, ladder_e_tests,
	formation_tests, simulate_tests, order_tests
};

/* Ends the run because of a broken invariant or check. */
void
sim_fail(Sim *sim, int invariant, const char *format,...)
{
	va_list		args;

	sim->failure.invariant = invariant;
	sim->failure.at = sim->now;
	va_start(args, format);
	vsnprintf(sim->failure.what, sizeof(sim->failure.what), format, args);
	va_end(args);
	sim_trace(sim, "FAILED: %s", sim->failure.what);
	longjmp(sim->failed, 1);
}

void
sim_end(Sim *sim, const char *why)
{
	sim_trace(sim, "test: ends, %s", why);
	longjmp(sim->failed, SIM_ENDED);
}

/* An assertion of the core has failed. */
void
raft_host_panic(void *host, const char *file, int line, const char *what)
{
	const char *slash = strrchr(file, '/');

	panicked_host = host;
	if (host != NULL)
		sim_trace(current_sim, "n%u  has stopped", ((const Node *) host)->id);
	sim_fail(current_sim, 0, "the core stops: %s:%d: %s", slash ? slash + 1 : file, line, what);
}

/* Sets everything to the state before the first event of a run. */
static void
begin_run(Sim *sim, const char *test, uint64_t seed)
{
	run_memory_reset();
	sim->test = test;
	sim->seed = seed;
	sim->n = 0;
	sim->now = 0;
	sim->trace_hash = 0;
	sim->trace_lines = 0;
	memset(&sim->failure, 0, sizeof(sim->failure));
	plan_reset(sim->plan, test, seed);
	sched_reset(&sim->sched);
	history_reset(sim);
	rng_seed(&sim->rng_test, seed, test);
	rng_seed(&sim->rng_network, seed, "network");
	rng_seed(&sim->rng_disk, seed, "disk");
	rng_seed(&sim->rng_host, seed, "host");
	rng_seed(&sim->rng_clients, seed, "clients");
	rng_seed(&sim->rng_identity, seed, "identity");
	raft_limits = (RaftLimits) {RAFT_MAX_PENDING, RAFT_MAX_HELD, RAFT_MAX_RUNS};
	current_sim = sim;
}

/* Runs a test with a seed.  Returns false if it failed, with the reason in sim->failure. */
bool
sim_run(Sim *sim, const SimTest *test, uint64_t seed)
{
	bool volatile passed = false;
	bool		tracing = sim->tracing;

	begin_run(sim, test->name, seed);
	switch (setjmp(sim->failed))
	{
		case 0:
			if (test->servers > 0)
				cluster_init(sim, test->servers);
			test->run(sim);
			passed = true;
			break;
		case SIM_ENDED:
			passed = true;
			break;
	}
	sim->tracing = tracing;		/* scripts need the lines */
	sim->trace_to = NULL;
	return passed;
}

/* Runs a plan that was drawn, reduced or read from a file. */
bool
sim_run_plan(Sim *sim, const Plan *plan)
{
	bool volatile passed = false;

	begin_run(sim, plan->test, plan->seed);
	plan_copy(sim->plan, plan);
	switch (setjmp(sim->failed))
	{
		case 0:
			plan_run(sim, sim->plan);
			passed = true;
			break;
		case SIM_ENDED:
			passed = true;
			break;
	}
	return passed;
}

static void
print_what(const Sim *sim)
{
	const SimFailure *failure = &sim->failure;

	printf("  seed %llu at %.3f ms: ", (unsigned long long) sim->seed,
		   (double) failure->at / 1000.0);
	if (failure->invariant != 0)
		printf("invariant %d (%s): ", failure->invariant, invariant_name(failure->invariant));
	printf("%s\n", failure->what);
}

/* Reports a failure and how to reproduce it, and reduces it if requested. */
void
sim_report_failure(Sim *sim, const SimTest *test, uint64_t seed, const char *shrink)
{
	print_what(sim);
	printf("    replay: make ladder TEST=%s SEED=%llu TRACE=1%s%s\n", test->name,
		   (unsigned long long) seed, mutant_now() ? " MUTANT=" : "",
		   mutant_now() ? mutant_now() : "");
	if (shrink[0] != '\0')
		shrink_failure(sim, test, seed, shrink);
}

/*
 * Invariant 20: runs the first seed of a test twice.  Both runs must have the same number
 * of lines and the same hash.
 */
bool
sim_same_trace_twice(Sim *sim, const SimTest *test, uint64_t seed)
{
	uint64_t	hash,
				lines;

	sim->tracing = true;
	sim_run(sim, test, seed);
	hash = sim->trace_hash;
	lines = sim->trace_lines;
	sim_run(sim, test, seed);
	sim->tracing = false;
	if (hash == sim->trace_hash && lines == sim->trace_lines)
		return true;
	sim->failure.invariant = 20;
	snprintf(sim->failure.what, sizeof(sim->failure.what), "two runs left two traces");
	return false;
}

/* Runs all seeds of a test, and prints a line for it. */
static bool
run_seeds(Sim *sim, const SimTest *test, const Options *options)
{
	uint64_t	seeds = test->max_seeds != 0 &&
		test->max_seeds < options->seeds ? test->max_seeds : options->seeds;
	uint64_t	failed = 0,
				events = 0;
	RaftTime	time = 0;
	bool		deterministic = sim_same_trace_twice(sim, test, 1);

	if (!deterministic)
		sim_report_failure(sim, test, 1, "");
	for (uint64_t seed = 1; seed <= seeds; seed++)
	{
		bool		run_passed = sim_run(sim, test, seed);

		events += sim->sched.handled;
		time += sim->now;
		if (!run_passed && ++failed <= SHOWN_FAILURES)
			sim_report_failure(sim, test, seed, failed == 1 ? options->shrink : "");
		if (progress_is_due())
			progress_tell("%s: %llu of %llu seeds, %llu failed", test->name,
						  (unsigned long long) seed,
						  (unsigned long long) seeds, (unsigned long long) failed);
	}
	printf("%-7s %-46s %6llu seeds  %6llu passed  %4llu failed  %9.1f s  %10llu events\n",
		   test->group, test->name, (unsigned long long) seeds,
		   (unsigned long long) (seeds - failed), (unsigned long long) failed,
		   (double) time / (double) T, (unsigned long long) events);
	fflush(stdout);
	return failed == 0 && deterministic;
}

/* Starts to record a run as lines and as a picture, if requested. */
static void
begin_watching(Sim *sim, const Options *options)
{
	sim->drawing = options->svg[0] != '\0';
	sim->tracing = options->trace || sim->drawing;
	sim->trace_print = options->trace;
	svg_reset();
}

/* Returns false if the picture cannot be written. */
static bool
end_watching(Sim *sim, const Options *options)
{
	char		title[200];
	bool		written = true;

	if (sim->drawing)
	{
		snprintf(title, sizeof(title), "%s, seed %llu%s%s", sim->test,
				 (unsigned long long) sim->seed,
				 mutant_now() ? ", with the old bug " : "", mutant_now() ? mutant_now() : "");
		written = svg_write(sim, options->svg, title, options->from, options->to);
		if (!written)
			fprintf(stderr, "sim: \"%s\" cannot be written\n", options->svg);
	}
	sim->drawing = false;
	sim->tracing = false;
	sim->trace_print = false;
	return written;
}

static bool
run_one_seed(Sim *sim, const SimTest *test, const Options *options)
{
	bool		passed,
				written;

	begin_watching(sim, options);
	passed = sim_run(sim, test, options->seed);
	written = end_watching(sim, options);
	printf("%-7s %-46s seed %llu %s, %.3f s, %llu events\n", test->group, test->name,
		   (unsigned long long) options->seed, passed ? "passed" : "failed",
		   (double) sim->now / (double) T, (unsigned long long) sim->sched.handled);
	if (!passed)
		sim_report_failure(sim, test, options->seed, options->shrink);
	return passed && written;
}

/* Runs a plan from a file, as written by shrink.c.  Returns an exit status. */
static int
run_plan_file(Sim *sim, const Options *options)
{
	static Plan plan;
	FILE	   *in = fopen(options->plan, "r");
	const char *error;
	bool		passed,
				written;

	if (in == NULL || !plan_read(&plan, in, &error))
	{
		fprintf(stderr, "sim: no plan in \"%s\": %s\n", options->plan, in ? error : "no such file");
		return 2;
	}
	fclose(in);
	begin_watching(sim, options);
	passed = sim_run_plan(sim, &plan);
	written = end_watching(sim, options);
	if (!passed)
		print_what(sim);
	printf("plan    %-46s seed %llu %s, %.3f s, %llu events\n", plan.test,
		   (unsigned long long) plan.seed, passed ? "passed" : "failed",
		   (double) sim->now / (double) T, (unsigned long long) sim->sched.handled);
	run_memory_reset();
	return passed && written ? 0 : 1;
}

static bool
is_unit(const SimTest *suite)
{
	for (size_t s = 0; s < lengthof(unit_suites); s++)
		if (unit_suites[s] == suite)
			return true;
	return false;
}

static bool
selected(const SimTest *test, bool unit, const Options *options)
{
	if (strcmp(options->test, "all") != 0)
		return strcmp(test->name, options->test) == 0;
	if (strcmp(test->group, "patched") == 0)
		return false;			/* it needs an old bug, whose patch names it */
	if (strcmp(options->group, "all") == 0)
		return true;
	if (strcmp(options->group, "unit") == 0)
		return unit;
	if (strcmp(options->group, "sim") == 0)
		return !unit;
	if (strcmp(options->group, "ladder") == 0)
		return strcmp(test->group, "unit") != 0 && strcmp(test->group, "self") != 0;
	return strcmp(test->group, options->group) == 0;
}

int
main(int argc, char **argv)
{
	static Options options;
	Sim		   *sim = &the_sim;
	int			passed = 0,
				failed = 0;

	if (!options_parse(&options, argc, argv))
		return 2;
	progress_every(options.progress);
	suites[0] = scripts_load(options.scripts, options.rewrite);
	if (options.mutant[0] != '\0' && !mutant_set(options.mutant))
	{
		fprintf(stderr, "sim: there is no mutant \"%s\"\n", options.mutant);
		return 2;
	}
	if (options.patch[0] != '\0' && !mutant_read_patch(options.patch))
	{
		fprintf(stderr, "sim: could not read the header of \"%s\"\n", options.patch);
		return 2;
	}
	if (options.mutants)
		return mutants_run(sim, suites, lengthof(suites));
	if (options.plan[0] != '\0')
		return run_plan_file(sim, &options);
	if (options.n_histories > 0)
		return recorded_check(sim, options.histories, options.n_histories, options.trace);
	for (size_t s = 0; s < lengthof(suites); s++)
	{
		for (const SimTest *test = suites[s]; test->name != NULL; test++)
		{
			bool		ok;

			if (!selected(test, is_unit(suites[s]), &options))
				continue;
			if (options.jobs != 0)
				return campaign_run(sim, test, options.first, options.seeds,
									(uint32_t) options.jobs, options.shrink);
			ok = options.seed != 0 ? run_one_seed(sim, test, &options) :
				run_seeds(sim, test, &options);
			passed += ok;
			failed += !ok;
		}
	}
	run_memory_reset();
	printf("%d passed, %d failed\n", passed, failed);
	if (passed + failed == 0 && strcmp(options.test, "all") != 0)
		fprintf(stderr, "sim: no test is called \"%s\"\n", options.test);
	else if (passed + failed == 0)
		fprintf(stderr, "sim: no test is in group \"%s\"\n", options.group);
	return failed == 0 && passed > 0 ? 0 : 1;
}
