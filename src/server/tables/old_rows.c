/*-------------------------------------------------------------------------
 *
 * old_rows.c
 *	  Deletes the oldest rows of raft.failures and raft.requests, a few with each new row.
 *
 * While an old MVCC snapshot keeps deleted rows from being vacuumed, a search from the beginning of
 * the index would have to pass all of them each time.  So this process remembers the key up to
 * which it has deleted all rows.  That position must be transactional: a rollback brings the rows
 * back, and the applier rolls back whenever a command fails (replication/apply/batch.c).
 *
 * Sessions delete old rows while they commit, when a SERIALIZABLE transaction must not fail any
 * more. So we read with SnapshotSelf, for which PostgreSQL checks no conflicts.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/tableam.h"
#include "executor/tuptable.h"
#include "server/tables/old_rows.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

/* A linked list of the tables from which this process has deleted rows. */
static RaftOldRows *used = NULL;

void
raft_old_rows_xact_event(XactEvent event)
{
	for (RaftOldRows *rows = used; rows != NULL; rows = rows->next_used)
	{
		if (event == XACT_EVENT_COMMIT)
			rows->committed_below = rows->deleted_below;
		else if (event == XACT_EVENT_ABORT)
			rows->deleted_below = rows->committed_below;
	}
}

void
raft_old_rows_reset(RaftOldRows *rows)
{
	rows->committed_below = rows->deleted_below = PG_INT64_MIN;
}

/*
 * Deletes a row.  Returns false instead if another transaction has locked it, perhaps to delete it,
 * which can only happen in a table where users may delete.
 */
static bool
delete_row(const RaftTable *table, Relation relation, TupleTableSlot *slot, ItemPointer tid)
{
	TM_FailureData failure;

	if (table->deleter != RAFT_DELETE_NOBODY &&
		table_tuple_lock(relation, tid, SnapshotSelf, slot, GetCurrentCommandId(true),
						 LockTupleExclusive, LockWaitSkip, 0, &failure) != TM_Ok)
		return false;
	raft_table_delete(relation, tid);
	return true;
}

void
raft_old_rows_delete(RaftOldRows *rows, Relation relation, Oid index_oid, int64 last, int max)
{
	Relation	index = index_open(index_oid, RowExclusiveLock);
	TupleTableSlot *slot = table_slot_create(relation, NULL);
	bool		all = true;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	if (!rows->is_used)
	{
		raft_old_rows_reset(rows);
		rows->next_used = used;
		used = rows;
		rows->is_used = true;
	}
	ScanKeyInit(&key, (AttrNumber) (rows->key + 1), BTGreaterEqualStrategyNumber,
				F_INT8GE, Int64GetDatum(rows->deleted_below));
	scan = systable_beginscan_ordered(relation, index, SnapshotSelf, 1, &key);
	for (int i = 0;
		 i < max && (tuple = systable_getnext_ordered(scan, ForwardScanDirection)) != NULL; i++)
	{
		Datum		values[RAFT_TABLE_MAX_COLUMNS];
		bool		nulls[RAFT_TABLE_MAX_COLUMNS];

		raft_table_deform(rows->table, relation, tuple, values, nulls);
		if (DatumGetInt64(values[rows->age]) > last)
			break;
		all = delete_row(rows->table, relation, slot, &tuple->t_self) && all;
		if (all)
			rows->deleted_below = DatumGetInt64(values[rows->key]);
	}
	systable_endscan_ordered(scan);
	ExecDropSingleTupleTableSlot(slot);
	index_close(index, RowExclusiveLock);
}
