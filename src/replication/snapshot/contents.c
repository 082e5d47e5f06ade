/*-------------------------------------------------------------------------
 *
 * contents.c
 *	  The schemas, tables and sequences of a copy, compared with those of this node.
 *
 * If a table has the same definition on both nodes, it stays and only gets new rows.  Any other table is
 * created with the source's definition.  If that replaces an existing table, the tables whose foreign
 * keys refer to it must be replaced, too, and so must the rest of its partition tree.
 *
 * What else a replicated schema contains, such as types and functions, is not compared.  If this node may lack any of
 * that, the schema is replaced with everything in it.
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
	PART_KIND, PART_SCHEMA, PART_NAME, PART_SHAPE, PART_RULES, PART_COLUMNS, PART_IS_BINARY, PART_BYTES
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
read_part(const PGresult *rows, int row)
{
	RaftSnapshotItem   *part = palloc0(sizeof(RaftSnapshotItem));
	char	   *kind = raft_remote_value(rows, row, PART_KIND);

	part->schema = raft_remote_value(rows, row, PART_SCHEMA);
	part->name = raft_remote_value(rows, row, PART_NAME);
	part->qualified = quote_qualified_identifier(part->schema, part->name);
	part->is_own = strcmp(part->schema, RAFT_SCHEMA) == 0;
	if (strcmp(kind, "missing table") == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table \"%s.%s\" does not exist on the source", part->schema, part->name),
				 errdetail("raft_add_table() has named it."),
				 errhint("Create it there, or take it from the group with raft_remove_table().")));
	part->is_schema = strcmp(kind, "schema") == 0;
	if (part->is_schema)
	{
		part->qualified = pstrdup(quote_identifier(part->schema));
		return part;
	}
	part->shape = raft_remote_value(rows, row, PART_SHAPE);
	part->is_sequence = strcmp(kind, "sequence") == 0;
	if (part->is_sequence)
		return part;
	part->has_rows = strcmp(kind, "table") == 0;
	if (!part->has_rows && strcmp(kind, "partitioned table") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("relation \"%s.%s\" cannot be copied", part->schema, part->name),
				 errdetail("On the source it is neither an ordinary nor a partitioned table.")));
	part->rules = raft_remote_value(rows, row, PART_RULES);
	part->columns = read_columns(raft_remote_value(rows, row, PART_COLUMNS));
	part->is_binary = raft_remote_value(rows, row, PART_IS_BINARY)[0] == 't' &&
		raft_remote_version() / 10000 == PG_VERSION_NUM / 10000;
	part->bytes = raft_remote_number(rows, row, PART_BYTES);
	return part;
}

List *
raft_contents_read(void)
{
	PGresult   *rows = raft_remote_query(CONTENTS);
	List	   *parts = NIL;

	for (int row = 0; row < PQntuples(rows); row++)
		parts = lappend(parts, read_part(rows, row));
	PQclear(rows);
	return parts;
}

bool
raft_contents_equal(List *parts, List *others)
{
	ListCell   *cell;
	ListCell   *other;

	if (list_length(parts) != list_length(others))
		return false;
	forboth(cell, parts, other, others)
	{
		if (strcmp(((RaftSnapshotItem *) lfirst(cell))->qualified, ((RaftSnapshotItem *) lfirst(other))->qualified) != 0)
			return false;
	}
	return true;
}

/* --- here --- */

Oid
raft_item_find(const RaftSnapshotItem *part)
{
	Oid			schema = get_namespace_oid(part->schema, true);

	if (part->is_schema)
		return schema;
	return OidIsValid(schema) ? get_relname_relid(part->name, schema) : InvalidOid;
}

static bool
is_same(const char *a, const char *b)
{
	return strcmp(a ? a : "", b ? b : "") == 0;
}

/*
 * Other versions of PostgreSQL may write the same constraint in other words.  We ignore that, unless definitions have
 * changed.
 */
static bool
is_defined_alike(const RaftSnapshotItem *part, bool redefine)
{
	Datum		argument = ObjectIdGetDatum(part->oid);
	Oid			type = OIDOID;

	if (SPI_execute_with_args("SELECT shape, rules FROM " RAFT_SCHEMA ".describe_table($1)",
							  1, &type, &argument, NULL, true, 1) != SPI_OK_SELECT || SPI_processed != 1)
		elog(ERROR, "could not describe table %u", part->oid);
	return is_same(part->shape, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)) &&
		((!redefine && raft_remote_version() / 10000 != PG_VERSION_NUM / 10000) ||
		 is_same(part->rules, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 2)));
}

