/*-------------------------------------------------------------------------
 *
 * witness_test.c
 *	  One core as a witness, a member without data.
 *
 *-------------------------------------------------------------------------
 */
#include "solo.h"

#define V	RAFT_MEMBER_VOTER
#define W	RAFT_MEMBER_WITNESS

/* Starts node 1 with entries 1 to 3 of term 1, the first one committed. */
static Solo
boot_with(Sim *sim, const RaftConfig *config)
{
	RaftRun		run = {.first = 1,.term = 1};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 3,.commit = 1,.applied = 1,
		.runs = &run,.n_runs = 1,.configs = config,.n_configs = 1
	};

	return solo_boot_from(sim, &boot);
}

/* Node 1 is a witness, nodes 2 and 3 have data. */
static Solo
begin(Sim *sim)
{
	RaftConfig	config = {
		.index = 1,.identified = true,.n_members = 4,
		.members = {IS(1, V | W), IS(2, V), IS(3, V), IS(4, RAFT_MEMBER_LEARNER | W)}
	};

	return boot_with(sim, &config);
}

/* A member with this number of entries asks for a pre-vote.  Returns the answer. */
static bool
ask(Solo *solo, RaftNodeId from, RaftIndex last)
{
	RaftMessage request = solo_vote_request(from, 1, last, 1);

	request.type = RAFT_MSG_PREVOTE;
	solo_receive(solo, request);
	return solo_must_send(solo, RAFT_MSG_PREVOTE_REPLY, from)->answer.granted;
}

/*
 * Returns true if it asks for votes within three more timeouts, which take nine election timeouts
 * at most.
 */
static bool
campaigns(Solo *solo)
{
	for (int i = 0; i < 3; i++)
	{
		solo_tick(solo);
		if (solo_sent(solo, RAFT_MSG_PREVOTE, 0) != NULL)
			return true;
	}
	return false;
}

/* A witness campaigns only if it has refused a member that does not have its entries. */
static void
witness_campaigns_when_needed(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftTime	asked;

	sim_check(sim, !campaigns(&solo), "a witness campaigns by itself");
	sim_check(sim, ask(&solo, 2, 3), "a log that is as new gets no vote");
	sim_check(sim, !campaigns(&solo), "it campaigns against one that can win");

	asked = solo.now;
	sim_check(sim, !ask(&solo, 2, 2), "a log that does not have an entry gets the vote");
	solo.now += 50 * MS;
	sim_check(sim, !ask(&solo, 3, 2), "another log that does not have an entry gets the vote");
	sim_check(sim, campaigns(&solo) && solo.now <= asked + 100 * MS,
			  "nobody brings the entry that the others do not have");

	solo_receive(&solo, solo_append(1, 3, 1, 1, NULL, 0));
	sim_check(sim, !campaigns(&solo), "it campaigns again after it heard a leader");
	solo_receive(&solo, solo_append(1, 3, 1, 1, NULL, 0));
	sim_check(sim, !ask(&solo, 3, 2), "it votes though it hears its leader");
	sim_check(sim, !campaigns(&solo), "it campaigns for one that only does not hear the leader");
}

/*
 * The others may be learners according to their own logs, and only the witness knows that they
 * vote now.  Then nobody asks it.
 */
static void
witness_campaigns_if_nobody_asks(Sim *sim)
{
	Solo		solo = begin(sim);
	bool		campaigned = false;

	for (int i = 0; i < 4 && !campaigned; i++)
		campaigned = campaigns(&solo);
	sim_check(sim, campaigned, "everybody waits for a candidate");
	solo_receive(&solo, solo_append(1, 3, 1, 1, NULL, 0));
	sim_check(sim, !campaigns(&solo), "it does not wait, although it has just heard a leader");
}

/* The witness leads in term 2.  Its first entry is 4. */
static Solo
lead(Sim *sim)
{
	Solo		solo = begin(sim);

	(void) ask(&solo, 2, 2);
	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	return solo;
}

