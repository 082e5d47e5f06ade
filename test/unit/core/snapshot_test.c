/*-------------------------------------------------------------------------
 *
 * snapshot_test.c
 *	  One core, and logs that cannot be continued: when it asks for a snapshot, and what
 *	  happens to its log after one was installed.
 *
 *-------------------------------------------------------------------------
 */
#include "solo.h"

/* Makes an append of node 2, whose log starts right after the previous entry. */
static RaftMessage
first_append(RaftTerm term, RaftIndex previous, RaftTerm previous_term, RaftIndex commit)
{
	RaftMessage message = solo_append(term, previous, previous_term, commit, NULL, 0);

	message.append.first = previous + 1;
	return message;
}

static void
installed(Solo *solo, RaftIndex index, RaftTerm term, RaftTerm known_in)
{
	RaftConfig	config = {
		.index = 1,.identified = true,.n_members = 3,
		.members = {IS(1, RAFT_MEMBER_VOTER), IS(2, RAFT_MEMBER_VOTER), IS(3, RAFT_MEMBER_VOTER)}
	};
	RaftSnapshot snapshot = {.index = index,.term = term,.known_in = known_in,.config = &config};

	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_INSTALLED, .u.installed = &snapshot});
}

static void
check_log(const Solo *solo, RaftIndex first, RaftIndex last, RaftIndex commit)
{
	const RaftStatus *status = &solo->status;

	sim_check(solo->sim, status->first == first && status->last == last && status->commit == commit,
			  "the log is %llu..%llu, committed up to %llu", (unsigned long long) status->first,
			  (unsigned long long) status->last, (unsigned long long) status->commit);
}

/*
 * A core asks for a snapshot only if the leader's log does not contain the missing entry any more.
 */
static void
lesson_snapshot_is_asked_for(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	const RaftAction *needed;

	solo_receive(&solo, solo_append(1, 5, 1, 5, NULL, 0));
	sim_check(sim, solo_action(&solo, RAFT_ACTION_SNAPSHOT_NEEDED) == NULL,
			  "an append could have helped");
	for (int i = 0; i < 2; i++)
	{
		solo_receive(&solo, first_append(1, 5, 1, 5));
		needed = solo_action(&solo, RAFT_ACTION_SNAPSHOT_NEEDED);
		sim_check(sim, needed != NULL && needed->u.needed.from == 2 &&
				  needed->u.needed.at_least == 5, "a snapshot is not asked for");
	}
	solo_receive(&solo, first_append(1, 1, 1, 1));
	sim_check(sim, solo_action(&solo, RAFT_ACTION_SNAPSHOT_NEEDED) == NULL,
			  "the logs can be joined");
}

/* A log that ends earlier continues after the snapshot, and the leader is told the new index. */
static void
lesson_snapshot_is_ahead(Sim *sim)
{
	const RaftTerm more[] = {1};
	Solo		solo = solo_boot(sim, 3, 1, 0, more, 1);
	const RaftAction *write;

	solo_receive(&solo, first_append(1, 5, 1, 5));
	installed(&solo, 8, 1, 1);
	write = solo_action(&solo, RAFT_ACTION_WRITE);
	sim_check(sim, write != NULL && write->u.write.base == 8, "the log does not begin again");
	check_log(&solo, 9, 8, 8);
	sim_check(sim, solo.status.applied == 8 && solo.status.durable == 8,
			  "what is installed is not applied");

	/* the leader's log starts before the snapshot: the entries up to it need not be sent */
	solo_receive(&solo, first_append(1, 5, 1, 10));
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.match == 8,
			  "the leader does not learn how far this node is");
	solo_receive(&solo, solo_append(1, 8, 1, 10, more, 1));
	check_log(&solo, 9, 9, 9);
}

/*
 * Two snapshots arrive close together, the older one last.  The applier may be ahead of them, too.
 */
static void
lesson_snapshots_in_any_order(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);

	installed(&solo, 5, 1, 1);
	installed(&solo, 9, 1, 1);
	check_log(&solo, 10, 9, 9);
	installed(&solo, 5, 1, 1);
	installed(&solo, 9, 1, 1);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_WRITE) == NULL, "an old snapshot is looked at");
	check_log(&solo, 10, 9, 9);
}

/*
 * If the log contains the snapshot's last entry, no entry is removed, least of all an
 * acknowledged one.
 */
static void
lesson_snapshot_keeps_newer_log(Sim *sim)
{
	const RaftTerm terms[] = {1, 1, 2, 2};
	Solo		solo = solo_boot(sim, 3, 2, 0, terms, 4);

	solo_receive(&solo, solo_append(2, 5, 2, 1, NULL, 0));
	installed(&solo, 4, 2, 2);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_WRITE) == NULL,
			  "a log is changed that has the entry");
	check_log(&solo, 1, 5, 4);
	solo_receive(&solo, solo_append(2, 5, 2, 5, NULL, 0));
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_ACCEPTED, 2)->accepted.match == 5,
			  "an entry is gone");
}

