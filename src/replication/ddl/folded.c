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
 * If it has none, it calls the function.  So the leader must not rely on its caches (cached.h).
 *
 * A call travels as two strings of bytes, which replay reads only when it gets there: a type or an
 * object in them may not exist before the statement.  The first has the types and the arguments,
 * in a form that is only compared.  The second has the result.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/folded.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "funcapi.h"
#include "libpq/pqformat.h"
#include "nodes/makefuncs.h"
#include "replication/ddl/cached.h"
#include "replication/ddl/functions.h"
#include "replication/ddl/replay.h"
#include "replication/writeset/values.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* A function that runs for each row can plan queries, with other constants each time. */
#define MAX_CALLS	256

static Oid	announced = InvalidOid;

/* Has this session prepared a call that it may have folded? */
static bool may_have_cached = false;

/* From the start of a call until it reaches our function in place of its own. */
static struct
{
	PGFunction	address;
	RaftComputing *computing;
}			starting;

/* --- which calls --- */

static bool
can_be_sent(Oid function)
{
	Oid			language;

	if (function < FirstNormalObjectId || func_volatile(function) != PROVOLATILE_IMMUTABLE)
		return false;
	language = GetSysCacheOid1(PROCOID, Anum_pg_proc_prolang, ObjectIdGetDatum(function));
	return language != ClanguageId && language != INTERNALlanguageId;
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

/* PostgreSQL also asks before it inlines a function, which we must not prevent. */
bool
raft_folded_needs_fmgr_hook(Oid function)
{
	bool		is_announced = function == announced;

	announced = InvalidOid;
	return is_announced;
}

static bool
is_folded(FmgrInfo *function)
{
	for (int i = 0; i < function->fn_nargs; i++)
	{
		if (!get_fn_expr_arg_stable(function, i))
			return false;
	}
	return function->fn_expr != NULL && !function->fn_retset && ActiveSnapshotSet() &&
		func_volatile(function->fn_oid) == PROVOLATILE_IMMUTABLE;
}

/* --- calls as bytes --- */

/* The fields of a function that returns a record; NULL if it returns something else. */
static TupleDesc
fields_of(FmgrInfo *function)
{
	return get_fn_expr_rettype(function) == RECORDOID ?
		get_expr_result_tupdesc(function->fn_expr, true) : NULL;
}

/* Returns NULL if the values of this type cannot be sent. */
static const RaftCodec *
describe_type(StringInfo out, Oid type)
{
	const RaftCodec *codec;

	if (!OidIsValid(type) || get_typtype(type) == TYPTYPE_PSEUDO)
		return NULL;
	codec = raft_codec_make(type);
	raft_ddl_put_string(out, raft_portable_type(type));
	pq_sendint32(out, raft_codec_shape(codec));
	return codec;
}

/* Returns false if it cannot be sent. */
static bool
describe_call(StringInfo out, FunctionCallInfo fcinfo)
{
	TupleDesc	fields = fields_of(fcinfo->flinfo);

	for (int i = 0; i < fcinfo->nargs; i++)
	{
		const RaftCodec *codec = describe_type(out, get_fn_expr_argtype(fcinfo->flinfo, i));

		if (codec == NULL)
			return false;
		if (fcinfo->args[i].isnull)
			raft_mark_send(RAFT_MARK_NULL, out);
		else
			raft_value_describe(codec, fcinfo->args[i].value, RAFT_SAME_OBJECT, out);
	}
	for (int i = 0; fields != NULL && i < fields->natts; i++)
	{
		if (describe_type(out, TupleDescAttr(fields, i)->atttypid) == NULL)
			return false;
	}
	return fields != NULL || describe_type(out, get_fn_expr_rettype(fcinfo->flinfo)) != NULL;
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
put_result(StringInfo out, Oid type, TupleDesc fields, Datum value, bool is_null)
{
	pq_sendbyte(out, is_null);
	if (!is_null && fields == NULL)
		raft_value_put(out, type, value);
	for (int i = 0; !is_null && fields != NULL && i < fields->natts; i++)
	{
		bool		lacks_field;
		Datum		field = GetAttributeByNum(DatumGetHeapTupleHeader(value), i + 1, &lacks_field);

		put_result(out, TupleDescAttr(fields, i)->atttypid, NULL, field, lacks_field);
	}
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

static Datum
call_and_record(PG_FUNCTION_ARGS)
{
	RaftComputing *computing = starting.computing;
	FmgrInfo   *function = fcinfo->flinfo;
	RaftResult *call;
	StringInfoData result;
	Datum		datum;

	function->fn_addr = starting.address;
	call = make_call(fcinfo);
	datum = FunctionCallInvoke(fcinfo);
	if (call == NULL || find_value(computing->calls, call) != NULL)
		return datum;
	initStringInfo(&result);
	put_result(&result, get_fn_expr_rettype(function), fields_of(function), datum, fcinfo->isnull);
	remember(computing, call, &result);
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
get_result(StringInfo in, Oid type, TupleDesc fields, bool *is_null)
{
	Datum	   *values;
	bool	   *nulls;

	*is_null = pq_getmsgbyte(in) != 0;
	if (*is_null)
		return (Datum) 0;
	if (fields == NULL)
		return raft_value_get(in, type);
	values = palloc(fields->natts * sizeof(Datum));
	nulls = palloc(fields->natts * sizeof(bool));
	for (int i = 0; i < fields->natts; i++)
		values[i] = get_result(in, TupleDescAttr(fields, i)->atttypid, NULL, &nulls[i]);
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(fields), values, nulls));
}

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
	return get_result(&in, get_fn_expr_rettype(function), fields_of(function), &fcinfo->isnull);
}

void
raft_folded_replay(FmgrInfo *function)
{
	if (raft_computed_results() == NIL || !is_folded(function))
		return;
	starting.address = function->fn_addr;
	function->fn_addr = call_unless_known;
}
