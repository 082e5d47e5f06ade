/*-------------------------------------------------------------------------
 *
 * upgrade_script.c
 *	  Turns a script of "pg_dump --binary-upgrade" into one for a running server.
 *
 * An ordinary dump recreates what the source was meant to be: it runs the scripts of extensions,
 * and derives a child's columns from its parents.  That for pg_upgrade recreates what it is: each
 * member of an extension, and each column in its place, even a dropped one.  But it also prepares
 * for the source's files, with their OIDs and transaction ids, and expects a commit after each
 * statement.  Here we take that out.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/upgrade_script.h"

#include "catalog/namespace.h"
#include "lib/stringinfo.h"
#include "replication/snapshot/loops.h"
#include "replication/snapshot/nesting.h"
#include "replication/snapshot/remote.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

typedef struct NewIndex
{
	Oid			oid;			/* on the source */
	char	   *statements;
} NewIndex;

typedef struct Conversion
{
	const char *script;
	StringInfoData out;			/* each statement ends with a semicolon */
	StringInfoData defaults;	/* of domains: these follow all other statements */
	StringInfoData checks;		/* and these come last */
	List	   *indexes;		/* consecutive NewIndexes that are not yet in "out" */
	StringInfoData alterations; /* the statements between these */
	Oid			next_index;		/* what the script has last said about the next one */
	const char *set_tablespace;
} Conversion;

/* --- what is left out --- */

static bool
is_unwanted_command(const AlterTableCmd *command)
{
	switch (command->subtype)
	{
		case AT_AddConstraint:	/* missing.c keeps their order */
			return castNode(Constraint, command->def)->contype == CONSTR_FOREIGN;
		case AT_EnableTrig:		/* may name an internal trigger by its OID: see corrections.c */
		case AT_EnableAlwaysTrig:
		case AT_EnableReplicaTrig:
		case AT_DisableTrig:
			return true;
		default:
			return false;
	}
}

/* The owner of these has been a superuser, but need not be one now: see grants.c. */
static bool
needs_superuser(const AlterOwnerStmt *statement)
{
	return statement->objectType == OBJECT_EVENT_TRIGGER || statement->objectType == OBJECT_FDW ||
		statement->objectType == OBJECT_PUBLICATION;
}

static bool
is_unwanted(Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_SelectStmt:		/* OIDs, values that old rows lack, empty extensions */
		case T_AlterEnumStmt:	/* see add_enum() */
		case T_DropStmt:		/* of an extension */
		case T_AlterExtensionContentsStmt:	/* see dumped_catalogs.c */
			return true;
		case T_UpdateStmt:		/* describes the source's file */
			return strcmp(((UpdateStmt *) statement)->relation->relname, "pg_class") == 0;
		case T_CreateAmStmt:
			return strcmp(((CreateAmStmt *) statement)->amname, "raft_log") == 0;
		case T_AlterOwnerStmt:
			return needs_superuser((AlterOwnerStmt *) statement) ||
				((AlterOwnerStmt *) statement)->objectType == OBJECT_COLLATION; /* may be missing */
		case T_AlterTableStmt:
			return is_unwanted_command(linitial(((AlterTableStmt *) statement)->cmds));
		default:
			return false;
	}
}

/* --- what is changed --- */

/* Appends the script from one position to another as the end of a statement. */
static void
append_part(StringInfo out, const char *script, int begin, int end)
{
	appendBinaryStringInfo(out, script + begin, end - begin);
	appendStringInfoChar(out, ';');
}

#define CREATE_ENUM \
	"SELECT format('CREATE TYPE %%s AS ENUM (%%s); UPDATE pg_enum SET oid = l.oid" \
	"   FROM unnest(%%L::name[], %%L::oid[]) l(label, oid)" \
	"   WHERE enumtypid = %%L::regtype AND enumlabel = label;', t," \
	"  string_agg(quote_literal(enumlabel), ', ' ORDER BY enumsortorder)," \
	"  array_agg(enumlabel), array_agg(e.oid), t)" \
	" FROM (VALUES (%s)) v(t) LEFT JOIN pg_enum e ON enumtypid = t::regtype GROUP BY t"

