/*-------------------------------------------------------------------------
 *
 * contents.c
 *	  The schemas, tables and sequences of a snapshot, compared with those of this node.
 *
 * A table with the same definition on both nodes stays and only gets new rows.  Any other is
 * created with the source's definition.  If that replaces an existing table, the rest of its
 * partition tree and the tables whose foreign keys refer to it must be replaced, too.
 *
 * Other objects in a replicated schema, such as types and functions, are not compared.  If this
 * node may lack any of them, the schema is replaced with everything in it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "nodes/value.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/remote.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

/* --- from the source --- */

#define CONTENTS \
	"SELECT kind, schema_name, table_name, shape, rules, columns, is_binary, bytes" \
	" FROM " RAFT_SCHEMA ".snapshot_contents() ORDER BY schema_name, table_name"

enum
{
	ITEM_KIND, ITEM_SCHEMA, ITEM_NAME, ITEM_SHAPE, ITEM_RULES, ITEM_COLUMNS, ITEM_IS_BINARY,
		ITEM_BYTES
};

static List *
read_columns(char *array)
{
	Datum	   *names;
	int			n;
	List	   *columns = NIL;

	if (array == NULL)
		return NIL;
	deconstruct_array(DatumGetArrayTypeP(OidInputFunctionCall(F_ARRAY_IN, array, TEXTOID, -1)),
					  TEXTOID, -1, false, TYPALIGN_INT, &names, NULL, &n);
	for (int i = 0; i < n; i++)
		columns = lappend(columns, makeString(TextDatumGetCString(names[i])));
	return columns;
}

static RaftSnapshotItem *
read_item(const PGresult *rows, int row)
{
	RaftSnapshotItem *item = palloc0(sizeof(RaftSnapshotItem));
	char	   *kind = raft_remote_value(rows, row, ITEM_KIND);

	item->schema = raft_remote_value(rows, row, ITEM_SCHEMA);
	item->name = raft_remote_value(rows, row, ITEM_NAME);
	item->qualified = quote_qualified_identifier(item->schema, item->name);
	item->is_own = strcmp(item->schema, RAFT_SCHEMA) == 0;
	if (strcmp(kind, "missing table") == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table \"%s.%s\" does not exist on the source", item->schema, item->name),
				 errdetail("raft_add_table() has named it."),
				 errhint("Create it on the source, or remove it from the group with raft_remove_table().")));
	item->is_schema = strcmp(kind, "schema") == 0;
	if (item->is_schema)
	{
		item->qualified = pstrdup(quote_identifier(item->schema));
		return item;
	}
	item->shape = raft_remote_value(rows, row, ITEM_SHAPE);
	item->is_sequence = strcmp(kind, "sequence") == 0;
	if (item->is_sequence)
		return item;
	item->has_rows = strcmp(kind, "table") == 0;
	if (!item->has_rows && strcmp(kind, "partitioned table") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot include relation \"%s.%s\" in a snapshot", item->schema,
						item->name),
				 errdetail("On the source it is neither an ordinary nor a partitioned table.")));
	item->rules = raft_remote_value(rows, row, ITEM_RULES);
	item->columns = read_columns(raft_remote_value(rows, row, ITEM_COLUMNS));
	item->is_binary = raft_remote_value(rows, row, ITEM_IS_BINARY)[0] == 't' &&
		raft_remote_version() / 10000 == PG_VERSION_NUM / 10000;
	item->bytes = raft_remote_number(rows, row, ITEM_BYTES);
	return item;
}

List *
raft_contents_read(void)
{
	PGresult   *rows = raft_remote_query(CONTENTS);
	List	   *items = NIL;

	for (int row = 0; row < PQntuples(rows); row++)
		items = lappend(items, read_item(rows, row));
	PQclear(rows);
	return items;
}

bool
raft_contents_equal(List *items, List *others)
{
	ListCell   *cell;
	ListCell   *other;

	if (list_length(items) != list_length(others))
		return false;
	forboth(cell, items, other, others)
	{
		if (strcmp(((RaftSnapshotItem *) lfirst(cell))->qualified,
				   ((RaftSnapshotItem *) lfirst(other))->qualified) != 0)
			return false;
	}
	return true;
}

/* --- here --- */

Oid
raft_item_find(const RaftSnapshotItem *item)
{
	Oid			schema = get_namespace_oid(item->schema, true);

	if (item->is_schema)
		return schema;
	return OidIsValid(schema) ? get_relname_relid(item->name, schema) : InvalidOid;
}

