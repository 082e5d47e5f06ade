/*-------------------------------------------------------------------------
 *
 * linearizable_reads.h
 *	  Implements the setting raft_pg.linearizable_reads.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LINEARIZABLE_READS_H
#define RAFT_LINEARIZABLE_READS_H

#include "executor/executor.h"
#include "util/utility_handler.h"

/*
 * Hooks for ExecutorStart_hook and ProcessUtility_hook, called by hooks.c.  If
 * raft_pg.linearizable_reads is on, and a client has sent a statement that may read data, they wait
 * until this node has applied all that the group has committed, and make sure that the statement's
 * plan and MVCC snapshot show it.  They raise an error instead on a stopped node, at REPEATABLE READ
 * and above, or (40001) if DDL is in the way.  Afterwards, or at once for other statements, they
 * call the next handler.
 */
extern void raft_linearizable_executor_start(ExecutorStart_hook_type next, QueryDesc *query,
											 int eflags);
extern void raft_linearizable_utility(const RaftUtility *call);

/*
 * Called for OAT_FUNCTION_EXECUTE. If the function is called by the fast-path protocol, notes that the transaction
 * may now hold locks, which a later linearizable read must not release.
 */
extern void raft_linearizable_before_call(void);

#endif							/* RAFT_LINEARIZABLE_READS_H */
