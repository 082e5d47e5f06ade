/*-------------------------------------------------------------------------
 *
 * transfer_test.c
 *	  Transfer of leadership, successful or not.
 *
 *-------------------------------------------------------------------------
 */
#include "../../src/raft/core/internal.h"
#include "solo.h"

/* Node 1 leads three voters in term 2.  Node 2 has all of its log, and node 3 nothing. */
static Solo
begin(Lab *lab)
{
	Solo		solo = solo_boot(lab, 3, 1, 0, NULL, 0);

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 2));
	return solo;
}

static void
transfer(Solo *solo, RaftNodeId to)
{
	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = to});
}

static bool
is_refused(const Solo *solo, RaftRefusal reason)
{
	const RaftAction *action = solo_action(solo, RAFT_ACTION_REFUSED);

	return action != NULL && action->u.refused.reason == reason;
}

/* The successor gets all entries first.  Meanwhile the leader refuses proposals. */
static void
transfer_brings_up_to_date(Lab *lab)
{
	Solo		solo = begin(lab);

	solo_propose(&solo, 1);
	transfer(&solo, 2);
	lab_check(lab, solo_action(&solo, RAFT_ACTION_TRANSFER)->u.transfer.to == 2 &&
			  solo_sent(&solo, RAFT_MSG_TRANSFER, 2) == NULL, "one that lacks an entry is to lead");
	solo_propose(&solo, 1);
	lab_check(lab, is_refused(&solo, RAFT_REFUSED_TRANSFER), "more is proposed meanwhile");
	solo_receive(&solo, solo_ack(2, 2, 3));
	lab_check(lab, solo_sent(&solo, RAFT_MSG_TRANSFER, 2) != NULL, "it is not told when it has all");
	while (solo_sent(&solo, RAFT_MSG_TRANSFER, 2) == NULL && solo.status.role == RAFT_LEADER)
	{
		solo_tick(&solo);
		lab_check(lab, solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL, "a heartbeat ends its campaign");
	}
	solo_receive(&solo, solo_vote_request(2, 3, 3, 2));
	lab_check(lab, solo.status.role == RAFT_LEADER, "who hears the leader, or is it, votes for anybody");
}

/* Bug 22: a successor that is dead or lags behind costs only an election timeout. */
static void
transfer_given_up(Lab *lab)
{
	for (RaftNodeId to = 2; to <= 3; to++)
	{
		Solo		solo = begin(lab);
		RaftTime	start = solo.now;

		solo_receive(&solo, solo_ack(3, 2, 1));
		transfer(&solo, to);
		do
		{
			solo_tick(&solo);
			solo_receive(&solo, solo_ack(5 - to, 2, 5 - to == 2 ? 2 : 1));
		}
		while (solo.now < start + SOLO_TIMEOUT);
		solo_tick(&solo);
		solo_propose(&solo, 1);
		lab_check(lab, solo.status.role == RAFT_LEADER && solo_action(&solo, RAFT_ACTION_PLACED) != NULL,
				  "the leader waits for node %u for ever", to);
	}
}

