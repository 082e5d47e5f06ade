/*-------------------------------------------------------------------------
 *
 * function_settings.c
 *	  Gives the functions of an index the settings that they had on the leader.
 *
 * It is common to index a function that is declared IMMUTABLE but depends on a setting, such as one
 * that returns the day of a timestamptz.  That works on a single server as long as all sessions
 * agree on the setting.  To make it work on followers, the leader sends the writing session's
 * values with the rows, and the creating session's values with a new index.
 *
 * The values are encoded as a list that SplitGUCList() can parse.  Each item is "name=value"; or a
 * bare name, for a custom setting that is undefined in the session; or "*", which means that all
 * custom settings that are not listed are undefined.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/function_settings.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_db_role_setting.h"
#include "catalog/pg_index.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "parser/scansup.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/forced_settings.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/catcache.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/plancache.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/*
 * The built-in settings on which the results of built-in functions depend, called "formats" in this
 * file.  Each name is paired with the value that a worker uses if the settings sent by the leader
 * do not mention it.  These are the values that the applier has anyway (util/forced_settings.c).
 */
static const char *const formats[][2] = {
	{"array_nulls", "on"}, {"bytea_output", "hex"}, {"datestyle", "ISO, MDY"},
	{"default_text_search_config", "pg_catalog.simple"}, {"extra_float_digits", "1"},
	{"intervalstyle", "postgres"}, {"lc_monetary", "C"}, {"lc_numeric", "C"}, {"lc_time", "C"},
	{"quote_all_identifiers", "off"}, {"standard_conforming_strings", "on"}, {"timezone", "UTC"},
	{"timezone_abbreviations", "Default"}, {"transform_null_equals", "off"},
	{"xmlbinary", "base64"}, {"xmloption", "content"}
};

/* --- finding the settings on which an index depends --- */

#define BLANKS	" \t\r\n"

/*
 * Adds the setting that a call of current_setting() reads to *needs.  "argument" points into a
 * function's source, just after the opening parenthesis.
 *
 * If the argument is not a simple string literal, the call could read any custom setting, so we set
 * needs->all_custom.  We also do that for a literal that contains "=".  Any role may have written
 * the source, and since settings are sent as "name=value", such a name would assign a value.
 */
static void
add_argument(RaftIndexNeeds *needs, const char *argument)
{
	char		name[256];
	int			end = 0;

	(void) sscanf(argument, " '%255[^'=]'%n", name, &end);
	if (end > 0 && strncmp(argument + end, "::text", 6) == 0)
		end += 6;
	if (end > 0 && strchr(",)", argument[end + strspn(argument + end, BLANKS)]) != NULL)
		needs->names = list_append_unique(needs->names,
										  makeString(downcase_identifier(name, (int) strlen(name),
																		 false, false)));
	else
		needs->all_custom = true;
}

/*
 * The functions that an index may call, directly or not.  If each tenant has a schema, thousands of functions
 * can have one name, so we must look at each name and each function only once.
 */
typedef struct Callees
{
	List	   *functions;		/* OIDs, in the order in which we have found them */
	HTAB	   *known;			/* the same OIDs */
	HTAB	   *names;			/* the names (NameData) that add_namesakes() has looked up */
} Callees;

/* Adds a function to *callees, unless it is there already. */
static void
add_callee(Callees *callees, Oid function)
{
	if (raft_hash_add(callees->known, &function))
		callees->functions = lappend_oid(callees->functions, function);
}

/* Adds all user-defined functions with this name, in any schema that is not temporary, to *callees. */
static void
add_namesakes(Callees *callees, const char *name)
{
	NameData	key;
	CatCList   *all;

	namestrcpy(&key, name);
	if (!raft_hash_add(callees->names, &key))
		return;
	all = SearchSysCacheList1(PROCNAMEARGSNSP, CStringGetDatum(name));
	for (int i = 0; i < all->n_members; i++)
	{
		Form_pg_proc function = (Form_pg_proc) GETSTRUCT(&all->members[i]->tuple);

		if (function->oid >= FirstNormalObjectId && !isAnyTempNamespace(function->pronamespace))
			add_callee(callees, function->oid);
	}
	ReleaseSysCacheList(all);
}

