/*-------------------------------------------------------------------------
 *
 * core_test.c
 *	  Rare cases in the core: what never happens in a healthy group, and what the parts
 *	  of the core promise each other.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "raft/core/internal.h"
#include "raft/wire/frame.h"
#include "solo.h"

/* Checks that a statement stops the core with an assertion that contains these words. */
#define expect_stop(sim, statement, words) \
	do { \
		jmp_buf		outer; \
		bool volatile stopped = true; \
		\
		memcpy(&outer, &(sim)->failed, sizeof(outer)); \
		if (setjmp((sim)->failed) == 0) \
		{ \
			statement; \
			stopped = false; \
		} \
		memcpy(&(sim)->failed, &outer, sizeof(outer)); \
		sim_check((sim), stopped && strstr((sim)->failure.what, words) != NULL, \
				  "the core does not stop with \"%s\"", words); \
		memset(&(sim)->failure, 0, sizeof((sim)->failure)); \
	} while (0)

/* ---------------------------------------------------------------- parts */

static void
core_names(Sim *sim)
{
	const char *seen[RAFT_LEADER + 1 + RAFT_MSG_TYPE_MAX + RAFT_ENTRY_KIND_MAX +
					 RAFT_DECODE_MALFORMED + 1];
	size_t		n = 0;

	for (int role = RAFT_FOLLOWER; role <= RAFT_LEADER; role++)
		seen[n++] = raft_role_name((RaftRole) role);
	for (int type = 1; type <= RAFT_MSG_TYPE_MAX; type++)
		seen[n++] = raft_message_name((RaftMessageType) type);
	for (uint8_t kind = 1; kind <= RAFT_ENTRY_KIND_MAX; kind++)
		seen[n++] = raft_entry_kind_name(kind);
	for (int result = RAFT_DECODE_OK; result <= RAFT_DECODE_MALFORMED; result++)
		seen[n++] = raft_decode_message((RaftDecodeResult) result);
	for (size_t i = 0; i < n; i++)
		for (size_t j = 0; j < i; j++)
			sim_check(sim, strcmp(seen[i], seen[j]) != 0 && seen[i][0] != '?',
					  "two names are \"%s\"", seen[i]);
	sim_check(sim, raft_role_name((RaftRole) 99)[0] == '?' &&
			  raft_message_name((RaftMessageType) 99)[0] == '?' &&
			  raft_entry_kind_name(99) == NULL && raft_entry_kind_name(0) == NULL &&
			  raft_decode_message((RaftDecodeResult) 99)[0] == '?', "a name for nothing");
}

/* A core that cannot start stops at once, and the host is told which core it was. */
static void
core_boundary(Sim *sim)
{
	RaftConfig	config = {.index = 1,.identified = true,.n_members = 1,
	.members = {IS(1, RAFT_MEMBER_VOTER)}};
	RaftRun		run = {.first = 1,.term = 1};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 1,.commit = 1,.applied = 1,.runs = &run,.n_runs = 1,
		.configs = &config,.n_configs = 1
	};
	Solo		solo = solo_boot_from(sim, &boot);
	const RaftAction *role = solo_action(&solo, RAFT_ACTION_ROLE);
	RaftEvent	event = {.type = RAFT_EVENT_BOOT,.now = 1,.u.boot = &boot};
	RaftInit	init = {.self = 1,.boot = 1,.settings = solo.core->settings};

	sim_check(sim, role != NULL && role->u.role.from == RAFT_FOLLOWER &&
			  role->u.role.to == RAFT_FOLLOWER &&
			  role->u.role.term == 1 && role->u.role.leader == 0,
			  "the boot does not tell the role");
	expect_stop(sim, raft_core_init(solo.core, &init), "init->batch_end != NULL");

	init.batch_end = solo_batch_end;
	init.host = &sim->nodes[1];
	event.now = 0;
	expect_stop(sim, raft_step(raft_core_init(solo.core, &init), &event), "core->now > 0");
	sim_check(sim, panicked_host == &sim->nodes[1], "the host is not told which core stops");
	event.now = 1;
	run.term = 0;
	boot.term = 0;
	expect_stop(sim, raft_step(raft_core_init(solo.core, &init), &event), "state->term > 0");
}

static uint32_t
count_sent(const Solo *solo, RaftNodeId to)
{
	uint32_t	n = 0;

	for (uint32_t i = 0; i < solo->actions->n; i++)
		n += solo->actions->item[i].type == RAFT_ACTION_SEND &&
			solo->actions->item[i].u.send.message.to == to;
	return n;
}

/* A window that becomes free at once is filled in several steps, one right after another. */
static void
core_bursts(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftSettings settings = solo.core->settings;

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	settings.max_batch_bytes = 1;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
	solo_propose(&solo, 20);
	sim_check(sim, count_sent(&solo, 2) == 0, "a peer that is probed is sent more");
	solo_receive(&solo, solo_ack(2, 2, 2));
	sim_check(sim, count_sent(&solo, 2) == RAFT_MAX_BURST && solo.actions->deadline == solo.now,
			  "not a burst, or the next step is not to come at once");
	solo_tick(&solo);
	sim_check(sim, count_sent(&solo, 2) == settings.max_inflight - RAFT_MAX_BURST &&
			  solo.status.peers[0].inflight == settings.max_inflight, "the window is not filled");
	sim_check(sim, solo.actions->deadline > solo.now, "a step is to come for nothing");
}

/* A lower election timeout takes effect at once; a higher one does not put off the campaign. */
static void
core_lowered_timeout(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftSettings usual = solo.core->settings;
	RaftSettings patient = usual;
	RaftTime	deadline = solo.core->election_deadline;

	patient.election_timeout *= 100;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &patient});
	sim_check(sim, solo.core->election_deadline == deadline, "the campaign is put off");
	solo_receive(&solo, solo_append(1, 1, 1, 1, NULL, 0));
	sim_check(sim, solo.core->election_deadline >= solo.now + patient.election_timeout,
			  "the leader's message has not restarted the timer");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &usual});
	sim_check(sim, solo.core->election_deadline < solo.now + 3 * usual.election_timeout,
			  "the old timeout is waited out");
}

