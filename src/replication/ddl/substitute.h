/*-------------------------------------------------------------------------
 *
 * substitute.h
 *	  Puts the leader's results in the place of what a replayed statement would compute.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_SUBSTITUTE_H
#define RAFT_DDL_SUBSTITUTE_H

#include "raft_pg.h"

#include "util/utility.h"

/* For hooks.c.  Leaves a statement as it is, unless it is being replayed, or is a part of that. */
extern void raft_substitute_utility(const RaftUtility *call);

#endif							/* RAFT_DDL_SUBSTITUTE_H */
