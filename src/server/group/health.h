/*-------------------------------------------------------------------------
 *
 * health.h
 *	  Describes how well the members apply the log, for views and messages.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_GROUP_HEALTH_H
#define RAFT_GROUP_HEALTH_H

#include "server/group/group.h"

/* Returns "running", "lagging", "unavailable" or "stuck", as the views show it. */
extern const char *raft_health_name(RaftHealth health);

/*
 * Returns a palloc'd text that says, in a sentence for each peer that has data and a vote, why that peer cannot
 * take over.  The caller must pass the status of a node that is the leader.  Unless "only" is RAFT_ANY_SUCCESSOR,
 * just that one peer is described.
 */
extern char *raft_describe_successors(RaftGroup *group, const RaftGroupStatus *status,
									  RaftNodeId only);

#endif							/* RAFT_GROUP_HEALTH_H */
