/*-------------------------------------------------------------------------
 *
 * deposed.h
 *	  Closes the sessions of a node that has lost its leadership.
 *
 * The functions for a client's session do nothing in a process that has not called
 * raft_client_begin().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DEPOSED_H
#define RAFT_DEPOSED_H

#include "raft_pg.h"

#include "access/xact.h"
#include "server/group/group.h"

/* Called by the shared memory hooks, the second one with AddinShmemInitLock held. */
extern void raft_clients_shmem_request(void);
extern void raft_clients_shmem_startup(void);

/* For hooks.c. */
extern void raft_client_before_statement(void);
extern void raft_client_xact_event(XactEvent event);
extern void raft_client_set_kept(bool is_kept);

/* Returns the term in which the database's node leads, judged by our own clock; 0 = it does not. */
extern RaftTerm raft_leading_term(Oid database);

/* Registers a client's session during its login; "is_writable" is what the client will be told. */
extern void raft_client_begin(Oid database, bool is_writable);

/* Notes that the session uses this node as the leader: it writes, or is about to listen. */
extern void raft_client_use_leader(bool listens);

/* Keeps the session open until its client has the result of the current statement. */
extern void raft_client_protect_result(void);

/*
 * Like raft_client_protect_result(), for a statement that ends the leadership on purpose.  The
 * session also stays open afterwards, unless it listens or has an advisory lock.
 */
extern void raft_client_resign(void);

/* Is this process a client's session, and one whose result is not protected at the moment? */
extern bool raft_client_may_fail(int pid);

/*
 * Called by the launcher for each slot of a group, whenever it wakes up.  Returns the time at which
 * to call it again at the latest; 0 = none.
 */
extern RaftTime raft_close_deposed_sessions(RaftGroup *group);

#endif							/* RAFT_DEPOSED_H */
