/*-------------------------------------------------------------------------
 *
 * confchange_test.c
 *	  Changes of the members: which configurations lead from one group to another, and
 *	  what a leader tells removed members.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "raft/wire/confchange.h"
#include "solo.h"

#define V	RAFT_MEMBER_VOTER
#define O	RAFT_MEMBER_OUTGOING
#define L	RAFT_MEMBER_LEARNER
#define W	RAFT_MEMBER_WITNESS

/* Node 1 and its group, with the configuration as a host stores it. */
typedef struct Group
{
	Solo		solo;
	RaftMembers members;
} Group;

static RaftMemberInfo
info(RaftNodeId id, uint8_t flags)
{
	return (RaftMemberInfo) {
		.id = id, .flags = flags, .log_id = id == 0 ? 99 : id, .name = "x", .name_size = 1,
			.conninfo = ""
	};
}

static RaftMembers
members_of(const RaftMember *list, uint32_t n)
{
	RaftMembers members = {.n = n,.highest_id = list[n - 1].id};

	for (uint32_t i = 0; i < n; i++)
		members.item[i] = info(list[i].id, list[i].flags);
	return members;
}

static void
propose(Group *group, const RaftMembers *next)
{
	RaftEntry	entry = {.kind = RAFT_ENTRY_CONFIG,.data = run_alloc(RAFT_MAX_CONFIG_BYTES)};
	RaftEvent	event = {.type = RAFT_EVENT_PROPOSE,.u.propose = {&entry, 1}};

	entry.size = (uint32_t) raft_members_encode((uint8_t *) entry.data, RAFT_MAX_CONFIG_BYTES,
												next);
	sim_check(group->solo.sim, entry.size > 0, "a configuration that cannot be encoded");
	solo_step(&group->solo, event);
	if (solo_action(&group->solo, RAFT_ACTION_PLACED) != NULL)
		group->members = *next;
}

static bool
is_refused(Group *group, const RaftMembers *next)
{
	propose(group, next);
	return solo_action(&group->solo, RAFT_ACTION_REFUSED) != NULL;
}

/* Makes the leader's log durable on the leader and on these nodes; 0 = on all. */
static void
replicate_to(Group *group, uint32_t mask)
{
	Solo	   *solo = &group->solo;
	RaftNodeId	ids[RAFT_MAX_MEMBERS];
	uint32_t	n = solo->status.n_peers;

	for (uint32_t i = 0; i < n; i++)
		ids[i] = solo->status.peers[i].id;
	solo_durable(solo);
	for (uint32_t i = 0; i < n && solo->status.role == RAFT_LEADER; i++)
		if (mask == 0 || ((mask >> ids[i]) & 1) != 0)
			solo_receive(solo, solo_ack(ids[i], solo->status.term, solo->status.last));
}

/* Makes node 1 the leader of these members, with a commit in its term. */
static Group
begin(Sim *sim, const RaftMember *list, uint32_t n)
{
	Group		group = {.members = members_of(list, n)};
	RaftRun		run = {.first = 1,.term = 1};
	RaftConfig	config = {.index = 1,.identified = true,.n_members = n,
	.highest_id = list[n - 1].id};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 1,.commit = 1,.applied = 1,.runs = &run,.n_runs = 1,
		.configs = &config,.n_configs = 1
	};
	uint64_t	round;

	for (uint32_t i = 0; i < n; i++)
	{
		config.members[i] = list[i];
		config.members[i].log_id = list[i].id;
	}
	group.solo = solo_boot_from(sim, &boot);
	solo_tick(&group.solo);
	for (int vote = 0; vote < 2; vote++)
	{
		RaftMessageType type = vote == 0 ? RAFT_MSG_PREVOTE_REPLY : RAFT_MSG_VOTE_REPLY;
		const RaftMessage *asked = solo_sent(&group.solo,
											 vote == 0 ? RAFT_MSG_PREVOTE : RAFT_MSG_VOTE, 0);

		round = asked != NULL ? asked->round : 0;
		for (uint32_t i = 0; i < n && round != 0; i++)
			if (list[i].id != 1)
				solo_receive(&group.solo,
							 solo_vote_reply(type, list[i].id, vote == 0 ? 1 : 2, round, true));
		if (vote == 0)
			solo_durable(&group.solo);
	}
	sim_check(sim, group.solo.status.role == RAFT_LEADER, "no leader");
	replicate_to(&group, 0);
	sim_check(sim, group.solo.status.may_configure, "no configuration is possible");
	return group;
}

