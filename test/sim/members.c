/*-------------------------------------------------------------------------
 *
 * members.c
 *	  The members of the group, and changes of them.
 *
 * Servers that do not form the group are spares.  A spare starts when the configuration that makes
 * it a member is committed, with a snapshot of what another member has applied.  The test tells the
 * leader which members are desired.  Then the leaders' hosts continue the change, as src/worker
 * does in the server, and with the same code (src/raft/wire/confchange.c).
 *
 *-------------------------------------------------------------------------
 */
#include "mutant_runs.h"
#include "plan.h"
#include "../../src/raft/wire/confchange.h"

#define JOIN_PAUSE		(50 * MS)
#define MOST_MEMBERS	7

/* Returns a server's flags in the configuration on each new disk; 0 = a spare. */
static uint8_t
initial_flags(const Sim *sim, RaftNodeId id)
{
	uint32_t	voters = sim->settings.voters;
	uint8_t		flags = 0;

	if (id > sim->n - sim->settings.spares)
		return 0;
	if (voters == 0 || ((voters >> id) & 1) != 0)
		flags |= RAFT_MEMBER_VOTER;
	if (((sim->settings.outgoing >> id) & 1) != 0)
		flags |= RAFT_MEMBER_OUTGOING;
	if (flags == 0)
		flags = RAFT_MEMBER_LEARNER;
	return ((sim->settings.witnesses >> id) & 1) != 0 ? flags | RAFT_MEMBER_WITNESS : flags;
}

/* Makes the entry with which every log starts. */
RaftEntry
members_bootstrap(Sim *sim, RaftTerm term)
{
	RaftMembers members = {.n = 0};
	uint8_t    *payload = run_alloc(RAFT_MAX_CONFIG_BYTES);
	RaftEntry	entry = {.term = term,.kind = RAFT_ENTRY_CONFIG,.data = payload};

	for (RaftNodeId id = 1; initial_flags(sim, id) != 0 && id <= sim->n; id++)
		members.item[members.n++] = (RaftMemberInfo) {
			.id = id, .log_id = sim->settings.forming ? 0 : id, .flags = initial_flags(sim, id),
			.name = &"abcdefghijklmno"[id - 1], .name_size = 1, .conninfo = ""
		};
	entry.size = (uint32_t) raft_members_encode(payload, RAFT_MAX_CONFIG_BYTES, &members);
	sim_check(sim, entry.size > 0, "the bootstrap configuration cannot be encoded");
	return entry;
}

/* Returns the newest committed configuration; before the start, the first one. */
static RaftConfig
committed_config(Sim *sim)
{
	RaftConfig	config;
	RaftEntry	first;

	if (sim->history.config.n_members > 0)
		return sim->history.config;
	first = members_bootstrap(sim, 1);
	sim_check(sim, raft_config_decode(first.data, first.size, &config, NULL) == RAFT_DECODE_OK,
			  "the first configuration does not decode");
	return config;
}

static const RaftMember *
find_member(const RaftConfig *config, RaftNodeId id)
{
	for (uint32_t i = 0; i < config->n_members; i++)
		if (config->members[i].id == id)
			return &config->members[i];
	return NULL;
}

/* Returns RAFT_MEMBER_*; 0 = not a member, or no longer one. */
uint8_t
members_flags(Sim *sim, RaftNodeId id)
{
	RaftConfig	config = committed_config(sim);
	const RaftMember *member = find_member(&config, id);

	return member != NULL ? member->flags : 0;
}

/*
 * Returns true if the nodes of a bit mask are a quorum: of both halves of a joint
 * configuration, and all voters while the group is being formed.
 */
bool
members_are_quorum(const RaftConfig *config, uint32_t mask)
{
	uint32_t	of[2] = {0},
				in[2] = {0};

	for (uint32_t i = 0; i < config->n_members; i++)
		for (int half = 0; half < 2; half++)
		{
			bool		votes = (config->members[i].flags & (half == 0 ? RAFT_MEMBER_VOTER :
															 RAFT_MEMBER_OUTGOING)) != 0;

			of[half] += votes;
			in[half] += votes && ((mask >> config->members[i].id) & 1) != 0;
		}
	if (!config->identified)
		return in[0] == of[0] && in[1] == of[1];
	return in[0] * 2 > of[0] && (of[1] == 0 || in[1] * 2 > of[1]);
}

/* The same, and one of them can lead, which a witness does not. */
bool
members_can_go_on(const RaftConfig *config, uint32_t mask)
{
	bool		has_leader = false;

	for (uint32_t i = 0; i < config->n_members; i++)
		has_leader = has_leader || (((mask >> config->members[i].id) & 1) != 0 &&
									(config->members[i].flags & (RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS)) == RAFT_MEMBER_VOTER);
	return has_leader && members_are_quorum(config, mask);
}

bool
cluster_is_quorum(Sim *sim, uint32_t mask)
{
	RaftConfig	config = committed_config(sim);

	return members_are_quorum(&config, mask);
}

