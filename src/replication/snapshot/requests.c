/*-------------------------------------------------------------------------
 *
 * requests.c
 *	  Requesting a Raft snapshot of another node's state, and waiting for the result.
 *
 * Requests are numbered, and at most one is in progress.  For each, every possible source is tried
 * at most once.  The requester waits on the group's condition variable applied_cv, which is
 * also signaled when the snapshot worker ends or the group stops.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <signal.h>

#include "miscadmin.h"
#include "replication/snapshot/shared.h"
#include "server/group/history.h"
#include "util/secrets.h"

/*
 * A process that waits for a Raft snapshot raises an error if the snapshot worker has not taken up
 * the request after this many milliseconds.  The launcher's back-off alone can take a minute.
 */
#define START_MS		90000

/* --- shared memory; the callbacks of raft_snapshots_part --- */

static Size
shmem_size(void)
{
	return CACHELINEALIGN(sizeof(RaftSnapshots)) +
		raft_published_shmem_size(sizeof(RaftSnapshotStatus)) +
		raft_published_shmem_size(sizeof(RaftGroupInstalled));
}

static void
shmem_init(void *memory)
{
	RaftSnapshots *snapshots = memory;
	char	   *next = (char *) memory + CACHELINEALIGN(sizeof(RaftSnapshots));

	memset(snapshots, 0, sizeof(RaftSnapshots));
	SpinLockInit(&snapshots->mutex);
	pg_atomic_init_u64(&snapshots->installed_index, 0);
	pg_atomic_init_u64(&snapshots->n_installed, 0);
	pg_atomic_init_u64(&snapshots->blocks, 0);
	pg_atomic_init_u32(&snapshots->files_due, false);
	raft_published_init(&snapshots->status, next, sizeof(RaftSnapshotStatus));
	next += raft_published_shmem_size(sizeof(RaftSnapshotStatus));
	raft_published_init(&snapshots->installed, next, sizeof(RaftGroupInstalled));
}

/*
 * Clears the description of the last installed Raft snapshot and the count of installed snapshots in shared
 * memory when the group is started again, and sets the flag that makes the applier unlink any old relation
 * files that are still listed in raft.deferred_unlinks.
 *
 * A request that the stopped group has left unserved would block all later ones, so it ends here.
 */
static void
reset_snapshots(RaftGroup *group)
{
	raft_snapshot_finish(group, raft_snapshot_last_request(group));
	raft_publish(&group->snapshots->installed, NULL);
	pg_atomic_write_u64(&group->snapshots->installed_index, 0);
	pg_atomic_write_u64(&group->snapshots->n_installed, 0);
	pg_atomic_write_u64(&group->snapshots->blocks, 0);
	pg_atomic_write_u32(&group->snapshots->files_due, true);
}

const RaftGroupPart raft_snapshots_part = {
	.pointer = offsetof(RaftGroup, snapshots),.compute_size = shmem_size,.init = shmem_init,
	.reset = reset_snapshots
};

/* --- the last snapshot that was installed --- */

RaftIndex
raft_snapshot_installed_index(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->snapshots->installed_index);
}

uint64
raft_snapshot_count(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->snapshots->n_installed);
}

void
raft_snapshot_get_installed(RaftGroup *group, RaftGroupInstalled *installed)
{
	pg_read_barrier();			/* pairs with the write barrier in publish_installed() */
	raft_published_read(&group->snapshots->installed, installed);
}

/* --- requests --- */

uint64
raft_snapshot_request(RaftGroup *group, const char *source, const char *conninfo, RaftIndex least,
					  const char *reason)
{
	RaftSnapshots *snapshots = group->snapshots;
	uint64		request = 0;

	SpinLockAcquire(&snapshots->mutex);
	if (snapshots->requested == snapshots->finished)
	{
		request = ++snapshots->requested;
		strlcpy(snapshots->request.source, source ? source : "", sizeof(snapshots->request.source));
		strlcpy(snapshots->request.conninfo, conninfo ? conninfo : "",
				sizeof(snapshots->request.conninfo));
		snapshots->request.least = least;
		snapshots->request.pid = MyProcPid;
	}
	SpinLockRelease(&snapshots->mutex);
	if (request == 0)
		return 0;
	raft_history_add(group, RAFT_HISTORY_SNAPSHOT, source, reason);
	raft_group_want_snapshot_worker(group);
	return request;
}

uint64
raft_snapshot_last_request(RaftGroup *group)
{
	uint64		request;

	SpinLockAcquire(&group->snapshots->mutex);
	request = group->snapshots->requested;
	SpinLockRelease(&group->snapshots->mutex);
	return request;
}

