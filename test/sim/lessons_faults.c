/*-------------------------------------------------------------------------
 *
 * lessons_faults.c
 *	  Lessons about parts that fail and remain faulty: a log that is full or was lost,
 *	  a disk that is stuck, connections that break.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "../../src/raft/core/internal.h"
#include "../unit/core/solo.h"

/* Node 2 rejects the next append.  Its log ends at "last". */
static void
reject(Solo *solo, RaftTerm term, RaftIndex last)
{
	const RaftMessage *append;
	RaftMessage rejection;

	while ((append = solo_sent(solo, RAFT_MSG_APPEND, 2)) == NULL)
		solo_tick(solo);
	rejection = solo_rejection(2, term, append->append.previous, last, last == 0 ? 0 : 1);
	rejection.round = append->round;
	solo_receive(solo, rejection);
}

/*
 * A follower that rejects entries that it had confirmed as durable has lost them.  From
 * then on it does not count, neither for commits, nor for check quorum, nor for the
 * entries that may be dropped.  The host is told once.
 */
static void
lesson_lost_entries_are_noticed(Sim *sim)
{
	const RaftMember members[] = {
		IS(1, RAFT_MEMBER_VOTER), IS(2, RAFT_MEMBER_VOTER), IS(3, RAFT_MEMBER_VOTER)
	};
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftEntry	named = solo_config(0, members, 3, 7);
	const RaftAction *told;
	RaftEvent	event = {.type = RAFT_EVENT_PROPOSE};

	solo_become_leader(&solo, 1, 3);
	solo_propose(&solo, 3);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 5));
	sim_check(sim, solo.status.commit == 5, "not committed");

	/* its absence was not noticed: it rejects a heartbeat, and is asked once more */
	reject(&solo, 2, 1);
	sim_check(sim, !solo.status.peers[0].lost, "what may be old is taken for a loss");
	reject(&solo, 2, 1);
	told = solo_action(&solo, RAFT_ACTION_PEER_LOST);
	sim_check(sim, told != NULL && told->u.lost.peer == 2 && told->u.lost.confirmed == 5 &&
			  told->u.lost.agrees == 1, "the host is not told");
	sim_check(sim, solo.status.peers[0].lost && solo.status.peers[0].match == 5,
			  "it is not marked");
	solo_tick(&solo);
	reject(&solo, 2, 1);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_PEER_LOST) == NULL, "the host is told twice");

	/* its answers no longer count */
	solo_propose(&solo, 1);
	solo_durable(&solo);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 2) == NULL, "it is sent entries");
	solo_receive(&solo, solo_ack(2, 2, 6));
	sim_check(sim, solo.status.commit == 5, "its acknowledgement counts");
	solo_receive(&solo, solo_ack(3, 2, 6));
	sim_check(sim, solo.status.commit == 6 && solo.status.floor == 6,
			  "the group stands still without it");

	/* with a new configuration it starts again */
	event.u.propose.entries = &named;
	event.u.propose.n_entries = 1;
	solo_step(&solo, event);
	sim_check(sim, !solo.status.peers[0].lost && solo.status.peers[0].match == 0,
			  "it does not begin again");
	reject(&solo, 2, 1);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 2) != NULL &&
			  solo_must_send(&solo, RAFT_MSG_APPEND, 2)->append.previous == 1,
			  "it is not brought up");
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 7));
	sim_check(sim, solo.status.commit == 7, "its acknowledgement does not count");

	/* if a connection broke in between, the first answer is proof, and does not count as contact */
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = 2});
	reject(&solo, 2, 1);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_PEER_LOST) != NULL, "a loss is not noticed");
	solo_hear_only(&solo, solo_ack(2, 2, 1));
	sim_check(sim, solo.status.role == RAFT_FOLLOWER, "it is a quorum with the leader");
}

