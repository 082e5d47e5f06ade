/*-------------------------------------------------------------------------
 *
 * text.c
 *	  The text of a statement, such that it means on other nodes what it has meant here.
 *
 * Other nodes get our settings as they are when the statement is executed.  But it may have been
 * parsed long before: it follows a SET in the same string, or was prepared, or PL/pgSQL has kept it.
 * Only standard_conforming_strings changes what the raw parser makes of a text, and nothing records
 * its value at that time.  So we find out which value leads to the statement that we have.
 *
 * SESSION_USER would mean the applier's user, a superuser.  So we put the role's name in its place.
 * Likewise copied.c replaces the names of temporary tables.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/text.h"

#include "miscadmin.h"
#include "parser/analyze.h"
#include "parser/parser.h"
#include "replication/ddl/copied.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/session.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#define STRINGS_SETTING		"standard_conforming_strings"
#define SESSION_KEYWORD		"session_user"

/* The statement's part of the query string, which begins at *location. */
static char *
own_text(const RaftUtility *call, int *location)
{
	int			length = call->planned->stmt_len;
	const char *text;

	*location = call->planned->stmt_location;
	text = CleanQuerytext(call->text, location, &length);
	return pnstrdup(text, length);
}

char *
raft_ddl_own_text(const RaftUtility *call)
{
	int			location;

	return own_text(call, &location);
}

CreateTableAsStmt *
raft_ddl_new_view(Node *statement)
{
	if (IsA(statement, ExplainStmt) && IsA(((ExplainStmt *) statement)->query, Query))
		statement = ((Query *) ((ExplainStmt *) statement)->query)->utilityStmt;
	if (statement == NULL || !IsA(statement, CreateTableAsStmt) ||
		((CreateTableAsStmt *) statement)->objtype != OBJECT_MATVIEW)
		return NULL;
	return (CreateTableAsStmt *) statement;
}

/* --- string constants --- */

/* Until the end of the caller's nesting level.  Since 19, the setting is always on. */
static void
set(const char *name, const char *value)
{
	(void) set_config_option(name, value, PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, DEBUG5,
							 false);
}

static bool
has_standard_strings(void)
{
	return strcmp(GetConfigOption(STRINGS_SETTING, false, false), "on") == 0;
}

static void
use_other_strings(void)
{
	set(STRINGS_SETTING, has_standard_strings() ? "off" : "on");
}

static bool
is_about_text(int code)
{
	int			category = ERRCODE_TO_CATEGORY(code);

	return category == ERRCODE_SYNTAX_ERROR_OR_ACCESS_RULE_VIOLATION ||
		category == ERRCODE_DATA_EXCEPTION || category == ERRCODE_FEATURE_NOT_SUPPORTED;
}

/* NULL unless it is one statement.  The raw parser holds nothing that an error would leak. */
static RawStmt *
try_parse(const char *text)
{
	MemoryContext context = CurrentMemoryContext;
	List	   *volatile parsed = NIL;

	PG_TRY();
	{
		parsed = raw_parser(text, RAW_PARSE_DEFAULT);
	}
	PG_CATCH();
	{
		if (!is_about_text(geterrcode()))
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
	}
	PG_END_TRY();
	return list_length(parsed) == 1 ? linitial(parsed) : NULL;
}

/* The client has had the warnings. */
static RawStmt *
parse(const char *text, bool has_other_strings)
{
	int			level = NewGUCNestLevel();
	RawStmt    *parsed;

	set("client_min_messages", "error");
	if (RAFT_HAS_NONSTANDARD_STRINGS)
		set("escape_string_warning", "off");
	set("backslash_quote", "on");
	if (has_other_strings)
		use_other_strings();
	parsed = try_parse(text);
	AtEOXact_GUC(false, level);
	return parsed;
}

static Node *
analyze(const RaftUtility *call, RawStmt *parsed, const char *text)
{
	return parse_analyze_fixedparams(parsed, text, NULL, 0, call->environment)->utilityStmt;
}