/* ------------------------------------------------- from any group to any other */

/* Draws a random group in which node 1 is a voter with data. */
static uint32_t
draw_group(Rng *rng, RaftMember *list)
{
	static const uint8_t roles[] = {V, V, V, L, V | W, L | W};
	uint32_t	n = 1;

	list[0] = (RaftMember) IS(1, V);
	for (RaftNodeId id = 2; n < 7 && id < 10; id++)
		if (rng_percent(rng, 60))
			list[n++] = (RaftMember) IS(id, roles[rng_below(rng, lengthof(roles))]);
	return n;
}

/* Keeps some of the members, perhaps in another role, and adds new ones. */
static uint32_t
draw_wanted(Rng *rng, const RaftMembers *members, RaftMemberInfo *wanted)
{
	uint32_t	n = 0;

	for (uint32_t i = 0; i < members->n; i++)
		if (rng_percent(rng, 60))
			wanted[n++] = info(members->item[i].id,
							   (members->item[i].flags & W) | (rng_percent(rng, 70) ? V : L));
	for (uint32_t k = (uint32_t) rng_below(rng, 4); k > 0; k--)
		wanted[n++] = info(0, (rng_percent(rng, 70) ? V : L) | (rng_percent(rng, 20) ? W : 0));
	return n;
}

static bool
is_as_wanted(const RaftMembers *members, RaftNodeId highest, const RaftMemberInfo *wanted,
			 uint32_t n)
{
	if (members->n != n)
		return false;
	for (uint32_t i = 0; i < n; i++)
	{
		RaftNodeId	id = wanted[i].id;
		bool		found = false;

		/* New members have ascending ids, perhaps with gaps. */
		for (uint32_t k = 0; k < members->n && id == 0; k++)
			if (members->item[k].id > highest)
				id = highest = members->item[k].id;
		for (uint32_t k = 0; k < members->n; k++)
			found = found ||
				(members->item[k].id == id && members->item[k].flags == wanted[i].flags);
		if (!found)
			return false;
	}
	return true;
}

/*
 * Whichever members are wanted, the core accepts each configuration on the way, and the
 * last one has these members.  Repeats this until the leader itself is removed.
 */
static void
change_any_to_any(Sim *sim)
{
	RaftMember	list[RAFT_MAX_MEMBERS];
	uint32_t	n = draw_group(&sim->rng_test, list);
	Group		group = begin(sim, list, n);
	RaftMembers next;

	for (int round = 0; round < 5 && group.solo.status.may_configure; round++)
	{
		RaftMemberInfo wanted[RAFT_MAX_MEMBERS];
		uint32_t	n_wanted = draw_wanted(&sim->rng_test, &group.members, wanted);
		RaftMemberInfo still[RAFT_MAX_MEMBERS];
		uint32_t	n_wanted_still;
		RaftNodeId	highest = group.members.highest_id;
		RaftConfChange change = raft_confchange_begin(&group.members, wanted, n_wanted, &next);

		if (change == RAFT_CONFCHANGE_NO_LEADER || change == RAFT_CONFCHANGE_NONE)
			continue;
		sim_check(sim, change == RAFT_CONFCHANGE_NEEDED, "a change is refused: %d", change);
		sim_check(sim, !is_refused(&group, &next), "the core refuses what is wanted");
		n_wanted_still = raft_confchange_wanted(&group.members, still);
		sim_check(sim, raft_confchange_begin(&group.members, still, n_wanted_still,
											 &next) == RAFT_CONFCHANGE_NONE,
				  "what is wanted so far is something else");
		for (int step = 0; step < 3 && group.solo.status.role == RAFT_LEADER; step++)
		{
			replicate_to(&group, 0);
			if (!raft_confchange_advance(&group.solo.status, &group.members, &next))
				break;
			sim_check(sim, !is_refused(&group, &next), "the core refuses step %d", step);
		}
		replicate_to(&group, 0);
		sim_check(sim, is_as_wanted(&group.members, highest, wanted, n_wanted),
				  "the group is another one");
	}
}