/* A rejection that arrives after a later answer does not mean a loss. */
static void
lesson_late_rejection_is_no_loss(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftMessage late = solo_rejection(2, 2, 3, 1, 1);

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);

	/* rejected in transit: an append that arrived before the previous one */
	solo_receive(&solo, solo_ack(2, 2, 2));
	solo_propose(&solo, 1);
	solo_propose(&solo, 1);
	late.round = solo_must_send(&solo, RAFT_MSG_APPEND, 2)->round;
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 4));
	solo_receive(&solo, late);
	solo_receive(&solo, late);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_PEER_LOST) == NULL && !solo.status.peers[0].lost,
			  "a late rejection is taken for a loss");
	sim_check(sim, solo.status.peers[0].match == 4, "a late rejection took match back");
	solo_receive(&solo, solo_ack(2, 2, 4));
	solo_propose(&solo, 1);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 2) != NULL,
			  "its answer does not end the asking");
}

/*
 * An acknowledgement names the write that contains the acknowledged entries, not only the
 * write of the term.  This lets a host detect an early acknowledgement.
 */
static void
lesson_acknowledgement_names_its_write(Sim *sim)
{
	const RaftTerm terms[] = {5, 5};
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	const RaftAction *send;

	/* op 1 has the term and entry 2, op 2 has entry 3 */
	solo_receive(&solo, solo_append(5, 1, 1, 1, terms, 1));
	solo_receive(&solo, solo_append(5, 2, 5, 1, terms, 1));
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_WRITE_DURABLE, .u.op = 1});
	send = solo_action(&solo, RAFT_ACTION_SEND);
	sim_check(sim, send != NULL && send->u.send.message.accepted.match == 2 &&
			  send->u.send.after == 1, "entry 2 is not acknowledged after op 1");
	solo_durable(&solo);
	send = solo_action(&solo, RAFT_ACTION_SEND);
	sim_check(sim, send != NULL && send->u.send.message.accepted.match == 3 &&
			  send->u.send.after == 2, "entry 3 is not acknowledged after op 2");

	/* what was durable at boot depends only on the term, which op 3 contains */
	solo_receive(&solo, solo_append(6, 3, 5, 1, NULL, 0));
	solo_durable(&solo);
	send = solo_action(&solo, RAFT_ACTION_SEND);
	sim_check(sim, send != NULL && send->u.send.message.accepted.match == 3 &&
			  send->u.send.after == 3, "a term that is newer than the entries is not named");
}

/*
 * If disks are as fast as messages, only the host can detect an early acknowledgement,
 * because it knows what has been reported as durable.  This needs ACK_BEFORE_DURABLE.
 */
static void
early_acknowledgement_is_seen_by_the_host(Sim *sim)
{
	jmp_buf		outer;
	int			stopped;

	cluster_prepare(sim, 3);
	sim->settings.disk_latency = 0;
	cluster_boot(sim);
	memcpy(&outer, &sim->failed, sizeof(outer));
	stopped = setjmp(sim->failed);
	if (stopped == 0)
	{
		cluster_one_leader(sim);
		cluster_one(sim, cluster_number(1), 3, true);
	}
	memcpy(&sim->failed, &outer, sizeof(outer));
	sim_check(sim, stopped != 0 && sim->failure.invariant == 10, "the host does not see it");
	memset(&sim->failure, 0, sizeof(sim->failure));
}

/*
 * A leader with a stuck disk steps down after disk_timeout, and a node with a stuck disk
 * does not campaign.
 */
