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
 * archive keeps WAL.  So the copy also runs under a watch of the disk (util/disk_reserve.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/disk_space.h"

#include <sys/stat.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "commands/tablespace.h"
#include "miscadmin.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/source_connection.h"
#include "storage/fd.h"
#include "util/cancel_timer.h"
#include "util/disk_reserve.h"
#include "util/threshold.h"

#define MEGABYTE		INT64CONST(1048576)

/* The interval at which our progress is published during the copy. */
#define INTERVAL_MS		100

/* What must stay free on the disks of the WAL and of the data directory. */
#define RESERVE			((int64) RAFT_RESERVE_SNAPSHOT * wal_segment_size)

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
} Disk;

static List *disks = NIL;		/* Disk */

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

/* Raises ERROR 53100 if a disk does not have its reserve, and its estimate if "is_beginning". */
static void
check_disks(bool is_beginning)
{
	foreach_ptr(const Disk, disk, disks)
	{
		int64		available = raft_disk_free_bytes(disk->path);

		if (available < disk->reserve + (is_beginning ? disk->needed : 0))
			ereport(ERROR,
					(errcode(ERRCODE_DISK_FULL),
					 errmsg("not enough disk space for a snapshot"),
					 errdetail("It needs about %lld MB on the disk of \"%s\", "
							   "which has %lld MB free.",
							   (long long) ((disk->needed + disk->reserve) / MEGABYTE + 1),
							   disk->path, (long long) (available / MEGABYTE)),
					 errhint("Free some space or enlarge the disk.  Or, if the other members "
							 "are a majority, replace this node by an empty server, "
							 "which needs no room for the old contents.")));
	}
}

/* Publishes our progress from the timer, because index_build() and its sort offer no hook. */
static bool
publish_progress(void)
{
	raft_progress_count_blocks();
	return false;
}

static RaftCancelTimer timer = {.must_cancel = publish_progress};

void
raft_disk_space_begin(void)
{
	estimate_needs();
	check_disks(true);
	raft_cancel_timer_start(&timer, INTERVAL_MS);
	raft_disk_watch_begin(RAFT_RESERVE_SNAPSHOT, true);
}

void
raft_disk_space_end(void)
{
	bool		is_canceled = raft_disk_watch_stop();

	(void) raft_cancel_timer_stop(&timer);
	check_disks(false);
	if (is_canceled)
		ereport(ERROR, (raft_errdisk_is_low()));
}
