/*-------------------------------------------------------------------------
 *
 * transfer_test.c
 *	  Transfer of leadership at one core, successful or not.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/core/internal.h"
#include "solo.h"

/* Node 1 leads three voters in term 2.  Node 2 has all of its log, and node 3 nothing. */
static Solo
begin(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);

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
transfer_brings_up_to_date(Sim *sim)
{
	Solo		solo = begin(sim);

	solo_propose(&solo, 1);
	transfer(&solo, 2);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_TRANSFER)->u.transfer.to == 2 &&
			  solo_sent(&solo, RAFT_MSG_TRANSFER, 2) == NULL, "one that does not have an entry is to lead");
	solo_propose(&solo, 1);
	sim_check(sim, is_refused(&solo, RAFT_REFUSED_TRANSFER), "more is proposed meanwhile");
	solo_receive(&solo, solo_ack(2, 2, 3));
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 2) != NULL,
			  "it is not told when it has all");
	while (solo_sent(&solo, RAFT_MSG_TRANSFER, 2) == NULL && solo.status.role == RAFT_LEADER)
	{
		solo_tick(&solo);
		sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL,
				  "a heartbeat ends its campaign");
	}
	solo_receive(&solo, solo_vote_request(2, 3, 3, 2));
	sim_check(sim, solo.status.role == RAFT_LEADER,
			  "who hears the leader, or is it, votes for anybody");
}

/* A successor that is dead or lags behind costs only an election timeout. */
static void
transfer_given_up(Sim *sim)
{
	for (RaftNodeId to = 2; to <= 3; to++)
	{
		Solo		solo = begin(sim);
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
		sim_check(sim, solo.status.role == RAFT_LEADER &&
				  solo_action(&solo, RAFT_ACTION_PLACED) != NULL,
				  "the leader waits for node %u for ever", to);
	}
}

static void
transfer_refused(Sim *sim)
{
	Solo		solo = begin(sim);

	transfer(&solo, 1);
	sim_check(sim, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to itself");
	transfer(&solo, 7);
	sim_check(sim, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to a stranger");
	transfer(&solo, 3);
	sim_check(sim, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to one that was never heard");
	transfer(&solo, 0);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 2) != NULL, "the best one is not found");
	solo = begin(sim);
	solo.core->progress[0].lost = true;
	transfer(&solo, 0);
	sim_check(sim, is_refused(&solo, RAFT_REFUSED_SUCCESSOR), "to one that has lost its log");
	solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	transfer(&solo, 2);
	sim_check(sim, is_refused(&solo, RAFT_REFUSED_NOT_LEADER), "by one that does not lead");
}

/* The successor campaigns at once, and nodes that hear the leader vote for it. */
static void
transfer_lifts_stickiness(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	RaftMessage invitation = {.type = RAFT_MSG_TRANSFER,.from = 2,.term = 2,.round = 1};
	RaftMessage request;

	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	invitation.from = 3;
	solo_receive(&solo, invitation);
	sim_check(sim, solo.status.role == RAFT_FOLLOWER, "anybody may tell it to campaign");
	invitation.from = 2;
	solo_receive(&solo, invitation);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_PREVOTE, 3)->ask.transfer,
			  "it does not say who wants that");

	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	request = solo_vote_request(3, 2, 1, 1);
	request.type = RAFT_MSG_PREVOTE;
	solo_receive(&solo, request);
	sim_check(sim, !solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted,
			  "it would vote for anybody");
	request.ask.transfer = true;
	solo_receive(&solo, request);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_PREVOTE_REPLY, 3)->answer.granted,
			  "it would not vote for the successor");
	request.type = RAFT_MSG_VOTE;
	request.term = 3;
	solo_receive(&solo, request);
	solo_durable(&solo);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_VOTE_REPLY, 3)->answer.granted,
			  "it does not vote for the successor");
}

/*
 * A node that has just started knows no leader, and can be asked to lead.  A leader
 * ignores such a request.
 */
static void
transfer_from_nowhere(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftMessage invitation = {.type = RAFT_MSG_TRANSFER,.from = 2,.term = 2,.round = 1};

	solo_receive(&solo, invitation);
	sim_check(sim, solo.status.role == RAFT_LEADER, "a leader campaigns");
	solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	solo_receive(&solo, invitation);
	sim_check(sim, solo.status.role == RAFT_PRECANDIDATE,
			  "who knows no leader cannot be the next one");
}

/* A removed leader without a possible successor steps down nevertheless. */
static void
transfer_to_nobody(Sim *sim)
{
	Solo		solo = begin(sim);

	solo.core->progress[0].contact = solo.core->progress[1].contact = 0;
	solo.core->configs[0].members[0].flags = RAFT_MEMBER_LEARNER;
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TICK});
	sim_check(sim, solo.status.role == RAFT_FOLLOWER, "it leads on");
}

static void
resign(Solo *solo)
{
	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_RESIGN});
}

