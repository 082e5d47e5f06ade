/*-------------------------------------------------------------------------
 *
 * tasks.c
 *	  Repeats the leader's VACUUM, ANALYZE and REINDEX in the maintenance worker.
 *
 * A standby gets the effects of these statements with the WAL.  A follower has its own files, and
 * its autovacuum is not enough: that may be turned off for a table, comes late after a bulk load,
 * never analyzes a partitioned table, and never rebuilds an index.  So the leader's log entries name
 * what it has maintained (commit/repeated_maintenance.c), and the applier stores these tasks in
 * raft.maintenance.  No task changes a row, so the applier does not wait for any.
 *
 * A task is canceled if it blocks the applier or other jobs (schedule.c), and is tried again later.  After
 * another error, VACUUM and ANALYZE are given up.  REINDEX is retried until it succeeds, and raft_check()
 * shows its error until then.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/maintenance/tasks.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_statistic.h"
#include "commands/collationcmds.h"
#include "commands/dbcommands.h"
#include "commands/vacuum.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "pgstat.h"
#include "replication/indexes/build.h"
#include "replication/indexes/rebuild.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/maintenance/builder.h"
#include "replication/maintenance/schedule.h"
#include "server/group/workers.h"
#include "storage/bufmgr.h"
#include "util/catalog_rows.h"
#include "util/disk_reserve.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* The delay in milliseconds before a canceled task is tried again. */
#define YIELD_MS		100

/*
 * A failed REINDEX is retried after RETRY_MS milliseconds plus RETRY_FACTOR times as long as it
 * took.  It usually fails until an administrator acts, who can also ask for it again at once.
 */
#define RETRY_MS		2000
#define RETRY_FACTOR	10

/*
 * Each VACUUM statement ends with vac_update_datfrozenxid(), which reads all of pg_class.  So if at
 * least MIN_BATCH tables are due, one statement vacuums up to MAX_BATCH of them.
 */
#define MIN_BATCH		16
#define MAX_BATCH		256

static RaftTime retry_at = 0;	/* when the failed tasks are due again */

/* Returns the RaftJob of a RaftTask. */
#define JOB_OF(task)	((RaftJob) {RAFT_MAINTAINING_TASK, (task)->kind, (task)->object})

/* --- choosing tables --- */

bool
raft_task_applies_to(RaftTaskKind kind, const FormData_pg_class *relation)
{
	if (relation->relpersistence != RELPERSISTENCE_PERMANENT)
		return false;
	if (kind != RAFT_TASK_ANALYZE)
		return RELKIND_HAS_TABLE_AM(relation->relkind);
	return relation->oid >= FirstNormalObjectId &&
		(relation->relkind == RELKIND_RELATION || relation->relkind == RELKIND_PARTITIONED_TABLE ||
		 relation->relkind == RELKIND_MATVIEW || relation->relkind == RELKIND_FOREIGN_TABLE) &&
		relation->relnamespace != get_namespace_oid(RAFT_SCHEMA, true);
}

/*
 * Returns true if pg_statistic has rows for the table.  For a table with partitions or children,
 * only rows that cover the whole inheritance tree count.
 */
static bool
has_statistics(Relation table)
{
	foreach_tuple(tuple, raft_catalog_rows(StatisticRelationId, StatisticRelidAttnumInhIndexId,
										   Anum_pg_statistic_starelid, table->rd_id, NULL))
	{
		if (RAFT_FORM(pg_statistic, tuple)->stainherit == table->rd_rel->relhassubclass)
			return true;
	}
	return false;
}

/*
 * Returns true if the table, or any of its partitions or children, has pages. An empty table is not
 * analyzed unless the leader has analyzed it, since that would end the planner's useful assumption
 * that a never-analyzed table will grow.
 */
