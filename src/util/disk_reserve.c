/*-------------------------------------------------------------------------
 *
 * disk_reserve.c
 *	  Keeps room for WAL on a disk that is filling up.
 *
 * If a table cannot be extended, its statement fails.  But if there is no room for the next WAL
 * segment, XLogWrite() ends the server with a PANIC, and it does not start again.  The members of a
 * group have the same data, and often equal disks, so that would happen to all of them at once.
 * Then no leader would be left on which to drop the table.
 *
 * So we stop the growth a little earlier.  Sessions stop before appliers do, so that the followers
 * can still apply what the leader has committed.  What we cannot refuse, such as the WAL of the
 * Raft log, goes into segments that our checkpoints let PostgreSQL recycle.
 *
 * One statement can fill any disk, and PostgreSQL has no hook for the extension of a file.  So each
 * process says in shared memory when it may be canceled, and the disk watcher
 * (server/instance/disk_watcher.c) sends it SIGINT if room gets short.  While there is enough, no
 * process gets a signal.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <glob.h>
#include <signal.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/file_utils.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "util/cancel_timer.h"
#include "util/disk_reserve.h"

#define SHMEM_NAME		"raft_pg_disk"

/* For how long raft_disk_require() trusts a measurement that has found enough room. */
#define TRUST_MS		20

/* The names of all temporary files and file sets.  The pid of their creator follows the prefix. */
#define TEMPORARY_NAME	"/" PG_TEMP_FILES_DIR "/" PG_TEMP_FILE_PREFIX
#define TEMPORARY_FILES	"{base,pg_tblspc/[0-9]*/PG_*}" TEMPORARY_NAME "[0-9]*"

/* A process that the disk watcher may cancel.  Each statement writes this, hence the alignment. */
typedef struct Writer
{
	PGPROC	   *process pg_attribute_aligned(PG_CACHE_LINE_SIZE);
	volatile RaftDiskReserve reserve;	/* RAFT_RESERVE_NONE while it must not be canceled */
	volatile RaftDiskReserve announced; /* the part of it that holds even without an xid */
	volatile bool is_canceled;	/* set by the disk watcher, cleared by the process */
} Writer;

typedef struct DiskShared
{
	pg_atomic_uint32 room;		/* the last result of raft_disk_measure() */
	pg_atomic_uint64 trusted_until;
	LWLock	   *lock;			/* held by the disk watcher while it cancels writers */
	volatile bool is_canceling; /* true meanwhile, so that writers seldom need that lock */
	Writer		writers[FLEXIBLE_ARRAY_MEMBER]; /* MaxBackends */
} DiskShared;

#define SHMEM_SIZE	(offsetof(DiskShared, writers) + MaxBackends * sizeof(Writer))

static DiskShared *shared = NULL;
static Writer *me = NULL;		/* NULL before our first watch */

/* The watches of this process, which publish_watch() copies to "me". */
static struct
{
	int			depth;
	RaftDiskReserve reserve;
	bool		is_writer;		/* an argument of raft_disk_watch_begin() said so */
	RaftDiskReserve required;	/* the transaction's largest argument of raft_disk_require() */
	bool		is_suspended;
}			watch;

void
raft_disk_shmem_request(void)
{
	RequestAddinShmemSpace(SHMEM_SIZE);
	RequestNamedLWLockTranche(SHMEM_NAME, 1);
}

void
raft_disk_shmem_startup(void)
{
	bool		found;

	shared = ShmemInitStruct(SHMEM_NAME, SHMEM_SIZE, &found);
	if (found)
		return;
	memset(shared, 0, SHMEM_SIZE);
	pg_atomic_init_u32(&shared->room, PG_UINT32_MAX);
	pg_atomic_init_u64(&shared->trusted_until, 0);
	shared->lock = &GetNamedLWLockTranche(SHMEM_NAME)->lock;
}

/* --- the room that is left --- */

int64
raft_disk_free_bytes(const char *path)
{
	struct statvfs disk;

	if (statvfs(path, &disk) != 0 || disk.f_blocks == 0)
		return PG_INT64_MAX;
	return (int64) (disk.f_bavail * disk.f_frsize);
}

