/*-------------------------------------------------------------------------
 *
 * adopter.c
 *	  The adopter, a background worker that makes an existing database replicated.  Its entry point
 *	  is raft_adopter_main().
 *
 * The adopter prepares the tables while the application keeps running, and then switches the
 * database's transactions over to committing through the log.  Like CREATE INDEX CONCURRENTLY, it
 * waits for other transactions, but its locks on tables do not block INSERT, UPDATE or DELETE.
 * Each step can safely be repeated, so after an error or a crash the adopter simply starts again.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/adoption/adoption.h"

#include "access/xlog.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/catalog/subscription_hooks.h"
#include "replication/order/order_shmem.h"
#include "replication/roles/roles.h"
#include "replication/writeset/replicated_tables.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "server/instance/node_label.h"
#include "server/tables/node.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

/*
 * A query for the xids of all running and prepared transactions in this database, except
 * autovacuum's.  A transaction that executes PREPARE TRANSACTION while the query runs shows up in
 * at least one of the two views.
 */
#define RUNNING_XIDS \
	"SELECT backend_xid FROM pg_stat_activity WHERE datname = current_database()" \
	" AND backend_xid IS NOT NULL AND backend_type <> 'autovacuum worker'" \
	" UNION ALL SELECT transaction FROM pg_prepared_xacts WHERE database = current_database()"

/* Starts a transaction, and shows "activity" as the query in pg_stat_activity. */
static void
begin_step(const char *activity)
{
	raft_assert(!IsTransactionOrTransactionBlock());
	SetCurrentStatementStartTimestamp();
	pgstat_report_activity(STATE_RUNNING, activity);
	StartTransactionCommand();
}

static void
commit_step(void)
{
	CommitTransactionCommand();
	MemoryContextSwitchTo(TopMemoryContext);
	CHECK_FOR_INTERRUPTS();
}

/*
 * Waits, in a transaction of its own, for the end of the transactions that now hold the lock "which": those
 * that have run DDL before raft_start(), or those that commit without a log entry.  During the wait,
 * pg_stat_activity shows "activity".
 */
static void
await_lockers(RaftAdoptionLock which, const char *activity)
{
	begin_step(activity);
	raft_adoption_await(which);
	commit_step();
}

/* --- the capture triggers --- */

/*
 * Creates on these tables the capture triggers, which add changed rows to a transaction's write
 * set.  Each table gets a transaction of its own, so that we hold no table's lock while waiting for
 * another's, and cannot overflow the lock table.  We wait for the lock before we take an MVCC snapshot,
 * because its owner may be a CREATE INDEX CONCURRENTLY, which would wait for that snapshot.
 */
static void
add_triggers(List *tables)
{
	foreach_oid(table, tables)
	{
		begin_step("creating capture triggers");
		LockRelationOid(table, ShareUpdateExclusiveLock);
		PushActiveSnapshot(GetTransactionSnapshot());
		raft_replicated_begin_concurrently(table);
		PopActiveSnapshot();
		commit_step();
	}
}

/*
 * Waits for all transactions that currently hold a write lock on any of these tables.  Their
 * statements may have begun before the capture triggers existed.  Waiting for xids would not do,
 * since such a statement may not have an xid yet.
 */
static void
await_writers(List *tables)
{
	List	   *tags = NIL;

	begin_step("waiting for writers that began without capture triggers");
	foreach_oid(table, tables)
	{
		LOCKTAG    *tag = palloc(sizeof(LOCKTAG));

		SET_LOCKTAG_RELATION(*tag, MyDatabaseId, table);
		tags = lappend(tags, tag);
	}
	WaitForLockersMultiple(tags, ShareLock, false);
	commit_step();
}

/*
 * Waits for DDL that began before raft_start(), adds the triggers that capture changed rows to all
 * tables that are to be replicated, and waits for the writers that may have begun without those
 * triggers. A table that is created later gets its triggers from the transaction that creates it.
 */
