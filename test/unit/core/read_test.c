/*-------------------------------------------------------------------------
 *
 * read_test.c
 *	  Read indexes and leases: what confirms them, and what ends them.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/core/internal.h"
#include "solo.h"

#define FIRST_CONTEXT	((UINT64_C(1) << 32) + 1)
#define LEASE			(200 * MS)

static void
set_lease(Solo *solo, RaftTime lease)
{
	RaftSettings settings = solo->core->settings;

	settings.lease = lease;
	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
}

static void
read_at(Solo *solo, uint64_t context)
{
	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_READ, .u.context = context});
}

/* Returns the answer of the last step to reads up to this context; UINT64_MAX if there is none. */
static RaftIndex
answer(const Solo *solo, uint64_t context)
{
	const RaftAction *action = solo_action(solo, RAFT_ACTION_READ);

	return action != NULL && action->u.read.context == context ? action->u.read.index : UINT64_MAX;
}

/* A peer answers everything that was sent before this moment. */
static void
answer_all(Solo *solo, RaftNodeId peer, RaftIndex match)
{
	RaftMessage ack = solo_ack(peer, solo->status.term, match);

	ack.round = solo->core->round;
	solo_receive(solo, ack);
}

/* Node 1 leads n voters in term 2, and has committed its first entry, at index 2. */
static Solo
lead(Sim *sim, uint32_t n, RaftTime lease)
{
	Solo		solo = solo_boot(sim, n, 1, 0, NULL, 0);

	solo_become_leader(&solo, 1, n);
	set_lease(&solo, lease);
	solo_durable(&solo);
	for (RaftNodeId peer = 2; peer <= n; peer++)
		answer_all(&solo, peer, 2);
	return solo;
}

/* Only answers to what was sent after the read confirm that no newer leader exists. */
static void
read_needs_new_answers(Sim *sim)
{
	Solo		solo = lead(sim, 5, 0);
	RaftMessage early = solo_ack(4, 2, 2);

	early.round = solo.core->round;
	read_at(&solo, FIRST_CONTEXT);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == UINT64_MAX,
			  "a read is answered without asking anybody");
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 5) != NULL,
			  "the others are not asked at once");
	answer_all(&solo, 2, 2);
	solo_receive(&solo, early);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == UINT64_MAX, "an old answer confirms a read");
	answer_all(&solo, 3, 2);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 2, "a quorum does not confirm a read");
}

/* All reads that arrive during a round share the next one. */
static void
read_shares_rounds(Sim *sim)
{
	Solo		solo = lead(sim, 3, 0);
	RaftMessage request = {.type = RAFT_MSG_READ,.from = 3,.term = 2};

	read_at(&solo, FIRST_CONTEXT);
	for (uint64_t i = 1; i <= 20; i++)
	{
		read_at(&solo, FIRST_CONTEXT + i);
		sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 0) == NULL,
				  "each read has a round of its own");
		request.round = i;
		solo_receive(&solo, request);
		sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 0) == NULL,
				  "each read of a peer has a round of its own");
	}
	answer_all(&solo, 2, 2);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 2, "the first round ends without an answer");
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 2) != NULL,
			  "the reads that wait get no round");
	answer_all(&solo, 2, 2);
	sim_check(sim, answer(&solo, FIRST_CONTEXT + 20) == 2, "the newest read is not answered");
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_READ_INDEX, 3)->round == 20,
			  "the newest read of a peer is not answered");
	solo_tick(&solo);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_READ) == NULL, "a read is answered twice");
}

/* If a heartbeat is lost, the next one comes early, because a read waits for it. */
static void
read_repeats_lost_heartbeat(Sim *sim)
{
	Solo		solo = lead(sim, 3, 0);
	RaftTime	start = solo.now;

	read_at(&solo, FIRST_CONTEXT);
	do
		solo_tick(&solo);
	while (solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL);
	sim_check(sim, solo.now <= start + 25 * MS,
			  "a read waits %llu ms for the next heartbeat", ULL((solo.now - start) / MS));
}

/* The commit index of a new leader may be too low. */
static void
read_waits_for_commit(Sim *sim)
{
	const RaftTerm terms[] = {1, 1};
	Solo		solo = solo_boot(sim, 3, 1, 0, terms, 2);

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	read_at(&solo, FIRST_CONTEXT);
	answer_all(&solo, 2, 1);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == UINT64_MAX,
			  "a read before a commit in the leader's own term");
	answer_all(&solo, 2, 4);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 4,
			  "a read does not contain what older leaders have committed");
}

