/*-------------------------------------------------------------------------
 *
 * builder.h
 *	  Builds the unbuilt indexes of this node, beside the applier and sessions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_BUILDER_H
#define RAFT_APPLY_BUILDER_H

#include "server/group/group.h"

/*
 * Called by the maintenance worker, outside a transaction.  Builds those that are due.  Returns in
 * how many milliseconds to call it again; -1 if none is left.
 */
extern long raft_builder_run(RaftGroup *group);

#endif							/* RAFT_APPLY_BUILDER_H */
