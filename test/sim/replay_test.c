/*-------------------------------------------------------------------------
 *
 * replay_test.c
 *	  Replays of runs recorded in the simulator.
 *
 * A replay must pass whatever happened in the run, fail if anything in the recording was changed,
 * and detect an old bug in the recorded core.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "campaign.h"
#include "plan.h"
#include "replay.h"

static RaftEventRecord decoded;
static Recordings recordings;
static Replay replay_of[2];		/* the current one and the previous one */
static Plan inner_plan;
static Sim	inner = {.plan = &inner_plan};	/* the recorded run, then its replay */

/* Records a run of another test, until it ends or fails. */
static void
record_run(Sim *sim, const SimTest *test, uint64_t seed)
{
	recordings.n = 0;
	inner.recordings = &recordings;
	sim_run(&inner, test, seed);
	inner.recordings = NULL;
	recordings_close(&recordings);
	current_sim = sim;
}

/* Replays a recording.  If it fails, inner.failure contains the reason. */
static bool
replay_one(Sim *sim, Replay *replay, const Replay *past, const uint8_t *bytes, size_t size)
{
	bool		passed;

	replay_free(replay);
	passed = replay_run(replay, past, &inner, bytes, size);
	current_sim = sim;
	return passed;
}

/* Replays all recordings, those of a node in order.  Returns true if all pass. */
static bool
replay_all(Sim *sim)
{
	bool		passed = true;

	replay_group_reset(&inner, true);
	for (RaftNodeId id = 1; passed && id <= inner.n; id++)
	{
		const Replay *past = NULL;
		uint32_t	losses = 0;

		for (size_t i = 0; passed && i < recordings.n; i++)
		{
			const Recording *recording = &recordings.item[i];
			Replay	   *replay = &replay_of[i % 2];
			RaftEventLogHeader header;

			raft_eventlog_header_decode(recording->bytes, recording->size, &header);
			if (header.self != id)
				continue;
			if (replay == past)
				replay = &replay_of[1 - i % 2];
			if (recording->losses != losses)
				past = NULL;	/* it returned with another disk */
			losses = recording->losses;
			passed = replay_one(sim, replay, past, recording->bytes, recording->size);
			past = replay;
		}
	}
	return passed;
}

/* Finds the positions of the records in a recording.  Returns their number. */
static size_t
find_records(Sim *sim, const Recording *recording, size_t *begin)
{
	size_t		at = RAFT_EVENTLOG_HEADER;
	size_t		n = 0;

	while (at < recording->size)
	{
		uint32_t	length;

		sim_check(sim, raft_eventlog_decode(recording->bytes + at, recording->size - at, &decoded,
											&length) == RAFT_DECODE_OK, "a record is refused");
		begin[n++] = at;
		at += length;
	}
	begin[n] = at;
	return n;
}

/* Checks that any change of a recording is detected. */
static void
tamper(Sim *sim, const Recording *recording)
{
	Rng		   *rng = &sim->rng_test;
	size_t	   *begin = run_alloc((recording->size / RAFT_EVENTLOG_RECORD + 2) * sizeof(size_t));
	size_t		n = find_records(sim, recording, begin);
	size_t		victim = (size_t) rng_below(rng, n - 1);	/* not the last one: without it, this is a
															 * shorter run */
	size_t		gone = begin[victim + 1] - begin[victim];
	size_t		cut = (size_t) rng_between(rng, begin[1], recording->size);
	uint8_t    *bytes = run_copy(recording->bytes, recording->size);

	memmove(bytes + begin[victim], bytes + begin[victim + 1], recording->size - begin[victim + 1]);
	replay_group_reset(&inner, false);
	sim_check(sim, !replay_one(sim, &replay_of[0], NULL, bytes, recording->size - gone),
			  "event %zu of %zu is missing, and the replay passes", victim, n);

	bytes = run_copy(recording->bytes, recording->size);
	bytes[rng_below(rng, recording->size)] ^= (uint8_t) rng_between(rng, 1, 255);
	replay_group_reset(&inner, false);
	sim_check(sim, !replay_one(sim, &replay_of[0], NULL, bytes, recording->size),
			  "a byte was changed, and the replay passes");

	replay_group_reset(&inner, false);
	sim_check(sim, replay_one(sim, &replay_of[0], NULL, run_copy(recording->bytes, cut), cut),
			  "the replay of a beginning fails: %s", inner.failure.what);
}

/* Returns a random test that has servers. */
static const SimTest *
random_test(Rng *rng)
{
	const SimTest *const suites[] = {ladder_a_tests, ladder_b_tests, ladder_c_tests, ladder_d_tests,
									 simulate_tests};
	const SimTest *suite = suites[rng_below(rng, lengthof(suites))];
	size_t		n = 0;

	while (suite[n].name != NULL)
		n++;
	return &suite[rng_below(rng, n)];
}

static void
replay_of_runs(Sim *sim)
{
	Rng		   *rng = &sim->rng_test;
	const SimTest *test = random_test(rng);

	record_run(sim, test, sim->seed);	/* if it fails, that is not this test's failure */
	sim_check(sim, replay_all(sim), "the replay of %s, seed %llu, fails: %s", test->name,
			  (unsigned long long) sim->seed, inner.failure.what);
	tamper(sim, &recordings.item[rng_below(rng, recordings.n)]);
	replay_free(&replay_of[0]);
	replay_free(&replay_of[1]);
	recordings_free(&recordings);
}

/*
 * Detects an old bug of the core that is visible on a single node.  The replay has the
 * same bug, so the digests agree, and only the invariants can detect it.
 */
static void
replay_finds(Sim *sim)
{
	bool		found = false;
	uint64_t	seed;

	for (seed = 1; !found && seed <= 50; seed++)
	{
		record_run(sim, &simulate_tests[0], seed);
		found = !replay_all(sim);
	}
	sim_trace(sim, "seed %llu, invariant %d: %s", (unsigned long long) seed - 1,
			  inner.failure.invariant, inner.failure.what);
	sim_check(sim, found, "no replay finds a bug");
	replay_free(&replay_of[0]);
	replay_free(&replay_of[1]);
	recordings_free(&recordings);
}

const SimTest replay_tests[] = {
	{"replay_of_runs", "self", 0, 0, replay_of_runs},
	{"replay_finds", "patched", 0, 1, replay_finds},
	{0}
};
