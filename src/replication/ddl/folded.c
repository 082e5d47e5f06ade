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
 * The parser's calls of input functions, other than PostgreSQL's own, are treated alike: those of
 * isn accept more in one session than in another.
 *
 * If replay has none, it calls the function.  So the leader must not rely on its caches (cached.h).
 *
 * A call travels as two strings of bytes, which replay reads only when it gets there: a type or an
 * object in them may not exist before the statement.  The first has the types and the arguments,
 * in a form that is only compared.  The second has the result.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/folded.h"

#include "access/transam.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "libpq/pqformat.h"
#include "nodes/makefuncs.h"
#include "optimizer/clauses.h"
#include "replication/ddl/cached.h"
#include "replication/ddl/constants.h"
#include "replication/writeset/values.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * The calls in a statement's definitions are all sent.  But a function that runs for each row can
 * make others, with other constants each time.  Replay needs these only to build an index.
 */
#define MAX_INNER_CALLS	256

/* How many queries are being planned.  DDL folds its own expressions without the planner. */
static int	planning = 0;

static Oid	announced = InvalidOid;

/* Has this session prepared a call that it may have folded? */
static bool may_have_cached = false;

/* From the start of a call until it reaches our function in place of its own. */
static struct
{
	PGFunction	address;
	RaftComputing *computing;
	const char *text;			/* of the statement */
}			starting;

/* --- which calls --- */

static bool
can_be_sent(Oid function)
{
	return function >= FirstNormalObjectId && func_volatile(function) == PROVOLATILE_IMMUTABLE;
}

void
raft_folded_announce(Oid function, bool is_in_statement)
{
	if ((may_have_cached && !is_in_statement) || !can_be_sent(function))
		return;
	may_have_cached = true;
	if (is_in_statement)
		announced = function;
}

static bool
is_input_function(Oid function)
{
	return function >= FirstNormalObjectId &&
		GetSysCacheOid1(TYPEOID, Anum_pg_type_typinput,
						ObjectIdGetDatum(get_func_rettype(function))) == function;
}

/*
 * PostgreSQL also asks before it inlines a function, which we must not prevent.  An input function
 * is neither inlined nor announced.
 */
bool
raft_folded_needs_fmgr_hook(Oid function, bool is_in_statement)
{
	bool		is_announced = function == announced;

	announced = InvalidOid;
	return is_announced || (is_in_statement && is_input_function(function));
}

static bool
is_folded(FmgrInfo *function)
{
	if (function->fn_expr == NULL)
		return ActiveSnapshotSet() && is_input_function(function->fn_oid);
	for (int i = 0; i < function->fn_nargs; i++)
	{
		if (!get_fn_expr_arg_stable(function, i))
			return false;
	}
	return !function->fn_retset && ActiveSnapshotSet() &&
		func_volatile(function->fn_oid) == PROVOLATILE_IMMUTABLE;
}

PlannedStmt *
raft_folded_plan(planner_hook_type plan, RAFT_PLANNER_PARAMS)
{
	PlannedStmt *planned;

	planning++;
	PG_TRY();
	{
		planned = plan(RAFT_PLANNER_ARGS);
	}
	PG_FINALLY();
	{
		planning--;
	}
	PG_END_TRY();
	return planned;
}

/* --- calls as bytes --- */

/* NULLIF has the type of its arguments, but calls their operator. */
static Oid
result_type(FmgrInfo *function)
{
	if (function->fn_expr == NULL)
		return get_func_rettype(function->fn_oid);
	return IsA(function->fn_expr, NullIfExpr) ? BOOLOID : get_fn_expr_rettype(function);
}

/* Returns false if it cannot be sent. */
static bool
describe_type(StringInfo out, Oid type)
{
	if (!OidIsValid(type))
		return false;
	pq_sendint32(out, raft_codec_shape(raft_codec_make(type)));
	return raft_constant_describe(out, REGTYPEOID, ObjectIdGetDatum(type), false);
}

/* The string and the modifier.  With a context, the function may fail without an ERROR. */
static bool
describe_input(StringInfo out, FunctionCallInfo fcinfo)
{
	if (fcinfo->nargs != 3 || PG_GETARG_CSTRING(0) == NULL || fcinfo->context != NULL)
		return false;
	pq_sendint32(out, PG_GETARG_INT32(2));
	return raft_constant_describe(out, CSTRINGOID, PG_GETARG_DATUM(0), false) &&
		describe_type(out, result_type(fcinfo->flinfo));
}

static bool
describe_call(StringInfo out, FunctionCallInfo fcinfo)
{
	if (fcinfo->flinfo->fn_expr == NULL)
		return describe_input(out, fcinfo);
	for (int i = 0; i < fcinfo->nargs; i++)
	{
		Oid			type = get_fn_expr_argtype(fcinfo->flinfo, i);

		if (!describe_type(out, type) ||
			!raft_constant_describe(out, type, fcinfo->args[i].value, fcinfo->args[i].isnull))
			return false;
	}
	return describe_type(out, result_type(fcinfo->flinfo)) &&
		raft_constant_describe(out, REGCOLLATIONOID, ObjectIdGetDatum(PG_GET_COLLATION()), false);
}

