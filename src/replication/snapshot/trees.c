/*-------------------------------------------------------------------------
 *
 * trees.c
 *	  Gives the objects that a snapshot has created their final expressions and queries.
 *
 * What PostgreSQL parses from a dump is not always what it has stored: an XML constant loses its
 * declaration, casts and parentheses move.  So from a source of the same major version we take the
 * stored trees themselves (portable_tree.c).  Otherwise those from the dump stay, without the
 * covers of covers.c.  All these objects are new or redefined, so no cache keeps an old tree.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/trees.h"

#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_am.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "parser/parse_utilcmd.h"
#include "parser/scanner.h"
#include "replication/snapshot/covers.h"
#include "replication/snapshot/portable_tree.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/system_objects.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* A column of type pg_node_tree.  In the queries its row is "x", and that of its relation "c". */
typedef struct Column
{
	const char *catalog;
	const char *name;
	const char *object;			/* class and OID of what identifies the row */
	const char *rest;			/* selects the rows */
	bool		has_covers;
} Column;

/* raft_pg has functions and views in pg_catalog, too, and its version may differ. */
#define IS_NOT_OWN(object) \
	" AND (" object ") NOT IN (SELECT classid, objid FROM pg_depend" \
	"  WHERE deptype = 'e' AND refobjid = " RAFT_EXTENSION_OID ")"

#define ITSELF		"x.tableoid, x.oid"
#define RELATION	"c.tableoid, c.oid"
#define FUNCTIONS	" WHERE pronamespace NOT IN " RAFT_LOCAL_SCHEMAS IS_NOT_OWN(ITSELF)
#define RULES		RAFT_OF_ANY_RELATION("ev_class") IS_NOT_OWN(RELATION)
#define DEFAULTS(among_stored) \
	RAFT_OF_RELATION("adrelid") " AND x.oid" among_stored "(SELECT d.oid FROM pg_attrdef d" \
	" JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum) WHERE attgenerated = 's')"

/* Their places in this array. */
enum
{
	BOUNDS,
	FUNCTION_DEFAULTS,
	FUNCTION_BODIES
};

static const Column columns[] = {
	{"pg_class", "relpartbound", ITSELF, RAFT_IN_SCHEMA("relnamespace"), false},
	{"pg_proc", "proargdefaults", ITSELF, FUNCTIONS, false},
	{"pg_proc", "prosqlbody", ITSELF, FUNCTIONS, false},
	{"pg_attrdef", "adbin", ITSELF, DEFAULTS(" IN "), true},
	{"pg_attrdef", "adbin", ITSELF, DEFAULTS(" NOT IN "), false},
	{"pg_constraint", "conbin", ITSELF, RAFT_OF_RELATION("conrelid"), true},
	{"pg_constraint", "conbin", ITSELF, RAFT_IN_SCHEMA("connamespace") " AND conrelid = 0", false},
	{"pg_partitioned_table", "partexprs", RELATION, RAFT_OF_RELATION("partrelid"), true},
	{"pg_policy", "polqual", ITSELF, RAFT_OF_RELATION("polrelid"), false},
	{"pg_policy", "polwithcheck", ITSELF, RAFT_OF_RELATION("polrelid"), false},
	{"pg_publication_rel", "prqual", ITSELF, RAFT_OF_RELATION("prrelid"), false},
	{"pg_rewrite", "ev_action", ITSELF, RULES, false},
	{"pg_rewrite", "ev_qual", ITSELF, RULES, false},
	{"pg_statistic_ext", "stxexprs", ITSELF, RAFT_OF_RELATION("stxrelid"), false},
	{"pg_trigger", "tgqual", ITSELF, RAFT_OF_RELATION("tgrelid") " AND NOT tgisinternal", false},
	{"pg_type", "typdefaultbin", ITSELF, RAFT_IN_SCHEMA("typnamespace"), false}
};

/* An index must have its trees before it is built. */
static const Column index_columns[] = {
	{"pg_index", "indexprs", RELATION, RAFT_OF_RELATION("indexrelid"), false},
	{"pg_index", "indpred", RELATION, RAFT_OF_RELATION("indexrelid"), false}
};

/* The comparisons that expressions use, outside pg_catalog: as printed, and their schemas. */
#define COMPARISONS \
	" FROM pg_operator x JOIN pg_depend ON (refclassid, refobjid) = (x.tableoid, x.oid)" \
	RAFT_IN_SCHEMA("oprnamespace") " AND oprnamespace <> 'pg_catalog'::regnamespace" \
	" AND classid <> 'pg_amop'::regclass AND (oprname = '=' OR ARRAY[x.oid, oprnegate] &&" \
	"  ARRAY(SELECT amopopr FROM pg_amop WHERE amopmethod = " CppAsString2(BTREE_AM_OID) "))"
#define NAMES_OF_COMPARISONS \
	"SELECT DISTINCT format('%s.%s', oprnamespace::regnamespace, oprname)" COMPARISONS
