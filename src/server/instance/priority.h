/*-------------------------------------------------------------------------
 *
 * priority.h
 *	  Computes a node's priority as a leader, so that one server leads all its groups.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INSTANCE_PRIORITY_H
#define RAFT_INSTANCE_PRIORITY_H

#include "server/group/group.h"

/* Returns the priority that the node worker should now give to the Raft core of this group. */
extern uint32 raft_group_priority(RaftGroup *group);

/*
 * Returns the priority to use while the main group chooses a new leader, given the result of
 * raft_group_priority().  It is lower if this server could not lead all other groups at once.
 */
extern uint32 raft_successor_priority(RaftGroup *main_group, uint32 priority);

/*
 * Returns the lowest priority in the next higher PriorityClass.  A leader with the given priority should urgently
 * transfer the leadership to a member that has at least that.
 */
extern uint32 raft_urgent_priority(uint32 priority);

/*
 * Returns true if a node's priority says that its server leads the main group, so that the node should lead its
 * own group too.
 */
extern bool raft_priority_is_preferred(uint32 priority);

/*
 * Returns true if this server could not find out whether its roles are current, because their group is
 * stopped, stuck or without a leader here.  As a leader of any database, it would refuse ordinary logins.
 */
extern bool raft_server_is_missing_roles(void);

/* Extracts the value of raft_pg.priority from a result of raft_group_priority(). */
extern int	raft_configured_priority(uint64 priority);

/* Returns true if a priority says that a server cannot lead all its groups, or not at once. */
extern bool raft_priority_is_avoided(uint64 priority);

/* Returns the heartbeat interval of an idle group, in microseconds.  It grows with the number of groups. */
extern RaftTime raft_idle_heartbeat_interval(void);

/*
 * For the launcher: copies into RaftShared what the databases' security labels say: which group
 * replicates the roles, and whether a node is stopped.  Needs a transaction.
 */
extern void raft_labels_publish(void);

/* --- switchover.c describes these functions --- */

extern uint64 raft_server_of(const RaftGroupStatus *status, RaftNodeId id);
extern const RaftPeerStatus *raft_peer_on(const RaftGroupStatus *status, uint64 server);
extern RaftReadiness raft_peer_readiness(const RaftPeerStatus *peer);
extern bool raft_group_belongs_on(RaftGroup *group, const RaftGroupStatus *status, uint64 server);
extern RaftReadiness raft_others_readiness(RaftGroup *group, uint64 server, bool needs_all,
										   RaftGroup **least_ready);
extern RaftGroup *raft_group_to_transfer(RaftGroup *group, RaftNodeId *successor);

#endif							/* RAFT_INSTANCE_PRIORITY_H */
