/*-------------------------------------------------------------------------
 *
 * linearizable.h
 *	  raft_pg.linearizable_reads; for hooks.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LINEARIZABLE_H
#define RAFT_LINEARIZABLE_H

#include "executor/executor.h"
#include "util/utility.h"

extern void raft_linearizable_executor_start(ExecutorStart_hook_type next, QueryDesc *query,
											 int eflags);
extern void raft_linearizable_utility(const RaftUtility *call);

#endif							/* RAFT_LINEARIZABLE_H */
