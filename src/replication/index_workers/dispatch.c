/*-------------------------------------------------------------------------
 *
 * dispatch.c
 *	  The applier's side of index workers: decides which rows go to index workers, queues them, and waits.
 *
 * Passing a row to a worker costs processor time, which pays only if the applier has much to do.  So the
 * applier inserts all index entries itself, and measures their cost, until they have cost HAND_OVER_US in
 * this transaction or the last.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/index_workers/pool.h"

#include "access/xact.h"
#include "catalog/pg_am.h"
#include "commands/defrem.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "port/pg_bitutils.h"
#include "replication/order/pressure.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/threshold.h"
#include "utils/rel.h"

#define HAND_OVER_US	2000

/*
 * With this backlog for each worker, the applier starts another one, or waits.  The second limit lets
 * its transactions end in time.
 */
#define GROW_US			1000
#define BACKLOG_US		10000

/*
 * The applier does not wait until more than this many jobs are queued for each worker, however costly they
 * are, since each wait costs wake-ups.
 */
#define BACKLOG_JOBS	6

/* How long the applier waits for its first worker, before it goes on without workers for the time being. */
#define START_WAIT_MS	10

/*
 * A round (see pool.h) ends after this many milliseconds.  While one worker empties a GIN index's pending
 * list, the others go on filling it, and faster.  Without this limit, each such job in a large transaction
 * would take longer than the last.
 */
#define ROUND_MS		250

/* We consider the workers failed if they keep the applier waiting for this many milliseconds. */
#define STALL_MS		30000

struct RaftDelegation
{
	Oid			table;
	RaftInserter *inserter;
	List	   *indexes;		/* OIDs of the delegated indexes */
	const char *settings;
	RaftTableHints *hints;
	uint64		round;			/* the last round in which the table had jobs; 0 = none */
	int			position;		/* its place in RaftPool.tables during that round */
};

/* This process's pool; NULL until it is first needed, and after an error. */
static dsm_segment *segment = NULL;
static RaftPool *pool = NULL;

static struct
{
	bool		is_allowed;
	bool		is_used;
	double		cost;			/* time spent on the entries of delegated indexes, by the applier
								 * or by workers */
	double		previous_cost;	/* "cost" of the last transaction */
}			transaction;

/* The current round or, if it has no tables, the next. */
static struct
{
	uint64		number;
	RaftTime	start;
	int			n_tables;
	int64		costs[RAFT_POOL_TABLES];
	int			n_unpublished;	/* jobs in the ring that RaftPool.queued does not count yet */
	int64		unpublished_cost;
}			current = {.number = 1};

/* --- rounds --- */

/* Creates the pool, unless the server is out of DSM segments. */
static bool
create_pool(void)
{
	if ((segment = dsm_create(sizeof(RaftPool), DSM_CREATE_NULL_IF_MAXSEGMENTS)) == NULL)
		return false;
	dsm_pin_mapping(segment);
	pool = memset(dsm_segment_address(segment), 0, offsetof(RaftPool, tables));
	SpinLockInit(&pool->mutex);
	pg_atomic_init_u64(&pool->reads, 0);
	pool->applier = MyLatch;
	pool->wake_at = -1;
	return true;
}

/* Begins a round if the pool has a worker.  During the round, the last worker cannot leave the pool. */
static bool
try_begin_round(void)
{
	current.start = raft_now();
	SpinLockAcquire(&pool->mutex);
	pool->round = pool->attached != 0 ? current.number : 0;
	SpinLockRelease(&pool->mutex);
	return pool->round != 0;
}

/* Begins a round, starting a worker if necessary.  Returns false if there is none yet. */
static bool
begin_round(void)
{
	RaftTime	deadline;

	transaction.is_used = true; /* set first, so that even running out of shared memory only makes
								 * us retry without workers */
	if (pool == NULL && !create_pool())
		return false;
	if (try_begin_round())
		return true;
	if (!raft_pool_grow(dsm_segment_handle(segment), 1))
		return false;
	deadline = raft_deadline_in(raft_threshold(START_WAIT_MS));
	while (raft_crosses(START_WAIT_MS, !try_begin_round()) && raft_now() < deadline)
	{
		raft_wait_latch(raft_remaining_ms(deadline), raft_wait_event("RaftIndexWorkers"));
		CHECK_FOR_INTERRUPTS();
	}
	return pool->round != 0;
}

static void
forget_round(void)
{
	current.number++;
	current.n_tables = current.n_unpublished = current.unpublished_cost = 0;
}

/*
 * Lets the workers see the new jobs, and wakes or starts one.  The worker with the lowest number is
 * preferred, so that needless ones stay idle, and exit.  Returns the backlog if the applier should
 * wait, and otherwise 0.
 */
