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
 * Returns a palloc'd sentence for each peer in a leader's status that has data and a vote, or for
 * one of them unless "only" is RAFT_ANY_SUCCESSOR.  It says what keeps the peer from taking over.
 */
extern char *raft_describe_successors(RaftGroup *group, const RaftGroupStatus *status,
									  RaftNodeId only);

#endif							/* RAFT_GROUP_HEALTH_H */
