/*-------------------------------------------------------------------------
 *
 * rewrite.c
 *	  Rewrites statements that cannot be replayed as they are.
 *
 * CREATE TABLE AS, SELECT INTO: another node might find other rows, and lacks this session's
 * parameters and prepared statements.  So it replays a plain CREATE TABLE, and gets the rows.
 *
 * DROP TABLE and its relatives can also name temporary relations.  And a failed REINDEX
 * CONCURRENTLY leaves an index that other nodes lack, and REINDEX or TRUNCATE can make it valid.
 *
 * CLUSTER .. USING rewrites the table on this node only, but marks the index on all.
 *
 * REFRESH MATERIALIZED VIEW only empties the view on other nodes, which then get its rows.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/rewrite.h"

#include "access/toast_compression.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/defrem.h"
#include "commands/prepare.h"
#include "executor/executor.h"
#include "replication/ddl/temporary.h"
#include "tcop/utility.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/ruleutils.h"

bool
raft_ddl_is_filled(Node *statement)
{
	return IsA(statement, CreateTableAsStmt) &&
		((CreateTableAsStmt *) statement)->objtype == OBJECT_TABLE;
}

/* Returns NULL if a prepared statement returns no rows: then PostgreSQL refuses the statement. */
static TupleDesc
columns_of(const Query *query)
{
	if (query->commandType == CMD_UTILITY && IsA(query->utilityStmt, ExecuteStmt))
		return FetchPreparedStatement(((ExecuteStmt *) query->utilityStmt)->name,
									  true)->plansource->resultDesc;
	return ExecCleanTypeFromTL(query->targetList);
}

char *
raft_ddl_column_text(const char *name, Form_pg_attribute column, bool with_compression)
{
	StringInfoData text;

	initStringInfo(&text);
	appendStringInfo(&text, "%s %s", quote_identifier(name),
					 format_type_extended(column->atttypid, column->atttypmod,
										  FORMAT_TYPE_TYPEMOD_GIVEN | FORMAT_TYPE_FORCE_QUALIFY));
	if (with_compression && CompressionMethodIsValid(column->attcompression))
		appendStringInfo(&text, " COMPRESSION %s",
						 GetCompressionMethodName(column->attcompression));
	if (OidIsValid(column->attcollation) &&
		column->attcollation != get_typcollation(column->atttypid))
		appendStringInfo(&text, " COLLATE %s", generate_collation_name(column->attcollation));
	return text.data;
}

/* If there are more names than columns, PostgreSQL refuses the statement. */
static void
add_columns(StringInfo text, TupleDesc columns, List *names)
{
	appendStringInfoString(text, " (");
	for (int i = 0; i < columns->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(columns, i);
		const char *name =
			i < list_length(names) ? strVal(list_nth(names, i)) : NameStr(column->attname);

		appendStringInfo(text, "%s%s", i == 0 ? "" : ", ",
						 raft_ddl_column_text(name, column, false));
	}
	appendStringInfoChar(text, ')');
}

static void
add_options(StringInfo text, List *options)
{
	ListCell   *cell;

	foreach(cell, options)
	{
		DefElem    *option = lfirst_node(DefElem, cell);

		appendStringInfoString(text, cell == list_head(options) ? " WITH (" : ", ");
		if (option->defnamespace != NULL)
			appendStringInfo(text, "%s.", quote_identifier(option->defnamespace));
		appendStringInfo(text, "%s = %s", quote_identifier(option->defname),
						 quote_literal_cstr(option->arg == NULL ? "true" : defGetString(option)));
	}
	if (options != NIL)
		appendStringInfoChar(text, ')');
}

/* An event trigger may yet create the schema. */
static const char *
written_name(const RangeVar *name)
{
	return quote_qualified_identifier(name->schemaname, name->relname);
}

static const char *
create_empty(const CreateTableAsStmt *statement)
{
	const IntoClause *into = statement->into;
	TupleDesc	columns = columns_of(castNode(Query, statement->query));
	StringInfoData text;

	if (columns == NULL)
		return NULL;
	initStringInfo(&text);
	appendStringInfo(&text, "CREATE %sTABLE %s%s",
					 into->rel->relpersistence == RELPERSISTENCE_UNLOGGED ? "UNLOGGED " : "",
					 statement->if_not_exists ? "IF NOT EXISTS " : "", written_name(into->rel));
	add_columns(&text, columns, into->colNames);
	if (into->accessMethod != NULL)
		appendStringInfo(&text, " USING %s", quote_identifier(into->accessMethod));
	add_options(&text, into->options);
	if (into->tableSpaceName != NULL)
		appendStringInfo(&text, " TABLESPACE %s", quote_identifier(into->tableSpaceName));
	return text.data;
}

static char *
full_name(Oid relation)
{
	return quote_qualified_identifier(get_namespace_name(get_rel_namespace(relation)),
									  get_rel_name(relation));
}

static const char *
refresh(const RefreshMatViewStmt *statement)
{
	return psprintf("REFRESH MATERIALIZED VIEW %s WITH NO DATA", written_name(statement->relation));
}

bool
raft_ddl_drops_relations(Node *statement)
{
	ObjectType	type;

	if (!IsA(statement, DropStmt))
		return false;
	type = ((DropStmt *) statement)->removeType;
	return type == OBJECT_TABLE || type == OBJECT_INDEX || type == OBJECT_VIEW ||
		type == OBJECT_SEQUENCE;
}

/* Qualifies the names: on a node that lacks an index, another one may have its name. */
static const char *
drop_relations(DropStmt *statement)
{
	StringInfoData text;
	ListCell   *cell;

	initStringInfo(&text);
	foreach(cell, statement->objects)
	{
		Oid			oid = RangeVarGetRelid(makeRangeVarFromNameList(lfirst(cell)), NoLock, true);

		if (OidIsValid(oid) && !raft_is_local_relation(oid))
			appendStringInfo(&text, "%s%s", text.len == 0 ? "" : ", ", full_name(oid));
	}
	if (text.len == 0)
		return NULL;
	if (statement->behavior == DROP_CASCADE)
		appendStringInfoString(&text, " CASCADE");
	return psprintf("%s IF EXISTS %s", CreateCommandName((Node *) statement), text.data);
}

static const char *
mark_clustered(Node *statement)
{
	return psprintf("ALTER TABLE %s CLUSTER ON %s",
					full_name(RangeVarGetRelid(raft_clustered_table(statement), NoLock, false)),
					quote_identifier(((RaftClusterStmt *) statement)->indexname));
}

const char *
raft_ddl_rewrite(Node *statement)
{
	if (IsA(statement, RaftClusterStmt))
		return mark_clustered(statement);
	if (raft_ddl_drops_relations(statement))
		return drop_relations((DropStmt *) statement);
	if (raft_ddl_is_filled(statement))
		return create_empty((CreateTableAsStmt *) statement);
	if (IsA(statement, RefreshMatViewStmt))
		return refresh((RefreshMatViewStmt *) statement);
	return NULL;
}
