/*-------------------------------------------------------------------------
 *
 * in_doubt.c
 *	  Reads and writes raft.in_doubt, in which every node has the group's prepared transactions.
 *
 * A transaction's changes are divided into parts, one for each row, and we never split a segment.  Each
 * part but the last has at least RAFT_SEGMENT_BYTES, so the size of a part tells whether another one
 * follows.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "access/detoast.h"
#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "replication/builtins/xid_segment.h"
#include "server/tables/table.h"
#include "storage/procarray.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/* Columns of raft.in_doubt (raft_in_doubt_table). */
enum
{
	COLUMN_GID,
	COLUMN_PART,
	COLUMN_PREPARED,
	COLUMN_OWNER,
	COLUMN_FLAGS,
	COLUMN_PADDING,
	COLUMN_LOCKS,
	COLUMN_CHANGES,
	COLUMN_XID,
	N_COLUMNS
};

void
raft_in_doubt_insert(const RaftInDoubt *row)
{
	Relation	table = raft_table_open(&raft_in_doubt_table, RowExclusiveLock);
	Datum		values[N_COLUMNS] = {
		CStringGetTextDatum(row->gid), Int32GetDatum(row->part), TimestampTzGetDatum(row->prepared),
		CStringGetTextDatum(row->owner), Int32GetDatum(row->flags), Int32GetDatum(row->padding),
		row->locks, row->changes, row->xid
	};
	bool		nulls[N_COLUMNS] = {[COLUMN_XID] = row->xid == (Datum) 0};

	raft_table_insert(table, values, nulls);
	table_close(table, NoLock);
	CommandCounterIncrement();
}

/*
 * Returns the contents of a tuple of raft.in_doubt.  The result points into the tuple.
 *
 * Nobody locks these rows, so xmax is never a MultiXactId.  The client's transaction had its xid before the
 * applier stored the row, whereas a later local prepared transaction gets one afterwards.  So we can tell
 * the two apart by comparing xmax with xmin.
 */
static RaftInDoubt *
read_row(Relation table, HeapTuple tuple)
{
	RaftInDoubt *row = palloc0(sizeof(RaftInDoubt));
	TransactionId xmax = HeapTupleHeaderGetRawXmax(tuple->t_data);
	Datum		values[N_COLUMNS];
	bool		nulls[N_COLUMNS];

	raft_table_deform(&raft_in_doubt_table, table, tuple, values, nulls);
	row->gid = TextDatumGetCString(values[COLUMN_GID]);
	row->part = DatumGetInt32(values[COLUMN_PART]);
	row->prepared = DatumGetTimestampTz(values[COLUMN_PREPARED]);
	row->owner = TextDatumGetCString(values[COLUMN_OWNER]);
	row->flags = DatumGetInt32(values[COLUMN_FLAGS]);
	row->padding = DatumGetInt32(values[COLUMN_PADDING]);
	row->locks = values[COLUMN_LOCKS];
	row->changes = values[COLUMN_CHANGES];
	row->xid = values[COLUMN_XID];
	if ((tuple->t_data->t_infomask & HEAP_XMAX_INVALID) == 0 && TransactionIdIsInProgress(xmax))
	{
		row->local_prepared = xmax;
		row->is_original = TransactionIdPrecedes(xmax, HeapTupleHeaderGetRawXmin(tuple->t_data));
	}
	return row;
}

/* Returns the row with this key, or NULL, and deletes it if asked to. */
static RaftInDoubt *
look_up(const char *gid, int part, bool deletes)
{
	Relation	table = raft_table_open(&raft_in_doubt_table,
										deletes ? RowExclusiveLock : AccessShareLock);
	ScanKeyData keys[2];
	HeapTuple	tuple;
	RaftInDoubt *row;

	ScanKeyInit(&keys[0], COLUMN_GID + 1, BTEqualStrategyNumber, F_TEXTEQ,
				CStringGetTextDatum(gid));
	ScanKeyInit(&keys[1], COLUMN_PART + 1, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(part));
	tuple = raft_table_lookup(table, keys, lengthof(keys));
	row = tuple == NULL ? NULL : read_row(table, tuple);
	if (tuple != NULL && deletes)
		raft_table_delete(table, &tuple->t_self);
	table_close(table, deletes ? NoLock : AccessShareLock);
	return row;
}

RaftInDoubt *
raft_in_doubt_find(const char *gid)
{
	return look_up(gid, 0, false);
}

RaftInDoubt *
raft_in_doubt_take(const char *gid, int part)
{
	return look_up(gid, part, true);
}

bool
raft_in_doubt_continues(const RaftInDoubt *row)
{
	return toast_raw_datum_size(row->changes) >= RAFT_SEGMENT_BYTES;
}

bool
raft_in_doubt_delete(const char *gid)
{
	RaftInDoubt *row = raft_in_doubt_take(gid, 0);

	while (row != NULL && raft_in_doubt_continues(row))
		row = raft_in_doubt_take(gid, row->part + 1);
	return row != NULL;
}

/*
 * Returns part 0 of each transaction in raft.in_doubt.  We scan with SnapshotSelf, which takes no predicate
 * locks.  Those could make a SERIALIZABLE transaction fail when it deletes its rows.
 */
List *
raft_in_doubt_list(void)
{
	Relation	table = raft_table_open(&raft_in_doubt_table, AccessShareLock);
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;
	List	   *rows = NIL;

	ScanKeyInit(&key, COLUMN_PART + 1, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(0));
	scan = systable_beginscan(table, InvalidOid, false, SnapshotSelf, 1, &key);
	while ((tuple = systable_getnext(scan)) != NULL)
		rows = lappend(rows, read_row(table, heap_copytuple(tuple)));
	systable_endscan(scan);
	table_close(table, AccessShareLock);
	return rows;
}

/* Returns a value of the column "xid" as a segment. */
static RaftSegment
xid_segment(Datum value)
{
	const bytea *data = DatumGetByteaPP(value);

	return (RaftSegment) {RAFT_SEGMENT_XID, VARSIZE_ANY_EXHDR(data), VARDATA_ANY(data)};
}

void
raft_in_doubt_encode_xid(StringInfo out, const RaftInDoubt *row)
{
	RaftSegment segment = row->xid == (Datum) 0 ? (RaftSegment) {0} : xid_segment(row->xid);

	raft_segment_append(out, RAFT_SEGMENT_XID, segment.data, segment.size);
}

/* We check the visibility ourselves, to take no predicate locks: see raft_in_doubt_list(). */
void
raft_in_doubt_add_ids(Snapshot snapshot, StringInfo ids)
{
	Relation	table = raft_table_open(&raft_in_doubt_table, AccessShareLock);
	SysScanDesc scan = systable_beginscan(table, InvalidOid, false, SnapshotAny, 0, NULL);
	RaftSeenXids seen = {.committed = *ids};
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL)
	{
		bool		isnull;
		Datum		value = heap_getattr(tuple, COLUMN_XID + 1, RelationGetDescr(table), &isnull);

		if (!isnull && table_tuple_satisfies_snapshot(table, scan->slot, snapshot))
		{
			RaftSegment segment = xid_segment(value);

			raft_xid_segment_apply(&seen, &segment);
		}
	}
	*ids = seen.committed;
	systable_endscan(scan);
	table_close(table, AccessShareLock);
}
