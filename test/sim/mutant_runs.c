/*-------------------------------------------------------------------------
 *
 * mutant_runs.c
 *	  Puts each old bug back, one at a time.  A test must find it.
 *
 * The simulation looks for each bug, from its first seed on, without knowing any of them.  If it cannot
 * detect a bug, because the bug neither breaks safety nor stops the group, a test of the ladder must do
 * so.  Lessons and scripts that were written for a single bug do not count, but the output shows how many
 * of them detect it.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "host_mutants.h"
#include "mutant_runs.h"
#include "progress.h"

#ifdef RAFT_MUTANTS

#define LADDER_SEEDS	20

RaftMutant	raft_mutant = MUTANT_NONE;

/* A bug, with its class in the list of bugs, and the number of seeds within which it must be found. */
typedef struct Mutant
{
	int			number;
	const char *name;
	const char *class;
	const char *what;
	uint64_t	seeds;
	const char *group;			/* of the random tests that must find it */
} Mutant;

#define CORE(name, class, seeds, what)	{MUTANT_##name, #name, class, what, seeds, "simulate"}
#define LESSON(name, class, seeds, what)	{MUTANT_##name, #name, class, what, seeds, "lesson"}
#define HOST(name, class, seeds, what)	{(int) HOST_MUTANT_##name, #name, class, what, seeds, "simulate"}
#define TURN(name, seeds, what)			{MUTANT_TURN_##name, "TURN_" #name, "95", what, seeds, "order"}
#define SESSION(name, seeds, what)		{(int) HOST_MUTANT_TURN_##name, "TURN_" #name, "95", what, seeds, "order"}

