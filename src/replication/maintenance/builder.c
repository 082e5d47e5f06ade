/*-------------------------------------------------------------------------
 *
 * builder.c
 *	  Builds this node's unbuilt indexes, concurrently with the applier and with sessions.
 *
 * An "unbuilt" index is valid for the group, but has not been built on this node yet (see
 * indexes/README.md, which also compares the steps with those of DefineIndex()).  As in CREATE INDEX
 * CONCURRENTLY, the build takes three transactions, so that the table can be written during the build:
 *
 *	1	Set relhasindex, so that writers make no HOT updates that change the index's columns.
 *	2	Wait for writers that have not seen that flag, fill the index from an MVCC snapshot, and set
 *		indisready, so that writers maintain it.
 *	3	Wait for writers that have not seen that flag, add the missing rows, and set indisvalid.
 *
 * After a crash or a cancel, we continue with the step that the flags in pg_index call for.  Unlike
 * CREATE INDEX CONCURRENTLY, we do not wait for old MVCC snapshots at the end; their transactions
 * simply do not use the index (see raft_index_set_flags()).
 *
 * The maintenance worker runs this code, and holds ShareUpdateExclusiveLock on the table, with
 * which DDL conflicts.  A session with such DDL waits for us.  If the applier needs the lock, the
 * launcher cancels the build (blockers.c), and we try again later.  A build also gives way to the
 * worker's other jobs, as schedule.c decides.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/maintenance/builder.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/storage.h"
#include "commands/progress.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/indexes/build.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/indexes/writers.h"
#include "replication/maintenance/schedule.h"
#include "server/group/workers.h"
#include "server/tables/index_rows.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/disk_reserve.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/*
 * The delay in milliseconds before an index build is retried: YIELD_MS after a cancel or a
 * deadlock. After any other error, the delay doubles each time, from MIN_BACKOFF_MS up to
 * MAX_BACKOFF_MS, and the duration of the builds is added.
 */
#define YIELD_MS			100
#define MIN_BACKOFF_MS		200
#define MAX_BACKOFF_MS		10000

/* The result of an attempt to build an index.  YIELDED means deferred, canceled or deadlocked. */
typedef enum Outcome
{
	OUTCOME_DONE,
	OUTCOME_YIELDED,
	OUTCOME_FAILED
} Outcome;

/*
 * The current delay and the time of the next retry, shared by all indexes whose build has failed;
 * both 0 if none has.
 */
static int	backoff_ms = 0;
static RaftTime retry_at = 0;

/* --- building one index --- */

/*
 * Sets the table's relhasindex, if the table still exists.  The caller's lock must block VACUUM and ANALYZE
 * until the index is ready, since they clear the flag of a table with no ready index.
 *
 * Without the flag, RelationGetIndexAttrBitmap() reports no indexed columns, and heap_update()
 * changes them by HOT updates.  validate_index() compares only TIDs, so it would leave such a row
 * under its old key.  Like index_update_stats(), we update the row in place, because GRANT may be
 * updating it without a lock on the table.
 */
static void
set_relhasindex(Oid table)
{
	Relation	classes = table_open(RelationRelationId, RowExclusiveLock);
	ScanKeyData key;
	HeapTuple	row;
	void	   *state;

	ScanKeyInit(&key, Anum_pg_class_oid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(table));
	systable_inplace_update_begin(classes, ClassOidIndexId, true, NULL, 1, &key, &row, &state);
	if (row != NULL)
	{
		RAFT_FORM(pg_class, row)->relhasindex = true;
		systable_inplace_update_finish(state, row);
	}
	table_close(classes, RowExclusiveLock);
}

/*
 * Fills the index from the table and sets indisready, which is the second transaction of a
 * build. Pages left by an earlier, failed build are truncated in place, which is safe because
 * nobody reads or writes an index that is not ready.
 */
static void
fill_index(Relation table, Relation index)
{
	raft_assert(table->rd_rel->relhasindex);
	if (RelationGetNumberOfBlocks(index) > 0)
	{
		raft_assert(!index->rd_index->indisready);
		RelationTruncate(index, 0);
	}
	RAFT_WRITE_WATCHING_DISK(RAFT_RESERVE_GROWTH,
							 raft_index_fill(table, RelationGetRelid(index), false));
	raft_index_set_flags(RelationGetRelid(index), RAFT_FLAGS_READY);
}