/* If there is another entry at that index, all are removed, with an uncommitted configuration. */
static void
lesson_snapshot_replaces_conflicts(Sim *sim)
{
	const RaftMember members[] = {IS(1, RAFT_MEMBER_VOTER), IS(2, RAFT_MEMBER_VOTER),
	IS(4, RAFT_MEMBER_VOTER)};
	const RaftTerm terms[] = {1, 1, 1};
	Solo		solo = solo_boot(sim, 3, 1, 0, terms, 3);
	RaftEntry	config = solo_config(1, members, 3, 7);
	RaftMessage message = solo_append(1, 4, 1, 1, NULL, 0);

	message.n_entries = 1;
	message.entries = &config;
	solo_receive(&solo, message);
	sim_check(sim, solo.status.config->index == 5, "a configuration does not act");

	/* a write is pending; its completion says nothing about the new log */
	installed(&solo, 3, 2, 2);
	check_log(&solo, 4, 3, 3);
	sim_check(sim, solo.status.config->index == 1 && solo.status.config->members[2].id == 3,
			  "a configuration outlives its entry");
	solo_durable(&solo);
	sim_check(sim, solo.status.durable == 3 && solo_sent(&solo, RAFT_MSG_ACCEPTED, 0) == NULL,
			  "entries that are gone are acknowledged");
}

/* A campaign that was started with the old log ends. */
static void
lesson_snapshot_ends_campaign(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);

	(void) solo_begin_prevote(&solo);
	installed(&solo, 5, 1, 1);
	sim_check(sim, solo.status.role == RAFT_FOLLOWER && solo.status.term == 1,
			  "the campaign continues");
	check_log(&solo, 6, 5, 5);
}

/*
 * The snapshot's last entry was committed in a term that this node does not know yet.
 * The leader of the old term may have another entry there, so the node no longer follows
 * it.
 */
static void
lesson_snapshot_of_newer_term(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 2, 0, NULL, 0);

	solo_receive(&solo, solo_append(2, 1, 1, 1, NULL, 0));
	sim_check(sim, solo.status.leader == 2, "no leader");
	installed(&solo, 5, 1, 3);
	sim_check(sim, solo.status.term == 3 && solo.status.leader == 0,
			  "the term of the snapshot is not known");
	solo_durable(&solo);
	solo_receive(&solo, solo_append(2, 4, 2, 1, NULL, 0));
	sim_check(sim, solo_sent(&solo, RAFT_MSG_ACCEPTED, 0) == NULL &&
			  solo_must_send(&solo, RAFT_MSG_NEWER_TERM, 2)->term == 3,
			  "the old leader is followed");
}

static const RaftPeerStatus *
peer(const Solo *solo, RaftNodeId id)
{
	return &solo->status.peers[id - 2];
}

/*
 * The leader drops entries that a peer does not have.  The peer costs only heartbeats until its
 * log can be joined with the leader's.
 */
static void
lesson_peer_without_entries_costs_heartbeats(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, NULL, 0);
	RaftMessage joined = solo_ack(3, 2, 7);

	solo_become_leader(&solo, 1, 3);
	solo_propose(&solo, 8);
	solo_durable(&solo);
	solo_receive(&solo, solo_ack(2, 2, 10));
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED,
								  .u.applied = {.visible = 10, .durable = 10}});
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_COMPACTED, .u.compacted = 6});
	sim_check(sim, peer(&solo, 3)->state == RAFT_SNAPSHOT &&
			  peer(&solo, 2)->state == RAFT_REPLICATE,
			  "a peer that does not have what was dropped is not known as such");

	solo_propose(&solo, 1);
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 3) == NULL, "it is sent entries");
	do
		solo_tick(&solo);
	while (solo_sent(&solo, RAFT_MSG_APPEND, 3) == NULL);
	sim_check(sim, solo_must_send(&solo, RAFT_MSG_APPEND, 3)->n_entries == 0 &&
			  solo_must_send(&solo, RAFT_MSG_APPEND, 3)->append.previous == 6,
			  "a heartbeat does not ask");
	solo_receive(&solo, solo_rejection(3, 2, 6, 1, 1));
	sim_check(sim, solo_sent(&solo, RAFT_MSG_APPEND, 3) == NULL &&
			  peer(&solo, 3)->state == RAFT_SNAPSHOT, "a refusal leads to another question");

	/* the peer has installed a snapshot of 7 */
	solo_receive(&solo, joined);
	sim_check(sim, peer(&solo, 3)->state == RAFT_REPLICATE && solo.status.floor == 7 &&
			  solo_must_send(&solo, RAFT_MSG_APPEND, 3)->append.previous == 7 &&
			  solo_must_send(&solo, RAFT_MSG_APPEND, 3)->n_entries == 4,
			  "it does not continue at once");
}

const SimTest snapshot_tests[] = {
	{"lesson_snapshot_is_asked_for", "lesson", 0, 5, lesson_snapshot_is_asked_for},
	{"lesson_snapshot_is_ahead", "lesson", 0, 5, lesson_snapshot_is_ahead},
	{"lesson_snapshots_in_any_order", "lesson", 0, 5, lesson_snapshots_in_any_order},
	{"lesson_snapshot_keeps_newer_log", "lesson", 0, 5, lesson_snapshot_keeps_newer_log},
	{"lesson_snapshot_replaces_conflicts", "lesson", 0, 5, lesson_snapshot_replaces_conflicts},
	{"lesson_snapshot_ends_campaign", "lesson", 0, 5, lesson_snapshot_ends_campaign},
	{"lesson_snapshot_of_newer_term", "lesson", 0, 5, lesson_snapshot_of_newer_term},
	{"lesson_peer_without_entries_costs_heartbeats", "lesson", 0, 5,
	lesson_peer_without_entries_costs_heartbeats},
	{0}
};