/* An entry depends on the newest write that contains any entry up to this one. */
static void
core_op_of_an_entry(Sim *sim)
{
	const RaftTerm terms[] = {5, 5};
	Solo		solo = solo_boot(sim, 3, 5, 0, terms, 1);

	solo_receive(&solo, solo_append(5, 2, 5, 1, terms, 2));
	solo_receive(&solo, solo_append(5, 4, 5, 1, terms, 1));
	sim_check(sim, writes_op_of(solo.core, 2) == 0 && writes_op_of(solo.core, 3) == 1 &&
			  writes_op_of(solo.core, 4) == 1 && writes_op_of(solo.core, 5) == 2, "another op");
	solo_durable(&solo);
	sim_check(sim, writes_op_of(solo.core, 5) == 2, "what made it durable is forgotten");
}

/* A peer that must be probed but has no room gets heartbeats. */
static void
core_probe_without_room(Sim *sim)
{
	const RaftTerm terms[] = {1, 1};
	Solo		solo = solo_boot(sim, 3, 1, 0, terms, 2);
	RaftMessage refusal = solo_rejection(2, 2, 3, 2, 0);

	solo_become_leader(&solo, 1, 3);
	refusal.rejected.room = 0;
	refusal.round = solo_must_send(&solo, RAFT_MSG_APPEND, 2)->round;
	solo_receive(&solo, refusal);
	sim_check(sim, solo.status.peers[0].state == RAFT_PROBE &&
			  solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL, "it is sent entries");
	solo_tick(&solo);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_APPEND, 2)->n_entries == 0, "not a heartbeat");
}

/* Compares a trail with a plain list of terms. */
static void
core_trail(Sim *sim)
{
	static RaftTrail trail;
	RaftTerm	terms[300] = {0};	/* by index; 0 = none */
	RaftIndex	first = 1,
				last = 0;
	RaftTerm	term = 1;
	Rng		   *rng = &sim->rng_test;

	trail_init(&trail, NULL, 1, 0);
	for (int step = 0; step < 200; step++)
	{
		uint32_t	count = (uint32_t) rng_between(rng, 1, 4);
		RaftIndex	asked = rng_below(rng, lengthof(terms));
		RaftTerm	limit = rng_below(rng, term + 2);
		RaftIndex	expected = raft_min(asked, last);

		switch (rng_below(rng, 4))
		{
			case 0:
			case 1:
				if (last + count >= lengthof(terms))
					break;
				if (trail_can_begin_term(&trail))
					term += rng_below(rng, 2);
				trail_append(&trail, term, count);
				while (count-- > 0)
					terms[++last] = term;
				break;
			case 2:
				if (last < first)
					break;
				count = (uint32_t) raft_min(count, last + 1 - first);
				trail_truncate(&trail, last + 1 - count);
				while (count-- > 0)
					terms[last--] = 0;
				break;
			case 3:
				if (last < first || rng_percent(rng, 80))
					break;
				first = rng_between(rng, first, last) + 1;
				trail_compact(&trail, first - 1);
				break;
		}
		term = raft_max(term, terms[last]);
		for (RaftIndex i = 0; i < lengthof(terms); i++)
			sim_check(sim, trail_term_at(&trail, i) == (i + 1 < first ? 0 : terms[i]),
					  "entry %llu of %llu..%llu has the wrong term", (unsigned long long) i,
					  (unsigned long long) first, (unsigned long long) last);

		expected = raft_min(asked, last);
		while (expected >= first && terms[expected] > limit)
			expected--;
		expected = expected < first ? raft_min(asked, first - 1) : expected;
		sim_check(sim, trail_last_not_above(&trail, asked, limit) == expected,
				  "wrong place to agree with (%llu, %llu)", (unsigned long long) asked,
				  (unsigned long long) limit);
	}
}

/* Only the changes in the diagram in convert.c are possible. */
static void
core_roles(Sim *sim)
{
	Solo		follower = solo_boot(sim, 3, 1, 0, NULL, 0);
	Solo		candidate = solo_boot(sim, 3, 1, 0, NULL, 0);
	Solo		leader = solo_boot(sim, 3, 1, 0, NULL, 0);
	Solo		asking = solo_boot(sim, 3, 1, 0, NULL, 0);
	const char *words = "is_legal";

	solo_begin_prevote(&asking);
	solo_begin_vote(&candidate, 1, 3);
	solo_become_leader(&leader, 1, 3);

	/* a follower of itself */
	expect_stop(sim, convert_to(follower.core, RAFT_FOLLOWER, 1, 1), words);
	expect_stop(sim, convert_to(leader.core, RAFT_PRECANDIDATE, 2, 0), words);
	expect_stop(sim, convert_to(follower.core, RAFT_PRECANDIDATE, 2, 0), words);
	expect_stop(sim, convert_to(follower.core, RAFT_PRECANDIDATE, 1, 2), words);
	/* without a pre-vote */
	expect_stop(sim, convert_to(follower.core, RAFT_CANDIDATE, 2, 0), words);
	expect_stop(sim, convert_to(asking.core, RAFT_CANDIDATE, 3, 0), words);
	expect_stop(sim, convert_to(asking.core, RAFT_CANDIDATE, 2, 2), words);
	expect_stop(sim, convert_to(follower.core, RAFT_LEADER, 1, 1), words);
	expect_stop(sim, convert_to(candidate.core, RAFT_LEADER, 3, 1), words);
	expect_stop(sim, convert_to(candidate.core, RAFT_LEADER, 2, 2), words);
	expect_stop(sim, convert_to(follower.core, (RaftRole) 99, 1, 0), words);
	expect_stop(sim, convert_to(candidate.core, RAFT_FOLLOWER, 1, 0), "term >= core->term");

	candidate.core->vote = 3;
	expect_stop(sim, convert_to(candidate.core, RAFT_LEADER, 2, 1), words);
}

