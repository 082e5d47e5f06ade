/*-------------------------------------------------------------------------
 *
 * node_status.h
 *	  Lets the servers of raft_pg.members ask each other whether they belong to a group.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_MEMBERSHIP_NODE_STATUS_H
#define RAFT_MEMBERSHIP_NODE_STATUS_H

#include "membership/members.h"
#include "server/net/ask.h"

/*
 * The result columns of raft.node_status(): the node's state, such as "empty" or "working", the
 * node's name and group id, the start time of its server, the id that its group has recorded
 * for the log of the asking member, and the id of the group that it has left by raft_recover(), or zeros.
 */
enum
{
	NODE_STATUS_STATE, NODE_STATUS_NODE, NODE_STATUS_GROUP, NODE_STATUS_STARTED, NODE_STATUS_LOG, NODE_STATUS_FORMER_GROUP
};

/*
 * Returns true if this node knows that the initial members have formed its group.  That is so if the node has
 * joined the group and was given an id for its log, if the configuration records the ids of the members' logs, or
 * if raft_initial_member_describe() returns "formed".
 */
extern bool raft_node_is_formed(const RaftNodeRow *row);

/*
 * Tells the starter worker of another server whether this database belongs to a group.  Returns one
 * of:
 *
 *	"empty"		it has neither a node nor objects, so it can bootstrap a group
 *	"data"		it has no node, but it has objects or has left a group
 *	"forming"	its node does not know yet that the initial members have formed their group
 *	"formed"	its group was formed, but the node has no contact with a leader or majority
 *	"working"	its group was formed and has a leader
 *
 * *row receives the identity that the node has, or would get from the settings.  *log_id receives
 * the log id that the group has recorded for "member".  The caller must have zeroed both.
 */
extern const char *raft_node_status(const char *member, RaftNodeRow *row, uint64 *log_id);

/*
 * Calls raft.node_status() on all listed members, on behalf of "node".  This server is asked too, which
 * shows whether its listed address is right.
 */
extern void raft_ask_node_status(const char *node, const RaftGivenMembers *members, RaftAnswer *answers);

/*
 * Returns true if the member has answered raft.node_status() with the given value in the given
 * column.
 */
extern bool raft_has_answered(const RaftAnswer *answer, int column, const char *value);

/*
 * Returns true if by that answer the member's group has replaced this one, through raft_recover().
 */
extern bool raft_has_replaced(const RaftAnswer *answer, const char *group_id);

/* Returns true if a server has refused us because it is too new to have the members' role. */
extern bool raft_server_is_new(const RaftAnswer *answer);

/*
 * Returns why a member's answer to raft.node_status() forbids us to bootstrap the group, as a phrase to follow the
 * member's name, or NULL if it does not.  "wanted" is the identity that this node would get.
 */
extern const char *raft_bootstrap_obstacle(const RaftAnswer *answer, const RaftNodeRow *wanted);

/*
 * Raises an ERROR unless each other listed member shows that it belongs to no group, or if this
 * server is not the one listed as wanted->node.
 */
extern void raft_check_may_adopt(const RaftNodeRow *wanted, const RaftGivenMembers *members);

#endif							/* RAFT_MEMBERSHIP_NODE_STATUS_H */
