/*-------------------------------------------------------------------------
 *
 * forward_test.c
 *	  Proposals that a follower passes to its leader: which ones the leader places, and
 *	  which ones it refuses.
 *
 *-------------------------------------------------------------------------
 */
#include "solo.h"

/* Node 1 leads three voters in term 2, with an entry at index 2. */
static Solo
lead(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 2));
	solo_receive(&solo, solo_ack(3, 2, 2));
	return solo;
}

/* Makes n proposals with consecutive serial numbers. */
static RaftEntry *
entries(uint32_t n, RaftNodeId node, uint64_t serial)
{
	RaftEntry  *made = run_alloc(n * sizeof(RaftEntry));

	for (uint32_t i = 0; i < n; i++)
		made[i] = (RaftEntry) {
			.term = 2, .kind = RAFT_ENTRY_COMMAND, .size = 8, .data = run_alloc(8),
			.origin = {.node = node, .serial = serial + i}
		};
	return made;
}

static void
receive(Solo *solo, RaftNodeId from, RaftTerm term, uint64_t serial, uint32_t n)
{
	solo_receive(solo, (RaftMessage) {
		.type = RAFT_MSG_FORWARD, .from = from, .term = term, .round = 5, .n_entries = n,
				 .entries = entries(n, from, serial)
	});
}

static bool
is_refused(const Solo *solo, RaftNodeId to, RaftRefusal reason)
{
	const RaftMessage *message = solo_sent(solo, RAFT_MSG_FORWARD_REFUSED, to);

	return message != NULL && message->forward_refused.reason == reason;
}

/* A retried proposal is not placed again, whatever is retried with it. */
static void
forward_places_once(Sim *sim)
{
	Solo		solo = lead(sim);

	receive(&solo, 2, 2, 11, 2);
	sim_check(sim, solo.status.last == 4 &&
			  solo_must_send(&solo, RAFT_MSG_APPEND, 3)->n_entries == 2, "it is not placed");
	sim_check(sim, solo_action(&solo, RAFT_ACTION_PLACED) == NULL, "this node has not proposed it");
	receive(&solo, 2, 2, 11, 2);
	receive(&solo, 2, 2, 12, 2);
	sim_check(sim, solo.status.last == 4, "it is placed again");
	sim_check(sim, solo_sent(&solo, RAFT_MSG_FORWARD_REFUSED, 0) == NULL, "a copy is refused");
	receive(&solo, 2, 2, 10, 1);
	receive(&solo, 2, 2, 13, 1);
	receive(&solo, 3, 2, 11, 1);
	sim_check(sim, solo.status.last == 7, "one that is new is not placed");
}

/* A serial number that is older than the window may have been placed. */
static void
forward_window(Sim *sim)
{
	Solo		solo = lead(sim);
	uint64_t	far = 10 * RAFT_FORWARD_WINDOW;

	receive(&solo, 2, 2, 1, 1);
	receive(&solo, 2, 2, far, 1);
	receive(&solo, 2, 2, far + 64 - RAFT_FORWARD_WINDOW, 1);
	sim_check(sim, solo.status.last == 5, "one within the window is refused");
	receive(&solo, 2, 2, far - RAFT_FORWARD_WINDOW, 1);
	sim_check(sim, solo.status.last == 5 && is_refused(&solo, 2, RAFT_REFUSED_LATE),
			  "one before the window is placed");
	for (uint64_t serial = far + 1; serial <= far + 200; serial++)
	{
		receive(&solo, 2, 2, serial, 1);
		receive(&solo, 2, 2, serial, 1);
	}
	sim_check(sim, solo.status.last == 205, "%llu of 200 are placed", ULL(solo.status.last - 5));
}

/*
 * A proposal that was refused because the log is full is not placed later: its proposer may know.
 */
static void
forward_full(Sim *sim)
{
	Solo		solo = lead(sim);

	solo.room = 2 * (RAFT_ENTRY_OVERHEAD + 8) - 1;
	receive(&solo, 2, 2, 11, 2);
	sim_check(sim, is_refused(&solo, 2, RAFT_REFUSED_FULL) && solo.status.last == 2,
			  "a full log takes it");
	solo.room = RAFT_ROOM_ENOUGH;
	receive(&solo, 2, 2, 11, 2);
	sim_check(sim, is_refused(&solo, 2, RAFT_REFUSED_FULL) && solo.status.last == 2,
			  "it is placed later");
	receive(&solo, 2, 2, 12, 2);
	receive(&solo, 2, 2, 13, 1);
	sim_check(sim, is_refused(&solo, 2, RAFT_REFUSED_FULL) && solo.status.last == 2,
			  "one that was refused together with others is placed later");
	receive(&solo, 2, 2, 14, 1);
	sim_check(sim, solo.status.last == 3, "the next one is refused, too");
}

