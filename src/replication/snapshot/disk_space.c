/*-------------------------------------------------------------------------
 *
 * disk_space.c
 *	  Prevents a Raft snapshot from filling this server's disks.
 *
 * The old contents stay until the commit, so a snapshot needs room for a second copy of the
 * database.  A server that cannot write WAL or a checkpoint panics, and may not start again.  So we
 * estimate beforehand what each file system must hold.
 *
 * The estimate can be too low: other programs write too, and a replication slot or a failing
 * archive keeps WAL.  So we also look at the free space during the copy.  A timer does that,
 * because index_build() and its sort offer no hook.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/disk_space.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "commands/tablespace.h"
#include "miscadmin.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/source_connection.h"
#include "storage/fd.h"
#include "util/disk_reserve.h"
#include "util/threshold.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#define MEGABYTE		INT64CONST(1048576)

/* The interval at which the free space is checked during the copy. */
#define INTERVAL_MS		10

/*
 * What must stay free on the disks of the WAL and of the data directory: room for the next segment
 * of WAL, and for what a fast disk writes in INTERVAL_MS.
 */
#define RESERVE			(wal_segment_size + 32 * MEGABYTE)

/*
 * Asks the source for the total size of the relations that a snapshot copies or builds, and for the
 * sizes of the largest index and of all indexes, in each tablespace.  The database's default
 * tablespace has no name.
 */
#define SIZES \
	"SELECT spcname, sum(bytes), max(bytes) FILTER (WHERE relkind = 'i')," \
	" sum(bytes) FILTER (WHERE relkind = 'i')" \
	" FROM (SELECT reltablespace, relkind, pg_catalog.pg_relation_size(oid::regclass) AS bytes" \
	"  FROM pg_catalog.pg_class WHERE (oid >= 16384 OR relname ^@ 'pg_largeobject')" \
	"  AND relpersistence = 'p' AND relfilenode <> 0" \
	"  AND relnamespace <> '" RAFT_SCHEMA "'::regnamespace) c" \
	" LEFT JOIN pg_catalog.pg_tablespace t ON t.oid = reltablespace GROUP BY spcname"

/* A file system to which the snapshot writes. */
typedef struct Disk
{
	dev_t		device;
	const char *path;			/* one of its directories */
	int64		needed;			/* bytes that the snapshot is expected to take */
	int64		reserve;		/* bytes that must stay free */
	int64		available;		/* bytes that were free at the last check */
} Disk;

static List *disks = NIL;		/* Disk; does not change while the timer runs */
static Disk *volatile full_disk = NULL; /* the disk that the timer has found too full */
static TimeoutId timer;

/*
 * Adds "bytes" to what the file system of a directory must hold.  "reserve" counts only for the
 * first directory of each file system.
 */
static void
add_need(const char *path, int64 bytes, int64 reserve)
{
	struct stat directory;
	Disk	   *new = palloc(sizeof(Disk));

	if (stat(path, &directory) != 0)
		return;					/* creating a file there will report the cause */
	foreach_ptr(Disk, disk, disks)
	{
		if (disk->device == directory.st_dev)
		{
			disk->needed += bytes;
			return;
		}
	}
	*new = (Disk) {.device = directory.st_dev,.path = path,.needed = bytes,.reserve = reserve};
	disks = lappend(disks, new);
}

/*
 * Returns the directory of a tablespace, or of the database's default one for InvalidOid.  The
 * database's own directory in it may not exist yet.
 */
static char *
tablespace_path(Oid tablespace)
{
	char	   *path = GetDatabasePath(MyDatabaseId,
									   OidIsValid(tablespace) ? tablespace : MyDatabaseTableSpace);

	get_parent_directory(path);
	return path;
}