/*
 * A round that begins during a transfer leaves the successor alone, whose campaign a heartbeat
 * would end.
 */
static void
read_during_transfer(Sim *sim)
{
	Solo		solo = lead(sim, 3, 0);

	read_at(&solo, FIRST_CONTEXT);
	read_at(&solo, FIRST_CONTEXT + 1);
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = 2});
	answer_all(&solo, 3, 2);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 2, "a read does not end");
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL &&
			  solo_sent(&solo, RAFT_MSG_APPEND, 3) != NULL, "the successor gets a heartbeat");
}

/* The answers of a peer that has lost its log, and perhaps its vote, confirm nothing. */
static void
read_lost_peer(Sim *sim)
{
	Solo		solo = lead(sim, 3, LEASE);

	solo.core->progress[0].lost = true;
	solo.now += LEASE;
	solo_tick(&solo);
	read_at(&solo, FIRST_CONTEXT);
	answer_all(&solo, 2, 2);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == UINT64_MAX && solo.status.lease_until == 0,
			  "it confirms a read");
	answer_all(&solo, 3, 2);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 2 && solo.status.lease_until != 0,
			  "the other one does not");
}

static void
read_refused(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftMessage request = {.type = RAFT_MSG_READ,.from = 3,.term = 2,.round = 8};

	read_at(&solo, FIRST_CONTEXT);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 0, "a node without a leader takes a read");
	solo = lead(sim, 3, 0);
	request.from = 7;
	solo_receive(&solo, request);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_READ_INDEX, 7)->read_index.index == 0,
			  "a stranger may read");
	request.from = 3;
	solo.core->progress[1].flags = 0;
	solo_receive(&solo, request);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_READ_INDEX, 3)->read_index.index == 0,
			  "a removed member may read");
	solo = lead(sim, 3, 0);
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = 2});
	solo_receive(&solo, request);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_READ_INDEX, 3)->read_index.index == 0,
			  "a leader that transfers the leadership takes a read");
	read_at(&solo, FIRST_CONTEXT);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 0, "it takes one of its own clients");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_WRITE_FAILED, .u.op = solo.written});
	read_at(&solo, FIRST_CONTEXT + 1);
	sim_check(sim, answer(&solo, FIRST_CONTEXT + 1) == 0,
			  "a node whose disk has failed takes a read");
	solo = solo_boot(sim, 1, 1, 0, NULL, 0);
	solo_tick(&solo);
	solo_durable(&solo);
	solo_durable(&solo);
	read_at(&solo, FIRST_CONTEXT);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 2,
			  "a node without peers does not answer at once");
}

/*
 * A follower asks its leader.  An answer to an earlier start, or to a read that was never asked, is
 * ignored.
 */
static void
read_by_follower(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	RaftMessage reply = {.type = RAFT_MSG_READ_INDEX,.from = 2,.term = 2,
	.read_index = {.index = 9}};

	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	read_at(&solo, FIRST_CONTEXT);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_READ, 2)->round == FIRST_CONTEXT,
			  "the leader is not asked");
	reply.round = 5;
	solo_receive(&solo, reply);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_READ) == NULL,
			  "an answer to an earlier start counts");
	reply.round = FIRST_CONTEXT + 1;
	solo_receive(&solo, reply);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_READ) == NULL,
			  "an answer to a later read counts");
	reply.round = FIRST_CONTEXT;
	solo_receive(&solo, reply);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 9, "the answer does not arrive");
}

/* A lease is measured from when the append was sent, and is shorter than the granted lease. */
static void
lease_is_short(Sim *sim)
{
	Solo		solo = lead(sim, 3, LEASE);
	RaftTime	sent;

	/* leave the first lease behind, and renew it with a late answer */
	solo.now += LEASE;
	solo_tick(&solo);
	sent = solo.now;
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_APPEND, 2)->append.lease == LEASE,
			  "the granted lease has another length");
	solo.now += LEASE / 2;
	answer_all(&solo, 2, 2);
	answer_all(&solo, 2, 2);
	sim_check(sim, solo.status.lease_until == sent + LEASE * 9 / 10, "the lease ends after %llu ms",
			  ULL((solo.status.lease_until - sent) / MS));
	read_at(&solo, FIRST_CONTEXT);
	sim_check(sim, answer(&solo, FIRST_CONTEXT) == 2, "the lease does not help");
	solo.now = solo.status.lease_until;
	read_at(&solo, FIRST_CONTEXT + 1);
	sim_check(sim, answer(&solo, FIRST_CONTEXT + 1) == UINT64_MAX && solo.status.lease_until == 0,
			  "the lease does not end");
}

