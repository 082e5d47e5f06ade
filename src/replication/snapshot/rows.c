/*-------------------------------------------------------------------------
 *
 * rows.c
 *	  The rows of a table or materialized view in a snapshot: as in a write set.
 *
 * raft.stored_rows() returns the columns, and then batches of whole rows (writeset/bytes.h).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/rows.h"

#include "replication/snapshot/remote.h"
#include "replication/writeset/decode.h"
#include "util/storage.h"
#include "utils/memutils.h"
#include "utils/rel.h"

typedef struct Rows
{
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

/* Raises the error for bytes that raft.stored_rows() would not return. */
static void
check(bool holds)
{
	if (!holds)
		ereport(ERROR,
				(errcode(ERRCODE_BAD_COPY_FILE_FORMAT),
				 errmsg("the source has sent invalid data for a table")));
}

/* Gives the next batch to the decoder.  Returns false after the last one. */
static bool
read_batch(Rows *rows)
{
	StringInfoData batch;

	if (!raft_remote_copy_row(&batch, 1))
		return false;
	check(batch.len > 0);
	rows->decoder.next = batch.data;
	rows->decoder.end = batch.data + batch.len;
	return true;
}

/* Decodes the next row.  This is a RaftRowSource. */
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
	Rows		rows = {.unchanged = palloc(RelationGetNumberOfAttributes(table) * sizeof(bool))};

	raft_remote_copy(psprintf("SELECT %s.stored_rows(%u)", RAFT_SCHEMA, item->source_oid));
	check(read_batch(&rows));
	(void) raft_decode_columns(&rows.decoder, table);
	raft_storage_load(table, read_row, &rows);
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(context);
}