static Const *
make_bytes(const StringInfoData *bytes)
{
	return makeConst(BYTEAOID, -1, InvalidOid, -1,
					 PointerGetDatum(cstring_to_text_with_len(bytes->data, bytes->len)), false,
					 false);
}

/* A result without its second value.  NULL if it cannot be sent. */
static RaftResult *
make_call(FunctionCallInfo fcinfo)
{
	Oid			function = fcinfo->flinfo->fn_oid;
	RaftResult *call = palloc(sizeof(RaftResult));
	StringInfoData bytes;

	initStringInfo(&bytes);
	if (!describe_call(&bytes, fcinfo))
		return NULL;
	*call = (RaftResult) {RAFT_RESULT_CALL, get_namespace_name(get_func_namespace(function)),
	get_func_name(function), "", list_make1(make_bytes(&bytes))};
	return call;
}

/* What such a call has returned; NULL if it is not among the results. */
static const Const *
find_value(const List *results, const RaftResult *call)
{
	ListCell   *cell;

	foreach(cell, results)
	{
		const RaftResult *known = lfirst(cell);

		if (known->kind == RAFT_RESULT_CALL && list_length(known->values) == 2 &&
			strcmp(known->name, call->name) == 0 && strcmp(known->schema, call->schema) == 0 &&
			equal(linitial(known->values), linitial(call->values)))
			return lsecond(known->values);
	}
	return NULL;
}

/* --- the leader --- */

void
raft_folded_prepare(const Node *statement)
{
	if (may_have_cached)
		raft_cached_forget(statement);
}

static void
remember(RaftComputing *computing, const RaftResult *call, const StringInfoData *result)
{
	MemoryContext context = MemoryContextSwitchTo(computing->context);
	RaftResult *kept = palloc(sizeof(RaftResult));

	*kept = (RaftResult) {RAFT_RESULT_CALL, pstrdup(call->schema), pstrdup(call->name), "",
	lappend(copyObjectImpl(call->values), make_bytes(result))};
	computing->calls = lappend(computing->calls, kept);
	MemoryContextSwitchTo(context);
}

/* A string that the text lacks is from a row or a function, or was written with escapes. */
static bool
is_inner_call(FunctionCallInfo fcinfo, const char *text)
{
	if (fcinfo->flinfo->fn_expr == NULL)
		return PG_GETARG_CSTRING(0) == NULL || strstr(text, PG_GETARG_CSTRING(0)) == NULL;
	return planning > 0 || pull_paramids((Expr *) fcinfo->flinfo->fn_expr) != NULL;
}

static Datum
call_and_record(PG_FUNCTION_ARGS)
{
	RaftComputing *computing = starting.computing;
	bool		is_inner = is_inner_call(fcinfo, starting.text);
	FmgrInfo   *function = fcinfo->flinfo;
	RaftResult *call;
	StringInfoData result;
	Datum		datum;

	function->fn_addr = starting.address;
	call = is_inner && computing->n_inner_calls >= MAX_INNER_CALLS ? NULL : make_call(fcinfo);
	datum = FunctionCallInvoke(fcinfo);
	if (call == NULL || find_value(computing->calls, call) != NULL)
		return datum;
	initStringInfo(&result);
	if (!raft_constant_put(&result, result_type(function), datum, fcinfo->isnull))
		return datum;
	remember(computing, call, &result);
	computing->n_inner_calls += is_inner;
	return datum;
}

void
raft_folded_record(FmgrInfo *function, RaftComputing *computing, const char *text)
{
	if (!is_folded(function))
		return;
	starting.address = function->fn_addr;
	starting.computing = computing;
	starting.text = text;
	function->fn_addr = call_and_record;
}

/* --- replay --- */

static Datum
call_unless_known(PG_FUNCTION_ARGS)
{
	FmgrInfo   *function = fcinfo->flinfo;
	const RaftResult *call;
	const Const *value;
	const bytea *bytes;
	StringInfoData in;

	function->fn_addr = starting.address;
	call = make_call(fcinfo);
	value = call != NULL ? find_value(raft_computed_results(), call) : NULL;
	if (value == NULL || value->consttype != BYTEAOID || value->constisnull)
		return FunctionCallInvoke(fcinfo);
	bytes = DatumGetByteaPP(value->constvalue);
	initStringInfo(&in);
	appendBinaryStringInfo(&in, VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes));
	return raft_constant_get(&in, result_type(function), &fcinfo->isnull);
}

void
raft_folded_replay(FmgrInfo *function)
{
	if (raft_computed_results() == NIL || !is_folded(function))
		return;
	starting.address = function->fn_addr;
	function->fn_addr = call_unless_known;
}