static bool
has_pages(Oid table)
{
	bool		found = false;

	foreach_oid(oid, find_all_inheritors(table, NoLock, NULL))
	{
		Relation	member = found ? NULL : try_relation_open(oid, AccessShareLock);

		if (member == NULL)
			continue;
		found = RELKIND_HAS_STORAGE(member->rd_rel->relkind) && !RELATION_IS_OTHER_TEMP(member) &&
			RelationGetNumberOfBlocks(member) > 0;
		relation_close(member, AccessShareLock);
	}
	return found;
}

/* Adds a task to analyze each nonempty table of a user, or only those without statistics. */
static void
add_unanalyzed(bool only_missing)
{
	foreach_tuple(row, raft_catalog_all(RelationRelationId, NULL))
	{
		Relation	table;

		if (!raft_task_applies_to(RAFT_TASK_ANALYZE, RAFT_FORM(pg_class, row)) ||
			(table = try_relation_open(RAFT_FORM(pg_class, row)->oid, AccessShareLock)) == NULL)
			continue;
		if (!(only_missing && has_statistics(table)) && has_pages(table->rd_id))
			raft_task_add(RAFT_TASK_ANALYZE, table->rd_id, NULL);
		relation_close(table, AccessShareLock);
	}
}

/* --- one task --- */

/*
 * Vacuums or analyzes the tables of these tasks of one kind, if they still exist.  They are named by OID, so
 * that ExecVacuum() does not go on to their partitions, which may have other owners.  VACUUM commits the
 * current transaction, and returns in a new one, so the statement must outlive that.  It becomes each
 * table's owner by itself, in vacuum_rel().
 */
static void
execute_vacuum(const List *tasks)
{
	RaftTaskKind kind = ((const RaftTask *) linitial(tasks))->kind;
	MemoryContext context = MemoryContextSwitchTo(PortalContext);
	VacuumStmt *statement = makeNode(VacuumStmt);

	foreach_ptr(const RaftTask, task, tasks)
		statement->rels = lappend(statement->rels, makeVacuumRelation(NULL, task->object, NIL));
	statement->is_vacuumcmd = kind != RAFT_TASK_ANALYZE;
	if (kind == RAFT_TASK_FREEZE)
		statement->options = list_make1(makeDefElem("freeze", NULL, -1));
	MemoryContextSwitchTo(context);

	/*
	 * VACUUM marks no page all-visible until the applier's asynchronous commits are flushed.  A
	 * commit flushes only if it has an xid.
	 */
	if (statement->is_vacuumcmd)
	{
		(void) GetTopTransactionId();
		ForceSyncCommit();
	}
	RAFT_WRITE_WATCHING_DISK(RAFT_RESERVE_LAST, ExecVacuum(make_parsestate(NULL), statement, true));
}

/*
 * Analyzes the task's table with the privileges of its owner, because ANALYZE evaluates the
 * expressions of indexes and of extended statistics.
 */
static void
analyze_as_owner(const RaftTask *task)
{
	Relation	table = try_relation_open(task->object, AccessShareLock);
	RaftSelf	self;

	if (table == NULL)
		return;
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_become_user(table->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, &self);
	raft_path_use_first(table);

	/* Release our lock, so that we hold none while ANALYZE waits for its stronger one. */
	relation_close(table, AccessShareLock);
	execute_vacuum(list_make1(unconstify(RaftTask *, task)));
	raft_become_self(&self);
	PopActiveSnapshot();
}

/* Records this node's actual version of a collation, if that still exists. */
static void
refresh_version(Oid collation)
{
	HeapTuple	row = raft_catalog_object(CollationRelationId, collation, NULL);

	PushActiveSnapshot(GetTransactionSnapshot());
	if (collation == DEFAULT_COLLATION_OID)
	{
		AlterDatabaseRefreshCollStmt statement = {.dbname = get_database_name(MyDatabaseId)};

		AlterDatabaseRefreshColl(&statement);
	}
	else if (row != NULL)
	{
		Form_pg_collation form = RAFT_FORM(pg_collation, row);
		List	   *name = list_make2(makeString(get_namespace_name(form->collnamespace)),
									  makeString(NameStr(form->collname)));

		AlterCollation(&(AlterCollationStmt) {.collname = name});
	}
	PopActiveSnapshot();
}

