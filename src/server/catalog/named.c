/*-------------------------------------------------------------------------
 *
 * named.c
 *	  The table raft.tables: tables of the application that belong to the state of the group.
 *
 * We identify them by name, because a table has a different OID on every node.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/pg_type.h"
#include "server/catalog/named.h"
#include "server/catalog/table.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"

/* Columns of raft.tables (raft_named_table). */
enum
{
	NAMED_SCHEMA,
	NAMED_TABLE,
	NAMED_ADDED_AT,
	NAMED_COLUMNS
};

/* The index is sorted like the column. */
static void
set_key(ScanKey key, Relation relation, int column, const char *value)
{
	ScanKeyEntryInitialize(key, 0, (AttrNumber) (column + 1), BTEqualStrategyNumber, TEXTOID,
						   TupleDescAttr(RelationGetDescr(relation), column)->attcollation,
						   F_TEXTEQ, CStringGetTextDatum(value));
}

/*
 * Returns a copy of the row of a table, or NULL.  A SERIALIZABLE transaction calls this when it
 * must not fail any more, so this uses no MVCC snapshot that PostgreSQL would track.
 */
static HeapTuple
find_row(Relation relation, const char *schema, const char *table)
{
	ScanKeyData keys[2];

	set_key(&keys[0], relation, NAMED_SCHEMA, schema);
	set_key(&keys[1], relation, NAMED_TABLE, table);
	return raft_table_lookup(relation, keys, lengthof(keys));
}

bool
raft_named_contains(const char *schema, const char *table)
{
	Relation	relation = raft_table_open(&raft_named_table, AccessShareLock);
	bool		found = find_row(relation, schema, table) != NULL;

	table_close(relation, AccessShareLock);
	return found;
}

void
raft_named_add(const char *schema, const char *table, RaftIndex index)
{
	Relation	relation = raft_table_open(&raft_named_table, RowExclusiveLock);
	HeapTuple	row = find_row(relation, schema, table);
	Datum		values[NAMED_COLUMNS] = {
		CStringGetTextDatum(schema), CStringGetTextDatum(table), Int64GetDatum((int64) index)
	};
	bool		nulls[NAMED_COLUMNS] = {false};

	if (row == NULL)
		raft_table_insert(relation, values, nulls);
	else
	{
		Datum		old[NAMED_COLUMNS];

		raft_table_deform(&raft_named_table, relation, row, old, nulls);
		if (DatumGetInt64(old[NAMED_ADDED_AT]) == 0 && index != 0)
			(void) raft_table_update(relation, row->t_self, values, nulls);
	}
	CommandCounterIncrement();	/* later commands may follow in the same transaction */
	table_close(relation, NoLock);
}

void
raft_named_remove(const char *schema, const char *table)
{
	Relation	relation = raft_table_open(&raft_named_table, RowExclusiveLock);
	HeapTuple	row = find_row(relation, schema, table);

	if (row != NULL)
	{
		CatalogTupleDelete(relation, &row->t_self);
		CommandCounterIncrement();
	}
	table_close(relation, NoLock);
}
