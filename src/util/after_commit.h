/*-------------------------------------------------------------------------
 *
 * after_commit.h
 *	  How a process may wait between its commit or prepare record and the end of its transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_AFTER_COMMIT_H
#define RAFT_AFTER_COMMIT_H

#include "raft_pg.h"

#include "storage/condition_variable.h"

/* The wait events of raft_sleep_after_commit(). */
typedef enum RaftCommitWait
{
	RAFT_COMMIT_WAIT_ROLES,
	RAFT_COMMIT_WAIT_REMOTE_APPLY,
	RAFT_COMMIT_WAIT_INDEX_BUILD
} RaftCommitWait;

/*
 * True from XACT_EVENT_COMMIT or XACT_EVENT_PREPARE until our last callback for that transaction
 * has ended.  hooks.c sets it.
 */
extern bool raft_is_after_commit;

/* Registers the wait events, which could fail at their first use.  For shmem_startup_hook. */
extern void raft_after_commit_shmem_startup(void);

/*
 * Sleeps like ConditionVariableTimedSleep(), but neither raises an error nor exits.  Call it in a
 * loop, and then ConditionVariableCancelSleep().
 *
 * Returns false if the caller must stop waiting, because of a request to cancel or to terminate,
 * which stays pending.  We treat the postmaster's death as a request to terminate, and the client then gets no
 * answer.
 */
extern bool raft_sleep_after_commit(ConditionVariable *cv, long timeout_ms, RaftCommitWait what);

/*
 * Sends nothing more to the client, and lets the process exit once its transaction has ended.  To
 * the client that looks like a crash, after which the transaction may or may not have committed.
 */
extern void raft_exit_after_commit(void);

#endif							/* RAFT_AFTER_COMMIT_H */