bool
raft_snapshot_is_finished(RaftGroup *group, uint64 request)
{
	bool		finished;

	SpinLockAcquire(&group->snapshots->mutex);
	finished = group->snapshots->finished >= request;
	SpinLockRelease(&group->snapshots->mutex);
	return finished;
}

void
raft_snapshot_finish(RaftGroup *group, uint64 request)
{
	SpinLockAcquire(&group->snapshots->mutex);
	group->snapshots->finished = Max(group->snapshots->finished, request);
	if (group->snapshots->finished == group->snapshots->requested)
		raft_group_set_snapshot_wanted(group, 0);
	SpinLockRelease(&group->snapshots->mutex);
	ConditionVariableBroadcast(&group->applied_cv);
}

void
raft_snapshot_cancel(RaftGroup *group, uint64 request)
{
	pid_t		worker;

	if (raft_snapshot_is_finished(group, request))
		return;

	/* The next request may come at any moment.  It must remain wanted, and keep its worker. */
	raft_snapshot_finish(group, request);
	worker = raft_group_worker_pid(group, RAFT_WORKER_SNAPSHOT);
	if (worker != 0 && raft_snapshot_last_request(group) == request)
		kill(worker, SIGTERM);
}

void
raft_snapshot_get_status(RaftGroup *group, RaftSnapshotStatus *status)
{
	raft_published_read(&group->snapshots->status, status);
}

/*
 * Raises an error if it is pointless to wait for the request any longer: the group has failed or
 * was stopped, or the snapshot worker has not taken up the request by the deadline.
 */
static void
check_snapshot_worker(RaftGroup *group, uint64 request, RaftTime deadline)
{
	RaftSnapshotStatus status;

	(void) raft_group_check_failed(group);
	if (raft_group_find(MyDatabaseId) != group)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft was stopped in this database")));
	raft_snapshot_get_status(group, &status);
	if (status.attempt < request && raft_now() >= deadline)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("snapshot worker did not start"),
				 errhint("You might need to increase \"max_worker_processes\".")));
}

/*
 * Sleeps until the snapshot request with this number has ended, successfully or not.  Returns at once for
 * number 0.  Raises an error if the group fails or is stopped during the wait, or if the snapshot worker
 * has not taken up the request after START_MS.
 */
static void
await_finished(RaftGroup *group, uint64 request)
{
	uint32		wait_event = raft_wait_event("RaftSnapshot");
	RaftTime	deadline = raft_deadline_in(START_MS);

	ConditionVariablePrepareToSleep(&group->applied_cv);
	while (!raft_snapshot_is_finished(group, request))
	{
		check_snapshot_worker(group, request, deadline);
		ConditionVariableTimedSleep(&group->applied_cv, START_MS, wait_event);
	}
	ConditionVariableCancelSleep();
}

bool
raft_snapshot_await_automatic(RaftGroup *group)
{
	RaftSnapshots *snapshots = group->snapshots;
	uint64		request;

	SpinLockAcquire(&snapshots->mutex);
	request = snapshots->request.least != 0 ? snapshots->requested : 0;
	SpinLockRelease(&snapshots->mutex);
	await_finished(group, request);
	return request != 0;
}

char *
raft_snapshot_error_text(const RaftSnapshotError *error)
{
	return psprintf("the last snapshot failed: %s%s%s%s%s", error->message,
					error->detail[0] ? ": " : "", error->detail,
					error->hint[0] ? "  HINT: " : "", error->hint);
}

RaftIndex
raft_snapshot_await(RaftGroup *group, uint64 request)
{
	RaftSnapshotStatus status;

	await_finished(group, request);
	raft_snapshot_get_status(group, &status);
	if (status.attempt < request || (status.attempt == request && status.is_running))
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("the request for a snapshot has ended before it was served")));

	/*
	 * The node worker must not get the original SQLSTATE: it would mistake the error for one of
	 * its own log, and give up.  Nor may it get rows, since any session can come to see its error.
	 */
	if (raft_is_worker() && raft_error_may_quote_rows(status.error.sqlstate))
		status.error = (RaftSnapshotError) {status.error.sqlstate,.message = RAFT_HIDDEN_ERROR};
	if (status.error.sqlstate != 0 && raft_is_worker())
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg_internal("%s", raft_snapshot_error_text(&status.error))));
	if (status.error.sqlstate != 0)
		ereport(ERROR,
				(errcode(status.error.sqlstate),
				 errmsg_internal("%s", status.error.message),
				 status.error.detail[0] ? errdetail_internal("%s", status.error.detail) : 0,
				 status.error.hint[0] ? errhint("%s", status.error.hint) : 0));
	return status.index;
}
