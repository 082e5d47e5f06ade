/*-------------------------------------------------------------------------
 *
 * table_checksum.c
 *	  Computes the checksum of a table, which is the same on all nodes that have the same rows.
 *
 * The checksum is the sum of the rows' hashes, so it does not depend on the order of the rows.  To
 * hash a row, we serialize its values with raft_value_describe().  That form depends neither on
 * settings nor on the server's major version.
 *
 * We read tables without SQL, because planning a query would evaluate the expressions of indexes,
 * and so execute functions of the table's owner.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "replication/snapshot/historic_read.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/values.h"
#include "utils/rel.h"
#include "verify/verify.h"

/* A column that is part of the checksum. */
typedef struct Column
{
	AttrNumber	number;			/* its attnum */
	const RaftCodec *codec;		/* how to serialize its values */
} Column;

/* Stores the replicated columns of a table in columns[], and returns their number. */
static int
find_columns(TupleDesc descriptor, Column *columns)
{
	int			n = 0;

	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute attribute = TupleDescAttr(descriptor, i);

		if (!raft_column_is_sent(attribute))
			continue;
		columns[n].number = attribute->attnum;
		columns[n++].codec = raft_codec_make(attribute->atttypid);
	}
	return n;
}

/* Returns the hash of the n given columns of the row in "slot".  "bytes" is a scratch buffer. */
static uint64
hash_row(TupleTableSlot *slot, Column *columns, int n, StringInfo bytes)
{
	resetStringInfo(bytes);
	for (int i = 0; i < n; i++)
	{
		bool		isnull;
		Datum		value = slot_getattr(slot, columns[i].number, &isnull);

		if (isnull)
			raft_mark_send(RAFT_MARK_NULL, bytes);
		else
			raft_value_describe(columns[i].codec, value, bytes);
	}
	return hash_bytes_extended((const unsigned char *) bytes->data, bytes->len, 0);
}

RaftChecksum
raft_checksum(Oid table)
{
	RaftChecksum sum = {0};
	RaftHistoricScan *scan = raft_historic_scan_begin(table, NULL);
	TupleDesc	descriptor = RelationGetDescr(raft_historic_scan_relation(scan));
	Column	   *columns = palloc(sizeof(Column) * Max(descriptor->natts, 1));
	int			n = find_columns(descriptor, columns);
	MemoryContext row_context = raft_context_create("raft_pg row");
	TupleTableSlot *slot;
	StringInfoData bytes;

	initStringInfo(&bytes);
	MemoryContextSwitchTo(row_context);
	while ((slot = raft_historic_scan_next(scan)) != NULL)
	{
		sum.rows++;
		sum.value += hash_row(slot, columns, n, &bytes);
		MemoryContextReset(row_context);
	}
	raft_context_leave(row_context);
	raft_historic_scan_end(scan);
	return sum;
}