/*
 * Adds the rows that the filled index is still missing, with validate_index(), and marks the index valid.
 * This is the last transaction of a build.
 */
static void
complete_index(Relation index)
{
	RAFT_WRITE_WATCHING_DISK(RAFT_RESERVE_GROWTH, raft_index_validate(index));
	raft_index_mark_built(RelationGetRelid(index));
}

/*
 * Continues the build of an index, as the table's owner and in the current transaction: fills the
 * index if indisready is not set yet, and otherwise adds the missing rows and marks it valid.
 * Returns true if the index is now valid.
 */
static bool
build_step(const RaftUnbuilt *unbuilt)
{
	Relation	table = table_open(unbuilt->table, ShareUpdateExclusiveLock);
	Relation	index;
	RaftSelf	self;
	bool		is_ready;

	raft_indexes_await_writers(table);
	index = index_open(unbuilt->index, RowExclusiveLock);
	is_ready = index->rd_index->indisready;
	XactReadOnly = true;		/* prevents index expressions from calling setval() */
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_index_become_owner(table, unbuilt->index, &self);
	if (is_ready)
		complete_index(index);
	else
		fill_index(table, index);
	raft_become_self(&self);
	PopActiveSnapshot();
	index_close(index, NoLock);
	table_close(table, NoLock);
	raft_session_discard();
	return is_ready;
}

/*
 * Builds one unbuilt index, in the transactions that the top of this file lists.  Skips filling it if
 * indisready is already set, and stops if the index is no longer unbuilt.  A session-level lock on the
 * table blocks DDL and VACUUM between the transactions; if there is an error, the abort releases that lock.
 */
static void
build_index(const void *arg, const ErrorData *unused)
{
	const RaftUnbuilt *unbuilt = arg;
	LockRelId	table = {unbuilt->table, MyDatabaseId};
	bool		is_done = false;

	raft_session_begin();
	LockRelationIdForSession(&table, ShareUpdateExclusiveLock);
	set_relhasindex(unbuilt->table);
	raft_index_report_start(unbuilt->table, unbuilt->index,
							PROGRESS_CREATEIDX_COMMAND_CREATE_CONCURRENTLY);
	raft_session_commit();
	while (!is_done)
	{
		SetCurrentStatementStartTimestamp();
		raft_session_begin();
		is_done = !raft_is_unbuilt(unbuilt->index) || build_step(unbuilt);
		raft_session_commit();
	}
	pgstat_progress_end_command();
	UnlockRelationIdForSession(&table, ShareUpdateExclusiveLock);
}

/*
 * Records the error of a failed build in the index's row of raft.indexes, and clears the flags in
 * pg_index, so that the next build starts from scratch. Logs a WARNING unless the previous build
 * failed with the same message. Does nothing if the index is no longer unbuilt.
 */
static void
record_failure(const void *arg, const ErrorData *error)
{
	const RaftUnbuilt *unbuilt = arg;
	const char *message = raft_index_error_text(error);
	RaftIndexRow row;

	raft_session_begin();
	LockRelationOid(unbuilt->table, ShareUpdateExclusiveLock);
	if (raft_is_unbuilt(unbuilt->index) && raft_index_row_read(unbuilt->index, &row))
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		raft_index_set_flags(unbuilt->index, RAFT_FLAGS_OFF);
		if (row.error == NULL || strncmp(row.error, message, strlen(row.error)) != 0)
			ereport(WARNING,
					(errcode(error->sqlerrcode),
					 errmsg("could not build index \"%s\" on this node: %s",
							get_rel_name(unbuilt->index), message),
					 errdetail("It remains invalid here until a later attempt succeeds.")));
		row.error = message;
		raft_index_row_store(&row);
		PopActiveSnapshot();
	}
	raft_session_commit();
}

/* Returns the RaftJob that stands for building this index. */
static RaftJob
job_of(const RaftUnbuilt *unbuilt)
{
	RaftMaintaining priority =
		unbuilt->is_constraint ? RAFT_MAINTAINING_CONSTRAINT : RAFT_MAINTAINING_INDEX;

	return (RaftJob) {priority, 0, unbuilt->index};
}

