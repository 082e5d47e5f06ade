/*-------------------------------------------------------------------------
 *
 * xmin_filter.h
 *	  Refuses to filter rows by xmin on a node where that would miss some.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_XMIN_FILTER_H
#define RAFT_SESSION_XMIN_FILTER_H

#include "raft_pg.h"

#include "nodes/execnodes.h"

/*
 * Raises ERROR 55000 if a query selects rows by xmin, as an incremental loader does, and this node
 * has rows whose xmin is too low for that.  Call it after ExecutorStart().
 */
extern void raft_check_xmin_filter(PlanState *plan);

#endif							/* RAFT_SESSION_XMIN_FILTER_H */
