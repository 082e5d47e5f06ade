/*-------------------------------------------------------------------------
 *
 * counter.c
 *	  Moves the xid counter of an idle server, as if it had executed that many transactions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "fmgr.h"
#include "storage/lwlock.h"

#if PG_VERSION_NUM < 170000
#define TransamVariables ShmemVariableCache
#endif

PG_MODULE_MAGIC;
PG_FUNCTION_INFO_V1(skip_xids);
PG_FUNCTION_INFO_V1(skip_epochs);

/* Skips about so many xids, to the first one of a page, which PostgreSQL then creates. */
Datum
skip_xids(PG_FUNCTION_ARGS)
{
	LWLockAcquire(XidGenLock, LW_EXCLUSIVE);
	TransamVariables->nextXid.value += PG_GETARG_INT32(0);
	TransamVariables->nextXid.value &= ~UINT64CONST(0xFFFFF);
	LWLockRelease(XidGenLock);
	PG_RETURN_VOID();
}

/* Skips whole epochs.  A checkpoint makes that durable. */
Datum
skip_epochs(PG_FUNCTION_ARGS)
{
	LWLockAcquire(ProcArrayLock, LW_EXCLUSIVE);
	LWLockAcquire(XidGenLock, LW_EXCLUSIVE);
	TransamVariables->nextXid.value += (uint64) PG_GETARG_INT32(0) << 32;
	TransamVariables->latestCompletedXid.value += (uint64) PG_GETARG_INT32(0) << 32;
	LWLockRelease(XidGenLock);
	LWLockRelease(ProcArrayLock);
	PG_RETURN_VOID();
}
