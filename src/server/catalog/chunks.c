/*-------------------------------------------------------------------------
 *
 * chunks.c
 *	  The table raft.chunks: chunks of write sets that are too large for one log entry.
 *
 * A session that deletes its chunks may have an older MVCC snapshot, so we look for the newest
 * versions.  No row is ever updated.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "catalog/indexing.h"
#include "miscadmin.h"
#include "server/catalog/chunks.h"
#include "server/catalog/table.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

/* Columns of raft.chunks (raft_chunks_table). */
enum
{
	CHUNK_NODE,
	CHUNK_SESSION,
	CHUNK_NUMBER,
	CHUNK_DATA,
	CHUNK_COLUMNS
};

/* The rows of one origin, in the order of their numbers. */
typedef struct ChunkScan
{
	Relation	relation;
	Relation	index;
	SysScanDesc scan;
} ChunkScan;

static void
begin_scan(ChunkScan *scan, const RaftOrigin *origin, uint32 from, LOCKMODE mode)
{
	ScanKeyData keys[3];

	ScanKeyInit(&keys[0], CHUNK_NODE + 1, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum((int32) origin->node));
	ScanKeyInit(&keys[1], CHUNK_SESSION + 1, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum((int32) origin->slot));
	ScanKeyInit(&keys[2], CHUNK_NUMBER + 1, BTGreaterEqualStrategyNumber, F_INT4GE,
				Int32GetDatum((int32) from));
	scan->relation = raft_table_open(&raft_chunks_table, mode);
	scan->index = index_open(raft_primary_key(scan->relation), mode);
	scan->scan =
		systable_beginscan_ordered(scan->relation, scan->index, SnapshotSelf, lengthof(keys), keys);
}

static HeapTuple
next_row(ChunkScan *scan)
{
	CHECK_FOR_INTERRUPTS();
	return systable_getnext_ordered(scan->scan, ForwardScanDirection);
}

static void
end_scan(ChunkScan *scan)
{
	systable_endscan_ordered(scan->scan);
	index_close(scan->index, NoLock);
	table_close(scan->relation, NoLock);
}

void
raft_chunk_store(const RaftOrigin *origin, uint32 number, const uint8 *data, Size size)
{
	Relation	relation = raft_table_open(&raft_chunks_table, RowExclusiveLock);
	Datum		values[CHUNK_COLUMNS];
	bool		nulls[CHUNK_COLUMNS] = {false};
	bytea	   *bytes = palloc(VARHDRSZ + size);

	SET_VARSIZE(bytes, VARHDRSZ + size);
	memcpy(VARDATA(bytes), data, size);
	values[CHUNK_NODE] = Int32GetDatum((int32) origin->node);
	values[CHUNK_SESSION] = Int32GetDatum((int32) origin->slot);
	values[CHUNK_NUMBER] = Int32GetDatum((int32) number);
	values[CHUNK_DATA] = PointerGetDatum(bytes);
	raft_table_insert(relation, values, nulls);
	pfree(bytes);
	table_close(relation, NoLock);
}

bytea *
raft_chunk_read(const RaftOrigin *origin, uint32 number)
{
	ChunkScan		scan;
	HeapTuple	tuple;
	bytea	   *bytes = NULL;

	begin_scan(&scan, origin, number, AccessShareLock);
	if ((tuple = next_row(&scan)) != NULL)
	{
		Datum		values[CHUNK_COLUMNS];
		bool		nulls[CHUNK_COLUMNS];

		raft_table_deform(&raft_chunks_table, scan.relation, tuple, values, nulls);
		if ((uint32) DatumGetInt32(values[CHUNK_NUMBER]) == number)
			bytes = DatumGetByteaPCopy(values[CHUNK_DATA]);
	}
	end_scan(&scan);
	return bytes;
}

void
raft_chunks_delete(const RaftOrigin *origin)
{
	ChunkScan		scan;
	HeapTuple	tuple;

	begin_scan(&scan, origin, 0, RowExclusiveLock);
	while ((tuple = next_row(&scan)) != NULL)
		CatalogTupleDelete(scan.relation, &tuple->t_self);
	end_scan(&scan);
}

void
raft_chunks_delete_all(void)
{
	Relation	relation = raft_table_open(&raft_chunks_table, RowExclusiveLock);
	TableScanDesc scan = raft_beginscan(relation, SnapshotSelf);
	HeapTuple	tuple;

	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		CHECK_FOR_INTERRUPTS();
		CatalogTupleDelete(relation, &tuple->t_self);
	}
	table_endscan(scan);
	table_close(relation, NoLock);
}

bool
raft_chunks_exist(void)
{
	Relation	relation = raft_table_open(&raft_chunks_table, AccessShareLock);
	TableScanDesc scan = raft_beginscan(relation, SnapshotSelf);
	bool		exist = heap_getnext(scan, ForwardScanDirection) != NULL;

	table_endscan(scan);
	table_close(relation, AccessShareLock);
	return exist;
}
