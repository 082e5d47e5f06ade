/*-------------------------------------------------------------------------
 *
 * progress.c
 *	  Publishes the snapshot worker's progress and result in shared memory, for the monitoring
 *	  views and for the process that asked for the Raft snapshot.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/pg_class.h"
#include "executor/instrument.h"
#include "miscadmin.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/shared.h"
#include "replication/snapshot/source_connection.h"
#include "server/group/history.h"
#include "storage/ipc.h"
#include "util/threshold.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"

/* While a table is copied, the progress is published each time this many bytes have arrived. */
#define PUBLISH_BYTES	(1024 * 1024)

static RaftGroup *my_group = NULL;	/* NULL except in the snapshot worker */
static uint64 my_request = 0;	/* number of the snapshot request being served */
static RaftSnapshotStatus status;	/* local copy of the snapshot worker's progress */
static uint64 table_bytes = 0;	/* bytes received for the current table */
static uint64 published_bytes = 0;	/* part of table_bytes added to status.bytes_done */

/*
 * Copies the snapshot worker's progress from the variable "status" to shared memory, where the
 * views and the process that asked for the snapshot read it.
 */
static void
publish_status(void)
{
	raft_publish(&my_group->snapshots->status, &status);
}

/*
 * before_shmem_exit() callback that reports the snapshot request as failed if the snapshot worker
 * exits before it has published a result.
 */
static void
end_at_exit(int code, Datum arg)
{
	ErrorData	error = {
		.sqlerrcode = ERRCODE_ADMIN_SHUTDOWN,
		.message = "snapshot worker was terminated"
	};

	if (status.is_running)
		raft_progress_end(&error, false);
}

bool
raft_progress_begin(RaftGroup *group, RaftSnapshotRequest *request)
{
	RaftSnapshots *snapshots = group->snapshots;
	bool		wanted;

	my_group = group;
	SpinLockAcquire(&snapshots->mutex);
	my_request = snapshots->requested;
	wanted = my_request > snapshots->finished;
	*request = snapshots->request;
	SpinLockRelease(&snapshots->mutex);
	if (!wanted)
		return false;

	/* Start from the previous worker's status, to keep the count of failed attempts. */
	raft_snapshot_get_status(group, &status);
	if (status.database != MyDatabaseId)
		memset(&status, 0, sizeof(status));
	status = (RaftSnapshotStatus) {
		.database = MyDatabaseId,.attempt = my_request,.is_running = true,.pid = MyProcPid,
		.phase = RAFT_SNAPSHOT_CONNECTING,.started = GetCurrentTimestamp(),
		.sources_tried = status.attempt == my_request ? status.sources_tried + 1 : 0,
		.least = request->least,
		.failed = status.failed,.failed_at = status.failed_at,.error = status.error
	};
	publish_status();
	before_shmem_exit(end_at_exit, (Datum) 0);
	return true;
}

void
raft_progress_set_source(const char *name)
{
	strlcpy(status.source, name, sizeof(status.source));
	publish_status();
}

void
raft_progress_set_phase(RaftSnapshotPhase phase)
{
	status.phase = phase;
	if (phase == RAFT_SNAPSHOT_COPYING && status.copying == 0)
		status.copying = GetCurrentTimestamp();
	if (phase == RAFT_SNAPSHOT_INSTALLING)
		status.bytes_done = status.bytes;	/* the source's indexes may have been larger */
	publish_status();
}

void
raft_progress_set_size(RaftIndex index, uint32 tables, uint64 bytes)
{
	status.index = index;
	status.tables = tables;
	status.bytes = bytes;
	publish_status();
}

void
raft_progress_received(uint64 bytes)
{
	if (status.phase != RAFT_SNAPSHOT_COPYING)
		return;
	table_bytes += bytes;
	if (!raft_reaches(table_bytes - published_bytes, PUBLISH_BYTES))
		return;
	status.bytes_done += table_bytes - published_bytes;
	published_bytes = table_bytes;
	publish_status();
}

/*
 * Publishes that the snapshot worker has copied one more table.  In status.bytes_done, the bytes
 * received for that table are replaced by "size", its size on the source's disk, because the total
 * in status.bytes is measured in that way.
 */
void
raft_progress_table_done(uint64 size)
{
	status.tables_done++;
	status.bytes_done += size - published_bytes;
	table_bytes = published_bytes = 0;
	publish_status();
}

void
raft_progress_count_blocks(void)
{
	pg_atomic_write_u64(&my_group->snapshots->blocks,
						pgBufferUsage.shared_blks_hit + pgBufferUsage.shared_blks_read +
						pgBufferUsage.shared_blks_written + pgBufferUsage.temp_blks_read +
						pgBufferUsage.temp_blks_written);
}

uint64
raft_snapshot_blocks(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->snapshots->blocks);
}

void
raft_progress_add_indexes(uint64 bytes)
{
	status.bytes += bytes;
}

void
raft_progress_index_done(Oid oid)
{
	if (status.phase != RAFT_SNAPSHOT_INDEXING || get_rel_relkind(oid) != RELKIND_INDEX)
		return;
	status.bytes_done += DatumGetInt64(DirectFunctionCall1(pg_table_size, ObjectIdGetDatum(oid)));
	status.bytes = Max(status.bytes, status.bytes_done);
	publish_status();
}

void
raft_progress_end(const ErrorData *error, bool tries_again)
{
	/* If all sources fail, keep the error of the preferred one: the others may just be down. */
	if (error == NULL)
		memset(&status.error, 0, sizeof(status.error));
	else if (status.sources_tried == 0 || !raft_remote_is_to_blame(error))
	{
		status.error.sqlstate = error->sqlerrcode;
		raft_copy_text(status.error.message, sizeof(status.error.message), error->message);
		raft_copy_text(status.error.detail, sizeof(status.error.detail), error->detail);
		raft_copy_text(status.error.hint, sizeof(status.error.hint), error->hint);
		status.failed_at = GetCurrentTimestamp();
	}
	raft_history_add(my_group,
					 error != NULL ? RAFT_HISTORY_SNAPSHOT_FAILED : RAFT_HISTORY_SNAPSHOT_INSTALLED,
					 status.source, error != NULL ? error->message : NULL);
	status.failed = error != NULL ? status.failed + 1 : 0;
	status.is_running = false;
	publish_status();
	if (!tries_again)
		raft_snapshot_finish(my_group, my_request);
}

int64
raft_snapshot_time_left(const RaftSnapshotStatus *status)
{
	double		left = (double) status->bytes - (double) status->bytes_done;

	if (!status->is_running || status->copying == 0 || status->bytes_done == 0)
		return -1;
	return (int64) Max((GetCurrentTimestamp() - status->copying) * left / status->bytes_done, 0);
}

const char *
raft_snapshot_phase_name(RaftSnapshotPhase phase)
{
	switch (phase)
	{
		case RAFT_SNAPSHOT_CONNECTING:
			return "connecting";
		case RAFT_SNAPSHOT_ADVANCING:
			return "using up transaction ids";
		case RAFT_SNAPSHOT_WAITING:
			return "waiting for the source";
		case RAFT_SNAPSHOT_DEFINING:
			return "defining tables";
		case RAFT_SNAPSHOT_COPYING:
			return "copying rows";
		case RAFT_SNAPSHOT_INDEXING:
			return "building indexes";
		case RAFT_SNAPSHOT_INSTALLING:
			return "installing";
	}
	return "?";
}