/* Does a task (RaftTask), and deletes its rows in the task's first transaction. */
static void
execute_task(const void *arg, const ErrorData *unused)
{
	const RaftTask *task = arg;

	SetCurrentStatementStartTimestamp();
	raft_session_begin();
	raft_task_delete(task);
	if (task->kind == RAFT_TASK_REINDEX)
		RAFT_WRITE_WATCHING_DISK(RAFT_RESERVE_GROWTH,
								 raft_index_rebuild(task->object, task->has_failed));
	else if (task->kind == RAFT_TASK_REFRESH)
		refresh_version(task->object);
	else if (task->kind == RAFT_TASK_ANALYZE)
		analyze_as_owner(task);
	else if (!OidIsValid(task->object))
		add_unanalyzed(task->kind == RAFT_TASK_ANALYZE_MISSING);
	else
		execute_vacuum(list_make1(unconstify(RaftTask *, task)));
	raft_session_discard();
	raft_session_commit();
}

/* Keeps a task (RaftTask) for another attempt after this error, or gives it up. */
static void
record_failure(const void *arg, const ErrorData *error)
{
	const RaftTask *task = arg;
	bool		has_yielded = raft_error_is_yield(error);

	if (has_yielded && task->kind > RAFT_TASK_VACUUM)
		return;					/* the abort has left the task in its table, so it will run again */
	raft_session_begin();
	raft_task_delete(task);
	if (has_yielded || task->kind == RAFT_TASK_REINDEX)
		raft_task_add(task->kind, task->object, has_yielded ? NULL : raft_index_error_text(error));
	if (!has_yielded && !task->has_failed)
		ereport(WARNING,
				(errcode(error->sqlerrcode),
				 errmsg("could not repeat \"%s\" for object %u on this node: %s",
						raft_task_name(task->kind), task->object, raft_index_error_text(error))));
	raft_session_commit();
}

/*
 * Runs a step for a task, and returns its error or NULL.  PostgreSQL cancels VACUUM and ANALYZE,
 * like autovacuum's, if they block any process.  REINDEX would lose too much work by that.
 */
static const ErrorData *
attempt_task(RaftGroup *group, const RaftTask *task, RaftMaintenanceStep step, const void *arg)
{
	const ErrorData *error;

	pgstat_report_activity(STATE_RUNNING, raft_task_name(task->kind));
	raft_yield_like_autovacuum(task->kind < RAFT_TASK_REINDEX);
	DefaultXactReadOnly = true; /* prevents users' functions from writing, even by setval() */
	error = raft_job_attempt(group, JOB_OF(task), step, arg, NULL);
	DefaultXactReadOnly = false;
	raft_yield_like_autovacuum(false);
	return error;
}

/* Tries a task once, and returns true if it has succeeded. */
static bool
try_task(RaftGroup *group, const RaftTask *task)
{
	MemoryContext context = raft_context_enter("raft_pg task");
	RaftTime	start = raft_now();
	const ErrorData *error = attempt_task(group, task, execute_task, task);

	if (error != NULL)
		(void) raft_maintenance_attempt(record_failure, task, error);
	if (error != NULL && task->kind == RAFT_TASK_REINDEX && !raft_error_is_yield(error))
		retry_at = Max(retry_at, raft_deadline_in(RETRY_MS)) + (raft_now() - start) * RETRY_FACTOR;
	raft_context_leave(context);
	return error == NULL;
}

/* --- many tables at once --- */

/*
 * Vacuums the tables of a List of tasks.  As in execute_task(), their rows are deleted first, so that a VACUUM
 * which crashes the server does so only once.  After a restart, the remaining tables are left to autovacuum.
 */