static int64
publish_jobs(void)
{
	Latch	   *sleeper = NULL;
	uint64		attached;
	int64		backlog;
	int64		n_jobs;
	int			n_workers;

	SpinLockAcquire(&pool->mutex);
	pool->queued += current.n_unpublished;
	backlog = pool->backlog += current.unpublished_cost;
	n_jobs = pool->queued - pool->claimed;
	attached = pool->attached;
	if (pool->sleeping != 0)
		sleeper = pool->latches[pg_rightmost_one_pos64(pool->sleeping)];
	pool->sleeping &= pool->sleeping - 1;
	SpinLockRelease(&pool->mutex);

	current.n_unpublished = current.unpublished_cost = 0;
	n_workers = pg_popcount64(attached);
	raft_assert(n_jobs <= RAFT_POOL_JOBS);
	if (sleeper != NULL)
		SetLatch(sleeper);
	else if (raft_exceeds(backlog / Max(n_workers, 1), GROW_US))
		(void) raft_pool_grow(dsm_segment_handle(segment), n_workers + Min(n_workers, n_jobs));
	return raft_exceeds(n_jobs + RAFT_CLAIM_JOBS, RAFT_POOL_JOBS) ||
		(n_jobs > BACKLOG_JOBS * n_workers && raft_exceeds(backlog / Max(n_workers, 1), BACKLOG_US)) ? backlog : 0;
}

/*
 * Returns raft_pool_has_reached().  If that is false, asks the workers to wake us when it becomes true.
 * Raises an ERROR if a worker has failed.
 */
static bool
has_reached(int64 goal, RaftTime deadline)
{
	bool		is_late = raft_now() >= deadline;
	bool		is_reached;
	bool		has_failed;

	SpinLockAcquire(&pool->mutex);
	is_reached = raft_pool_has_reached(pool, goal);
	has_failed = pool->has_failed |= !is_reached && (is_late || pool->attached == 0);
	pool->wake_at = is_reached ? -1 : goal;
	SpinLockRelease(&pool->mutex);
	if (raft_crosses(STALL_MS, has_failed))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("an index worker has not completed its work")));
	return is_reached;
}

/*
 * Returns the table whose jobs have cost most in this round.  This must not be inlined, or gcc warns about
 * longjmp().
 */
static pg_noinline Oid
costliest_table(void)
{
	int			costliest = 0;

	for (int i = 1; i < current.n_tables; i++)
		costliest = current.costs[i] > current.costs[costliest] ? i : costliest;
	return pool->tables[costliest].oid;
}

/*
 * Waits until raft_pool_has_reached() is true for this goal.  Back pressure charges the time to the round's
 * costliest table, which need not be the one that the applier is writing.
 */
static void
await_backlog(int64 goal)
{
	RaftTime	deadline = raft_deadline_in(STALL_MS);
	const char *activity = pgstat_get_backend_current_activity(MyProcPid, false);

	/* Before PostgreSQL 17, the wait event has no name of its own. */
	pgstat_report_activity(STATE_RUNNING, "waiting for index workers");
	PG_TRY();
	{
		while (!has_reached(goal, deadline))
		{
			raft_wait_latch(raft_remaining_ms(deadline), raft_wait_event("RaftIndexWorkers"));
			raft_pressure_expect_more();
			raft_pressure_measure(costliest_table(), 0, 0);
			CHECK_FOR_INTERRUPTS();
		}
	}
	PG_FINALLY();
	{
		pgstat_report_activity(STATE_RUNNING, activity);
	}
	PG_END_TRY();
	for (int i = 0; i < current.n_tables; i++)
		raft_pressure_measure(pool->tables[i].oid, 0, 0);	/* now its cost may fall */
}

/* --- the applier's transaction --- */

void
raft_index_workers_allow(void)
{
	raft_assert(current.n_tables == 0);
	transaction.is_allowed = raft_max_index_workers != 0;
	transaction.is_used = false;
	transaction.previous_cost = transaction.cost;
	transaction.cost = 0;
}

void
raft_index_workers_wait(void)
{
	if (current.n_tables == 0)
		return;
	if (current.n_unpublished > 0)
		(void) publish_jobs();
	await_backlog(0);
	raft_assert(pool->claimed == pool->queued);
	SpinLockAcquire(&pool->mutex);
	pool->round = 0;
	SpinLockRelease(&pool->mutex);
	forget_round();
}

void
raft_index_workers_forbid(void)
{
	transaction.is_allowed = false;
	raft_index_workers_wait();
}

bool
raft_index_workers_are_used(void)
{
	return transaction.is_used;
}

/* The workers may go on for a moment, in the old segment: index_row() says why that is safe. */
void
raft_index_workers_stop(void)
{
	transaction.is_allowed = transaction.is_used = false;
	if (pool == NULL)
		return;
	raft_pool_terminate(dsm_segment_handle(segment));
	pool = NULL;
	forget_round();
	dsm_detach(segment);
}

long
raft_index_workers_take_reads(void)
{
	return pool == NULL ? 0 : (long) pg_atomic_exchange_u64(&pool->reads, 0);
}

/* --- tables --- */

/*
 * Returns true if another transaction can insert into this index on the applier's behalf.
 *
 * A uniqueness check would wait for the applier's own deletions.  And the access method must have
 * written its pages when aminsert returns, without regard to the transaction.  Nothing in
 * IndexAmRoutine says so, and some keep a buffer or a lock until the commit.
 *
 * SP-GiST needs its inserter's xid, and a worker has none: initSpGistState() puts it into the
 * redirects of a page split, and vacuumLeafPage() would not follow these.  BRIN is too cheap.
 */
