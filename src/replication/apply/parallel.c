/*-------------------------------------------------------------------------
 *
 * parallel.c
 *	  The parallel applier: applies a large transaction while it is still running on the leader.
 *
 *	in the log			the applier			the parallel applier
 *	chunk 0, 1, 2 ..	counts them			reads them, and applies their rows
 *	other entries		applies them		keeps its transaction open
 *	the final entry		waits				applies the rest, updates raft.applied, commits
 *
 * This is only an optimization.  The log keeps the chunks until the commit, so if the worker exits
 * for any reason, the applier executes the final entry itself.  The worker therefore gives up at
 * the first problem, and lets itself be canceled by any process that wants its locks.  A group has
 * at most one such worker.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/parallel.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "replication/apply/kinds.h"
#include "replication/builtins/xid_segment.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/entry.h"
#include "replication/index_workers/index_workers.h"
#include "replication/order/pressure.h"
#include "replication/writeset/events.h"
#include "server/group/workers.h"
#include "server/instance/launcher.h"
#include "storage/ipc.h"
#include "util/disk_reserve.h"
#include "util/forced_settings.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/snapmgr.h"

/*
 * The parallel applier is started only for a transaction that has sent at least this many chunks.
 */
#define MIN_CHUNKS		4

/*
 * The upper limit for the parallel applier's lock_timeout before the final entry. Until then, the
 * launcher does not cancel the processes that block that worker.
 */
#define MAX_LOCK_WAIT_MS	1000

/*
 * Shared memory through which the applier directs the parallel applier.  The applier writes all
 * fields but commit_end.  It sets "origin" and "first" before it starts the worker, and "stored"
 * before it sets "entry".
 */
struct RaftParallel
{
	RaftOrigin	origin;			/* the node and proposal slot of the session whose transaction the
								 * parallel applier applies */
	RaftIndex	first;			/* log index of the first chunk of the transaction that the
								 * parallel applier applies */
	pg_atomic_uint32 n_chunks;	/* number of the transaction's chunks that the applier has passed,
								 * and that the parallel applier may therefore read */
	RaftIndex	stored;			/* the index that raft.applied holds before the transaction's final
								 * entry is applied */
	pg_atomic_uint64 entry;		/* log index of the transaction's final entry; 0 = the applier has
								 * not reached it yet */
	pg_atomic_uint64 commit_end;	/* end LSN of the parallel applier's commit record; 0 = not
									 * committed */
};

static void
shmem_init(void *memory)
{
	RaftParallel *shared = memory;

	pg_atomic_init_u32(&shared->n_chunks, 0);
	pg_atomic_init_u64(&shared->entry, 0);
	pg_atomic_init_u64(&shared->commit_end, 0);
}

const RaftGroupPart raft_parallel_part = {
	.pointer = offsetof(RaftGroup, parallel),.size = sizeof(RaftParallel),.init = shmem_init
};

/* The Raft group of this process. In the applier, NULL until it first starts a parallel applier. */
static RaftGroup *my_group = NULL;

/* --- the applier --- */

/* The handle of the parallel applier, or NULL if none was started or we have seen it exit. */
static BackgroundWorkerHandle *worker = NULL;

/*
 * Returns true if two entries were proposed on the same node, and through the same proposal slot.
 */
static bool
is_same_origin(const RaftOrigin *a, const RaftOrigin *b)
{
	return a->node == b->node && a->slot == b->slot;
}

/*
 * Returns true if a parallel applier was started for a transaction of the session that "origin"
 * identifies, and the applier has not yet seen that worker exit.
 */
static bool
works_for(const RaftOrigin *origin)
{
	return worker != NULL && is_same_origin(&my_group->parallel->origin, origin);
}

static void
await_exit(void)
{
	(void) WaitForBackgroundWorkerShutdown(worker);
	pfree(worker);
	worker = NULL;
	raft_pressure_restart_clock();
}

void
raft_parallel_stop(const RaftOrigin *origin)
{
	if (origin == NULL ? worker == NULL : !works_for(origin))
		return;
	TerminateBackgroundWorker(worker);
	await_exit();
}

void
raft_parallel_release(RaftIndex oldest_chunk)
{
	if (worker != NULL && (oldest_chunk == 0 || oldest_chunk > my_group->parallel->first))
		raft_parallel_stop(NULL);
}

