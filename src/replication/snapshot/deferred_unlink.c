/*-------------------------------------------------------------------------
 *
 * deferred_unlink.c
 *	  Defers the unlinking of relation files while a session, such as one that sends a Raft
 *	  snapshot, still reads the database as of an earlier moment.
 *
 * Such a session, a "reader", may still need the file of a table that has been dropped, truncated
 * or rewritten (see historic_read.c).  While there are readers, a transaction does not unlink such
 * files at its commit, but lists them in the table raft.deferred_unlinks.  When the last reader has
 * finished, the applier removes each row and its file in one transaction.  Thus no crash can leave
 * a file behind, and a physical standby unlinks the file, too.
 *
 * Two heavyweight locks coordinate this.  Each side first takes its own lock, then checks the
 * other:
 *
 *	lock		a transaction that drops files			a reader
 *	DELETING	1. holds it while it commits			2. waits for those who hold it
 *	READING		2. tests whether somebody holds it		1. holds it
 *
 * So at least one side sees the other, and DDL does not have to wait, except for DROP EXTENSION
 * raft_pg, which removes raft.deferred_unlinks.
 *
 * The same table lists the files of a Raft snapshot that this node did not finish installing; see
 * note_new_file().
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/deferred_unlink.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/storage.h"
#include "miscadmin.h"
#include "replication/snapshot/locks.h"
#include "replication/snapshot/shared.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "server/tables/write_permission.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/smgr.h"
#include "util/pg_private.h"
#include "util/table_storage.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* Columns of raft.deferred_unlinks (raft_deferred_unlinks_table). */
enum
{
	KEPT_TABLESPACE,
	KEPT_FILE,
	KEPT_COLUMNS
};

/*
 * The modes in which a commit that unlinks files, and a session that still reads old files, take
 * the locks RAFT_LOCK_DELETING and RAFT_LOCK_READING.  The two modes conflict with each other, but
 * neither conflicts with itself.
 */
#define DELETER_MODE	RowExclusiveLock
#define READER_MODE		ShareLock

static bool is_reader = false;	/* true while we hold RAFT_LOCK_READING to keep old files */
static bool has_deferred = false;	/* has this transaction added rows to raft.deferred_unlinks? */

void
raft_deferred_unlink_wake(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group == NULL)
		return;
	pg_atomic_write_u32(&group->snapshots->files_due, true);
	raft_group_wake(group, RAFT_WORKER_APPLIER);
}

bool
raft_deferred_unlink_has_readers(void)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_READING);

	if (LockAcquire(&tag, DELETER_MODE, false, true) == LOCKACQUIRE_NOT_AVAIL)
		return true;
	(void) LockRelease(&tag, DELETER_MODE, false);
	return false;
}

/* --- sessions that read old relation files --- */

/*
 * before_shmem_exit() callback that ends this session's request to keep old relation files, so that
 * the applier is woken to unlink them even if the client just disconnects.
 */
static void
release_at_exit(int code, Datum arg)
{
	raft_deferred_unlink_release();
}

void
raft_deferred_unlink_request(void)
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
		raft_deferred_unlink_release();
		PG_RE_THROW();
	}
	PG_END_TRY();
}

void
raft_deferred_unlink_release(void)
{
	LOCKTAG		reading = raft_snapshot_lock_tag(RAFT_LOCK_READING);

	if (!is_reader)
		return;
	is_reader = false;
	(void) LockRelease(&reading, READER_MODE, true);
	raft_deferred_unlink_wake();
}

/* --- transactions that delete files --- */

/*
 * Inserts a row for a file into raft.deferred_unlinks ("table"), which has no index, and returns the
 * row's TID.  "options" are those of heap_insert().
 */
static ItemPointerData
list_file(Relation table, RaftRelFile file, int options)
{
	Oid			tablespace = raft_rel_file_tablespace(file);
	Datum		values[KEPT_COLUMNS];
	bool		nulls[KEPT_COLUMNS] = {false};
	HeapTuple	row;

	values[KEPT_TABLESPACE] =
		ObjectIdGetDatum(tablespace == MyDatabaseTableSpace ? InvalidOid : tablespace);
	values[KEPT_FILE] = ObjectIdGetDatum(raft_rel_file_number(file));
	row = heap_form_tuple(RelationGetDescr(table), values, nulls);
	heap_insert(table, row, GetCurrentCommandId(true), options, NULL);
	raft_permit_row_write(RelationGetRelid(table));
	has_deferred = true;
	return row->t_self;
}

/*
 * Records the n files in raft.deferred_unlinks, and takes them off PostgreSQL's list of pending
 * deletes with RelationPreserveStorage(), so that our commit does not unlink them.  Skips files
 * that do not belong to this database, such as those of shared catalogs.
 */
static void
defer_unlinks(const RaftRelFile *files, int n)
{
	Relation	table = raft_table_open(&raft_deferred_unlinks_table, RowExclusiveLock);

	for (int i = 0; i < n; i++)
	{
		/*
		 * Do not keep the old file of a shared catalog: even a session that sends a Raft snapshot,
		 * and therefore reads old versions of this database's tables, uses the new file.
		 */
		if (raft_rel_file_database(files[i]) != MyDatabaseId)
			continue;
		(void) list_file(table, files[i], 0);
		RelationPreserveStorage(files[i], true);
	}
	table_close(table, NoLock);
}

/*
 * If the committing transaction is about to unlink files (smgrGetPendingDeletes()) while other
 * sessions may still read them (raft_deferred_unlink_request()), keeps the files, except those of
 * shared catalogs, and lists them in raft.deferred_unlinks.  If that table does not exist, waits
 * until those sessions have finished instead.
 *
 * A transaction that is being prepared always keeps its files, or each new reader would have to
 * wait for its decision.
 */