/* The query of a materialized view is analyzed before it reaches us. */
static bool
leads_to_statement(const RaftUtility *call, RawStmt *parsed, const char *text)
{
	const CreateTableAsStmt *view = raft_ddl_new_view(call->planned->utilityStmt);
	const CreateTableAsStmt *candidate;

	if (view == NULL)
		return equal(parsed->stmt, call->planned->utilityStmt);
	candidate = raft_ddl_new_view(analyze(call, parsed, text));
	return candidate != NULL && equal(candidate->into, view->into);
}

bool
raft_ddl_has_other_strings(const RaftUtility *call)
{
	const char *text = raft_ddl_own_text(call);
	RawStmt    *usual;
	RawStmt    *other;

	/* U&'..' is an error unless the setting is on */
	if (!RAFT_HAS_NONSTANDARD_STRINGS || (strchr(text, '\\') == NULL && strstr(text, "&'") == NULL))
		return false;
	usual = parse(text, false);
	other = parse(text, true);
	if (usual == NULL || other == NULL)
		return other != NULL;
	return !equal(usual, other) && !leads_to_statement(call, usual, text) &&
		leads_to_statement(call, other, text);
}

Node *
raft_ddl_analyze_again(const RaftUtility *call)
{
	const char *text = raft_ddl_own_text(call);
	RawStmt    *parsed = parse(text, raft_ddl_has_other_strings(call));

	if (parsed == NULL)
		elog(ERROR, "could not parse the statement again");
	return analyze(call, parsed, text);
}

/* --- replacements --- */

typedef struct Replacement
{
	int			begin;
	int			end;
	const char *text;
} Replacement;

List *
raft_ddl_replace(List *replacements, int begin, int end, const char *text)
{
	Replacement *added = palloc(sizeof(Replacement));

	*added = (Replacement) {begin, end, text};
	return lappend(replacements, added);
}

static int
compare_replacements(const ListCell *a, const ListCell *b)
{
	return ((Replacement *) lfirst(a))->begin - ((Replacement *) lfirst(b))->begin;
}

static List *
replace_session_user(Node *statement, const char *text, int offset)
{
	List	   *replacements = NIL;
	ListCell   *cell;

	foreach(cell, raft_ddl_named_roles(statement))
	{
		const RoleSpec *role = lfirst(cell);
		int			at;

		if (role == NULL || role->roletype != ROLESPEC_SESSION_USER)
			continue;
		at = role->location - offset;
		if (at < 0 || at > (int) strlen(text) ||
			pg_strncasecmp(text + at, SESSION_KEYWORD, strlen(SESSION_KEYWORD)) != 0)
			elog(ERROR, "could not find SESSION_USER in the text of the statement");
		replacements =
			raft_ddl_replace(replacements, role->location, role->location + strlen(SESSION_KEYWORD),
							 quote_identifier(GetUserNameFromId(GetSessionUserId(), false)));
	}
	return replacements;
}

/* The parser can use one role for two purposes. */
static void
append_text(StringInfo out, const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;
	int			offset;
	const char *text = own_text(call, &offset);
	List	   *replacements =
		raft_copied_replace(replace_session_user(statement, text, offset), statement, text, offset);
	int			done = 0;
	ListCell   *cell;

	list_sort(replacements, compare_replacements);
	foreach(cell, replacements)
	{
		const Replacement *replacement = lfirst(cell);

		if (replacement->begin - offset < done)
			continue;
		appendBinaryStringInfo(out, text + done, replacement->begin - offset - done);
		appendStringInfo(out, " %s ", replacement->text);
		done = replacement->end - offset;
	}
	appendStringInfoString(out, text + done);
}

void
raft_ddl_encode_text(StringInfo out, const RaftUtility *call)
{
	bool		has_other_strings = raft_ddl_has_other_strings(call);
	int			level = NewGUCNestLevel();
	StringInfoData text;

	initStringInfo(&text);
	if (has_other_strings)
		use_other_strings();
	append_text(&text, call);
	raft_ddl_encode(out, text.data, text.len);
	AtEOXact_GUC(false, level);
	pfree(text.data);
}