#define SCHEMAS_OF_COMPARISONS \
	"SELECT string_agg(DISTINCT oprnamespace::regnamespace::text, ', ')" COMPARISONS

/* What the source has; all NULL if we cannot use its trees. */
static struct
{
	PGresult   *rows[lengthof(columns)];
	PGresult   *index_rows[lengthof(index_columns)];
	PGresult   *comparisons;
	char	   *search_path;
}			source;

/* --- reading --- */

/* A query for the identity of each row that has a tree, and one more value, as strcmp() sorts. */
static char *
select_rows(const Column *column, const char *value, const char *condition)
{
	return psprintf("SELECT (pg_identify_object(%s, 0)).identity COLLATE \"C\", %s FROM %s x %s"
					" AND x.%s IS NOT NULL AND %s ORDER BY 1",
					column->object, value, column->catalog, column->rest, column->name, condition);
}

#define IS_DEFINED \
	"(SELECT id >= " RAFT_FIRST_USER_OID " OR id IN (%s) FROM (SELECT %s) o(class, id))"

static PGresult *
read_column(const Column *column, const char *redefined)
{
	return raft_remote_query(select_rows(column,
										 psprintf(RAFT_SCHEMA ".portable_tree(x.%s)", column->name),
										 psprintf(IS_DEFINED, redefined, column->object)));
}

void
raft_trees_read(const char *redefined)
{
	PGresult   *path;

	if (!raft_remote_is_alike())
		return;
	for (int i = 0; i < (int) lengthof(columns); i++)
		source.rows[i] = read_column(&columns[i], redefined);
	for (int i = 0; i < (int) lengthof(index_columns); i++)
		source.index_rows[i] = read_column(&index_columns[i], redefined);
	source.comparisons = raft_remote_query(NAMES_OF_COMPARISONS);
	path = raft_remote_query(SCHEMAS_OF_COMPARISONS);
	source.search_path = raft_remote_value(path, 0, 0);
	PQclear(path);
}

