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
 * custom settings that are not listed are undefined.  From SQL version 1.1 on, "!name=value" is a
 * setting that takes privileges, and "+=oid" a function that the row's writer may execute.  No role
 * can forge these two, because no setting can have such a name.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/function_settings.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_amop.h"
#include "catalog/pg_amproc.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_cast.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_db_role_setting.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_index.h"
#include "catalog/pg_opclass.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_policy.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "parser/scansup.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "server/tables/table.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/forced_settings.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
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
 * The search for the settings that an index may read.  If each tenant has a schema, thousands of
 * functions can have one name, so we must look at each name and each object only once.
 */
typedef struct SettingScan
{
	RaftIndexNeeds *needs;
	List	   *objects;		/* ObjectAddresses of the functions, relations and types that the
								 * index may use, in the order in which we have found them */
	HTAB	   *known;			/* the same ObjectAddresses */
	HTAB	   *names;			/* the ScannedNames that add_namesakes() has looked up */
	List	   *literals;		/* the string literals that we have met */
	bool		lists_settings; /* true if the index may read pg_settings */
	bool		has_casts;		/* true once add_casts() has run */
} SettingScan;

typedef struct ScannedName
{
	Oid			catalog;
	NameData	name;
} ScannedName;

/* Adds a function, relation or type to scan->objects, unless it is there already. */
static void
add_object(SettingScan *scan, Oid catalog, Oid oid)
{
	ObjectAddress object = {catalog, oid, 0};

	if (raft_hash_add(scan->known, &object))
		scan->objects = lappend(scan->objects,
								memcpy(palloc(sizeof(object)), &object, sizeof(object)));
}

/* Adds a user's function to the scan.  Returns false, for check_functions_in_node(). */
static bool
add_function(Oid function, void *scan)
{
	((SettingScan *) scan)->lists_settings |= function == F_PG_SHOW_ALL_SETTINGS;
	if (function == F_PG_CLIENT_ENCODING)
		add_argument(((SettingScan *) scan)->needs, "'client_encoding')");
	if (function >= FirstNormalObjectId)
		add_object(scan, ProcedureRelationId, function);
	return false;
}

/*
 * Adds all functions, operators, relations or types with this name to the scan, depending on
 * "catalog".  They may be in any schema that is not temporary.
 */
static void
add_namesakes(SettingScan *scan, Oid catalog, const char *name)
{
	ScannedName key = {.catalog = catalog};
	ScanKeyData has_name;
	Oid			index = catalog == ProcedureRelationId ? ProcedureNameArgsNspIndexId :
		catalog == OperatorRelationId ? OperatorNameNspIndexId :
		catalog == TypeRelationId ? TypeNameNspIndexId : ClassNameNspIndexId;

	namestrcpy(&key.name, name);
	if (!raft_hash_add(scan->names, &key))
		return;

	/* All four catalogs begin with the columns for the OID, the name and the schema. */
	ScanKeyInit(&has_name, Anum_pg_proc_proname, BTEqualStrategyNumber, F_NAMEEQ,
				NameGetDatum(&key.name));
	foreach_tuple(row, raft_catalog_scan(catalog, index, &has_name, 1, NULL))
	{
		Oid			oid = RAFT_FORM(pg_proc, row)->oid;

		if (isAnyTempNamespace(RAFT_FORM(pg_proc, row)->pronamespace))
			continue;
		if (catalog == RelationRelationId || catalog == TypeRelationId)
			add_object(scan, catalog, oid);
		else
			(void) add_function(catalog == OperatorRelationId ? get_opcode(oid) : oid, scan);
	}
}

/* Adds the functions of all casts that users have created, since a cast need not be spelled out. */
static void
add_casts(SettingScan *scan)
{
	foreach_tuple(row, scan->has_casts ? NIL : raft_catalog_all(CastRelationId, NULL))
	{
		Form_pg_cast cast = RAFT_FORM(pg_cast, row);

		if (cast->oid >= FirstNormalObjectId &&
			!OidIsValid(getExtensionOfObject(CastRelationId, cast->oid)))
			(void) add_function(cast->castfunc, scan);
	}
	scan->has_casts = true;
}

