/*-------------------------------------------------------------------------
 *
 * priority.h
 *	  The priority of a node as a leader, by which the groups of a server stay together.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_PRIORITY_H
#define RAFT_GROUP_PRIORITY_H

#include "server/group/group.h"

/* Returns the priority that the core of this group's node is to have now. */
extern uint32 raft_group_priority(RaftGroup *group);

/* Returns the value of raft_pg.priority that is contained in such a priority. */
extern int	raft_configured_priority(uint64 priority);

#endif							/* RAFT_GROUP_PRIORITY_H */
