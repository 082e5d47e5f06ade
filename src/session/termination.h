/*-------------------------------------------------------------------------
 *
 * termination.h
 *	  Terminates client sessions when their node loses the leadership.
 *
 * The functions for a client's session do nothing in a process that has not called
 * raft_client_begin().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TERMINATION_H
#define RAFT_TERMINATION_H

#include "raft_pg.h"

#include "access/xact.h"
#include "server/group/group.h"

/*
 * Request and initialize the shared memory that has an entry for each client's session.  Call them
 * from shmem_request_hook and shmem_startup_hook; the caller of the second must hold
 * AddinShmemInitLock.
 */
extern void raft_clients_shmem_request(void);
extern void raft_clients_shmem_startup(void);

/*
 * Called by hooks.c: before each statement, for transaction events, and when raft_pg.keep_session
 * is assigned.  The first waits while a drain holds back new transactions, and raises FATAL 57P01
 * if the session relies on a leadership that has ended.  The second delays the termination of a
 * committing session until its client has the result.  The third publishes the setting's value for
 * the launcher.
 */
extern void raft_client_before_statement(bool decides);
extern void raft_client_xact_event(XactEvent event);
extern void raft_client_set_kept(bool is_kept);

/* Like raft_client_before_statement(), for a command of the replication protocol. */
extern void raft_client_before_command(void);

/*
 * For emit_log_hook: changes FATAL 57P01 to 08006 if the session ends with its node's leadership,
 * and max_prepared_transactions is not 0.  Only then does a transaction manager try again.
 */
extern void raft_client_filter_error(ErrorData *edata);

/*
 * Defers a pending query cancel, so that it cannot fail a statement that has already committed.  Call this after
 * the commit's last wait.
 */
extern void raft_client_after_commit(void);

/*
 * Returns the term in which this database's node is the leader, or 0 if it is not.  A leader that
 * has not heard from a majority for too long does not count, even if it has yet to step down.
 */
extern RaftTerm raft_leading_term(Oid database);

/* Returns true if raft_pg.databases is '*', and this server leads the main group. */
extern bool raft_leads_main_group(void);

/* Returns the PIDs of the clients' sessions in a database, without those of other members. */
extern List *raft_client_pids(Oid database);

/*
 * Registers a client's session in shared memory, during its login.  "is_writable" is true if the
 * client will be told that the session can write, and so takes this node for the leader.
 */
extern void raft_client_begin(Oid database, bool is_writable);

/*
 * Records that the session relies on this node being the leader, so that it is terminated when the
 * leadership ends, unless raft_pg.keep_session is on.  Call this when it writes, or with listens =
 * true before it executes LISTEN.
 */
extern void raft_client_use_leader(bool listens);

/*
 * Tells the launcher not to terminate this client's session for a lost leadership until the client has the current
 * statement's result, that is, until ReadyForQuery or the next statement.  The launcher waits at most ten election
 * timeouts for that.
 */
extern void raft_client_protect_result(void);

/*
 * Like raft_client_protect_result(), but for a statement that ends the leadership on purpose, such
 * as a transfer.  The session also stays open afterwards, unless it has executed LISTEN or holds an
 * advisory lock.
 */
extern void raft_client_resign(void);

/*
 * Returns true if process "pid" is a client's session that may be sent an error now.  Returns false
 * for any other process, and for a session that has called raft_client_protect_result() and has yet
 * to send its result.
 */
extern bool raft_client_may_fail(int pid);

/*
 * Sends SIGTERM to the sessions that rely on a leadership that has ended, but waits a limited time
 * for those that have yet to send the result of a commit.  The launcher calls this whenever
 * it wakes up.  Returns the time by which the launcher must call it again, because such a
 * wait or a node's leadership may expire; or 0 if there is no such time.
 */
extern RaftTime raft_terminate_stale_sessions(void);

#endif							/* RAFT_TERMINATION_H */
