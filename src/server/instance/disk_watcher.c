/*-------------------------------------------------------------------------
 *
 * disk_watcher.c
 *	  The disk watcher: cancels writers and frees WAL when the server's disks get short of room.
 *
 * util/disk_reserve.c says why we keep a reserve, and which processes may be canceled.  There is
 * one disk watcher for each server.  It is not a part of the launcher, because statvfs() can hang.
 * It has to poll, since no event says that a disk fills up or has room again.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <glob.h>
#include <signal.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "postmaster/bgwriter.h"
#include "postmaster/interrupt.h"
#include "replication/slot.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "util/disk_reserve.h"
#include "utils/guc.h"

/* We measure again before writers of this speed (4 GB/s) could reach the reserve. */
#define BYTES_PER_MS		(INT64CONST(4) * 1024 * 1024)
#define MIN_INTERVAL_MS		5
#define MAX_INTERVAL_MS		100

/* The interval of release_wal(), and the free space that a checkpoint needs. */
#define RELEASE_INTERVAL_MS	1000
#define CHECKPOINT_BYTES	(INT64CONST(1024) * 1024)

/* Returns a copy of an element of ReplicationSlotCtl. */
static ReplicationSlot
read_slot(int i)
{
	ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];
	ReplicationSlot copy;

	SpinLockAcquire(&slot->mutex);
	copy = *slot;
	SpinLockRelease(&slot->mutex);
	return copy;
}

/*
 * Cancels logical decoding that has spilled transactions to the disk.  A WAL sender does that
 * outside of any statement, and without an xid.
 */
static void
cancel_spilling(void)
{
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot slot = read_slot(i);
		int			pid = slot.in_use ? raft_replication_slot_pid(&slot) : 0;
		char		pattern[MAXPGPATH];
		glob_t		files = {0};

		snprintf(pattern, sizeof(pattern), "pg_replslot/%s/xid-*.spill", NameStr(slot.data.name));
		if (pid != 0 && glob(pattern, GLOB_NOSORT, NULL, &files) == 0 && kill(pid, SIGINT) == 0)
			ereport(LOG,
					(errcode(ERRCODE_DISK_FULL),
					 errmsg("canceling process %d, whose logical decoding fills the disk", pid)));
		globfree(&files);
	}
}

/* Returns true if a checkpoint would keep this WAL segment for a replication slot. */
static bool
is_kept_for_slot(XLogSegNo segment, XLogSegNo current)
{
	if (max_slot_wal_keep_size_mb >= 0 &&
		segment + XLogMBVarToSegs(max_slot_wal_keep_size_mb, wal_segment_size) < current)
		return false;
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot slot = read_slot(i);

		if (slot.in_use && slot.data.restart_lsn != InvalidXLogRecPtr &&
			slot.data.restart_lsn / wal_segment_size <= segment)
			return true;
	}
	return false;
}

/*
 * Asks for a checkpoint if that would free WAL.  When the archiver or a replication slot no longer
 * holds it back, nothing else would do so: we refuse writes, and PostgreSQL skips the timed
 * checkpoints of an idle server.
 *
 * We ask for none in vain, since each one writes WAL, and so lets archive_timeout take a segment.
 */
static void
release_wal(XLogSegNo current)
{
	DIR		   *directory = AllocateDir(XLOGDIR);
	char		oldest[MAXFNAMELEN] = "";
	int			n_segments = 0;
	TimeLineID	timeline;
	XLogSegNo	segment;

	for (struct dirent *file; (file = ReadDirExtended(directory, XLOGDIR, DEBUG1)) != NULL;)
	{
		if (IsXLogFileName(file->d_name) && (n_segments++ == 0 || strcmp(file->d_name, oldest) < 0))
			strlcpy(oldest, file->d_name, sizeof(oldest));
	}
	FreeDir(directory);
	if (n_segments == 0)
		return;
	XLogFromFileName(oldest, &timeline, &segment, wal_segment_size);
	if (segment + XLogMBVarToSegs(wal_keep_size_mb, wal_segment_size) >= current)
	{
		/*
		 * No checkpoint removes a recycled segment that has not been used.  So if there are more
		 * than the reserve and min_wal_size need, we use one up by switching to the next.
		 */
		if (n_segments > XLogMBVarToSegs(min_wal_size_mb, wal_segment_size) + 1 &&
			raft_disk_has_recycled_segments(RAFT_RESERVE_CHECKPOINT))
			(void) RequestXLogSwitch(false);
	}
	else if (!(XLogArchivingActive() && XLogArchiveIsBusy(oldest)) &&
			 !is_kept_for_slot(segment, current))
		RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
}

/* Does what a member's server needs while fewer than RAFT_RESERVE_CHECKPOINT segments fit. */
static void
defend_reserve(uint32 room)
{
	static XLogSegNo checkpointed = 0;
	static RaftTime release_at = 0;
	XLogSegNo	current;

	if (room < RAFT_RESERVE_GROWTH)
		raft_disk_cancel_writers(room);

	/* This is late, because the consumer may be just what lets a slot give up its WAL. */
	if (raft_disk_free_bytes("pg_replslot") < (int64) RAFT_RESERVE_LAST * wal_segment_size)
		cancel_spilling();

	/* On a disk that is completely full, a checkpoint could end in a PANIC. */
	if (raft_disk_free_bytes("global") < CHECKPOINT_BYTES)
		return;
	XLByteToSeg(GetXLogInsertRecPtr(), current, wal_segment_size);

	/* By itself, PostgreSQL lets the WAL grow to max_wal_size, whether that fits or not. */
	if (current != checkpointed)
		RequestCheckpoint(CHECKPOINT_FAST);
	checkpointed = current;
	if (room < RAFT_RESERVE_GROWTH && raft_now() >= release_at)
	{
		release_wal(current);
		release_at = raft_deadline_in(RELEASE_INTERVAL_MS);
	}
}

/* Entry point of the disk watcher.  After exit code 0, the postmaster would never restart it. */
void
raft_disk_watcher_main(Datum arg)
{
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	BackgroundWorkerUnblockSignals();
	while (!ShutdownRequestPending)
	{
		uint32		room = raft_disk_measure();
		int64		ms = ((int64) room - RAFT_RESERVE_GROWTH) * wal_segment_size / BYTES_PER_MS;

		if (room < RAFT_RESERVE_CHECKPOINT && raft_shared->main_group != NULL)
			defend_reserve(room);
		raft_wait_latch(Max(MIN_INTERVAL_MS, Min(ms, MAX_INTERVAL_MS)),
						raft_wait_event("RaftDiskWatcherMain"));
		raft_handle_interrupts();
	}
	proc_exit(1);
}
