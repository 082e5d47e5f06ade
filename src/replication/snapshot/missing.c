/*-------------------------------------------------------------------------
 *
 * missing.c
 *	  Creates what a snapshot needs and this node lacks, as on the source.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "executor/spi.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/dump.h"
#include "replication/snapshot/missing.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/unfinished.h"
#include "server/catalog/node.h"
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

/* --- what pg_dump leaves out: queries on the source that return statements --- */

/* Extensions create their own.  pg_dump has a comment on "public" only if it is not this one. */
#define SCHEMAS \
	"SELECT format('CREATE SCHEMA IF NOT EXISTS %I', nspname) || CASE nspname WHEN 'public'" \
	"  THEN '; COMMENT ON SCHEMA public IS $$standard public schema$$' ELSE '' END" \
	" FROM pg_namespace n WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'" \
	"  AND NOT EXISTS (SELECT FROM pg_depend" \
	"   WHERE classid = n.tableoid AND objid = n.oid AND deptype = 'e')"

/* pg_dump takes these for granted, but they can be dropped. */
#define FROM_INITDB \
	"SELECT CASE WHEN EXISTS (SELECT FROM pg_extension WHERE extname = 'plpgsql')" \
	"  THEN 'CREATE EXTENSION IF NOT EXISTS plpgsql' ELSE 'DROP EXTENSION IF EXISTS plpgsql' END" \
	" UNION ALL SELECT 'DROP SCHEMA IF EXISTS public'" \
	"  WHERE NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'public')"

/* pg_dump reads a view that shows the options only to superusers; we can read the catalog. */
#define USER_MAPPINGS \
	"SELECT format('DROP USER MAPPING IF EXISTS %1$s; CREATE USER MAPPING %1$s %2$s'," \
	"  format('FOR %s SERVER %I', coalesce(nullif(umuser, 0)::regrole::text, 'PUBLIC'), srvname)," \
	"  (SELECT 'OPTIONS (' || string_agg(format('%I %L', option_name, option_value), ', ') || ')'" \
	"   FROM pg_options_to_table(umoptions)))" \
	" FROM pg_user_mapping JOIN pg_foreign_server s ON s.oid = umserver"

static List *
add_statements(List *statements, const char *query)
{
	PGresult   *rows = raft_remote_query(query);

	for (int row = 0; row < PQntuples(rows); row++)
		statements = lappend(statements, raft_remote_value(rows, row, 0));
	PQclear(rows);
	return statements;
}

/* --- reading and creating --- */

/* Returns the arguments with which pg_dump selects the missing items.  Adds their schemas. */
static List *
select_missing(List *items, RaftDefinitions *definitions)
{
	List	   *selection = NIL;
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (OidIsValid(item->oid))
			continue;
		selection = lappend(selection, psprintf("--table=%s", item->qualified));
		definitions->schemas = lappend(definitions->schemas,
									   psprintf("CREATE SCHEMA IF NOT EXISTS %s",
												quote_identifier(item->schema)));
	}
	return selection;
}

void
raft_missing_read(const RaftGroupMember *source, List *items, RaftDefinitions *definitions)
{
	bool		is_database = raft_replicates_database();
	List	   *options = NIL;

	raft_progress_set_phase(RAFT_SNAPSHOT_DEFINING);
	if (is_database)
		definitions->schemas = add_statements(NIL, FROM_INITDB);
	else
		options = list_make3("--no-publications", "--no-security-labels", "--no-tablespaces");
	definitions->is_whole = is_database || is_true(IS_EMPTY_DATABASE);
	if (definitions->is_whole)
		definitions->schemas = add_statements(definitions->schemas, SCHEMAS);
	else
		options = list_concat(options, select_missing(items, definitions));
	raft_definitions_add(definitions, raft_dump(source->conninfo, options));
	if (definitions->is_whole)
		definitions->after = add_statements(definitions->after, USER_MAPPINGS);
	if (is_database)
		definitions->unfinished = raft_unfinished_read();
}

void
raft_create_missing(const RaftDefinitions *definitions, const RaftGrants *grants)
{
	if (definitions->before == NIL)
		return;
	raft_definitions_execute(definitions->schemas);
	raft_grants_apply(grants);	/* functions that definitions call need their schemas */
	raft_definitions_execute(definitions->before);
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
