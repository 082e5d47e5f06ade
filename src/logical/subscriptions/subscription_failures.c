/*-------------------------------------------------------------------------
 *
 * subscription_failures.c
 *	  Tells a subscription's worker how its predecessor has failed.
 *
 * Every error ends a worker, and PostgreSQL starts another one that does the same again.  That is right for
 * most errors.  But a batch must be repeated one transaction at a time.  And a transaction that is too
 * large for the log would fail forever, and leave dead rows in the table each time.
 *
 * The failures are kept in shared memory, and are valid only until the write fence is raised or
 * raft_pg.max_log_size changes.  Losing one only costs time: the next worker fails in the same way, and
 * records the failure again.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/subscriptions/subscriptions.h"

#include "miscadmin.h"
#include "replication/order/order_shmem.h"
#include "storage/spin.h"
#include "util/pg_private.h"
#include "util/settings.h"

RAFT_SQL_FUNCTION(raft_sql_is_too_large);

/* With more failures than this, a new one replaces the oldest. */
#define MAX_FAILURES	256

typedef struct Failure
{
	Oid			subscription;
	Oid			table;			/* as in RaftSubscriptionWorker */
	uint64		fence;			/* raft_order_fence() at the time */
	int			max_log_size_mb;
	RaftWorkerFailure kind;
} Failure;

/* The recent failures of subscriptions' workers.  This is a part of the group's shared memory. */
struct RaftWorkerFailures
{
	slock_t		mutex;
	uint32		n_added;
	Failure		items[MAX_FAILURES];
};

static void
init_failures(void *memory)
{
	memset(memory, 0, sizeof(RaftWorkerFailures));
	SpinLockInit(&((RaftWorkerFailures *) memory)->mutex);
}

static void
reset_failures(RaftGroup *group)
{
	raft_worker_failures_forget(group, InvalidOid);
}

const RaftGroupPart raft_worker_failures_part = {
	.pointer = offsetof(RaftGroup, worker_failures),.size = sizeof(RaftWorkerFailures),
	.init = init_failures,.reset = reset_failures
};

/* Returns the item for a worker, or NULL.  The caller holds the mutex. */
static Failure *
find_failure(RaftWorkerFailures *all, Oid subscription, Oid table)
{
	for (Failure *item = all->items; item < all->items + MAX_FAILURES; item++)
	{
		if (item->subscription == subscription && item->table == table)
			return item;
	}
	return NULL;
}

/*
 * Returns how the last worker for a subscription, or for one of its tables, has failed.  We clear a failure
 * that is no longer valid, since raft_pg.max_log_size may get its old value again.
 */
static RaftWorkerFailure
failure_of(Oid subscription, Oid table)
{
	RaftGroup  *group = raft_my_group();
	RaftWorkerFailure kind;
	Failure    *item;
	uint64		fence;

	if (group == NULL || (fence = raft_order_fence(group)) == RAFT_FENCE_RAISED)
		return RAFT_NO_FAILURE;
	SpinLockAcquire(&group->worker_failures->mutex);
	item = find_failure(group->worker_failures, subscription, table);
	if (item != NULL && (item->fence != fence || item->max_log_size_mb != raft_max_log_size_mb))
		item->kind = RAFT_NO_FAILURE;
	kind = item != NULL ? item->kind : RAFT_NO_FAILURE;
	SpinLockRelease(&group->worker_failures->mutex);
	return kind;
}

RaftWorkerFailure
raft_worker_failure(void)
{
	RaftSubscriptionWorker me = raft_subscription_worker();

	return failure_of(me.subscription, me.table);
}

void
raft_worker_failure_set(RaftWorkerFailure kind)
{
	RaftSubscriptionWorker me = raft_subscription_worker();
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftWorkerFailures *all;
	Failure    *item;
	uint64		fence;

	if (group == NULL)
		return;
	all = group->worker_failures;
	fence = raft_order_fence(group);
	SpinLockAcquire(&all->mutex);
	if ((item = find_failure(all, me.subscription, me.table)) == NULL)
		item = &all->items[all->n_added++ % MAX_FAILURES];
	*item = (Failure) {me.subscription, me.table, fence, raft_max_log_size_mb, kind};
	SpinLockRelease(&all->mutex);
}

void
raft_worker_failures_forget(RaftGroup *group, Oid subscription)
{
	RaftWorkerFailures *all = group->worker_failures;

	SpinLockAcquire(&all->mutex);
	for (Failure *item = all->items; item < all->items + MAX_FAILURES; item++)
	{
		if (item->subscription == subscription || !OidIsValid(subscription))
			item->kind = RAFT_NO_FAILURE;
	}
	SpinLockRelease(&all->mutex);
}

/* Implements raft.is_too_large(subscription, relation), for raft_check(). */
Datum
raft_sql_is_too_large(PG_FUNCTION_ARGS)
{
	RaftWorkerFailure kind = failure_of(PG_GETARG_OID(0), PG_GETARG_OID(1));

	PG_RETURN_BOOL(kind == RAFT_FAILED_LARGE_COPY || kind == RAFT_FAILED_TOO_LARGE);
}