/* -------------------------------------------------------- configurations */

/* Makes a configuration entry of members with these flags, and ids from 1. */
static RaftEntry
config_entry(RaftTerm term, const uint8_t *flags, uint32_t n)
{
	RaftMember	members[RAFT_MAX_MEMBERS];

	for (uint32_t i = 0; i < n; i++)
		members[i] = (RaftMember) {.id = i + 1, .flags = flags[i]};
	return solo_config(term, members, n, 1);
}

static void
receive_entries(Solo *solo, RaftTerm term, RaftIndex previous, RaftTerm previous_term,
				RaftIndex commit, const RaftEntry *entries, uint32_t n)
{
	RaftMessage message = solo_append(term, previous, previous_term, commit, NULL, 0);

	message.entries = entries;
	message.n_entries = n;
	solo_receive(solo, message);
	solo_durable(solo);
}

/* A configuration is active when it is appended, and no longer when it is truncated (§6). */
static void
core_configurations(Sim *sim)
{
	static const uint8_t voters[] = {
		RAFT_MEMBER_VOTER, RAFT_MEMBER_VOTER, RAFT_MEMBER_VOTER, RAFT_MEMBER_VOTER,
		RAFT_MEMBER_VOTER
	};
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	RaftEntry	entries[3];

	for (uint32_t i = 0; i < lengthof(entries); i++)
		entries[i] = config_entry(2, voters, 2 + i);
	receive_entries(&solo, 2, 1, 1, 1, entries, 3);
	sim_check(sim, solo.status.last == 4 && solo.status.config->index == 4 &&
			  solo.status.config->n_members == 4, "the newest one does not act");

	/* a new leader replaces the last one */
	receive_entries(&solo, 3, 3, 2, 1, &(RaftEntry) {.term = 3, .kind = RAFT_ENTRY_NOOP}, 1);
	sim_check(sim, solo.status.last == 4 && solo.status.config->index == 3 &&
			  solo.status.config->n_members == 3, "a truncated configuration acts");
	for (RaftIndex i = 4; i < 10; i++)
	{
		entries[0] = config_entry(3, voters, 2 + i % 4);
		receive_entries(&solo, 3, i, 3, i, entries, 1);
		sim_check(sim, solo.status.config->index == i + 1, "configuration %llu does not act",
				  (unsigned long long) (i + 1));
	}
}

/*
 * An entry that cannot be decoded is not taken, nor are later ones.  Conflicting entries
 * are truncated nevertheless.
 */
static void
core_undecodable_configuration(Sim *sim)
{
	const RaftTerm terms[] = {2, 2};
	Solo		solo = solo_boot(sim, 3, 2, 0, terms, 2);
	RaftEntry	entries[] = {
		{.term = 3,.kind = RAFT_ENTRY_CONFIG,.data = (const uint8_t *) "?",.size = 1},
		{.term = 3,.kind = RAFT_ENTRY_COMMAND}
	};

	receive_entries(&solo, 3, 2, 2, 1, entries, 2);
	sim_check(sim, solo.status.last == 2 && solo.status.verified == 2, "the log ends at %llu",
			  (unsigned long long) solo.status.last);
}

/* Learners neither vote nor are asked to.  A node without a vote does not campaign. */
static void
core_learners(Sim *sim)
{
	RaftRun		run = {.first = 1,.term = 1};
	RaftConfig	config = {.index = 1,.identified = true,.n_members = 4};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 1,.commit = 1,.applied = 1,.runs = &run,.n_runs = 1,
		.configs = &config,.n_configs = 1
	};
	Solo		solo;
	uint64_t	round;

	for (uint32_t i = 0; i < 4; i++)
		config.members[i] = (RaftMember) {
			.id = i + 1, .flags = i == 1 ? RAFT_MEMBER_LEARNER : RAFT_MEMBER_VOTER
		};
	solo = solo_boot_from(sim, &boot);
	round = solo_begin_prevote(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_PREVOTE, 2) == NULL, "a learner is asked");
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_PREVOTE_REPLY, 2, 1, round, true));
	sim_check(sim, solo.status.role == RAFT_PRECANDIDATE, "a learner's vote counts");
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_PREVOTE_REPLY, 99, 1, round, true));
	sim_check(sim, solo.status.role == RAFT_PRECANDIDATE, "a stranger's vote counts");
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_PREVOTE_REPLY, 3, 1, round, true));
	sim_check(sim, solo.status.role == RAFT_CANDIDATE, "a voter's vote does not count");

	config.members[0].flags = RAFT_MEMBER_LEARNER;
	solo = solo_boot_from(sim, &boot);
	solo_tick(&solo);
	sim_check(sim, solo.status.role == RAFT_FOLLOWER && solo.actions->n == 0,
			  "a learner campaigns");

	/* a group of one other node */
	config.n_members = 1;
	config.members[0] = (RaftMember) {.id = 2, .flags = RAFT_MEMBER_VOTER};
	solo = solo_boot_from(sim, &boot);
	sim_check(sim, solo.actions->deadline > solo.now, "a stranger does not wait");
	solo_tick(&solo);
	sim_check(sim, solo.status.role == RAFT_FOLLOWER, "a stranger campaigns");
}

