/*-------------------------------------------------------------------------
 *
 * founders.h
 *	  The first members of a replicated database agree on whose state the group begins with.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WORKER_FOUNDERS_H
#define RAFT_WORKER_FOUNDERS_H

#include "server/catalog/node.h"
#include "server/group/group.h"

/* What a node answers to raft.founder().  Call this in a transaction. */
extern const char *raft_founder_describe(const RaftNodeRow *row);

/* For raft_start() in a database with data: raises an ERROR if another member says it has some. */
extern void raft_founders_check(const RaftNodeRow *row);

/*
 * For a node worker that has no log yet.  Waits until this node is known to be the source, and
 * returns NULL, or until a member can serve the first snapshot, and returns its name.  *is_source
 * then says whether that member is the source itself.
 */
extern char *raft_founders_await(RaftGroup *group, bool *is_source);

#endif							/* RAFT_WORKER_FOUNDERS_H */