/* Before another node is asked to campaign, the lease is over, for the rest of the term. */
static void
lease_ends_with_transfer(Sim *sim)
{
	Solo		solo = lead(sim, 3, LEASE);

	solo.now += LEASE;
	solo_tick(&solo);
	answer_all(&solo, 2, 2);
	answer_all(&solo, 3, 2);
	sim_check(sim, solo.status.lease_until != 0, "there is no lease");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = 2});
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 2) != NULL && solo.status.lease_until == 0,
			  "the lease outlives a transfer");
	solo.now += SOLO_TIMEOUT;
	answer_all(&solo, 3, 2);
	sim_check(sim, solo.core->successor == 0, "the transfer is not given up");
	solo_tick(&solo);
	answer_all(&solo, 3, 2);
	sim_check(sim, solo.status.lease_until == 0,
			  "a message that asks for an election may still arrive");
}

static bool
votes(Solo *solo, RaftTerm term, bool transfer)
{
	RaftMessage request = solo_vote_request(3, term, 9, 2);
	const RaftMessage *reply;

	request.ask.transfer = transfer;
	solo_receive(solo, request);
	reply = solo_sent(solo, RAFT_MSG_VOTE_REPLY, 3);
	if (reply != NULL)
		return reply->answer.granted;
	solo_durable(solo);
	reply = solo_sent(solo, RAFT_MSG_VOTE_REPLY, 3);
	return reply != NULL && reply->answer.granted;
}

/* The granted lease holds in every term, if the connection breaks, and after a restart. */
static void
lease_binds_followers(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	RaftMessage append = solo_append(2, 1, 1, 1, NULL, 0);
	RaftConfig	config;
	RaftRun		run = {.first = 1,.term = 1};
	RaftBoot	boot = {
		.term = 2,.first = 1,.last = 1,.commit = 1,.applied = 1,.runs = &run,.n_runs = 1,
		.configs = &config,.n_configs = 1,.lease_length = LEASE
	};

	append.append.lease = LEASE;
	solo_receive(&solo, append);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_ACCEPTED, 2) == NULL &&
			  solo_action(&solo, RAFT_ACTION_WRITE)->u.write.lease_length == LEASE,
			  "a lease is granted before it is durable");
	solo_durable(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_ACCEPTED, 2) != NULL, "a lease is not granted");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = 2});
	solo.now += LEASE - 1;
	sim_check(sim, !votes(&solo, 3, false), "it votes after its connection broke");
	solo_receive(&solo, (RaftMessage) {.type = RAFT_MSG_NEWER_TERM, .from = 3, .term = 5});
	sim_check(sim, solo.status.term == 5 && !votes(&solo, 5, false), "it votes in a newer term");
	solo_tick(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_PREVOTE, 0) == NULL ||
			  solo.core->now >= solo.core->granted_until, "it campaigns itself");
	config = *solo.status.config;

	for (int transfer = 0; transfer <= 1; transfer++)
	{
		solo = solo_boot_from(sim, &boot);
		solo.now += LEASE - 1;
		sim_check(sim, votes(&solo, 3, transfer != 0) == (transfer != 0),
				  transfer ? "it does not vote for a successor" :
				  "it forgets a granted lease at a restart");
	}
	solo = solo_boot_from(sim, &boot);
	solo.now += LEASE;
	sim_check(sim, votes(&solo, 3, false), "a granted lease does not end");
}

const SimTest read_tests[] = {
	{"read_needs_new_answers", "unit", 0, 5, read_needs_new_answers},
	{"read_shares_rounds", "unit", 0, 5, read_shares_rounds},
	{"read_repeats_lost_heartbeat", "unit", 0, 5, read_repeats_lost_heartbeat},
	{"read_waits_for_commit", "unit", 0, 5, read_waits_for_commit},
	{"read_during_transfer", "unit", 0, 5, read_during_transfer},
	{"read_lost_peer", "unit", 0, 5, read_lost_peer},
	{"read_refused", "unit", 0, 5, read_refused},
	{"read_by_follower", "unit", 0, 5, read_by_follower},
	{"lease_is_short", "unit", 0, 5, lease_is_short},
	{"lease_ends_with_transfer", "unit", 0, 5, lease_ends_with_transfer},
	{"lease_binds_followers", "unit", 0, 5, lease_binds_followers},
	{0}
};
