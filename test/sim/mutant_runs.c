/*-------------------------------------------------------------------------
 *
 * mutant_runs.c
 *	  Looks for an old bug that was put back.  A test must find it.
 *
 * A bug of the simulator's host is a switch.  A bug of the core is a patch, with which this program
 * was built; its header says what to expect (test/mutants/README.md).
 *
 * The simulation looks for each bug, from its first seed on, without knowing any of them.  If the
 * bug neither breaks safety nor stops the group, a test of the ladder must detect it.  Lessons and
 * scripts that were written for a single bug count only if the bug names their group, but the
 * output shows how many of them detect it.
 *
 *-------------------------------------------------------------------------
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "host_mutants.h"
#include "mutant_runs.h"
#include "progress.h"

#define LADDER_SEEDS	20
#define MAX_ALSO		4

typedef struct Mutant
{
	char		name[64];
	char		what[128];
	char		group[32];		/* of the tests that must find it */
	uint64_t	seeds;			/* within so many seeds */
	HostMutant	number;			/* NONE for a patch */
	uint32_t	n_also;
	char		also[MAX_ALSO][64]; /* tests that need this bug, and must pass with it */
} Mutant;

#define BUG(id, in, n, text) \
	{.name = #id, .what = text, .group = in, .seeds = n, .number = HOST_MUTANT_##id}
#define HOST(id, n, text)	BUG(id, "simulate", n, text)
#define ORDER(id, n, text)	BUG(ORDER_##id, "order", n, text)

static const Mutant mutants[] = {
	HOST(VOTE_APART, 100, "writes the vote later than its term"),
	HOST(LAZY_FSYNC, 100, "reports a write as durable when it has only started"),
	HOST(FLUSH_COVERS_LATER, 1000, "a flush also covers what was written while it ran"),
	HOST(TORN_UNBOOTABLE, 100, "a torn last record prevents the start"),
	HOST(RESURRECT_TAIL, 1000, "recovery continues after the tail"),
	HOST(APPLY_EARLY, 100, "applies entries before they are durable"),
	HOST(APPLIED_APART, 100, "the applied index is not atomic with the data"),
	HOST(APPLIER_UNCLAMPED, 1000, "reports the applier's position before the core knows it"),
	HOST(FSYNC_RETRIED, 100, "retries a failed flush and trusts the result"),
	HOST(WIPED_REJOINS, 6000, "a node returns with its identity after its disk was emptied"),
	HOST(COPY_UNMARKED, 6000, "a cloned disk is not recognized as a clone"),
	HOST(STARTS_UNCHECKED, 6000, "does not check which starts a node remembers"),
	HOST(CORRUPT_CUT, 1000, "drops a damaged record and all after it"),
	HOST(STALLED_BY_DISK, 1000, "the node waits for its flush"),
	HOST(SEND_CACHE_KEPT, 3000, "sends cached entries again after a truncation"),
	HOST(TICK_FIRST, 1000, "handles an expired deadline before waiting messages"),
	HOST(OLDER_INSTALLED, 1000, "installs a snapshot that is older than what is applied"),
	HOST(INSTALL_RACES_APPLY, 1000, "the applier continues after a snapshot was installed"),
	HOST(GAP_AT_START, 1000, "a start ignores an installed snapshot"),
	HOST(COPYING_FOR_EVER, 1000, "takes no other snapshot after one that broke off"),
	HOST(INSTALLED_EARLY, 1000, "reports a snapshot that is not durable to the core"),
	HOST(COMPACTED_UNSYNCED, 1000, "drops entries whose effects a crash takes back"),
	HOST(INSTALLED_APART, 1000, "the index of a snapshot is durable without its tables"),
	HOST(READ_AT_LEADER, 1000, "a presumed leader answers reads without the log"),
	HOST(READ_AT_FOLLOWER, 100, "any node answers reads from what it has applied"),
	HOST(CLOCK_FIRST, 3000, "reads the clock before it takes a request, and then pauses"),
	HOST(CONTEXT_REUSED, 3000, "a new read waits for the answer to an earlier one"),
	HOST(FORWARDED_AGAIN, 1000, "passes a command of unknown outcome to the next leader"),
	HOST(FAILED_EARLY, 100, "reports a timeout as a failure"),
	HOST(RETRY_TWICE, 100, "applies a retried command again"),
	HOST(ANSWERS_CROSSED, 1000, "takes any entry at the expected index for its own"),
	HOST(UNSTEADY_APPLY, 100, "the effect of a command depends on the node"),
	ORDER(CHECKS_LATE, 1000, "SERIALIZABLE is checked when a quorum has agreed already"),
	ORDER(ORPHAN_UNSEEN, 10000, "builds on rows of a transaction that the applier will run"),
	ORDER(PASSED_EARLY, 1000, "lets the next commit proceed before its own is visible"),
	ORDER(UNKNOWN_FAILED, 1000, "reports a cancelled commit as a failure"),
	ORDER(XID_SENT, 1000, "an entry takes its xid along to other servers"),
	ORDER(XID_UNLOGGED, 30000, "a transaction that has written no WAL proposes its entry"),
	ORDER(XID_NOT_RESTORED, 1000, "an entry that returns after a truncation has no xid"),
	ORDER(XID_RECORDED, 1000, "an xid counts before MVCC snapshots contain it"),
	ORDER(NOOP_UNSTORED, 1000, "sessions commit after an entry that raft.applied does not have"),
	ORDER(DROPS_COMMITTED, 1000, "drops entries whose xids are still needed"),
	ORDER(DROPS_VISIBLE, 1000, "drops entries whose commits a crash takes back"),
	ORDER(SEQUENCE_UNSENT, 1000, "a new leader gives out ids for a second time"),
	ORDER(WITHDRAWS_LATE, 30000, "claims to have locks that others can have already"),
	ORDER(FENCE_UNMARKED, 300000, "lifts the write fence without a transaction of its own"),
	ORDER(GROUP_SPLIT, 30000, "applies a commit group one entry after the other"),
	ORDER(GROUP_UNFINISHED, 30000, "releases a commit group before all of it is committed"),
	ORDER(AHEAD_IGNORED, 30000, "applies what a session has committed ahead of others"),
	ORDER(LOCAL_PREPARED_UNFLUSHED, 10000, "a local prepared transaction is visible before its commit is flushed"),
};

_Static_assert(lengthof(mutants) == (size_t) HOST_MUTANT_COUNT - 1, "every mutant is looked for");

HostMutant	host_mutant = HOST_MUTANT_NONE;

static const Mutant *present;	/* NULL = none */

static void
put_back(const Mutant *mutant)
{
	present = mutant;
	host_mutant = mutant->number;
}

bool
mutant_set(const char *name)
{
	for (size_t i = 0; i < lengthof(mutants); i++)
	{
		if (strcmp(mutants[i].name, name) == 0)
		{
			put_back(&mutants[i]);
			return true;
		}
	}
	return false;
}

/* Returns false if this is no line of a patch's header. */
static bool
read_field(Mutant *mutant, const char *line)
{
	return sscanf(line, "Bug: %127[^\n]", mutant->what) == 1 ||
		sscanf(line, "Group: %31s", mutant->group) == 1 ||
		sscanf(line, "Seeds: %" SCNu64, &mutant->seeds) == 1 ||
		(mutant->n_also < MAX_ALSO &&
		 sscanf(line, "Also: %63s", mutant->also[mutant->n_also++]) == 1);
}

bool
mutant_read_patch(const char *path)
{
	static Mutant patch;
	const char *slash = strrchr(path, '/');
	FILE	   *file = fopen(path, "r");
	char		line[256];
	bool		ok;

	if (file == NULL)
		return false;
	ok = sscanf(slash != NULL ? slash + 1 : path, "%63[^.]", patch.name) == 1;
	while (ok && fgets(line, sizeof(line), file) != NULL && line[0] != '\n')
		ok = read_field(&patch, line);
	fclose(file);
	put_back(&patch);
	return ok && patch.what[0] != '\0' && patch.group[0] != '\0' && patch.seeds > 0;
}

const char *
mutant_now(void)
{
	return present == NULL ? NULL : present->name;
}

bool
mutant_is(const char *name)
{
	return present != NULL && strcmp(present->name, name) == 0;
}

/* The first run that detected a bug. */
typedef struct Finding
{
	const SimTest *test;		/* NULL = not detected */
	uint64_t	seed;
	SimFailure	failure;
} Finding;

static bool
is_group(const SimTest *test, const char *groups)
{
	return strstr(groups, test->group) != NULL;
}

/* Runs all tests of some groups with one seed after another until one of them fails. */
static Finding
hunt(Sim *sim, const SimTest *const *suites, size_t n_suites, const char *groups, uint64_t seeds)
{
	for (uint64_t seed = 1; seed <= seeds; seed++)
	{
		if (progress_is_due())
			progress_tell("%s: not in %llu of %llu seeds", mutant_now(),
						  (unsigned long long) (seed - 1), (unsigned long long) seeds);
		for (size_t s = 0; s < n_suites; s++)
			for (const SimTest *test = suites[s]; test->name != NULL; test++)
				if (is_group(test, groups) && (test->max_seeds == 0 || seed <= test->max_seeds) &&
					!sim_run(sim, test, seed))
					return (Finding) {.test = test, .seed = seed, .failure = sim->failure};
	}
	return (Finding) {0};
}

/* Returns the number of lessons and scripts that detect this bug. */
static int
count_lessons(Sim *sim, const SimTest *const *suites, size_t n_suites)
{
	int			n = 0;

	for (size_t s = 0; s < n_suites; s++)
		for (const SimTest *test = suites[s]; test->name != NULL; test++)
			n += is_group(test, "lesson script") && !sim_run(sim, test, 1);
	return n;
}

/* Runs a test that needs the present bug, with all its seeds.  Returns true if it passes. */
static bool
passes(Sim *sim, const SimTest *const *suites, size_t n_suites, const char *name)
{
	const char *wrong = "the group \"patched\" has no such test";

	for (size_t s = 0; s < n_suites; s++)
		for (const SimTest *test = suites[s]; test->name != NULL; test++)
		{
			uint64_t	seed = 1;

			if (strcmp(test->name, name) != 0 || !is_group(test, "patched"))
				continue;
			while (sim_run(sim, test, seed))
				if (seed++ >= test->max_seeds)
					return true;
			wrong = sim->failure.what;
		}
	printf("%s fails with %s: %s\n", name, mutant_now(), wrong);
	return false;
}

/* Looks for the present bug, and prints a row of the table.  Returns true if all is as expected. */
static bool
look_for(Sim *sim, const SimTest *const *suites, size_t n_suites)
{
	Finding		finding = hunt(sim, suites, n_suites, present->group, present->seeds);
	int			lessons;
	bool		ok;

	if (finding.test == NULL)
		finding = hunt(sim, suites, n_suites, "A B C D E", LADDER_SEEDS);
	lessons = count_lessons(sim, suites, n_suites);
	ok = finding.test != NULL;

	printf("| %s | %s | ", present->name, present->what);
	if (ok)
		printf("%s %" PRIu64 " | %s | ", finding.test->name, finding.seed,
			   finding.failure.invariant ? invariant_name(finding.failure.invariant) :
			   finding.failure.what);
	else
		printf("not found in %" PRIu64 " seeds | | ", present->seeds);
	printf("%" PRIu64 " | %d |\n", present->seeds, lessons);
	for (uint32_t i = 0; i < present->n_also; i++)
		ok &= passes(sim, suites, n_suites, present->also[i]);
	fflush(stdout);
	return ok;
}

int
mutants_run(Sim *sim, const SimTest *const *suites, size_t n_suites)
{
	const Mutant *list = present != NULL ? present : mutants;
	size_t		n = present != NULL ? 1 : lengthof(mutants);
	size_t		passed = 0;

	printf("| mutant | bug | first found by, seed | what broke | within seeds | lessons |\n"
		   "|---|---|---|---|---|---|\n");
	for (size_t i = 0; i < n; i++)
	{
		put_back(&list[i]);
		passed += look_for(sim, suites, n_suites);
	}
	run_memory_reset();
	printf("%zu passed, %zu failed\n", passed, n - passed);
	return passed == n ? 0 : 1;
}