/* However often a member is replaced, its id differs from 0 and from the others' modulo RAFT_ID_MODULUS. */
static void
ids_keep_apart(Sim *sim)
{
	RaftMembers members = {.n = 2,.highest_id = 3,.item = {info(1, V), info(3, V)}};
	RaftMemberInfo wanted[] = {info(1, V), info(3, V), info(0, V)};

	for (int i = 0; i < 3 * RAFT_ID_MODULUS; i++)
	{
		RaftMembers next;
		RaftNodeId	id;

		sim_check(sim, raft_confchange_begin(&members, wanted, 3, &next) == RAFT_CONFCHANGE_NEEDED,
				  "the request is refused");
		id = next.item[2].id;
		sim_check(sim, id > members.highest_id && id % RAFT_ID_MODULUS > 1 && id % RAFT_ID_MODULUS != 3,
				  "a new member gets id %u", id);
		members.highest_id = next.highest_id;
	}
}

/*
 * A new member votes only when it has caught up.  While the group waits for it, another
 * change can be requested.
 */
static void
change_waits(Sim *sim)
{
	Group		group = begin(sim, (RaftMember[]) {IS(1, V), IS(2, V), IS(3, V)}, 3);
	RaftMemberInfo wanted[] = {info(1, V), info(2, V), info(0, V)};
	RaftMembers next;
	const RaftPeerStatus *peers = group.solo.status.peers;

	sim_check(sim, raft_confchange_begin(&group.members, wanted, 3,
										 &next) == RAFT_CONFCHANGE_NEEDED && next.n == 4 &&
			  next.item[2].flags == (V | RAFT_MEMBER_LEAVING) && next.item[3].id == 4 &&
			  next.item[3].flags == (L | RAFT_MEMBER_JOINING), "the request is another one");
	sim_check(sim, !is_refused(&group, &next), "the request is refused");
	replicate_to(&group, 1 << 2 | 1 << 3);
	sim_check(sim, group.solo.status.may_configure && peers[2].id == 4 && !peers[2].keeps_up &&
			  !raft_confchange_advance(&group.solo.status, &group.members, &next),
			  "nobody waits for the new one");

	/* its round takes longer than an election timeout, so the next one would, too */
	group.solo.now += 2 * SOLO_TIMEOUT;
	for (RaftNodeId id = 2; id <= 3; id++)
		solo_receive(&group.solo, solo_ack(id, 2, group.solo.status.last));
	solo_receive(&group.solo, solo_ack(4, 2, group.solo.status.last));
	sim_check(sim, peers[2].match == group.solo.status.last && !peers[2].keeps_up,
			  "a slow one keeps up");
	solo_receive(&group.solo, solo_ack(4, 2, group.solo.status.last));
	sim_check(sim, peers[2].keeps_up, "it does not keep up with nothing");
	sim_check(sim, raft_confchange_advance(&group.solo.status, &group.members, &next) &&
			  next.n == 4 &&
			  next.item[0].flags == (V | O) && next.item[2].flags == O && next.item[3].flags == V,
			  "no joint configuration follows");

	/* another request replaces the first one */
	wanted[2] = info(3, V);
	sim_check(sim, raft_confchange_begin(&group.members, wanted, 3,
										 &next) == RAFT_CONFCHANGE_NEEDED && next.n == 3 &&
			  next.item[2].flags == V && next.highest_id == 4,
			  "what was wanted cannot be taken back");
	sim_check(sim, !is_refused(&group, &next), "it is refused");
	replicate_to(&group, 0);
	sim_check(sim, !raft_confchange_advance(&group.solo.status, &group.members, &next),
			  "it continues all the same");
}