/* A log full of term runs takes no entry of another term, and its node does not campaign. */
static void
core_full_of_terms(Sim *sim)
{
	RaftTerm   *terms = run_alloc((RAFT_MAX_RUNS - 1) * sizeof(RaftTerm));
	const RaftTerm newer[] = {RAFT_MAX_RUNS, RAFT_MAX_RUNS + 1};
	Solo		solo;

	for (uint32_t i = 0; i < RAFT_MAX_RUNS - 1; i++)
		terms[i] = 2 + i;
	solo = solo_boot(sim, 3, RAFT_MAX_RUNS + 1, 0, terms, RAFT_MAX_RUNS - 1);
	sim_check(sim, solo.status.n_runs == RAFT_MAX_RUNS && solo.status.runs_full, "%u runs",
			  solo.status.n_runs);
	solo_receive(&solo, solo_append(RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS, RAFT_MAX_RUNS, 1, newer, 2));
	solo_durable(&solo);
	sim_check(sim, solo.status.last == RAFT_MAX_RUNS + 1 && solo.status.n_runs == RAFT_MAX_RUNS,
			  "one entry of the last run's term fits, the log ends at %llu",
			  (unsigned long long) solo.status.last);
	solo_receive(&solo, solo_append(RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS, 1,
									newer + 1, 1));
	sim_check(sim, solo.status.last == RAFT_MAX_RUNS + 1 &&
			  solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.match == RAFT_MAX_RUNS + 1,
			  "what was not taken is acknowledged");
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.room == 0,
			  "the leader is told to continue");
	solo_receive(&solo, solo_append(RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS, 2, NULL,
									0));
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.room == 0,
			  "a commit makes room for a term");
	solo_receive(&solo, solo_append(RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS, 1,
									newer + 1, 1));
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.room == 0,
			  "the leader is told to continue");
	solo_tick(&solo);
	sim_check(sim, solo.status.role == RAFT_FOLLOWER, "it campaigns without room for a term");

	/* after entries have been dropped, there is room for the leader's entries and for a campaign */
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED,
								  .u.applied = {.visible = 2, .durable = 2}});
	solo.core->floor = 2;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_COMPACTED, .u.compacted = 2});
	solo_receive(&solo, solo_append(RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS + 1, RAFT_MAX_RUNS, 1,
									newer + 1, 1));
	solo_durable(&solo);
	sim_check(sim, solo.status.last == RAFT_MAX_RUNS + 2 &&
			  solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.match == RAFT_MAX_RUNS + 2,
			  "compaction makes no room for a term");
	sim_check(sim, !solo.status.runs_full, "there is room for one more");
}

/* Returns the room in an answer that waited for the disk. */
static uint64_t
answered_room(Solo *solo)
{
	const RaftAction *answer = solo_action(solo, RAFT_ACTION_SEND);

	if (answer == NULL)
	{
		solo_durable(solo);
		answer = solo_action(solo, RAFT_ACTION_SEND);
	}
	sim_check(solo->sim, answer != NULL, "an append is not answered");
	return answer->u.send.message.type == RAFT_MSG_REJECTED ? answer->u.send.message.rejected.room :
		answer->u.send.message.accepted.room;
}

/*
 * Received entries take at most the room that the host reports and what a truncation
 * frees.  The answer says what remains.
 */
static void
core_room_for_entries(Sim *sim)
{
	const RaftTerm terms[] = {2, 2, 2, 2};
	const RaftTerm newer[] = {3, 3, 3, 3, 3, 3};
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);

	/* records without data */
	solo.room = 2 * RAFT_RECORD_HEADER + 20;
	solo_receive(&solo, solo_append(2, 1, 1, 1, terms, 4));
	sim_check(sim, solo.status.last == 3, "room for two entries, the log ends at %llu",
			  (unsigned long long) solo.status.last);
	sim_check(sim, answered_room(&solo) == 20, "another room is told");

	/* entries that we already have need no room */
	solo.room = 20;
	solo_receive(&solo, solo_append(2, 1, 1, 1, terms, 2));
	sim_check(sim, solo.status.last == 3 && answered_room(&solo) == 20, "what is here takes room");
	solo_receive(&solo, solo_append(2, 3, 2, 1, terms, 1));
	sim_check(sim, solo.status.last == 3 && answered_room(&solo) == 20,
			  "an entry without room is taken");
	solo_receive(&solo, solo_append(2, 9, 2, 1, NULL, 0));
	sim_check(sim, answered_room(&solo) == 20, "a rejection tells another room");

	/* entries that may be truncated do not count as room before the leader's entries have come */
	solo.room = 0;
	solo_receive(&solo, solo_append(3, 1, 1, 1, NULL, 0));
	sim_check(sim, answered_room(&solo) == RAFT_ROOM_ENOUGH,
			  "entries that may be in conflict are no room");
	solo_receive(&solo, solo_append(3, 9, 3, 1, NULL, 0));
	sim_check(sim, answered_room(&solo) == 0, "a rejection at the log's end tells of room");
	solo_receive(&solo, solo_append(3, 2, 3, 1, NULL, 0));
	sim_check(sim, answered_room(&solo) == RAFT_ROOM_ENOUGH,
			  "a rejection within the log is no room");

	/* then they do: two entries with 8 bytes of data, see solo_batch_end() */
	solo.room = RAFT_RECORD_HEADER;
	solo_receive(&solo, solo_append(3, 1, 1, 1, newer, 6));
	sim_check(sim, solo.status.last == 4, "with the room of what gave way the log ends at %llu",
			  (unsigned long long) solo.status.last);
	sim_check(sim, answered_room(&solo) == 2 * 8, "another room is told");
}

