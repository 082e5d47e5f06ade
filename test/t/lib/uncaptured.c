/*-------------------------------------------------------------------------
 *
 * uncaptured.c
 *	  Functions that write as some extensions do: without the executor, or in a background worker.
 *
 * The tables have the columns (id integer, note text).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

PG_FUNCTION_INFO_V1(uncaptured_write);
PG_FUNCTION_INFO_V1(in_worker);
PGDLLEXPORT void uncaptured_main(Datum database);

/* Arguments: table, TID of the old row or null, id of the new row or null, its note. */
Datum
uncaptured_write(PG_FUNCTION_ARGS)
{
	Relation	table = table_open(PG_GETARG_OID(0), RowExclusiveLock);
	Datum		values[] = {PG_GETARG_DATUM(2), PG_GETARG_DATUM(3)};
	bool		nulls[] = {false, PG_ARGISNULL(3)};
	ItemPointer old = (ItemPointer) PG_GETARG_POINTER(1);

	if (PG_ARGISNULL(2))
		CatalogTupleDelete(table, old);
	else if (PG_ARGISNULL(1))
		CatalogTupleInsert(table, heap_form_tuple(RelationGetDescr(table), values, nulls));
	else
		CatalogTupleUpdate(table, old, heap_form_tuple(RelationGetDescr(table), values, nulls));
	table_close(table, NoLock);
	PG_RETURN_VOID();
}

void
uncaptured_main(Datum database)
{
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(database), InvalidOid, 0);
	StartTransactionCommand();
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_execute(MyBgworkerEntry->bgw_extra, false, 0);
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/* Executes short statements in a background worker, and waits for its end. */
Datum
in_worker(PG_FUNCTION_ARGS)
{
	BackgroundWorker worker = {
		.bgw_name = "uncaptured",
		.bgw_library_name = "uncaptured",
		.bgw_function_name = "uncaptured_main",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = BGW_NEVER_RESTART,
		.bgw_main_arg = ObjectIdGetDatum(MyDatabaseId),
		.bgw_notify_pid = MyProcPid
	};
	BackgroundWorkerHandle *handle;

	text_to_cstring_buffer(PG_GETARG_TEXT_PP(0), worker.bgw_extra, BGW_EXTRALEN);
	if (!RegisterDynamicBackgroundWorker(&worker, &handle))
		elog(ERROR, "could not register a worker");
	WaitForBackgroundWorkerShutdown(handle);
	PG_RETURN_VOID();
}