/* A leader that is about to stop waits for no answer: it would not live to hear it. */
static void
transfer_resigns(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftMessage preferred = solo_ack(3, 2, 1);

	solo_propose(&solo, 1);
	resign(&solo);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_TRANSFER, 2)->transfer.resigned,
			  "the successor waits for a leader that is gone");
	sim_check(sim, solo.status.role == RAFT_FOLLOWER, "it leads on");
	resign(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 0) == NULL,
			  "one that does not lead transfers the leadership");

	solo = solo_boot(sim, 3, 2, 0, NULL, 0);
	solo_receive(&solo, (RaftMessage) {.type = RAFT_MSG_TRANSFER, .from = 2, .term = 2, .round = 1,
									   .transfer = {.resigned = true}});
	solo_durable(&solo);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_VOTE, 3)->ask.transfer,
			  "the successor first asks whether it could win");

	solo = begin(sim);
	preferred.accepted.priority = 1;
	solo_receive(&solo, preferred);
	resign(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 3) != NULL,
			  "of two with the same log it is not the preferred one");

	solo = begin(sim);
	solo_receive(&solo, preferred);
	transfer(&solo, 2);
	resign(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 3) == NULL, "two are told to lead");

	solo = begin(sim);
	solo.core->progress[0].contact = 0;
	resign(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 0) == NULL &&
			  solo.status.role == RAFT_FOLLOWER, "one that is not there is to lead");
}

/* Ticks, and answers of node 2, until the leadership is handed over; returns how long that took. */
static RaftTime
until_transferred(Solo *solo, RaftMessage answer)
{
	RaftTime	start = solo->now;

	do
	{
		sim_check(solo->sim, solo->now < start + 1000 * SOLO_TIMEOUT,
				  "the preferred one never leads");
		solo_receive(solo, answer);
		solo_tick(solo);
	}
	while (solo_action(solo, RAFT_ACTION_TRANSFER) == NULL);
	return solo->now - start;
}

/*
 * One that is preferred leads when it has been fit to for a while; who cannot win is tried less and
 * less often.
 */
static void
transfer_to_preferred(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftMessage answer = solo_ack(2, 2, 2);
	RaftTime	first;
	RaftTime	second;

	answer.accepted.priority = 1;
	first = until_transferred(&solo, answer);
	sim_check(sim, first >= 10 * SOLO_TIMEOUT, "it is preferred after %llu us",
			  (unsigned long long) first);
	second = until_transferred(&solo, answer);	/* given up */
	sim_check(sim, solo_action(&solo, RAFT_ACTION_TRANSFER)->u.transfer.to == 0 &&
			  second <= 2 * SOLO_TIMEOUT, "it is not given up");
	second += until_transferred(&solo, answer);
	sim_check(sim, second >= 10 * SOLO_TIMEOUT, "one that did not win is tried again after %llu us",
			  (unsigned long long) second);

}

/* Who was not there for a moment, or lags behind, or while members change, has to wait again. */
static void
transfer_waits_for_fitness(Sim *sim)
{
	RaftMessage answer = solo_ack(2, 2, 2);

	answer.accepted.priority = 1;
	for (int reason = 0; reason < 3; reason++)
	{
		Solo		solo = begin(sim);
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
			sim_check(sim, solo.now < start + 100 * SOLO_TIMEOUT, "the preferred one never leads");
		}
		sim_check(sim, solo.now >= interrupted + 10 * SOLO_TIMEOUT,
				  "it leads %llu us after it was not fit to (%d)",
				  (unsigned long long) (solo.now - interrupted), reason);
	}
}

static void
transfer_to_most_preferred(Sim *sim)
{
	for (RaftNodeId preferred = 2; preferred <= 3; preferred++)
	{
		Solo		solo = begin(sim);
		RaftMessage answers[2] = {solo_ack(2, 2, 2), solo_ack(3, 2, 2)};

		answers[0].accepted.priority = answers[1].accepted.priority = 1;
		answers[preferred - 2].accepted.priority = 2;
		while (solo_action(&solo, RAFT_ACTION_TRANSFER) == NULL)
		{
			solo_receive(&solo, answers[0]);
			solo_receive(&solo, answers[1]);
			solo_tick(&solo);
		}
		sim_check(sim, solo_action(&solo, RAFT_ACTION_TRANSFER)->u.transfer.to == preferred,
				  "a higher priority is passed over");
	}
}

/* Entries that one step could not send do not count for a peer, unlike those that are batched. */
static void
transfer_avoids_a_backlog(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftMessage preferred = solo_ack(3, 2, 2);

	preferred.accepted.priority = 1;
	solo_receive(&solo, preferred);
	solo.core->settings.max_batch_bytes = RAFT_ENTRY_OVERHEAD;
	solo_propose(&solo, RAFT_MAX_BURST + 1);
	solo_receive(&solo, solo_ack(2, 2, 3));
	transfer(&solo, 0);
	sim_check(sim, solo.core->successor == 2, "the peer that was sent everything is passed over");
}