/*
 * Scans the source text of a function.  Adds the settings that it reads with current_setting() to
 * *needs, and the functions that it may call to *callees.
 *
 * PostgreSQL cannot tell us which settings a function reads, and sending all settings would put the
 * secrets that sessions keep in them into the log.  The source may be in any language, so we only
 * look for words that are followed by a parenthesis.
 */
static void
scan_source(RaftIndexNeeds *needs, Callees *callees, const char *source)
{
	for (const char *next = source; *next != '\0';)
	{
		const char *word = next;
		char	   *name;

		while (isalnum((unsigned char) *next) || *next == '_' || IS_HIGHBIT_SET(*next))
			next++;
		if (next == word)
		{
			next++;
			continue;
		}
		name = *next == '"' ? pnstrdup(word, next - word) :
			downcase_truncate_identifier(word, (int) (next - word), false);
		next += strspn(next, "\"" BLANKS);
		if (*next == '(' && strcmp(name, "current_setting") == 0)
			add_argument(needs, next + 1);
		else if (*next == '(' && strlen(name) < NAMEDATALEN)
			add_namesakes(callees, name);
		pfree(name);
	}
}

/* Tree walker that appends all function calls (FuncExpr) to the List that "calls" points to. */
static bool
collect_calls(Node *node, void *calls)
{
	if (node != NULL && IsA(node, Query))
		return query_tree_walker((Query *) node, collect_calls, calls, 0);
	if (node != NULL && IsA(node, FuncExpr))
		*(List **) calls = lappend(*(List **) calls, node);
	return expression_tree_walker(node, collect_calls, calls);
}

/*
 * Does what scan_source() does, for the function with this OID, unless it has just been dropped.
 *
 * An SQL-standard body is stored as a tree.  We must not deparse it: pg_get_function_sqlbody()
 * locks the tables that it reads, and the function may be an unrelated one of any role.
 */
static void
scan_function(RaftIndexNeeds *needs, Callees *callees, Oid function)
{
	HeapTuple	tuple = SearchSysCacheCopy1(PROCOID, ObjectIdGetDatum(function));
	List	   *calls = NIL;
	Datum		body;

	if (!HeapTupleIsValid(tuple))
		return;
	if ((body = raft_catalog_value(ProcedureRelationId, tuple, Anum_pg_proc_prosqlbody)) != 0)
		(void) collect_calls(stringToNode(TextDatumGetCString(body)), &calls);
	foreach_node(FuncExpr, call, calls)
	{
		if (call->funcid >= FirstNormalObjectId)
			add_callee(callees, call->funcid);
		if (call->funcid == F_CURRENT_SETTING_TEXT || call->funcid == F_CURRENT_SETTING_TEXT_BOOL)
		{
			const Const *name = linitial(call->args);

			add_argument(needs, !IsA(name, Const) || name->constisnull ? "" :
						 psprintf("'%s')", TextDatumGetCString(name->constvalue)));
		}
	}
	body = raft_catalog_value(ProcedureRelationId, tuple, Anum_pg_proc_prosrc);
	scan_source(needs, callees, TextDatumGetCString(body));
}

/* Adds to *needs the settings that these functions (OIDs) may read, directly or through other functions. */
static void
scan_functions(RaftIndexNeeds *needs, const List *functions)
{
	Callees		callees = {
		.known = raft_hash_create("raft_pg functions", 16, sizeof(Oid), sizeof(Oid), CurrentMemoryContext),
		.names = raft_hash_create("raft_pg names", 16, sizeof(NameData), sizeof(NameData), CurrentMemoryContext)
	};

	foreach_oid(function, functions)
		add_callee(&callees, function);
	for (int i = 0; i < list_length(callees.functions); i++)
	{
		CHECK_FOR_INTERRUPTS();
		scan_function(needs, &callees, list_nth_oid(callees.functions, i));
	}
	hash_destroy(callees.names);
	hash_destroy(callees.known);
}

/*
 * Returns true if the index's expressions or predicate ("column" of pg_index) use a built-in
 * operation that PostgreSQL treats as immutable, although a setting can change its result.  These
 * are conversions through text and XML expressions (bytea_output, extra_float_digits, xmlbinary),
 * quote_ident() (quote_all_identifiers), and functions that take the name of a time zone, which may
 * be an abbreviation.  We search the text form of the node tree.
 */
