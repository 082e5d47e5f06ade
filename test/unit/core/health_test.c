/*-------------------------------------------------------------------------
 *
 * health_test.c
 *	  One core and members that cannot apply: they neither take nor keep the lead while a
 *	  healthier one can, get a snapshot, and limit what the leader accepts.
 *
 *-------------------------------------------------------------------------
 */
#include "solo.h"

#include <string.h>

#define MAX_LAG		(200 * MS)

static const RaftTerm later_entries[] = {1, 1, 1};

/* Node 1 of three, with entries 1 to 4 of term 1; only the first one is applied. */
static Solo
begin(Sim *sim)
{
	Solo		solo = solo_boot(sim, 3, 1, 0, later_entries, lengthof(later_entries));
	RaftSettings settings = {
		.max_replay_lag = MAX_LAG,.heartbeat_interval = 100 * MS,.election_timeout = SOLO_TIMEOUT,
		.commit_notice = 5 * MS,.max_batch_bytes = 64 * 1024,.max_inflight = 8,
		.max_inflight_bytes = 1024 * 1024
	};

	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_SETTINGS, .u.settings = &settings});
	return solo;
}

static void
apply(Solo *solo, RaftIndex visible, bool stuck)
{
	solo_step(solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED,
								 .u.applied = {visible, visible, .stuck = stuck}});
}

/* A heartbeat that commits up to this index.  Returns the health in the answer. */
static RaftHealth
hear_commit(Solo *solo, RaftIndex commit, bool defer)
{
	RaftMessage append = solo_append(1, 4, 1, commit, NULL, 0);

	append.append.defer = defer;
	solo_receive(solo, append);
	return solo_must_send(solo, RAFT_MSG_ACCEPTED, 2)->accepted.health;
}

/* A peer answers our newest append, and has all entries. */
static void
hear_peer(Solo *solo, RaftNodeId from, RaftIndex applied, RaftHealth health, uint64_t room)
{
	RaftMessage answer = solo_ack(from, 2, solo->status.last);

	answer.accepted.applied = applied;
	answer.accepted.health = health;
	answer.accepted.room = room;
	solo_receive(solo, answer);
}

/* Node 1 leads in term 2.  Its first entry, 5, is committed; nothing more is applied anywhere. */
static Solo
lead(Sim *sim)
{
	Solo		solo = begin(sim);

	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	hear_peer(&solo, 2, 1, RAFT_HEALTHY, RAFT_ROOM_ENOUGH);
	hear_peer(&solo, 3, 1, RAFT_HEALTHY, RAFT_ROOM_ENOUGH);
	return solo;
}

/* Lets time pass while both peers answer alike.  Returns true as soon as a transfer begins. */
static bool
transfers_within(Solo *solo, RaftTime time, RaftIndex applied, RaftHealth health)
{
	for (RaftTime end = solo->now + time; solo->now < end; solo->now += 50 * MS)
		for (RaftNodeId peer = 2; peer <= 3; peer++)
		{
			hear_peer(solo, peer, applied, health, RAFT_ROOM_ENOUGH);
			if (solo_action(solo, RAFT_ACTION_TRANSFER) != NULL)
				return true;
		}
	return false;
}

/* Returns how long it takes until the core campaigns. */
static RaftTime
time_to_campaign(Solo *solo)
{
	RaftTime	start = solo->now;

	do
		solo_tick(solo);
	while (solo_sent(solo, RAFT_MSG_PREVOTE, 0) == NULL);
	return solo->now - start;
}

/* A node lags while entries wait too long, even if it makes progress. */
static void
health_follows_replay_lag(Sim *sim)
{
	Solo		solo = begin(sim);

	sim_check(sim, hear_commit(&solo, 2, false) == RAFT_HEALTHY, "it lags at once");
	solo_tick(&solo);
	sim_check(sim, solo.status.health == RAFT_LAGGING,
			  "an entry waits too long, and nobody notices");
	sim_check(sim, hear_commit(&solo, 3, false) == RAFT_LAGGING, "the leader is not told");
	apply(&solo, 2, false);
	sim_check(sim, hear_commit(&solo, 4, false) == RAFT_LAGGING, "a late entry makes it healthy");
	apply(&solo, 3, false);
	sim_check(sim, solo.status.health == RAFT_HEALTHY, "it lags although it has applied in time");
	apply(&solo, 3, true);
	sim_check(sim, hear_commit(&solo, 4, false) == RAFT_STUCK,
			  "the leader does not learn that it is stuck");
	apply(&solo, 4, false);
	solo.now += 2 * MAX_LAG;
	sim_check(sim, hear_commit(&solo, 4, false) == RAFT_HEALTHY, "it lags with nothing to apply");
}

