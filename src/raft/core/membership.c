/*-------------------------------------------------------------------------
 *
 * membership.c
 *	  Configurations and quorums (§6).
 *
 * A configuration is active as soon as it is appended, and no longer when its entry is truncated.
 * While a joint one is active, every decision needs a majority of the incoming and a majority of
 * the outgoing voters.  While the voters' logs are not all known, it needs all voters.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

const RaftConfig *
membership_active(const RaftCore *core)
{
	raft_assert(core, core->n_configs > 0);
	return &core->configs[core->n_configs - 1];
}

/* Returns a member of a configuration; NULL if there is none with this id. */
const RaftMember *
membership_find(const RaftConfig *config, RaftNodeId id)
{
	for (uint32_t i = 0; i < config->n_members; i++)
		if (config->members[i].id == id)
			return &config->members[i];
	return NULL;
}

/* Returns true if the node votes in this configuration, incoming or outgoing. */
static bool
votes_in(const RaftConfig *config, RaftNodeId id)
{
	const RaftMember *member = membership_find(config, id);

	return member != NULL && (member->flags & RAFT_MEMBER_VOTES) != 0;
}

bool
membership_is_voter(const RaftCore *core, RaftNodeId id)
{
	return votes_in(membership_active(core), id);
}

/*
 * Returns true if this node may have to lead.  That applies to every voter, and to a former voter
 * as long as the configuration that took its vote may still be undone.  This node may be the only
 * one that has the entry of that configuration, and then no other node can win.
 */
bool
membership_may_campaign(const RaftCore *core)
{
	if (membership_is_voter(core, core->self))
		return true;
	if (membership_active(core)->index <= core->commit)
		return false;
	/* the first configuration cannot be undone, even if it is not known to be committed yet */
	return core->n_configs > 1 && votes_in(&core->configs[core->n_configs - 2], core->self);
}

/* Returns true if this node was a member, and its removal is committed. */
bool
membership_is_removed(const RaftCore *core)
{
	const RaftConfig *active = membership_active(core);

	return active->index <= core->commit && core->self <= active->highest_id &&
		membership_find(active, core->self) == NULL;
}

/*
 * Returns the largest value that a majority of the voters with this flag has reached.
 * Returns UINT64_MAX if there are none, so that the result is no limit.
 */