int
raft_parallel_awaited_pid(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->parallel->entry) == 0 ? 0 :
		(int) raft_group_worker_pid(group, RAFT_WORKER_PARALLEL);
}

/*
 * before_shmem_exit callback that terminates the parallel applier when the applier exits.  Once the applier
 * is gone, nothing prevents the snapshot worker from replacing the tables that the parallel applier is
 * writing.
 */
static void
stop_at_exit(int code, Datum arg)
{
	LWLockReleaseAll();
	raft_parallel_stop(NULL);
}

/*
 * Tries to start a parallel applier for the transaction of the session "origin" whose first chunk
 * is at log index "first". Does nothing if a parallel applier is still running.
 */
static void
start_worker(RaftGroup *group, const RaftOrigin *origin, RaftIndex first)
{
	pid_t		pid;

	if (worker != NULL && GetBackgroundWorkerPid(worker, &pid) != BGWH_STOPPED)
		return;
	raft_parallel_stop(NULL);
	if (my_group == NULL)
		before_shmem_exit(stop_at_exit, (Datum) 0);
	my_group = group;
	group->parallel->origin = *origin;
	group->parallel->first = first;
	pg_atomic_write_u32(&group->parallel->n_chunks, 0);
	pg_atomic_write_u64(&group->parallel->entry, 0);
	pg_atomic_write_u64(&group->parallel->commit_end, 0);
	worker = raft_worker_start(group, RAFT_WORKER_PARALLEL, 0);
}

/*
 * Returns true if the transaction of the chunk in batch->entries[position] has already been ended
 * by a later applied entry of the batch: by its final entry, by a new chunk 0 from the same
 * session, or by the no-op entry of a new leader.
 */
static bool
is_ended(const RaftBatch *batch, int position)
{
	for (int i = position + 1; i < batch->n_applied; i++)
	{
		const RaftEntry *entry = &batch->entries[i].entry;

		if (entry->kind == RAFT_ENTRY_NOOP ||
			(is_same_origin(&entry->origin, &batch->entries[position].entry.origin) &&
			 (raft_is_transaction(entry->kind) ||
			  (entry->kind == RAFT_ENTRY_CHUNK && raft_chunk_decode(entry->data).number == 0))))
			return true;
	}
	return false;
}

void
raft_parallel_note(RaftGroup *group, const RaftBatch *batch)
{
	for (int i = 0; i < batch->n_applied; i++)
	{
		const RaftEntry *entry = &batch->entries[i].entry;
		uint32		n_chunks;

		if (entry->kind != RAFT_ENTRY_CHUNK || entry->origin.node == group->node_id)
			continue;
		n_chunks = raft_chunk_decode(entry->data).number + 1;
		if (!raft_reaches(n_chunks, MIN_CHUNKS) || is_ended(batch, i))
			continue;

		/*
		 * Try to start a parallel applier only when the number of chunks is a power of two. Each
		 * worker begins again at chunk 0, so this bounds the work that failing workers can waste.
		 */
		if ((n_chunks & (n_chunks - 1)) == 0)
			start_worker(group, &entry->origin, raft_chunk_decode(entry->data).first);
		if (!works_for(&entry->origin))
			continue;
		pg_atomic_write_u32(&group->parallel->n_chunks, n_chunks);
		raft_group_wake(group, RAFT_WORKER_PARALLEL);
	}
}

/*
 * Tells the parallel applier to apply its transaction's final entry, at "index", and to commit;
 * then waits for that worker's exit. "stored" is the index that raft.applied holds now. Returns
 * true if the worker has committed, in which case XactLastCommitEnd is set to the end of its commit
 * record.
 */
static bool
pass_final_entry(RaftParallel *shared, RaftIndex index, RaftIndex stored)
{
	shared->stored = stored;
	pg_write_barrier();
	pg_atomic_write_u64(&shared->entry, index);
	raft_group_wake(my_group, RAFT_WORKER_PARALLEL);
	await_exit();
	if (pg_atomic_read_u64(&shared->commit_end) == 0)
		return false;
	raft_set_last_commit_end(pg_atomic_read_u64(&shared->commit_end));
	return true;
}

