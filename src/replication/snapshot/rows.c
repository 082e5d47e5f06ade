/*-------------------------------------------------------------------------
 *
 * rows.c
 *	  The rows of a table or materialized view in a snapshot: as in a write set.
 *
 * raft.stored_rows() returns the columns, and then batches of whole rows (writeset/bytes.h).  They
 * arrive as the rows of a binary COPY, each with one field.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/rows.h"

#include "access/table.h"
#include "port/pg_bswap.h"
#include "replication/snapshot/remote.h"
#include "replication/writeset/decode.h"
#include "util/storage.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/rel.h"

/* The signature, flags, and the size of an extension that no version has. */
#define COPY_HEADER_BYTES	19

typedef struct Rows
{
	StringInfoData batch;
	RaftDecoder decoder;
	bool	   *unchanged;
} Rows;

/* --- the source --- */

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

/* --- this node --- */

static void
check(bool holds)
{
	if (!holds)
		ereport(ERROR,
				(errcode(ERRCODE_BAD_COPY_FILE_FORMAT),
				 errmsg("the source has sent invalid data for a table")));
}

static void
read_bytes(void *out, int size)
{
	check(raft_remote_read(out, size, size) == size);
}

/* Gives the next batch to the decoder.  Returns false after the last one. */
static bool
read_batch(Rows *rows)
{
	uint16		n_fields;
	uint32		size;

	read_bytes(&n_fields, sizeof(n_fields));
	if (n_fields == PG_UINT16_MAX)
	{
		check(raft_remote_read(&size, 1, 1) == 0);	/* ends the COPY */
		return false;
	}
	read_bytes(&size, sizeof(size));
	size = pg_ntoh32(size);
	check(pg_ntoh16(n_fields) == 1 && size > 0 && size < MaxAllocSize);
	enlargeStringInfo(&rows->batch, (int) size);
	read_bytes(rows->batch.data, (int) size);
	rows->decoder.next = rows->batch.data;
	rows->decoder.end = rows->batch.data + size;
	return true;
}

static bool
read_row(void *argument, Datum *values, bool *nulls)
{
	Rows	   *rows = argument;
	RaftRowOperation operation;

	if (rows->decoder.next == rows->decoder.end && !read_batch(rows))
		return false;
	check(raft_decode_row(&rows->decoder, &operation, values, nulls, rows->unchanged) &&
		  operation == RAFT_ROW_INSERTED);
	return true;
}

void
raft_rows_copy(Relation table, const RaftSnapshotItem *item)
{
	MemoryContext context =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg table", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old_context = MemoryContextSwitchTo(context);
	RaftDecodedTable decoded = {.schema = item->schema,.name = item->name};
	Rows		rows = {.unchanged = palloc(RelationGetNumberOfAttributes(table) * sizeof(bool))};
	char		header[COPY_HEADER_BYTES];

	initStringInfo(&rows.batch);
	raft_remote_copy(psprintf("COPY (SELECT %s.stored_rows(%s)) TO STDOUT (FORMAT binary)",
							  RAFT_SCHEMA, quote_literal_cstr(item->qualified)));
	read_bytes(header, sizeof(header));
	check(read_batch(&rows));
	(void) raft_decode_columns(&rows.decoder, &decoded, table);
	raft_storage_load(table, read_row, &rows);
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
}

bool
raft_rows_have_references(Oid oid)
{
	Relation	table = table_open(oid, ExclusiveLock);
	TupleDesc	descriptor = RelationGetDescr(table);
	bool		found = false;

	for (int i = 0; i < descriptor->natts && !found; i++)
		found = raft_column_travels(TupleDescAttr(descriptor, i)) &&
			raft_type_has_references(TupleDescAttr(descriptor, i)->atttypid);
	table_close(table, NoLock);
	return found;
}
