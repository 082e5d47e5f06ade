/*-------------------------------------------------------------------------
 *
 * meddle.c
 *	  Functions that do to one server what no statement can.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "fmgr.h"
#include "storage/ipc.h"
#include "storage/lwlock.h"

PG_MODULE_MAGIC;

#if PG_VERSION_NUM < 170000
#define TransamVariables ShmemVariableCache
#endif

PG_FUNCTION_INFO_V1(set_next_oid);
PG_FUNCTION_INFO_V1(exit_slowly);

/* Sets the counter from which GetNewObjectId() takes the next OID, also backwards. */
Datum
set_next_oid(PG_FUNCTION_ARGS)
{
	LWLockAcquire(OidGenLock, LW_EXCLUSIVE);
	TransamVariables->nextOid = PG_GETARG_OID(0);
	TransamVariables->oidCount = 0;
	LWLockRelease(OidGenLock);
	PG_RETURN_VOID();
}

static void
sleep_at_exit(int code, Datum arg)
{
	pg_usleep(300000);
}

/* Makes this process sleep at its exit, when it has given up its PGPROC.  Returns its argument. */
Datum
exit_slowly(PG_FUNCTION_ARGS)
{
	on_proc_exit(sleep_at_exit, 0);
	return PG_GETARG_DATUM(0);
}
