/*-------------------------------------------------------------------------
 *
 * missing.c
 *	  Creates what a snapshot needs and this node lacks, as on the source.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "executor/spi.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/missing.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/remote.h"
#include "utils/builtins.h"

/* Returns the value of a query with one row and one column, in this node; NULL for null. */
static char *
value_of(const char *query)
{
	MemoryContext context = CurrentMemoryContext;
	char	   *value;

	SPI_connect();
	if (SPI_execute(query, true, 1) != SPI_OK_SELECT || SPI_processed != 1)
		elog(ERROR, "could not execute \"%s\"", query);
	value = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	if (value != NULL)
		value = MemoryContextStrdup(context, value);
	SPI_finish();
	return value;
}

static bool
is_true(const char *query)
{
	return strcmp(value_of(query), "t") == 0;
}

/* Does the database contain only extensions?  Objects depend on their schema, if indirectly. */
#define IS_EMPTY_DATABASE \
	"SELECT NOT EXISTS (SELECT FROM pg_depend d" \
	" WHERE d.refclassid = 'pg_namespace'::regclass AND d.deptype = 'n'" \
	"  AND d.classid <> 'pg_extension'::regclass" \
	"  AND d.objid >= " CppAsString2(FirstNormalObjectId) \
	"  AND NOT EXISTS (SELECT FROM pg_depend e" \
	"   WHERE e.classid = d.classid AND e.objid = d.objid AND e.deptype = 'e'))"

#define GRANTEE \
	"CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::pg_catalog.regrole::pg_catalog.text END"

/* Users execute it with a search_path of their own. */
char *
raft_schema_grants(const char *schema)
{
	return psprintf(
		"SELECT pg_catalog.format('GRANT %%s ON SCHEMA %%I TO %%s%%s', a.privilege_type,"
		"  n.nspname, " GRANTEE ","
		"  CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END)"
		" FROM pg_catalog.pg_namespace n, pg_catalog.aclexplode(n.nspacl) a"
		" WHERE n.nspname OPERATOR(pg_catalog.=) %s"
		"  AND a.grantee OPERATOR(pg_catalog.<>) n.nspowner", quote_literal_cstr(schema));
}

/* A schema comes with everything in it.  Nothing is missing that belongs to the extension. */
static void
find_missing(List *items, List **schemas, List **relations)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (OidIsValid(item->oid) || item->is_inside)
			continue;
		if (item->is_schema)
			*schemas = lappend(*schemas, psprintf("--schema=%s", item->qualified));
		else
			*relations = lappend(*relations, psprintf("--table=%s", item->qualified));
	}
}

/* Casts from and to types in these schemas, which pg_dump leaves out. */
static char *
casts_of(List *items)
{
	StringInfoData names;
	ListCell   *cell;

	initStringInfo(&names);
	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (item->is_schema && !OidIsValid(item->oid))
			appendStringInfo(&names, "%s%s", names.len == 0 ? "" : ", ",
							 quote_literal_cstr(item->schema));
	}
	return raft_remote_value(raft_remote_query(psprintf(
		"SELECT coalesce(string_agg(format('CREATE CAST (%%s AS %%s) %%s%%s',"
		"  castsource::regtype, casttarget::regtype,"
		"  CASE castmethod WHEN 'f' THEN 'WITH FUNCTION ' || castfunc::regprocedure"
		"   WHEN 'i' THEN 'WITH INOUT' ELSE 'WITHOUT FUNCTION' END,"
		"  CASE castcontext WHEN 'a' THEN ' AS ASSIGNMENT' WHEN 'i' THEN ' AS IMPLICIT'"
		"   ELSE '' END), '; '), '') FROM pg_cast c"
		" WHERE EXISTS (SELECT FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace"
		"   WHERE t.oid IN (castsource, casttarget) AND n.nspname IN (%s))"
		"  AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = c.tableoid AND e.objid = c.oid"
		"   AND e.deptype IN ('e', 'i'))", names.data)), 0, 0);
}

/* pg_dump cannot select schemas and tables at the same time. */
static void
read_definitions(const RaftGroupMember *source, List *items, List *schemas, List *relations,
				 RaftDefinitions *definitions)
{
	char	   *snapshot = raft_remote_value(raft_remote_query("SELECT pg_export_snapshot()"), 0,
											 0);

	if (is_true(IS_EMPTY_DATABASE))
	{
		raft_definitions_read(source->conninfo, snapshot, NIL, definitions);
		return;
	}
	if (schemas != NIL)
	{
		raft_definitions_read(source->conninfo, snapshot, schemas, definitions);
		definitions->before = lappend(definitions->before, casts_of(items));
	}
	if (relations != NIL)
		raft_definitions_read(source->conninfo, snapshot, relations, definitions);
}

/* Their owners and privileges follow later. */
static void
create_schemas(List *items)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (!OidIsValid(get_namespace_oid(item->schema, true)))
			raft_definitions_execute(list_make1(psprintf("CREATE SCHEMA %s",
														 quote_identifier(item->schema))));
	}
}

void
raft_missing_read(const RaftGroupMember *source, List *items, RaftDefinitions *definitions)
{
	List	   *schemas = NIL;
	List	   *relations = NIL;

	find_missing(items, &schemas, &relations);
	if (schemas == NIL && relations == NIL)
		return;
	raft_progress_set_phase(RAFT_SNAPSHOT_DEFINING);
	read_definitions(source, items, schemas, relations, definitions);
}

void
raft_create_missing(List *items, const RaftDefinitions *definitions, const RaftGrants *grants)
{
	ListCell   *cell;

	create_schemas(items);
	if (definitions->before != NIL)
		raft_grants_apply(grants);	/* functions that definitions call need their schemas */
	raft_definitions_execute(definitions->before);
	foreach(cell, items)
	{
		RaftSnapshotItem *item = lfirst(cell);

		if (OidIsValid(item->oid))
			continue;
		item->oid = raft_item_find(item);
		item->is_new = true;
	}
}

/* The functions that it calls must already exist here. */
void
raft_create_apply_function(const char *function, char *definition)
{
	if (function == NULL ||
		!is_true(psprintf("SELECT to_regprocedure(%s) IS NULL", quote_literal_cstr(function))))
		return;
	if (definition == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("apply function %s does not exist on this node or on the source",
						function)));
	raft_definitions_execute(list_make1(definition));
}
