/*-------------------------------------------------------------------------
 *
 * unfinished.c
 *	  What statements with CONCURRENTLY have left on the source, and pg_dump does not show.
 *
 * pg_dump leaves an invalid index out, and attaches a partition that is being detached.  But later
 * entries complete or drop them, and the name of an index decides which one the next index gets.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/unfinished.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_inherits.h"
#include "replication/indexes/invalid.h"
#include "replication/indexes/path.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/nesting.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/system_objects.h"
#include "replication/snapshot/trees.h"
#include "util/catalog_rows.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"

/* The schema and the table; for an index also its name, definition, liveness and parent. */
#define UNFINISHED \
	"SELECT nspname, t.relname, u.* FROM (" \
	"  SELECT indrelid, relname, pg_get_indexdef(indexrelid), indislive," \
	"   (SELECT inhparent::regclass FROM pg_inherits WHERE inhrelid = indexrelid)" \
	"  FROM pg_index JOIN pg_class ON oid = indexrelid WHERE NOT indisvalid AND relkind = 'i'" \
	"   AND NOT " RAFT_SCHEMA ".is_valid(indexrelid)" \
	"  UNION ALL SELECT inhrelid, NULL, NULL, NULL, NULL FROM pg_inherits WHERE inhdetachpending" \
	" ) u JOIN pg_class t ON t.oid = indrelid JOIN pg_namespace n ON n.oid = t.relnamespace" \
	" WHERE NOT" RAFT_IS_TRANSIENT_SCHEMA

enum
{
	COLUMN_SCHEMA,
	COLUMN_TABLE,
	COLUMN_TABLE_OID,
	COLUMN_INDEX,
	COLUMN_DEFINITION,
	COLUMN_IS_LIVE,
	COLUMN_PARENT
};

#define INDEX_SETTINGS \
	"SELECT nspname, relname, search_path, memory, settings FROM " RAFT_SCHEMA ".indexes" \
	" JOIN pg_class c ON c.oid = index JOIN pg_namespace n ON n.oid = relnamespace"

/* No dump says with which settings an index was created. */
static void
read_index_settings(void)
{
	PGresult   *rows = raft_remote_query(INDEX_SETTINGS);

	for (int i = 0; i < PQntuples(rows); i++)
	{
		RaftIndexRow row = {.search_path = raft_remote_value(rows, i, 2),
		.memory = (int) raft_remote_number(rows, i, 3),
		.settings = PQgetisnull(rows, i, 4) ? NULL : raft_remote_value(rows, i, 4)};

		raft_path_expect(raft_remote_value(rows, i, 0), raft_remote_value(rows, i, 1), &row);
	}
	PQclear(rows);
}

PGresult *
raft_unfinished_read(void)
{
	read_index_settings();
	return raft_remote_query(UNFINISHED);
}

HeapTuple
raft_partition_row(Oid partition)
{
	List	   *rows = raft_catalog_rows(InheritsRelationId, InheritsRelidSeqnoIndexId,
										 Anum_pg_inherits_inhrelid, partition, NULL);

	return rows == NIL ? NULL : linitial(rows);
}

void
raft_mark_detach_pending(Oid partition)
{
	Relation	catalog = table_open(InheritsRelationId, RowExclusiveLock);
	HeapTuple	tuple = raft_partition_row(partition);

	if (HeapTupleIsValid(tuple) && !((Form_pg_inherits) GETSTRUCT(tuple))->inhdetachpending)
	{
		((Form_pg_inherits) GETSTRUCT(tuple))->inhdetachpending = true;
		CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
		CacheInvalidateRelcacheByRelid(((Form_pg_inherits) GETSTRUCT(tuple))->inhparent);
		CommandCounterIncrement();
	}
	table_close(catalog, RowExclusiveLock);
}

static void
create_index(Oid table, const PGresult *rows, int row)
{
	const char *name = raft_remote_value(rows, row, COLUMN_INDEX);
	const char *text = raft_remote_value(rows, row, COLUMN_DEFINITION);
	Node	   *statement;
	Oid			index;

	if (raft_is_name_of_copy(name))
		return;
	statement = linitial_node(RawStmt, raft_nesting_parse(text))->stmt;
	raft_trees_give_index(castNode(IndexStmt, statement));
	raft_restrict_functions(true);
	index = raft_invalid_define_parsed(table, name, text, statement);
	raft_restrict_functions(false);
	if (raft_remote_value(rows, row, COLUMN_IS_LIVE)[0] == 'f')
		index_set_state_flags(index, INDEX_DROP_SET_DEAD);
	CommandCounterIncrement();
	if (!PQgetisnull(rows, row, COLUMN_PARENT))
		raft_definitions_execute(list_make1(psprintf("ALTER INDEX %s ATTACH PARTITION %s",
			PQgetvalue(rows, row, COLUMN_PARENT),
			quote_qualified_identifier(PQgetvalue(rows, row, COLUMN_SCHEMA), name))));
}

void
raft_unfinished_create(PGresult *rows)
{
	for (int row = 0; row < PQntuples(rows); row++)
	{
		char	   *schema = raft_remote_value(rows, row, COLUMN_SCHEMA);
		Oid			table = get_relname_relid(raft_remote_value(rows, row, COLUMN_TABLE),
											  get_namespace_oid(schema, true));

		if (!OidIsValid(table))
			continue;
		if (PQgetisnull(rows, row, COLUMN_INDEX))
			raft_mark_detach_pending(table);
		else
			create_index(table, rows, row);
	}
	PQclear(rows);
}