static void
execute_batch(const void *tasks, const ErrorData *unused)
{
	SetCurrentStatementStartTimestamp();
	raft_session_begin();
	foreach_ptr(const RaftTask, task, (const List *) tasks)
		raft_task_delete(task);
	execute_vacuum(tasks);
	raft_session_discard();
	raft_session_commit();
}

/*
 * Vacuums the tables of the tasks from number "first" on in one statement, if they are many.  Returns how
 * many tasks it has considered, and sets *is_done if these are now done.
 *
 * An error does not tell us which table is to blame, so the caller then tries the tasks one by one.  The
 * batch's RaftJob names no table, because a blocked batch would otherwise defer a table that is not to
 * blame.
 */
static int
try_batch(RaftGroup *group, const List *tasks, int first, bool *is_done)
{
	MemoryContext context = raft_context_enter("raft_pg task");
	RaftTask	all = {.kind = ((const RaftTask *) list_nth(tasks, first))->kind};
	List	   *batch = NIL;
	int			n;

	for (int i = first; all.kind <= RAFT_TASK_VACUUM && i < Min(list_length(tasks), first + MAX_BATCH); i++)
	{
		RaftTask   *task = list_nth(tasks, i);

		if (task->kind != all.kind || raft_job_delay(JOB_OF(task)) > 0)
			break;
		batch = lappend(batch, task);
	}
	n = list_length(batch);
	*is_done = raft_reaches(n, MIN_BATCH) && raft_job_delay(JOB_OF(&all)) == 0 &&
		attempt_task(group, &all, execute_batch, batch) == NULL;
	raft_context_leave(context);
	return Max(n, 1);
}

/* --- all tasks --- */

/*
 * Returns the tasks (RaftTask) to do now, and sets *has_failed if others wait for "retry_at".
 *
 * The rebuild of an unbuilt index waits until the builder has finished it.  Refreshing a collation's
 * version claims that its indexes have been rebuilt, so that task waits for all rebuilds.
 */
static List *
due_tasks(bool *has_failed)
{
	MemoryContext context = CurrentMemoryContext;
	bool		has_reindex = false;
	List	   *due = NIL;

	raft_session_begin();
	MemoryContextSwitchTo(context);
	foreach_ptr(RaftTask, task, raft_tasks_read())
	{
		has_reindex |= task->kind == RAFT_TASK_REINDEX;
		if (task->has_failed && raft_now() < retry_at)
			*has_failed = true;
		else if (task->kind == RAFT_TASK_REFRESH ? !has_reindex : !raft_is_unbuilt(task->object))
			due = lappend(due, task);
	}
	raft_session_commit();
	MemoryContextSwitchTo(context);
	return due;
}

long
raft_tasks_run(RaftGroup *group)
{
	uint32		wanted = raft_group_maintenance_wanted(group);
	bool		has_failed = false;
	List	   *due = due_tasks(&has_failed);
	long		timeout = has_failed ? raft_remaining_ms(retry_at) : -1;
	int			batch_end = 0;

	for (int i = 0; i < list_length(due); i++)
	{
		const RaftTask *task = list_nth(due, i);
		long		delay = raft_job_delay(JOB_OF(task));
		bool		is_done = false;

		timeout = raft_shorter_timeout(timeout, delay > 0 ? delay : YIELD_MS);
		if (delay > 0)
			continue;
		(void) raft_builder_run(group); /* writers may be waiting for an unbuilt index */
		if (i >= batch_end)
			batch_end = i + try_batch(group, due, i, &is_done);
		if (is_done)
			i = batch_end - 1;
		else
			is_done = try_task(group, task);
		if (is_done)
			timeout = 0;

		/* Let new requests for VACUUM and ANALYZE go before the next long rebuild. */
		if (task->kind == RAFT_TASK_REINDEX && (is_done || raft_job_delay(JOB_OF(task)) > 0) &&
			raft_group_maintenance_wanted(group) != wanted)
			break;
	}
	return timeout;
}