static void
before_commit(bool prepares)
{
	RaftRelFile *files;
	int			n = smgrGetPendingDeletes(true, &files);
	LOCKTAG		deleting = raft_snapshot_lock_tag(RAFT_LOCK_DELETING);
	LOCKTAG		reading = raft_snapshot_lock_tag(RAFT_LOCK_READING);

	if (n == 0)
		return;
	if (prepares && raft_replicates_database())
	{
		defer_unlinks(files, n);
		return;
	}
	(void) LockAcquire(&deleting, DELETER_MODE, false, false);
	if (!raft_deferred_unlink_has_readers())
		return;
	if (OidIsValid(get_relname_relid(raft_deferred_unlinks_table.name,
									 get_namespace_oid(RAFT_SCHEMA, true))))
		defer_unlinks(files, n);
	else						/* the transaction is dropping the extension */
		(void) LockAcquire(&reading, DELETER_MODE, false, false);
}

/*
 * Transaction callback.  Before a commit or PREPARE, defers the unlinking of the transaction's
 * dropped files if another session may still read them.  After a transaction that has deferred any,
 * wakes the applier, which unlinks such files: the last reading session may have finished before
 * our rows in raft.deferred_unlinks became visible.
 */
void
raft_deferred_unlink_xact_event(XactEvent event)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
		before_commit(event == XACT_EVENT_PRE_PREPARE);
	else if (has_deferred)
	{
		has_deferred = false;
		raft_deferred_unlink_wake();
	}
}

/* --- the applier --- */

bool
raft_deferred_unlink_is_due(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->snapshots->files_due) != 0;
}

/*
 * Schedules a file that is listed in raft.deferred_unlinks to be unlinked when this transaction
 * commits.
 *
 * Does nothing if the file is missing or belongs to a relation.  That can happen because pg_upgrade
 * and CREATE DATABASE copy the rows without the files, whose numbers are then free to be reused.
 * A Raft snapshot that was rolled back has also unlinked its files itself.
 */
static void
delete_at_commit(Oid tablespace, Oid number)
{
	RaftRelFile file = {OidIsValid(tablespace) ? tablespace : MyDatabaseTableSpace, MyDatabaseId,
	number};

	if (!OidIsValid(raft_rel_file_relation(file)) &&
		smgrexists(smgropen(file, RAFT_NO_BACKEND), MAIN_FORKNUM))
		raft_drop_file_at_commit(file);
}

/*
 * Deletes the rows of raft.deferred_unlinks ("table") that the MVCC snapshot sees, and schedules
 * their files to be unlinked at commit.  Does nothing while another session needs old files
 * (raft_deferred_unlink_request()).  A session that makes that request after this check is safe: it
 * sees the transactions that added these rows as committed, so its catalogs no longer point to the
 * files.
 */
static void
delete_visible(Relation table, Snapshot snapshot)
{
	TableScanDesc scan;
	HeapTuple	row;

	if (raft_deferred_unlink_has_readers())
		return;
	scan = raft_beginscan(table, snapshot);
	while ((row = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		Datum		values[KEPT_COLUMNS];
		bool		nulls[KEPT_COLUMNS];

		raft_table_deform(&raft_deferred_unlinks_table, table, row, values, nulls);
		delete_at_commit(DatumGetObjectId(values[KEPT_TABLESPACE]),
						 DatumGetObjectId(values[KEPT_FILE]));
		raft_table_delete(table, &row->t_self);
	}
	table_endscan(scan);
}

void
raft_deferred_unlink_perform(RaftGroup *group)
{
	Relation	table = raft_table_open(&raft_deferred_unlinks_table, RowExclusiveLock);
	Snapshot	snapshot;

	(void) pg_atomic_exchange_u32(&group->snapshots->files_due, false);
	snapshot = RegisterSnapshot(GetTransactionSnapshot());
	delete_visible(table, snapshot);
	UnregisterSnapshot(snapshot);
	table_close(table, NoLock);
}

/* --- the snapshot worker --- */

/*
 * Lists a file that this transaction has created in raft.deferred_unlinks, in such a way that the
 * row exists afterwards if, and only if, the transaction has not committed.  PostgreSQL remembers
 * new files only in memory, and so would leave them behind after a crash.
 *
 * We insert the row as frozen, which no abort undoes, and delete it again.  So the very commit record that
 * makes the file live also removes its row, in crash recovery and on a standby too.  Nobody can unlink the
 * file before that: delete_visible() would wait for us in simple_heap_delete(), and fail if we commit.
 * After a crash the file's number stays taken until the file is unlinked.
 *
 * The row must be durable before the file grows.  For the files of catalog rows, the flush for the
 * first table that is copied, which is one of raft_pg's own, sees to that.
 */
static void
note_new_file(RaftRelFile file, bool is_filled_next)
{
	Relation	table = raft_table_open(&raft_deferred_unlinks_table, RowExclusiveLock);
	ItemPointerData row = list_file(table, file, HEAP_INSERT_FROZEN);

	raft_table_delete(table, &row);
	table_close(table, NoLock);
	if (is_filled_next)
		XLogFlush(XactLastRecEnd);
}

void
raft_deferred_unlink_track_new_files(RaftGroup *group)
{
	StartTransactionCommand();
	raft_deferred_unlink_perform(group);
	CommitTransactionCommand();
	raft_new_file_hook = note_new_file;
}