static bool
uses_formats(Oid index, AttrNumber column)
{
	static const Oid functions[] = {
		F_ANYTEXTCAT, F_TEXTANYCAT, F_QUOTE_IDENT, F_DATE_TRUNC_TEXT_TIMESTAMPTZ_TEXT,
		F_TIMEZONE_TEXT_TIMESTAMP, F_TIMEZONE_TEXT_TIMESTAMPTZ
	};
	bool		isnull;
	Datum		datum = SysCacheGetAttr(INDEXRELID, raft_index_tuple_copy(index), column, &isnull);
	const char *tree = isnull ? "" : TextDatumGetCString(datum);
	bool		found = strstr(tree, "{COERCEVIAIO ") != NULL || strstr(tree, "{XMLEXPR ") != NULL;

	/*
	 * Look for calls of the built-in functions in the array "functions".  The pattern also matches
	 * an operator's "opfuncid".
	 */
	for (int i = 0; !isnull && i < (int) lengthof(functions); i++)
		found |= strstr(tree, psprintf("funcid %u ", functions[i])) != NULL;
	return found;
}

bool
raft_index_needs_add(RaftIndexNeeds *needs, Oid index)
{
	bool		path = raft_index_runs_users_code(index);
	List	   *functions = NIL;
	bool		calls = path && raft_index_calls_functions(index, &functions);
	bool		formatted = calls || uses_formats(index, Anum_pg_index_indexprs) ||
		uses_formats(index, Anum_pg_index_indpred);

	if (functions != NIL)
		scan_functions(needs, functions);
	needs->path |= path;
	needs->formats |= formatted;
	needs->calls_functions |= calls;
	return path || formatted;
}

/* --- encoding a session's settings, on the leader --- */

/*
 * Appends "name=value" to the comma-separated list of settings in "out", or just the name if
 * "value" is NULL.  The element is double-quoted where necessary.
 */
static void
put_item(StringInfo out, const char *name, const char *value)
{
	char	   *item = psprintf("%s%s%s", name, value ? "=" : "", value ? value : "");

	appendStringInfo(out, "%s%s", out->len > 0 ? "," : "", quote_identifier(item));
}

/*
 * Appends "name=value" with this session's value of a setting to the comma-separated list in "out",
 * or just the name if the setting is undefined.  Skips raft_pg's own settings, and those that only
 * superusers may see.
 */
static void
put_named(StringInfo out, const char *name)
{
	if (pg_strncasecmp(name, RAFT_EXTENSION ".", strlen(RAFT_EXTENSION ".")) != 0 &&
		(GetConfigOptionFlags(name, true) & GUC_SUPERUSER_ONLY) == 0)
		put_item(out, name, GetConfigOption(name, true, false));
}

char *
raft_index_settings_get(const RaftIndexNeeds *needs)
{
	StringInfoData out;

	initStringInfo(&out);
	if (needs->path)
		put_item(&out, "search_path", raft_search_path());
	for (int i = 0; needs->formats && i < (int) lengthof(formats); i++)
	{
		const char *value = GetConfigOption(formats[i][0], false, false);

		if (strcmp(value, formats[i][1]) != 0)
			put_item(&out, formats[i][0], value);
	}
	foreach_ptr(String, name, needs->names)
		put_named(&out, strVal(name));
	foreach_ptr(char, name, needs->all_custom ? raft_custom_setting_names() : NIL)
		put_named(&out, name);
	if (needs->all_custom)
		put_item(&out, "*", NULL);
	return out.data;
}

/* --- applying the settings, in a worker --- */

/* The number of accepted values that set_value() remembers. */
#define ACCEPTED_VALUES		64

/*
 * Warns that this server has rejected the leader's value of a setting, once per setting and
 * process.  It is not an error, because most functions do not really depend on the setting.
 */
