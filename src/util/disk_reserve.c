/*-------------------------------------------------------------------------
 *
 * disk_reserve.c
 *	  Keeps room for WAL on a disk that the tables are filling.
 *
 * If a table cannot be extended, its statement fails.  But if there is no room for the next WAL segment,
 * XLogWrite() ends the server with a PANIC, and it does not start again.  The members of a group have the
 * same data, and often equal disks, so that would happen to all of them at once.  Then no leader would be
 * left on which to drop the table.
 *
 * So we stop the growth a little earlier.  Sessions stop before appliers do, so that the followers can
 * still apply what the leader has committed.  What we cannot refuse, such as the WAL of the Raft log or
 * of VACUUM, goes into segments that our checkpoints let PostgreSQL recycle.
 *
 * We do nothing if pg_wal has a file system of its own, since the tables then take no room from it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "postmaster/bgwriter.h"
#include "util/disk_reserve.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

/*
 * Recycled segments make up at most this many bytes of a reserve.  The rest must be free space, because
 * DROP TABLE and checkpoints write other files, too, and a follower may have a segment more than its leader.
 */
#define MAX_RECYCLED	((uint64) wal_segment_size * 3 / 2)

/* The least time between the checkpoints of release_wal(), and the free space that it wants for one. */
#define CHECKPOINT_INTERVAL_S	5
#define CHECKPOINT_BYTES		(1024 * 1024)

/* The least time between two calls by raft_disk_check_in_timer(); shorter than the interval of any such timer. */
#define CHECK_PAUSE_MS			5

/* The state of raft_disk_watch_begin(), which its timeout handler shares. */
static volatile struct
{
	TimeoutId	timer;			/* MAX_TIMEOUTS until it is registered */
	RaftDiskReserve reserve;	/* the reserve that the timer enforces */
	bool		(*may_cancel) (void);	/* NULL if a cancel is always allowed */
	XLogRecPtr	start;			/* the WAL's insert position when the timer was enabled */
	sig_atomic_t has_canceled;	/* has the timer requested a cancel since then? */
}			watch = {.timer = MAX_TIMEOUTS};

/*
 * Returns true if at least n recycled WAL segments follow the segment of this position.  They have consecutive
 * numbers, so we look only for the last one.
 */
static bool
has_recycled_segments(XLogRecPtr position, int n)
{
	char		path[MAXPGPATH];
	struct stat file;
	XLogSegNo	segment;

	XLByteToSeg(position, segment, wal_segment_size);
	XLogFilePath(path, GetWALInsertionTimeLine(), segment + n, wal_segment_size);
	return stat(path, &file) == 0;
}

/*
 * Returns true if the disk has less room than this reserve.  We count the WAL segments that RemoveOldXlogFiles()
 * has recycled as room.  Otherwise a server whose WAL has once grown into the reserve would never take writes
 * again, since only writing uses these segments up.
 */
bool
raft_disk_is_low(RaftDiskReserve reserve, XLogRecPtr position)
{
	uint64		wanted = (uint64) reserve * wal_segment_size;
	struct statvfs disk;
	struct stat wal;
	struct stat data;
	uint64		available;

	if (statvfs(XLOGDIR, &disk) != 0 || disk.f_blocks == 0)
		return false;
	available = (uint64) disk.f_bavail * disk.f_frsize;
	if (available >= wanted || stat(XLOGDIR, &wal) != 0 || stat(".", &data) != 0 || wal.st_dev != data.st_dev)
		return false;
	if (available < wanted - MAX_RECYCLED)
		return true;
	return !has_recycled_segments(position, reserve - available / wal_segment_size);
}

int
raft_errdisk_is_low(void)
{
	errcode(ERRCODE_DISK_FULL);
	errmsg("could not write: No space left on device, except for the reserve for WAL");
	errdetail("The server would stop if it had no room for the next WAL segment.");
	errhint("Enlarge the disk, or make room with DROP TABLE or TRUNCATE.  A replication slot or a failing archiver can hold WAL back.");
	return 0;
}

/*
 * Asks for a checkpoint after we have refused a write, unless there has just been one.  If a replication slot
 * or the archiver has held the WAL back, only a checkpoint makes room when that is over, and refused writes
 * would never cause one.  On a disk that is completely full, it could end in a PANIC.
 *
 * That checkpoint may recycle all those segments instead of removing them, and no later one removes a segment that
 * has not been used.  So if there are more than the reserve needs, we use one up by switching to the next.
 */
