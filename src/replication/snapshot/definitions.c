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
#include "catalog/pg_constraint.h"
#include "commands/tablespace.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/snapshot/covers.h"
#include "replication/snapshot/definitions.h"
#include "replication/snapshot/functions.h"
#include "replication/snapshot/loops.h"
#include "replication/snapshot/many_locks.h"
#include "replication/snapshot/nesting.h"
#include "replication/snapshot/partitions.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/trees.h"
#include "server/catalog/node.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/resowner.h"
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
	List	   *statements = raft_nesting_outline(script);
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
	statement = raft_trees_unqualify(statement);
	if (!raft_nesting_execute(statement) && SPI_execute(statement, false, 0) < 0)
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
		(Constraint *) ((AlterDomainStmt *) statement)->def : added_constraint(statement);

	if (constraint != NULL && IsA(constraint, Constraint) &&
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

/*
 * pg_import_system_collations() adds hundreds to pg_catalog, for the locales of one server.  This
 * one need not have them all: if a missing one is in use, its user fails.
 */
static void
create_if_possible(const RaftUtility *call)
{
	MemoryContext context = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;

	BeginInternalSubTransaction(NULL);
	PG_TRY();
	{
		raft_utility_next(call);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		if (geterrcode() != ERRCODE_INVALID_PARAMETER_VALUE &&
			geterrcode() != ERRCODE_FEATURE_NOT_SUPPORTED)
			PG_RE_THROW();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
}

static void
create_collation(const RaftUtility *call, DefineStmt *statement)
{
	localize_collation(statement);
	if (strcmp(strVal(linitial(statement->defnames)), "pg_catalog") == 0)
		create_if_possible(call);
	else
		raft_utility_next(call);
}

/* Since 18 there is also a constraint, and inheritance looks at that. */
static bool
is_not_null(Oid table, Form_pg_attribute column)
{
#if PG_VERSION_NUM >= 180000
	return HeapTupleIsValid(findNotNullConstraintAttnum(table, column->attnum));
#else
	return column->attnotnull;
#endif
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

		if (is_not_null(RelationGetRelid(parent), column) && HeapTupleIsValid(tuple) &&
			!is_not_null(child, (Form_pg_attribute) GETSTRUCT(tuple)))
			names = lappend(names, pstrdup(NameStr(column->attname)));
	}
	table_close(parent, AccessShareLock);
	return names;
}

static void
allow_nulls(Oid table, const char *column)
{
	Relation	catalog = table_open(AttributeRelationId, RowExclusiveLock);
	HeapTuple	tuple = SearchSysCacheCopyAttName(table, column);

	((Form_pg_attribute) GETSTRUCT(tuple))->attnotnull = false;
	CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

/*
 * Before 18 a child can drop NOT NULL, but cannot begin to inherit without it.  Since then it must
 * keep the constraint, for DDL on its parent; but only the column's flag rejects rows.
 */
static void
inherit(const RaftUtility *call, AlterTableStmt *statement, RangeVar *parent)
{
	Oid			child = RangeVarGetRelid(statement->relation, AccessExclusiveLock, false);
	List	   *relaxed = relaxed_columns(child, parent);
	ListCell   *cell;

	foreach(cell, relaxed)
	{
		AlterTableCmd *command = makeNode(AlterTableCmd);

		command->subtype = AT_SetNotNull;
		command->name = lfirst(cell);
		statement->cmds = lcons(command, statement->cmds);
	}
	raft_utility_next(call);
	CommandCounterIncrement();
	foreach(cell, relaxed)
		allow_nulls(child, lfirst(cell));
}

static void
alter_table(const RaftUtility *call, AlterTableStmt *statement)
{
	const AlterTableCmd *command = linitial(statement->cmds);

	if (command->subtype == AT_AddInherit)
		inherit(call, statement, castNode(RangeVar, command->def));
	else if (command->subtype == AT_AttachPartition && statement->objtype == OBJECT_TABLE)
		raft_partition_attach(call);
	else if (command->subtype == AT_AttachPartition && raft_replicates_database())
		raft_partition_attach_index(statement->relation, ((PartitionCmd *) command->def)->name);
	else if (command->subtype != AT_ColumnDefault ||
			 !raft_loops_generate_column(statement->relation, command))
		raft_utility_next(call);
}

static void
create_function(const RaftUtility *call, CreateFunctionStmt *statement)
{
	char	   *identity = raft_function_identity(statement);
	bool		is_empty = raft_loops_empty_function(statement, identity);

	raft_utility_next(call);
	if (!is_empty)
		raft_trees_give_function(identity);
	raft_functions_created(statement);
}

/* Returns a copy that may be changed; for an exclusion constraint, that which creates its index. */
static PlannedStmt *
copy_statement(const PlannedStmt *original)
{
	PlannedStmt *planned = (PlannedStmt *) copyObjectImpl(original);
	Constraint *constraint = added_constraint(planned->utilityStmt);
	IndexStmt  *index = constraint == NULL || constraint->contype != CONSTR_EXCLUSION ? NULL :
		raft_trees_index_of_exclusion((AlterTableStmt *) planned->utilityStmt, constraint);

	if (index != NULL)
		planned->utilityStmt = (Node *) index;
	return planned;
}

static void
execute_changed(const RaftUtility *call)
{
	RaftUtility changed = *call;
	Node	   *statement;

	changed.planned = copy_statement(call->planned);
	statement = changed.planned->utilityStmt;
	skip_validation(statement);
	raft_cover_statement(statement);
	if (IsA(statement, IndexStmt))
		raft_trees_give_index((IndexStmt *) statement);
	if (IsA(statement, DefineStmt) && ((DefineStmt *) statement)->kind == OBJECT_COLLATION)
		create_collation(&changed, (DefineStmt *) statement);
	else if (IsA(statement, AlterTableStmt))
		alter_table(&changed, (AlterTableStmt *) statement);
	else if (IsA(statement, CreateFunctionStmt))
		create_function(&changed, (CreateFunctionStmt *) statement);
	else if (!IsA(statement, ViewStmt) ||
			 !raft_loops_define_view((ViewStmt *) statement, call->text))
		raft_utility_next(&changed);
}

/* An index must not get a function by that path. */
static void
execute_with_path(const RaftUtility *call)
{
	const char *path = raft_trees_search_path(call->text);
	Node	   *statement = call->planned->utilityStmt;
	int			level;

	if (path == NULL || (must_follow_rows(statement) && !IsA(statement, AlterDomainStmt)))
	{
		execute_changed(call);
		return;
	}
	level = NewGUCNestLevel();
	raft_set_temporarily("search_path", path);
	execute_changed(call);
	AtEOXact_GUC(true, level);
}

void
raft_definitions_utility(const RaftUtility *call)
{
	if (is_executing && call->context != PROCESS_UTILITY_SUBCOMMAND && raft_replicates_database())
		execute_with_path(call);
	else
		raft_utility_next(call);
}
