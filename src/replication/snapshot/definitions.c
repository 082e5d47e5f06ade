/*-------------------------------------------------------------------------
 *
 * definitions.c
 *	  Executes the source's definitions on this node.
 *
 * A script of pg_dump is meant for psql and an empty database.  We split it where the rows belong,
 * and change the few statements that would not give the source's state here.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "commands/tablespace.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/functions.h"
#include "replication/snapshot/many_locks.h"
#include "replication/snapshot/partitions.h"
#include "replication/snapshot/remote.h"
#include "server/catalog/node.h"
#include "tcop/tcopprot.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"

static bool is_executing = false;

/* --- reading a script --- */

/* Returns the only command of an ALTER TABLE of pg_dump; NULL for another statement. */
static AlterTableCmd *
first_command(Node *statement)
{
	return IsA(statement, AlterTableStmt) ?
		linitial_node(AlterTableCmd, ((AlterTableStmt *) statement)->cmds) : NULL;
}

/* Returns the constraint that a statement of pg_dump adds to a table; NULL if it adds none. */
static Constraint *
added_constraint(Node *statement)
{
	AlterTableCmd *command = first_command(statement);

	return command != NULL && command->subtype == AT_AddConstraint ?
		castNode(Constraint, command->def) : NULL;
}

/* Indexes are built faster at once, and rows may violate a domain's NOT VALID constraint. */
static bool
must_follow_rows(Node *statement)
{
	const Constraint *constraint = added_constraint(statement);

	if (constraint != NULL)
		return constraint->contype != CONSTR_CHECK && constraint->contype != CONSTR_NOTNULL;
	return IsA(statement, IndexStmt) || IsA(statement, AlterDomainStmt);
}

/* Subscribers of this node must learn that the rows are replaced. */
static bool
must_precede_rows(Node *statement)
{
	return IsA(statement, CreatePublicationStmt) || IsA(statement, AlterPublicationStmt);
}

#define VERSION_CLAUSE \
	"SELECT 'VERSION ' || quote_literal(extversion) FROM pg_extension WHERE extname = %s"
#define CREATE_LANGUAGE \
	"SELECT concat('CREATE ', CASE WHEN lanpltrusted THEN 'TRUSTED ' END, 'LANGUAGE '," \
	"  quote_ident(lanname), ' HANDLER ', lanplcallfoid::regproc," \
	"  ' INLINE ' || nullif(laninline, 0)::regproc," \
	"  ' VALIDATOR ' || nullif(lanvalidator, 0)::regproc) FROM pg_language WHERE lanname = %s"

/*
 * pg_dump leaves out the version of an extension.  It also leaves out the functions of a language
 * if they belong to an extension, and the parser then takes the language for one.
 */
static char *
complete(const CreateExtensionStmt *statement, const char *text)
{
	bool		is_language = statement->options == NIL;
	char	   *name = quote_literal_cstr(statement->extname);
	PGresult   *row = raft_remote_query(is_language ? psprintf(CREATE_LANGUAGE, name) :
										psprintf(VERSION_CLAUSE, name));
	char	   *answer = raft_remote_value(row, 0, 0);

	PQclear(row);
	return is_language ? answer : psprintf("%s %s", text, answer);
}

static bool
names_missing_tablespace(VariableSetStmt *set)
{
	return set->kind == VAR_SET_VALUE && strcmp(set->name, "default_tablespace") == 0 &&
		!OidIsValid(get_tablespace_oid(ExtractSetVariableArgs(set), true));
}

/* Returns what to execute for a statement of pg_dump; NULL for nothing. */
static char *
adapt(Node *statement, char *text)
{
	switch (nodeTag(statement))
	{
		case T_SelectStmt:		/* sets search_path, and we have our own */
		case T_CreateSchemaStmt:	/* see missing.c */
		case T_CreateUserMappingStmt:	/* likewise */
			return NULL;
		case T_CreateExtensionStmt:
			return complete((CreateExtensionStmt *) statement, text);
		case T_VariableSetStmt:
			return names_missing_tablespace((VariableSetStmt *) statement) ?
				"SET default_tablespace = ''" : text;
		default:
			return text;
	}
}

void
raft_definitions_add(RaftDefinitions *definitions, const char *script)
{
	MemoryContext trees =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg script", ALLOCSET_DEFAULT_SIZES);
	MemoryContext context = MemoryContextSwitchTo(trees);
	List	   *statements = pg_parse_query(script);
	bool		is_after = false;
	ListCell   *cell;

	MemoryContextSwitchTo(context);
	foreach(cell, statements)
	{
		const RawStmt *raw = lfirst_node(RawStmt, cell);
		char	   *text = adapt(raw->stmt, pnstrdup(script + raw->stmt_location, raw->stmt_len));

		is_after |= must_follow_rows(raw->stmt);
		if (text != NULL && is_after && !must_precede_rows(raw->stmt))
			definitions->after = lappend(definitions->after, text);
		else if (text != NULL)
			definitions->before = lappend(definitions->before, text);
	}
	MemoryContextDelete(trees);
}