bool
raft_parallel_apply(RaftBatch *batch, RaftIndex stored)
{
	for (int i = 0; i < batch->n && worker != NULL; i++)
	{
		const RaftBatchEntry *item = &batch->entries[i];

		if (!raft_is_transaction(item->entry.kind) || !works_for(&item->entry.origin))
			continue;

		/*
		 * This entry is from the session whose chunks the parallel applier is applying. Stop that
		 * worker if raft_skip() has skipped the entry, or if the entry shares a commit group with
		 * others. An entry in such a group never has chunks, so it belongs to a later transaction
		 * of the same session: the transaction that the worker is applying has aborted without our
		 * learning of it.
		 */
		if (item->skipped_by != 0 || !raft_batch_can_end(batch, i) ||
			!raft_batch_can_end(batch, i + 1))
			raft_parallel_stop(NULL);
		else if (i > 0)
			batch->n = i;
		else
			return pass_final_entry(my_group->parallel, batch->first, stored);
	}
	return false;
}

/* --- the parallel applier --- */

/* The state of the one transaction that this parallel applier applies. */
static RaftBatchRun run;

/*
 * Waits until the chunk with this number can be read, and returns true.  Returns false if the
 * transaction's final entry arrives instead.
 *
 * There is no time limit, since the leader may be building an index.  Even if we are not told of a
 * rollback, we hold back VACUUM only until the leader releases the chunks (worker/chunks.c).
 */
static bool
await_chunk(uint32 number)
{
	RaftParallel *shared = my_group->parallel;

	for (;;)
	{
		bool		has_entry;

		raft_pressure_restart_clock();
		ResetLatch(MyLatch);
		raft_worker_end_if_asked();
		raft_handle_interrupts();
		has_entry = pg_atomic_read_u64(&shared->entry) != 0;
		pg_read_barrier();
		if (has_entry)			/* lets the reader report how much is left */
			run.begun->n_chunks = pg_atomic_read_u32(&shared->n_chunks);
		if (number < pg_atomic_read_u32(&shared->n_chunks))
			break;
		if (has_entry)
			return false;

		/*
		 * Do not sleep with buffer pins that would block VACUUM.  Closing the tables can wait for
		 * I/O, which resets our latch, so look for the chunk again afterwards.
		 */
		if (run.targets.open != NIL && run.targets.continued == NULL)
			raft_targets_close(&run.targets);
		else
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH, -1,
							 raft_wait_event("RaftParallelApplier"));
	}
	pg_read_barrier();
	AcceptInvalidationMessages();	/* the new chunk's rows may use a newly added enum label */
	return true;
}

/*
 * Waits for the next segment, and returns true if it can be applied before the final entry: if it
 * was sent before the transaction's COMMIT, or only writes a WAL record for logical decoding.
 */
static bool
is_streamed_next(RaftChunkReader *reader)
{
	return raft_chunks_is_next(reader, RAFT_SEGMENT_STREAMED) ||
		raft_chunks_is_next(reader, RAFT_SEGMENT_STEP) ||
		raft_chunks_is_next(reader, RAFT_SEGMENT_LOGICAL);
}

/*
 * Applies the rows and the DDL that the leader's session sent while its transaction was still
 * running, as their chunks arrive. Returns at the first other segment, or at the end of the chunks.
 * Exits the process if nothing was sent that early.
 */
static void
apply_streamed_rows(RaftChunkReader *reader)
{
	RaftSegment segment;

	PushActiveSnapshot(GetTransactionSnapshot());
	if (!is_streamed_next(reader))
		proc_exit(0);
	run.targets.are_many = true;
	while (is_streamed_next(reader))
	{
		(void) raft_chunks_next_segment(reader, &segment);
		if (segment.type == RAFT_SEGMENT_STEP)
		{
			raft_targets_close(&run.targets);
			raft_index_workers_forbid();
			raft_catalog_apply_step(&run.begun_catalogs, &segment, true);
			raft_pressure_restart_clock();
		}
		else if (segment.type == RAFT_SEGMENT_LOGICAL)
			raft_logical_record_apply(&segment);
		else
			raft_writeset_apply(&run.targets, segment.data, segment.size);
		pfree(unconstify(char *, segment.data));
	}
	raft_targets_close(&run.targets);
	PopActiveSnapshot();
}

/*
 * Applies the transaction's final entry, at "index", including the chunks not applied yet, and
 * updates raft.applied, which holds the index "stored" beforehand. Does not commit. Exits the
 * process, which rolls everything back, if applying the entry does not continue with the chunks
 * that this worker has begun to apply.
 */