static void
lesson_stuck_disk_costs_leadership(Sim *sim)
{
	const RaftTerm terms[] = {2};
	Solo		leader = solo_boot(sim, 3, 1, 0, NULL, 0);
	Solo		follower = solo_boot(sim, 3, 2, 0, NULL, 0);
	RaftSettings settings = leader.core->settings;
	RaftEvent	event = {.type = RAFT_EVENT_SETTINGS,.u.settings = &settings};
	RaftTime	start;

	solo_become_leader(&leader, 1, 3);
	start = leader.now;
	while (leader.now < start + 5 * T)
	{
		solo_tick(&leader);
		solo_receive(&leader, solo_ack(2, 2, 2));
		solo_receive(&leader, solo_ack(3, 2, 2));
	}
	sim_check(sim, leader.status.role == RAFT_LEADER,
			  "a slow disk costs leadership though nobody asked for it");

	settings.disk_timeout = 6 * T;
	solo_step(&leader, event);
	while (leader.status.role == RAFT_LEADER && leader.now < start + 20 * T)
	{
		solo_tick(&leader);
		solo_receive(&leader, solo_ack(2, 2, 2));
		solo_receive(&leader, solo_ack(3, 2, 2));
	}
	sim_check(sim, leader.status.role == RAFT_FOLLOWER && leader.now == start + 6 * T,
			  "a leader with a stuck disk continues");
	for (int i = 0; i < 10; i++)
		solo_tick(&leader);
	sim_check(sim, leader.status.role == RAFT_FOLLOWER, "it campaigns");
	solo_durable(&leader);
	solo_tick(&leader);
	sim_check(sim, leader.status.role == RAFT_PRECANDIDATE,
			  "it does not campaign though its disk is well");

	/* a follower whose second write is more recent than the first */
	solo_step(&follower, event);
	solo_receive(&follower, solo_append(2, 1, 1, 1, terms, 1));
	follower.now += 5 * T;
	solo_receive(&follower, solo_append(2, 2, 2, 1, terms, 1));
	solo_step(&follower, (RaftEvent) {.type = RAFT_EVENT_WRITE_DURABLE, .u.op = 1});
	follower.now += 2 * T;
	solo_step(&follower, (RaftEvent) {.type = RAFT_EVENT_TICK});
	sim_check(sim, follower.status.role == RAFT_PRECANDIDATE, "the age of a durable write counts");
	follower.now += 5 * T;
	solo_step(&follower, (RaftEvent) {.type = RAFT_EVENT_TICK});
	sim_check(sim, solo_sent(&follower, RAFT_MSG_PREVOTE, 2) == NULL,
			  "a node with a stuck disk campaigns");
}