/* A new member votes as soon as it has caught up, unless a removal needs a slower one too. */
static void
change_promotes_each(Sim *sim)
{
	Group		group = begin(sim, (RaftMember[]) {IS(1, V), IS(2, V), IS(3, V)}, 3);
	RaftMemberInfo wanted[] = {info(1, V), info(2, V), info(0, V), info(0, V)};
	RaftStatus *status = &group.solo.status;
	RaftMembers swap;
	RaftMembers next;

	(void) raft_confchange_begin(&group.members, wanted, 4, &next);
	sim_check(sim, !is_refused(&group, &next), "the request is refused");
	for (int round = 0; round < 2; round++)
		replicate_to(&group, 1 << 2 | 1 << 4);

	swap = group.members;
	for (uint32_t i = 0; i < swap.n; i++)
		swap.item[i].name = &"abcde"[i];
	swap.item[1].flags |= RAFT_MEMBER_LEAVING;
	sim_check(sim, !raft_confchange_advance(status, &swap, &next), "one voter replaces two");

	solo_hear_only(&group.solo, solo_ack(2, status->term, status->last));
	for (int round = 0; round < 2; round++)
		replicate_to(&group, 1 << 2 | 1 << 4);
	sim_check(sim, raft_confchange_advance(status, &swap, &next), "a dead voter holds it up");

	sim_check(sim, raft_confchange_advance(status, &group.members, &next) &&
			  next.item[2].flags == O && next.item[3].flags == V &&
			  next.item[4].flags == (L | RAFT_MEMBER_JOINING), "the fast one does not vote alone");
	sim_check(sim, !is_refused(&group, &next), "the joint configuration is refused");
	replicate_to(&group, 1 << 2 | 1 << 4);
	sim_check(sim, raft_confchange_advance(status, &group.members, &next) && next.n == 4 &&
			  next.item[3].flags == (L | RAFT_MEMBER_JOINING), "the slow one holds up the change");
}

