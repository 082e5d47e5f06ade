/*-------------------------------------------------------------------------
 *
 * members.c
 *	  Configurations of the three nodes, and how a log stores them.
 *
 * One of the nodes may lose its vote, and get it back (§6).  It stays a member, as a
 * learner, so that the three nodes are always the same:
 *
 *		all vote ----> joint, one leaves ----> it is a learner ----> joint, it returns ----> all vote
 *
 * An entry contains one of ten configurations.  This file also replaces the decoder of
 * src/raft/wire.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "explore.h"

/* Steps of a change; all vote before the first and after the last one. */
typedef enum Phase
{
	LEAVING,
	LEARNER,
	RETURNING
} Phase;

#define PHASE(carries)	((Phase) (((carries) - CARRIES_CHANGE) / N_NODES))
#define SUBJECT(carries)	((RaftNodeId) (((carries) - CARRIES_CHANGE) % N_NODES + 1))
#define CARRIES(phase, subject)	((uint8_t) (CARRIES_CHANGE + (phase) * N_NODES + (subject) - 1))

bool
members_is_config(uint8_t carries)
{
	return carries == CARRIES_CONFIG || carries >= CARRIES_CHANGE;
}

static uint8_t
flags_of(uint8_t carries, RaftNodeId id)
{
	bool		is_subject = carries != CARRIES_CONFIG && SUBJECT(carries) == id;

	if (carries == CARRIES_CONFIG)
		return RAFT_MEMBER_VOTER;
	switch (PHASE(carries))
	{
		case LEAVING:
			return RAFT_MEMBER_OUTGOING | (is_subject ? RAFT_MEMBER_LEARNER : RAFT_MEMBER_VOTER);
		case LEARNER:
			return is_subject ? RAFT_MEMBER_LEARNER : RAFT_MEMBER_VOTER;
		case RETURNING:
			return is_subject ? RAFT_MEMBER_VOTER : RAFT_MEMBER_VOTER | RAFT_MEMBER_OUTGOING;
	}
	return 0;
}

/* All bytes are set, because node states are compared byte by byte. */
void
members_config(RaftConfig *config, uint8_t carries)
{
	memset(config, 0, sizeof(*config));
	config->identified = true;
	config->highest_id = config->n_members = N_NODES;
	for (RaftNodeId id = 1; id <= N_NODES; id++)
	{
		config->members[id - 1].id = id;
		config->members[id - 1].flags = flags_of(carries, id);
	}
}

/* The core decodes configurations by this function; here they are a single byte. */
bool
raft_host_decode_config(const uint8_t *data, size_t size, RaftConfig *config)
{
	if (size != 1)
		return false;
	members_config(config, *data);
	return true;
}

/* Returns the configuration to propose after this one; if all vote, the given node leaves. */
uint8_t
members_next(uint8_t carries, RaftNodeId leaves)
{
	if (carries == CARRIES_CONFIG)
		return CARRIES(LEAVING, leaves);
	return PHASE(carries) == RETURNING ? CARRIES_CONFIG :
		CARRIES(PHASE(carries) + 1, SUBJECT(carries));
}

/* Returns the index of the last configuration in the first entries of a log. */
unsigned
members_last(Log log, unsigned length)
{
	while (length > 1 && !members_is_config(ENTRY_CARRIES(log_at(log, length))))
		length--;
	return length;
}

/*
 * Returns true if these nodes, a bit for each, are a quorum: of both halves, if the configuration
 * is joint.
 */
bool
members_are_quorum(uint8_t carries, unsigned nodes)
{
	static const uint8_t halves[] = {RAFT_MEMBER_VOTER, RAFT_MEMBER_OUTGOING};

	for (int half = 0; half < 2; half++)
	{
		unsigned	of = 0;
		unsigned	in = 0;

		for (RaftNodeId id = 1; id <= N_NODES; id++)
			if ((flags_of(carries, id) & halves[half]) != 0)
			{
				of++;
				in += nodes >> id & 1;
			}
		if (of > 0 && in * 2 <= of)
			return false;
	}
	return true;
}