/* Nobody would be a better leader while all disks are stuck, or in a group of one. */
static void
lesson_stuck_disk_keeps_leadership_if_none_is_better(Sim *sim)
{
	Solo		leader = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftSettings settings = leader.core->settings;
	RaftTime	start;

	solo_become_leader(&leader, 1, 3);
	settings.disk_timeout = 2 * T;
	solo_step(&leader, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
	for (start = leader.now; leader.now < start + 9 * T;)
	{
		solo_tick(&leader);
		solo_receive(&leader, solo_ack(2, 2, 1));
		solo_receive(&leader, solo_ack(3, 2, 1));
	}
	sim_check(sim, leader.status.role == RAFT_LEADER, "it steps down though no disk works");
	for (start = leader.now; leader.status.role == RAFT_LEADER && leader.now < start + 2 * T;)
	{
		solo_receive(&leader, solo_ack(2, 2, 2));
		solo_tick(&leader);
	}
	sim_check(sim, leader.status.role == RAFT_FOLLOWER, "it continues though another disk works");
}

/*
 * Limits what is sent to a follower: "taken" bytes once, once more for what it had to
 * request again, and heartbeats with their answers.
 */
static void
check_traffic(Sim *sim, RaftTime duration, uint64_t taken, const char *what)
{
	uint64_t	messages = sim->network.messages;
	uint64_t	bytes = sim->network.bytes;
	uint64_t	most;

	cluster_sleep(sim, duration);
	messages = sim->network.messages - messages;
	bytes = sim->network.bytes - bytes;
	/* to each of two peers and back, and some that were in transit */
	most = 4 * (duration / sim->settings.core.heartbeat_interval + 2);
	if (messages > most + 4 * taken / 100 || bytes > most * HEARTBEAT_BYTES + 6 * taken)
		sim_fail(sim, 19, "%s: %llu messages, %llu bytes in %llu ms, which is too much", what,
				 (unsigned long long) messages, (unsigned long long) bytes,
				 (unsigned long long) (duration / MS));
}

/*
 * A follower without room for its missing entries costs only heartbeats, however many
 * there are, and does not delay commits.  When it has room, it catches up.
 */
static void
lesson_full_follower_costs_little(Sim *sim)
{
	RaftNodeId	leader = cluster_one_leader(sim);
	Node	   *full = &sim->nodes[cluster_nth(sim, leader, 1)];
	Started		last = {0};
	RaftIndex	before;

	sim->settings.compact = false;
	cluster_one(sim, cluster_number(1), 3, true);
	full->log_capacity = 3000;
	for (int i = 0; i < 60; i++)
	{
		last = cluster_start(sim, leader, cluster_random_command(sim, 500));
		sim_check(sim, last.leader, "the leader did not take a command");
		cluster_sleep(sim, 10 * MS);
	}
	cluster_wait(sim, last.command, 2, 0, NULL);
	cluster_sleep(sim, T);
	check_traffic(sim, 20 * T, 0, "idle with a full follower");

	before = full->status.last;
	/* with a little more room at a time, there is a little traffic at a time */
	for (int i = 0; i < 20; i++)
	{
		full->log_capacity += 600;
		check_traffic(sim, 200 * MS, 2000, "a full follower gets a little room");
	}
	sim_check(sim, full->status.last < last.index && full->status.last > before + 10,
			  "its log ends at %llu", (unsigned long long) full->status.last);

	/* the leader changes, and the next one does not know the follower's room */
	cluster_disconnect(sim, leader);
	cluster_sleep(sim, 3 * T);
	cluster_connect(sim, leader);
	cluster_sleep(sim, 3 * T);
	check_traffic(sim, 20 * T, 0, "idle with a full follower and a new leader");
	full->log_capacity = 0;
	cluster_sleep(sim, T);
	sim_check(sim, full->status.last >= last.index, "a follower with room again does not catch up");
}

/* The connections to a node that has died break at the other ends. */
static void
connections_break(Sim *sim, RaftNodeId dead)
{
	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		RaftEvent	event = {.type = RAFT_EVENT_PEER_UNREACHABLE,.u.peer = dead};

		if (i != dead)
			node_step(sim, &sim->nodes[i], &event);
		cluster_sleep(sim, rng_below(&sim->rng_test, 2 * MS));
	}
}

static bool
another_leads(Sim *sim, void *arg)
{
	(void) arg;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->nodes[i].up && sim->nodes[i].status.role == RAFT_LEADER)
			return true;
	return false;
}

/*
 * A killed leader is replaced soon.  Its followers learn that their connections broke,
 * wait for two missing heartbeats, and campaign.  Usually the first election succeeds.
 * If not, it is repeated soon.
 */