static void
capture_all_tables(void)
{
	List	   *tables;

	await_lockers(RAFT_EARLIER_DDL, "waiting for DDL that began before raft_start()");
	begin_step("listing tables");
	MemoryContextSwitchTo(TopMemoryContext);
	tables = raft_tables_to_replicate();
	commit_step();
	add_triggers(tables);
	await_writers(tables);
}

/* --- switching commits to the log --- */

/*
 * Returns true if the group is still forming: this node does not yet know, for some member, the
 * random id that identifies that member's log.
 */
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

/*
 * Waits until the write fence is lifted, so that transactions can commit through the log.
 *
 * Returns at once if the group is still forming. Forming the group needs the other members, and
 * those wait for a Raft snapshot that this node serves only after the adoption, so waiting here
 * could deadlock.
 */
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

/*
 * Waits for all transactions in this database that have an xid now, except autovacuum's.  They may
 * have written before raft_start(), or got their xid before the write fence was lifted; either way
 * they could not commit through the log.
 */
static void
await_running_xids(void)
{
	List	   *xids = NIL;

	begin_step("waiting for transactions that began before raft_start()");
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

	/* Commit before waiting, so that our MVCC snapshot does not hold back VACUUM during the wait. */
	commit_step();

	StartTransactionCommand();
	foreach_oid(xid, xids)
		XactLockTableWait(xid, NULL, NULL, XLTW_None);
	commit_step();
}

/*
 * Stores the new stage of the adoption in raft.node, updates the database's security label for the
 * launcher, and commits.  With RAFT_ADOPTION_NONE, which ends the adoption, also lists the existing
 * roles as replicated.  The commit is flushed, because a crash must not undo it once another member
 * has received a Raft snapshot.
 */
static void
enter_stage(RaftAdoptionStage stage)
{
	begin_step("switching to the log");
	PushActiveSnapshot(GetTransactionSnapshot());
	if (stage == RAFT_ADOPTION_FINISHING)
		raft_subscription_hooks->adopt();
	raft_node_row_lock();
	raft_assert((raft_adoption_stage() == RAFT_ADOPTION_PREPARING) ==
				(stage == RAFT_ADOPTION_FINISHING));
	raft_node_row_set_adoption(stage);
	raft_autostart_note_adoption();
	if (stage == RAFT_ADOPTION_NONE)
		raft_roles_list_all();	/* covers the roles that were created during the adoption, without
								 * a log entry */
	PopActiveSnapshot();
	commit_step();
	XLogFlush(XactLastCommitEnd);
}

/* --- the process --- */

/*
 * The adopter's main function: performs the remaining stages of the adoption, beginning with the
 * one stored in raft.node, and exits. "arg" is the RaftGroup.
 */
static void
adopter_body(void *arg)
{
	RaftGroup  *group = arg;
	RaftAdoptionStage stage;

	SetConfigOption("search_path", "pg_catalog, pg_temp", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("synchronous_commit", "off", PGC_SUSET, PGC_S_OVERRIDE);

	begin_step("starting");
	stage = raft_adoption_stage();
	commit_step();
	if (stage == RAFT_ADOPTION_PREPARING)
	{
		capture_all_tables();
		await_fence(group);
		await_running_xids();
		raft_injection_point("adoption_prepared");
		enter_stage(RAFT_ADOPTION_FINISHING);
	}
	await_lockers(RAFT_LOCAL_WRITER, "waiting for transactions that commit without the log");
	enter_stage(RAFT_ADOPTION_NONE);
	raft_assert(!XLogNeedsFlush(XactLastCommitEnd));
	raft_group_set_adopting(group, false);
	ereport(LOG,
			(errmsg("database is adopted: all its transactions commit through the Raft log")));
	proc_exit(0);
}

/* Entry point of the adopter background worker.  "arg" is the OID of the database. */
void
raft_adopter_main(Datum arg)
{
	raft_group_worker_run(DatumGetObjectId(arg), RAFT_WORKER_ADOPTER, adopter_body);
}
