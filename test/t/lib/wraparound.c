/*-------------------------------------------------------------------------
 *
 * wraparound.c
 *	  Functions that take a running server to the limits at which it stops assigning ids.
 *
 * The limits hold until VACUUM or a restart computes them again.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/multixact.h"
#include "access/transam.h"
#include "fmgr.h"

PG_MODULE_MAGIC;

#if PG_VERSION_NUM < 170000
#define TransamVariables ShmemVariableCache
#endif

PG_FUNCTION_INFO_V1(stop_xids);
PG_FUNCTION_INFO_V1(leave_multixacts);

Datum
stop_xids(PG_FUNCTION_ARGS)
{
	TransamVariables->xidVacLimit = TransamVariables->xidStopLimit = ReadNextTransactionId();
	PG_RETURN_VOID();
}

/* leave_multixacts(n integer): only so many more can be created. */
Datum
leave_multixacts(PG_FUNCTION_ARGS)
{
	MultiXactId oldest =
		ReadNextMultiXactId() + PG_GETARG_INT32(0) + 3000000 - (MaxMultiXactId >> 1);

#if PG_VERSION_NUM < 190000
	SetMultiXactIdLimit(oldest, 1, false);
#else
	SetMultiXactIdLimit(oldest, 1);
#endif
	PG_RETURN_VOID();
}