static void
transfer_refused(Lab *lab)
{
	Solo		solo = begin(lab);

	transfer(&solo, 1);
	lab_check(lab, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to itself");
	transfer(&solo, 7);
	lab_check(lab, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to a stranger");
	transfer(&solo, 3);
	lab_check(lab, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to one that was never heard");
	transfer(&solo, 0);
	lab_check(lab, solo_sent(&solo, RAFT_MSG_TRANSFER, 2) != NULL, "the best one is not found");
	solo = begin(lab);
	solo.core->progress[0].lost = true;
	transfer(&solo, 0);
	lab_check(lab, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to one that has lost its log");
	solo = solo_boot(lab, 3, 1, 0, NULL, 0);
	transfer(&solo, 2);
	lab_check(lab, is_refused(&solo, RAFT_REFUSED_NOT_LEADER), "by one that does not lead");
}

/* The successor campaigns at once, and nodes that hear the leader vote for it. */
static void
transfer_lifts_stickiness(Lab *lab)
{
	Solo		solo = solo_boot(lab, 3, 2, 0, NULL, 0);
	RaftMessage invitation = {.type = RAFT_MSG_TRANSFER, .from = 2, .term = 2, .round = 1};
	RaftMessage request;

	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	invitation.from = 3;
	solo_receive(&solo, invitation);
	lab_check(lab, solo.status.role == RAFT_FOLLOWER, "anybody may tell it to campaign");
	invitation.from = 2;
	solo_receive(&solo, invitation);
	lab_check(lab, solo_must_send(&solo, RAFT_MSG_PREVOTE, 3)->ask.transfer, "it does not say who wants that");

	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	request = solo_vote_request(3, 2, 1, 1);
	request.type = RAFT_MSG_PREVOTE;
	solo_receive(&solo, request);
	lab_check(lab, !solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted, "it would vote for anybody");
	request.ask.transfer = true;
	solo_receive(&solo, request);
	lab_check(lab, solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted, "it would not vote for the successor");
	request.type = RAFT_MSG_VOTE;
	request.term = 3;
	solo_receive(&solo, request);
	solo_durable(&solo);
	lab_check(lab, solo_must_send(&solo, RAFT_MSG_VOTE_REPLY, 3)->answer.granted, "it does not vote for the successor");
}

/*
 * A node that has just started knows no leader, and can be asked to lead.  A leader
 * ignores such a request.
 */
static void
transfer_from_nowhere(Lab *lab)
{
	Solo		solo = begin(lab);
	RaftMessage invitation = {.type = RAFT_MSG_TRANSFER, .from = 2, .term = 2, .round = 1};

	solo_receive(&solo, invitation);
	lab_check(lab, solo.status.role == RAFT_LEADER, "a leader campaigns");
	solo = solo_boot(lab, 3, 2, 0, NULL, 0);
	solo_receive(&solo, invitation);
	lab_check(lab, solo.status.role == RAFT_PRECANDIDATE, "who knows no leader cannot be the next one");
}

/* A removed leader without a possible successor steps down nevertheless. */
static void
transfer_to_nobody(Lab *lab)
{
	Solo		solo = begin(lab);

	solo.core->progress[0].contact = solo.core->progress[1].contact = 0;
	solo.core->configs[0].members[0].flags = RAFT_MEMBER_LEARNER;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TICK});
	lab_check(lab, solo.status.role == RAFT_FOLLOWER, "it leads on");
}

/* In a healthy group a transfer takes a moment, and nothing is lost. */
static void
transfer_in_a_group(Lab *lab)
{
	RaftNodeId	leader;

	cluster_init(lab, 3);
	leader = cluster_one_leader(lab);
	for (uint64_t i = 1; i <= 10; i++)
	{
		RaftNodeId	next = cluster_nth(lab, leader, (uint32_t) rng_between(&lab->rng_test, 1, 2));

		cluster_one(lab, cluster_number(i), 3, true);
		node_step(lab, &lab->nodes[leader], &(RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = next});
		cluster_sleep(lab, 100 * MS);
		lab_check(lab, lab->nodes[next].status.role == RAFT_LEADER, "node %u does not lead after 100 ms", next);
		leader = next;
	}
}

static void
resign(Solo *solo)
{
	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_RESIGN});
}