/* It lets a healthier member go first, but not for ever, nor if that one does not have its entries. */
static void
health_defers_campaign(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftEvent	broken = {.type = RAFT_EVENT_PEER_UNREACHABLE,.u.peer = 2};
	RaftMessage request = solo_vote_request(3, 1, 3, 1);
	RaftTime	time;

	apply(&solo, 1, true);
	hear_commit(&solo, 1, true);
	solo_step(&solo, broken);
	time = time_to_campaign(&solo);
	sim_check(sim, time >= 3 * SOLO_TIMEOUT && time < 4 * SOLO_TIMEOUT, "it defers for %llu us",
			  ULL(time));

	hear_commit(&solo, 1, false);
	solo_step(&solo, broken);
	sim_check(sim, time_to_campaign(&solo) <= SOLO_TIMEOUT + MS,
			  "it defers although nobody is healthier");

	hear_commit(&solo, 1, true);
	solo.now += SOLO_TIMEOUT;
	request.type = RAFT_MSG_PREVOTE;
	solo_receive(&solo, request);
	sim_check(sim, time_to_campaign(&solo) <= 100 * MS,
			  "it defers to a candidate that does not have its entries");

	hear_commit(&solo, 1, true);
	apply(&solo, 1, false);
	solo_step(&solo, broken);
	sim_check(sim, time_to_campaign(&solo) <= SOLO_TIMEOUT + MS,
			  "it defers although it has recovered");
}

/* A leader that serves nobody transfers the leadership at once, but only to a peer that is better off. */
static void
health_moves_the_lead(Sim *sim)
{
	Solo		solo = lead(sim);

	apply(&solo, 2, true);
	sim_check(sim, !transfers_within(&solo, 5 * T, 2, RAFT_HEALTHY),
			  "to a peer that has not met the entry");
	sim_check(sim, transfers_within(&solo, MS, 3, RAFT_STUCK), "a stuck leader leads on");
	solo.now += SOLO_TIMEOUT - MS;
	hear_peer(&solo, 3, 2, RAFT_STUCK, RAFT_ROOM_ENOUGH);
	solo.now += MS;
	hear_peer(&solo, 3, 2, RAFT_STUCK, RAFT_ROOM_ENOUGH);
	hear_peer(&solo, 2, 3, RAFT_STUCK, RAFT_ROOM_ENOUGH);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_TRANSFER) == NULL,
			  "a failed transfer is retried at once");

	solo = lead(sim);
	sim_check(sim, !transfers_within(&solo, 5 * T, 4, RAFT_LAGGING),
			  "two lagging nodes take turns");
	sim_check(sim, transfers_within(&solo, MS, 4, RAFT_HEALTHY),
			  "a new leader that lags leads on");
}

/* Returns a leader that has served clients, and whose next n entries are committed. */
static Solo
lead_with_backlog(Sim *sim, int n)
{
	Solo		solo = lead(sim);

	apply(&solo, 5, false);
	for (int i = 0; i < n; i++)
		solo_propose(&solo, 1);
	solo_durable(&solo);
	return solo;
}

/* A transfer fails open transactions, so a leader that has served waits whether its lag lasts. */
static void
health_spares_a_serving_leader(Sim *sim)
{
	Solo		solo = lead_with_backlog(sim, 25);

	for (RaftIndex visible = 6; visible < 26; visible++)
	{
		sim_check(sim, !transfers_within(&solo, SOLO_TIMEOUT / 2, 30, RAFT_HEALTHY),
				  "it transfers the leadership too soon");
		apply(&solo, visible, false);
	}
	sim_check(sim, transfers_within(&solo, 2 * MAX_LAG, 30, RAFT_HEALTHY),
			  "it lags, and leads for ever");
}