static bool
is_same(const char *a, const char *b)
{
	return strcmp(a ? a : "", b ? b : "") == 0;
}

/* Another major version may deparse a constraint differently.  Ignore that unless we lack DDL. */
static bool
is_defined_alike(const RaftSnapshotItem *item, bool redefine)
{
	Datum		argument = ObjectIdGetDatum(item->oid);
	Oid			type = OIDOID;

	if (SPI_execute_with_args("SELECT shape, rules FROM " RAFT_SCHEMA ".describe_table($1)",
							  1, &type, &argument, NULL, true, 1) != SPI_OK_SELECT ||
		SPI_processed != 1)
		elog(ERROR, "could not describe table %u", item->oid);
	return is_same(item->shape, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)) &&
		((!redefine && raft_remote_version() / 10000 != PG_VERSION_NUM / 10000) ||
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

/* Returns the OIDs in the first column of a query with one argument. */
static List *
query_oids(const char *query, Oid type, Datum argument)
{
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
	List	   *partitions = query_oids("SELECT relid FROM pg_partition_tree($1)",
										REGCLASSOID, ObjectIdGetDatum(item->oid));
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
	List	   *tied = query_oids(TIED_TABLES, OIDOID, ObjectIdGetDatum(item->oid));
	ListCell   *cell;

	foreach(cell, tied)
	{
		item = find_by_oid(items, lfirst_oid(cell));
		if (item != NULL)
			replace(item);
	}
}

/* The schema in which this item is; NULL if that is not replicated. */
static RaftSnapshotItem *
find_schema(List *items, const RaftSnapshotItem *item)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		RaftSnapshotItem *schema = lfirst(cell);

		if (schema->is_schema && strcmp(schema->schema, item->schema) == 0)
			return schema;
	}
	return NULL;
}

/* If a table in a replicated schema differs, so may everything else there. */
static void
replace_schemas(List *items, bool redefine)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);
		RaftSnapshotItem *schema = find_schema(items, item);

		if (schema != NULL && OidIsValid(schema->oid) &&
			(redefine || (raft_item_is_table(item) && (!OidIsValid(item->oid) || item->is_other))))
			replace(schema);
	}
	foreach(cell, items)
	{
		RaftSnapshotItem *item = lfirst(cell);
		const RaftSnapshotItem *schema = find_schema(items, item);

		item->is_inside = !item->is_schema && schema != NULL && !OidIsValid(schema->oid);
		if (item->is_inside && item->is_sequence)
			item->oid = InvalidOid;
	}
}

/* The schemas of everything that a table needs, for example for its columns and triggers. */
#define NEEDED_SCHEMAS \
	"SELECT n.oid FROM pg_depend d, pg_identify_object(d.refclassid, d.refobjid, 0) i" \
	" JOIN pg_namespace n ON n.nspname = i.schema" \
	" WHERE d.refobjid >= " CppAsString2(FirstNormalObjectId) \
	"  AND (d.classid, d.objid) IN (SELECT 'pg_class'::regclass, $1" \
	"   UNION ALL SELECT o.classid, o.objid FROM pg_depend o" \
	"   WHERE o.refclassid = 'pg_class'::regclass AND o.refobjid = $1 AND o.deptype <> 'n')"

/* Does this table need anything in a schema that is replaced? */
static bool
needs_replaced(List *items, const RaftSnapshotItem *item)
{
	List	   *schemas = query_oids(NEEDED_SCHEMAS, OIDOID, ObjectIdGetDatum(item->oid));
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *schema = lfirst(cell);

		if (schema->is_schema && OidIsValid(schema->replaced) &&
			list_member_oid(schemas, schema->replaced))
			return true;
	}
	return false;
}

void
raft_contents_compare(List *items, bool redefine)
{
	ListCell   *cell;

	foreach(cell, items)
		((RaftSnapshotItem *) lfirst(cell))->oid = raft_item_find(lfirst(cell));
	SPI_connect();
	foreach(cell, items)
	{
		RaftSnapshotItem *item = lfirst(cell);

		item->is_other = raft_item_is_table(item) && OidIsValid(item->oid) &&
			(!is_defined_alike(item, redefine) ||
			 (!item->has_rows && has_other_partitions(items, item)));
	}
	replace_schemas(items, redefine);
	foreach(cell, items)
	{
		RaftSnapshotItem *item = lfirst(cell);

		if (raft_item_is_table(item) && OidIsValid(item->oid) &&
			(item->is_other || item->is_inside || needs_replaced(items, item)))
			replace_with_tied(items, item);
	}
	SPI_finish();
}
