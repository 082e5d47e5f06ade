/*-------------------------------------------------------------------------
 *
 * remote_apply_test.c
 *	  One core, and a client that waits until a majority has applied its entry.
 *
 *-------------------------------------------------------------------------
 */
#include "solo.h"

#define V	RAFT_MEMBER_VOTER

static void
apply(Solo *solo, RaftIndex visible, RaftIndex awaited)
{
	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED,
								 .u.applied = {visible, visible, .awaited = awaited}});
}

/* A peer has all entries, and has applied this far.  Returns how far a majority has. */
static RaftIndex
hear_peer(Solo *solo, RaftNodeId from, RaftIndex applied)
{
	RaftMessage answer = solo_ack(from, 2, solo->status.last);

	answer.accepted.applied = applied;
	solo_receive(solo, answer);
	return solo->status.remote_applied;
}

/* Node 1 leads, and awaits its entry 2.  Node 2 votes, 3 has these flags, and 4 is a learner. */
static Solo
lead(Sim *sim, uint8_t flags)
{
	RaftConfig	config = {
		.index = 1,.identified = true,.n_members = 4,
		.members = {IS(1, V), IS(2, V), IS(3, flags), IS(4, RAFT_MEMBER_LEARNER)}
	};
	RaftRun		run = {.first = 1,.term = 1};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 1,.commit = 1,.applied = 1,
		.runs = &run,.n_runs = 1,.configs = &config,.n_configs = 1
	};
	Solo		solo = solo_boot_from(sim, &boot);

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	hear_peer(&solo, 2, 1);
	apply(&solo, 2, 2);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_APPEND, 2)->append.awaited == 2,
			  "a follower is not told what a client awaits");
	return solo;
}

static void
remote_apply_counts_voters_with_data(Sim *sim)
{
	Solo		solo = lead(sim, V);

	sim_check(sim, hear_peer(&solo, 4, 2) == 1, "a learner counts");
	sim_check(sim, hear_peer(&solo, 3, 2) == 2, "two of three voters are not enough");

	solo = lead(sim, V | RAFT_MEMBER_WITNESS);
	sim_check(sim, hear_peer(&solo, 3, 2) == 1, "a witness counts");
	sim_check(sim, hear_peer(&solo, 2, 2) == 2, "all voters with data are not enough");
}

/* An acknowledgement also confirms a leader's reads, so it must not answer another one's round. */
static void
remote_apply_is_reported_to_the_leader_that_asked(Sim *sim)
{
	static const RaftTerm terms[] = {1, 1, 1};
	Solo		solo = solo_boot(sim, 3, 1, 0, terms, lengthof(terms));
	RaftMessage append = solo_append(1, 4, 1, 4, NULL, 0);

	solo_receive(&solo, append);
	apply(&solo, 2, 0);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_ACCEPTED, 0) == NULL, "it reports what nobody awaits");

	append.round = 7;
	append.append.awaited = 4;
	solo_receive(&solo, append);
	apply(&solo, 3, 0);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.applied == 3,
			  "it reports another index than it has applied");

	solo_receive(&solo, solo_append(2, 9, 2, 4, NULL, 0));
	solo_durable(&solo);
	apply(&solo, 4, 0);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_ACCEPTED, 0) == NULL, "it answers a round of an earlier term");
}

const SimTest remote_apply_tests[] = {
	{"remote_apply_counts_voters_with_data", "unit", 0, 1, remote_apply_counts_voters_with_data},
	{"remote_apply_is_reported_to_the_leader_that_asked", "unit", 0, 1,
	remote_apply_is_reported_to_the_leader_that_asked},
	{0}
};
