/*-------------------------------------------------------------------------
 *
 * worker.c
 *	  An index worker: claims jobs, fetches their rows, and inserts the index entries.
 *
 * The worker runs in a transaction of its own, without an xid, and exits at its first error.  It does
 * not join the applier's lock group, because GIN and pgvector rely on page locks, and these need not
 * conflict within a group.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/index_workers/pool.h"

#include <sys/resource.h>

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/indexes/function_settings.h"
#include "server/group/server_log.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/forced_settings.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "util/threshold.h"
#include "utils/inval.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/*
 * After these times without a job, a worker closes its tables, gives up its slot if no other is free, and
 * exits, respectively.
 */
#define CLOSE_AFTER_MS		10
#define YIELD_AFTER_MS		1000
#define EXIT_AFTER_MS		10000

/*
 * After a worker has had an error on a table, that table gets no workers for this long, or for a shorter
 * time after a lock conflict.
 */
#define SERIAL_MS			60000
#define LOCKED_MS			1000

/* An element of RaftPool.tables, as this worker has opened it. */
typedef struct OpenTable
{
	Relation	relation;		/* NULL if it is not open */
	char	   *search_path;	/* see raft_index_settings_use() */
	EState	   *estate;
	ResultRelInfo *result;
	RaftInserter *inserter;
	TupleTableSlot *row;
} OpenTable;

static RaftPool *pool = NULL;	/* NULL in all other processes */
static RaftPoolMember me;
#define MY_BIT	(UINT64CONST(1) << me.number)

/* The round for which our transaction is open, or 0, and its tables. */
static uint64 my_round = 0;
static OpenTable tables[RAFT_POOL_TABLES];

/*
 * The table whose owner we have become, or NULL; the state to restore afterwards; and a memory context for
 * that time.
 */
static OpenTable *entered = NULL;
static RaftSelf self;
static MemoryContext entered_context;

/* The table of the job that is running, or InvalidOid, and whether a job has tried to read a table. */
static Oid	job_table = InvalidOid;
static bool has_read = false;

/* --- tables --- */

/*
 * Prevents a function of an index from getting a wrong result when it reads a table.  A worker would not
 * see the applier's rows, and the applier might use an index in which entries are still missing.  The
 * function may catch our error, so index_row() raises it again.
 */
void
raft_index_workers_before_read(void)
{
	has_read = pool != NULL;
	if (has_read)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED), errmsg("a function of an index reads a table")));
	raft_index_workers_forbid();
}

/*
 * Locks a relation without waiting.  The applier has the same lock, so whoever is in our way waits for the
 * applier, and the deadlock detector does not know that the applier waits for us.  We must not set
 * lock_timeout instead: a function could catch that error, and return another value.
 */
static Oid
lock_at_once(Oid relation)
{
	if (!ConditionalLockRelationOid(relation, RowExclusiveLock))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE), errmsg("another process wants to lock the table")));
	return relation;
}

/* Opens the indexes that the applier has delegated, until the end of our transaction. */
static void
open_indexes(OpenTable *table, const RaftPoolTable *wanted)
{
	List	   *indexes = NIL;

	for (int i = 0; i < wanted->n_indexes; i++)
		indexes = lappend_oid(indexes, lock_at_once(wanted->indexes[i]));
	table->estate = CreateExecutorState();
	table->result = makeNode(ResultRelInfo);
	InitResultRelInfo(table->result, table->relation, 0, NULL, 0);
	table->inserter = raft_inserter_begin(table->result, table->estate, indexes);
	if (table->result->ri_NumIndices != wanted->n_indexes)
		elog(ERROR, "an index is not ready for insertions");
	raft_inserter_delegate(table->inserter, indexes);
	table->row = table_slot_create(table->relation, NULL);
}

static void
leave_table(void)
{
	if (entered != NULL)
		raft_become_self(&self);
	entered = NULL;
	MemoryContextReset(entered_context);
}

/* Becomes a table's owner, with the settings of its writer, and opens the table if necessary. */
static void
enter_table(OpenTable *table, const RaftPoolTable *wanted)
{
	const char *path = NULL;

	leave_table();
	if (table->relation == NULL)
		table->relation = table_open(lock_at_once(wanted->oid), NoLock);
	MemoryContextSwitchTo(entered_context);
	raft_become_user(table->relation->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, &self);
	entered = table;
	if (wanted->settings[0] != '\0')
		path = raft_index_settings_use(wanted->settings, table->relation, table->search_path);
	MemoryContextSwitchTo(TopTransactionContext);
	if (table->inserter != NULL)
		return;
	table->search_path = path == NULL ? NULL : pstrdup(path);
	open_indexes(table, wanted);
}

