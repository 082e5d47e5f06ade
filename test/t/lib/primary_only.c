/*-------------------------------------------------------------------------
 *
 * primary_only.c
 *	  An extension that does not know raft_pg, with a background worker that always runs.
 *
 * Like pg_cron's, the worker writes at its start, and answers SIGTERM with exit code 0.  A
 * second one has no database, like TimescaleDB's launcher.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/latch.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);
extern PGDLLEXPORT void primary_only_main(Datum arg);
extern PGDLLEXPORT void supervisor_main(Datum arg);

/* Does nothing until SIGTERM. */
static void
idle(void)
{
	while (!ShutdownRequestPending)
	{
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH, 0, 0);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

void
primary_only_main(Datum arg)
{
	const char *database = GetConfigOption("primary_only.database", true, false);

	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection(database != NULL ? database : "postgres", NULL, 0);

	StartTransactionCommand();
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	(void) SPI_execute("DO $$ BEGIN IF to_regclass('started') IS NOT NULL THEN"
					   " INSERT INTO started VALUES (pg_backend_pid()); END IF; END $$", false, 0);
	PopActiveSnapshot();
	SPI_finish();
	CommitTransactionCommand();
	idle();
}

void
supervisor_main(Datum arg)
{
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection(NULL, NULL, 0);
	idle();
}

void
_PG_init(void)
{
	BackgroundWorker worker = {
		.bgw_name = "primary_only",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = 0,
		.bgw_library_name = "primary_only",
		.bgw_function_name = "primary_only_main"
	};

	RegisterBackgroundWorker(&worker);
	strcpy(worker.bgw_name, "supervisor");
	strcpy(worker.bgw_type, "supervisor");
	strcpy(worker.bgw_function_name, "supervisor_main");
	RegisterBackgroundWorker(&worker);
}
