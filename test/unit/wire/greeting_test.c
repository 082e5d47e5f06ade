/*-------------------------------------------------------------------------
 *
 * greeting_test.c
 *	  What nodes send at the start of a stream: round trips, messages of other
 *	  versions, and invalid ones.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "raft/wire/greeting.h"
#include "../../sim/sim.h"

static RaftBytes
random_text(Rng *rng, uint32_t size)
{
	uint8_t    *data = run_alloc(size);

	for (uint32_t i = 0; i < size; i++)
		data[i] = (uint8_t) rng_next(rng);
	return (RaftBytes) {.data = data, .size = size};
}

/* No number is 0, so that a forgotten one is noticed. */
static RaftIntroduction
random_introduction(Rng *rng)
{
	return (RaftIntroduction) {
		.id = (RaftNodeId) rng_between(rng, 1, UINT32_MAX), .log_id = rng_next(rng) | 1,
		.recipient_log = rng_next(rng) | 1, .boot = rng_next(rng) | 1,
		.incarnation = rng_next(rng) | 1, .last = rng_next(rng) | 1, .term = rng_next(rng) | 1,
		.has_quorum = true, .committed = {rng_next(rng) | 1, rng_next(rng) | 1, rng_next(rng) | 1},
		.architecture = rng_next(rng) | 1,
		.environment = random_text(rng, (uint32_t) rng_below(rng, 40)),
		.place = random_text(rng, (uint32_t) rng_below(rng, 3) * 20),
		.former = random_text(rng, (uint32_t) rng_below(rng, 4) * 8)
	};
}

/* Encodes an introduction, in an allocation of its size. */
static uint8_t *
encode(const RaftIntroduction *introduction, size_t *size)
{
	uint8_t		buffer[1024];

	*size = raft_introduction_encode(buffer, sizeof(buffer), introduction);
	return run_copy(buffer, *size);
}

static bool
same_text(const RaftBytes *a, const RaftBytes *b)
{
	return a->size == b->size && (a->size == 0 || memcmp(a->data, b->data, a->size) == 0);
}

static bool
same(const RaftIntroduction *a, const RaftIntroduction *b)
{
	return a->id == b->id && a->log_id == b->log_id && a->recipient_log == b->recipient_log &&
		a->boot == b->boot && a->incarnation == b->incarnation && a->last == b->last &&
		a->term == b->term && a->has_quorum == b->has_quorum && a->architecture == b->architecture &&
		memcmp(&a->committed, &b->committed, sizeof(a->committed)) == 0 &&
		same_text(&a->environment, &b->environment) && same_text(&a->place, &b->place) &&
		same_text(&a->former, &b->former);
}

static void
greeting_round_trip(Sim *sim)
{
	RaftIntroduction sent = random_introduction(&sim->rng_test);
	RaftIntroduction received;
	size_t		size;
	uint8_t    *bytes = encode(&sent, &size);

	sim_check(sim, raft_introduction_decode(bytes, size, &received) == RAFT_DECODE_OK &&
			  same(&sent, &received), "an introduction has changed");
	sim_check(sim, raft_introduction_encode(bytes, size - 1, &sent) == 0,
			  "an introduction is written to a buffer that is too small");
}

/*
 * A text that is missing altogether is empty, as an older writer means it.  No other cut is
 * accepted.
 */
static void
greeting_cut(Sim *sim)
{
	RaftIntroduction sent = random_introduction(&sim->rng_test);
	RaftIntroduction received;
	size_t		size;
	uint8_t    *bytes = encode(&sent, &size);
	size_t		whole[] = {
		size - 4 - sent.former.size,
		size - 8 - sent.former.size - sent.place.size,
		size - 12 - sent.former.size - sent.place.size - sent.environment.size
	};

	for (size_t cut = 0; cut < size; cut++)
	{
		bool		is_whole = cut == whole[0] || cut == whole[1] || cut == whole[2];
		RaftDecodeResult result = raft_introduction_decode(run_copy(bytes, cut), cut, &received);

		sim_check(sim, result == (is_whole ? RAFT_DECODE_OK : RAFT_DECODE_SHORT),
				  "an introduction of %zu bytes, cut after %zu, is %s", size, cut,
				  raft_decode_message(result));
	}
}

/* Later versions may add numbers, which this one skips. */
static void
greeting_newer(Sim *sim)
{
	RaftIntroduction sent = random_introduction(&sim->rng_test);
	RaftIntroduction received;
	size_t		size;
	uint8_t    *bytes = encode(&sent, &size);
	uint8_t    *longer = run_alloc(size + 8);
	uint8_t		numbers = bytes[0];

	memcpy(longer, bytes, numbers);
	longer[0] = (uint8_t) (numbers + 8);
	memcpy(longer + numbers + 8, bytes + numbers, size - numbers);
	sim_check(sim, raft_introduction_decode(longer, size + 8, &received) == RAFT_DECODE_OK &&
			  same(&sent, &received), "another number changes an introduction");
	longer[0] = 3;
	sim_check(sim, raft_introduction_decode(longer, size + 8, &received) == RAFT_DECODE_SHORT,
			  "the numbers are shorter than their length");
}

static void
expect_malformed(Sim *sim, RaftIntroduction introduction, const char *what)
{
	size_t		size;
	uint8_t    *bytes = encode(&introduction, &size);

	sim_check(sim, raft_introduction_decode(bytes, size, &introduction) == RAFT_DECODE_MALFORMED,
			  "%s", what);
}

static void
greeting_domain(Sim *sim)
{
	RaftIntroduction good = random_introduction(&sim->rng_test);
	RaftIntroduction bad = good;

	bad.id = 0;
	expect_malformed(sim, bad, "a sender without an id is accepted");
	bad = good;
	bad.log_id = 0;
	expect_malformed(sim, bad, "a sender without a log is accepted");
	bad = good;
	bad.boot = 0;
	expect_malformed(sim, bad, "a sender that has never started is accepted");
	bad = good;
	bad.incarnation = 0;
	expect_malformed(sim, bad, "a start without a number is accepted");
	bad = good;
	bad.former = random_text(&sim->rng_test, 12);
	expect_malformed(sim, bad, "half an earlier start is accepted");
}

static void
greeting_history(Sim *sim)
{
	static const uint8_t starts[] = {1, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0};
	RaftIntroduction introduction = {.former = {.data = starts,.size = sizeof(starts)}};

	sim_check(sim, raft_introduction_remembers(&introduction, 256),
			  "an earlier start is not found");
	sim_check(sim, !raft_introduction_remembers(&introduction, 2), "an unknown start is found");
}

static void
greeting_hello(Sim *sim)
{
	uint8_t		bytes[RAFT_HELLO_BYTES];

	raft_hello_encode(bytes, 0x1234);
	sim_check(sim, raft_hello_decode(bytes, sizeof(bytes)) == 0x1234, "a hello has changed");
	sim_check(sim, raft_hello_decode(bytes, 1) == 0, "half a hello is accepted");
}

const SimTest greeting_tests[] = {
	{"greeting_round_trip", "unit", 0, 50, greeting_round_trip},
	{"greeting_cut", "unit", 0, 20, greeting_cut},
	{"greeting_newer", "unit", 0, 20, greeting_newer},
	{"greeting_domain", "unit", 0, 1, greeting_domain},
	{"greeting_history", "unit", 0, 1, greeting_history},
	{"greeting_hello", "unit", 0, 1, greeting_hello},
	{0}
};
