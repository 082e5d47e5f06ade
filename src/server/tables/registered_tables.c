/*-------------------------------------------------------------------------
 *
 * registered_tables.c
 *	  The table raft.tables: the application's tables that commands may write, as registered by
 *	  raft_add_command_table().
 *
 * We identify the tables by name, because a table can have a different OID on every node.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "server/tables/registered_tables.h"
#include "server/tables/table.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"

/* Columns of raft.tables (raft_registered_table). */
enum
{
	REGISTERED_SCHEMA,
	REGISTERED_TABLE,
	REGISTERED_ADDED_AT,
	REGISTERED_COLUMNS
};

/* Initializes a scan key for a text column, with the column's collation, which the index shares. */
static void
set_key(ScanKey key, Relation relation, int column, const char *value)
{
	ScanKeyEntryInitialize(key, 0, (AttrNumber) (column + 1), BTEqualStrategyNumber, TEXTOID,
						   TupleDescAttr(RelationGetDescr(relation), column)->attcollation,
						   F_TEXTEQ, CStringGetTextDatum(value));
}

/*
 * Returns a copy of a table's row in raft.tables, or NULL.  A SERIALIZABLE transaction calls this
 * when it must not fail any more, so we read with SnapshotSelf, for which PostgreSQL checks no
 * conflicts.
 */
static HeapTuple
find_row(Relation relation, const char *schema, const char *table)
{
	ScanKeyData keys[2];

	set_key(&keys[0], relation, REGISTERED_SCHEMA, schema);
	set_key(&keys[1], relation, REGISTERED_TABLE, table);
	return raft_table_lookup(relation, keys, lengthof(keys));
}

bool
raft_table_is_registered(const char *schema, const char *table)
{
	Relation	relation = raft_table_open(&raft_registered_table, AccessShareLock);
	bool		found = find_row(relation, schema, table) != NULL;

	table_close(relation, AccessShareLock);
	return found;
}

void
raft_table_register(const char *schema, const char *table, RaftIndex index)
{
	Relation	relation = raft_table_open(&raft_registered_table, RowExclusiveLock);
	HeapTuple	row = find_row(relation, schema, table);
	Datum		values[REGISTERED_COLUMNS] = {
		CStringGetTextDatum(schema), CStringGetTextDatum(table), Int64GetDatum((int64) index)
	};
	bool		nulls[REGISTERED_COLUMNS] = {false};

	if (row == NULL)
		raft_table_insert(relation, values, nulls);
	else
	{
		Datum		old[REGISTERED_COLUMNS];

		raft_table_deform(&raft_registered_table, relation, row, old, nulls);
		if (DatumGetInt64(old[REGISTERED_ADDED_AT]) == 0 && index != 0)
			(void) raft_table_update(relation, row->t_self, values, nulls);
	}
	CommandCounterIncrement();	/* the next Raft command in this transaction must see the row */
	table_close(relation, NoLock);
}

void
raft_table_unregister(const char *schema, const char *table)
{
	Relation	relation = raft_table_open(&raft_registered_table, RowExclusiveLock);
	HeapTuple	row = find_row(relation, schema, table);

	if (row != NULL)
	{
		raft_table_delete(relation, &row->t_self);
		CommandCounterIncrement();
	}
	table_close(relation, NoLock);
}