static void
apply_entry(RaftIndex index, RaftIndex stored)
{
	RaftLogReader *log = raft_log_reader_create(my_group->log, my_group->log_file);
	RaftBatchEntry *item;

	run.batch = raft_batch_read(log, raft_skip_cache_create(CurrentMemoryContext), index, index);
	item = &run.batch->entries[0];
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_transaction_execute(&run, index, item);

	/*
	 * If applying the final entry has not continued with our chunk reader, then that entry repeats
	 * a raft_pg.request_id and is not applied, or it refers to other chunks than those we have
	 * applied. Exit, which rolls back the rows that we have applied.
	 */
	if (run.begun != NULL)
		proc_exit(0);
	raft_targets_close(&run.targets);
	raft_applied_read(&run.applied);
	raft_batch_store(&run, 1, stored);
	raft_injection_point("parallel_committing");
	PopActiveSnapshot();
}

/*
 * Begins to read the transaction's chunks, and uses up xids until we have reached the id that it has
 * on the leader.  We cannot do that in the transaction that stores its rows.
 */
static void
begin_reading(RaftIndex first)
{
	MemoryContext context = CurrentMemoryContext;
	RaftSegment segment;
	uint64		id = 0;

	raft_session_begin();
	MemoryContextSwitchTo(TopMemoryContext);
	run.begun = raft_chunks_begin_reading(first);
	run.begun->await = await_chunk;
	if (raft_chunks_is_next(run.begun, RAFT_SEGMENT_XID) &&
		raft_chunks_next_segment(run.begun, &segment))
		id = raft_xid_segment_id(&segment);
	raft_session_commit();
	MemoryContextSwitchTo(context);
	(void) raft_xids_reach(id, true);
}

/*
 * Applies one large transaction in the parallel applier: applies its chunks as they arrive, waits
 * for its final entry, applies that, and commits.
 */
static void
apply_transaction(RaftParallel *shared)
{
	begin_reading(shared->first);
	raft_index_workers_allow();
	raft_session_begin();
	raft_yield_like_autovacuum(true);
	apply_streamed_rows(run.begun);
	(void) await_chunk(PG_UINT32_MAX);
	raft_yield_like_autovacuum(false);
	SetConfigOption("lock_timeout", "0", PGC_SUSET, PGC_S_OVERRIDE);	/* from now on, blockers.c
																		 * ends whoever blocks us */
	apply_entry(pg_atomic_read_u64(&shared->entry), shared->stored);
	raft_session_commit();
	pg_atomic_write_u64(&shared->commit_end, XactLastCommitEnd);
	raft_maintenance_request(my_group);
}

/*
 * The main function of the parallel applier: applies one transaction, and exits. An error is only
 * logged, since the applier will then apply the transaction itself.
 */
static void
parallel_body(void *arg)
{
	my_group = arg;
	raft_execution.process = RAFT_PROCESS_APPLIER;
	raft_force_applier_settings();

	/*
	 * Limit this worker's lock waits to deadlock_timeout, and to MAX_LOCK_WAIT_MS. PostgreSQL lets
	 * a blocked process cancel this worker, as it would cancel autovacuum, but only during that
	 * process's single deadlock check, and only if this worker holds the lock by then rather than
	 * still waiting for it.
	 */
	SetConfigOption("lock_timeout", psprintf("%d", Min(DeadlockTimeout, MAX_LOCK_WAIT_MS)),
					PGC_SUSET, PGC_S_OVERRIDE);
	pgstat_report_activity(STATE_RUNNING, "applying a large transaction");
	raft_disk_watch_begin(RAFT_RESERVE_LAST, true); /* until we exit */
	PG_TRY();
	{
		apply_transaction(my_group->parallel);
	}
	PG_CATCH();
	{
		ErrorData  *error;

		raft_worker_end_if_asked();
		MemoryContextSwitchTo(TopMemoryContext);
		error = CopyErrorData();
		FlushErrorState();
		ereport(LOG,
				(errmsg("a large transaction will be applied only after its commit"),
				 errdetail_internal("%s", error->message ? error->message : "")));
	}
	PG_END_TRY();
	proc_exit(0);
}

/* Entry point of the parallel applier.  "arg" is the OID of the database. */
void
raft_parallel_main(Datum arg)
{
	raft_group_worker_run(DatumGetObjectId(arg), RAFT_WORKER_PARALLEL, parallel_body);
}
