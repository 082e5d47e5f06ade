/*-------------------------------------------------------------------------
 *
 * replan.h
 *	  Plans a client's statement again, just before it is executed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_REPLAN_H
#define RAFT_REPLAN_H

#include "raft_pg.h"

#include "nodes/plannodes.h"

/*
 * Returns true if "planned" is the whole statement that the client has sent for ActivePortal.  It
 * is not if a rule has made it, or a function or another library executes it.
 */
extern bool raft_can_replan(const PlannedStmt *planned);

/*
 * Parses and plans a statement for which raft_can_replan() is true again, under the active snapshot, and takes its
 * locks.  Returns the plan to execute, or NULL if the statement has changed too much for its portal.  Raises the
 * errors of the parser and the planner.  Call this from ExecutorStart_hook or ProcessUtility_hook.
 */
extern PlannedStmt *raft_replan(PlannedStmt *old);

#endif							/* RAFT_REPLAN_H */