static void
lesson_killed_leader_is_replaced_soon(Sim *sim)
{
	RaftTime	took[100];
	RaftSettings *settings = &sim->settings.core;

	settings->election_timeout = 600 * MS;
	sim->settings.compact = sim->settings.compact_to_tip =
		true;					/* otherwise the log would have too many terms */
	for (RaftNodeId i = 1; i <= sim->n; i++)
	{
		sim->nodes[i].disk.latency = 10 * MS;
		node_settings(sim, &sim->nodes[i]);
	}
	for (size_t i = 0; i < lengthof(took); i++)
	{
		RaftNodeId	leader;
		RaftTime	start;

		sim_check(sim, cluster_until(sim, 20 * T, MS, another_leads, NULL), "nobody leads");
		leader = cluster_one_leader(sim);
		cluster_sleep(sim, 500 * MS + rng_below(&sim->rng_test, 100 * MS));
		start = sim->now;
		cluster_crash(sim, leader);
		connections_break(sim, leader);
		sim_check(sim, cluster_until(sim, 20 * T, MS, another_leads, NULL),
				  "nobody leads after a crash");
		took[i] = sim->now - start;
		cluster_restart(sim, leader);
		sim->limit = sim->now + SIM_TEST_LIMIT;
	}
	for (size_t i = 1; i < lengthof(took); i++)
		for (size_t k = i; k > 0 && took[k - 1] > took[k]; k--)
		{
			RaftTime	moving = took[k];

			took[k] = took[k - 1];
			took[k - 1] = moving;
		}
	sim_check(sim, took[lengthof(took) / 2] <= 270 * MS &&
			  took[lengthof(took) * 95 / 100] <= 400 * MS &&
			  took[lengthof(took) - 1] <= 800 * MS,
			  "half of the leaders are replaced within %llu ms, 95 of 100 within %llu, all within %llu",
			  (unsigned long long) (took[lengthof(took) / 2] / MS),
			  (unsigned long long) (took[lengthof(took) * 95 / 100] / MS),
			  (unsigned long long) (took[lengthof(took) - 1] / MS));
}

/* Returns true if a node leads in a later term than the node *arg. */
static bool
is_succeeded(Sim *sim, void *arg)
{
	const Node *former = arg;

	for (RaftNodeId i = 1; i <= sim->n; i++)
		if (sim->nodes[i].status.role == RAFT_LEADER &&
			sim->nodes[i].status.term > former->status.term)
			return true;
	return false;
}

/* A leader whose connections are reset has given up its quorum when the others elect another. */
static void
lesson_reset_leader_gives_up_first(Sim *sim)
{
	sim->settings.core.election_timeout = 2000 * MS;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		node_settings(sim, &sim->nodes[i]);
	for (int round = 0; round < 5; round++)
	{
		Node	   *leader;

		cluster_sleep(sim, 3000 * MS + rng_below(&sim->rng_test, 100 * MS));
		leader = &sim->nodes[cluster_one_leader(sim)];
		cluster_disconnect(sim, leader->id);
		for (RaftNodeId i = 1; i <= sim->n; i++)
			node_step(sim, leader, &(RaftEvent) {.type = RAFT_EVENT_PEER_UNREACHABLE, .u.peer = i});
		connections_break(sim, leader->id);
		sim_check(sim, cluster_until(sim, 1500 * MS, MS, is_succeeded, leader), "nobody takes over");
		sim_check(sim, leader->status.quorum_until <= node_clock(sim, leader), "two nodes lead");
		cluster_connect(sim, leader->id);
	}
}

const SimTest lesson_fault_tests[] = {
	{"lesson_acknowledgement_names_its_write", "lesson", 0, 1,
	lesson_acknowledgement_names_its_write},
	{"early_acknowledgement_is_seen_by_the_host", "patched", 0, 5,
	early_acknowledgement_is_seen_by_the_host},
	{"lesson_killed_leader_is_replaced_soon", "lesson", 3, 10,
	lesson_killed_leader_is_replaced_soon},
	{"lesson_reset_leader_gives_up_first", "lesson", 3, 10, lesson_reset_leader_gives_up_first},
	{"lesson_lost_entries_are_noticed", "lesson", 0, 5, lesson_lost_entries_are_noticed},
	{"lesson_late_rejection_is_no_loss", "lesson", 0, 5, lesson_late_rejection_is_no_loss},
	{"lesson_stuck_disk_costs_leadership", "lesson", 0, 5, lesson_stuck_disk_costs_leadership},
	{"lesson_stuck_disk_keeps_leadership_if_none_is_better", "lesson", 0, 5,
	lesson_stuck_disk_keeps_leadership_if_none_is_better},
	{"lesson_full_follower_costs_little", "lesson", 3, 20, lesson_full_follower_costs_little},
	{0}
};