/* Impossible changes are refused, each with its reason. */
static void
change_refused(Sim *sim)
{
	RaftMembers joint = members_of((const RaftMember[]) {IS(1, V | O), IS(2, O)}, 2);
	RaftMembers forming = members_of((const RaftMember[]) {IS(1, V), IS(2, V)}, 2);
	RaftMembers three = members_of((const RaftMember[]) {IS(1, V), IS(2, V), IS(3, V | W)}, 3);
	RaftMemberInfo wanted[RAFT_MAX_MEMBERS + 1] = {info(1, V)};
	RaftMembers next;
	RaftConfig	unnamed = {.n_members = 2,.members = {IS(1, V | O), IS(2, O)}};
	RaftStatus	leader = {.may_configure = true,.config = &unnamed};

	forming.item[1].log_id = 0;
	sim_check(sim, raft_confchange_begin(&joint, wanted, 1, &next) == RAFT_CONFCHANGE_LATER,
			  "during another change");
	sim_check(sim, raft_confchange_begin(&forming, wanted, 1, &next) == RAFT_CONFCHANGE_LATER,
			  "while a group is formed");
	sim_check(sim, raft_confchange_begin(&three, wanted, 0, &next) == RAFT_CONFCHANGE_NO_LEADER,
			  "nobody is left");
	wanted[0] = info(3, V | W);
	sim_check(sim, raft_confchange_begin(&three, wanted, 1, &next) == RAFT_CONFCHANGE_NO_LEADER,
			  "a witness alone");
	wanted[1] = info(7, V);
	sim_check(sim, raft_confchange_begin(&three, wanted, 2, &next) == RAFT_CONFCHANGE_NO_MEMBER,
			  "nobody has this id");
	wanted[1] = info(0, V);
	wanted[1].log_id = 0;
	sim_check(sim, raft_confchange_begin(&three, wanted, 2, &next) == RAFT_CONFCHANGE_NO_LOG,
			  "without a log");
	wanted[1] = info(1, V | W);
	sim_check(sim, raft_confchange_begin(&three, wanted, 2, &next) == RAFT_CONFCHANGE_WITNESS,
			  "a member becomes a witness");
	for (uint32_t i = 0; i < lengthof(wanted); i++)
		wanted[i] = info(0, V);
	sim_check(sim, raft_confchange_begin(&three, wanted, RAFT_MAX_MEMBERS - 3,
										 &next) == RAFT_CONFCHANGE_NEEDED &&
			  raft_confchange_begin(&three, wanted, RAFT_MAX_MEMBERS - 2,
									&next) == RAFT_CONFCHANGE_TOO_MANY,
			  "more than there is room for");
	for (uint32_t i = 0; i < 3; i++)
		wanted[i] = three.item[i];
	sim_check(sim, raft_confchange_begin(&three, wanted, 3, &next) == RAFT_CONFCHANGE_NONE,
			  "all is as it is wanted");
	wanted[1].conninfo = "host=there";
	wanted[1].conninfo_size = 10;
	sim_check(sim, raft_confchange_begin(&three, wanted, 3, &next) == RAFT_CONFCHANGE_NEEDED &&
			  next.item[1].conninfo_size == 10, "a member cannot move");
	three.item[1] = next.item[1];
	wanted[1].conninfo = "host=here!";
	sim_check(sim, raft_confchange_begin(&three, wanted, 3, &next) == RAFT_CONFCHANGE_NEEDED,
			  "it cannot move again");
	wanted[1] = three.item[1];
	wanted[1].name = "y";
	sim_check(sim, raft_confchange_begin(&three, wanted, 3, &next) == RAFT_CONFCHANGE_NEEDED,
			  "a member keeps its name");
	wanted[1].name = "yy";
	wanted[1].name_size = 2;
	sim_check(sim, raft_confchange_begin(&three, wanted, 3, &next) == RAFT_CONFCHANGE_NEEDED,
			  "a member keeps its short name");
	sim_check(sim, !raft_confchange_advance(&leader, &joint, &next),
			  "a group that is formed changes");
	sim_check(sim, !raft_members_decode((const uint8_t *) "?", 1, &next),
			  "members are read from nothing");
}

/* A removed member is not told if there is no room to remember it. */
static void
change_full(Sim *sim)
{
	RaftMember	list[RAFT_MAX_MEMBERS];
	Group		group;
	RaftMembers next;

	for (RaftNodeId id = 1; id <= RAFT_MAX_MEMBERS; id++)
		list[id - 1] = (RaftMember) IS(id, id <= 3 ? V : L);
	group = begin(sim, list, RAFT_MAX_MEMBERS);
	next = group.members;
	next.item[3] = next.item[RAFT_MAX_MEMBERS - 1];
	next.item[RAFT_MAX_MEMBERS - 1] = info(++next.highest_id, L);
	for (uint32_t i = 3; i < RAFT_MAX_MEMBERS - 1; i++)
		next.item[i] = info(i + 2, L);
	sim_check(sim, !is_refused(&group, &next), "a learner cannot take another one's place");
	sim_check(sim, group.solo.status.n_peers == RAFT_MAX_MEMBERS - 1,
			  "more peers than there is room for");
}

/*
 * The core refuses any configuration that could lose an entry or a vote, whatever a host proposes.
 */