bool
raft_disk_has_recycled_segments(int n)
{
	char		path[MAXPGPATH];
	XLogSegNo	segment;

	/* They have consecutive numbers, so we look only for the last one. */
	XLByteToSeg(GetXLogInsertRecPtr(), segment, wal_segment_size);
	XLogFilePath(path, GetWALInsertionTimeLine(), segment + n, wal_segment_size);
	return access(path, F_OK) == 0;
}

/*
 * The result is the lower of what the WAL's directory and the data directory allow, since a
 * checkpoint that cannot write to the latter is a PANIC, too.  We do not ask whether they are on
 * one disk: subvolumes of btrfs and datasets of ZFS share their free space, but not their st_dev.
 *
 * Recycled segments count as room.  Otherwise a server whose WAL has once grown into the reserve
 * would never take writes again, since only writing uses these segments up.
 */
uint32
raft_disk_measure(void)
{
	int64		for_wal = raft_disk_free_bytes(XLOGDIR) / wal_segment_size;
	int64		data_halves = raft_disk_free_bytes("global") / (wal_segment_size / 2);
	int64		room = Min(Min(for_wal, data_halves / 2), PG_UINT32_MAX);

	/*
	 * They make up for at most one and a half segments of the data directory, because DROP TABLE
	 * and checkpoints write other files, too, and a follower may have a segment more than we do.
	 */
	for (int n = 1; n <= RAFT_RESERVE_CHECKPOINT && room < RAFT_RESERVE_CHECKPOINT &&
		 raft_disk_has_recycled_segments(n); n++)
		room = Min(for_wal + n, (data_halves + Min(2 * n, 3)) / 2);
	pg_atomic_write_u32(&shared->room, (uint32) room);
	pg_atomic_write_u64(&shared->trusted_until, raft_deadline_in(TRUST_MS));
	return (uint32) room;
}

uint32
raft_disk_room(void)
{
	return pg_atomic_read_u32(&shared->room);
}

/* --- the disk watcher's side --- */

/* Returns true if a process has one of these temporary files, on a disk that is low. */
static bool
fills_temporary_file(const Writer *writer, const glob_t *files)
{
	for (size_t i = 0; i < files->gl_pathc; i++)
	{
		const char *path = files->gl_pathv[i];
		const char *pid = strstr(path, TEMPORARY_NAME) + strlen(TEMPORARY_NAME);

		if (strtol(pid, NULL, 10) == writer->process->pid &&
			raft_disk_free_bytes(path) < (int64) writer->reserve * wal_segment_size)
			return true;
	}
	return false;
}

void
raft_disk_cancel_writers(uint32 room)
{
	glob_t		files = {0};

	(void) glob(TEMPORARY_FILES, GLOB_BRACE | GLOB_NOSORT, NULL, &files);
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	shared->is_canceling = true;
	pg_memory_barrier();		/* pairs with the one in take_cancel() */
	for (Writer *writer = shared->writers; writer < shared->writers + MaxBackends; writer++)
	{
		RaftDiskReserve reserve = writer->reserve;

		if (reserve == RAFT_RESERVE_NONE)
			continue;
		pg_read_barrier();		/* pairs with the one in raft_disk_watch_begin() */

		/* We repeat a cancel until the watch ends, because a function may catch the error. */
		if (writer->is_canceled || room < (uint32) writer->announced ||
			(room < (uint32) reserve &&
			 (TransactionIdIsValid(writer->process->xid) || fills_temporary_file(writer, &files))))
		{
			writer->is_canceled = true;
			(void) kill(writer->process->pid, SIGINT);
		}
	}
	pg_memory_barrier();
	shared->is_canceling = false;
	LWLockRelease(shared->lock);
	globfree(&files);
}

/* --- writers --- */

