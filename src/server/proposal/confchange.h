/*-------------------------------------------------------------------------
 *
 * confchange.h
 *	  A backend changes the members of its group, and waits until that is complete.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CLIENT_CONFCHANGE_H
#define RAFT_CLIENT_CONFCHANGE_H

#include "server/group/group.h"

typedef enum RaftMemberRequestKind
{
	RAFT_MEMBER_ADD,			/* a new member */
	RAFT_MEMBER_ALTER,				/* a member that gets another place or role */
	RAFT_MEMBER_REMOVE
} RaftMemberRequestKind;

/* What is wanted of one member. */
typedef struct RaftMemberRequest
{
	RaftMemberRequestKind kind;
	const char *name;
	const char *conninfo;		/* checked and normalized; NULL = its present one */
	uint8		role;			/* VOTER or LEARNER, WITNESS or not; 0 = its present one */
	uint64		log_id;			/* JOINS: drawn for it alone */

	RaftNodeId	id;				/* found out by raft_change_members(); 0 = nobody is meant any more */
	uint8		goal;			/* likewise: its flags when all is done; 0 = none */
} RaftMemberRequest;

typedef struct RaftMemberRequests
{
	int			n;
	RaftMemberRequest   *of;
	bool		others_go;		/* voters that are not among them leave */
} RaftMemberRequests;

/*
 * Has the leader, which this node must be, write into the log what is wanted; returns once that is
 * committed, or when there was nothing to change.  The group then gets there by itself.
 */
extern void raft_change_members(RaftGroup *group, RaftMemberRequests *wishes, RaftTime deadline);

/* Waits until it has got there.  ERROR 57014 at the deadline, 55000 when somebody has wanted something else since. */
extern void raft_await_change(RaftGroup *group, const RaftMemberRequests *wishes, RaftTime deadline);

/* What becomes of a member with these flags, in words; NULL = it stays what it is. */
extern const char *raft_member_change(uint8 flags, bool is_joint);

/* What the group still waits for to have the members that are wanted, palloc'd; NULL = nothing. */
extern char *raft_describe_change(RaftGroup *group);

/*
 * What a session queues for the node worker, of kind RAFT_ENTRY_CONFIG: a configuration, and the
 * version of the published one from which it was made.  When that is not the active one any
 * more the leader refuses it, and the session begins anew.
 */
#define RAFT_COMPOSED_HEADER	sizeof(uint64)

#endif							/* RAFT_CLIENT_CONFCHANGE_H */