/* A leader that applies nothing commits nothing for its clients, so it is not spared for long. */
static void
health_moves_a_halted_leader(Sim *sim)
{
	Solo		solo = lead_with_backlog(sim, 1);

	sim_check(sim, !transfers_within(&solo, 5 * T, 5, RAFT_HEALTHY),
			  "to a peer that has not applied the entry either");
	sim_check(sim, !transfers_within(&solo, SOLO_TIMEOUT - MS, 6, RAFT_HEALTHY),
			  "it transfers the leadership too soon");
	sim_check(sim, transfers_within(&solo, 2 * MAX_LAG, 6, RAFT_HEALTHY), "it leads on");
}

/* A leader that cannot serve clients transfers the leadership to a healthy peer, although that has applied less. */
static void
health_moves_an_unavailable_leader(Sim *sim)
{
	Solo		solo = lead(sim);

	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED,
								  .u.applied = {.visible = 5, .durable = 5, .unavailable = true}});
	sim_check(sim, solo.status.health == RAFT_UNAVAILABLE, "it counts as healthy");
	for (RaftHealth health = RAFT_LAGGING; health <= RAFT_STUCK; health++)
		sim_check(sim, !transfers_within(&solo, 5 * T, 5, health), "to a peer of health %d", health);
	sim_check(sim, !transfers_within(&solo, SOLO_TIMEOUT / 2, 4, RAFT_HEALTHY),
			  "to a peer that may not have noticed its trouble yet");
	sim_check(sim, transfers_within(&solo, SOLO_TIMEOUT, 4, RAFT_HEALTHY), "it leads on");

	/* such a peer applies its log, so it can drop entries */
	solo = lead(sim);
	hear_peer(&solo, 2, 5, RAFT_UNAVAILABLE, 0);
	hear_peer(&solo, 3, 5, RAFT_UNAVAILABLE, 0);
	sim_check(sim, raft_core_quorum_room(solo.core, true) == RAFT_ROOM_ENOUGH,
			  "it cannot make room");
}

/* Neither a request nor a priority gives the lead to a sick peer. */
static void
health_guards_transfers(Sim *sim)
{
	Solo		solo = lead(sim);
	RaftMessage preferred = solo_ack(2, 2, 5);

	apply(&solo, 5, false);
	preferred.accepted.priority = 1;
	preferred.accepted.health = RAFT_LAGGING;
	for (int i = 0; i < 50; i++, solo.now += 100 * MS)
	{
		solo_receive(&solo, preferred);
		sim_check(sim, solo_action(&solo, RAFT_ACTION_TRANSFER) == NULL, "priority beats health");
	}
	sim_check(sim, !solo.status.peers[0].is_ready, "a lagging peer can take over");
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TRANSFER, .u.peer = 2});
	sim_check(sim, solo_action(&solo, RAFT_ACTION_REFUSED) != NULL, "a request beats health");
	hear_peer(&solo, 3, 5, RAFT_HEALTHY, RAFT_ROOM_ENOUGH);
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_RESIGN});
	sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, 3) != NULL,
			  "it resigns in favor of a lagging peer");
}

/* However long a new leader prepares to lead, it does not count as lagging, and keeps the lead. */
static void
health_spares_a_starting_leader(Sim *sim)
{
	Solo		solo = lead(sim);

	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_APPLIED,
								  .u.applied = {.visible = 1, .durable = 1, .starting = true}});
	sim_check(sim, !transfers_within(&solo, 10 * MAX_LAG, 5, RAFT_HEALTHY),
			  "a new leader takes its own start for lag");
}