static void
release_wal(void)
{
	struct stat control;
	struct statvfs disk;

	if (stat(XLOG_CONTROL_FILE, &control) == 0 && time(NULL) - control.st_mtime >= CHECKPOINT_INTERVAL_S &&
		statvfs(XLOGDIR, &disk) == 0 && (uint64) disk.f_bavail * disk.f_frsize >= CHECKPOINT_BYTES)
	{
		if (has_recycled_segments(GetXLogInsertRecPtr(), RAFT_RESERVE_CHECKPOINT))
			(void) RequestXLogSwitch(false);
		RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
	}
}

void
raft_disk_require(RaftDiskReserve reserve)
{
	static RaftDiskReserve found = RAFT_RESERVE_LAST;
	static RaftTime found_until = 0;

	if (reserve <= found && raft_now() < found_until)
		return;
	if (raft_disk_is_low(reserve, GetXLogInsertRecPtr()))
	{
		release_wal();
		ereport(ERROR, (raft_errdisk_is_low()));
	}
	found = reserve;
	found_until = raft_deadline_in(RAFT_RESERVE_INTERVAL_MS);
}

/*
 * Calls is_low(), unless its last call has only just returned.  On a network file system, statvfs() can take longer
 * than a timer's interval.  handle_sig_alarm() returns only when no timeout is due, so without this pause the process
 * would never leave the signal handler.
 */
bool
raft_disk_check_in_timer(bool (*is_low) (void))
{
	static RaftTime paused_until = 0;
	bool		result;

	if (raft_now() < paused_until)
		return false;
	result = is_low();
	paused_until = raft_deadline_in(CHECK_PAUSE_MS);
	return result;
}

/*
 * Returns true if the disk has less room than the watched reserve.  A signal handler must not call
 * GetXLogInsertRecPtr(), which takes a spinlock, so we use the position of our own last WAL record instead.
 */
static bool
is_below_watched_reserve(void)
{
	return raft_disk_is_low(watch.reserve, Max(watch.start, ProcLastRecPtr));
}

/*
 * Timeout handler that requests a query cancel once the disk is low, and again at each further call, because a
 * function may catch the error.
 */
static void
cancel_if_low(void)
{
	if ((watch.may_cancel == NULL || watch.may_cancel()) &&
		(watch.has_canceled || raft_disk_check_in_timer(is_below_watched_reserve)))
		watch.has_canceled = QueryCancelPending = InterruptPending = true;
}

void
raft_disk_watch_begin(RaftDiskReserve reserve, bool (*may_cancel) (void))
{
	raft_disk_require(reserve);
	if (raft_disk_watch_is_active())
	{
		watch.reserve = Max(watch.reserve, reserve);
		return;
	}
	if (watch.timer == MAX_TIMEOUTS)
		watch.timer = RegisterTimeout(USER_TIMEOUT, cancel_if_low);
	watch.reserve = reserve;
	watch.may_cancel = may_cancel;
	watch.start = GetXLogInsertRecPtr();
	watch.has_canceled = false;
	enable_timeout_every(watch.timer, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), RAFT_RESERVE_INTERVAL_MS),
						 RAFT_RESERVE_INTERVAL_MS);
}

bool
raft_disk_watch_is_active(void)
{
	return watch.timer != MAX_TIMEOUTS && get_timeout_active(watch.timer);
}

bool
raft_disk_watch_has_canceled(void)
{
	return watch.has_canceled;
}

void
raft_disk_watch_stop(void)
{
	disable_timeout(watch.timer, false);
	if (watch.has_canceled)
		QueryCancelPending = false;
}

void
raft_disk_watch_end(void)
{
	raft_disk_watch_stop();
	if (watch.has_canceled)
		ereport(ERROR, (raft_errdisk_is_low()));
}

/*
 * Asks for a checkpoint if the disk is low and the WAL has entered a new segment.  By itself, PostgreSQL lets the
 * WAL grow to max_wal_size, whether the disk has room for that or not.
 */
void
raft_disk_recycle_wal(XLogRecPtr position)
{
	static XLogSegNo checked = 0;

	if (XLByteInSeg(position, checked, wal_segment_size))
		return;
	XLByteToSeg(position, checked, wal_segment_size);
	if (raft_disk_is_low(RAFT_RESERVE_CHECKPOINT, position))
		RequestCheckpoint(CHECKPOINT_FAST);
}