int
raft_errdisk_is_low(void)
{
	errcode(ERRCODE_DISK_FULL);
	errmsg("could not write: No space left on device, except for the reserve for WAL");
	errdetail("The server would stop if it had no room for the next WAL segment.");
	errhint("Enlarge the disk, or make room with DROP TABLE or TRUNCATE.  "
			"A replication slot or a failing archiver can hold WAL back.");
	return 0;
}

/* Tells the disk watcher what "watch" says now. */
static void
publish_watch(void)
{
	if (watch.depth == 0 || watch.is_suspended)
		return;
	me->announced = watch.is_writer ? watch.reserve : Min(watch.required, watch.reserve);
	me->reserve = watch.reserve;
}

/*
 * Keeps the disk watcher from canceling this process, until the next publish_watch().  Returns true
 * if it has done so already, and then withdraws that cancel.
 */
static bool
take_cancel(void)
{
	sigset_t	mask;

	if (me == NULL || me->reserve == RAFT_RESERVE_NONE)
		return false;
	me->reserve = RAFT_RESERVE_NONE;
	pg_memory_barrier();

	/* The disk watcher may have read our reserve just before, so let it finish. */
	if (shared->is_canceling)
	{
		LWLockAcquire(shared->lock, LW_SHARED);
		LWLockRelease(shared->lock);
	}
	pg_read_barrier();
	if (!me->is_canceled)
		return false;
	me->is_canceled = false;

	/* Its signal may still be pending; sigprocmask() returns only after the handler has run. */
	(void) sigprocmask(SIG_BLOCK, NULL, &mask);
	raft_cancel_withdraw();
	return true;
}

void
raft_disk_require(RaftDiskReserve reserve)
{
	static bool has_measured = false;

	/*
	 * The disk watcher measures seldom while there is much room, but another program can take that
	 * at once.  We also never refuse because of an old result: DROP TABLE may just have made room.
	 */
	if (!has_measured || raft_disk_is_low(reserve) ||
		raft_now() >= pg_atomic_read_u64(&shared->trusted_until))
	{
		has_measured = true;
		if (raft_disk_measure() < (uint32) reserve)
			ereport(ERROR, (raft_errdisk_is_low()));
	}
	watch.required = Max(watch.required, reserve);
	if (watch.depth > 0)
		watch.reserve = Max(watch.reserve, Min(reserve, RAFT_RESERVE_GROWTH));
	publish_watch();
}

/* Exit callback that ends all watches, so that no later process with our pid is canceled. */
static void
end_watches_at_exit(int code, Datum arg)
{
	watch.depth = 0;
	(void) take_cancel();
	me = NULL;
}

void
raft_disk_watch_begin(RaftDiskReserve reserve, bool is_writer)
{
	if (me == NULL)
	{
		me = &shared->writers[raft_my_backend_slot()];
		me->process = MyProc;
		pg_write_barrier();
		on_shmem_exit(end_watches_at_exit, (Datum) 0);
	}
	watch.depth++;
	watch.reserve = Max(watch.reserve, reserve);
	watch.is_writer |= is_writer;
	publish_watch();
}

bool
raft_disk_watch_stop(void)
{
	bool		is_canceled = take_cancel();

	Assert(watch.depth > 0);

	/*
	 * After a cancel, an outer watch rests until the next raft_disk_require().  Its code may
	 * handle the error, as the applier does by leaving an index unbuilt, and must get the time for
	 * that.
	 */
	if (--watch.depth == 0 || is_canceled)
	{
		watch.reserve = RAFT_RESERVE_NONE;
		watch.is_writer = false;
	}
	publish_watch();
	return is_canceled;
}

void
raft_disk_watch_end(void)
{
	if (raft_disk_watch_stop())
		ereport(ERROR, (raft_errdisk_is_low()));
}

bool
raft_disk_watch_is_canceled(void)
{
	return me != NULL && me->is_canceled;
}

bool
raft_disk_watch_suspend(void)
{
	watch.is_suspended = true;
	return take_cancel();
}

void
raft_disk_watch_resume(void)
{
	watch.is_suspended = false;
	watch.required = RAFT_RESERVE_NONE;
	publish_watch();
}
