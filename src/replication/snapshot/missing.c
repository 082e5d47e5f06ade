/*-------------------------------------------------------------------------
 *
 * missing.c
 *	  Creates what a snapshot needs and this node lacks, as on the source.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "commands/extension.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/corrections.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/dump.h"
#include "replication/snapshot/functions.h"
#include "replication/snapshot/loops.h"
#include "replication/snapshot/missing.h"
#include "replication/snapshot/own_objects.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/system_objects.h"
#include "replication/snapshot/trees.h"
#include "replication/snapshot/unfinished.h"
#include "replication/snapshot/upgrade_script.h"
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
	"  AND d.objid >= " RAFT_FIRST_USER_OID \
	"  AND NOT EXISTS (SELECT FROM pg_depend e" \
	"   WHERE e.classid = d.classid AND e.objid = d.objid AND e.deptype = 'e'))"

/* --- what pg_dump leaves out: queries on the source that return statements --- */

#define SCHEMAS(condition) \
	"SELECT format('CREATE SCHEMA IF NOT EXISTS %I', nspname) FROM pg_namespace n" \
	" WHERE NOT" RAFT_IS_TRANSIENT_SCHEMA " AND " condition
#define ORDINARY \
	"nspname !~ '^pg_' AND NOT EXISTS (SELECT FROM pg_depend" \
	" WHERE classid = n.tableoid AND objid = n.oid AND deptype = 'e')"

/* pg_dump takes these for granted, but they can be dropped, and created again as any other. */
#define FROM_INITDB \
	"SELECT CASE WHEN EXISTS (SELECT FROM pg_extension WHERE oid < " RAFT_FIRST_USER_OID ")" \
	"  THEN 'CREATE EXTENSION IF NOT EXISTS plpgsql' ELSE 'DROP EXTENSION IF EXISTS plpgsql' END" \
	" UNION ALL SELECT 'DROP SCHEMA IF EXISTS public'" \
	"  WHERE NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'public')" \
	" UNION ALL SELECT 'DROP SCHEMA IF EXISTS information_schema CASCADE'" \
	"  WHERE NOT EXISTS (SELECT FROM pg_namespace" \
	"   WHERE nspname = 'information_schema' AND" RAFT_IS_FIXED_SCHEMA("oid") ")"

#define EXTENSIONS \
	"SELECT extname, nspname, extrelocatable, extversion" \
	" FROM pg_extension e JOIN pg_namespace n ON n.oid = extnamespace" \
	" WHERE e.oid >= " RAFT_FIRST_USER_OID " AND extname <> '" RAFT_EXTENSION "'" \
	"  AND nspname !~ '^pg_temp_' ORDER BY e.oid"

/* Their triggers fire in the order in which they were created, and pg_dump sorts them by name. */
#define FOREIGN_KEYS \
	"SELECT format('ALTER TABLE %s ADD CONSTRAINT %I %s', conrelid::regclass, conname," \
	"  pg_get_constraintdef(oid)) FROM pg_constraint" \
	" WHERE contype = 'f' AND conparentid = 0 AND connamespace NOT IN " RAFT_LOCAL_SCHEMAS \
	" ORDER BY oid"

/* See loops.c. */
#define LOOPING_FUNCTIONS(condition) \
	"SELECT concat(pg_get_functiondef(function), (SELECT string_agg(format(" \
	"   '; ALTER ROUTINE %s DEPENDS ON EXTENSION %I', function::regprocedure, extname), '')" \
	"  FROM pg_depend JOIN pg_extension e ON e.oid = refobjid" \
	"  WHERE (classid, objid, deptype) = ('pg_proc'::regclass, function, 'x')))" \
	" FROM (" RAFT_LOOPING_FUNCTIONS ") l(function) WHERE " condition
#define LOOPING_VIEWS \
	"SELECT format('CREATE OR REPLACE VIEW %s AS %s', origin::regclass, pg_get_viewdef(origin))" \
	" FROM (" RAFT_LOOPING_VIEWS ") l"

/* pg_dump has those of other families. */
#define FAMILY(oid)		" (pg_identify_object('pg_opfamily'::regclass, " oid ", 0)).identity"
#define MEMBERS_OF_BUILT_IN_FAMILIES \
	"WITH added(class, id) AS (" RAFT_ADDED_TO_SYSTEM_FAMILIES ")" \
	" SELECT format('ALTER OPERATOR FAMILY %s ADD OPERATOR %s %s %s'," FAMILY("amopfamily") "," \
	"   amopstrategy, amopopr::regoperator, 'FOR ORDER BY ' ||" \
	"   regexp_replace(" FAMILY("nullif(amopsortfamily, 0)") ", ' USING btree$', ''))" \
	"  FROM pg_amop WHERE (tableoid, oid) IN (TABLE added)" \
	" UNION ALL SELECT format('ALTER OPERATOR FAMILY %s ADD FUNCTION %s (%s, %s) %s'," \
	FAMILY("amprocfamily") ", amprocnum, amproclefttype::regtype, amprocrighttype::regtype," \
	"   amproc::regprocedure)" \
	"  FROM pg_amproc WHERE (tableoid, oid) IN (TABLE added)"