/* A peer that does not have an index is not ready, unless waiting could not find a better one. */
static void
health_counts_indexes(Sim *sim)
{
	static const struct
	{
		RaftHealth	leader,
					peer,
					other;
		bool		is_ready,
					can_take_over,
					gets_priority;
	}			cases[] = {
		{RAFT_HEALTHY, RAFT_HEALTHY, RAFT_INDEXING, true, true, true},
		{RAFT_HEALTHY, RAFT_INDEXING, RAFT_INDEXING, false, false, false},
		{RAFT_HEALTHY, RAFT_INDEX_FAILED, RAFT_HEALTHY, false, false, false},
		{RAFT_HEALTHY, RAFT_INDEX_FAILED, RAFT_INDEXING, false, false, false},
		{RAFT_HEALTHY, RAFT_INDEX_FAILED, RAFT_INDEX_FAILED, true, true, false},
		{RAFT_INDEX_FAILED, RAFT_INDEX_FAILED, RAFT_HEALTHY, true, true, true},
		{RAFT_INDEXING, RAFT_INDEXING, RAFT_HEALTHY, true, false, false}
	};
	RaftEvent	applied = {.type = RAFT_EVENT_APPLIED,.u.applied = {.visible = 5,.durable = 5}};
	Solo		solo;

	for (uint32_t i = 0; i < lengthof(cases); i++)
	{
		RaftMessage preferred = solo_ack(2, 2, 5);
		bool		has_moved = false;

		solo = lead(sim);
		applied.u.applied.indexes = cases[i].leader;
		solo_step(&solo, applied);
		preferred.accepted.priority = 1;
		preferred.accepted.health = cases[i].peer;
		for (int k = 0; k < 50 && !has_moved; k++, solo.now += 100 * MS)
		{
			solo_receive(&solo, preferred);
			has_moved = solo_action(&solo, RAFT_ACTION_TRANSFER) != NULL;
			hear_peer(&solo, 3, 5, cases[i].other, RAFT_ROOM_ENOUGH);
		}
		sim_check(sim, solo.status.peers[0].is_ready == cases[i].is_ready &&
				  solo.status.peers[0].can_take_over == cases[i].can_take_over &&
				  has_moved == cases[i].gets_priority, "the peer of case %u is misjudged", i);
	}

	solo = lead(sim);
	applied.u.applied.unavailable = true;
	solo_step(&solo, applied);
	sim_check(sim, transfers_within(&solo, 2 * SOLO_TIMEOUT, 5, RAFT_INDEXING),
			  "an unavailable leader waits for its successor's index");
}

/* Returns the source that the leader's next append names to node 2. */
static RaftNodeId
next_source(Solo *solo)
{
	do
		solo_tick(solo);
	while (solo_sent(solo, RAFT_MSG_APPEND, 2) == NULL);
	return solo_sent(solo, RAFT_MSG_APPEND, 2)->append.source;
}

/* A stuck node is sent to a member that has applied its entry, which need not be the leader. */
static void
health_finds_a_source(Sim *sim)
{
	Solo		solo = lead(sim);

	hear_peer(&solo, 2, 1, RAFT_STUCK, RAFT_ROOM_ENOUGH);
	sim_check(sim, next_source(&solo) == 0, "nobody has applied it");
	hear_peer(&solo, 3, 2, RAFT_LAGGING, RAFT_ROOM_ENOUGH);
	sim_check(sim, next_source(&solo) == 3, "a peer has applied it");
	apply(&solo, 2, false);
	sim_check(sim, next_source(&solo) == 1, "we have applied it");
}

/* What is on its way counts against the room of the peers, and a silent peer has none. */
static void
health_limits_proposals(Sim *sim)
{
	Solo		solo = lead(sim);
	uint64_t	room;

	hear_peer(&solo, 2, 1, RAFT_STUCK, 1000);
	hear_peer(&solo, 3, 5, RAFT_HEALTHY, 0);
	sim_check(sim, raft_core_quorum_room(solo.core, true) == RAFT_ROOM_ENOUGH,
			  "a healthy peer cannot make room");
	sim_check(sim, raft_core_quorum_room(solo.core, false) == 1000, "room by compaction counts");
	hear_peer(&solo, 3, 1, RAFT_STUCK, 2000);
	sim_check(sim, raft_core_quorum_room(solo.core, true) == 2000,
			  "a quorum needs the fullest log");
	solo_propose(&solo, 2);
	room = raft_core_quorum_room(solo.core, true);
	sim_check(sim, room > 1000 && room <= 2000 - 2 * RAFT_ENTRY_OVERHEAD, "room for %llu bytes",
			  ULL(room));
	solo_durable(&solo);
	solo.now += SOLO_TIMEOUT;
	hear_peer(&solo, 2, 1, RAFT_STUCK, 500);
	sim_check(sim, raft_core_quorum_room(solo.core, true) == 500, "a silent peer has room");
	solo.now += SOLO_TIMEOUT;
	apply(&solo, 1, false);
	sim_check(sim, raft_core_quorum_room(solo.core, true) == RAFT_ROOM_ENOUGH,
			  "a lost quorum counts as a full log");
}

