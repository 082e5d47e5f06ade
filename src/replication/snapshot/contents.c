/*-------------------------------------------------------------------------
 *
 * contents.c
 *	  The items of a snapshot, compared with those of this node.
 *
 * A table with the same definition on both nodes stays and only gets new rows.  Any other is
 * created with the source's definition.  In a replicated database everything else is then replaced
 * with it.  In a group for commands only, it takes along just the rest of its partition tree, and
 * the tables whose foreign keys refer to it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/remote.h"
#include "server/catalog/node.h"
#include "server/catalog/table.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

/* --- from the source --- */

#define CONTENTS \
	"SELECT kind, schema_name, table_name, shape, rules, bytes, setval" \
	" FROM " RAFT_SCHEMA ".snapshot_contents(%s) ORDER BY schema_name, table_name"

enum
{
	ITEM_KIND, ITEM_SCHEMA, ITEM_NAME, ITEM_SHAPE, ITEM_RULES, ITEM_BYTES, ITEM_POSITION
};

static const char *const kind_names[] = {
	[RAFT_ITEM_TABLE] = "table",
	[RAFT_ITEM_PARTITIONED] = "partitioned table",
	[RAFT_ITEM_MATERIALIZED] = "materialized view",
	[RAFT_ITEM_SEQUENCE] = "sequence"
};

static RaftItemKind
read_kind(const RaftSnapshotItem *item, const char *name)
{
	for (int kind = 0; kind < (int) lengthof(kind_names); kind++)
	{
		if (strcmp(name, kind_names[kind]) == 0)
			return (RaftItemKind) kind;
	}
	if (strcmp(name, "missing table") == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table \"%s.%s\" does not exist on the source", item->schema, item->name),
				 errdetail("raft_add_table() has named it."),
				 errhint("Create it on the source, or remove it from the group with raft_remove_table().")));
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot include relation \"%s.%s\" in a snapshot", item->schema, item->name),
			 errdetail("On the source it is neither an ordinary nor a partitioned table.")));
}

static RaftSnapshotItem *
read_item(const PGresult *rows, int row)
{
	RaftSnapshotItem *item = palloc0(sizeof(RaftSnapshotItem));

	item->schema = raft_remote_value(rows, row, ITEM_SCHEMA);
	item->name = raft_remote_value(rows, row, ITEM_NAME);
	item->qualified = quote_qualified_identifier(item->schema, item->name);
	item->is_own = strcmp(item->schema, RAFT_SCHEMA) == 0 &&
		raft_table_find(raft_item_find(item)) != NULL;
	item->kind = read_kind(item, raft_remote_value(rows, row, ITEM_KIND));
	item->shape = raft_remote_value(rows, row, ITEM_SHAPE);
	item->position = raft_remote_value(rows, row, ITEM_POSITION);
	item->rules = raft_remote_value(rows, row, ITEM_RULES);
	item->bytes = raft_remote_number(rows, row, ITEM_BYTES);
	return item;
}

List *
raft_contents_read(void)
{
	PGresult   *rows =
		raft_remote_query(psprintf(CONTENTS, raft_replicates_database() ? "true" : "false"));
	List	   *items = NIL;

	for (int row = 0; row < PQntuples(rows); row++)
		items = lappend(items, read_item(rows, row));
	PQclear(rows);
	return items;
}

/* --- here --- */

Oid
raft_item_find(const RaftSnapshotItem *item)
{
	Oid			schema = get_namespace_oid(item->schema, true);

	return OidIsValid(schema) ? get_relname_relid(item->name, schema) : InvalidOid;
}

static bool
is_same(const char *a, const char *b)
{
	return strcmp(a ? a : "", b ? b : "") == 0;
}