/* Returns the tree of the source's row with this identity, for this node; NULL if there is none. */
static char *
find_tree(const PGresult *rows, const char *identity)
{
	for (int low = 0, high = PQntuples(rows); low < high;)
	{
		int			middle = low + (high - low) / 2;
		int			order = strcmp(PQgetvalue(rows, middle, 0), identity);

		if (order == 0)
			return raft_tree_translate(PQgetvalue(rows, middle, 1));
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return NULL;
}

/* --- while the objects are created --- */

void
raft_trees_give_index(IndexStmt *statement)
{
	char	   *name = quote_qualified_identifier(statement->relation->schemaname,
												  statement->idxname);
	char	   *keys = find_tree(source.index_rows[0], name);
	char	   *predicate = find_tree(source.index_rows[1], name);
	List	   *expressions = keys != NULL ? stringToNode(keys) : NIL;
	ListCell   *cell;

	if (keys == NULL && predicate == NULL)
		return;
	foreach(cell, statement->indexParams)
	{
		IndexElem  *key = lfirst_node(IndexElem, cell);

		if (key->expr == NULL)
			continue;
		if (expressions == NIL)
			elog(ERROR, "index %s has too few expressions", name);
		key->expr = linitial(expressions);
		expressions = list_delete_first(expressions);
	}
	statement->whereClause = predicate != NULL ? stringToNode(predicate) : NULL;
	statement->transformed = true;
}

/* ALTER TABLE cannot take trees.  So it transforms constants, and we take its index from there. */
IndexStmt *
raft_trees_index_of_exclusion(AlterTableStmt *statement, Constraint *constraint)
{
	List	   *before;
	List	   *after;
	ListCell   *cell;

	if (source.index_rows[0] == NULL)
		return NULL;
	foreach(cell, constraint->exclusions)
	{
		IndexElem  *key = linitial_node(IndexElem, lfirst(cell));
		A_Const    *null = makeNode(A_Const);

		null->isnull = true;
		if (key->expr != NULL)
			key->expr = (Node *) null;
	}
	constraint->where_clause = NULL;
	statement = transformAlterTableStmt(RangeVarGetRelid(statement->relation, ShareLock, false),
										statement, "", &before, &after);
	return castNode(IndexStmt, llast_node(AlterTableCmd, statement->cmds)->def);
}

static void
give_function(const char *identity, int column, int number)
{
	char	   *tree = find_tree(source.rows[column], identity);
	Relation	catalog;
	Datum		function;

	if (tree == NULL)
		return;
	CommandCounterIncrement();
	function = DirectFunctionCall1(regprocedurein, CStringGetDatum(identity));
	catalog = table_open(ProcedureRelationId, RowExclusiveLock);
	raft_catalog_set(catalog, SearchSysCacheCopy1(PROCOID, function), number,
					 CStringGetTextDatum(tree));
	table_close(catalog, RowExclusiveLock);
}

void
raft_trees_give_function(const char *identity)
{
	give_function(identity, FUNCTION_DEFAULTS, Anum_pg_proc_proargdefaults);
	give_function(identity, FUNCTION_BODIES, Anum_pg_proc_prosqlbody);
}

char *
raft_trees_bound(const RangeVar *partition)
{
	return find_tree(source.rows[BOUNDS],
					 quote_qualified_identifier(partition->schemaname, partition->relname));
}

/* --- operators without a place for their schemas --- */

/* Is this where the name of an operator begins, which may compare two rows? */
static bool
may_compare_rows(const char *text, int location)
{
	static const char *const rights[] = {") ROW(", ") ANY (", ") ALL (", ") ( ", ") (( "};
	static const char left[] = ") OPERATOR(";
	int			start = location - (int) strlen(left);
	const char *end;

	if (start < 0 || strncmp(text + start, left, strlen(left)) != 0)
		return false;
	end = text + location;
	for (bool is_quoted = false; *end != '\0' && (is_quoted || *end != ')'); end++)
		is_quoted ^= *end == '"';
	for (int i = 0; i < (int) lengthof(rights); i++)
	{
		if (strncmp(end, rights[i], strlen(rights[i])) == 0)
			return raft_remote_contains(source.comparisons,
										pnstrdup(text + location, end - text - location));
	}
	return false;
}

/* PostgreSQL prints the operator of the first fields, and then seeks all others in its schema. */
const char *
raft_trees_unqualify(const char *statement)
{
	core_yy_extra_type extra;
	core_yyscan_t scanner;
	core_YYSTYPE value;
	YYLTYPE		location;
	char	   *changed;
	int			token;

	if (source.search_path == NULL || strstr(statement, ") OPERATOR(") == NULL)
		return statement;
	changed = pstrdup(statement);
	scanner = scanner_init(statement, &extra, &ScanKeywords, ScanKeywordTokens);
	for (int last = 0; (token = core_yylex(&value, &location, scanner)) != 0; last = location)
	{
		if (token == '.' && may_compare_rows(statement, last))
			memset(changed + last, ' ', location + 1 - last);
	}
	scanner_finish(scanner);
	return changed;
}

/*
 * The last two stand for rows and subqueries.  With a search path the parser may take another
 * role's function for one of PostgreSQL, but we keep nothing of that tree.
 */
const char *
raft_trees_search_path(const char *statement)
{
	static const char *const constructs[] =
	{"IS DISTINCT FROM", "NULLIF(", "CASE ", "USING (", "ROW(", "( "};

	for (int i = 0; source.search_path != NULL && i < (int) lengthof(constructs); i++)
	{
		if (strstr(statement, constructs[i]) != NULL)
			return source.search_path;
	}
	return NULL;
}

/* --- at the end --- */

/* Without a tree of the source, uncovers the row's own. */
static void
store(Relation catalog, int number, ItemPointer place, const char *tree)
{
	TupleTableSlot *slot = table_slot_create(catalog, NULL);
	bool		null = false;

	if (!table_tuple_fetch_row_version(catalog, place, SnapshotAny, slot))
		elog(ERROR, "could not find a row of %s", RelationGetRelationName(catalog));
	if (tree == NULL)
		tree = raft_uncover(TextDatumGetCString(slot_getattr(slot, number, &null)));
	if (tree != NULL)
		raft_catalog_set(catalog, ExecCopySlotHeapTuple(slot), number, CStringGetTextDatum(tree));
	ExecDropSingleTupleTableSlot(slot);
}

/* The source's rows may be NULL. */
static void
apply_column(const Column *column, const PGresult *theirs)
{
	Relation	catalog = table_open(get_relname_relid(column->catalog, PG_CATALOG_NAMESPACE),
									 RowExclusiveLock);
	int			number = get_attnum(RelationGetRelid(catalog), column->name);
	SPITupleTable *rows;
	MemoryContext context;

	SPI_connect();
	if (SPI_execute(select_rows(column, "x.ctid", "true"), false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read %s", column->catalog);
	rows = SPI_tuptable;
	context = AllocSetContextCreate(CurrentMemoryContext, "raft_pg tree", ALLOCSET_DEFAULT_SIZES);
	MemoryContextSwitchTo(context);
	for (uint64 i = 0; i < rows->numvals; i++)
	{
		const char *tree = find_tree(theirs, SPI_getvalue(rows->vals[i], rows->tupdesc, 1));
		bool		null;
		Datum		place = SPI_getbinval(rows->vals[i], rows->tupdesc, 2, &null);

		if (tree != NULL || column->has_covers)
			store(catalog, number, (ItemPointer) DatumGetPointer(place), tree);
		MemoryContextReset(context);
		CHECK_FOR_INTERRUPTS();
	}
	SPI_finish();
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}

void
raft_trees_apply(void)
{
	for (int i = 0; i < (int) lengthof(columns); i++)
	{
		if (PQntuples(source.rows[i]) > 0 || columns[i].has_covers)
			apply_column(&columns[i], source.rows[i]);
	}
}
