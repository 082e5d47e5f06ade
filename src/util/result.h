/*-------------------------------------------------------------------------
 *
 * result.h
 *	  The results of SQL-callable functions: ours with OUT columns, and built-in ones.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_RESULT_H
#define RAFT_RESULT_H

#include "raft_pg.h"

#include "access/htup_details.h"
#include "funcapi.h"
#include "utils/builtins.h"

/*
 * Forms the composite result of the function being called, from a value and a null flag per column.
 */
static inline Datum
raft_result_row(FunctionCallInfo fcinfo, Datum *values, bool *nulls)
{
	TupleDesc	descriptor;

	if (get_call_result_type(fcinfo, NULL, &descriptor) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(descriptor), values, nulls));
}

/*
 * Calls a function of one argument that returns text or null, which DirectFunctionCall1() would not
 * accept.  Returns a C string, or NULL.
 */
static inline char *
raft_call_for_text(PGFunction function, Datum argument)
{
	LOCAL_FCINFO(call, 1);
	Datum		result;

	InitFunctionCallInfoData(*call, NULL, 1, InvalidOid, NULL, NULL);
	call->args[0] = (NullableDatum) {argument, false};
	result = function(call);
	return call->isnull ? NULL : TextDatumGetCString(result);
}

#endif							/* RAFT_RESULT_H */