/*
 * The script adds the labels later, but then they could not be used in the same transaction.  They
 * keep their OIDs, because those decide in which hash partition a row is.
 */
static void
add_enum(Conversion *conversion, const CreateEnumStmt *statement)
{
	char	   *name = quote_literal_cstr(NameListToQuotedString(statement->typeName));
	PGresult   *row = raft_remote_query(psprintf(CREATE_ENUM, name));

	appendStringInfoString(&conversion->out, PQgetvalue(row, 0, 0));
	PQclear(row);
}

/*
 * A domain gets its checks last, because PostgreSQL also applies them to constants in definitions,
 * such as partition bounds, which may have aged.  Its default may need the domain itself.  Both are
 * at the end of the statement.  Without a default it takes none from the domain below it.
 */
static void
add_domain(Conversion *conversion, const CreateDomainStmt *statement, int begin, int end)
{
	for (int i = list_length(statement->constraints) - 1; i >= 0; i--)
	{
		const Constraint *constraint = list_nth_node(Constraint, statement->constraints, i);
		bool		is_check = constraint->contype == CONSTR_CHECK;
		StringInfo	later = is_check ? &conversion->checks : &conversion->defaults;

		if (!is_check && constraint->contype != CONSTR_DEFAULT)
			break;
		appendStringInfo(later, "ALTER DOMAIN %s %s ",
						 NameListToQuotedString(statement->domainname), is_check ? "ADD" : "SET");
		append_part(later, conversion->script, constraint->location, end);
		end = constraint->location;
	}
	append_part(&conversion->out, conversion->script, begin, end);
}

/* Returns statements that give the functions of a new range type their names on the source. */
#define RENAME_CONSTRUCTORS \
	"SELECT concat(string_agg(format('WITH p AS (UPDATE pg_proc" \
	"    SET proname = %%L, pronamespace = %%L::regnamespace" \
	"    WHERE prorettype = %%L::regtype AND prosrc = %%L RETURNING tableoid, oid, pronamespace)" \
	"   UPDATE pg_depend SET refobjid = pronamespace FROM p" \
	"    WHERE (classid, objid, refclassid) = (p.tableoid, p.oid, %%L::regclass);'," \
	"  proname, pronamespace::regnamespace, prorettype::regtype, prosrc, 'pg_namespace'), ''))" \
	" FROM pg_range JOIN pg_type r ON r.oid = rngtypid" \
	"  JOIN pg_type t ON t.oid IN (rngtypid, rngmultitypid)" \
	"  JOIN pg_depend ON (refclassid, refobjid, deptype) = (t.tableoid, t.oid, 'i')" \
	"  JOIN pg_proc p ON (p.tableoid, p.oid) = (classid, objid)" \
	" WHERE (r.typnamespace, r.typname) = (%s::regnamespace, %s)" \
	"  AND (pronamespace, pronamespace, proname) <> (r.typnamespace, t.typnamespace, t.typname)"

/* They do not follow when the type is renamed or moved, and other definitions may call them. */
static void
rename_constructors(Conversion *conversion, const CreateRangeStmt *statement)
{
	const char *schema = quote_identifier(strVal(linitial(statement->typeName)));
	const char *name = strVal(llast(statement->typeName));
	PGresult   *row = raft_remote_query(psprintf(RENAME_CONSTRUCTORS, quote_literal_cstr(schema),
												 quote_literal_cstr(name)));

	appendStringInfoString(&conversion->out, PQgetvalue(row, 0, 0));
	PQclear(row);
}

/* --- the order of indexes --- */

#define SETS_INDEX_OID	"binary_upgrade_set_next_index_pg_class_oid('"

static bool
creates_index(Node *statement)
{
	const AlterTableCmd *command = IsA(statement, AlterTableStmt) ?
		linitial(((AlterTableStmt *) statement)->cmds) : NULL;
	ConstrType	type;

	if (command == NULL || command->subtype != AT_AddConstraint)
		return IsA(statement, IndexStmt);
	type = castNode(Constraint, command->def)->contype;
	return type == CONSTR_PRIMARY || type == CONSTR_UNIQUE || type == CONSTR_EXCLUSION;
}

