/*-------------------------------------------------------------------------
 *
 * builder.h
 *	  Builds this node's unbuilt indexes, concurrently with the applier and with sessions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_MAINTENANCE_BUILDER_H
#define RAFT_MAINTENANCE_BUILDER_H

#include "server/group/group.h"

/*
 * Tries once to build each unbuilt index, except those that have failed and are not yet due for a
 * retry. Returns -1 if it found no unbuilt index. Otherwise returns the number of milliseconds
 * after which to call this again: a short delay if a build was deferred or canceled, else the
 * time until failed builds are due for a retry, or 0 if there are none, so that the next call looks
 * for new indexes. Errors of a build are caught. Called by the maintenance worker, outside a
 * transaction.
 */
extern long raft_builder_run(RaftGroup *group);

#endif							/* RAFT_MAINTENANCE_BUILDER_H */