/* It takes no proposals, and transfers the leadership to the first data node that has all entries. */
static void
witness_transfers_leadership(Sim *sim)
{
	Solo		solo = lead(sim);

	solo_propose(&solo, 1);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_REFUSED)->u.refused.reason == RAFT_REFUSED_TRANSFER &&
			  !solo.status.may_configure, "a witness takes proposals");
	solo_receive(&solo, solo_ack(4, 2, 4));
	solo_receive(&solo, solo_ack(2, 2, 3));
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 0) == NULL,
			  "it transfers the leadership to one that cannot lead");
	solo_receive(&solo, solo_ack(2, 2, 4));
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 2) != NULL, "it does not transfer the leadership");
}

/* A witness drops entries that a leader has dropped, and those that every member has. */
static void
witness_keeps_entries(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftMessage append = solo_append(1, 3, 1, 3, NULL, 0);

	solo_receive(&solo, append);
	sim_check(sim, solo.status.commit == 3 && solo.status.applied == 1,
			  "it drops what was only committed");
	append.append.floor = 2;
	solo_receive(&solo, append);
	sim_check(sim, solo.status.applied == 2, "it keeps what everybody has");
	append.append.first = 4;
	solo_receive(&solo, append);
	sim_check(sim, solo.status.applied == 3, "it keeps what its leader has dropped");
}

/* It waits for a healthy data node, although a stuck one has all entries first. */
static void
witness_prefers_the_healthy(Sim *sim)
{
	Solo		solo = lead(sim);
	RaftMessage stuck = solo_ack(2, 2, 4);

	stuck.accepted.health = RAFT_STUCK;
	solo_receive(&solo, solo_ack(3, 2, 3));
	solo_receive(&solo, stuck);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 0) == NULL, "a stuck node is to lead");
	solo_receive(&solo, solo_ack(3, 2, 4));
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 3) != NULL, "the healthy one is not");
}

/* It has no tables, so it sends a stuck node to another member for a snapshot. */
static void
witness_gives_no_snapshot(Sim *sim)
{
	Solo		solo = lead(sim);
	RaftMessage stuck = solo_ack(2, 2, 3);
	RaftMessage healthy = solo_ack(3, 2, 3);

	stuck.accepted.health = RAFT_STUCK;
	healthy.accepted.applied = solo.status.applied;
	solo_receive(&solo, healthy);
	solo_receive(&solo, stuck);
	while (solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL && solo.status.role == RAFT_LEADER)
		solo_tick(&solo);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_APPEND, 2)->append.source == 3,
			  "the source is not the node with data");
}

/* A leader expects a witness with a full log to make room, but not a data node that must apply. */
static void
witness_can_make_room(Sim *sim)
{
	RaftConfig	config = {
		.index = 1,.identified = true,.n_members = 3,.members = {IS(1, V), IS(2, V), IS(3, V | W)}
	};
	Solo		solo = boot_with(sim, &config);

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	for (RaftNodeId peer = 2; peer <= 3; peer++)
	{
		RaftMessage full = solo_ack(peer, 2, 4);

		full.accepted.room = 0;
		solo_receive(&solo, full);
		sim_check(sim, raft_core_quorum_room(solo.core, true) == (peer == 3 ? RAFT_ROOM_ENOUGH : 0),
				  "the room of node %u is misjudged", peer);
	}
}

const SimTest witness_tests[] = {
	{"witness_campaigns_when_needed", "unit", 0, 1, witness_campaigns_when_needed},
	{"witness_campaigns_if_nobody_asks", "unit", 0, 1, witness_campaigns_if_nobody_asks},
	{"witness_transfers_leadership", "unit", 0, 1, witness_transfers_leadership},
	{"witness_keeps_entries", "unit", 0, 1, witness_keeps_entries},
	{"witness_prefers_the_healthy", "unit", 0, 1, witness_prefers_the_healthy},
	{"witness_gives_no_snapshot", "unit", 0, 1, witness_gives_no_snapshot},
	{"witness_can_make_room", "unit", 0, 1, witness_can_make_room},
	{0}
};
