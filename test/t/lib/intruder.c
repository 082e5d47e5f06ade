/*-------------------------------------------------------------------------
 *
 * intruder.c
 *	  A library that writes tables without the executor, or in a background worker.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "access/heapam.h"
#include "access/xact.h"
#include "executor/spi.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(insert_directly);
PG_FUNCTION_INFO_V1(execute_in_worker);
extern PGDLLEXPORT void intruder_main(Datum database);

/* insert_directly(regclass) inserts a row of nulls, passing no hook and no trigger. */
Datum
insert_directly(PG_FUNCTION_ARGS)
{
	Relation	table = table_open(PG_GETARG_OID(0), RowExclusiveLock);
	Datum		values[MaxHeapAttributeNumber] = {0};
	bool		nulls[MaxHeapAttributeNumber];

	memset(nulls, true, sizeof(nulls));
	simple_heap_insert(table, heap_form_tuple(RelationGetDescr(table), values, nulls));
	table_close(table, NoLock);
	PG_RETURN_VOID();
}

/* Executes the SQL in bgw_extra as a superuser, and commits.  Like pglogical, it makes up an empty Port. */
void
intruder_main(Datum database)
{
	static Port port;

	MyProcPort = &port;
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(database), InvalidOid, 0);
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	(void) SPI_execute(MyBgworkerEntry->bgw_extra, false, 0);
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/* execute_in_worker(library text, sql text) starts that worker, and waits until it has exited. */
Datum
execute_in_worker(PG_FUNCTION_ARGS)
{
	BackgroundWorker worker = {
		.bgw_name = "intruder",.bgw_type = "intruder",.bgw_function_name = "intruder_main",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,.bgw_restart_time = BGW_NEVER_RESTART,
		.bgw_main_arg = ObjectIdGetDatum(MyDatabaseId),.bgw_notify_pid = MyProcPid
	};
	BackgroundWorkerHandle *handle;

	text_to_cstring_buffer(PG_GETARG_TEXT_PP(0), worker.bgw_library_name, sizeof(worker.bgw_library_name));
	text_to_cstring_buffer(PG_GETARG_TEXT_PP(1), worker.bgw_extra, sizeof(worker.bgw_extra));
	if (!RegisterDynamicBackgroundWorker(&worker, &handle))
		elog(ERROR, "no slot for a background worker is free");
	(void) WaitForBackgroundWorkerShutdown(handle);
	PG_RETURN_VOID();
}