/* Adds the support functions and operators of an operator class, unless it is an extension's. */
static void
add_operator_class(SettingScan *scan, Oid class)
{
	Oid			family = get_opclass_family(class);

	if (OidIsValid(getExtensionOfObject(OperatorClassRelationId, class)))
		return;
	foreach_tuple(row, raft_catalog_rows(AccessMethodProcedureRelationId,
										 AccessMethodProcedureIndexId,
										 Anum_pg_amproc_amprocfamily, family, NULL))
		(void) add_function(RAFT_FORM(pg_amproc, row)->amproc, scan);
	foreach_tuple(row, raft_catalog_rows(AccessMethodOperatorRelationId,
										 AccessMethodStrategyIndexId,
										 Anum_pg_amop_amopfamily, family, NULL))
		(void) add_function(get_opcode(RAFT_FORM(pg_amop, row)->amopopr), scan);
}

/*
 * Scans the source text of a function for the settings that it reads, and the objects that it uses.
 *
 * PostgreSQL cannot tell us which settings a function reads, and sending all settings would put the
 * secrets that sessions keep in them into the log.  The source may be in any language, so we take
 * each word before a parenthesis for a function, and any other for a relation or a type.  The
 * names in "parameters" (String) can mean a relation only between FROM and WHERE.
 */
static void
scan_source(SettingScan *scan, const char *source, const List *parameters)
{
	bool		is_in_from = false;

	for (const char *next = source; *next != '\0';)
	{
		const char *word = next;
		Size		n_symbols = strspn(next, "+-*/<>=~!@#%^&|`?");
		char	   *name;

		while (isalnum((unsigned char) *next) || *next == '_' || IS_HIGHBIT_SET(*next))
			next++;
		if (n_symbols > 0)
			add_namesakes(scan, OperatorRelationId, pnstrdup(word, n_symbols));
		if (*word == '\'')
			scan->literals = lappend(scan->literals, pnstrdup(word + 1, strcspn(word + 1, "'")));
		if (next == word)
		{
			next += Max(n_symbols, 1);
			continue;
		}
		name = *next == '"' ? pnstrdup(word, next - word) :
			downcase_truncate_identifier(word, (int) (next - word), false);
		next += strspn(next, "\"" BLANKS);
		if (*next == '(' && strcmp(name, "current_setting") == 0)
			add_argument(scan->needs, next + 1);
		else if (strcmp(name, "show") == 0 && isalpha((unsigned char) *next))
			add_argument(scan->needs,
						 psprintf("'%s')", pnstrdup(next, strcspn(next, "';=" BLANKS))));
		else
		{
			if (*next == '(')
				add_namesakes(scan, ProcedureRelationId, name);
			else if (is_in_from || !list_member(parameters, makeString(name)))
				add_namesakes(scan, RelationRelationId, name);
			add_namesakes(scan, TypeRelationId, name);
		}
		if (strcmp(name, "from") == 0 || strcmp(name, "join") == 0 || strcmp(name, "table") == 0)
			is_in_from = true;
		else if (strcmp(name, "where") == 0)
			is_in_from = false;
		pfree(name);
	}
}

/* Tree walker that does what scan_source() does, for an expression or a query. */
static bool
scan_tree(Node *node, void *arg)
{
	SettingScan *scan = arg;
	const FuncExpr *call = (const FuncExpr *) node;
	const Const *value = (const Const *) node;

	if (node == NULL)
		return false;
	if (IsA(node, Query))
	{
		foreach_node(RangeTblEntry, entry, ((Query *) node)->rtable)
			add_object(scan, RelationRelationId, entry->relid);
		return query_tree_walker((Query *) node, scan_tree, scan, 0);
	}
	if (IsA(node, CoerceToDomain))
		add_object(scan, TypeRelationId, ((CoerceToDomain *) node)->resulttype);
	if (IsA(node, Const) && value->consttype == TEXTOID && !value->constisnull)
		scan->literals = lappend(scan->literals, TextDatumGetCString(value->constvalue));
	if (IsA(node, FuncExpr) &&
		(call->funcid == F_CURRENT_SETTING_TEXT || call->funcid == F_CURRENT_SETTING_TEXT_BOOL))
	{
		value = linitial(call->args);
		add_argument(scan->needs, !IsA(value, Const) || value->constisnull ? "" :
					 psprintf("'%s')", TextDatumGetCString(value->constvalue)));
	}
	(void) check_functions_in_node(node, add_function, scan);
	return expression_tree_walker(node, scan_tree, scan);
}

/*
 * Scans the tree in a column of a catalog row, unless that is null.  We must not deparse it: that
 * locks the tables that it reads, and the object may be an unrelated one of any role.
 */
