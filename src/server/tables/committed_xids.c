/*-------------------------------------------------------------------------
 *
 * committed_xids.c
 *	  The table raft.committed_xids: which of the leaders' transaction ids have committed.
 *
 * A row is a bitmap for consecutive ids.  The rows form a ring, so the table needs no deletions,
 * and all its updates can be HOT.  The newest bitmap waits in a column of raft.applied, which the
 * applier updates anyway, so that most of its transactions need not open this table.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/committed_xids.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "libpq/pqformat.h"
#include "port/pg_bitutils.h"
#include "server/tables/table.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

/* Columns of raft.committed_xids (raft_committed_xids_table). */
enum
{
	COLUMN_SLOT,
	COLUMN_FIRST,
	COLUMN_BITS,
	N_COLUMNS
};

/* The ring holds 2^25 ids, in about 7 MB. */
#define IDS_PER_ROW		1024
#define N_SLOTS			32768

/* A row of the table. */
typedef struct Row
{
	ItemPointerData tid;		/* invalid if the slot has no row yet */
	uint64		first;			/* the id for which the first bit stands */
	char		bits[IDS_PER_ROW / BITS_PER_BYTE];
} Row;

#define FIRST_OF(id)	((id) - (id) % IDS_PER_ROW)
#define SLOT_OF(id)		Int32GetDatum((id) / IDS_PER_ROW % N_SLOTS)
#define BYTE_OF(id)		((id) % IDS_PER_ROW / BITS_PER_BYTE)
#define BIT_OF(id)		(1 << (id) % BITS_PER_BYTE)

/* Returns the row for this id, with no bits set if it is new.  It may be one for later ids. */
static Row
read_row(Relation table, uint64 id, Snapshot snapshot)
{
	Row			row = {.first = FIRST_OF(id)};
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];
	ScanKeyData key;
	HeapTuple	tuple;

	ScanKeyInit(&key, COLUMN_SLOT + 1, BTEqualStrategyNumber, F_INT4EQ, SLOT_OF(id));
	if ((tuple = raft_table_last_row(table, &key, 1, snapshot)) == NULL)
		return row;
	raft_table_deform(&raft_committed_xids_table, table, tuple, values, nulls);
	row.tid = tuple->t_self;
	if (DatumGetUInt64(values[COLUMN_FIRST]) >= row.first)
	{
		const bytea *bits = DatumGetByteaPP(values[COLUMN_BITS]);

		row.first = DatumGetUInt64(values[COLUMN_FIRST]);
		memcpy(row.bits, VARDATA_ANY(bits), Min(VARSIZE_ANY_EXHDR(bits), sizeof(row.bits)));
	}
	heap_freetuple(tuple);
	return row;
}

/* Adds the bits of a bitmap, if it has any, to the table, unless later ids have taken its slot. */
static void
store_bits(const Row *added)
{
	Relation	table;
	Snapshot	snapshot;
	Row			row;
	Datum		values[N_COLUMNS] = {SLOT_OF(added->first), UInt64GetDatum(added->first)};
	bool		nulls[N_COLUMNS] = {false};

	if (pg_popcount(added->bits, sizeof(added->bits)) == 0)
		return;
	table = raft_table_open(&raft_committed_xids_table, RowExclusiveLock);
	snapshot = RegisterSnapshot(GetTransactionSnapshot());
	row = read_row(table, added->first, snapshot);
	for (Size i = 0; i < sizeof(row.bits); i++)
		row.bits[i] |= added->bits[i];
	values[COLUMN_BITS] = PointerGetDatum(cstring_to_text_with_len(row.bits, sizeof(row.bits)));
	if (!ItemPointerIsValid(&row.tid))
		raft_table_insert(table, values, nulls);
	else if (row.first == added->first)
		(void) raft_table_update(table, row.tid, values, nulls);
	UnregisterSnapshot(snapshot);
	CommandCounterIncrement();	/* later ids may have the same slot */
	table_close(table, NoLock);
}

/* Decodes a value of raft.applied.recent_xids, which may be NULL: the first id, and the bits. */
static Row
read_recent(const bytea *recent)
{
	Row			row = {0};

	if (recent != NULL)
	{
		StringInfoData in = {.data = (char *) VARDATA_ANY(recent),.len = VARSIZE_ANY_EXHDR(recent)};

		row.first = pq_getmsgint64(&in);
		pq_copymsgbytes(&in, row.bits, sizeof(row.bits));
	}
	return row;
}

#define ST_SORT sort_ids
#define ST_ELEMENT_TYPE uint64
#define ST_COMPARE(a, b) ((*(a) > *(b)) - (*(a) < *(b)))
#define ST_SCOPE static
#define ST_DEFINE
#include "lib/sort_template.h"

int
raft_sort_xids(const StringInfoData *ids)
{
	int			n = ids->len / sizeof(uint64);

	sort_ids((uint64 *) ids->data, n);
	return n;
}

bytea *
raft_committed_xids_add(const bytea *recent, const StringInfoData *array)
{
	const uint64 *ids = (const uint64 *) array->data;
	int			n = raft_sort_xids(array);
	Row			newest = read_recent(recent);
	StringInfoData result;

	for (int i = 0; i < n;)
	{
		Row			row = {.first = FIRST_OF(ids[i])};

		if (row.first == newest.first)
			row = newest;
		for (; i < n && FIRST_OF(ids[i]) == row.first; i++)
			row.bits[BYTE_OF(ids[i])] |= BIT_OF(ids[i]);
		if (row.first != newest.first)
			store_bits(row.first < newest.first ? &row : &newest);
		if (row.first >= newest.first)
			newest = row;
	}
	pq_begintypsend(&result);
	pq_sendint64(&result, newest.first);
	pq_sendbytes(&result, newest.bits, sizeof(newest.bits));
	return pq_endtypsend(&result);
}

RaftXidRecord
raft_committed_xids_find(uint64 id, const RaftApplied *applied, Snapshot snapshot)
{
	Row			row = read_recent(applied->recent_xids);

	if (FIRST_OF(id) < row.first)
	{
		Relation	table = raft_table_open(&raft_committed_xids_table, AccessShareLock);

		row = read_row(table, id, snapshot);
		table_close(table, AccessShareLock);
	}
	if (row.first > FIRST_OF(id))
		return RAFT_XID_FORGOTTEN;
	return row.first == FIRST_OF(id) && (row.bits[BYTE_OF(id)] & BIT_OF(id)) != 0 ?
		RAFT_XID_COMMITTED : RAFT_XID_NOT_RECORDED;
}
