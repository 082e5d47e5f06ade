/*-------------------------------------------------------------------------
 *
 * folded.h
 *	  Calls with constant arguments, which PostgreSQL evaluates while it executes DDL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_FOLDED_H
#define RAFT_DDL_FOLDED_H

#include "raft_pg.h"

#include "fmgr.h"
#include "optimizer/planner.h"
#include "replication/ddl/computed.h"

/* A statement is about to be executed whose calls are sent. */
extern void raft_folded_prepare(const Node *statement);

/* A call of this function is prepared, perhaps by a statement that is logged or replayed. */
extern void raft_folded_announce(Oid function, bool is_in_statement);
extern bool raft_folded_needs_fmgr_hook(Oid function, bool is_in_statement);

/* Wraps the planner, to tell the calls in queries from those in definitions. */
extern PlannedStmt *raft_folded_plan(planner_hook_type plan, RAFT_PLANNER_PARAMS);

/*
 * The call begins.  The first function adds its result to those of the statement with this text.
 * The second one has it return the leader's result, if there is one.
 */
extern void raft_folded_record(FmgrInfo *function, RaftComputing *computing, const char *text);
extern void raft_folded_replay(FmgrInfo *function);

#endif							/* RAFT_DDL_FOLDED_H */