static void
scan_column(SettingScan *scan, Oid catalog, HeapTuple row, AttrNumber column)
{
	Datum		tree = raft_catalog_value(catalog, row, column);

	if (tree != 0)
		(void) scan_tree(stringToNode(TextDatumGetCString(tree)), scan);
}

/* Scans the function with this OID, unless it has just been dropped. */
static void
scan_function(SettingScan *scan, Oid function)
{
	HeapTuple	row = SearchSysCacheCopy1(PROCOID, ObjectIdGetDatum(function));
	List	   *parameters = NIL;
	Oid		   *types;
	char	  **names;
	char	   *modes;
	Datum		value;

	if (!HeapTupleIsValid(row))
		return;
	if (RAFT_FORM(pg_proc, row)->prokind == PROKIND_AGGREGATE)
	{
		foreach_ptr(FormData_pg_depend, used,
					raft_catalog_dependencies(ProcedureRelationId, function, NULL))
		{
			if (used->refclassid == ProcedureRelationId)
				(void) add_function(used->refobjid, scan);
		}
		return;
	}
	scan_column(scan, ProcedureRelationId, row, Anum_pg_proc_prosqlbody);
	scan_column(scan, ProcedureRelationId, row, Anum_pg_proc_proargdefaults);
	if ((value = raft_catalog_value(ProcedureRelationId, row, Anum_pg_proc_probin)) != 0)
	{
		char	   *path = TextDatumGetCString(value);
		char	   *slash = last_dir_separator(path);

		scan->needs->libraries = list_append_unique(scan->needs->libraries,
													makeString(slash != NULL ? slash + 1 : path));
		return;
	}
	for (int i = get_func_arg_info(row, &types, &names, &modes); names != NULL && i-- > 0;)
		parameters = lappend(parameters, makeString(names[i]));
	value = raft_catalog_value(ProcedureRelationId, row, Anum_pg_proc_prosrc);
	scan_source(scan, TextDatumGetCString(value), parameters);
	if (VARSIZE_ANY_EXHDR(DatumGetPointer(value)) > 0)
		add_casts(scan);
}

/* Scans what a cast to a domain evaluates.  Does nothing for another type. */
static void
scan_type(SettingScan *scan, Oid type)
{
	HeapTuple	row = SearchSysCacheCopy1(TYPEOID, ObjectIdGetDatum(type));

	if (!HeapTupleIsValid(row) || RAFT_FORM(pg_type, row)->typtype != TYPTYPE_DOMAIN)
		return;
	add_object(scan, TypeRelationId, RAFT_FORM(pg_type, row)->typbasetype);
	foreach_tuple(check, raft_catalog_rows(ConstraintRelationId, ConstraintTypidIndexId,
										   Anum_pg_constraint_contypid, type, NULL))
		scan_column(scan, ConstraintRelationId, check, Anum_pg_constraint_conbin);
}

/* Scans what reading a relation evaluates: the query of a view, or a table's policies. */
static void
scan_relation(SettingScan *scan, Oid relation)
{
	if (OidIsValid(relation))
		scan->needs->relations = lappend_oid(scan->needs->relations, relation);
	foreach_tuple(row, get_rel_relkind(relation) != RELKIND_VIEW ? NIL :
				  raft_catalog_rows(RewriteRelationId, RewriteRelRulenameIndexId,
									Anum_pg_rewrite_ev_class, relation, NULL))
		scan_column(scan, RewriteRelationId, row, Anum_pg_rewrite_ev_action);
	foreach_tuple(row, raft_catalog_rows(PolicyRelationId, PolicyPolrelidPolnameIndexId,
										 Anum_pg_policy_polrelid, relation, NULL))
		scan_column(scan, PolicyRelationId, row, Anum_pg_policy_polqual);
}