/* A host that drains its clients chooses the time of a transfer, but only between healthy nodes. */
static void
transfer_waits_for_the_host(Sim *sim)
{
	static const struct
	{
		uint8_t		flags;		/* of the leader, which no longer votes */
		bool		is_stuck;
		RaftHealth	peer;
		bool		waits;
	}			cases[] = {
		{RAFT_MEMBER_LEARNER, false, RAFT_HEALTHY, true},
		{RAFT_MEMBER_LEARNER, false, RAFT_LAGGING, false},
		{RAFT_MEMBER_LEARNER, true, RAFT_HEALTHY, false},
		{RAFT_MEMBER_LEARNER | RAFT_MEMBER_WITNESS, false, RAFT_HEALTHY, false}
	};

	for (uint32_t i = 0; i < lengthof(cases); i++)
	{
		Solo		solo = begin(sim);
		RaftMessage answer = solo_ack(2, 2, 2);

		solo.core->settings.drains = true;
		solo.core->configs[0].members[0].flags = cases[i].flags;
		solo.core->stuck = cases[i].is_stuck;
		answer.accepted.health = cases[i].peer;
		solo_receive(&solo, answer);
		if (cases[i].waits)
		{
			sim_check(sim, solo.status.planned == 2 && solo.core->successor == 0,
					  "the host gets no time to drain");
			transfer(&solo, 2);
		}
		sim_check(sim, solo.status.planned == 0 && solo_sent(&solo, RAFT_MSG_TRANSFER, 2) != NULL,
				  "case %u: the transfer does not begin", i);
	}
}

/* If the host drains, a possible successor that has entries to apply gets its heartbeat early. */
static void
transfer_watches_the_replay(Sim *sim)
{
	static const struct
	{
		bool		drains;
		RaftTime	max_lag;
		uint8_t		flags;
		RaftHealth	health;
		RaftIndex	applied;
		RaftTime	interval;
	}			cases[] = {
		{true, T, RAFT_MEMBER_VOTER, RAFT_HEALTHY, 1, 25 * MS},
		{false, T, RAFT_MEMBER_VOTER, RAFT_HEALTHY, 1, 100 * MS},
		{true, 0, RAFT_MEMBER_VOTER, RAFT_HEALTHY, 1, 100 * MS},
		{true, T, RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS, RAFT_HEALTHY, 1, 100 * MS},
		{true, T, RAFT_MEMBER_VOTER, RAFT_LAGGING, 1, 100 * MS},
		{true, T, RAFT_MEMBER_VOTER, RAFT_HEALTHY, 2, 100 * MS}
	};

	for (uint32_t i = 0; i < lengthof(cases); i++)
	{
		Solo		solo = begin(sim);
		RaftMessage answer = solo_ack(2, 2, 2);
		RaftTime	sent[2];	/* the commit notice, and the heartbeat after it */

		solo.core->settings.drains = cases[i].drains;
		solo.core->settings.max_replay_lag = cases[i].max_lag;
		solo.core->configs[0].members[1].flags = solo.core->progress[0].flags = cases[i].flags;
		solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED, .u.applied = {2, 2}});
		answer.accepted.health = cases[i].health;
		answer.accepted.applied = cases[i].applied;
		for (uint32_t k = 0; k < lengthof(sent); k++)
		{
			solo_receive(&solo, answer);
			while (solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL && solo.status.role == RAFT_LEADER)
				solo_tick(&solo);
			sent[k] = solo.now;
		}
		sim_check(sim, sent[1] - sent[0] == cases[i].interval, "case %u: a heartbeat after %llu us",
				  i, ULL(sent[1] - sent[0]));
	}
}

const SimTest transfer_tests[] = {
	{"transfer_brings_up_to_date", "unit", 0, 1, transfer_brings_up_to_date},
	{"transfer_given_up", "lesson", 0, 3, transfer_given_up},
	{"transfer_refused", "unit", 0, 1, transfer_refused},
	{"transfer_lifts_stickiness", "unit", 0, 1, transfer_lifts_stickiness},
	{"transfer_from_nowhere", "unit", 0, 1, transfer_from_nowhere},
	{"transfer_to_nobody", "unit", 0, 1, transfer_to_nobody},
	{"transfer_resigns", "unit", 0, 1, transfer_resigns},
	{"transfer_to_preferred", "unit", 0, 1, transfer_to_preferred},
	{"transfer_waits_for_fitness", "unit", 0, 1, transfer_waits_for_fitness},
	{"transfer_to_most_preferred", "unit", 0, 1, transfer_to_most_preferred},
	{"transfer_avoids_a_backlog", "unit", 0, 1, transfer_avoids_a_backlog},
	{"transfer_waits_for_the_host", "unit", 0, 1, transfer_waits_for_the_host},
	{"transfer_watches_the_replay", "unit", 0, 1, transfer_watches_the_replay},
	{0}
};