static void
report_refusal(const char *name, const ErrorData *error)
{
	static List *reported = NIL;
	MemoryContext context;

	if (list_member(reported, makeString(unconstify(char *, name))))
		return;
	ereport(WARNING,
			(errmsg("functions of indexes do not get the leader's value of \"%s\" on this node",
					name),
			 errdetail_internal("%s", error->message),
			 errhint("If an index depends on it, remove the cause and use REINDEX on this node.")));
	context = MemoryContextSwitchTo(TopMemoryContext);
	reported = lappend(reported, makeString(pstrdup(name)));
	MemoryContextSwitchTo(context);
}

/*
 * Sets a setting as SET LOCAL would.  "item" is an array of two strings, the name and the value.
 * Raises an error (a warning, if we cannot catch it) if the value is invalid, or if changing the
 * setting takes privileges: the value comes from a session that may have had fewer privileges than
 * this process.  We pass the role pg_checkpoint merely because it has no privileges on settings.
 */
static void
set_unprivileged(void *item)
{
	(void) set_config_option_ext(((const char **) item)[0], ((const char **) item)[1], PGC_USERSET,
								 PGC_S_SESSION, ROLE_PG_CHECKPOINT, GUC_ACTION_LOCAL, true,
								 raft_may_begin_subtransaction() ? ERROR : WARNING, false);
}

/* Removes a string from a list and frees it.  Returns false if the list does not have it. */
static bool
remove_string(List **list, const char *string)
{
	foreach_ptr(char, element, *list)
	{
		if (strcmp(element, string) == 0)
		{
			*list = list_delete_ptr(*list, element);
			pfree(element);
			return true;
		}
	}
	return false;
}

/*
 * Changes one setting as SET LOCAL would for a role without privileges, unless it has that value
 * already.  If the value is rejected, only logs a warning, once per setting and process.  A worker
 * catches the error in a subtransaction, because a check hook may raise an ERROR whatever level we
 * ask for.  An error of class 57, such as a query cancel, is rethrown.
 *
 * The end of a subtransaction visits all relations that the transaction has made, so a worker begins none
 * for a value that it has accepted before.  Such a value can still fail, say if a text search configuration
 * has been dropped.  Then the error is raised, but the value is forgotten, so the next attempt catches it.
 */
static void
set_value(const char *name, const char *value)
{
	static List *accepted = NIL;	/* of "name=value", the most recently used first */
	const char *own = GetConfigOption(name, true, false);
	const char *item[] = {name, value};
	char	   *assignment;
	ErrorData  *error = NULL;
	MemoryContext context;

	if (own != NULL && strcmp(own, value) == 0)
		return;
	assignment = psprintf("%s=%s", name, value);
	if (remove_string(&accepted, assignment))
		set_unprivileged(item);
	else
		error = raft_call_catching_if_allowed(set_unprivileged, item);
	if (error != NULL && ERRCODE_TO_CATEGORY(error->sqlerrcode) == ERRCODE_OPERATOR_INTERVENTION)
		ReThrowError(error);
	if (error != NULL)
		report_refusal(name, error);
	else if (raft_is_worker())
	{
		if (list_length(accepted) == ACCEPTED_VALUES)
			(void) remove_string(&accepted, llast(accepted));
		context = MemoryContextSwitchTo(TopMemoryContext);
		accepted = lcons(pstrdup(assignment), accepted);
		MemoryContextSwitchTo(context);
	}
	pfree(assignment);
}

/*
 * Searches "items", a list of strings of the form "name=value" or "name", for the setting "name",
 * ignoring case.  Returns what follows the name, which is "=value" or "", or NULL if it is not
 * listed.
 */
static const char *
find_item(const List *items, const char *name)
{
	Size		length = strlen(name);

	foreach_ptr(const char, item, items)
	{
		if (pg_strncasecmp(item, name, length) == 0 && strchr("=", item[length]) != NULL)
			return item + length;
	}
	return NULL;
}

/*
 * Empties the custom settings that were undefined in the leader's session.  "items" is the list of settings that
 * the leader has sent: it has such a name without a value, or does not have the name and contains "*".
 *
 * We cannot make them undefined, because PostgreSQL never removes a placeholder: even RESET leaves an empty
 * string.
 */
static void
empty_undefined_settings(const List *items)
{
	foreach_ptr(const char, name, raft_custom_setting_names())
	{
		const char *rest = find_item(items, name);

		if ((rest != NULL ? *rest == '\0' : find_item(items, "*") != NULL) &&
			(GetConfigOptionFlags(name, false) & GUC_CUSTOM_PLACEHOLDER) != 0)
			set_value(name, "");
	}
}