/* Adds to *needs the settings that an index may read.  It calls these functions (OIDs) itself. */
static void
scan_index(RaftIndexNeeds *needs, Oid index, const List *functions)
{
	SettingScan scan = {
		.needs = needs,
		.known = raft_hash_create("raft_pg objects", 16, sizeof(ObjectAddress),
								  sizeof(ObjectAddress), CurrentMemoryContext),
		.names = raft_hash_create("raft_pg names", 16, sizeof(ScannedName), sizeof(ScannedName),
								  CurrentMemoryContext)
	};

	foreach_oid(function, functions)
	{
		HeapTuple	row = SearchSysCacheCopy1(PROCOID, ObjectIdGetDatum(function));

		(void) add_function(function, &scan);
		if (HeapTupleIsValid(row) && !heap_attisnull(row, Anum_pg_proc_proacl, NULL))
			needs->restricted = list_append_unique_oid(needs->restricted, function);
	}
	foreach_ptr(FormData_pg_depend, used,
				raft_catalog_dependencies(RelationRelationId, index, NULL))
	{
		if (used->refclassid == OperatorClassRelationId)
			add_operator_class(&scan, used->refobjid);
	}
	scan_column(&scan, IndexRelationId, raft_index_tuple_copy(index), Anum_pg_index_indexprs);
	scan_column(&scan, IndexRelationId, raft_index_tuple_copy(index), Anum_pg_index_indpred);
	for (int i = 0; i < list_length(scan.objects); i++)
	{
		const ObjectAddress *object = list_nth(scan.objects, i);

		CHECK_FOR_INTERRUPTS();
		if (object->classId == ProcedureRelationId)
			scan_function(&scan, object->objectId);
		else if (object->classId == TypeRelationId)
			scan_type(&scan, object->objectId);
		else
			scan_relation(&scan, object->objectId);
	}

	/* If we cannot tell which setting is read, take those whose names occur as literals. */
	foreach_ptr(const char, name, scan.lists_settings || needs->all_custom ? scan.literals : NIL)
	{
		if (GetConfigOption(name, true, false) != NULL &&
			(GetConfigOptionFlags(name, true) & GUC_CUSTOM_PLACEHOLDER) == 0)
			add_argument(needs, psprintf("'%s')", name));
	}
	hash_destroy(scan.names);
	hash_destroy(scan.known);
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

	if (calls)
		scan_index(needs, index, functions);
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
 * Returns true if a function on another node cannot be given this setting.  The log must not have
 * what only superusers may see, and a developer option such as zero_damaged_pages could do harm.
 */
static bool
stays_here(const char *name, GucContext context)
{
	int			flags = GetConfigOptionFlags(name, true);

	return (flags & GUC_SUPERUSER_ONLY) != 0 ||
		(context == PGC_SUSET && (flags & GUC_NOT_IN_SAMPLE) != 0);
}

/* Returns true for a setting of raft_pg. */
static bool
is_ours(const char *name)
{
	return pg_strncasecmp(name, RAFT_EXTENSION ".", strlen(RAFT_EXTENSION ".")) == 0;
}

/*
 * Appends "name=value" with this session's value of a setting to the comma-separated list in "out",
 * or just the name if the setting is undefined.  Skips raft_pg's own settings, and those that stay
 * here.
 */
static void
put_named(StringInfo out, const char *name)
{
	GucSource	source;
	GucContext	context = raft_setting_context(name, &source);

	/* We vouch for no placeholder, which any role may set before its library is loaded. */
	if (!is_ours(name) && !stays_here(name, context))
		put_item(out, context == PGC_SUSET && raft_has_version_1_1() ? psprintf("!%s", name) : name,
				 GetConfigOption(name, true, false));
}

/*
 * Appends the settings that these libraries (Strings) have defined.  By convention, a library's
 * name begins with their prefix.  Placeholders are left out: they often hold a session's keys.
 */
static void
put_libraries(StringInfo out, const List *libraries)
{
	static List *names = NIL;
	static LocalTransactionId transaction = InvalidLocalTransactionId;
	static CommandId command;

	/* Listing them is too slow for each row, but any statement may have loaded a library. */
	if (transaction != raft_my_lxid() || command != GetCurrentCommandId(false))
	{
		MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

		if (transaction == raft_my_lxid())
			list_free_deep(names);
		transaction = InvalidLocalTransactionId;
		names = raft_custom_setting_names();
		transaction = raft_my_lxid();
		command = GetCurrentCommandId(false);
		MemoryContextSwitchTo(context);
	}
	foreach_ptr(String, library, libraries)
	{
		foreach_ptr(const char, name, names)
		{
			if (strncmp(name, strVal(library), strcspn(name, ".")) == 0 &&
				(GetConfigOptionFlags(name, true) & GUC_CUSTOM_PLACEHOLDER) == 0)
				put_named(out, name);
		}
	}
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
	else if (needs->libraries != NIL)
		put_libraries(&out, needs->libraries);
	return out.data;
}

void
raft_index_settings_check(const RaftIndexNeeds *needs)
{
	foreach_ptr(String, name, needs->names)
	{
		GucSource	source;
		GucContext	context = raft_setting_context(strVal(name), &source);

		if (source > PGC_S_DATABASE && source != PGC_S_OVERRIDE && !raft_is_worker() &&
			!is_ours(strVal(name)) && stays_here(strVal(name), context))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("an index cannot depend on this session's value of \"%s\"",
							strVal(name)),
					 errdetail("A function of the index reads that setting, which is not sent to other nodes."),
					 errhint("Set it for the function or the database, instead of the session or the role.")));
	}
}