/* pg_dump has those of other indexes. */
#define STATISTICS_OF_EXCLUSIONS \
	"SELECT format('ALTER INDEX %s ALTER %s SET STATISTICS %s', conindid::regclass, attnum," \
	"  attstattarget) FROM pg_constraint JOIN pg_attribute ON attrelid = conindid" \
	" WHERE contype = 'x' AND attstattarget >= 0 AND connamespace NOT IN " RAFT_LOCAL_SCHEMAS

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

/* Reads all objects of a replicated database, exactly as they are. */
static void
read_database(const RaftGroupMember *source, RaftDefinitions *definitions)
{
	/* "--inserts", because since 19 it writes the rows of some catalogs */
	List	   *options = list_make5("--binary-upgrade", "--exclude-schema=" RAFT_SCHEMA,
									 "--no-comments", "--no-security-labels", "--inserts");
	char	   *script = raft_dump(source->conninfo, options);

	definitions->is_whole = true;
	definitions->schemas = list_make1("SET allow_system_table_mods = on");	/* for pg_catalog */
	definitions->schemas = add_statements(definitions->schemas, FROM_INITDB);
	definitions->schemas = add_statements(definitions->schemas, SCHEMAS("true"));
	definitions->extensions = raft_remote_query(EXTENSIONS);
	raft_loops_read();
	raft_definitions_add(definitions, raft_upgrade_script_convert(script));
	pfree(script);
	definitions->before = add_statements(definitions->before, MEMBERS_OF_BUILT_IN_FAMILIES);
	definitions->before = add_statements(definitions->before, LOOPING_FUNCTIONS("NOT is_late"));
	definitions->after = add_statements(definitions->after, LOOPING_FUNCTIONS("is_late"));
	definitions->after = add_statements(definitions->after, LOOPING_VIEWS);
	definitions->after = add_statements(definitions->after, FOREIGN_KEYS);
	definitions->after = add_statements(definitions->after, STATISTICS_OF_EXCLUSIONS);
	raft_functions_read();
	raft_trees_read(raft_own_objects_read(definitions));
	definitions->unfinished = raft_unfinished_read();
	definitions->corrections = raft_corrections_read();
	definitions->own_corrections = raft_corrections_read_own();
}

/* In a group for commands only, the extensions and other objects of this node stay. */
static void
read_tables(const RaftGroupMember *source, List *items, RaftDefinitions *definitions)
{
	List	   *options =
		list_make3("--no-publications", "--no-security-labels", "--no-tablespaces");

	definitions->is_whole = is_true(IS_EMPTY_DATABASE);
	if (definitions->is_whole)
		definitions->schemas = add_statements(NIL, SCHEMAS(ORDINARY));
	else
		options = list_concat(options, select_missing(items, definitions));
	raft_definitions_add(definitions, raft_dump(source->conninfo, options));
}

void
raft_missing_read(const RaftGroupMember *source, List *items, RaftDefinitions *definitions)
{
	if (raft_remote_is_newer())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot copy definitions from a newer major version of PostgreSQL"),
				 errdetail("Node \"%s\" has version %d, and this node has version %d.",
						   source->name, raft_remote_version() / 10000, PG_MAJORVERSION_NUM),
				 errhint("Take the snapshot from a member that is not newer, or upgrade this node.")));
	raft_progress_set_phase(RAFT_SNAPSHOT_DEFINING);
	if (raft_replicates_database())
		read_database(source, definitions);
	else
		read_tables(source, items, definitions);
	if (definitions->is_whole)
		definitions->after = add_statements(definitions->after, USER_MAPPINGS);
}

/* No script runs: it might fail this time, or do something else.  The members come one by one. */
static void
create_empty_extensions(PGresult *rows)
{
	for (int row = 0; row < PQntuples(rows); row++)
		(void) InsertExtensionTuple(PQgetvalue(rows, row, 0), GetUserId(),
									get_namespace_oid(PQgetvalue(rows, row, 1), false),
									PQgetvalue(rows, row, 2)[0] == 't', PQgetvalue(rows, row, 3),
									(Datum) 0, (Datum) 0, NIL);
	CommandCounterIncrement();
	PQclear(rows);
}

void
raft_create_missing(const RaftDefinitions *definitions, const RaftGrants *grants)
{
	if (definitions->before == NIL)
		return;
	raft_definitions_execute(definitions->schemas);
	if (definitions->extensions != NULL)
		create_empty_extensions(definitions->extensions);
	raft_grants_apply(grants);	/* functions that definitions call need their schemas */
	raft_definitions_execute(definitions->before);
	raft_corrections_apply(definitions->own_corrections);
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