static void
change_judged(Sim *sim)
{
	static const struct
	{
		const char *what;
		uint32_t	n;
		RaftMember	members[5];
	}			wrong[] = {
		{"a voter goes at once", 2, {IS(1, V), IS(2, V)}},
		{"a voter comes at once", 4, {IS(1, V), IS(2, V), IS(3, V), IS(5, V)}},
		{"a voter becomes a learner at once", 3, {IS(1, V), IS(2, V), IS(3, L)}},
		{"a learner votes at once", 4, {IS(1, V), IS(2, V), IS(3, V), IS(4, V)}},
		{"one of the voters is not in the outgoing half", 3,
		{IS(1, V | O), IS(2, V | O), IS(3, V)}},
		{"the outgoing half has another voter", 4,
		{IS(1, V | O), IS(2, V | O), IS(3, O), IS(4, V | O)}},
		{"a member becomes a witness", 4, {IS(1, V), IS(2, V), IS(3, V | W), IS(4, L)}},
	};
	const RaftMember now[] = {IS(1, V), IS(2, V), IS(3, V), IS(4, L)};
	Group		group = begin(sim, now, 4);
	RaftMembers next;

	for (size_t i = 0; i < lengthof(wrong); i++)
	{
		next = members_of(wrong[i].members, wrong[i].n);
		next.highest_id = 5;
		sim_check(sim, is_refused(&group, &next), "%s", wrong[i].what);
	}
	next = members_of(now, 4);
	next.item[3].log_id = 77;
	sim_check(sim, is_refused(&group, &next), "an id gets another log");

	/* the learner is removed, and its id is not used again, although no member has it */
	next = members_of(now, 3);
	next.highest_id = 4;
	sim_check(sim, !is_refused(&group, &next), "a learner cannot go");
	replicate_to(&group, 0);
	next = members_of(now, 4);
	sim_check(sim, is_refused(&group, &next), "an id comes back");
	next = members_of(now, 3);
	sim_check(sim, next.highest_id == 3 && is_refused(&group, &next), "a given id is forgotten");

	/* only the incoming half may follow a joint configuration */
	next = members_of((const RaftMember[]) {IS(1, V | O), IS(2, V | O), IS(3, O), IS(5, V)}, 4);
	sim_check(sim, !is_refused(&group, &next), "a joint configuration is refused");
	replicate_to(&group, 0);
	next.item[3].conninfo = "elsewhere";
	next.item[3].conninfo_size = 9;
	sim_check(sim, is_refused(&group, &next), "a joint one follows a joint one");
	next = members_of((const RaftMember[]) {IS(1, V), IS(2, V), IS(3, V), IS(5, V)}, 4);
	sim_check(sim, is_refused(&group, &next), "who was to go stays");
	next = members_of((const RaftMember[]) {IS(1, V), IS(2, V), IS(5, V)}, 3);
	sim_check(sim, !is_refused(&group, &next), "the joint configuration cannot be left");
}

/* -------------------------------------------------------- removed members */

/* Removes one of the voters 1, 2 and 3.  The configuration is appended, but not committed. */
static Group
remove_one(Sim *sim, RaftNodeId who)
{
	Group		group = begin(sim, (RaftMember[]) {IS(1, V), IS(2, V), IS(3, V)}, 3);
	RaftMemberInfo wanted[2];
	RaftMembers next;

	for (RaftNodeId id = 1, n = 0; id <= 3; id++)
		if (id != who)
			wanted[n++] = info(id, V);
	sim_check(sim, raft_confchange_begin(&group.members, wanted, 2,
										 &next) == RAFT_CONFCHANGE_NEEDED, "no change");
	propose(&group, &next);
	for (int step = 0; step < 2; step++)
	{
		replicate_to(&group, 0);
		sim_check(sim, raft_confchange_advance(&group.solo.status, &group.members, &next),
				  "no step %d", step);
		propose(&group, &next);
	}
	return group;
}