/* A leader that is about to stop waits for no answer: it would not live to hear it. */
static void
transfer_resigns(Lab *lab)
{
	Solo		solo = begin(lab);
	RaftMessage preferred = solo_ack(3, 2, 1);

	solo_propose(&solo, 1);
	resign(&solo);
	lab_check(lab, solo_must_send(&solo, RAFT_MSG_TRANSFER, 2)->transfer.resigned, "the successor waits for a leader that is gone");
	lab_check(lab, solo.status.role == RAFT_FOLLOWER, "it leads on");
	resign(&solo);
	lab_check(lab, solo_sent(&solo, RAFT_MSG_TRANSFER, 0) == NULL, "one that does not lead hands over");

	solo = solo_boot(lab, 3, 2, 0, NULL, 0);
	solo_receive(&solo, (RaftMessage) {.type = RAFT_MSG_TRANSFER, .from = 2, .term = 2, .round = 1, .transfer = {.resigned = true}});
	solo_durable(&solo);
	lab_check(lab, solo_must_send(&solo, RAFT_MSG_VOTE, 3)->ask.transfer, "the successor first asks whether it could win");

	solo = begin(lab);
	preferred.accepted.priority = 1;
	solo_receive(&solo, preferred);
	resign(&solo);
	lab_check(lab, solo_sent(&solo, RAFT_MSG_TRANSFER, 3) != NULL, "of two with the same log it is not the preferred one");

	solo = begin(lab);
	solo_receive(&solo, preferred);
	transfer(&solo, 2);
	resign(&solo);
	lab_check(lab, solo_sent(&solo, RAFT_MSG_TRANSFER, 3) == NULL, "two are told to lead");

	solo = begin(lab);
	solo.core->progress[0].contact = 0;
	resign(&solo);
	lab_check(lab, solo_sent(&solo, RAFT_MSG_TRANSFER, 0) == NULL && solo.status.role == RAFT_FOLLOWER,
			  "one that is not there is to lead");
}

/* The next leader is there after an election, and not after a timeout. */
static void
transfer_before_a_stop(Lab *lab)
{
	cluster_init(lab, 3);
	for (uint64_t i = 1; i <= 10; i++)
	{
		RaftNodeId	leader = cluster_one_leader(lab);

		cluster_one(lab, cluster_number(i), 3, true);
		cluster_start(lab, leader, cluster_number(100 + i));
		node_step(lab, &lab->nodes[leader], &(RaftEvent) {.type = RAFT_EVENT_RESIGN});
		cluster_sleep(lab, 2 * MS); /* what was sent arrives, though its sender is gone */
		cluster_crash(lab, leader);
		cluster_sleep(lab, 50 * MS);
		lab_check(lab, lab->nodes[cluster_nth(lab, leader, 1)].status.role == RAFT_LEADER ||
				  lab->nodes[cluster_nth(lab, leader, 2)].status.role == RAFT_LEADER,
				  "there is no leader 50 ms after node %u has stopped", leader);
		cluster_restart(lab, leader);
	}
}

/* Ticks, and answers of node 2, until the leadership is handed over; returns how long that took. */
static RaftTime
until_handed_over(Solo *solo, RaftMessage answer)
{
	RaftTime	start = solo->now;

	do
	{
		lab_check(solo->lab, solo->now < start + 1000 * SOLO_TIMEOUT, "the preferred one never leads");
		solo_receive(solo, answer);
		solo_tick(solo);
	}
	while (solo_action(solo, RAFT_ACTION_TRANSFER) == NULL);
	return solo->now - start;
}

/* One that is preferred leads when it has been fit to for a while; who cannot win is tried less and less often. */
static void
transfer_to_preferred(Lab *lab)
{
	Solo		solo = begin(lab);
	RaftMessage answer = solo_ack(2, 2, 2);
	RaftTime	first;
	RaftTime	second;

	answer.accepted.priority = 1;
	first = until_handed_over(&solo, answer);
	lab_check(lab, first >= 10 * SOLO_TIMEOUT, "it is preferred after %llu us", (unsigned long long) first);
	second = until_handed_over(&solo, answer);	/* given up */
	lab_check(lab, solo_action(&solo, RAFT_ACTION_TRANSFER)->u.transfer.to == 0 && second <= 2 * SOLO_TIMEOUT,
			  "it is not given up");
	second += until_handed_over(&solo, answer);
	lab_check(lab, second >= 10 * SOLO_TIMEOUT, "one that did not win is tried again after %llu us", (unsigned long long) second);

}