/* Closes all tables and commits, if a transaction is open. */
static void
end_transaction(void)
{
	if (my_round == 0)
		return;
	leave_table();
	for (OpenTable *table = tables; table < tables + RAFT_POOL_TABLES; table++)
	{
		if (table->relation == NULL)
			continue;
		ExecDropSingleTupleTableSlot(table->row);
		ExecCloseIndices(table->result);
		FreeExecutorState(table->estate);
		table_close(table->relation, NoLock);
		*table = (OpenTable) {0};
	}
	PopActiveSnapshot();
	CommitTransactionCommand();
	LockReleaseSession(USER_LOCKMETHOD);
	pgstat_report_activity(STATE_IDLE, NULL);
	pgstat_report_stat(false);
	my_round = 0;
}

/* Begins a transaction for a round, so that we see the catalogs as the applier does. */
static void
begin_transaction(uint64 round)
{
	end_transaction();
	raft_handle_interrupts();
	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());	/* access to TOAST needs a snapshot */
	raft_stack_extend(true);
	pgstat_report_activity(STATE_RUNNING, "inserting index entries");
	my_round = round;
}

/* --- jobs --- */

/*
 * Inserts the index entries of one row version.
 *
 * The applier may abort at any moment, and VACUUM could then give the TID to another row.  But VACUUM needs
 * a cleanup lock for that, which our pin on the page prevents until the entries are there for it to remove.
 * The row's xmin tells us whether VACUUM has come first.
 */
static void
index_row(OpenTable *table, RaftPoolJob *job)
{
	raft_assert(GetUserId() == table->relation->rd_rel->relowner && raft_is_restricted_read_only());
	MemoryContextSwitchTo(GetPerTupleMemoryContext(table->estate));
	raft_injection_point("index_worker_fetching");
	if (!table_tuple_fetch_row_version(table->relation, &job->tid, SnapshotAny, table->row) ||
		HeapTupleHeaderGetRawXmin(ExecFetchSlotHeapTuple(table->row, false, NULL)->t_data) !=
		pool->tables[job->table].xmin)
		elog(ERROR, "the applier has rolled back the row");
	raft_injection_point("index_worker_inserting");
	raft_inserter_insert_delegated(table->inserter, table->row, job->expects_garbage);
	if (has_read)
		raft_index_workers_before_read();
	if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
		elog(ERROR, "an index depends on the transaction that inserts into it");
	ExecClearTuple(table->row);
	MemoryContextSwitchTo(TopTransactionContext);
	ResetPerTupleExprContext(table->estate);
}

/* Does n jobs of our transaction's round, and records their time and their reads. */
static void
run_jobs(RaftPoolJob *jobs, int n)
{
	static struct rusage usage;
	long		reads = usage.ru_inblock;
	RaftTime	start = raft_now();

	AcceptInvalidationMessages();	/* others commit DDL during a parallel applier's round */
	for (RaftPoolJob *job = jobs; job < jobs + n; job++)
	{
		CHECK_FOR_INTERRUPTS();
		job_table = pool->tables[job->table].oid;
		if (entered != &tables[job->table])
		{
			enter_table(&tables[job->table], &pool->tables[job->table]);
			start = raft_now();
		}
		index_row(entered, job);
		start = raft_table_hints_measure(raft_table_hints(job_table), start);
	}
	job_table = InvalidOid;
	(void) getrusage(RUSAGE_SELF, &usage);
	pg_atomic_fetch_add_u64(&pool->reads, usage.ru_inblock - reads);
}

/*
 * Reports our last jobs as done, and claims the next.  Returns their number, and sets *round.
 *
 * With wants_to_exit, leaves the pool and returns -1 instead, unless that might leave jobs without a
 * worker that is awake.
 */
static int
claim_jobs(RaftPoolJob *jobs, uint64 *round, bool wants_to_exit)
{
	int			n = 0;
	int64		cost = 0;
	bool		exits;
	bool		wakes_applier;

	SpinLockAcquire(&pool->mutex);
	exits = wants_to_exit && (pool->round == 0 ||
							  ((pool->backlog > 0 ? pool->working : pool->attached) & ~MY_BIT) != 0);
	while (!exits && pool->claimed < pool->queued && cost < RAFT_CLAIM_US && n < RAFT_CLAIM_JOBS)
	{
		jobs[n] = pool->jobs[pool->claimed++ % RAFT_POOL_JOBS];
		cost += jobs[n++].cost;
	}
	pool->backlog -= cost;
	pool->attached = (pool->attached & ~MY_BIT) | (exits ? 0 : MY_BIT);
	pool->working = (pool->working & ~MY_BIT) | (n > 0 ? MY_BIT : 0);
	pool->sleeping = (pool->sleeping & ~MY_BIT) | (n == 0 && !exits ? MY_BIT : 0);
	*round = pool->round;
	if ((wakes_applier = raft_pool_has_reached(pool, pool->wake_at)))
		pool->wake_at = -1;
	SpinLockRelease(&pool->mutex);
	if (wakes_applier)
		SetLatch(pool->applier);
	return exits ? -1 : n;
}