/* Returns the round of the last append to a node in this step; 0 = none. */
static uint64_t
round_to(const Solo *solo, RaftNodeId id)
{
	const RaftMessage *message = solo_sent(solo, RAFT_MSG_APPEND, id);

	return message == NULL ? 0 : message->round;
}

/*
 * A removed member is told so, and then gets no more messages.  The leader gives up if it
 * does not answer.
 */
static void
change_removal(Sim *sim)
{
	Group		group = remove_one(sim, 3);
	Solo	   *solo = &group.solo;
	RaftIndex	last = solo->status.last;
	RaftMessage ack = solo_ack(3, 2, last);

	sim_check(sim, round_to(solo, 3) != 0 && solo->status.peers[1].flags == 0,
			  "the removed member does not get its last configuration");
	ack.round = round_to(solo, 3);
	solo_durable(solo);
	solo_receive(solo, ack);
	sim_check(sim, solo->status.commit < last, "a removed member decides");
	solo_receive(solo, solo_ack(2, 2, last));
	sim_check(sim, solo->status.commit == last && solo->status.n_peers == 2,
			  "it is forgotten before it is told");
	solo_receive(solo, ack);
	sim_check(sim, solo->status.n_peers == 2,
			  "an answer to an older append is taken for knowledge");
	for (int i = 0; i < 20 && round_to(solo, 3) == 0; i++)
		solo_tick(solo);
	sim_check(sim, solo_must_send(solo, RAFT_MSG_APPEND, 3)->append.commit == last,
			  "it is not told what is committed");
	ack.round = round_to(solo, 3);
	solo_receive(solo, ack);
	sim_check(sim, solo->status.n_peers == 1, "it is told again and again");

	group = remove_one(sim, 3);
	replicate_to(&group, 1 << 2);
	for (int i = 0; i < 20 && round_to(solo, 3) == 0; i++)
		solo_tick(solo);
	ack = solo_ack(3, 2, last - 1);
	solo_receive(solo, ack);
	sim_check(sim, solo->status.n_peers == 2, "one that does not have the last configuration is forgotten");
	for (RaftTime end = solo->now + 3 * SOLO_TIMEOUT; solo->now < end;)
	{
		solo_tick(solo);
		solo_receive(solo, solo_ack(2, 2, last));
	}
	sim_check(sim, solo->status.role == RAFT_LEADER && solo->status.n_peers == 1,
			  "a dead member is told for ever that it was removed");
}

/*
 * Entries that a removed member does not have are kept until its removal is committed, because
 * the next leader may undo it.
 */
static void
change_keeps_log(Sim *sim)
{
	Group		group = begin(sim, (RaftMember[]) {IS(1, V), IS(2, V), IS(3, L)}, 3);
	Solo	   *solo = &group.solo;
	RaftMembers next = group.members;
	RaftIndex	kept = solo->status.floor;

	sim_check(sim, kept == solo->status.last, "not all that every member has may be dropped");
	solo_propose(solo, 3);
	replicate_to(&group, 1 << 2);
	next.n = 2;
	sim_check(sim, !is_refused(&group, &next), "a learner cannot go");
	solo_receive(solo, solo_ack(2, 2, solo->status.last - 1));
	sim_check(sim, solo->status.floor == kept, "what the removed one does not have is dropped too early");
	solo_receive(solo, solo_ack(2, 2, solo->status.last));
	solo_durable(solo);
	sim_check(sim, solo->status.floor == solo->status.last, "it is kept for ever");
}

