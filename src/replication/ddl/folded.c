/*-------------------------------------------------------------------------
 *
 * folded.c
 *	  Calls with constant arguments, which PostgreSQL evaluates while it executes DDL.
 *
 * It simplifies a CHECK constraint, a generation expression or a partition key even if there is no
 * row, and for that it calls IMMUTABLE functions.  Applications say so of functions that read a
 * setting or a table of their session.  The result can become part of a key, so replay cannot do
 * without one: it gets that of the leader.
 *
 * If it has none, it calls the function.  The leader may have found the expression in its caches,
 * and we send only values of built-in types that need no other object.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/folded.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

/* A function that runs for each row can plan queries, with other constants each time. */
#define MAX_CALLS	256

static Oid	announced = InvalidOid;

/* From the start of a call until it reaches our function in place of its own. */
static struct
{
	PGFunction	address;
	RaftComputing *computing;
}			starting;

/* --- which calls --- */

void
raft_folded_announce(Oid function)
{
	Oid			language;

	if (function < FirstNormalObjectId || func_volatile(function) != PROVOLATILE_IMMUTABLE)
		return;
	language = GetSysCacheOid1(PROCOID, Anum_pg_proc_prolang, ObjectIdGetDatum(function));
	if (language != ClanguageId && language != INTERNALlanguageId)
		announced = function;
}

/* PostgreSQL also asks before it inlines a function, which we must not prevent. */
bool
raft_folded_needs_fmgr_hook(Oid function)
{
	bool		is_announced = function == announced;

	announced = InvalidOid;
	return is_announced;
}

/* A value of regclass and its kin can name what does not exist before the statement. */
static bool
is_plain(Oid type)
{
	const char *name;

	if (!OidIsValid(type) || type >= FirstGenbkiObjectId || get_typtype(type) == TYPTYPE_PSEUDO ||
		get_typtype(type) == TYPTYPE_COMPOSITE)
		return false;
	name = format_type_be(type);
	return strncmp(name, "reg", 3) != 0 && strncmp(name, "aclitem", 7) != 0;
}

static bool
is_folded(FmgrInfo *function)
{
	for (int i = 0; i < function->fn_nargs; i++)
	{
		if (!get_fn_expr_arg_stable(function, i))
			return false;
	}
	return function->fn_expr != NULL && !function->fn_retset &&
		func_volatile(function->fn_oid) == PROVOLATILE_IMMUTABLE;
}

/* NULL if it cannot be sent. */
static Const *
make_value(Oid type, Datum datum, bool is_null)
{
	Const	   *value;

	if (!OidIsValid(type) || !is_plain(getBaseType(type)))
		return NULL;
	type = getBaseType(type);
	value = makeNullConst(type, -1, get_typcollation(type));
	if (!is_null)
		value = makeConst(type, -1, value->constcollid, value->constlen, datum, false,
						  value->constbyval);
	return value;
}

/* A result without the value.  NULL if it cannot be sent. */
static RaftResult *
describe_call(FunctionCallInfo fcinfo)
{
	Oid			function = fcinfo->flinfo->fn_oid;
	RaftResult *call = palloc(sizeof(RaftResult));

	*call = (RaftResult) {RAFT_RESULT_CALL, get_namespace_name(get_func_namespace(function)),
	get_func_name(function), "", NIL};
	for (int i = 0; i < fcinfo->nargs; i++)
		call->values = lappend(call->values, make_value(get_fn_expr_argtype(fcinfo->flinfo, i),
														fcinfo->args[i].value,
														fcinfo->args[i].isnull));
	return list_member_ptr(call->values, NULL) ? NULL : call;
}

/* What such a call has returned; NULL if it is not among the results. */
static const Const *
find_value(const List *results, const RaftResult *call)
{
	int			n = list_length(call->values);
	ListCell   *cell;

	foreach(cell, results)
	{
		const RaftResult *known = lfirst(cell);

		if (known->kind == RAFT_RESULT_CALL && list_length(known->values) == n + 1 &&
			strcmp(known->name, call->name) == 0 && strcmp(known->schema, call->schema) == 0 &&
			equal(list_truncate(list_copy(known->values), n), call->values))
			return llast(known->values);
	}
	return NULL;
}

/* --- the leader --- */

static void
remember(RaftComputing *computing, const RaftResult *call, const Const *value)
{
	MemoryContext context = MemoryContextSwitchTo(computing->context);
	RaftResult *kept = palloc(sizeof(RaftResult));

	*kept = (RaftResult) {RAFT_RESULT_CALL, pstrdup(call->schema), pstrdup(call->name), "",
	lappend(copyObjectImpl(call->values), copyObjectImpl(value))};
	computing->calls = lappend(computing->calls, kept);
	MemoryContextSwitchTo(context);
}

static Datum
call_and_record(PG_FUNCTION_ARGS)
{
	RaftComputing *computing = starting.computing;
	RaftResult *call;
	Const	   *value;
	Datum		datum;

	fcinfo->flinfo->fn_addr = starting.address;
	call = describe_call(fcinfo);
	datum = FunctionCallInvoke(fcinfo);
	value = make_value(get_fn_expr_rettype(fcinfo->flinfo), datum, fcinfo->isnull);
	if (call != NULL && value != NULL && find_value(computing->calls, call) == NULL)
		remember(computing, call, value);
	return datum;
}

void
raft_folded_record(FmgrInfo *function, RaftComputing *computing)
{
	if (list_length(computing->calls) >= MAX_CALLS || !is_folded(function))
		return;
	starting.address = function->fn_addr;
	starting.computing = computing;
	function->fn_addr = call_and_record;
}

/* --- replay --- */

static Datum
call_unless_known(PG_FUNCTION_ARGS)
{
	const RaftResult *call;
	const Const *value;

	fcinfo->flinfo->fn_addr = starting.address;
	call = describe_call(fcinfo);
	value = call != NULL ? find_value(raft_computed_results(), call) : NULL;
	if (value == NULL || value->consttype != getBaseType(get_fn_expr_rettype(fcinfo->flinfo)))
		return FunctionCallInvoke(fcinfo);
	fcinfo->isnull = value->constisnull;
	return ((Const *) copyObjectImpl(value))->constvalue;
}

void
raft_folded_replay(FmgrInfo *function)
{
	if (raft_computed_results() == NIL || !is_folded(function))
		return;
	starting.address = function->fn_addr;
	function->fn_addr = call_unless_known;
}
