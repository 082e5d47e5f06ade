/*-------------------------------------------------------------------------
 *
 * nesting.c
 *	  Parses definitions that are nested too deeply for PostgreSQL's grammar.
 *
 * PostgreSQL prints parentheses around each operator, so it can store an expression that its parser
 * has no room to read again.  We cut such a text into pieces, parse each alone, and join the trees.
 * In the text, "$1.x" and blanks take the place of the first piece, so that all else keeps its
 * position.  That parses into a node which, without the field, stands for just its argument.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/nesting.h"

#include "access/xact.h"
#include "nodes/nodeFuncs.h"
#include "parser/scanner.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"
#include "utils/snapmgr.h"

/* The parser has room for 10,000 symbols, and a level takes a few. */
#define MAX_LEVELS		500

/* No function has so many parameters. */
#define FIRST_PIECE		1000

/* --- cutting --- */

/* What is in one pair of parentheses or brackets. */
typedef struct Bracket
{
	int			begin;
	int			levels;			/* that it has within it */
	bool		is_expression;
} Bracket;

/* Keywords are printed in upper case, and names are not, unless they are quoted. */
static bool
is_one_of(const char *token, const char *keywords)
{
	int			length = (int) strspn(token, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
	char		word[NAMEDATALEN];

	snprintf(word, sizeof(word), " %.*s ", length, token);
	return strstr(keywords, word) != NULL;
}

/* After a name, and after other keywords, parentheses belong to some other syntax. */
static bool
precedes_operand(const char *token)
{
	return strchr("()[,+-*/<>=~!@#%^&|`?", *token) != NULL ||
		is_one_of(token, " AND ELSE NOT OR THEN WHEN ");
}

static bool
is_no_expression(const char *token)
{
	return *token == ',' || is_one_of(token, " EXCEPT INTERSECT JOIN SELECT UNION VALUES WITH ");
}

static void
cut_piece(char *text, int begin, int end, List **pieces)
{
	char	   *mark = psprintf("$%d.x", FIRST_PIECE + list_length(*pieces));

	*pieces = lappend(*pieces, psprintf("SELECT (%s)", pnstrdup(text + begin, end - begin)));
	memset(text + begin, ' ', end - begin);
	memcpy(text + begin, mark, strlen(mark));
}

/* Returns the text without the pieces.  A piece may lack earlier ones. */
static char *
cut(const char *original, List **pieces)
{
	char	   *text = pstrdup(original);
	core_yy_extra_type extra;
	core_yyscan_t scanner = scanner_init(original, &extra, &ScanKeywords, ScanKeywordTokens);
	core_YYSTYPE value;
	YYLTYPE		location;
	List	   *open = list_make1(palloc0(sizeof(Bracket)));
	int			token;

	for (int last = 0; (token = core_yylex(&value, &location, scanner)) != 0; last = location)
	{
		Bracket    *bracket = llast(open);

		if (token == '(' || token == '[')
		{
			bracket = palloc0(sizeof(Bracket));
			bracket->begin = location + 1;
			bracket->is_expression = token == '(' && precedes_operand(original + last);
			open = lappend(open, bracket);
		}
		else if ((token == ')' || token == ']') && list_length(open) > 1)
		{
			bool		is_cut = bracket->is_expression && bracket->levels >= MAX_LEVELS;
			Bracket    *outer = llast(open = list_delete_last(open));

			if (is_cut)
				cut_piece(text, bracket->begin, location, pieces);
			outer->levels = Max(outer->levels, is_cut ? 1 : bracket->levels + 1);
			pfree(bracket);
		}
		else if (bracket->is_expression && is_no_expression(original + location))
			bracket->is_expression = false;
	}
	scanner_finish(scanner);
	return text;
}

List *
raft_nesting_outline(const char *script)
{
	List	   *pieces = NIL;

	return pg_parse_query(cut(script, &pieces));
}

/* --- joining --- */

#define FIELD(node, name)	{T_##node, offsetof(node, name)}

/* The ways from DDL to its expressions and queries.  PostgreSQL's walker knows the rest. */
static const struct
{
	NodeTag		node;
	size_t		offset;
}			fields[] = {
	FIELD(AlterDomainStmt, def), FIELD(AlterPublicationStmt, pubobjects),
	FIELD(AlterTableCmd, def), FIELD(AlterTableStmt, cmds), FIELD(ColumnDef, constraints),
	FIELD(Constraint, exclusions), FIELD(Constraint, raw_expr), FIELD(Constraint, where_clause),
	FIELD(CreateDomainStmt, constraints), FIELD(CreateForeignTableStmt, base.tableElts),
	FIELD(CreateFunctionStmt, parameters), FIELD(CreateFunctionStmt, sql_body),
	FIELD(CreatePolicyStmt, qual), FIELD(CreatePolicyStmt, with_check),
	FIELD(CreateStatsStmt, exprs), FIELD(CreateStmt, partspec), FIELD(CreateStmt, tableElts),
	FIELD(CreateTableAsStmt, query), FIELD(CreateTrigStmt, whenClause),
	FIELD(FunctionParameter, defexpr), FIELD(IndexStmt, indexParams), FIELD(IndexStmt, whereClause),
	FIELD(PartitionElem, expr), FIELD(PartitionSpec, partParams),
	FIELD(PublicationObjSpec, pubtable), FIELD(PublicationTable, whereClause),
	FIELD(ReturnStmt, returnval), FIELD(RuleStmt, actions), FIELD(RuleStmt, whereClause),
	FIELD(StatsElem, expr), FIELD(ViewStmt, query)
};

static Node *
parse_piece(const char *piece)
{
	SelectStmt *query = castNode(SelectStmt, linitial_node(RawStmt, pg_parse_query(piece))->stmt);

	return linitial_node(ResTarget, query->targetList)->val;
}

static bool
join(Node *node, void *pieces)
{
	A_Indirection *mark = (A_Indirection *) node;
	bool		is_listed = false;

	if (node == NULL || IsA(node, NotifyStmt) || IsA(node, AlterObjectDependsStmt))
		return false;
	if (IsA(node, A_Indirection) && IsA(mark->arg, ParamRef) &&
		((ParamRef *) mark->arg)->number >= FIRST_PIECE)
	{
		mark->arg = parse_piece(list_nth(pieces, ((ParamRef *) mark->arg)->number - FIRST_PIECE));
		mark->indirection = NIL;
	}
	for (int i = 0; i < (int) lengthof(fields); i++)
	{
		if (fields[i].node != nodeTag(node))
			continue;
		(void) join(*(Node **) ((char *) node + fields[i].offset), pieces);
		is_listed = true;
	}
	return !is_listed && raw_expression_tree_walker(node, join, pieces);
}

static List *
parse(const char *outline, List *pieces)
{
	List	   *statements = pg_parse_query(outline);
	ListCell   *cell;

	foreach(cell, pieces != NIL ? statements : NIL)
		(void) join(lfirst_node(RawStmt, cell)->stmt, pieces);
	return statements;
}

List *
raft_nesting_parse(const char *statement)
{
	List	   *pieces = NIL;
	const char *outline = cut(statement, &pieces);

	return parse(outline, pieces);
}

/* SPI takes only text. */
static void
execute(RawStmt *statement, const char *text)
{
	List	   *queries;

	CommandCounterIncrement();
	PushActiveSnapshot(GetTransactionSnapshot());
	queries = pg_analyze_and_rewrite_fixedparams(statement, text, NULL, 0, NULL);
	ProcessUtility(linitial(pg_plan_queries(queries, text, 0, NULL)), text, false,
				   PROCESS_UTILITY_QUERY, NULL, NULL, None_Receiver, NULL);
	PopActiveSnapshot();
	CommandCounterIncrement();
}

bool
raft_nesting_execute(const char *statement)
{
	List	   *pieces = NIL;
	const char *outline = strlen(statement) > 2 * MAX_LEVELS ? cut(statement, &pieces) : NULL;
	ListCell   *cell;

	if (pieces == NIL)
		return false;
	foreach(cell, parse(outline, pieces))
		execute(lfirst_node(RawStmt, cell), statement);
	return true;
}