const char *
raft_index_settings_use(const char *settings, Relation table, const char *path)
{
	static char *previous = NULL;
	List	   *items;
	bool		has_undefined = false;

	raft_assert(raft_is_restricted_read_only());
	if (!SplitGUCList(pstrdup(settings), ',', &items))
		ereport(ERROR, (errcode(ERRCODE_DATA_CORRUPTED),
						errmsg("the settings for an index are corrupted")));

	/*
	 * Discard cached plans if the settings differ from the last call's.  The plans of a function's
	 * queries contain the results of immutable calls with constant arguments.
	 */
	if (previous == NULL || strcmp(previous, settings) != 0)
	{
		char	   *old = previous;

		ResetPlanCache();
		previous = MemoryContextStrdup(TopMemoryContext, settings);
		if (old != NULL)
			pfree(old);
	}
	foreach_ptr(const char, item, items)
	{
		const char *value = strchr(item, '=');
		const char *name = value == NULL ? NULL : pnstrdup(item, value++ - item);

		if (name == NULL)
			has_undefined = true;
		else if (pg_strcasecmp(name, "search_path") != 0)
			set_value(name, value);
		else if (table != NULL)
		{
			path = path != NULL ? path : raft_path_filter_writers(table, value);
			raft_set_temporarily("search_path", path);
		}
	}
	for (int i = 0; i < (int) lengthof(formats); i++)
	{
		if (find_item(items, formats[i][0]) == NULL)
			set_value(formats[i][0], formats[i][1]);
	}
	if (has_undefined)
		empty_undefined_settings(items);
	return path;
}

/* --- defaults, for indexes whose creator's settings are unknown --- */

/*
 * This server's defaults for TimeZone, DateStyle and the other settings in the array "formats", as
 * a list of "name=value", without those that have the value given in that array.  Empty until
 * raft_index_settings_save_defaults() is called.
 */
static const char *server_defaults = "";

void
raft_index_settings_save_defaults(void)
{
	server_defaults = raft_index_settings_get(&(RaftIndexNeeds) {.formats = true});
}

/*
 * Returns the defaults for TimeZone, DateStyle and the other settings in the array "formats" as a
 * list of "name=value": first the server's, as far as raft_index_settings_save_defaults() has saved
 * them, then those from ALTER DATABASE ... SET.  If a setting occurs twice, the later value takes
 * effect.  Custom settings are left out, because a worker gets their defaults like any other
 * process.
 */
char *
raft_index_settings_default(void)
{
	List	   *rows = raft_catalog_rows(DbRoleSettingRelationId, DbRoleSettingDatidRolidIndexId,
										 Anum_pg_db_role_setting_setdatabase, MyDatabaseId, NULL);
	Datum		array = 0;
	Datum	   *items;
	int			n = 0;
	StringInfoData out;

	/* The row that applies to all roles has setrole = 0, and so comes first in the index. */
	if (rows != NIL && RAFT_FORM(pg_db_role_setting, (HeapTuple) linitial(rows))->setrole == 0)
		array = raft_catalog_value(DbRoleSettingRelationId, linitial(rows),
								   Anum_pg_db_role_setting_setconfig);
	if (array != 0)
		deconstruct_array(DatumGetArrayTypeP(array), TEXTOID, -1, false, TYPALIGN_INT, &items,
						  NULL, &n);
	initStringInfo(&out);
	appendStringInfoString(&out, server_defaults);

	/*
	 * A session has not called raft_index_settings_save_defaults().  But unlike in a worker, its
	 * reset values are the server's defaults.
	 */
	for (int j = 0; j < (int) lengthof(formats) && !raft_is_worker(); j++)
		put_item(&out, formats[j][0], GetConfigOptionResetString(formats[j][0]));
	for (int i = 0; i < n; i++)
	{
		List	   *item = list_make1(TextDatumGetCString(items[i]));

		for (int j = 0; j < (int) lengthof(formats); j++)
		{
			if (find_item(item, formats[j][0]) != NULL)
				put_item(&out, linitial(item), NULL);
		}
	}
	return out.data;
}