static const Mutant mutants[] = {
	CORE(VOTE_BEFORE_DURABLE, "1", 100, "vote sent before it is durable"),
	HOST(VOTE_APART, "2", 100, "writes the vote later than its term"),
	CORE(VOTE_CLEARED, "3", 100, "stepping down within a term clears the vote"),
	CORE(VOTE_TWICE, "3", 300, "a second vote in the same term"),
	CORE(VOTE_FORGOTTEN, "4", 100, "the vote is forgotten at a restart"),
	CORE(GRANT_TWICE, "5", 2000, "two grants of the same voter count"),
	CORE(LATE_VOTE, "6", 2000, "a late vote reply counts in a newer campaign"),
	CORE(VOTE_ANY_LOG, "7", 100, "votes without comparing the logs (§5.4.1)"),
	CORE(VOTE_LONGER_LOG, "7", 1000, "the longer log wins, whatever its last term"),
	CORE(REQUEST_BEFORE_DURABLE, "9, 10", 100, "sends vote requests before its own vote is durable"),
	CORE(TIMER_ON_REFUSAL, "13", 1000, "a refused request restarts the timer"),
	CORE(NO_PREVOTE, "16", 1000, "campaigns without a pre-vote"),
	CORE(NO_CHECK_QUORUM, "17", 1000, "a leader without a quorum remains leader"),
	CORE(CONTACT_BY_ANYTHING, "17", 3000, "check quorum counts messages that are not answers"),
	CORE(SILENT_TO_OLD_TERM, "19", 10000, "does not answer messages of an old term"),
	CORE(NOT_STICKY, "21", 1000, "votes for others although it hears from the leader"),
	CORE(TRUNCATE_ALWAYS, "24", 100, "an append truncates even where the logs agree"),
	CORE(TRUNCATE_NEVER, "24", 100, "conflicting entries are not truncated"),
	CORE(COMMIT_UNVERIFIED, "25", 300, "a follower commits more than the leader has confirmed"),
	CORE(HEARTBEAT_UNCHECKED, "26", 1000, "a heartbeat does not check the previous entry"),
	CORE(ACK_LAST_INDEX, "27", 100, "acknowledges its own last index"),
	CORE(ACK_BEFORE_DURABLE, "28", 100, "acknowledges before the write is durable"),
	CORE(ACK_NAMES_TERM, "28", 100, "an acknowledgement does not name the write on which it depends"),
	CORE(COMMIT_OLD_TERM, "29", 100, "commits an entry of an older term by counting (figure 8)"),
	CORE(SELF_COUNT_EARLY, "30", 100, "the leader counts its own entries before they are durable"),
	CORE(QUORUM_SHORT, "31", 100, "a quorum lacks one vote if the number of voters is even"),
	CORE(MATCH_FROM_NEXT, "33", 100, "entries that were sent count as received"),
	CORE(REJECTION_ACCEPTED, "35", 100, "treats a rejection as success"),
	CORE(BACKUP_BY_ONE, "36", 100, "backs up by one entry per message"),
	CORE(WINDOW_STAYS_FULL, "37", 1000, "answers do not free the window"),
	CORE(PROBE_STUCK, "38", 1000, "the answer to a heartbeat does not end probing"),
	CORE(VERIFIED_KEPT, "41", 300, "keeps the verified index when the term changes"),
	CORE(DURABLE_KEPT, "42", 1000, "truncation does not take back the durable index (append ABA)"),
	CORE(ACK_IN_OTHER_ROLE, "44", 1000, "acknowledges a write that it started in another role"),
	CORE(FORMED_BY_MAJORITY, "83", 1000, "a majority decides before all logs are known"),
	CORE(OUTGOING_IGNORED, "84", 1000, "ignores the outgoing half of a joint quorum"),
	CORE(ROOM_IGNORED, "80", 1000, "sends entries to a peer that has no room for them"),
	CORE(TRANSFER_EARLY, "22", 1000, "a leader hands over to a peer that lacks entries"),
	CORE(TRANSFER_FOR_EVER, "22", 1000, "a leader waits forever for its successor"),
	CORE(READ_UNCONFIRMED, "71", 1000, "a leader answers a read without asking whether it was deposed"),
	CORE(READ_BEFORE_COMMIT, "72", 1000, "a read index before a commit in the leader's own term"),
	CORE(READ_OLD_ANSWER, "73", 1000, "an answer to an append that was sent before the read confirms it"),
	CORE(LEASE_FROM_ANSWER, "74", 3000, "a lease starts when the answer arrives, and leaves nothing for the clocks"),
	CORE(LEASE_KEPT, "74", 1000, "a leader keeps its lease when it asks another node to campaign"),
	CORE(LEASE_FORGOTTEN, "74", 1000, "a follower forgets its promise at a restart"),
	CORE(REFUSAL_FORGOTTEN, "76", 3000, "places a copy of a forwarded proposal that it has refused"),
	CORE(FORWARD_TWICE, "77", 1000, "places a forwarded proposal again when it is repeated"),
	CORE(FORWARD_ANY_TERM, "77", 3000, "takes proposals that were forwarded in an older term"),
	CORE(ANYBODY_CAMPAIGNS, "11", 3000, "a learner or a removed node campaigns"),
	CORE(NEW_VOTER_MUTE, "12", 3000, "a new voter refuses to vote until it knows that it is one"),
	CORE(CONFIG_BEFORE_COMMIT, "64", 1000, "takes a configuration before a commit in its own term"),
	CORE(CONFIG_KEPT, "65", 1000, "keeps a configuration whose entry was truncated"),
	CORE(CONFIG_WHEN_COMMITTED, "65", 1000, "a configuration becomes active only when it is committed"),
	CORE(JOINT_UNION, "66", 1000, "a joint quorum is a majority of both halves together"),
	CORE(JOINT_FORGOTTEN, "66", 1000, "forgets at a restart that a configuration is joint"),
	CORE(REMOVED_LEADS, "67", 1000, "a removed leader remains leader"),
	CORE(REMOVED_GIVES_UP, "68", 10000, "a removed node stops campaigning too early"),
	CORE(CONFIG_ON_CONFIG, "69", 1000, "takes a configuration before the previous one is committed"),
	CORE(ID_REUSED, "70", 3000, "assigns a removed member's id to another log"),
	CORE(SESSION_KEPT, "82", 3000, "assigns a removed member's id to another log, and the leader keeps what it knew of the old one"),
	CORE(COMPACTED_ONE_MORE, "45", 10000, "treats one entry too many as dropped"),
	CORE(OLDER_OP_VOUCHES, "46", 1000, "an earlier write makes a later one count as durable"),
	CORE(WITNESS_SILENT, "94", 1000, "a witness never campaigns, even if the others lack entries"),
	CORE(WITNESS_LEADS, "94", 1000, "a witness remains leader"),
	CORE(WITNESS_PROPOSES, "94", 1000, "a witness takes proposals"),
	CORE(WITNESS_FORGETS, "94", 1000, "a witness drops entries as soon as they are committed"),
	CORE(UNHEALTHY_LEADS, "96", 100, "a leader that cannot apply leads on"),
	CORE(STUCK_FOR_EVER, "96", 100, "a stuck node never asks for a snapshot"),
	LESSON(UNHEALTHY_CAMPAIGNS, "96", 20, "a node that cannot apply campaigns before a healthy one"),
	LESSON(QUORUM_ROOM_IGNORED, "96", 20, "a leader takes entries that no quorum has room for"),
	HOST(LAZY_FSYNC, "46", 100, "reports a write as durable when it has only started"),
	HOST(FLUSH_COVERS_LATER, "46", 1000, "a flush also covers what was written while it ran"),
	HOST(TORN_UNBOOTABLE, "47", 100, "a torn last record prevents the start"),
	HOST(RESURRECT_TAIL, "48", 1000, "recovery continues after the tail"),
	HOST(APPLY_EARLY, "49", 100, "applies entries before they are durable"),
	HOST(APPLIED_APART, "50", 100, "the applied index is not atomic with the data"),
	HOST(APPLIER_UNCLAMPED, "50", 1000, "passes on the applier's position even if the core does not know it yet"),
	HOST(FSYNC_RETRIED, "51", 100, "retries a failed flush and trusts the result"),
	HOST(WIPED_REJOINS, "52", 6000, "a node returns with its identity after its disk was emptied"),
	HOST(COPY_UNMARKED, "52", 6000, "a copied disk is not recognized as a copy"),
	HOST(STARTS_UNCHECKED, "52", 6000, "does not check which starts a node remembers"),
	HOST(CORRUPT_CUT, "53", 1000, "drops a damaged record and all after it"),
	CORE(STUCK_DISK_LEADS, "54", 100, "a leader with a stuck disk remains leader"),
	HOST(STALLED_BY_DISK, "54", 1000, "the node waits for its flush"),
	HOST(SEND_CACHE_KEPT, "55", 3000, "sends cached entries again after a truncation"),
	HOST(TICK_FIRST, "56", 1000, "handles an expired deadline before waiting messages"),
	HOST(OLDER_INSTALLED, "55", 1000, "installs a snapshot that is older than what is applied"),
	CORE(SNAPSHOT_TRUNCATES, "56", 5000, "a snapshot removes valid entries after it"),
	CORE(SNAPSHOT_SUFFIX_KEPT, "57", 1000, "keeps entries after a snapshot with which they conflict"),
	CORE(SNAPSHOT_TERM_IGNORED, "57", 10000, "follows an older leader after a snapshot of a newer term"),
	HOST(INSTALL_RACES_APPLY, "58", 1000, "the applier continues after a snapshot was installed"),
	HOST(GAP_AT_START, "59, 93", 1000, "a start ignores an installed snapshot"),
	CORE(SNAPSHOT_CONFIG_KEPT, "60", 1000, "a snapshot keeps an uncommitted configuration"),
	HOST(COPYING_FOR_EVER, "61", 1000, "makes no other copy after one that broke off"),
	HOST(INSTALLED_EARLY, "62", 1000, "reports a snapshot that is not durable to the core"),
	HOST(COMPACTED_UNSYNCED, "63", 1000, "drops entries whose effects a crash takes back"),
	HOST(INSTALLED_APART, "91", 1000, "the index of a snapshot is durable without its tables"),
	CORE(PREVIOUS_BELOW_FIRST, "39", 1000, "a previous entry that was dropped counts as a conflict"),
	HOST(READ_AT_LEADER, "71", 1000, "a node that believes that it leads answers reads without the log"),
	HOST(READ_AT_FOLLOWER, "75", 100, "any node answers reads from what it has applied"),
	HOST(CLOCK_FIRST, "74", 3000, "looks at the clock before it takes a request, and then pauses"),
	HOST(CONTEXT_REUSED, "81", 3000, "a new read waits for the answer to an earlier one"),
	HOST(FORWARDED_ANEW, "77", 1000, "passes a command to the next leader before its outcome is known"),
	HOST(FAILED_EARLY, "76", 100, "reports a timeout as a failure"),
	HOST(RETRY_TWICE, "77", 100, "applies a retried command again"),
	HOST(ANSWERS_CROSSED, "78", 1000, "takes any entry at the expected index for its own"),
	HOST(UNSTEADY_APPLY, "79", 100, "the effect of a command depends on the node"),
	TURN(ANY_TERM, 10000, "places a transaction in a later term than it was checked in"),
	TURN(COVERED_AGREED, 10000, "takes an entry that a snapshot covers for its own"),
	TURN(TERM_IGNORED, 10000, "takes any entry at the expected index for its own"),
	TURN(TAKEN_BY_BOTH, 1000, "the applier executes what a session is about to commit"),
	TURN(ORPHAN_PASSES, 10000, "the gate stays open although a promise was broken"),
	TURN(FENCE_EARLY, 1000, "the gate opens before a new leader's tables are complete"),
	TURN(OLD_WRITES, 30000, "lets transactions through that began to write before the gate was closed"),
	TURN(OLD_SNAPSHOT, 30000, "the same for the snapshots of SERIALIZABLE ones"),
	TURN(ALL_EXCUSED, 30000, "the same if they have done nothing since, although others had led, or orphans had no locks"),
	SESSION(CHECKS_LATE, 1000, "SERIALIZABLE is checked when a quorum has agreed already"),
	SESSION(ORPHAN_UNSEEN, 10000, "builds on rows of a transaction that others will execute"),
	SESSION(PASSED_EARLY, 1000, "passes the turn on before its own changes are visible"),
	SESSION(UNKNOWN_FAILED, 1000, "reports a cancelled commit as a failure"),
	SESSION(UNMARKED, 1000, "a session does not store how far the tables are now"),
	SESSION(DROPS_VISIBLE, 1000, "drops entries whose commits a crash takes back"),
	SESSION(SEQUENCE_UNSENT, 1000, "a new leader gives out ids for a second time"),
	SESSION(WITHDRAWS_LATE, 30000, "says that it still has its locks when others can have them"),
	SESSION(FENCE_UNMARKED, 30000, "opens the gate without a transaction of its own"),
};

