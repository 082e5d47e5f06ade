/*-------------------------------------------------------------------------
 *
 * kept_files.c
 *	  Keeps the files that DDL would delete, while a session reads the database as it was.
 *
 * Instead of deleting a file at its commit, a transaction enters it in raft.kept_files.  When the
 * last reader has ended, the applier deletes row and file in one transaction.  So no crash leaves a
 * file behind, and a physical standby does the same.
 *
 *	lock		a transaction that deletes files		a reader
 *	DELETING	1 holds it while it commits				2 waits for those that hold it
 *	READING		2 looks whether somebody holds it		1 holds it
 *
 * So one of them sees the other, and DDL never waits.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/kept_files.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "catalog/namespace.h"
#include "catalog/storage.h"
#include "miscadmin.h"
#include "replication/snapshot/locks.h"
#include "replication/snapshot/shared.h"
#include "server/catalog/table.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/smgr.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* Columns of raft.kept_files (raft_kept_files_table). */
enum
{
	KEPT_TABLESPACE,
	KEPT_FILE,
	KEPT_COLUMNS
};

/* They conflict with each other, but not with themselves. */
#define DELETER_MODE	RowExclusiveLock
#define READER_MODE		ShareLock

static bool is_reader = false;
static bool has_kept = false;	/* the current transaction */

static void
wake_applier(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group == NULL)
		return;
	pg_atomic_write_u32(&group->snapshots->files_due, true);
	raft_group_wake(group, RAFT_WORKER_APPLIER);
}

static bool
has_readers(void)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_READING);

	if (LockAcquire(&tag, DELETER_MODE, false, true) == LOCKACQUIRE_NOT_AVAIL)
		return true;
	(void) LockRelease(&tag, DELETER_MODE, false);
	return false;
}

/* --- readers --- */

static void
release_at_exit(int code, Datum arg)
{
	raft_kept_files_release();
}

void
raft_kept_files_request(void)
{
	static bool is_registered = false;
	LOCKTAG		reading = raft_snapshot_lock_tag(RAFT_LOCK_READING);

	if (is_reader)
		return;
	if (!is_registered)
		before_shmem_exit(release_at_exit, (Datum) 0);
	is_registered = true;
	(void) LockAcquire(&reading, READER_MODE, true, false);
	is_reader = true;
	PG_TRY();
	{
		WaitForLockers(raft_snapshot_lock_tag(RAFT_LOCK_DELETING), READER_MODE, false);
	}
	PG_CATCH();
	{
		raft_kept_files_release();
		PG_RE_THROW();
	}
	PG_END_TRY();
}

void
raft_kept_files_release(void)
{
	LOCKTAG		reading = raft_snapshot_lock_tag(RAFT_LOCK_READING);

	if (!is_reader)
		return;
	is_reader = false;
	(void) LockRelease(&reading, READER_MODE, true);
	wake_applier();
}

/* --- transactions that delete files --- */

static void
keep(const RaftRelFile *files, int n)
{
	Relation	table = raft_table_open(&raft_kept_files_table, RowExclusiveLock);

	for (int i = 0; i < n; i++)
	{
		Oid			tablespace = raft_rel_file_tablespace(files[i]);
		Datum		values[KEPT_COLUMNS];
		bool		nulls[KEPT_COLUMNS] = {false};

		if (raft_rel_file_database(files[i]) != MyDatabaseId)
			continue;			/* of a shared catalog, whose new file every session finds */
		values[KEPT_TABLESPACE] =
			ObjectIdGetDatum(tablespace == MyDatabaseTableSpace ? InvalidOid : tablespace);
		values[KEPT_FILE] = ObjectIdGetDatum(raft_rel_file_number(files[i]));
		raft_table_insert(table, values, nulls);
		RelationPreserveStorage(files[i], true);
	}
	table_close(table, NoLock);
	has_kept = true;
}

static void
before_commit(void)
{
	RaftRelFile *files;
	int			n = smgrGetPendingDeletes(true, &files);
	LOCKTAG		deleting = raft_snapshot_lock_tag(RAFT_LOCK_DELETING);
	LOCKTAG		reading = raft_snapshot_lock_tag(RAFT_LOCK_READING);

	if (n == 0)
		return;
	(void) LockAcquire(&deleting, DELETER_MODE, false, false);
	if (!has_readers())
		return;
	if (OidIsValid(get_relname_relid(raft_kept_files_table.name,
									 get_namespace_oid(RAFT_SCHEMA, true))))
		keep(files, n);
	else						/* it drops the extension */
		(void) LockAcquire(&reading, DELETER_MODE, false, false);
}

/* The last reader may have ended before our rows became visible. */
void
raft_kept_files_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
		before_commit();
	else if (has_kept)
	{
		has_kept = false;
		wake_applier();
	}
}

/* --- the applier --- */

bool
raft_kept_files_are_due(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->snapshots->files_due) != 0;
}

/* pg_upgrade and CREATE DATABASE copy the rows without the files, whose numbers are then free. */
static void
delete_at_commit(Oid tablespace, Oid number)
{
	RelationData stand_in = {.rd_backend = RAFT_NO_BACKEND};
	RaftRelFile file = {OidIsValid(tablespace) ? tablespace : MyDatabaseTableSpace, MyDatabaseId,
	number};

	raft_rel_file(&stand_in) = file;
	if (!OidIsValid(raft_rel_file_relation(file)) &&
		smgrexists(smgropen(file, RAFT_NO_BACKEND), MAIN_FORKNUM))
		RelationDropStorage(&stand_in);
}

/* A reader that begins after we have looked sees these rows, and so none of their files. */
static void
delete_visible(Relation table, Snapshot snapshot)
{
	TableScanDesc scan;
	HeapTuple	row;

	if (has_readers())
		return;
	scan = raft_beginscan(table, snapshot);
	while ((row = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		Datum		values[KEPT_COLUMNS];
		bool		nulls[KEPT_COLUMNS];

		raft_table_deform(&raft_kept_files_table, table, row, values, nulls);
		delete_at_commit(DatumGetObjectId(values[KEPT_TABLESPACE]),
						 DatumGetObjectId(values[KEPT_FILE]));
		simple_heap_delete(table, &row->t_self);
	}
	table_endscan(scan);
}

void
raft_kept_files_delete(RaftGroup *group)
{
	Relation	table = raft_table_open(&raft_kept_files_table, RowExclusiveLock);
	Snapshot	snapshot;

	(void) pg_atomic_exchange_u32(&group->snapshots->files_due, false);
	snapshot = RegisterSnapshot(GetTransactionSnapshot());
	delete_visible(table, snapshot);
	UnregisterSnapshot(snapshot);
	table_close(table, NoLock);
}
