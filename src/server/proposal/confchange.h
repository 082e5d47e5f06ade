/*-------------------------------------------------------------------------
 *
 * confchange.h
 *	  A backend requests a configuration change, and waits until it is complete.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PROPOSAL_CONFCHANGE_H
#define RAFT_PROPOSAL_CONFCHANGE_H

#include "server/group/group.h"

typedef enum RaftMemberRequestKind
{
	RAFT_MEMBER_ADD,			/* add a new member */
	RAFT_MEMBER_ALTER,			/* change a member's connection string or kind */
	RAFT_MEMBER_REMOVE
} RaftMemberRequestKind;

/* A request to add, alter or remove one member, as part of a configuration change. */
typedef struct RaftMemberRequest
{
	RaftMemberRequestKind kind;
	const char *name;

	/*
	 * The member's connection string, checked and normalized by the caller; NULL = leave
	 * unchanged.
	 */
	const char *conninfo;

	/*
	 * RAFT_MEMBER_VOTER or RAFT_MEMBER_LEARNER, possibly with RAFT_MEMBER_WITNESS; 0 = leave
	 * unchanged
	 */
	uint8		flags;
	uint64		log_id;			/* RAFT_MEMBER_ADD: random ID for the new member's log */

	/*
	 * The member's node ID, set by raft_change_members(); 0 if a member to add has not been given
	 * one.
	 */
	RaftNodeId	id;

	/*
	 * Set by raft_change_members(): the RAFT_MEMBER_* flags that the member will have when the
	 * change is complete; 0 = it is to be removed.
	 */
	uint8		goal;
} RaftMemberRequest;

/*
 * Begins a change of the group's members: proposes a configuration that reflects n requests, and
 * returns once that is committed, or at once if there is nothing to change.  The group then
 * completes the change by itself; see raft_await_change().  Raises an ERROR if this node is not
 * the leader, if the change is not allowed, or if the deadline passes.
 */
extern void raft_change_members(RaftGroup *group, RaftMemberRequest *requests, int n,
								RaftTime deadline);

/*
 * Waits until a change begun by raft_change_members() is complete.  Raises ERROR 57014 at the
 * deadline, and ERROR 55000 if another session's change has replaced it.  If Raft stops on this
 * node during the wait, also raises an ERROR, unless the change itself has removed this node.
 */
extern void raft_await_change(RaftGroup *group, const RaftMemberRequest *request, RaftTime deadline);

/*
 * Returns what the configuration change in progress does to a member with these flags: "joins",
 * "leaves" or "becomes a learner"; NULL if it does not affect the member.  is_joint says whether
 * the configuration is a joint one, with both old and new voters.
 */
extern const char *raft_member_change(uint8 flags, bool is_joint);

/*
 * Returns a palloc'd text that lists the members that are joining, leaving or becoming learners in
 * the active configuration; NULL if there are none.
 */
extern char *raft_describe_change(RaftGroup *group);

/*
 * Size of the header of a RAFT_ENTRY_CONFIG proposal.  The header holds
 * raft_group_config_version() of the configuration on which the session has based the new one.  If
 * the configuration has changed since, the leader refuses the proposal, and the session retries.
 */
#define RAFT_COMPOSED_HEADER	sizeof(uint64)

#endif							/* RAFT_PROPOSAL_CONFCHANGE_H */
