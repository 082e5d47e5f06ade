/*-------------------------------------------------------------------------
 *
 * members.h
 *	  The members of a group: as a user lists them, and as the group has them now.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_MEMBERSHIP_MEMBERS_H
#define RAFT_MEMBERSHIP_MEMBERS_H

#include "server/group/status.h"

/* One member of the JSON object {"name": "connection string", ..} that a user has given. */
typedef struct RaftGivenMember
{
	char	   *name;			/* the node's name */
	char	   *conninfo;		/* normalized connection string; "" in a group of one */
	char	   *place;			/* only the parameters of conninfo that locate the database */
} RaftGivenMember;

/* All members of that JSON object, sorted by name.  In a new group, item[i] gets node id i + 1. */
typedef struct RaftGivenMembers
{
	int			n;				/* number of valid items */
	RaftGivenMember item[RAFT_MAX_MEMBERS];
} RaftGivenMembers;

/* Raises ERROR 22023 if a node's name is empty or too long, or contains a control character. */
extern void raft_check_node_name(const char *name);

/*
 * Parses a json value of the form {"name": "connection string", ..} into *members, which must be
 * zeroed.  Raises an ERROR if the value is invalid.
 */
extern void raft_members_parse(Datum json, RaftGivenMembers *members);

/*
 * Returns the node id (position + 1) that the member with this name gets in a new group; 0 if it
 * is not listed.
 */
extern RaftNodeId raft_members_find(const RaftGivenMembers *members, const char *name);

/*
 * Computes the id of a new group as a hash of the cluster name and the members' names and
 * locations, so that all initial members arrive at the same id without talking to each other.
 */
extern void raft_members_group_id(const RaftGivenMembers *members, const char *cluster_name,
								  uint8 group_id[RAFT_GROUP_ID_BYTES]);

/* Returns the payload of a new group's first configuration entry, in which all members vote. */
extern bytea *raft_members_bootstrap(const RaftGivenMembers *members);

/* Returns the members as a jsonb object {"name": "connection string", ..}, for raft.node. */
extern Datum raft_members_jsonb(const RaftGivenMembers *members);

/* Returns "voter", "learner" or "witness" for a member with these RAFT_MEMBER_* flags. */
extern const char *raft_member_kind_name(uint8 flags);

/* Returns the RAFT_MEMBER_* flags for "voter", "learner" or "witness"; else raises ERROR 22023. */
extern uint8 raft_member_kind(const char *name);

/* Returns the flags of the kind that a member with these flags has, or gets once it has joined. */
extern uint8 raft_member_goal(uint8 flags);

/*
 * Sets *members to a palloc'd array of the members of the active configuration, and returns their
 * number.  If the node worker has published none, as when the node is stopped, uses the
 * configuration with which the node began, which is in "row", this database's row of raft.node.
 */
extern int	raft_members_now(const RaftNodeRow *row, RaftGroupMember **members);

/*
 * Like raft_members_now(), but a node that is stopped takes the configuration that it has applied, unless the one
 * in "row" is newer.
 */
extern int	raft_last_known_members(const RaftNodeRow *row, RaftGroupMember **members);

/* Returns a palloc'd copy of the active configuration's member with this id; NULL if it has none. */
extern const RaftGroupMember *raft_member_by_id(RaftGroup *group, RaftNodeId id);

/*
 * Returns who leads this database's group, and whether it has a quorum, as far as this node knows.
 * The result is all zeros if Raft is not started in this database.
 */
extern RaftLeadership raft_my_leadership(void);

/*
 * Parses the json object with a new group's initial members into *members, and fills in *row with the identity of
 * the member called "name".  Raises an ERROR if there is no such member.
 */
extern void raft_describe_member(const char *name, Datum json, const char *cluster_name,
								 RaftNodeRow *row, RaftGivenMembers *members);

/*
 * Returns the main group's member with this name as it should be in the group of "database": with
 * that database in its connection string, and with the flags of the kind that it has or is about to
 * get.  Returns NULL if there is no such member.
 */
extern RaftGroupMember *raft_main_member(RaftGroup *main_group, const char *name, Oid database);

#endif							/* RAFT_MEMBERSHIP_MEMBERS_H */
