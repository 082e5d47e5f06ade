/*-------------------------------------------------------------------------
 *
 * statement.h
 *	  Changes the error of a statement that fails after it has proposed a command.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SESSION_STATEMENT_H
#define RAFT_SESSION_STATEMENT_H

#include "raft_pg.h"

#include "access/xact.h"
#include "executor/executor.h"
#include "util/utility.h"

/* The nesting depth of the statements that are being executed. */
extern int	raft_statement_depth(void);

/* Notes that the current statement has put a command into the log, at this index. */
extern void raft_statement_proposed(RaftIndex index);

/* Likewise, if the error that is about to be raised is the recorded result of that command. */
extern void raft_statement_failed(RaftIndex index);

/* For hooks.c. */
extern void raft_statement_executor_run(ExecutorRun_hook_type next, RAFT_EXECUTOR_RUN_PARAMS);
extern void raft_statement_executor_finish(ExecutorFinish_hook_type next, QueryDesc *query);
extern void raft_statement_utility(const RaftUtility *call);
extern void raft_statement_xact_event(XactEvent event);

#endif							/* RAFT_SESSION_STATEMENT_H */