/* If there is no room for term runs, nothing is sent until there may be some. */
static void
core_blocked_by_runs(Sim *sim)
{
	const RaftTerm terms[] = {2, 3, 4};
	Solo		solo;

	raft_limits.runs = 3;
	solo = solo_boot(sim, 3, 4, 0, NULL, 0);
	solo_receive(&solo, solo_append(4, 1, 1, 1, terms, 3));
	sim_check(sim, solo.status.last == 3 && answered_room(&solo) == 0,
			  "the leader is told to continue");
	solo_receive(&solo, solo_append(4, 3, 3, 1, NULL, 0));
	sim_check(sim, answered_room(&solo) == 0, "a heartbeat is told to continue");
	solo_receive(&solo, solo_append(4, 3, 3, 3, NULL, 0));
	sim_check(sim, answered_room(&solo) == 0, "a commit is told to continue");

	/* the next leader may have other entries */
	solo_receive(&solo, solo_append(5, 3, 3, 3, NULL, 0));
	sim_check(sim, answered_room(&solo) == RAFT_ROOM_ENOUGH, "a new leader is told to wait");
}

/* ------------------------------------------- invalid messages and events */

/* Messages that no member of the group sends to this node. */
static void
core_strange_messages(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftMessage message = solo_append(5, 1, 1, 1, NULL, 0);
	RaftEvent	event = {.type = RAFT_EVENT_RECEIVE,.u.receive.message = &message};

	message.boot = 1;
	message.to = 2;
	solo_step(&solo, event);
	message.to = 1;
	message.from = 1;
	solo_step(&solo, event);
	message.from = 0;
	solo_step(&solo, event);
	sim_check(sim, solo.status.term == 1 && solo.actions->n == 0, "a message for nobody is heard");

	/* of a message of an unknown type, only the term counts */
	for (RaftTerm term = 4; term > 0; term -= 2)
	{
		message = (RaftMessage) {.type = (RaftMessageType) 99, .from = 2, .to = 1, .term = term};
		solo_step(&solo, event);
		solo_step(&solo, event);
		sim_check(sim, solo.status.term == 4 && solo_sent(&solo, (RaftMessageType) 99, 0) == NULL,
				  "an unknown message is answered");
	}
	solo_step(&solo, (RaftEvent) {.type = (RaftEventType) 99});
	sim_check(sim, solo.actions->n == 0, "an unknown event does something");
}

/* A term has only one leader, so another one is a stranger. */
static void
core_second_leader(Sim *sim)
{
	Solo		follower = solo_boot(sim, 3, 2, 0, NULL, 0);
	Solo		leader = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftMessage message = solo_append(2, 1, 1, 1, NULL, 0);

	solo_receive(&follower, message);
	message.from = 3;
	solo_receive(&follower, message);
	sim_check(sim, follower.status.leader == 2 && follower.actions->n == 0,
			  "a second leader is followed");

	solo_become_leader(&leader, 1, 3);
	solo_receive(&leader, message);
	sim_check(sim, leader.status.role == RAFT_LEADER && leader.actions->n == 0,
			  "a leader follows another one of its term");
	solo_receive(&leader, solo_ack(99, 2, 2));
	sim_check(sim, leader.status.commit == 1, "a stranger's acknowledgement counts");
	solo_step(&leader, (RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = 99});
	sim_check(sim, leader.actions->n == 0, "a stranger is out of reach");
}

/* A vote of this term that belongs to no current campaign. */
static void
core_vote_of_no_campaign(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	uint64_t	round = solo_begin_vote(&solo, 1, 3);

	solo_receive(&solo, solo_vote_reply(RAFT_MSG_VOTE_REPLY, 2, 2, round - 1, true));
	sim_check(sim, solo.status.role == RAFT_CANDIDATE, "a vote of another campaign counts");
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_VOTE_REPLY, 2, 2, round, false));
	sim_check(sim, solo.status.role == RAFT_CANDIDATE, "a refusal counts");
}

/* A host reports something twice, or something that is already known. */
static void
core_repeated_reports(Sim *sim)
{
	const RaftTerm terms[] = {1, 1, 1};
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftInit	init = {.self = 1,.boot = 1,.settings = sim->settings.core,
	.batch_end = solo_batch_end};
	RaftStatus	status;
	uint64_t	round;

	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = 0});
	sim_check(sim, solo.actions->n == 0, "nobody is unreachable");

	solo_receive(&solo, solo_append(1, 1, 1, 4, terms, 3));
	solo_durable(&solo);
	solo_durable(&solo);
	sim_check(sim, solo.actions->n == 0 && solo.status.durable == 4, "durable twice");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED,
								  .u.applied = {.visible = 4, .durable = 4}});
	solo.core->floor = 3;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_COMPACTED, .u.compacted = 3});
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_COMPACTED, .u.compacted = 2});
	sim_check(sim, solo.status.first == 4, "compacted twice, the log begins at %llu",
			  (unsigned long long) solo.status.first);

	/* an append that starts earlier, and of which a part has been dropped here */
	solo_receive(&solo, solo_append(1, 1, 1, 4, terms, 3));
	sim_check(sim, solo.status.last == 4 && solo.status.verified == 4,
			  "a compacted entry conflicts");

	/* the vote request is sent once, and not before the op with the vote is durable */
	solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	solo_receive(&solo, solo_append(1, 1, 1, 1, terms, 3));
	round = solo_begin_prevote(&solo);
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_PREVOTE_REPLY, 2, 1, round, true));
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_WRITE_DURABLE, .u.op = solo.written - 1});
	sim_check(sim, solo_sent(&solo, RAFT_MSG_VOTE, 0) == NULL,
			  "a request before its vote is durable");
	solo_durable(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_VOTE, 0) != NULL, "no request");
	solo_durable(&solo);
	sim_check(sim, solo.actions->n == 0, "a request twice");

	if (init.settings.heartbeat_interval == 0)
		init.settings = solo.core->settings;
	raft_core_status(raft_core_init(run_alloc(raft_core_size()), &init), &status);
	sim_check(sim, status.config == NULL, "a configuration before the boot");
}