/* Another major version may deparse a constraint differently, so ignore these then. */
static bool
is_defined_alike(const RaftSnapshotItem *item)
{
	Datum		argument = ObjectIdGetDatum(item->oid);
	Oid			type = OIDOID;

	if (SPI_execute_with_args("SELECT shape, rules FROM " RAFT_SCHEMA ".describe_table($1)",
							  1, &type, &argument, NULL, true, 1) != SPI_OK_SELECT ||
		SPI_processed != 1)
		elog(ERROR, "could not describe table %u", item->oid);
	return is_same(item->shape, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)) &&
		(raft_remote_version() / 10000 != PG_VERSION_NUM / 10000 ||
		 is_same(item->rules, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 2)));
}

static void
replace(RaftSnapshotItem *item)
{
	if (item->is_own)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s.%s\" has a different definition on the source", item->schema,
						item->name),
				 errhint("Both nodes need the same version of the extension: see ALTER EXTENSION raft_pg UPDATE.")));
	item->replaced = item->oid;
	item->oid = InvalidOid;
}

static RaftSnapshotItem *
find_by_oid(List *items, Oid oid)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		RaftSnapshotItem *item = lfirst(cell);

		if (item->oid == oid)
			return item;
	}
	return NULL;
}

/* Returns the OIDs in the first column of a query about a table. */
static List *
query_oids(const char *query, Oid table)
{
	Datum		argument = ObjectIdGetDatum(table);
	Oid			type = OIDOID;
	List	   *oids = NIL;

	if (SPI_execute_with_args(query, 1, &type, &argument, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute \"%s\": %s", query, SPI_result_code_string(SPI_result));
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		bool		null;

		oids = lappend_oid(oids, DatumGetObjectId(SPI_getbinval(SPI_tuptable->vals[row],
															   SPI_tuptable->tupdesc, 1, &null)));
	}
	return oids;
}

/* Returns true if there is a partition that the source lacks, because it would keep its rows. */
static bool
has_other_partitions(List *items, const RaftSnapshotItem *item)
{
	List	   *partitions = query_oids("SELECT relid FROM pg_partition_tree($1)", item->oid);
	ListCell   *cell;

	foreach(cell, partitions)
	{
		if (find_by_oid(items, lfirst_oid(cell)) == NULL)
			return true;
	}
	return false;
}

#define TIED_TABLES \
	"WITH RECURSIVE tied AS (" \
	" SELECT $1 AS relation" \
	" UNION SELECT n.relation FROM tied t, LATERAL (" \
	"  SELECT c.conrelid AS relation FROM pg_constraint c" \
	"   WHERE c.contype = 'f' AND c.confrelid = t.relation" \
	"  UNION ALL SELECT p.relid FROM pg_partition_tree(pg_partition_root(t.relation)) p) n)" \
	" SELECT relation FROM tied"

/* Replaces a table together with those without which it cannot be dropped. */
static void
replace_with_tied(List *items, RaftSnapshotItem *item)
{
	List	   *tied = query_oids(TIED_TABLES, item->oid);
	ListCell   *cell;

	foreach(cell, tied)
	{
		item = find_by_oid(items, lfirst_oid(cell));
		if (item != NULL)
			replace(item);
	}
}

static bool
differs(List *items, const RaftSnapshotItem *item)
{
	return item->kind != RAFT_ITEM_SEQUENCE && OidIsValid(item->oid) &&
		(!is_defined_alike(item) ||
		 (item->kind == RAFT_ITEM_PARTITIONED && !raft_replicates_database() &&
		  has_other_partitions(items, item)));
}

bool
raft_contents_compare(List *items, bool redefine)
{
	bool		is_database = raft_replicates_database();
	bool		is_alike = !redefine;
	ListCell   *cell;

	foreach(cell, items)
		((RaftSnapshotItem *) lfirst(cell))->oid = raft_item_find(lfirst(cell));
	SPI_connect();
	foreach(cell, items)
	{
		RaftSnapshotItem *item = lfirst(cell);

		if ((item->is_own || !redefine) && differs(items, item))
			replace_with_tied(items, item);
		is_alike &= OidIsValid(item->oid);
	}
	SPI_finish();
	foreach(cell, is_database && !is_alike ? items : NIL)
	{
		RaftSnapshotItem *item = lfirst(cell);

		if (!item->is_own)
			item->oid = InvalidOid;
	}
	return is_alike;
}