/* Returns by how many bytes pg_wal may grow before checkpoints recycle its files. */
static int64
wal_growth(void)
{
	DIR		   *directory = AllocateDir(XLOGDIR);
	int64		growth = max_wal_size_mb * MEGABYTE;

	for (struct dirent *file; (file = ReadDir(directory, XLOGDIR)) != NULL;)
		growth -= IsXLogFileName(file->d_name) ? wal_segment_size : 0;
	FreeDir(directory);
	return Max(growth, 0);
}

/*
 * Fills the list "disks" with what the snapshot needs: its relations, as large as on the source;
 * their WAL; and temporary files in which to sort the largest index, unless that fits into memory.
 * Also adds the indexes to the snapshot's progress.
 */
static void
estimate_needs(void)
{
	PGresult   *rows = raft_remote_query(SIZES);
	int64		growth = XLogIsNeeded() ? wal_growth() : 0;
	int64		total = 0;
	int64		largest = 0;

	add_need(DataDir, 0, RESERVE);
	add_need(XLOGDIR, 0, RESERVE);
	for (int i = 0; i < PQntuples(rows); i++)
	{
		int64		bytes = (int64) raft_remote_number(rows, i, 1);

		add_need(tablespace_path(get_tablespace_oid(PQgetvalue(rows, i, 0), true)), bytes, 0);
		total += bytes;
		largest = Max(largest, (int64) raft_remote_number(rows, i, 2));
		raft_progress_add_indexes(raft_remote_number(rows, i, 3));
	}
	PQclear(rows);
	add_need(XLOGDIR, Min(total, growth), 0);
	PrepareTempTablespaces();
	if (raft_exceeds(largest / 1024, maintenance_work_mem))
		add_need(tablespace_path(GetNextTempTableSpace()), largest, 0);
}

/*
 * Returns true if a disk has less than "bytes" free beyond its reserve.  Returns false if its file
 * system does not tell.  This makes just one system call, so a signal handler may use it.
 */
static bool
is_short_of_space(Disk *disk, int64 bytes)
{
	struct statvfs system;

	if (statvfs(disk->path, &system) != 0 || system.f_blocks == 0)
		return false;
	disk->available = (int64) system.f_bavail * system.f_frsize;
	return disk->available < bytes + disk->reserve;
}

/* Raises the error for a disk that is too full. */
static void
report_full(const Disk *disk)
{
	ereport(ERROR,
			(errcode(ERRCODE_DISK_FULL),
			 errmsg("not enough disk space for a snapshot"),
			 errdetail("It needs about %lld MB on the disk of \"%s\", which has %lld MB free.",
					   (long long) ((disk->needed + disk->reserve) / MEGABYTE + 1), disk->path,
					   (long long) (disk->available / MEGABYTE)),
			 errhint("Free some space or enlarge the disk.  Or, if the other members are a majority, replace this node by an empty server, which needs no room for the old contents.")));
}

/* Returns true, and sets full_disk, if a disk is down to its reserve. */
static bool
find_full_disk(void)
{
	foreach_ptr(Disk, disk, disks)
	{
		if (full_disk == NULL && is_short_of_space(disk, 0))
			full_disk = disk;
	}
	return full_disk != NULL;
}

/*
 * Timeout handler: requests a query cancel once a disk is down to its reserve, and again at each
 * further call, because the build of an index catches errors.  Also publishes our progress.
 */
static void
check_disks(void)
{
	raft_progress_count_blocks();
	if (full_disk != NULL || raft_disk_check_in_timer(find_full_disk))
		QueryCancelPending = InterruptPending = true;
}

void
raft_disk_space_begin(void)
{
	estimate_needs();
	foreach_ptr(Disk, disk, disks)
	{
		if (is_short_of_space(disk, disk->needed))
			report_full(disk);
	}
	timer = RegisterTimeout(USER_TIMEOUT, check_disks);
	enable_timeout_every(timer, GetCurrentTimestamp(), INTERVAL_MS);
}

void
raft_disk_space_end(void)
{
	disable_timeout(timer, false);
	if (full_disk == NULL)
		return;
	QueryCancelPending = false;
	report_full(full_disk);
}