/* A vote that waits for the disk is dropped if the term has changed. */
static void
core_overtaken_vote(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);

	solo_receive(&solo, solo_vote_request(2, 2, 1, 1));
	solo_receive(&solo, solo_vote_request(3, 3, 1, 1));
	solo_durable(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_VOTE_REPLY, 2) == NULL,
			  "a vote of an older term leaves");
	sim_check(sim, solo_sent(&solo, RAFT_MSG_VOTE_REPLY, 3) != NULL,
			  "the vote of this term does not");
}

/*
 * If more answers wait for the disk than there is room for, the others are dropped, and
 * requested again.
 */
static void
core_many_held_answers(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	uint32_t	answers = 0;

	for (int i = 0; i < RAFT_MAX_HELD + 5; i++)
		solo_receive(&solo, solo_vote_request(2, 2, 1, 1));
	solo_durable(&solo);
	for (uint32_t i = 0; i < solo.actions->n; i++)
		answers += solo.actions->item[i].type == RAFT_ACTION_SEND;
	sim_check(sim, answers == RAFT_MAX_HELD, "%u answers leave", answers);
}

/*
 * The connection to the leader breaks.  The node may vote for another one, but only after
 * the leader has been silent for two heartbeats.
 */
static void
core_leader_unreachable(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	RaftMessage prevote = solo_vote_request(3, 2, 1, 1);

	prevote.type = RAFT_MSG_PREVOTE;
	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TICK});	/* too early: nothing happens */
	sim_check(sim, solo.status.role == RAFT_FOLLOWER && solo.actions->n == 0, "an early tick");
	solo_receive(&solo, prevote);
	sim_check(sim, !solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted,
			  "the leader is alive");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = 2});
	sim_check(sim, solo.actions->deadline > solo.now + 200 * MS &&
			  solo.actions->deadline <= solo.now + 300 * MS, "no election after two heartbeats");
	solo.now += 199 * MS;
	solo_receive(&solo, prevote);
	sim_check(sim, !solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted,
			  "a broken connection makes this node forget its leader");
	solo.now += 1 * MS;
	solo_receive(&solo, prevote);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted,
			  "a leader out of reach is alive");

	/* the leader is heard again: nothing has happened */
	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	sim_check(sim, solo.actions->deadline >= solo.now + SOLO_TIMEOUT,
			  "an election against a living leader");
	solo.now += 250 * MS;
	solo_receive(&solo, prevote);
	sim_check(sim, !solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted,
			  "a leader that was heard is not alive");
}

/* Makes a leader of n voters, which has just heard from all of them. */
static Solo
heard_leader(Sim *sim, uint32_t n)
{
	Solo		solo = solo_boot(sim, n, 1, 0, NULL, 0);

	solo_become_leader(&solo, 1, n);
	solo_durable(&solo);
	for (RaftNodeId id = 2; id <= n; id++)
		solo_receive(&solo, solo_ack(id, 2, 2));
	return solo;
}

/*
 * A leader gives up its quorum after two heartbeats if its connections have broken to enough voters
 * for an election, and otherwise after the election timeout.
 */
static void
core_quorum_of_broken_peers(Sim *sim)
{
	for (uint32_t n = 2; n <= 5; n++)
	{
		Solo		solo = heard_leader(sim, n);

		for (uint32_t n_broken = 1; n_broken < n; n_broken++)
		{
			RaftEvent	broken = {.type = RAFT_EVENT_PEER_UNREACHABLE,.u.peer = 1 + n_broken};

			solo_step(&solo, broken);
			sim_check(sim, solo.status.quorum_until ==
					  solo.now + (n_broken > n / 2 ? 200 * MS : SOLO_TIMEOUT),
					  "wrong end of the quorum with %u of %u voters unreachable", n_broken, n);
		}
	}
}

/* Only an answer that arrives while our connection is open again restores the election timeout. */
static void
core_answer_of_broken_peer(Sim *sim)
{
	Solo		solo = heard_leader(sim, 3);
	RaftMessage late = solo_ack(2, 2, 2);

	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = 2});
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = 3});
	late.to = 1;
	solo.now += 100 * MS;
	solo_step(&solo, (RaftEvent) {
		.type = RAFT_EVENT_RECEIVE, .u.receive = {.message = &late, .sender_is_down = true}
	});
	solo.now += 150 * MS;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TICK});
	sim_check(sim, solo.actions->deadline == solo.now + 25 * MS, "a new connection stays unused");
	solo.now += 50 * MS;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TICK});
	sim_check(sim, !solo.status.has_quorum, "a late answer hides the broken connection");
	solo_receive(&solo, solo_ack(2, 2, 2));
	sim_check(sim, solo.status.quorum_until == solo.now + SOLO_TIMEOUT,
			  "a peer that answers again still counts as unreachable");
}

/* A refused campaign is retried soon, at most three times, and once for all refusals. */
static void
core_refused_campaigns(Sim *sim)
{
	Solo		solo = solo_boot(sim, 5, 1, 0, NULL, 0);
	uint64_t	round;
	RaftTime	deadline;

	for (int i = 0; i < 4; i++)
	{
		round = i == 0 ? solo_begin_vote(&solo, 1, 5) : solo_begin_prevote(&solo);
		solo_receive(&solo, solo_vote_reply(i == 0 ? RAFT_MSG_VOTE_REPLY : RAFT_MSG_PREVOTE_REPLY, 2,
											2, round, false));
		deadline = solo.actions->deadline;
		if (i < 3)
			sim_check(sim, deadline >= solo.now + 100 * MS &&
					  deadline <= solo.now + 100 * MS + SOLO_TIMEOUT / 2, "refusal %d", i);
		else
			sim_check(sim, deadline >= solo.now + SOLO_TIMEOUT, "it asks without end");
		solo_receive(&solo, solo_vote_reply(i == 0 ? RAFT_MSG_VOTE_REPLY : RAFT_MSG_PREVOTE_REPLY, 3,
											2, round, false));
		sim_check(sim, solo.actions->deadline == deadline, "a second refusal moves the timer");
	}

	/* a leader was heard in between */
	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	round = solo_begin_prevote(&solo);
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_PREVOTE_REPLY, 2, 2, round, false));
	sim_check(sim, solo.actions->deadline <= solo.now + 100 * MS + SOLO_TIMEOUT / 2,
			  "a first refusal");
}