static uint64_t
majority_value(const RaftCore *core, uint8_t flag, RaftMemberValue value)
{
	const RaftConfig *config = membership_active(core);
	uint64_t	sorted[RAFT_MAX_MEMBERS];	/* descending */
	uint32_t	n = 0;

	for (uint32_t i = 0; i < config->n_members; i++)
	{
		uint64_t	v;
		uint32_t	at;

		if ((config->members[i].flags & flag) == 0)
			continue;
		v = value(core, config->members[i].id);
		for (at = n++; at > 0 && sorted[at - 1] < v; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = v;
	}
	if (n == 0)
		return UINT64_MAX;
	/* a majority has n / 2 + 1 members, and this is the lowest value among them */
	return sorted[n / 2];
}

/* Returns the value that every voter has reached, incoming or outgoing. */
static uint64_t
common_value(const RaftCore *core, RaftMemberValue value)
{
	const RaftConfig *config = membership_active(core);
	uint64_t	lowest = UINT64_MAX;

	for (uint32_t i = 0; i < config->n_members; i++)
		if ((config->members[i].flags & RAFT_MEMBER_VOTES) != 0)
			lowest = raft_min(lowest, value(core, config->members[i].id));
	return lowest;
}

/*
 * Returns the largest value that a quorum of the active configuration has reached.
 *
 * While some of the voters' logs are unknown, the quorum is all voters.  So it has a
 * member in common with every majority of the following configuration, which has the IDs of all logs.
 */
uint64_t
membership_quorum(const RaftCore *core, RaftMemberValue value)
{
	if (!membership_active(core)->identified)
		return common_value(core, value);
	return raft_min(majority_value(core, RAFT_MEMBER_VOTER, value),
					majority_value(core, RAFT_MEMBER_OUTGOING, value));
}

/*
 * Returns true if a leader may append a configuration now.  It must have committed an
 * entry of its own term, and the previous configuration must be committed.  Otherwise two
 * majorities without a common member could decide.  It must also be a voter, because a
 * removed leader is about to step down.
 */
bool
membership_may_change(const RaftCore *core)
{
	return trail_term_at(&core->trail, core->commit) == core->term &&
		membership_active(core)->index <= core->commit && membership_is_voter(core, core->self);
}

static uint32_t
count_flagged(const RaftConfig *config, uint8_t flag)
{
	uint32_t	n = 0;

	for (uint32_t i = 0; i < config->n_members; i++)
		n += (config->members[i].flags & flag) != 0;
	return n;
}

/* Returns true if so many incoming and outgoing voters are a quorum, although others are missing. */
bool
membership_is_quorum(const RaftCore *core, uint32_t voters, uint32_t outgoing)
{
	const RaftConfig *config = membership_active(core);
	uint32_t	n_outgoing = count_flagged(config, RAFT_MEMBER_OUTGOING);

	return config->identified && 2 * voters > count_flagged(config, RAFT_MEMBER_VOTER) &&
		(n_outgoing == 0 || 2 * outgoing > n_outgoing);
}

/* Returns true if the members that have flag_a in configuration a are exactly those that have flag_b in b. */
static bool
is_same_set(const RaftConfig *a, uint8_t flag_a, const RaftConfig *b, uint8_t flag_b)
{
	for (uint32_t i = 0; i < a->n_members; i++)
	{
		const RaftMember *member = membership_find(b, a->members[i].id);

		if ((a->members[i].flags & flag_a) != 0 &&
			(member == NULL || (member->flags & flag_b) == 0))
			return false;
	}
	return count_flagged(a, flag_a) == count_flagged(b, flag_b);
}

/* Returns true if both configurations have the same members with the same flags. */
static bool
is_same_group(const RaftConfig *a, const RaftConfig *b)
{
	for (uint32_t i = 0; i < a->n_members; i++)
	{
		const RaftMember *member = membership_find(b, a->members[i].id);

		if (member == NULL || member->flags != a->members[i].flags)
			return false;
	}
	return a->n_members == b->n_members;
}

/*
 * Returns true if the next configuration reuses no node id, and gives no member another log.  A witness must
 * remain a witness, because it has no state from which it could continue.
 */
static bool
keeps_identities(const RaftConfig *active, const RaftConfig *config)
{
	for (uint32_t i = 0; i < config->n_members; i++)
	{
		const RaftMember *member = &config->members[i];
		const RaftMember *before = membership_find(active, member->id);

		if (before == NULL ? member->id <= active->highest_id :
			(before->log_id != 0 && before->log_id != member->log_id) ||
			((before->flags ^ member->flags) & RAFT_MEMBER_WITNESS) != 0)
			return false;
	}
	return config->highest_id >= active->highest_id;
}

/*
 * Returns true if this configuration may follow the active one.  Any quorum of one must
 * have a member in common with any quorum of the other (§6).  So voters change only by
 * way of a joint configuration: its outgoing voters are the previous voters, and its
 * incoming voters are the next ones.  Learners may change at any time.  While the group
 * is being formed, only the members' logs may be added.
 */
bool
membership_may_follow(const RaftCore *core, const RaftConfig *config)
{
	const RaftConfig *active = membership_active(core);
	bool		was_joint = count_flagged(active, RAFT_MEMBER_OUTGOING) > 0;
	bool		is_joint = count_flagged(config, RAFT_MEMBER_OUTGOING) > 0;

	if (!keeps_identities(active, config) || (active->identified && !config->identified))
		return false;
	if (!active->identified)
		return is_same_group(active, config);
	if (was_joint && is_joint)
		return false;
	return is_same_set(active, RAFT_MEMBER_VOTER, config,
					   is_joint ? RAFT_MEMBER_OUTGOING : RAFT_MEMBER_VOTER);
}

/*
 * Makes a configuration the active one.  The trail must already contain its entry.
 *
 * Keeps the previous configuration, because a truncation may bring it back.  Older ones cannot come
 * back: the previous one was committed before any leader could append the next.
 */
void
membership_add(RaftCore *core, const RaftConfig *config)
{
	raft_assert(core, core->n_configs == 0 || config->index > membership_active(core)->index);
	if (core->n_configs == RAFT_MAX_CONFIGS)
		core->configs[0] = core->configs[--core->n_configs];
	core->configs[core->n_configs] = *config;
	core->configs[core->n_configs].term = trail_term_at(&core->trail, config->index);
	core->n_configs++;
}

/* Removes the configuration of a truncated entry. */
void
membership_truncate(RaftCore *core, RaftIndex from)
{
	/* the previous one was committed; only an incorrect leader would replace it, too */
	raft_assert(core, from > core->configs[0].index);
	if (core->configs[core->n_configs - 1].index >= from)
		core->n_configs--;
}
