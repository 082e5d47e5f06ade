/*-------------------------------------------------------------------------
 *
 * functions.c
 *	  The settings of a function travel as the leader has stored them.
 *
 * Replay could not reproduce every SET clause.  FROM CURRENT would take the applier's value, the
 * role cannot be set there, and whether a setting is accepted depends on the libraries that a
 * session has loaded.  So other nodes leave the clauses out, and then get pg_proc.proconfig.
 *
 * A segment contains zero-terminated strings: the function's schema, name and arguments, and the
 * elements of that array.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/functions.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/replay.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/catcache.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/* --- names --- */

/* PostgreSQL chooses the names of array types.  A row type would be renamed with its table. */
char *
raft_portable_type(Oid type)
{
	Oid			element = get_element_type(type);
	HeapTuple	tuple;
	Form_pg_type form;
	char	   *name;

	if (OidIsValid(element) && get_array_type(element) == type)
		return psprintf("%s[]", raft_portable_type(element));
	if (!raft_is_worker && OidIsValid(get_typ_typrelid(type)))
		LockRelationOid(get_typ_typrelid(type), AccessShareLock);
	tuple = SearchSysCache1(TYPEOID, ObjectIdGetDatum(type));
	if (!HeapTupleIsValid(tuple))
		return pstrdup("");
	form = (Form_pg_type) GETSTRUCT(tuple);
	name = psprintf("%s.%s", quote_literal_cstr(get_namespace_name(form->typnamespace)),
					quote_literal_cstr(NameStr(form->typname)));
	ReleaseSysCache(tuple);
	return name;
}

char *
raft_portable_arguments(HeapTuple function)
{
	const oidvector *types = &((Form_pg_proc) GETSTRUCT(function))->proargtypes;
	StringInfoData text;

	initStringInfo(&text);
	for (int i = 0; i < types->dim1; i++)
		appendStringInfo(&text, "%s%s", i > 0 ? ", " : "", raft_portable_type(types->values[i]));
	return text.data;
}

List *
raft_functions_named(const char *schema, const char *name)
{
	Oid			oid = get_namespace_oid(schema, true);
	CatCList   *candidates;
	List	   *functions = NIL;

	if (strlen(name) >= NAMEDATALEN)
		return NIL;
	candidates = SearchSysCacheList1(PROCNAMEARGSNSP, CStringGetDatum(name));
	for (int i = 0; i < candidates->n_members; i++)
	{
		HeapTuple	tuple = &candidates->members[i]->tuple;

		if (((Form_pg_proc) GETSTRUCT(tuple))->pronamespace == oid)
			functions = lappend(functions, heap_copytuple(tuple));
	}
	ReleaseSysCacheList(candidates);
	return functions;
}

/* --- statements --- */

/* Those of CREATE or ALTER FUNCTION (DefElem); NIL for any other statement. */
static List *
options_of(Node *statement)
{
	if (IsA(statement, CreateFunctionStmt))
		return ((CreateFunctionStmt *) statement)->options;
	return IsA(statement, AlterFunctionStmt) ? ((AlterFunctionStmt *) statement)->actions : NIL;
}

/* The options that are SET or RESET clauses. */
static List *
clauses_of(Node *statement)
{
	List	   *clauses = NIL;
	ListCell   *cell;

	foreach(cell, options_of(statement))
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "set") == 0)
			clauses = lappend(clauses, lfirst(cell));
	}
	return clauses;
}

bool
raft_function_sets_role(Node *statement)
{
	ListCell   *cell;

	foreach(cell, clauses_of(statement))
	{
		const char *name = castNode(VariableSetStmt, lfirst_node(DefElem, cell)->arg)->name;

		if (name != NULL && (GetConfigOptionFlags(name, true) & GUC_NOT_WHILE_SEC_REST) != 0)
			return true;
	}
	return false;
}

/* --- the leader --- */

static void
append_settings(StringInfo out, HeapTuple function)
{
	bool		isnull;
	Datum		array = SysCacheGetAttr(PROCOID, function, Anum_pg_proc_proconfig, &isnull);
	Datum	   *settings;
	int			n = 0;

	if (!isnull)
		deconstruct_array(DatumGetArrayTypeP(array), TEXTOID, -1, false, TYPALIGN_INT, &settings,
						  NULL, &n);
	for (int i = 0; i < n; i++)
		raft_ddl_put_string(out, TextDatumGetCString(settings[i]));
}

static void
send_function(Oid oid)
{
	HeapTuple	function = SearchSysCacheCopy1(PROCOID, ObjectIdGetDatum(oid));
	StringInfoData data;

	if (!HeapTupleIsValid(function))
		return;					/* an event trigger has dropped it */
	initStringInfo(&data);
	raft_ddl_put_string(&data, get_namespace_name(get_func_namespace(oid)));
	raft_ddl_put_string(&data, get_func_name(oid));
	raft_ddl_put_string(&data, raft_portable_arguments(function));
	append_settings(&data, function);
	raft_step_add(RAFT_SEGMENT_FUNCTION, data.data, data.len);
}

void
raft_functions_send(Node *statement, const List *objects)
{
	ListCell   *cell;

	foreach(cell, clauses_of(statement) != NIL ? objects : NIL)
	{
		const ObjectAddress *object = lfirst(cell);

		if (object->classId == ProcedureRelationId)
			send_function(object->objectId);
	}
}

/* --- replay --- */

static void
replay_without_clauses(const RaftUtility *call)
{
	RaftUtility changed = *call;
	Node	   *statement;
	List	   *options;

	changed.planned = copyObjectImpl(call->planned);
	statement = changed.planned->utilityStmt;
	options = list_difference_ptr(options_of(statement), clauses_of(statement));
	if (IsA(statement, CreateFunctionStmt))
		((CreateFunctionStmt *) statement)->options = options;
	else
		((AlterFunctionStmt *) statement)->actions = options;
	raft_utility_next(&changed);
}

void
raft_functions_utility(const RaftUtility *call)
{
	if (raft_ddl_is_replayed(call->text) && clauses_of(call->planned->utilityStmt) != NIL)
		replay_without_clauses(call);
	else
		raft_utility_next(call);
}

static HeapTuple
take_function(const char **next, const char *end)
{
	const char *schema = raft_ddl_take_string(next, end);
	const char *name = raft_ddl_take_string(next, end);
	const char *arguments = raft_ddl_take_string(next, end);
	ListCell   *cell;

	foreach(cell, raft_functions_named(schema, name))
	{
		if (strcmp(raft_portable_arguments(lfirst(cell)), arguments) == 0)
			return lfirst(cell);
	}
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_DIFFERS),
			 errmsg("function \"%s.%s\" is not defined as on the other nodes", schema, name),
			 errhint("Repair this node with raft_repair().")));
	pg_unreachable();
}

void
raft_function_replay(const char *data, Size size)
{
	const char *end = data + size;
	HeapTuple	function = take_function(&data, end);
	Relation	catalog = table_open(ProcedureRelationId, RowExclusiveLock);
	ArrayBuildState *settings = NULL;

	while (data < end)
		settings = accumArrayResult(settings, CStringGetTextDatum(raft_ddl_take_string(&data, end)),
									false, TEXTOID, CurrentMemoryContext);
	raft_catalog_set(catalog, function, Anum_pg_proc_proconfig,
					 settings == NULL ? (Datum) 0 : makeArrayResult(settings, CurrentMemoryContext));
	table_close(catalog, RowExclusiveLock);
	CommandCounterIncrement();
}