static void
forward_refused(Sim *sim)
{
	Solo		solo = lead(sim);

	receive(&solo, 7, 2, 11, 1);
	sim_check(sim, is_refused(&solo, 7, RAFT_REFUSED_STRANGER), "a stranger may propose");
	receive(&solo, 2, 1, 11, 1);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_NEWER_TERM, 2) != NULL && solo.status.last == 2,
			  "one of an older term is placed");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = 2});
	receive(&solo, 3, 2, 11, 1);
	sim_check(sim, is_refused(&solo, 3, RAFT_REFUSED_TRANSFER),
			  "a leader that transfers the leadership places it");
	receive(&solo, 3, 3, 11, 1);
	solo_durable(&solo);
	sim_check(sim, is_refused(&solo, 3, RAFT_REFUSED_NOT_LEADER),
			  "one that does not lead places it");
}

/* A witness leads only to transfer the leadership.  Until it can, it takes no proposals, and answers no reads. */
static void
forward_to_witness(Sim *sim)
{
	RaftRun		run = {.first = 1,.term = 1};
	RaftConfig	config = {.index = 1,.identified = true,.n_members = 3,.members = {
			IS(1, RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS), IS(2, RAFT_MEMBER_VOTER),
			IS(3, RAFT_MEMBER_VOTER)
	}};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 1,.commit = 1,.applied = 1,.runs = &run,.n_runs = 1,
		.configs = &config,.n_configs = 1
	};
	Solo		solo = solo_boot_from(sim, &boot);
	RaftMessage request = solo_vote_request(2, 1, 0, 0);

	request.type = RAFT_MSG_PREVOTE;
	solo_receive(&solo, request);
	solo_become_leader(&solo, 1, 3);
	receive(&solo, 2, 2, 11, 1);
	sim_check(sim, is_refused(&solo, 2, RAFT_REFUSED_TRANSFER), "a witness places it");
	solo_receive(&solo, (RaftMessage) {.type = RAFT_MSG_READ, .from = 2, .term = 2, .round = 1});
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_READ_INDEX, 2)->read_index.index == 0,
			  "a witness answers a read");
}

static bool
forwards(Solo *solo, RaftTerm term, uint32_t n, RaftRefusal reason)
{
	RaftEvent	event = {.type = RAFT_EVENT_FORWARD};
	const RaftAction *refused;

	event.u.forward.entries = entries(n, 1, 11);
	event.u.forward.n_entries = n;
	event.u.forward.term = term;
	solo_step(solo, event);
	refused = solo_action(solo, RAFT_ACTION_REFUSED);
	sim_check(solo->sim, refused == NULL || refused->u.refused.reason == reason,
			  "it is refused for another reason");
	return refused == NULL && solo_must_send(solo, RAFT_MSG_FORWARD, 2)->n_entries == n;
}

/* What a follower passes on, and what it does not. */
static void
forward_by_follower(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	RaftMessage refusal = {
		.type = RAFT_MSG_FORWARD_REFUSED,.from = 2,.term = 3,.round = 11,
		.forward_refused = {.reason = RAFT_REFUSED_FULL}
	};

	sim_check(sim, !forwards(&solo, 2, 1, RAFT_REFUSED_NOT_LEADER), "there is no leader");
	solo_receive(&solo, solo_append(3, 1, 1, 1, NULL, 0));
	sim_check(sim, !forwards(&solo, 3, 1, RAFT_REFUSED_NOT_LEADER),
			  "a message with a term that is not durable");
	solo_durable(&solo);
	sim_check(sim, !forwards(&solo, 2, 1, RAFT_REFUSED_NOT_LEADER),
			  "an attempt of the previous term is retried");
	sim_check(sim, !forwards(&solo, 3, 2000, RAFT_REFUSED_SIZE), "a message without a limit");
	sim_check(sim, forwards(&solo, 3, 2, RAFT_REFUSED_NOT_LEADER), "proposals are not passed on");
	solo_receive(&solo, refusal);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_FORWARD_REFUSED)->u.forward_refused.round == 11 &&
			  solo_action(&solo, RAFT_ACTION_FORWARD_REFUSED)->u.forward_refused.reason ==
			  RAFT_REFUSED_FULL, "the host is not told of a refusal");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_WRITE_FAILED, .u.op = solo.written});
	sim_check(sim, !forwards(&solo, 3, 1, RAFT_REFUSED_STOPPED),
			  "a node whose disk has failed passes it on");
}

const SimTest forward_tests[] = {
	{"forward_places_once", "unit", 0, 5, forward_places_once},
	{"forward_window", "unit", 0, 5, forward_window},
	{"forward_full", "unit", 0, 5, forward_full},
	{"forward_refused", "unit", 0, 5, forward_refused},
	{"forward_to_witness", "unit", 0, 5, forward_to_witness},
	{"forward_by_follower", "unit", 0, 5, forward_by_follower},
	{0}
};
