/*-------------------------------------------------------------------------
 *
 * table_rows.c
 *	  Copies the rows of tables and materialized views, and the large objects, from the source of
 *	  a Raft snapshot.
 *
 * The source returns a table's rows from raft.stored_rows(), as a series of bytea values that we
 * call batches.  The first batch begins with a description of the columns.  No row spans two
 * batches.  The encoding is that of inserted rows in a write set (writeset/bytes.h).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/table_rows.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_largeobject_metadata.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/order/apply_state.h"
#include "replication/snapshot/source_connection.h"
#include "replication/writeset/decode.h"
#include "server/tables/large_object_rows.h"
#include "util/table_storage.h"
#include "utils/rel.h"

/*
 * The state for decoding the rows of one table as they arrive from the source of a Raft snapshot.
 */
typedef struct Rows
{
	RaftDecoder decoder;		/* decodes the bytea of rows that was received last */
	bool	   *unchanged;		/* required by raft_decode_row(), but not used here */
} Rows;

/* --- on the source --- */

void
raft_rows_put(StringInfo batch, const RaftCodec **codecs, TupleTableSlot *row)
{
	slot_getallattrs(row);
	appendStringInfoCharMacro(batch, RAFT_ROW_INSERTED);
	for (int i = 0; i < row->tts_tupleDescriptor->natts; i++)
	{
		if (codecs[i] == NULL)
			continue;
		if (row->tts_isnull[i])
			raft_mark_send(RAFT_MARK_NULL, batch);
		else
			raft_value_send(codecs[i], row->tts_values[i], batch);
	}
}

/* --- on the node that installs the snapshot --- */

/* Raises an error about malformed data from raft.stored_rows(), unless "holds" is true. */
static void
check_format(bool holds)
{
	if (!holds)
		ereport(ERROR,
				(errcode(ERRCODE_BAD_COPY_FILE_FORMAT),
				 errmsg("the source has sent invalid data for a table")));
}

/*
 * Receives the next bytea of encoded rows that raft.stored_rows() returns on the source, and points
 * the decoder at it.  Returns false if there are no more.
 */
static bool
read_batch(Rows *rows)
{
	StringInfoData batch;

	if (!raft_remote_copy_row(&batch, 1))
		return false;
	check_format(batch.len > 0);
	rows->decoder.next = batch.data;
	rows->decoder.end = batch.data + batch.len;
	return true;
}

/*
 * Decodes the table's next row into "values" and "nulls"; returns false after the last row.  This
 * is the callback for raft_storage_load(), and "argument" is a Rows.
 */
static bool
read_row(void *argument, Datum *values, bool *nulls)
{
	Rows	   *rows = argument;
	RaftRowOperation operation;

	if (rows->decoder.next == rows->decoder.end && !read_batch(rows))
		return false;
	check_format(raft_decode_row(&rows->decoder, &operation, values, nulls, rows->unchanged) &&
				 operation == RAFT_ROW_INSERTED);
	return true;
}

/* Asks the source for the rows of its table "oid", and prepares to decode them for our table. */
static void
begin_rows(Rows *rows, Relation table, Oid oid)
{
	*rows = (Rows) {.unchanged = palloc(RelationGetNumberOfAttributes(table) * sizeof(bool))};
	raft_remote_copy(psprintf("SELECT %s.stored_rows(%u)", RAFT_SCHEMA, oid));
	check_format(read_batch(rows));
	(void) raft_decode_columns(&rows->decoder, table);
}

void
raft_rows_copy(Relation table, const RaftSnapshotItem *item)
{
	MemoryContext context = raft_context_enter("raft_pg table");
	Rows		rows;

	begin_rows(&rows, table, item->oid);
	raft_applying_note_frozen();
	raft_storage_load(table, read_row, &rows);
	raft_context_leave(context);
}

/* --- large objects --- */

/*
 * We read the source's large objects directly from the catalogs.  That is allowed to
 * pg_read_all_data, whereas lo_get() is not, and it preserves the holes in sparse objects.  On this
 * node we delete and insert catalog rows rather than truncate, so readers are not blocked, and see
 * the old objects until we commit.
 * Comments and security labels on large objects arrive with the other catalog rows.
 */
#define OBJECTS \
	"SELECT oid, " RAFT_SCHEMA ".large_object_roles(oid) FROM pg_catalog.pg_largeobject_metadata"
#define PAGE_SIZE_QUERY	"SELECT large_object_chunk_size FROM pg_catalog.pg_control_init()"

/* Creates the source's large objects here.  Resets the current memory context after each. */
static void
copy_objects(void)
{
	StringInfoData fields[2];

	raft_remote_copy(OBJECTS);
	while (raft_remote_copy_row(fields, lengthof(fields)))
	{
		raft_large_object_create(pq_getmsgint(&fields[0], sizeof(Oid)), &fields[1]);
		MemoryContextReset(CurrentMemoryContext);
		CHECK_FOR_INTERRUPTS();
	}
	CommandCounterIncrement();
}

/*
 * Copies their contents.  Unlike a query, raft.stored_rows() keeps the connection alive while it
 * reads dead rows.
 */
static void
copy_pages(void)
{
	Relation	catalog = table_open(LargeObjectRelationId, RowExclusiveLock);
	MemoryContext context;
	Datum		values[Natts_pg_largeobject];
	bool		nulls[Natts_pg_largeobject];
	Rows		rows;

	begin_rows(&rows, catalog, LargeObjectRelationId);
	context = raft_context_enter("raft_pg row");
	while (read_row(&rows, values, nulls))
	{
		bytea	   *data;

		check_format(memchr(nulls, true, sizeof(nulls)) == NULL);
		data = DatumGetByteaPP(values[Anum_pg_largeobject_data - 1]);
		raft_large_object_insert_page(DatumGetObjectId(values[Anum_pg_largeobject_loid - 1]),
									  DatumGetInt32(values[Anum_pg_largeobject_pageno - 1]),
									  VARDATA_ANY(data), VARSIZE_ANY_EXHDR(data));
		MemoryContextReset(CurrentMemoryContext);
		CHECK_FOR_INTERRUPTS();
	}
	raft_context_leave(context);
	table_close(catalog, NoLock);
	CommandCounterIncrement();
}

/*
 * Deletes all rows of this node in "table", which is pg_largeobject or pg_largeobject_metadata.
 * row_context is reset after each row.
 */
static void
remove_rows(Oid table, MemoryContext row_context)
{
	Relation	catalog = table_open(table, RowExclusiveLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		MemoryContext context = MemoryContextSwitchTo(row_context);

		if (table == LargeObjectMetadataRelationId)
			raft_large_object_remove(((Form_pg_largeobject_metadata) GETSTRUCT(tuple))->oid, false);
		else
			CatalogTupleDelete(catalog, &tuple->t_self);
		MemoryContextSwitchTo(context);
		MemoryContextReset(row_context);
		CHECK_FOR_INTERRUPTS();
	}
	systable_endscan(scan);
	table_close(catalog, NoLock);
	CommandCounterIncrement();
}

void
raft_rows_copy_large_objects(void)
{
	PGresult   *size = raft_remote_query(PAGE_SIZE_QUERY);
	MemoryContext context = raft_context_create("raft_pg large objects");

	raft_large_objects_check_page_size((uint32) raft_remote_number(size, 0, 0));
	PQclear(size);
	remove_rows(LargeObjectMetadataRelationId, context);
	remove_rows(LargeObjectRelationId, context);
	MemoryContextSwitchTo(context);
	copy_objects();
	copy_pages();
	raft_context_leave(context);
}