/* --- the process --- */

/*
 * Leaves the pool when the process exits; an on_dsm_detach callback.  The round fails if we have
 * claimed jobs, or may have been woken for some.
 */
static void
detach_pool(dsm_segment *segment, Datum arg)
{
	SpinLockAcquire(&pool->mutex);
	pool->has_failed |= (pool->working & MY_BIT) != 0 || ((pool->attached & MY_BIT) != 0 && pool->backlog > 0);
	pool->attached &= ~MY_BIT;
	pool->sleeping &= ~MY_BIT;
	SpinLockRelease(&pool->mutex);
	SetLatch(pool->applier);
	raft_pool_publish_pid(me, false);
	(void) raft_pool_slot_free(me);
}

/* Joins the pool, or exits if its applier has given it up. */
static void
attach_pool(void)
{
	dsm_segment *segment;

	memcpy(&me, MyBgworkerEntry->bgw_extra, sizeof(me));
	if ((segment = dsm_attach(me.pool)) == NULL)
		proc_exit(0);
	pool = dsm_segment_address(segment);
	on_dsm_detach(segment, detach_pool, (Datum) 0);
	raft_pool_publish_pid(me, true);
	SpinLockAcquire(&pool->mutex);
	pool->latches[me.number] = MyLatch;
	pool->attached |= MY_BIT;
	SpinLockRelease(&pool->mutex);
	SetLatch(pool->applier);
}

/* The main loop.  Returns when this worker is no longer needed. */
static void
serve_pool(void)
{
	RaftTime	busy_at = raft_now();

	for (;;)
	{
		RaftTime	idle_ms = (raft_now() - busy_at) / 1000;
		RaftPoolJob jobs[RAFT_CLAIM_JOBS];
		uint64		round;
		int			n;

		raft_worker_end_if_asked();
		if (idle_ms >= CLOSE_AFTER_MS)
		{
			end_transaction();
			raft_handle_interrupts();
		}
		n = claim_jobs(jobs, &round, idle_ms >= EXIT_AFTER_MS || raft_pool_slot_is_wanted(me, idle_ms >= YIELD_AFTER_MS));
		if (n < 0)
			return;
		if (n == 0)
		{
			raft_wait_latch(my_round != 0 ? CLOSE_AFTER_MS : YIELD_AFTER_MS, raft_wait_event("RaftIndexWorkerMain"));
			continue;
		}
		if (round != my_round)
			begin_transaction(round);
		run_jobs(jobs, n);
		busy_at = raft_now();
	}
}

/* Logs the current error, and makes appliers use no workers for the current table for a while. */
static void
give_up(void)
{
	ErrorData  *error;
	int			delay_ms = raft_threshold(SERIAL_MS);

	raft_worker_end_if_asked();
	MemoryContextSwitchTo(TopMemoryContext);
	error = CopyErrorData();
	if (!raft_crosses(SERIAL_MS, OidIsValid(job_table)))
		PG_RE_THROW();
	FlushErrorState();
	if (error->sqlerrcode == ERRCODE_LOCK_NOT_AVAILABLE)
		delay_ms = Min(delay_ms, LOCKED_MS);
	pg_atomic_write_u64(&raft_table_hints(job_table)->serial_until, raft_deadline_in(delay_ms));
	ereport(LOG,
			(errmsg("the applier will index the rows of table %s without index workers for a while",
					entered != NULL ? psprintf("\"%s\"", RelationGetRelationName(entered->relation)) : psprintf("%u", job_table)),
			 errdetail_internal("%s", error->message ? error->message : "")));
}

static void
worker_body(void *arg)
{
	raft_server_log_attach(raft_group_find_unlocked(MyDatabaseId));
	raft_execution.process = RAFT_PROCESS_APPLIER;
	raft_force_applier_settings();
	entered_context = AllocSetContextCreate(TopMemoryContext, "raft_pg index settings", ALLOCSET_SMALL_SIZES);
	attach_pool();
	PG_TRY();
	{
		serve_pool();
		end_transaction();
	}
	PG_CATCH();
	{
		HOLD_INTERRUPTS();
		give_up();
	}
	PG_END_TRY();
	proc_exit(0);
}

void
raft_index_worker_main(Datum arg)
{
	raft_worker_run(DatumGetObjectId(arg), 0, worker_body, NULL);
}