/*
 * If there are more pending writes than slots, some share one.  They count as durable
 * together with the newest of them, never with an older one.
 */
static void
core_many_writes(Sim *sim)
{
	const RaftTerm terms[] = {1};
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	const uint32_t n = RAFT_MAX_PENDING + 3;
	RaftIndex	last = 1;

	for (uint32_t i = 1; i <= n; i++)
		solo_receive(&solo, solo_append(1, i, 1, 1, terms, 1));
	for (RaftOp op = 1; op <= n; op++)
	{
		const RaftMessage *reply;

		solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_WRITE_DURABLE, .u.op = op});
		reply = solo_sent(&solo, RAFT_MSG_ACCEPTED, 2);
		sim_check(sim, solo.status.durable <= 1 + op && solo.status.durable >= last,
				  "after write %llu of %u the log is durable up to %llu", (unsigned long long) op,
				  n, (unsigned long long) solo.status.durable);
		sim_check(sim, reply != NULL && reply->accepted.match <= 1 + op,
				  "what is not durable is acknowledged");
		last = solo.status.durable;
	}
	sim_check(sim, last == 1 + n, "what is durable is not known to be");
}

/* The oldest entry after the dropped ones is compared like any other. */
static void
core_first_after_compaction(Sim *sim)
{
	Solo		solo = solo_boot_compacted(sim);

	solo_receive(&solo, solo_append(4, 5, 3, 4, NULL, 0));
	solo_durable(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_REJECTED, 2) != NULL,
			  "another entry is taken for the same");
	sim_check(sim, solo.status.verified == 0, "another entry is taken for confirmed");
	solo_receive(&solo, solo_append(4, 4, 2, 4, (RaftTerm[]) {3}, 1));
	sim_check(sim, solo.status.last == 5 && raft_core_term_at(solo.core, 5) == 3,
			  "it does not give way");
}

/* Checks that this append stops the core, which keeps its log and asks for no snapshot. */
static void
expect_contradiction(Solo *solo, RaftMessage append, RaftIndex index)
{
	RaftIndex	last = solo->status.last;
	const RaftAction *told;

	solo_receive(solo, append);
	told = solo_action(solo, RAFT_ACTION_CONTRADICTED);
	sim_check(solo->sim, told != NULL && told->u.contradicted.leader == 2 &&
			  told->u.contradicted.index == index, "the host is not told");
	sim_check(solo->sim, solo_action(solo, RAFT_ACTION_SNAPSHOT_NEEDED) == NULL &&
			  solo->status.last == last, "committed entries are given up");
	solo_durable(solo);
	sim_check(solo->sim, solo->actions->n == 0, "the core continues");
}

/*
 * Members were restored from old clones, and elected a leader that does not have entries that are
 * committed here.  If we agree with its heartbeat, that says nothing about later entries.
 */
static void
core_leader_misses_committed(Sim *sim)
{
	const RaftTerm terms[] = {1, 1, 1};
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftMessage conflict = solo_append(2, 1, 1, 2, (RaftTerm[]) {2}, 1);

	solo_receive(&solo, solo_append(1, 1, 1, 4, terms, 3));
	solo_durable(&solo);
	sim_check(sim, solo.status.commit == 4, "committed up to %llu",
			  (unsigned long long) solo.status.commit);
	solo_receive(&solo, solo_append(2, 1, 1, 2, NULL, 0));
	solo_durable(&solo);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.match == 1,
			  "entries are acknowledged that the leader may not have");
	expect_contradiction(&solo, conflict, 2);
}

/* The same, if that leader can only offer a snapshot, or if we have dropped the entry. */
static void
core_dropped_entry_is_contradicted(Sim *sim)
{
	Solo		solo = solo_boot_compacted(sim);
	RaftMessage heartbeat = solo_append(3, 4, 3, 4, NULL, 0);

	heartbeat.append.first = 5;
	expect_contradiction(&solo, heartbeat, 4);
	solo = solo_boot_compacted(sim);
	expect_contradiction(&solo, solo_append(3, 3, 2, 4, (RaftTerm[]) {3, 3}, 2), 4);
}

/* --------------------------------------------------------------- leaders */

/* One event proposes more entries than fit into a message. */
static void
core_batch_of_one_step(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftSettings settings = solo.core->settings;

	settings.max_batch_bytes = 170; /* two entries of 76 bytes */
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 2));
	solo_propose(&solo, 5);
	for (uint32_t i = 0, entries = 0; i < solo.actions->n; i++)
	{
		const RaftMessage *message = &solo.actions->item[i].u.send.message;

		if (solo.actions->item[i].type != RAFT_ACTION_SEND || message->to != 2)
			continue;
		entries += message->n_entries;
		sim_check(sim, message->n_entries == (entries == 5 ? 1 : 2), "%u entries in one message",
				  message->n_entries);
	}
}

/* A window is also full when it has enough bytes, with any number of messages. */
static void
core_window_of_bytes(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftSettings settings = solo.core->settings;
	uint32_t	appends = 0;

	settings.max_inflight_bytes = 170;	/* the third entry of 76 bytes fills it */
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 2));
	for (int i = 0; i < 8; i++)
	{
		solo_propose(&solo, 1);
		appends += solo_sent(&solo, RAFT_MSG_APPEND, 2) != NULL;
	}
	sim_check(sim, appends == 3, "%u appends are under way", appends);
}