/* --- executing --- */

static void
explain_failure(void *arg)
{
	errcontext("creating what is missing on this node, as it is on the source");
}

/* An error ends the process, so nothing needs to be reset after one. */
static void
execute(const char *statement)
{
	raft_assert(SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA);
	raft_restrict_functions(true);
	is_executing = true;
	SPI_connect();
	if (SPI_execute(statement, false, 0) < 0)
		elog(ERROR, "could not execute the definitions: %s", SPI_result_code_string(SPI_result));
	SPI_finish();
	is_executing = false;
	raft_restrict_functions(false);
}

void
raft_definitions_execute(List *statements)
{
	ErrorContextCallback callback = {error_context_stack, explain_failure, NULL};
	ListCell   *cell;

	error_context_stack = &callback;
	foreach(cell, statements)
	{
		execute(lfirst(cell));
		raft_locks_shed();
		CHECK_FOR_INTERRUPTS();
	}
	error_context_stack = callback.previous;
}

/* --- changing statements while they are executed --- */

/*
 * With all rows of the source, a constraint holds here as well or as badly as it does there.  A
 * check would only take time, and refuse rows that have aged, or were loaded with triggers
 * disabled.  For a domain this also means NOT VALID, until corrections.c has run.
 */
static void
skip_validation(Node *statement)
{
	Constraint *constraint = IsA(statement, AlterDomainStmt) ?
		castNode(Constraint, ((AlterDomainStmt *) statement)->def) : added_constraint(statement);

	if (constraint != NULL &&
		(constraint->contype == CONSTR_FOREIGN || constraint->contype == CONSTR_CHECK))
		constraint->skip_validation = true;
}

/* The version is that of this server's library.  initdb may have created the collation here. */
static void
localize_collation(DefineStmt *statement)
{
	ListCell   *cell;

	statement->if_not_exists = true;
	foreach(cell, statement->definition)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "version") == 0)
			statement->definition = foreach_delete_current(statement->definition, cell);
	}
}

/* Returns the names of the columns that are NOT NULL in the parent, but not in the child. */
static List *
relaxed_columns(Oid child, RangeVar *parent_name)
{
	Relation	parent = table_openrv(parent_name, AccessShareLock);
	List	   *names = NIL;

	for (int i = 0; i < RelationGetDescr(parent)->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(RelationGetDescr(parent), i);
		HeapTuple	tuple = SearchSysCacheCopyAttName(child, NameStr(column->attname));

		if (column->attnotnull && HeapTupleIsValid(tuple) &&
			!((Form_pg_attribute) GETSTRUCT(tuple))->attnotnull)
			names = lappend(names, pstrdup(NameStr(column->attname)));
	}
	table_close(parent, AccessShareLock);
	return names;
}

static void
set_not_null(Oid table, const List *names, bool not_null)
{
	Relation	catalog = table_open(AttributeRelationId, RowExclusiveLock);
	ListCell   *cell;

	foreach(cell, names)
	{
		HeapTuple	tuple = SearchSysCacheCopyAttName(table, lfirst(cell));

		((Form_pg_attribute) GETSTRUCT(tuple))->attnotnull = not_null;
		CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	}
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

/* Before 18 a child can drop NOT NULL, but cannot begin to inherit without it. */
static void
inherit(const RaftUtility *call, RangeVar *child_name, RangeVar *parent_name)
{
	Oid			child = RangeVarGetRelid(child_name, AccessExclusiveLock, false);
	List	   *relaxed = PG_VERSION_NUM < 180000 ? relaxed_columns(child, parent_name) : NIL;

	set_not_null(child, relaxed, true);
	raft_utility_next(call);
	CommandCounterIncrement();
	set_not_null(child, relaxed, false);
}

static void
execute_changed(const RaftUtility *call)
{
	RaftUtility changed = *call;
	Node	   *statement;
	const AlterTableCmd *command;

	changed.planned = (PlannedStmt *) copyObjectImpl(call->planned);
	statement = changed.planned->utilityStmt;
	command = first_command(statement);
	skip_validation(statement);
	if (IsA(statement, DefineStmt) && ((DefineStmt *) statement)->kind == OBJECT_COLLATION)
		localize_collation((DefineStmt *) statement);
	if (command != NULL && command->subtype == AT_AddInherit)
		inherit(&changed, ((AlterTableStmt *) statement)->relation,
				castNode(RangeVar, command->def));
	else if (command != NULL && command->subtype == AT_AttachPartition &&
			 ((AlterTableStmt *) statement)->objtype == OBJECT_TABLE)
		raft_partition_attach(&changed);
	else
		raft_utility_next(&changed);
	if (IsA(statement, CreateFunctionStmt))
		raft_functions_created((CreateFunctionStmt *) statement);
}

void
raft_definitions_utility(const RaftUtility *call)
{
	if (is_executing && call->context != PROCESS_UTILITY_SUBCOMMAND && raft_replicates_database())
		execute_changed(call);
	else
		raft_utility_next(call);
}