/* A removed leader leads until its removal is committed and known, and no longer. */
static void
change_leader_resigns(Sim *sim)
{
	Group		group = remove_one(sim, 1);
	Solo	   *solo = &group.solo;

	solo_durable(solo);
	solo_receive(solo, solo_ack(2, 2, solo->status.last));
	sim_check(sim, solo->status.role == RAFT_LEADER && solo->status.commit < solo->status.last &&
			  !solo->status.removed, "it counts itself, or gives up early");
	solo_receive(solo, solo_ack(3, 2, solo->status.last));
	sim_check(sim, solo->status.commit == solo->status.last && solo->status.removed &&
			  solo_sent(solo, RAFT_MSG_TRANSFER, 0) != NULL, "it does not transfer the leadership");
	solo_hear_only(solo, solo_ack(2, 2, solo->status.last));
	sim_check(sim, solo->status.role == RAFT_FOLLOWER, "it leads on when nobody takes over");
	for (int i = 0; i < 5; i++)
	{
		solo_tick(solo);
		sim_check(sim, solo->actions->n == 0, "it does not keep quiet");
	}
}

/*
 * A removed voter may have to lead once more.  Until it knows that its removal is
 * committed, it may be the only node with that configuration.  A node that was never a
 * voter never campaigns.
 */
static void
change_removed_may_have_to_lead(Sim *sim)
{
	const RaftMember three[] = {IS(1, V), IS(2, V), IS(3, V)};
	RaftRun		run = {.first = 1,.term = 1};
	RaftConfig	configs[2] = {
		{.index = 1,.identified = true,.highest_id = 3,.n_members = 3},
		{.index = 2,.identified = true,.highest_id = 3,.n_members = 2,
		.members = {IS(2, V), IS(3, V)}}
	};
	RaftBoot	boot = {
		.term = 1,.first = 1,.last = 2,.commit = 1,.applied = 1,.runs = &run,.n_runs = 1,
		.configs = configs,.n_configs = 2
	};
	Solo		solo;
	uint64_t	round;

	memcpy(configs[0].members, three, sizeof(three));
	configs[0].members[0].flags = V | O;
	solo = solo_boot_from(sim, &boot);
	round = solo_begin_prevote(&solo);
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_PREVOTE_REPLY, 2, 1, round, true));
	sim_check(sim, solo.status.role == RAFT_PRECANDIDATE,
			  "it counts itself among those of which it is none");
	solo_receive(&solo, solo_vote_reply(RAFT_MSG_PREVOTE_REPLY, 3, 1, round, true));
	sim_check(sim, solo.status.role == RAFT_CANDIDATE, "it cannot win");

	boot.commit = 2;
	solo = solo_boot_from(sim, &boot);
	solo_tick(&solo);
	sim_check(sim, solo.status.removed && solo.status.role == RAFT_FOLLOWER,
			  "it disturbs those that continue");

	boot.commit = 1;
	configs[0].members[0].flags = L;
	solo = solo_boot_from(sim, &boot);
	solo_tick(&solo);
	sim_check(sim, solo.status.role == RAFT_FOLLOWER, "a learner that was removed campaigns");

	/* a node that is not a member yet is not a removed one */
	configs[1].highest_id = configs[0].highest_id = 0;
	boot.commit = 2;
	solo = solo_boot_from(sim, &boot);
	sim_check(sim, !solo.status.removed, "a new member takes itself for a former one");
}

const SimTest confchange_tests[] = {
	{"change_any_to_any", "unit", 0, 0, change_any_to_any},
	{"ids_keep_apart", "unit", 0, 1, ids_keep_apart},
	{"change_waits", "unit", 0, 1, change_waits},
	{"change_promotes_each", "unit", 0, 1, change_promotes_each},
	{"change_refused", "unit", 0, 1, change_refused},
	{"change_full", "unit", 0, 1, change_full},
	{"change_judged", "unit", 0, 1, change_judged},
	{"change_removal", "unit", 0, 1, change_removal},
	{"change_keeps_log", "unit", 0, 1, change_keeps_log},
	{"change_leader_resigns", "unit", 0, 1, change_leader_resigns},
	{"change_removed_may_have_to_lead", "unit", 0, 3, change_removed_may_have_to_lead},
	{0}
};
