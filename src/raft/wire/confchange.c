/*-------------------------------------------------------------------------
 *
 * confchange.c
 *	  Configuration changes: computes the next configuration.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/wire/confchange.h"

#include <string.h>

#define WAITING		(RAFT_MEMBER_JOINING | RAFT_MEMBER_LEAVING)

bool
raft_members_decode(const uint8_t *data, size_t size, RaftMembers *members)
{
	RaftConfig	config;

	if (raft_config_decode(data, size, &config, members->item) != RAFT_DECODE_OK)
		return false;
	members->n = config.n_members;
	members->highest_id = config.highest_id;
	return true;
}

size_t
raft_members_encode(uint8_t *out, size_t out_size, const RaftMembers *members)
{
	return raft_config_encode(out, out_size, members->item, members->n, members->highest_id);
}

/* --- requesting a change --- */

static const RaftMemberInfo *
find_member(const RaftMemberInfo *members, uint32_t n, RaftNodeId id)
{
	for (uint32_t i = 0; i < n; i++)
		if (members[i].id == id)
			return &members[i];
	return NULL;
}

/* Returns the kind that a member will have after the latest change requested; 0 = none. */
static uint8_t
wanted_kind(uint8_t flags)
{
	uint8_t		witness = flags & RAFT_MEMBER_WITNESS;

	if ((flags & RAFT_MEMBER_LEAVING) != 0)
		return (flags & RAFT_MEMBER_LEARNER) != 0 ? RAFT_MEMBER_LEARNER | witness : 0;
	return (flags & (RAFT_MEMBER_VOTER | RAFT_MEMBER_JOINING)) != 0 ?
		RAFT_MEMBER_VOTER | witness : flags;
}

uint32_t
raft_confchange_wanted(const RaftMembers *active, RaftMemberInfo wanted[RAFT_MAX_MEMBERS])
{
	uint32_t	n = 0;

	for (uint32_t i = 0; i < active->n; i++)
	{
		wanted[n] = active->item[i];
		wanted[n].flags = wanted_kind(active->item[i].flags);
		if (wanted[n].flags != 0)
			n++;
	}
	return n;
}

/* Returns the flags that a member needs now to get the desired kind later; 0 = remove it now. */
static uint8_t
kind_for_now(uint8_t is, const RaftMemberInfo *wanted)
{
	uint8_t		witness = is & RAFT_MEMBER_WITNESS;

	if ((is & RAFT_MEMBER_VOTER) != 0)
	{
		if (wanted == NULL)
			return RAFT_MEMBER_VOTER | RAFT_MEMBER_LEAVING | witness;
		if ((wanted->flags & RAFT_MEMBER_VOTER) == 0)
			return RAFT_MEMBER_VOTER | RAFT_MEMBER_LEAVING | RAFT_MEMBER_LEARNER | witness;
		return RAFT_MEMBER_VOTER | witness;
	}
	if (wanted == NULL)
		return 0;
	return RAFT_MEMBER_LEARNER | witness |
		((wanted->flags & RAFT_MEMBER_VOTER) != 0 ? RAFT_MEMBER_JOINING : 0);
}

static RaftConfChange
check_wanted(const RaftMembers *active, const RaftMemberInfo *wanted, uint32_t n_wanted)
{
	uint32_t	leaders = 0;

	for (uint32_t i = 0; i < active->n; i++)
		if ((active->item[i].flags & RAFT_MEMBER_OUTGOING) != 0 ||
			((active->item[i].flags & RAFT_MEMBER_VOTER) != 0 && active->item[i].log_id == 0))
			return RAFT_CONFCHANGE_LATER;
	for (uint32_t i = 0; i < n_wanted; i++)
	{
		const RaftMemberInfo *member = find_member(active->item, active->n, wanted[i].id);

		leaders += (wanted[i].flags & (RAFT_MEMBER_VOTER | RAFT_MEMBER_WITNESS)) ==
			RAFT_MEMBER_VOTER;
		if (member == NULL && wanted[i].id != 0)
			return RAFT_CONFCHANGE_NO_MEMBER;
		if (member == NULL && wanted[i].log_id == 0)
			return RAFT_CONFCHANGE_NO_LOG;
		if (member != NULL && ((member->flags ^ wanted[i].flags) & RAFT_MEMBER_WITNESS) != 0)
			return RAFT_CONFCHANGE_WITNESS;
	}
	return leaders > 0 ? RAFT_CONFCHANGE_NEEDED : RAFT_CONFCHANGE_NO_LEADER;
}

static bool
has_same_name(const RaftMemberInfo *a, const RaftMemberInfo *b)
{
	return a->name_size == b->name_size && memcmp(a->name, b->name, a->name_size) == 0;
}

/* Returns true if these two descriptions of a member are the same in every respect. */
static bool
is_same(const RaftMemberInfo *a, const RaftMemberInfo *b)
{
	return a->flags == b->flags && has_same_name(a, b) && a->conninfo_size == b->conninfo_size &&
		memcmp(a->conninfo, b->conninfo, a->conninfo_size) == 0;
}

/* Returns an id that was never used, and differs from 0 and those of the members modulo RAFT_ID_MODULUS. */
static RaftNodeId
assign_id(RaftMembers *members)
{
	uint32_t	used = 1;

	for (uint32_t i = 0; i < members->n; i++)
		used |= 1U << members->item[i].id % RAFT_ID_MODULUS;
	do
		members->highest_id++;
	while ((used >> members->highest_id % RAFT_ID_MODULUS & 1) != 0);
	return members->highest_id;
}