/*
 * Tries once to build the index, and returns the outcome. An error other than a cancel or a
 * deadlock is recorded in raft.indexes.  Does not try if a more urgent index has arrived.
 */
static Outcome
try_index(RaftGroup *group, const RaftUnbuilt *unbuilt)
{
	RaftJob		job = job_of(unbuilt);
	const ErrorData *error;
	Outcome		outcome = OUTCOME_FAILED;

	if (raft_job_delay(job) > 0 || job.priority < raft_group_new_builds(group))
		return OUTCOME_YIELDED;
	SetCurrentStatementStartTimestamp();	/* raft.build_time() reads it as query_start */
	pgstat_report_activity(STATE_RUNNING, "building indexes");
	error = raft_job_attempt(group, job, build_index, unbuilt, NULL);
	if (error == NULL)
		outcome = OUTCOME_DONE;
	else if (raft_error_is_yield(error))
		outcome = OUTCOME_YIELDED;
	else
		(void) raft_job_attempt(group, job, record_failure, unbuilt, error);
	ConditionVariableBroadcast(&group->state_cv);	/* wake writers that wait for the index */
	raft_group_wake(group, RAFT_WORKER_APPLIER);	/* the applier may have postponed a write for
													 * this index, too */
	return outcome;
}

/* --- choosing the indexes to build --- */

/*
 * Returns the unbuilt indexes (RaftUnbuilt) to build now.  Those that back constraints come first,
 * since writers may be waiting for them.  Unless "with_failed" is true, indexes whose last build
 * failed are left out, and *has_failed is set if there are any.
 */
static List *
due_indexes(RaftGroup *group, bool with_failed, bool *has_failed)
{
	MemoryContext context = CurrentMemoryContext;
	List	   *constraints = NIL;
	List	   *others = NIL;

	raft_jobs_reset_waiting(group);
	raft_session_begin();
	MemoryContextSwitchTo(context);
	foreach_ptr(RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		RaftIndexRow row;

		if (!with_failed && raft_index_row_read(unbuilt->index, &row) && row.error != NULL)
			*has_failed = true;
		else if (unbuilt->is_constraint)
			constraints = lappend(constraints, unbuilt);
		else
			others = lappend(others, unbuilt);
	}
	raft_session_commit();
	MemoryContextSwitchTo(context);
	return list_concat(constraints, others);
}

long
raft_builder_run(RaftGroup *group)
{
	MemoryContext context = raft_context_enter("raft_pg builder");
	RaftTime	start = raft_now();
	bool		is_retry = start >= retry_at;
	bool		has_failed = false;
	long		resume_ms = -1;
	uint64		seen = raft_group_index_state(group);
	List	   *due = due_indexes(group, is_retry, &has_failed);
	bool		has_tried = due != NIL;

	foreach_ptr(RaftUnbuilt, unbuilt, due)
	{
		Outcome		outcome = try_index(group, unbuilt);

		has_failed |= outcome == OUTCOME_FAILED;
		if (outcome == OUTCOME_YIELDED)
			resume_ms = raft_shorter_timeout(resume_ms, raft_job_delay(job_of(unbuilt)) + YIELD_MS);
	}
	raft_context_leave(context);
	if (!has_failed)
		backoff_ms = retry_at = 0;
	else if (is_retry)
	{
		/*
		 * Double the delay before failed index builds are retried, and add the time that the
		 * builds have just taken, so that failing builds occupy the worker for at most half of the
		 * time.
		 */
		backoff_ms = Min(Max(backoff_ms * 2, MIN_BACKOFF_MS), MAX_BACKOFF_MS);
		retry_at = raft_deadline_in(backoff_ms) + (raft_now() - start);
	}
	if (resume_ms >= 0)
		return resume_ms;
	(void) raft_group_replace_index_health(group, seen, has_failed ? RAFT_INDEX_FAILED : RAFT_HEALTHY);

	/*
	 * No build was canceled. If builds have failed, have the caller come back when their retry is
	 * due. If all have succeeded, have it come back at once, because DDL may have replaced an
	 * index while we waited for the table's lock. If there was nothing to build, return -1.
	 */
	return has_failed ? raft_remaining_ms(retry_at) : has_tried ? 0 : -1;
}