_Static_assert(lengthof(mutants) == (size_t) HOST_MUTANT_COUNT - 1, "every mutant is looked for");

static const Mutant *
present(void)
{
	for (size_t i = 0; i < lengthof(mutants); i++)
		if (mutants[i].number == (int) raft_mutant)
			return &mutants[i];
	return NULL;
}

bool
mutant_set(const char *name)
{
	for (size_t i = 0; i < lengthof(mutants); i++)
	{
		if (strcmp(mutants[i].name, name) == 0)
		{
			raft_mutant = (RaftMutant) mutants[i].number;
			return true;
		}
	}
	return false;
}

const char *
mutant_now(void)
{
	const Mutant *mutant = present();

	return mutant == NULL ? NULL : mutant->name;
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
			progress_tell("%s: not in %llu of %llu seeds", mutant_now(), (unsigned long long) (seed - 1),
						  (unsigned long long) seeds);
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

/* Prints a row of the table. */
static void
print_row(const Mutant *mutant, const Finding *finding, int lessons)
{
	printf("| %s | %s | %s | ", mutant->class, mutant->name, mutant->what);
	if (finding->test == NULL)
		printf("not found in %llu seeds | | ", (unsigned long long) mutant->seeds);
	else
		printf("%s %llu | %s | ", finding->test->name, (unsigned long long) finding->seed,
			   finding->failure.invariant ? invariant_name(finding->failure.invariant) :
			   finding->failure.what);
	printf("%llu | %d |\n", (unsigned long long) mutant->seeds, lessons);
	fflush(stdout);
}

int
mutants_run(Sim *sim, const SimTest *const *suites, size_t n_suites)
{
	int			only = (int) raft_mutant;	/* MUTANT_NONE = all */
	int			passed = 0,
				failed = 0;

	printf("| class | mutant | bug | first found by, seed | what broke | within seeds | lessons |\n"
		   "|---|---|---|---|---|---|---|\n");
	for (size_t i = 0; i < lengthof(mutants); i++)
	{
		Finding		finding;

		if (only != MUTANT_NONE && mutants[i].number != only)
			continue;
		raft_mutant = (RaftMutant) mutants[i].number;
		finding = hunt(sim, suites, n_suites, mutants[i].group, mutants[i].seeds);
		if (finding.test == NULL)
			finding = hunt(sim, suites, n_suites, "A B C D E", LADDER_SEEDS);
		print_row(&mutants[i], &finding, count_lessons(sim, suites, n_suites));
		passed += finding.test != NULL;
		failed += finding.test == NULL;
	}
	raft_mutant = MUTANT_NONE;
	run_memory_reset();
	printf("%d passed, %d failed\n", passed, failed);
	return failed == 0 ? 0 : 1;
}

#else							/* !RAFT_MUTANTS */

bool
mutant_set(const char *name)
{
	(void) name;
	return false;
}

const char *
mutant_now(void)
{
	return NULL;
}

int
mutants_run(Sim *sim, const SimTest *const *suites, size_t n_suites)
{
	(void) sim;
	(void) suites;
	(void) n_suites;
	fputs("sim: this build has no mutants\n", stderr);
	return 2;
}

#endif							/* RAFT_MUTANTS */
