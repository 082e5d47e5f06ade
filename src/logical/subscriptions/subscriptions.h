/*-------------------------------------------------------------------------
 *
 * subscriptions.h
 *	  Lets the subscriptions of a replicated database continue on the next leader.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOGICAL_SUBSCRIPTIONS_H
#define RAFT_LOGICAL_SUBSCRIPTIONS_H

#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/pg_subscription.h"
#include "replication/catalog/subscription_hooks.h"
#include "replication/walreceiver.h"
#include "server/group/group.h"
#include "util/utility_handler.h"

/* --- subscriptions.c --- */

/* The value for raft_subscription_hooks. */
extern const RaftSubscriptionHooks raft_subscription_callbacks;

/* Returns a copy of the subscription with this OID, of any database, or NULL. */
extern Form_pg_subscription raft_subscription_find(Oid subscription);

/* Returns a table's srsubstate, or SUBREL_STATE_UNKNOWN if the subscription does not have the table. */
extern char raft_subscription_state(Oid subscription, Oid table);

/* Returns true if a table has yet to be copied or to catch up, and so needs a slot and an origin of its own. */
extern bool raft_subscription_copies(Oid subscription, Oid table);

/*
 * Raises ERROR 0A000 if this is the OID of a subscription of another database that is replicated.
 * A change of it would not get into that database's log.
 */
extern void raft_subscription_check_database(Oid subscription);

/* Returns true if the statement sets the connection string of a subscription in a replicated database. */
extern bool raft_subscription_has_conninfo(Node *statement);

/* Utility handler that checks the statements on subscriptions, and updates raft.origins to match. */
extern void raft_subscriptions_utility(const RaftUtility *call);

/* --- subscription_workers.c --- */

/* Makes this process use the group's names for the slots of this subscription's tables. */
extern void raft_subscription_use_slots(const char *subscription);

/*
 * Must be called before a subscription's worker exits with FATAL for a reason that is not the
 * subscription's fault, so that disable_on_error does not disable the subscription.  This cannot fail.
 */
extern void raft_subscription_excuse_exit(void);

/*
 * These transaction callbacks may be called in any process.  raft_subscriptions_before_wait() must run
 * before a new worker waits for this node to lead, and raft_subscriptions_xact_event() after that wait, but
 * before the write set is complete.
 */
extern void raft_subscriptions_before_wait(XactEvent event);
extern void raft_subscriptions_xact_event(XactEvent event);

/* --- subscription_batches.c --- */

/* Returns the LogicalRepMsgType of what walrcv_receive() has returned, or 0 if it has none. */
extern int	raft_received_type(const char *data, int length);

/*
 * Calls "receive", which is walrcv_receive(), for a stream of changes.  We withhold a COMMIT message if the
 * next transaction has already arrived, so that PostgreSQL commits both together.
 */
extern int	raft_batch_receive(walrcv_receive_fn receive, WalReceiverConn *conn, char **buffer,
							   pgsocket *wait_fd);

/*
 * Raises ERROR 55P03 if the open batch must not commit, because a function has caught our lock timeout,
 * where a plain server would have waited for the lock.
 */
extern void raft_batch_before_commit(void);

/* Must be called at the end of each transaction of a worker.  Returns true if a batch has been rolled back. */
extern bool raft_batch_end(bool is_commit);

/* --- subscription_failures.c --- */

typedef enum RaftWorkerFailure
{
	RAFT_NO_FAILURE,			/* no failure, or one that needs no attention */
	RAFT_FAILED_BATCH,			/* a batch was undone, and no worker has begun to repeat it */
	RAFT_FAILED_PARALLEL,		/* we have ended a parallel apply worker of the running apply
								 * worker */
	RAFT_FAILED_LARGE_COPY,		/* an initial copy was too large for the log; its slot still exists */
	RAFT_FAILED_TOO_LARGE		/* a copy or a transaction was too large; nothing is left to clean
								 * up */
} RaftWorkerFailure;

/* The part of a group's shared memory that holds the failures of subscriptions' workers. */
extern const RaftGroupPart raft_worker_failures_part;

/*
 * In a subscription's worker, raft_worker_failure() returns the failure that its predecessors have
 * recorded, and raft_worker_failure_set() replaces that record.  The latter cannot fail.
 */
extern RaftWorkerFailure raft_worker_failure(void);
extern void raft_worker_failure_set(RaftWorkerFailure kind);

/* Forgets the failures of all workers of a subscription, or with InvalidOid of all subscriptions. */
extern void raft_worker_failures_forget(RaftGroup *group, Oid subscription);

#endif							/* RAFT_LOGICAL_SUBSCRIPTIONS_H */