static void
replace(RaftSnapshotItem *part)
{
	if (part->is_own)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s.%s\" is another one on the source", part->schema, part->name),
				 errhint("Both nodes need the same version of the extension: see ALTER EXTENSION raft_pg UPDATE.")));
	part->replaced = part->oid;
	part->oid = InvalidOid;
}

/* Returns the part for this table; NULL if there is none. */
static RaftSnapshotItem *
find_by_oid(List *parts, Oid oid)
{
	ListCell   *cell;

	foreach(cell, parts)
	{
		RaftSnapshotItem   *part = lfirst(cell);

		if (part->oid == oid)
			return part;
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
has_other_partitions(List *parts, const RaftSnapshotItem *part)
{
	List	   *partitions = query_oids("SELECT relid FROM pg_partition_tree($1)",
										REGCLASSOID, ObjectIdGetDatum(part->oid));
	ListCell   *cell;

	foreach(cell, partitions)
	{
		if (find_by_oid(parts, lfirst_oid(cell)) == NULL)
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
replace_with_tied(List *parts, RaftSnapshotItem *part)
{
	List	   *tied = query_oids(TIED_TABLES, OIDOID, ObjectIdGetDatum(part->oid));
	ListCell   *cell;

	foreach(cell, tied)
	{
		part = find_by_oid(parts, lfirst_oid(cell));
		if (part != NULL)
			replace(part);
	}
}

/* The schema in which this part is; NULL if that is not replicated. */
static RaftSnapshotItem *
find_schema(List *parts, const RaftSnapshotItem *part)
{
	ListCell   *cell;

	foreach(cell, parts)
	{
		RaftSnapshotItem   *schema = lfirst(cell);

		if (schema->is_schema && strcmp(schema->schema, part->schema) == 0)
			return schema;
	}
	return NULL;
}

/* If a table in a replicated schema is another one, so may be everything else there. */
static void
replace_schemas(List *parts, bool redefine)
{
	ListCell   *cell;

	foreach(cell, parts)
	{
		const RaftSnapshotItem *part = lfirst(cell);
		RaftSnapshotItem   *schema = find_schema(parts, part);

		if (schema != NULL && OidIsValid(schema->oid) &&
			(redefine || (raft_item_is_table(part) && (!OidIsValid(part->oid) || part->is_other))))
			replace(schema);
	}
	foreach(cell, parts)
	{
		RaftSnapshotItem   *part = lfirst(cell);
		const RaftSnapshotItem *schema = find_schema(parts, part);

		part->is_inside = !part->is_schema && schema != NULL && !OidIsValid(schema->oid);
		if (part->is_inside && part->is_sequence)
			part->oid = InvalidOid;
	}
}

/* The schemas of everything that a table needs, for example for its columns and triggers. */
#define NEEDED_SCHEMAS \
	"SELECT n.oid FROM pg_depend d, pg_identify_object(d.refclassid, d.refobjid, 0) i JOIN pg_namespace n ON n.nspname = i.schema" \
	" WHERE d.refobjid >= " CppAsString2(FirstNormalObjectId) \
	"  AND (d.classid, d.objid) IN (SELECT 'pg_class'::regclass, $1 UNION ALL SELECT o.classid, o.objid FROM pg_depend o" \
	"   WHERE o.refclassid = 'pg_class'::regclass AND o.refobjid = $1 AND o.deptype <> 'n')"

/* Does this table need anything in a schema that is replaced? */
static bool
needs_replaced(List *parts, const RaftSnapshotItem *part)
{
	List	   *schemas = query_oids(NEEDED_SCHEMAS, OIDOID, ObjectIdGetDatum(part->oid));
	ListCell   *cell;

	foreach(cell, parts)
	{
		const RaftSnapshotItem *schema = lfirst(cell);

		if (schema->is_schema && OidIsValid(schema->replaced) && list_member_oid(schemas, schema->replaced))
			return true;
	}
	return false;
}

void
raft_contents_compare(List *parts, bool redefine)
{
	ListCell   *cell;

	foreach(cell, parts)
		((RaftSnapshotItem *) lfirst(cell))->oid = raft_item_find(lfirst(cell));
	SPI_connect();
	foreach(cell, parts)
	{
		RaftSnapshotItem   *part = lfirst(cell);

		part->is_other = raft_item_is_table(part) && OidIsValid(part->oid) &&
			(!is_defined_alike(part, redefine) || (!part->has_rows && has_other_partitions(parts, part)));
	}
	replace_schemas(parts, redefine);
	foreach(cell, parts)
	{
		RaftSnapshotItem   *part = lfirst(cell);

		if (raft_item_is_table(part) && OidIsValid(part->oid) &&
			(part->is_other || part->is_inside || needs_replaced(parts, part)))
			replace_with_tied(parts, part);
	}
	SPI_finish();
}
