/*-------------------------------------------------------------------------
 *
 * pruning.h
 *	  The planner does not rely on partition bounds whose meaning differs between nodes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_PRUNING_H
#define RAFT_DDL_PRUNING_H

#include "raft_pg.h"

#include "nodes/pathnodes.h"

/* For hooks.c: the planner has read what the catalogs say about this relation. */
extern void raft_pruning_restrict(Oid table, RelOptInfo *relation);

#endif							/* RAFT_DDL_PRUNING_H */