/* Entries are kept for a peer that needs a snapshot, but not for ever if it does not answer. */
static void
core_floor_passes_the_absent(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftEvent	applied = {.type = RAFT_EVENT_APPLIED,.u.applied = {.visible = 4,.durable = 4}};
	RaftTime	timeout = solo.core->settings.election_timeout;

	solo_become_leader(&solo, 1, 3);
	solo_propose(&solo, 2);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 4));
	for (int i = 0; i < 300; i++)
	{
		if (i == 150)
		{
			sim_check(sim, solo.status.floor == 0, "a peer is given up although the log can help it");
			solo_step(&solo, applied);
			solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_COMPACTED, .u.compacted = 4});
			solo_receive(&solo, solo_rejection(3, 2, 4, 1, 1));
		}
		if (i == 250)
			sim_check(sim, solo.status.floor == 0, "a peer is given up after a short silence");
		solo.now += timeout;
		solo_receive(&solo, solo_ack(2, 2, 4));
	}
	sim_check(sim, solo.status.floor == 4, "entries are kept that cannot help an absent peer");
	solo_propose(&solo, 2);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 6));
	sim_check(sim, solo.status.commit == 6 && solo.status.floor == 4,
			  "entries may be dropped that would follow its snapshot");
}

/* A peer that has lost its log cannot catch up if entries have been dropped. */
static void
core_compacted_below_a_peer(Sim *sim)
{
	Solo		solo = solo_boot_compacted(sim);

	solo_become_leader(&solo, 2, 2);
	solo_durable(&solo);
	solo_receive(&solo, solo_rejection(2, 3, 6, 0, 0));
	sim_check(sim, solo.status.peers[0].next == 1 && solo_sent(&solo, RAFT_MSG_APPEND, 0) == NULL,
			  "entries that are gone are sent");
	solo_tick(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 2) != NULL &&
			  solo_must_send(&solo, RAFT_MSG_APPEND, 2)->append.previous == 4,
			  "no heartbeat at the log's begin");
}

/* Answers that match no request are ignored. */
static void
core_odd_answers(Sim *sim)
{
	const RaftTerm terms[] = {2, 2, 2, 2};
	Solo		solo = solo_boot(sim, 3, 2, 0, terms, 4);
	RaftIndex	next;

	solo_become_leader(&solo, 2, 3);
	solo_durable(&solo);
	next = solo.status.peers[0].next;

	/* it has less than the request assumed: the leader keeps probing */
	solo_receive(&solo, solo_ack(2, 3, 2));
	sim_check(sim, solo.status.peers[0].state == RAFT_PROBE && solo.status.peers[0].match == 2,
			  "an answer below the probe ends the probing");

	/* it rejects something that was never sent */
	solo_receive(&solo, solo_rejection(2, 3, next + 10, 2, 0));
	sim_check(sim, solo.status.peers[0].next == next, "next follows a refusal of nothing");
	solo_receive(&solo, solo_rejection(2, 3, 0, 2, 0));
	sim_check(sim, !solo.status.peers[0].lost && solo.status.peers[0].next == next,
			  "a refusal of the beginning of every log means something");
}

const SimTest core_tests[] = {
	{"core_names", "unit", 0, 1, core_names},
	{"core_op_of_an_entry", "unit", 0, 1, core_op_of_an_entry},
	{"core_probe_without_room", "unit", 0, 1, core_probe_without_room},
	{"core_bursts", "unit", 0, 1, core_bursts},
	{"core_boundary", "unit", 0, 1, core_boundary},
	{"core_trail", "unit", 0, 0, core_trail},
	{"core_roles", "unit", 0, 1, core_roles},
	{"core_configurations", "unit", 0, 1, core_configurations},
	{"core_undecodable_configuration", "unit", 0, 1, core_undecodable_configuration},
	{"core_learners", "unit", 0, 5, core_learners},
	{"core_full_of_terms", "unit", 0, 1, core_full_of_terms},
	{"core_room_for_entries", "unit", 0, 1, core_room_for_entries},
	{"core_blocked_by_runs", "unit", 0, 1, core_blocked_by_runs},
	{"core_strange_messages", "unit", 0, 1, core_strange_messages},
	{"core_second_leader", "unit", 0, 1, core_second_leader},
	{"core_vote_of_no_campaign", "unit", 0, 1, core_vote_of_no_campaign},
	{"core_repeated_reports", "unit", 0, 1, core_repeated_reports},
	{"core_overtaken_vote", "unit", 0, 1, core_overtaken_vote},
	{"core_many_held_answers", "unit", 0, 1, core_many_held_answers},
	{"core_leader_unreachable", "unit", 0, 1, core_leader_unreachable},
	{"core_quorum_of_broken_peers", "unit", 0, 1, core_quorum_of_broken_peers},
	{"core_answer_of_broken_peer", "unit", 0, 1, core_answer_of_broken_peer},
	{"core_many_writes", "unit", 0, 1, core_many_writes},
	{"core_first_after_compaction", "unit", 0, 1, core_first_after_compaction},
	{"core_leader_misses_committed", "unit", 0, 1, core_leader_misses_committed},
	{"core_dropped_entry_is_contradicted", "unit", 0, 1, core_dropped_entry_is_contradicted},
	{"core_refused_campaigns", "unit", 0, 5, core_refused_campaigns},
	{"core_batch_of_one_step", "unit", 0, 1, core_batch_of_one_step},
	{"core_lowered_timeout", "unit", 0, 1, core_lowered_timeout},
	{"core_floor_passes_the_absent", "unit", 0, 1, core_floor_passes_the_absent},
	{"core_window_of_bytes", "unit", 0, 1, core_window_of_bytes},
	{"core_compacted_below_a_peer", "unit", 0, 1, core_compacted_below_a_peer},
	{"core_odd_answers", "unit", 0, 1, core_odd_answers},
	{0}
};
