/*-------------------------------------------------------------------------
 *
 * adopter.c
 *	  The adopter: raft_adopter_main().
 *
 * It prepares an existing database while its application runs, and switches its transactions to the
 * log.  Like CREATE INDEX CONCURRENTLY, it waits for others, and lets no writer wait for it.  Each
 * step can be repeated, so after an error or a crash it simply begins again.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/adoption/adoption.h"

#include "access/xlog.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/order/shared.h"
#include "replication/roles/roles.h"
#include "replication/writeset/replicated.h"
#include "server/catalog/node.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "util/injection_point.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

/* A transaction that is prepared meanwhile is in at least one of the two. */
#define RUNNING_XIDS \
	"SELECT backend_xid FROM pg_stat_activity WHERE datname = current_database()" \
	" AND backend_xid IS NOT NULL AND backend_type <> 'autovacuum worker'" \
	" UNION ALL SELECT transaction FROM pg_prepared_xacts WHERE database = current_database()"

static void
begin(const char *activity)
{
	SetCurrentStatementStartTimestamp();
	pgstat_report_activity(STATE_RUNNING, activity);
	StartTransactionCommand();
}

static void
commit(void)
{
	CommitTransactionCommand();
	MemoryContextSwitchTo(TopMemoryContext);
	CHECK_FOR_INTERRUPTS();
}

static void
await_holders(RaftUnlogged which, const char *activity)
{
	begin(activity);
	raft_adoption_await(which);
	commit();
}

/* --- the capture triggers --- */

/* One table at a time: we hold no lock while we wait for one, and need no room for many. */
static void
add_triggers(List *tables)
{
	foreach_oid(table, tables)
	{
		begin("creating capture triggers");
		PushActiveSnapshot(GetTransactionSnapshot());
		raft_replicated_begin_concurrently(table);
		PopActiveSnapshot();
		commit();
	}
}

/* A statement that has begun before its table had the triggers may not even have an xid yet. */
static void
await_writers(List *tables)
{
	List	   *tags = NIL;

	begin("waiting for writers that began without capture triggers");
	foreach_oid(table, tables)
	{
		LOCKTAG    *tag = palloc(sizeof(LOCKTAG));

		SET_LOCKTAG_RELATION(*tag, MyDatabaseId, table);
		tags = lappend(tags, tag);
	}
	WaitForLockersMultiple(tags, ShareLock, false);
	commit();
}

/* Tables that are created from now on get their triggers from their own transaction. */
static void
capture_all_tables(void)
{
	List	   *tables;

	await_holders(RAFT_EARLIER_DDL, "waiting for DDL that began before raft_start()");
	begin("listing tables");
	MemoryContextSwitchTo(TopMemoryContext);
	tables = raft_tables_to_replicate();
	commit();
	add_triggers(tables);
	await_writers(tables);
}

/* --- the switch --- */

static bool
is_being_formed(RaftGroup *group)
{
	RaftGroupMember *members;
	int			n = raft_group_get_members(group, &members);

	for (int i = 0; i < n; i++)
	{
		if (members[i].log_id == 0)
			return true;
	}
	return false;
}

/* Waits until the log takes transactions, unless that needs members that wait for our snapshot. */
static void
await_fence(RaftGroup *group)
{
	pgstat_report_activity(STATE_RUNNING, "waiting for this node to lead");
	if (is_being_formed(group))
		return;
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (raft_order_fence(group) == RAFT_FENCE_RAISED)
		ConditionVariableSleep(&group->state_cv, raft_wait_event("RaftAdoption"));
	ConditionVariableCancelSleep();
}

/* These may have written before raft_start(), or be too old to pass the write fence. */
static void
await_running_xids(void)
{
	List	   *xids = NIL;

	begin("waiting for transactions that began before raft_start()");
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	if (SPI_execute(RUNNING_XIDS, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not list the running transactions");
	MemoryContextSwitchTo(TopMemoryContext);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		null;
		Datum		xid = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1, &null);

		xids = lappend_oid(xids, DatumGetTransactionId(xid));
	}
	SPI_finish();
	PopActiveSnapshot();
	commit();					/* our MVCC snapshot must not hold back VACUUM meanwhile */

	StartTransactionCommand();
	foreach_oid(xid, xids)
		XactLockTableWait(xid, NULL, NULL, XLTW_None);
	commit();
}

/* A crash must not undo this once another member has a snapshot. */
static void
enter_stage(RaftAdoptionStage stage)
{
	begin("switching to the log");
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_node_row_lock();
	raft_node_row_set_adoption(stage);
	raft_autostart_note_adoption();
	if (stage == RAFT_ADOPTION_NONE)
		raft_roles_list_all();	/* with those that were created without the log */
	PopActiveSnapshot();
	commit();
	XLogFlush(XactLastCommitEnd);
}

/* --- the process --- */

static void
adopter_body(void *arg)
{
	RaftGroup  *group = arg;
	ErrorContextCallback context = {error_context_stack, raft_group_error_context, group};
	RaftAdoptionStage stage;

	error_context_stack = &context;
	SetConfigOption("search_path", "pg_catalog, pg_temp", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("synchronous_commit", "off", PGC_SUSET, PGC_S_OVERRIDE);

	begin("starting");
	stage = raft_adoption_stage();
	commit();
	if (stage == RAFT_ADOPTION_PREPARING)
	{
		capture_all_tables();
		await_fence(group);
		await_running_xids();
		raft_injection_point("adoption_prepared");
		enter_stage(RAFT_ADOPTION_FINISHING);
	}
	await_holders(RAFT_LOCAL_WRITER, "waiting for transactions that commit without the log");
	enter_stage(RAFT_ADOPTION_NONE);
	raft_group_set_adopting(group, false);
	ereport(LOG,
			(errmsg("database is adopted: all its transactions commit through the Raft log")));
	proc_exit(0);
}

void
raft_adopter_main(Datum arg)
{
	raft_group_worker_run(DatumGetObjectId(arg), RAFT_WORKER_ADOPTER, adopter_body);
}
