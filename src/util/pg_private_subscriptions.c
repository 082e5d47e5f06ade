/*-------------------------------------------------------------------------
 *
 * pg_private_subscriptions.c
 *	  Uses of the private state of subscriptions' workers.  See pg_private.c.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

#include <signal.h>

#include "catalog/pg_subscription_rel.h"
#include "postmaster/bgworker.h"
#include "replication/logicallauncher.h"
#include "replication/walreceiver.h"
#include "replication/worker_internal.h"
#include "storage/lwlock.h"
#include "storage/proc.h"
#include "storage/procarray.h"

/*
 * Describes this process, a subscription's worker.  Relies on the fields that logicalrep_worker_launch() sets, and
 * on process_syncing_tables_for_sync() for the state.
 */
RaftSubscriptionWorker
raft_subscription_worker(void)
{
	const LogicalRepWorker *me = MyLogicalRepWorker;

	return (RaftSubscriptionWorker) {me->subid, me->relid, me->userid,
		OidIsValid(me->relid) || strcmp(MyBgworkerEntry->bgw_function_name, "ApplyWorkerMain") == 0,
	me->relstate == SUBREL_STATE_SYNCDONE};
}

/*
 * Lets this worker accept the next BEGIN message without a COMMIT message before it.  Relies on
 * apply_handle_begin(), which starts no transaction itself, and on begin_replication_step(), which reads the
 * subscription again only if it has started one.
 */
bool
raft_subscription_omit_commit(void)
{
	if (MySubscription->skiplsn != InvalidXLogRecPtr)
		return false;
	in_remote_transaction = false;
	return true;
}

/* Does the end of wait_for_local_flush(), which PostgreSQL 19 has added. */
bool
raft_subscription_release_dead_tuples(void)
{
#if PG_VERSION_NUM >= 190000
	LogicalRepWorker *me = MyLogicalRepWorker;

	if (me != NULL && TransactionIdIsValid(me->oldest_nonremovable_xid))
	{
		TransactionId oldest = GetOldestActiveTransactionId(false, false);

		SpinLockAcquire(&me->relmutex);
		me->oldest_nonremovable_xid = oldest;
		SpinLockRelease(&me->relmutex);
		ApplyLauncherWakeup();
		return true;
	}
#endif
	return false;
}

/*
 * Sends SIGTERM to the workers of a subscription.  Relies on logicalrep_worker_attach(), which precedes a worker's
 * InitPostgres().
 */
void
raft_terminate_subscription_workers(Oid subscription)
{
	LWLockAcquire(LogicalRepWorkerLock, LW_SHARED);
	foreach_ptr(LogicalRepWorker, worker, raft_running_logicalrep_workers(subscription))
		(void) kill(worker->proc->pid, SIGTERM);
	LWLockRelease(LogicalRepWorkerLock);
}

/*
 * Makes this process use a private copy of WalReceiverFunctions, and returns it.  Relies on the macros walrcv_*(),
 * which read WalReceiverFunctions at each call, and on _PG_init() of libpqwalreceiver, which sets it.
 */
WalReceiverFunctionsType *
raft_own_walreceiver_functions(WalReceiverFunctionsType *standard)
{
	static WalReceiverFunctionsType ours;

	if (WalReceiverFunctions != &ours)
	{
		load_file("libpqwalreceiver", false);
		ours = *standard = *WalReceiverFunctions;
		WalReceiverFunctions = &ours;
	}
	return &ours;
}
