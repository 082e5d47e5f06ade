/*-------------------------------------------------------------------------
 *
 * initial_members.h
 *	  The initial members of a group agree on whose state the group begins with.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WORKER_INITIAL_MEMBERS_H
#define RAFT_WORKER_INITIAL_MEMBERS_H

#include "server/group/group.h"
#include "server/tables/node.h"

/*
 * Returns this node's state in the forming of its group, such as "empty" or "data", for
 * raft.initial_member().  Call this in a transaction.
 */
extern const char *raft_initial_member_describe(const RaftNodeRow *row);

/*
 * Raises an ERROR if another initial member has data too, or has already begun without this node's data.
 * raft_start() calls this in a database that has data.
 */
extern void raft_initial_members_check(const RaftNodeRow *row);

/*
 * Waits until it is known whose data an initial member begins with; the node worker calls this if it has no log
 * yet.  Returns NULL if this node is the source, the one member that keeps its own data.  Otherwise returns the
 * name of a member that can provide the first Raft snapshot, and sets *is_source to whether that member is the
 * source rather than a copy of it.
 */
extern char *raft_initial_members_await(RaftGroup *group, bool *is_source);

#endif							/* RAFT_WORKER_INITIAL_MEMBERS_H */
