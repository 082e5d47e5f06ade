/*-------------------------------------------------------------------------
 *
 * checksum.c
 *	  The checksum of a table, which is the same on all nodes that have the same rows.
 *
 * It is the sum of the rows' hashes, so it does not depend on the order of the rows.  A row is
 * hashed as text, with its columns in the order of their names; that depends neither on OIDs
 * nor on the server's major version.  For the few types whose text does, values are hashed as
 * writeset/values.h describes them.
 *
 * This reads tables without SQL.  Planning a query would evaluate the expressions of indexes,
 * and so execute functions of the table's owner with the privileges of the caller.  The
 * output functions of types are executed as the owner.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "api/api.h"
#include "catalog/pg_inherits.h"
#include "common/hashfn.h"
#include "replication/snapshot/historic.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/values.h"
#include "util/privileges.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"

typedef struct Column
{
	const char *name;
	AttrNumber	number;
	const RaftCodec *codec;
	FmgrInfo	output;
} Column;

static int
compare_names(const void *a, const void *b)
{
	return strcmp(((const Column *) a)->name, ((const Column *) b)->name);
}

/* Returns the number of columns. */
static int
find_columns(TupleDesc descriptor, Column *columns)
{
	int			n = 0;

	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute attribute = TupleDescAttr(descriptor, i);
		Oid			output;
		bool		is_varlena;

		if (!raft_column_travels(attribute))
			continue;
		columns[n].name = NameStr(attribute->attname);
		columns[n].number = attribute->attnum;
		columns[n].codec = raft_codec_make(attribute->atttypid);
		getTypeOutputInfo(attribute->atttypid, &output, &is_varlena);
		fmgr_info(output, &columns[n++].output);
	}
	qsort(columns, n, sizeof(Column), compare_names);
	return n;
}

static uint64
hash_row(TupleTableSlot *slot, Column *columns, int n, StringInfo text)
{
	resetStringInfo(text);
	for (int i = 0; i < n; i++)
	{
		bool		isnull;
		Datum		value = slot_getattr(slot, columns[i].number, &isnull);

		/* tell null from an empty string */
		if (!isnull)
		{
			appendStringInfoChar(text, '=');
			if (raft_codec_text_varies(columns[i].codec))
				raft_value_describe(columns[i].codec, value, RAFT_SAME_OBJECT, text);
			else
				appendStringInfoString(text, OutputFunctionCall(&columns[i].output, value));
		}
		appendStringInfoChar(text, '\0');
	}
	return hash_bytes_extended((const unsigned char *) text->data, text->len, 0);
}

/* Adds the rows of a table without partitions. */
static void
add_rows(Oid table, RaftChecksum *sum)
{
	RaftHistoricScan *scan = raft_historic_scan_begin(table);
	TupleDesc	descriptor = RelationGetDescr(raft_historic_scan_relation(scan));
	Column	   *columns = palloc(sizeof(Column) * Max(descriptor->natts, 1));
	int			n = find_columns(descriptor, columns);
	MemoryContext row_context =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg row", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old_context;
	TupleTableSlot *slot;
	StringInfoData text;

	initStringInfo(&text);
	old_context = MemoryContextSwitchTo(row_context);
	while ((slot = raft_historic_scan_next(scan)) != NULL)
	{
		sum->rows++;
		sum->value += hash_row(slot, columns, n, &text);
		MemoryContextReset(row_context);
	}
	MemoryContextSwitchTo(old_context);
	MemoryContextDelete(row_context);
	raft_historic_scan_end(scan);
}

RaftChecksum
raft_checksum(Oid oid)
{
	RaftChecksum sum = {0};
	HeapTuple	named = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(oid));
	List	   *partitions = list_make1_oid(oid);
	RaftSelf	self;
	ListCell   *cell;

	if (!HeapTupleIsValid(named))
		elog(ERROR, "cache lookup failed for relation %u", oid);
	if (get_rel_relkind(oid) == RELKIND_PARTITIONED_TABLE)
		partitions = find_all_inheritors(oid, NoLock, NULL);
	raft_become_user(((Form_pg_class) GETSTRUCT(named))->relowner, RAFT_INERT, &self);
	foreach(cell, partitions)
	{
		char		kind = get_rel_relkind(lfirst_oid(cell));

		if (kind == RELKIND_RELATION || kind == RELKIND_MATVIEW)
			add_rows(lfirst_oid(cell), &sum);
	}
	raft_become_self(&self);
	return sum;
}