/*
 * Returns the ids of the peers that can take over from node 1, as digits.  "members" has a letter
 * for each node: v = voter, w = witness, l = learner, d = voter that is down, u = unavailable voter,
 * s = voter that does not have entries; in a joint configuration, v = incoming, o = outgoing, b = both.
 * "cuts" has a pair like "23" for each node 2 that does not reach a node 3.
 */
static const char *
successors(Sim *sim, const char *members, const char *cuts)
{
	uint32_t	n = (uint32_t) strlen(members);
	RaftConfig	config = {.index = 1,.identified = true,.n_members = n};
	RaftRun		run = {.first = 1,.term = 1};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 1,.commit = 1,.applied = 1,
		.runs = &run,.n_runs = 1,.configs = &config,.n_configs = 1
	};
	static char ids[RAFT_MAX_MEMBERS];
	char	   *end = ids;
	Solo		solo;

	for (uint32_t i = 0; i < n; i++)
	{
		config.members[i].id = i + 1;
		config.members[i].flags = members[i] == 'l' ? RAFT_MEMBER_LEARNER :
			members[i] == 'o' ? RAFT_MEMBER_OUTGOING : members[i] == 'b' ? RAFT_MEMBER_VOTES :
			members[i] == 'w' ? RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS : RAFT_MEMBER_VOTER;
	}
	solo = solo_boot_from(sim, &boot);
	solo_become_leader(&solo, 1, n);
	solo_durable(&solo);
	for (int round = 0; round < 8; round++, solo.now += 100 * MS)
		for (RaftNodeId id = 2; id <= n; id++)
		{
			RaftMessage answer = solo_ack(id, 2, members[id - 1] == 's' ? 1 : solo.status.last);

			answer.accepted.health = members[id - 1] == 'u' ? RAFT_UNAVAILABLE : RAFT_HEALTHY;
			for (RaftNodeId to = 1; to <= n; to++)
				if (strstr(cuts, (char[]) {(char) ('0' + id), (char) ('0' + to), '\0'}) != NULL)
					answer.accepted.unreached |= raft_node_bit(to);
			if (members[id - 1] != 'd' || round == 0)
				solo_receive(&solo, answer);
		}
	sim_check(sim, solo.status.peers[0].is_ready, "node 2 of %s is not fit for a switchover", members);
	for (uint32_t i = 0; i < solo.status.n_peers; i++)
		if (solo.status.peers[i].can_take_over)
			*end++ = (char) ('0' + solo.status.peers[i].id);
	*end = '\0';
	return ids;
}

/* A peer can take over only if it has a quorum without the leader. */
static void
health_needs_a_quorum_to_take_over(Sim *sim)
{
	static const char *const cases[][3] = {
		{"vv", "", ""}, {"vvl", "", ""}, {"vvvl", "24 43", "23"},
		{"vvv", "", "23"}, {"vvv", "23", ""}, {"vvv", "32", ""},
		{"vvd", "", ""}, {"vvu", "", ""}, {"vvs", "", ""},
		{"vvw", "", "2"}, {"vvw", "32", ""},
		{"vvvv", "", "234"}, {"vvvd", "", ""},
		{"vvvvv", "23", "2345"}, {"vvvvv", "23 42", "345"}, {"vvvvv", "24 25 34 35", ""},
		{"vvvvd", "", "234"}, {"vvvdd", "", ""},
		{"vvvvd", "34", ""},	/* nobody wins if node 3 has the longest log */
		{"bbov", "", "24"}, {"bbov", "23", ""}, {"bbov", "42", ""}, {"bbv", "", ""}
	};

	for (size_t i = 0; i < lengthof(cases); i++)
	{
		const char *found = successors(sim, cases[i][0], cases[i][1]);

		sim_check(sim, strcmp(found, cases[i][2]) == 0, "in %s without links [%s], [%s] can take over",
				  cases[i][0], cases[i][1], found);
	}
}