static int
compare_indexes(const ListCell *a, const ListCell *b)
{
	return oid_cmp(&((NewIndex *) lfirst(a))->oid, &((NewIndex *) lfirst(b))->oid);
}

static void
flush_indexes(Conversion *conversion)
{
	ListCell   *cell;

	if (conversion->indexes == NIL)
		return;
	list_sort(conversion->indexes, compare_indexes);
	foreach(cell, conversion->indexes)
		appendStringInfoString(&conversion->out, ((NewIndex *) lfirst(cell))->statements);
	appendStringInfo(&conversion->out, "%s;%s", conversion->set_tablespace,
					 conversion->alterations.data);
	conversion->indexes = NIL;
	resetStringInfo(&conversion->alterations);
}

/*
 * PostgreSQL checks a row against the indexes in the order of their OIDs, which decides what error
 * the client gets, and pg_dump sorts them by name.  So we hold them back, and create them in the
 * source's order; but none before an object that it may need, or an index that it may name.
 * Returns true if the statement is held back.
 */
static bool
hold_back(Conversion *conversion, Node *statement, const char *text)
{
	if (creates_index(statement))
	{
		NewIndex   *index = palloc(sizeof(NewIndex));

		if (strstr(text, "::regclass") != NULL)
			flush_indexes(conversion);
		*index = (NewIndex) {conversion->next_index,
			psprintf("%s;%s;", conversion->set_tablespace, text)};
		conversion->indexes = lappend(conversion->indexes, index);
		return true;
	}
	if (conversion->indexes != NIL &&
		(IsA(statement, AlterTableStmt) || IsA(statement, AlterObjectDependsStmt)))
	{
		appendStringInfo(&conversion->alterations, "%s;", text);
		return true;
	}
	if (!IsA(statement, VariableSetStmt))
		flush_indexes(conversion);
	else if (strcmp(((VariableSetStmt *) statement)->name, "default_tablespace") == 0)
		conversion->set_tablespace = text;
	return false;
}

/* --- the script --- */

static void
convert(Conversion *conversion, const RawStmt *raw)
{
	int			begin = raw->stmt_location;
	int			end = begin + raw->stmt_len;
	const char *text = pnstrdup(conversion->script + begin, raw->stmt_len);
	const char *sets_oid = strstr(text, SETS_INDEX_OID);
	const char *empty_view = IsA(raw->stmt, CreateTableAsStmt) ?
		raft_loops_empty_view(((CreateTableAsStmt *) raw->stmt)->into->rel) : NULL;

	if (sets_oid != NULL)
		conversion->next_index = atooid(sets_oid + strlen(SETS_INDEX_OID));
	if (is_unwanted(raw->stmt) || hold_back(conversion, raw->stmt, text))
		return;
	if (empty_view != NULL)
		appendStringInfoString(&conversion->out, empty_view);
	else if (IsA(raw->stmt, CreateEnumStmt))
		add_enum(conversion, (CreateEnumStmt *) raw->stmt);
	else if (IsA(raw->stmt, CreateDomainStmt))
		add_domain(conversion, (CreateDomainStmt *) raw->stmt, begin, end);
	else
		append_part(&conversion->out, conversion->script, begin, end);

	if (IsA(raw->stmt, CreateRangeStmt))
		rename_constructors(conversion, (CreateRangeStmt *) raw->stmt);
}

char *
raft_upgrade_script_convert(const char *script)
{
	Conversion	conversion = {.script = script,.set_tablespace = ""};
	MemoryContext trees =
		AllocSetContextCreate(CurrentMemoryContext, "raft_pg script", ALLOCSET_DEFAULT_SIZES);
	MemoryContext context;
	ListCell   *cell;

	initStringInfo(&conversion.out);
	context = MemoryContextSwitchTo(trees);
	initStringInfo(&conversion.defaults);
	initStringInfo(&conversion.checks);
	initStringInfo(&conversion.alterations);
	foreach(cell, raft_nesting_outline(script))
		convert(&conversion, lfirst_node(RawStmt, cell));
	flush_indexes(&conversion);
	appendStringInfo(&conversion.out, "%s%s", conversion.defaults.data, conversion.checks.data);
	MemoryContextSwitchTo(context);
	MemoryContextDelete(trees);
	return conversion.out.data;
}