bool
cluster_can_go_on(Sim *sim, uint32_t mask)
{
	RaftConfig	config = committed_config(sim);

	return members_can_go_on(&config, mask);
}

/* ------------------------------------------------------------ the leaders */

static bool
read_members(const Node *node, RaftMembers *members)
{
	const LogEntry *entry = simlog_config(&node->log, node->status.config->index);

	return raft_members_decode(entry->record + RAFT_RECORD_HEADER,
							   entry->length - RAFT_RECORD_HEADER, members);
}

static bool
propose(Sim *sim, Node *node, const RaftMembers *next)
{
	uint8_t    *payload = run_alloc(RAFT_MAX_CONFIG_BYTES);
	RaftEntry	entry = {.kind = RAFT_ENTRY_CONFIG,.clock = sim->now,.data = payload};

	entry.size = (uint32_t) raft_members_encode(payload, RAFT_MAX_CONFIG_BYTES, next);
	sim_check(sim, entry.size > 0, "node %u cannot encode a configuration", node->id);
	return node_propose(sim, node, &entry, 1).placed;
}

/* Called after each step.  The host of the leader continues a change of the members. */
void
members_carry_on(Sim *sim, Node *node)
{
	RaftMembers active;
	RaftMembers next;
	ProposeResult result = node->result;	/* a client may be waiting for it */

	if (!node->status.may_configure || sim->settings.change_rests || node->configuring ||
		!raft_confchange_is_under_way(node->status.config))
		return;
	sim_check(sim, read_members(node, &active), "node %u cannot read its configuration", node->id);
	if (!raft_confchange_advance(&node->status, &active, &next))
		return;
	node->configuring = true;
	sim_check(sim, propose(sim, node, &next) || node->result.full || node->result.died,
			  "node %u refuses the next configuration", node->id);
	node->configuring = false;
	node->result = result;
}

/* -------------------------------------------------------- requested changes */

/* Returns what a member will be when the current change is complete. */
static uint8_t
present_wish(uint8_t flags)
{
	uint8_t		witness = flags & RAFT_MEMBER_WITNESS;

	if ((flags & RAFT_MEMBER_JOINING) != 0)
		return RAFT_MEMBER_VOTER | witness;
	if ((flags & RAFT_MEMBER_LEAVING) != 0)
		return flags & (RAFT_MEMBER_LEARNER | RAFT_MEMBER_WITNESS);
	return (flags & RAFT_MEMBER_VOTER) | (flags & RAFT_MEMBER_LEARNER) | witness;
}

/* These two patches let the core accept a reused id.  The bug shows only if a host reuses one. */
static bool
reuses_ids(void)
{
	return mutant_is("ID_REUSED") || mutant_is("SESSION_KEPT");
}

/* Gives new members the ids of removed ones. */
static void
reuse_ids(const RaftMembers *active, RaftMembers *next)
{
	for (uint32_t i = 0; i < next->n; i++)
		for (RaftNodeId id = 1; next->item[i].id > active->highest_id && id <= active->highest_id;
			 id++)
		{
			bool		taken = false;

			for (uint32_t k = 0; k < next->n; k++)
				taken = taken || next->item[k].id == id;
			if (!taken)
				next->item[i].id = id;
		}
	for (uint32_t i = 1; i < next->n; i++)
		for (uint32_t k = i; k > 0 && next->item[k - 1].id > next->item[k].id; k--)
		{
			RaftMemberInfo member = next->item[k];

			next->item[k] = next->item[k - 1];
			next->item[k - 1] = member;
		}
}

/*
 * Requests a change from every node that believes that it leads: removes some members,
 * changes the kind of some, and adds new ones.
 */
static void
want(Sim *sim, uint32_t without, uint32_t turned, uint32_t n_new, uint8_t kind)
{
	for (RaftNodeId id = 1; id <= sim->n; id++)
	{
		Node	   *node = &sim->nodes[id];
		RaftMemberInfo wanted[RAFT_MAX_MEMBERS];
		RaftMembers active;
		RaftMembers next;
		uint32_t	n = 0;

		if (!node->up || !node->status.may_configure || node->paused_until > sim->now ||
			!read_members(node, &active))
			continue;
		for (uint32_t i = 0; i < active.n; i++)
		{
			wanted[n] = active.item[i];
			wanted[n].flags = present_wish(active.item[i].flags);
			if (((turned >> wanted[n].id) & 1) != 0)
				wanted[n].flags ^= RAFT_MEMBER_VOTER | RAFT_MEMBER_LEARNER;
			n += ((without >> wanted[n].id) & 1) == 0 &&
				(wanted[n].flags & ~RAFT_MEMBER_WITNESS) != 0;
		}
		for (uint32_t k = 1; k <= n_new && n < MOST_MEMBERS && active.highest_id + k <= sim->n; k++)
			wanted[n++] = (RaftMemberInfo) {
				.flags = kind, .log_id = active.highest_id + k,
					.name = &"abcdefghijklmno"[active.highest_id + k - 1],
				.name_size = 1, .conninfo = ""
			};
		if (raft_confchange_begin(&active, wanted, n, &next) != RAFT_CONFCHANGE_NEEDED)
			continue;
		if (reuses_ids())
			reuse_ids(&active, &next);
		if (propose(sim, node, &next))
			sim_trace(sim, "test: a change of the members is requested from n%u", id);
	}
}