static bool
can_delegate(Relation index)
{
	static const char *const methods[] = {"btree", "hash", "gist", "gin", "bloom", "hnsw", "ivfflat"};
	const char *method;

	if (index->rd_index->indisunique || index->rd_index->indisexclusion || !index->rd_index->indisvalid)
		return false;
	method = get_am_name(index->rd_rel->relam);
	for (int i = 0; i < (int) lengthof(methods); i++)
	{
		if (strcmp(method, methods[i]) == 0)
			return true;
	}
	return false;
}

/*
 * Takes over from the inserter those indexes of a table that index workers may fill.  We take none if the
 * transaction has truncated the table, or built or invalidated one of its indexes: it then has a lock that
 * would block the workers, and they would not see the new files anyway.
 */
RaftDelegation *
raft_delegation_begin(ResultRelInfo *table, RaftInserter *inserter, const char *settings)
{
	Relation	relation = table->ri_RelationDesc;
	RaftDelegation *delegation;
	List	   *indexes = NIL;

	for (int i = 0; transaction.is_allowed && i < table->ri_NumIndices; i++)
	{
		if (can_delegate(table->ri_IndexRelationDescs[i]) && !raft_reaches(list_length(indexes), RAFT_POOL_INDEXES))
			indexes = lappend_oid(indexes, RelationGetRelid(table->ri_IndexRelationDescs[i]));
	}
	if (indexes == NIL || relation->rd_rel->relam != HEAP_TABLE_AM_OID ||
		CheckRelationLockedByMe(relation, ShareLock, true) || raft_reaches(strlen(settings), RAFT_POOL_SETTINGS))
		return NULL;
	raft_inserter_delegate(inserter, indexes);
	delegation = palloc(sizeof(RaftDelegation));
	*delegation = (RaftDelegation) {
		.table = relation->rd_id,.inserter = inserter,.indexes = indexes,.settings = settings,
		.hints = raft_table_hints(relation->rd_id)
	};
	return delegation;
}

void
raft_delegation_exclude(RaftDelegation *delegation, Oid index)
{
	if (!list_member_oid(delegation->indexes, index))
		return;
	if (delegation->round == current.number)
		raft_index_workers_wait();
	delegation->indexes = list_delete_oid(delegation->indexes, index);
	raft_inserter_delegate(delegation->inserter, delegation->indexes);
}

/* Adds the table to the round, and returns true, if its rows are to go to the workers from now on. */
static bool
join_round(RaftDelegation *delegation)
{
	RaftPoolTable *table;

	if (!transaction.is_allowed || !raft_reaches(Max(transaction.cost, transaction.previous_cost), HAND_OVER_US) ||
		raft_now() < pg_atomic_read_u64(&delegation->hints->serial_until) ||
		raft_reaches(current.n_tables, RAFT_POOL_TABLES) || (current.n_tables == 0 && !begin_round()))
		return false;
	delegation->round = current.number;
	delegation->position = current.n_tables++;
	current.costs[delegation->position] = 0;

	table = &pool->tables[delegation->position];
	table->oid = delegation->table;
	table->xmin = GetCurrentTransactionId();
	table->n_indexes = 0;
	foreach_oid(index, delegation->indexes)
		table->indexes[table->n_indexes++] = index;
	strlcpy(table->settings, delegation->settings, sizeof(table->settings));
	return true;
}

/* Queues a job.  Waits afterwards if the workers have enough, so the ring always has room. */
static void
add_job(RaftPoolJob job)
{
	int64		backlog;

	pool->jobs[(pool->queued + current.n_unpublished++) % RAFT_POOL_JOBS] = job;
	current.unpublished_cost += job.cost;
	current.costs[job.table] += job.cost;
	if (!raft_reaches(current.unpublished_cost, RAFT_CLAIM_US) && !raft_reaches(current.n_unpublished, RAFT_CLAIM_JOBS))
		return;
	while ((backlog = publish_jobs()) > 0)
		await_backlog(backlog / 2);
	if (raft_reaches((raft_now() - current.start) / 1000, ROUND_MS))
		raft_index_workers_wait();
}

void
raft_delegation_insert(RaftDelegation *delegation, TupleTableSlot *row, bool expects_garbage)
{
	RaftTableHints *hints = delegation->hints;

	if (delegation->indexes == NIL)
		return;
	if (delegation->round == current.number || join_round(delegation))
		add_job((RaftPoolJob) {row->tts_tid, delegation->position, expects_garbage, (uint32) Min(hints->cost, 1e9) + 1});
	else
	{
		RaftTime	start = raft_now();

		raft_inserter_insert_delegated(delegation->inserter, row, expects_garbage);
		(void) raft_table_hints_measure(hints, start);
	}
	transaction.cost += hints->cost;
	if (delegation->round == current.number)
		raft_pressure_expect_more();
}
