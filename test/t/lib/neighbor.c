/*-------------------------------------------------------------------------
 *
 * neighbor.c
 *	  A library that does not know raft_pg, and uses the server as Citus does.
 *
 * It takes five relcache callbacks, and has a permanent worker that may start on a standby.  The
 * setting neighbor.action says what it does at the end of a transaction.  It counts the
 * subtransactions that it hears of, and tells the client who has begun them, and of its own writes.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE				/* for _dl_find_object() */

#include "postgres.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <link.h>

#include "access/heapam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "replication/slot.h"
#include "storage/latch.h"
#include "storage/lock.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);
extern PGDLLEXPORT void neighbor_main(Datum arg);

static object_access_hook_type previous_access;
static int	n_subtransactions = 0;

static bool
is_action(const char *name)
{
	const char *action = GetConfigOption("neighbor.action", true, false);

	return action != NULL && strcmp(action, name) == 0;
}

/* Inserts a row into the table "decision", by SQL or without the executor. */
static void
insert(bool by_sql)
{
	elog(NOTICE, "the neighbor writes");
	PushActiveSnapshot(GetTransactionSnapshot());
	if (by_sql)
	{
		SPI_connect();
		(void) SPI_execute("INSERT INTO decision VALUES (1)", false, 0);
		SPI_finish();
	}
	else
	{
		Relation	table = table_open(RelnameGetRelid("decision"), RowExclusiveLock);
		Datum		value = Int32GetDatum(2);
		bool		isnull = false;

		simple_heap_insert(table, heap_form_tuple(RelationGetDescr(table), &value, &isnull));
		table_close(table, NoLock);
	}
	PopActiveSnapshot();
}

static void
xact_event(XactEvent event, void *arg)
{
	LOCKTAG		tag;

	if (event == XACT_EVENT_PRE_COMMIT && (is_action("sql") || is_action("heap")))
		insert(is_action("sql"));
	if (event == XACT_EVENT_PRE_COMMIT && is_action("fail"))
		ereport(ERROR, (errcode(ERRCODE_RAISE_EXCEPTION), errmsg("the neighbor refuses")));
	if (event == XACT_EVENT_COMMIT && is_action("late"))
		insert(true);

	/* wait for the holder of pg_advisory_lock(1) */
	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, 0, 1, 1);
	if (event == XACT_EVENT_COMMIT && is_action("wait"))
		(void) LockAcquire(&tag, ShareLock, false, false);
}

/* Returns the file of the nearest other library on the call stack.  dladdr() is too slow for that. */
static const char *
calling_library(void)
{
	void	   *frames[20];
	int			n = backtrace(frames, lengthof(frames));
	struct dl_find_object object;

	for (int i = 0; i < n; i++)
	{
		const char *file = _dl_find_object(frames[i], &object) ? "" : object.dlfo_link_map->l_name;

		if (strstr(basename(file), ".so") && strcmp(basename(file), "neighbor.so") != 0)
			return file;
	}
	return "the server";
}

static void
subxact_event(SubXactEvent event, SubTransactionId own, SubTransactionId parent, void *arg)
{
	/* Logical decoding begins one for each transaction, as on one server. */
	if (event == SUBXACT_EVENT_START_SUB && MyReplicationSlot == NULL)
		elog(NOTICE, "the neighbor hears of subtransaction %d of %s", ++n_subtransactions,
			 calling_library());
}

/* Writes when a table is dropped.  For ON COMMIT DROP, that is after all pre-commit callbacks. */
static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (previous_access)
		previous_access(access, class_id, object_id, sub_id, arg);
	if (access == OAT_DROP && class_id == RelationRelationId && is_action("drop"))
		insert(false);
}

static void
relation_changed(Datum arg, Oid relation)
{
}

/* Shows in its application_name whether the worker takes its server for a primary. */
void
neighbor_main(Datum arg)
{
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection("postgres", NULL, 0);
	pgstat_report_appname(RecoveryInProgress() ? "standby" : "primary");
	for (;;)
	{
		CHECK_FOR_INTERRUPTS();
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH, 0, 0);
		ResetLatch(MyLatch);
	}
}

void
_PG_init(void)
{
	BackgroundWorker worker = {
		.bgw_name = "neighbor",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_ConsistentState,
		.bgw_restart_time = 0,
		.bgw_library_name = "neighbor",
		.bgw_function_name = "neighbor_main"
	};

	RegisterBackgroundWorker(&worker);
	RegisterXactCallback(xact_event, NULL);
	RegisterSubXactCallback(subxact_event, NULL);
	previous_access = object_access_hook;
	object_access_hook = object_access;
}

PG_FUNCTION_INFO_V1(subtransactions);
Datum
subtransactions(PG_FUNCTION_ARGS)
{
	PG_RETURN_INT32(n_subtransactions);
}

PG_FUNCTION_INFO_V1(take_callbacks);
Datum
take_callbacks(PG_FUNCTION_ARGS)
{
	for (int i = 0; i < 5; i++)
		CacheRegisterRelcacheCallback(relation_changed, (Datum) 0);
	PG_RETURN_VOID();
}