/* Who was not there for a moment, or lags behind, or while members change, has to wait again. */
static void
transfer_waits_for_fitness(Lab *lab)
{
	RaftMessage answer = solo_ack(2, 2, 2);

	answer.accepted.priority = 1;
	for (int reason = 0; reason < 3; reason++)
	{
		Solo		solo = begin(lab);
		RaftIndex	config = solo.core->configs[0].index;
		RaftTime	start = solo.now;
		RaftTime	interrupted = 0;

		while (solo_action(&solo, RAFT_ACTION_TRANSFER) == NULL)
		{
			if (interrupted == 0 && solo.now > start + 9 * SOLO_TIMEOUT)
			{
				interrupted = solo.now;
				if (reason == 0)
					solo.core->progress[0].contact = 0;
				else if (reason == 1)
					solo.core->progress[0].kept_up = false;
				else
					solo.core->configs[0].index = solo.status.commit + 1;
				solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TICK});
				solo.core->configs[0].index = config;
			}
			solo_receive(&solo, answer);
			solo_receive(&solo, solo_ack(3, 2, 2));
			solo_tick(&solo);
			lab_check(lab, solo.now < start + 100 * SOLO_TIMEOUT, "the preferred one never leads");
		}
		lab_check(lab, solo.now >= interrupted + 10 * SOLO_TIMEOUT, "it leads %llu us after it was not fit to (%d)",
				  (unsigned long long) (solo.now - interrupted), reason);
	}
}

static void
transfer_to_most_preferred(Lab *lab)
{
	for (RaftNodeId preferred = 2; preferred <= 3; preferred++)
	{
		Solo		solo = begin(lab);
		RaftMessage answers[2] = {solo_ack(2, 2, 2), solo_ack(3, 2, 2)};

		answers[0].accepted.priority = answers[1].accepted.priority = 1;
		answers[preferred - 2].accepted.priority = 2;
		while (solo_action(&solo, RAFT_ACTION_TRANSFER) == NULL)
		{
			solo_receive(&solo, answers[0]);
			solo_receive(&solo, answers[1]);
			solo_tick(&solo);
		}
		lab_check(lab, solo_action(&solo, RAFT_ACTION_TRANSFER)->u.transfer.to == preferred, "a higher priority is passed over");
	}
}

static void
prefer(Lab *lab, RaftNodeId id)
{
	RaftSettings settings = lab->settings.core;

	settings.priority = 1;
	node_step(lab, &lab->nodes[id], &(RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
}

/* It leads, and goes on leading; when it was away it leads again, and not at once. */
static void
transfer_by_priority(Lab *lab)
{
	RaftNodeId	preferred;

	cluster_init(lab, 3);
	preferred = cluster_nth(lab, cluster_one_leader(lab), 1);
	prefer(lab, preferred);
	cluster_sleep(lab, 4 * T);
	lab_check(lab, cluster_one_leader(lab) == preferred, "node %u does not lead, though it is preferred", preferred);
	cluster_disconnect(lab, preferred);
	cluster_one(lab, cluster_number(1), 2, true);
	cluster_connect(lab, preferred);
	cluster_sleep(lab, 2 * T);
	lab_check(lab, cluster_one_leader(lab) != preferred, "who has just come back leads at once");
	cluster_sleep(lab, 3 * T);
	lab_check(lab, cluster_one_leader(lab) == preferred, "node %u does not lead again", preferred);
	cluster_sleep(lab, 4 * T);
	lab_check(lab, cluster_one_leader(lab) == preferred, "node %u has lost the leadership", preferred);
}

const LabTest transfer_tests[] = {
	{"transfer_brings_up_to_date", "unit", 0, 1, transfer_brings_up_to_date},
	{"transfer_given_up", "lesson", 0, 3, transfer_given_up},
	{"transfer_refused", "unit", 0, 1, transfer_refused},
	{"transfer_lifts_stickiness", "unit", 0, 1, transfer_lifts_stickiness},
	{"transfer_from_nowhere", "unit", 0, 1, transfer_from_nowhere},
	{"transfer_to_nobody", "unit", 0, 1, transfer_to_nobody},
	{"transfer_in_a_group", "lesson", 0, 0, transfer_in_a_group},
	{"transfer_resigns", "unit", 0, 1, transfer_resigns},
	{"transfer_before_a_stop", "lesson", 0, 0, transfer_before_a_stop},
	{"transfer_to_preferred", "unit", 0, 1, transfer_to_preferred},
	{"transfer_waits_for_fitness", "unit", 0, 1, transfer_waits_for_fitness},
	{"transfer_to_most_preferred", "unit", 0, 1, transfer_to_most_preferred},
	{"transfer_by_priority", "lesson", 0, 0, transfer_by_priority},
	{0}
};
