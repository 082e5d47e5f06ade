/*-------------------------------------------------------------------------
 *
 * confchange.h
 *	  Configuration changes: computes the configurations that lead to
 *	  the desired members, one after another.
 *
 * The desired members are stored in the log, as flags of the present ones, so that any
 * leader can continue the change.  For example, d replaces c (V = voter, L = learner,
 * O = voter in the outgoing half):
 *
 *		a V			b V			c V							before
 *		a V			b V			c V+leaving	  d L+joining	the change is requested
 *		a V+O		b V+O		c O			  d V			d has caught up: joint (§6)
 *		a V			b V						  d V			as soon as that is committed
 *
 * So a change survives the leader and the client that started it.  It can be replaced by
 * another one while it waits for a member to catch up.  Of several joining members, each gets its
 * vote in a joint configuration of its own, in which the slower ones remain L+joining.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_CONFCHANGE_H
#define RAFT_WIRE_CONFCHANGE_H

#include "raft/wire/config.h"

/*
 * The ids of a configuration's members differ modulo this number, and none is a multiple of it.  So logical
 * decoding needs only four bits of an LSN to say which member has decoded a change, with 0 for any member
 * (logical/slots/plugin.c).
 */
#define RAFT_ID_MODULUS		(RAFT_MAX_MEMBERS + 1)

/* The members of a configuration.  Names and connection strings point into the decoded bytes. */
typedef struct RaftMembers
{
	RaftNodeId	highest_id;		/* highest node id that was ever assigned */
	uint32_t	n;
	RaftMemberInfo item[RAFT_MAX_MEMBERS];
} RaftMembers;

typedef enum RaftConfChange
{
	RAFT_CONFCHANGE_NEEDED,
	RAFT_CONFCHANGE_NONE,		/* the members are as desired, or already changing to that */
	RAFT_CONFCHANGE_LATER,		/* the group is being formed, or in a joint configuration: try
								 * again */
	RAFT_CONFCHANGE_NO_LEADER,	/* there would be no voter with data */
	RAFT_CONFCHANGE_TOO_MANY,	/* too many members until the old ones have left */
	RAFT_CONFCHANGE_NO_MEMBER,	/* no member has this id */
	RAFT_CONFCHANGE_NO_LOG,		/* the ID of a new member's log is unknown */
	RAFT_CONFCHANGE_WITNESS		/* a witness cannot become a member with data, or vice versa */
} RaftConfChange;

extern bool raft_members_decode(const uint8_t *data, size_t size, RaftMembers *members);
extern size_t raft_members_encode(uint8_t *out, size_t out_size, const RaftMembers *members);

/*
 * Gets the members that are desired at present, in the form that raft_confchange_begin() takes.
 * Start from these to request another change, so that it does not undo one that is still waiting.
 * Returns their number.
 */
extern uint32_t raft_confchange_wanted(const RaftMembers *active,
									   RaftMemberInfo wanted[RAFT_MAX_MEMBERS]);

/*
 * Makes the configuration that requests a change to the wanted members, which may be in any order.
 * Each has an id (0 = new, will be assigned), the flag VOTER or LEARNER, perhaps WITNESS, a name
 * and a connection string; a new one also has its log.
 */
extern RaftConfChange raft_confchange_begin(const RaftMembers *active, const RaftMemberInfo *wanted,
											uint32_t n_wanted, RaftMembers *next);

/*
 * Makes the configuration that the leader must propose next.  Returns false if there is none.
 * Call this after each step in which the leader's status has may_configure set.
 */
extern bool raft_confchange_advance(const RaftStatus *leader, const RaftMembers *active,
									RaftMembers *next);

/* Returns true if a change is in progress.  Needs only what the core knows of the configuration. */
extern bool raft_confchange_is_under_way(const RaftConfig *active);

#endif							/* RAFT_WIRE_CONFCHANGE_H */
