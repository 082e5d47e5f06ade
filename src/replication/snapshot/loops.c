/*-------------------------------------------------------------------------
 *
 * loops.c
 *	  Creates objects that depend on each other, for which pg_dump finds no order.
 *
 * A loop is closed by changing an object, so there is a way to create that in two steps.  pg_dump
 * knows the way for views, checks and the defaults of columns.  The others are:
 *
 *   the body and defaults of a function	it is created without them, and replaced later
 *   the default of a domain				it is set later (upgrade_script.c)
 *   the query of a materialized view	it is created with nulls, and replaced later
 *   a generated column					pg_dump takes it for a default, and we correct that
 *
 * In the first three cases pg_dump does not see the dependencies (dumped_catalogs.c).  An index
 * that calls such a function too early fails, and is left to the builder.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/loops.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/heap.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "commands/view.h"
#include "parser/analyze.h"
#include "parser/parse_type.h"
#include "replication/snapshot/covers.h"
#include "replication/snapshot/remote.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#define FUNCTIONS \
	"SELECT (pg_identify_object('pg_proc'::regclass, function, 0)).identity" \
	" FROM (" RAFT_LOOPING_FUNCTIONS ") l(function)"

#define VIEWS \
	"SELECT (pg_identify_object('pg_class'::regclass, origin, 0)).identity" \
	" FROM (" RAFT_LOOPING_VIEWS ") l"

#define EMPTY_VIEW \
	"SELECT concat('CREATE MATERIALIZED VIEW ', c.oid::regclass," \
	"  ' WITH (' || nullif(array_to_string(c.reloptions || ARRAY(" \
	"    SELECT 'toast.' || unnest(reloptions) FROM pg_class WHERE oid = c.reltoastrelid)," \
	"   ', '), '') || ')', ' AS SELECT '," \
	"  (SELECT string_agg(concat('NULL::', format_type(atttypid, atttypmod)," \
	"     ' COLLATE ' || nullif(attcollation, 0)::regcollation, ' AS ', quote_ident(attname))," \
	"    ', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0)," \
	"  ' WITH NO DATA;') FROM pg_class c WHERE c.oid = %s::regclass"

/* Only those that depend on another object can be in a loop. */
#define GENERATED_COLUMNS \
	"SELECT DISTINCT (pg_identify_object('pg_class'::regclass, adrelid, adnum)).identity" \
	" FROM pg_attrdef d JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)" \
	"  JOIN pg_depend ON (classid, objid) = (d.tableoid, d.oid)" \
	" WHERE attgenerated = 's' AND refobjid <> adrelid"

/* Their identities; NULL = this process creates no database. */
static PGresult *functions = NULL;
static PGresult *views = NULL;
static PGresult *generated_columns = NULL;

void
raft_loops_read(void)
{
	functions = raft_remote_query(FUNCTIONS);
	views = raft_remote_query(VIEWS);
	generated_columns = raft_remote_query(GENERATED_COLUMNS);
}

/* --- functions --- */

static Oid
type_of(const FunctionParameter *parameter)
{
	return LookupTypeNameOid(NULL, parameter->argType, false);
}

char *
raft_function_identity(const CreateFunctionStmt *statement)
{
	StringInfo	types = makeStringInfo();
	ListCell   *cell;

	foreach(cell, statement->parameters)
	{
		const FunctionParameter *parameter = lfirst(cell);

		if (parameter->mode != FUNC_PARAM_OUT && parameter->mode != FUNC_PARAM_TABLE)
			appendStringInfo(types, "%s%s", types->len > 0 ? "," : "",
							 format_type_be_qualified(type_of(parameter)));
	}
	return psprintf("%s(%s)", quote_qualified_identifier(strVal(linitial(statement->funcname)),
														 strVal(llast(statement->funcname))),
					types->data);
}

/* Fails when it runs, but not when it is simplified: no index must be built with a false value. */
#define NO_VALUE	"SELECT CASE WHEN 1 / ((0, 0) < (0, 0))::integer = 0 THEN NULL::text END"

static Node *
no_value_of(TypeName *type)
{
	RawStmt    *raw = linitial(pg_parse_query(NO_VALUE));
	SelectStmt *query = castNode(SelectStmt, raw->stmt);
	CaseExpr   *value = castNode(CaseExpr, linitial_node(ResTarget, query->targetList)->val);

	castNode(TypeCast, linitial_node(CaseWhen, value->args)->result)->typeName = type;
	return (Node *) value;
}

/* Callers need some default.  That of a polymorphic parameter has a type, which cannot change. */
bool
raft_loops_empty_function(CreateFunctionStmt *statement, const char *identity)
{
	ListCell   *cell;

	if (statement->replace || !raft_remote_contains(functions, identity))
		return false;
	if (statement->sql_body != NULL)
		statement->sql_body = (Node *) list_make1(NIL);
	foreach(cell, statement->parameters)
	{
		FunctionParameter *parameter = lfirst(cell);

		if (parameter->defexpr != NULL && !IsPolymorphicType(type_of(parameter)))
			parameter->defexpr = no_value_of(parameter->argType);
	}
	return true;
}

/* --- materialized views --- */

char *
raft_loops_empty_view(const RangeVar *name)
{
	const char *identity = quote_qualified_identifier(name->schemaname, name->relname);
	PGresult   *row;
	char	   *statement;

	if (!raft_remote_contains(views, identity))
		return NULL;
	row = raft_remote_query(psprintf(EMPTY_VIEW, quote_literal_cstr(identity)));
	statement = raft_remote_value(row, 0, 0);
	PQclear(row);
	return statement;
}

/* No statement of PostgreSQL replaces that query. */
bool
raft_loops_define_view(const ViewStmt *statement, const char *text)
{
	RawStmt    *query = makeNode(RawStmt);

	if (!raft_remote_contains(views, quote_qualified_identifier(statement->view->schemaname,
																statement->view->relname)))
		return false;
	query->stmt = statement->query;
	StoreViewQuery(RangeVarGetRelid(statement->view, AccessExclusiveLock, false),
				   parse_analyze_fixedparams(query, text, NULL, 0, NULL), true);
	return true;
}

/* --- generated columns --- */

/* Returns the column's number. */
static AttrNumber
mark_generated(Relation table, const char *name)
{
	Relation	catalog = table_open(AttributeRelationId, RowExclusiveLock);
	HeapTuple	tuple = SearchSysCacheCopyAttName(RelationGetRelid(table), name);

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "could not find column \"%s\"", name);
	((Form_pg_attribute) GETSTRUCT(tuple))->attgenerated = ATTRIBUTE_GENERATED_STORED;
	CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
	return ((Form_pg_attribute) GETSTRUCT(tuple))->attnum;
}

bool
raft_loops_generate_column(const RangeVar *name, const AlterTableCmd *command)
{
	RawColumnDefault column = {.generated = ATTRIBUTE_GENERATED_STORED};
	Relation	table;

	if (!raft_remote_contains(generated_columns,
							  psprintf("%s.%s",
									   quote_qualified_identifier(name->schemaname, name->relname),
									   quote_identifier(command->name))))
		return false;
	table = table_openrv(name, AccessExclusiveLock);
	column.attnum = mark_generated(table, command->name);
	column.raw_default = raft_cover(command->def);
	(void) AddRelationNewConstraints(table, list_make1(&column), NIL, false, true, false, NULL);
	table_close(table, NoLock);
	return true;
}