char *
raft_index_settings_of_writer(const RaftIndexNeeds *needs)
{
	char	   *settings = raft_index_settings_get(needs);
	StringInfoData out;

	raft_index_settings_check(needs);
	if (needs->restricted == NIL || !raft_has_version_1_1())
		return settings;
	initStringInfo(&out);
	appendStringInfoString(&out, settings);
	foreach_oid(function, needs->restricted)
	{
		if (raft_function_aclcheck(function, GetUserId(), ACL_EXECUTE) == ACLCHECK_OK)
			put_item(&out, "+", psprintf("%u", function));
	}
	return out.data;
}

/* Returns the items of encoded settings, as strings. */
static List *
split_items(const char *settings)
{
	List	   *items;

	if (!SplitGUCList(pstrdup(settings), ',', &items))
		ereport(ERROR, (errcode(ERRCODE_DATA_CORRUPTED),
						errmsg("the settings for an index are corrupted")));
	return items;
}

char *
raft_index_settings_for_build(const char *settings)
{
	StringInfoData out;

	initStringInfo(&out);
	foreach_ptr(const char, item, split_items(settings))
	{
		if (strstr(item, "search_path=") != item && strstr(item, "+=") != item)
			put_item(&out, item, NULL);
	}
	return out.data;
}

/* --- applying the settings, in a worker --- */

/* What raft_index_settings_use() was given last, or NULL.  In TopMemoryContext. */
static char *in_use = NULL;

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
 *
 * But if "!" precedes the name, the leader has checked the privileges of whoever chose the value,
 * and the function has already run with it there.
 */
static void
set_item(void *item)
{
	const char *name = ((const char **) item)[0];
	bool		is_checked = name[0] == '!';

	(void) set_config_option_ext(name + is_checked, ((const char **) item)[1],
								 is_checked ? PGC_SUSET : PGC_USERSET,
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
 * Changes one setting by set_item(), unless it has that value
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
	const char *own = GetConfigOption(name + (name[0] == '!'), true, false);
	const char *item[] = {name, value};
	char	   *assignment;
	ErrorData  *error = NULL;
	MemoryContext context;

	if (own != NULL && strcmp(own, value) == 0)
		return;
	assignment = psprintf("%s=%s", name, value);
	if (remove_string(&accepted, assignment))
		set_item(item);
	else
		error = raft_call_catching_if_allowed(set_item, item);
	if (error != NULL && ERRCODE_TO_CATEGORY(error->sqlerrcode) == ERRCODE_OPERATOR_INTERVENTION)
		ReThrowError(error);
	if (error != NULL)
		report_refusal(name + (name[0] == '!'), error);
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
		item += item[0] == '!';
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
	List	   *items = split_items(settings);
	bool		has_undefined = false;

	raft_assert(raft_is_restricted_read_only());

	/*
	 * Discard cached plans if the settings differ from the last call's.  The plans of a function's
	 * queries contain the results of immutable calls with constant arguments.
	 */
	if (in_use == NULL || strcmp(in_use, settings) != 0)
	{
		char	   *old = in_use;

		ResetPlanCache();
		in_use = MemoryContextStrdup(TopMemoryContext, settings);
		if (old != NULL)
			pfree(old);
	}
	foreach_ptr(const char, item, items)
	{
		const char *value = strchr(item, '=');
		const char *name = value == NULL ? NULL : pnstrdup(item, value++ - item);

		if (name == NULL)
			has_undefined = true;
		else if (strcmp(name, "+") == 0)
			continue;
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

bool
raft_index_writer_may_execute(Oid function)
{
	return in_use != NULL && find_item(split_items(in_use), psprintf("+=%u", function)) != NULL;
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