RaftConfChange
raft_confchange_begin(const RaftMembers *active, const RaftMemberInfo *wanted, uint32_t n_wanted,
					  RaftMembers *next)
{
	RaftConfChange result = check_wanted(active, wanted, n_wanted);
	bool		changes = false;

	if (result != RAFT_CONFCHANGE_NEEDED)
		return result;
	next->n = 0;
	next->highest_id = active->highest_id;
	for (uint32_t i = 0; i < active->n; i++)
	{
		const RaftMemberInfo *is = &active->item[i];
		const RaftMemberInfo *request = find_member(wanted, n_wanted, is->id);
		RaftMemberInfo member = request != NULL ? *request : *is;

		member.log_id = is->log_id;
		member.flags = kind_for_now(is->flags, request);
		changes = changes || !is_same(is, &member);
		if (member.flags != 0)
			next->item[next->n++] = member;
	}
	for (uint32_t i = 0; i < n_wanted; i++)
	{
		if (wanted[i].id != 0)
			continue;
		if (next->n == RAFT_MAX_MEMBERS)
			return RAFT_CONFCHANGE_TOO_MANY;
		next->item[next->n] = wanted[i];
		next->item[next->n].id = assign_id(next);
		next->item[next->n].flags = kind_for_now(wanted[i].flags & RAFT_MEMBER_WITNESS, &wanted[i]);
		next->n++;
		changes = true;
	}
	return changes ? RAFT_CONFCHANGE_NEEDED : RAFT_CONFCHANGE_NONE;
}

/* --- continuing it --- */

bool
raft_confchange_is_under_way(const RaftConfig *active)
{
	for (uint32_t i = 0; i < active->n_members; i++)
		if ((active->members[i].flags & (WAITING | RAFT_MEMBER_OUTGOING)) != 0)
			return true;
	return false;
}

/* Returns the leader's status of a member, or NULL for the leader itself. */
static const RaftPeerStatus *
find_peer(const RaftStatus *leader, const RaftMemberInfo *member)
{
	for (uint32_t i = 0; i < leader->n_peers; i++)
		if (leader->peers[i].id == member->id)
			return &leader->peers[i];
	return NULL;
}

/* Returns true if this member is to become a voter, and is close enough behind the leader. */
static bool
may_vote(const RaftStatus *leader, const RaftMemberInfo *member)
{
	const RaftPeerStatus *peer = find_peer(leader, member);

	return (member->flags & RAFT_MEMBER_JOINING) != 0 && (peer == NULL || peer->keeps_up);
}

/*
 * Returns true if the joint configuration can follow now.  A future voter need not wait for a
 * slower one.  But that configuration cannot put off a removal, so then enough must take the
 * places of the leavers that still count.
 */
static bool
may_enter_joint(const RaftStatus *leader, const RaftMembers *active)
{
	uint32_t	ready = 0;
	uint32_t	behind = 0;
	uint32_t	leaving = 0;

	for (const RaftMemberInfo *member = active->item; member < active->item + active->n; member++)
	{
		const RaftPeerStatus *peer = find_peer(leader, member);
		bool		is_lost = peer != NULL && peer->is_silent;

		/* A member whose name a later one has taken has lost its log. */
		for (const RaftMemberInfo *later = member + 1; later < active->item + active->n; later++)
			is_lost = is_lost || has_same_name(member, later);
		ready += may_vote(leader, member);
		behind += (member->flags & RAFT_MEMBER_JOINING) != 0 && !may_vote(leader, member);
		leaving += (member->flags & RAFT_MEMBER_LEAVING) != 0 && !is_lost;
	}
	return behind == 0 || (ready > 0 && ready >= leaving);
}

/* Returns the flags that a member gets in the joint configuration. */
static uint8_t
joint_kind(const RaftStatus *leader, const RaftMemberInfo *member)
{
	uint8_t		flags = member->flags;
	uint8_t		stays = flags & (RAFT_MEMBER_WITNESS | RAFT_MEMBER_LEARNER);

	if ((flags & RAFT_MEMBER_JOINING) != 0)
		return may_vote(leader, member) ? RAFT_MEMBER_VOTER | (flags & RAFT_MEMBER_WITNESS) : flags;
	if ((flags & RAFT_MEMBER_LEAVING) != 0)
		return RAFT_MEMBER_OUTGOING | stays;
	if ((flags & RAFT_MEMBER_VOTER) != 0)
		return RAFT_MEMBER_VOTER | RAFT_MEMBER_OUTGOING | stays;
	return stays;
}

/* Returns the flags that a member gets in the configuration after the joint one; 0 = the member is removed. */
static uint8_t
kind_after_joint(uint8_t flags)
{
	flags &= (uint8_t) ~RAFT_MEMBER_OUTGOING;
	return (flags & (RAFT_MEMBER_VOTER | RAFT_MEMBER_LEARNER)) != 0 ? flags : 0;
}

bool
raft_confchange_advance(const RaftStatus *leader, const RaftMembers *active, RaftMembers *next)
{
	bool		joint = false;

	if (!leader->may_configure || !leader->config->identified ||
		!raft_confchange_is_under_way(leader->config))
		return false;
	for (uint32_t i = 0; i < active->n; i++)
		joint = joint || (active->item[i].flags & RAFT_MEMBER_OUTGOING) != 0;
	if (!joint && !may_enter_joint(leader, active))
		return false;
	next->n = 0;
	next->highest_id = active->highest_id;
	for (uint32_t i = 0; i < active->n; i++)
	{
		RaftMemberInfo member = active->item[i];

		member.flags = joint ? kind_after_joint(member.flags) : joint_kind(leader, &member);
		if (member.flags != 0)
			next->item[next->n++] = member;
	}
	return true;
}