/* A stuck node asks for a snapshot of the member that its leader names, unless that is itself. */
static void
health_asks_another_member(Sim *sim)
{
	Solo		solo = begin(sim);
	RaftMessage append = solo_append(1, 4, 1, 4, NULL, 0);
	const RaftAction *action;

	apply(&solo, 1, true);
	append.append.source = 1;
	solo_receive(&solo, append);
	sim_check(sim, solo_action(&solo, RAFT_ACTION_SNAPSHOT_NEEDED) == NULL, "it asks itself");
	append.append.source = 3;
	solo_receive(&solo, append);
	action = solo_action(&solo, RAFT_ACTION_SNAPSHOT_NEEDED);
	sim_check(sim, action != NULL && action->u.needed.from == 3, "it does not ask node 3");
}

/* The room of the peers sets no limit before a leader has committed an entry of its term. */
static void
health_limits_no_new_leader(Sim *sim)
{
	Solo		solo = begin(sim);

	sim_check(sim, raft_core_quorum_room(solo.core, false) == RAFT_ROOM_ENOUGH,
			  "a follower knows the room of others");
	solo_become_leader(&solo, 1, 3);
	solo_durable(&solo);
	sim_check(sim, raft_core_quorum_room(solo.core, false) == RAFT_ROOM_ENOUGH,
			  "peers that have not answered yet count as full");
	hear_peer(&solo, 2, 1, RAFT_HEALTHY, 1000);
	sim_check(sim, raft_core_quorum_room(solo.core, false) == 1000, "the answer sets no limit");
}

/* A request that names no successor is refused if all peers are less healthy than the leader. */
static void
health_guards_the_choice(Sim *sim)
{
	Solo		solo = lead(sim);

	hear_peer(&solo, 2, 1, RAFT_LAGGING, RAFT_ROOM_ENOUGH);
	hear_peer(&solo, 3, 1, RAFT_STUCK, RAFT_ROOM_ENOUGH);
	solo_step(&solo, (RaftEvent) {.type = RAFT_EVENT_TRANSFER});
	sim_check(sim, solo_action(&solo, RAFT_ACTION_REFUSED) != NULL, "a sick peer is chosen");
}

/* Of two peers that are better off than a stuck leader, the healthier one succeeds it. */
static void
health_outranks_priority(Sim *sim)
{
	for (RaftNodeId healthy = 2; healthy <= 3; healthy++)
	{
		Solo		solo = lead(sim);
		RaftMessage preferred = solo_ack(5 - healthy, 2, 5);

		preferred.accepted.priority = 1;
		preferred.accepted.applied = 4;
		preferred.accepted.health = RAFT_LAGGING;
		solo_receive(&solo, preferred);
		hear_peer(&solo, healthy, 4, RAFT_HEALTHY, RAFT_ROOM_ENOUGH);
		apply(&solo, 2, true);
		sim_check(sim, solo_sent(&solo, RAFT_MSG_TRANSFER, healthy) != NULL,
				  "the healthy node %u is passed over", healthy);
	}
}

const SimTest health_tests[] = {
	{"health_follows_replay_lag", "unit", 0, 1, health_follows_replay_lag},
	{"health_defers_campaign", "unit", 0, 1, health_defers_campaign},
	{"health_moves_the_lead", "unit", 0, 1, health_moves_the_lead},
	{"health_spares_a_serving_leader", "unit", 0, 1, health_spares_a_serving_leader},
	{"health_moves_a_halted_leader", "unit", 0, 1, health_moves_a_halted_leader},
	{"health_moves_an_unavailable_leader", "unit", 0, 1, health_moves_an_unavailable_leader},
	{"health_guards_transfers", "unit", 0, 1, health_guards_transfers},
	{"health_spares_a_starting_leader", "unit", 0, 1, health_spares_a_starting_leader},
	{"health_counts_indexes", "unit", 0, 1, health_counts_indexes},
	{"health_needs_a_quorum_to_take_over", "unit", 0, 1, health_needs_a_quorum_to_take_over},
	{"health_finds_a_source", "unit", 0, 1, health_finds_a_source},
	{"health_limits_proposals", "unit", 0, 1, health_limits_proposals},
	{"health_asks_another_member", "unit", 0, 1, health_asks_another_member},
	{"health_limits_no_new_leader", "unit", 0, 1, health_limits_no_new_leader},
	{"health_guards_the_choice", "unit", 0, 1, health_guards_the_choice},
	{"health_outranks_priority", "unit", 0, 1, health_outranks_priority},
	{0}
};