/* Replaces any set of members by any other. */
static void
verb_replace(Sim *sim, const uint64_t *args)
{
	want(sim, (uint32_t) args[0], 0, (uint32_t) args[1] % MOST_MEMBERS, RAFT_MEMBER_VOTER);
}

static void
verb_add_learner(Sim *sim, const uint64_t *args)
{
	(void) args;
	want(sim, 0, 0, 1, RAFT_MEMBER_LEARNER);
}

/* Like "replace", but the new member has no data. */
static void
verb_add_witness(Sim *sim, const uint64_t *args)
{
	want(sim, (uint32_t) args[0], 0, 1, RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS);
}

/* Makes a voter a learner, or a learner a voter. */
static void
verb_change_kind(Sim *sim, const uint64_t *args)
{
	want(sim, 0, UINT32_C(1) << args[0], 0, 0);
}

const PlanVerb member_verbs[] = {
	{"replace", "sz", verb_replace},
	{"add-learner", "", verb_add_learner},
	{"add-witness", "s", verb_add_witness},
	{"change-kind", "n", verb_change_kind},
	{0}
};

/* ------------------------------------------------------------ new members */

/* With reused ids, another server uses the name of a removed one. */
static void
replace_former(Sim *sim, RaftNodeId id)
{
	Node	   *node = &sim->nodes[id];

	if (node->spare)
		return;
	node_crash(sim, node);
	node->spare = true;
	sim->history.newest_seen[id] = 0;
	for (RaftNodeId i = 1; i <= sim->n; i++)
		sim->nodes[i].disk.met[id] = (PeerMet) {0};
}

/* A configuration was committed.  Its new members may start now. */
void
members_committed(Sim *sim, RaftIndex index, const LogEntry *entry)
{
	RaftConfig *config = &sim->history.config;
	RaftConfig	before = *config;

	sim_check(sim, raft_config_decode(entry->record + RAFT_RECORD_HEADER,
									  entry->length - RAFT_RECORD_HEADER,
									  config, NULL) == RAFT_DECODE_OK,
			  "a configuration that cannot be decoded is committed");
	config->index = index;
	for (uint32_t i = 0; i < config->n_members; i++)
	{
		RaftNodeId	id = config->members[i].id;

		if (reuses_ids() && before.n_members > 0 && find_member(&before, id) == NULL)
			replace_former(sim, id);
		if (sim->nodes[id].spare)
			sched_post(&sim->sched, (SimEvent) {.at = sim->now, .type = SIM_JOIN, .node = id});
	}
}

/*
 * Returns a server that has applied the configuration with the new member, and can be reached by
 * it.
 */
static const Node *
find_source(Sim *sim, RaftNodeId id)
{
	for (uint32_t i = 0; i < sim->n; i++)
	{
		const Node *node = &sim->nodes[cluster_nth(sim, id, i + 1)];

		if (node->up && !node->spare && node->paused_until <= sim->now &&
			node->disk.applied >= sim->history.config.index && sim->network.enabled[node->id][id] &&
			(members_flags(sim, node->id) & RAFT_MEMBER_WITNESS) == 0 &&
			!snapshots_is_ahead(&node->disk, node->disk.applied))
			return node;
	}
	return NULL;
}

/*
 * A new member copies what another one has applied, and starts.  If it cannot, it tries
 * again later.  If entries are never dropped, it may start with nothing.
 */
void
members_join(Sim *sim, const SimEvent *event)
{
	Node	   *node = &sim->nodes[event->node];
	const Node *source;

	if (!node->spare || members_flags(sim, node->id) == 0)
		return;
	node->witness = (members_flags(sim, node->id) & RAFT_MEMBER_WITNESS) != 0;
	source = node->witness ? NULL : find_source(sim, node->id);
	if (source == NULL && !node->witness)
	{
		sched_post(&sim->sched,
				   (SimEvent) {.at = sim->now + JOIN_PAUSE, .type = SIM_JOIN, .node = node->id});
		return;
	}
	if (node->witness || (!sim->settings.compact && rng_percent(&sim->rng_host, 50)))
	{
		sim_trace(sim, "test: n%u joins with nothing", node->id);
		disk_format(sim, &node->disk);
	}
	else
	{
		sim_trace(sim, "test: n%u joins with a snapshot of what n%u has applied, up to %llu",
				  node->id, source->id, (unsigned long long) source->disk.applied);
		disk_copy_applied(sim, &node->disk, source);
	}
	node->spare = false;
	node_start(sim, node);
}
