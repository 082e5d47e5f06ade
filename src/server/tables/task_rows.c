/*-------------------------------------------------------------------------
 *
 * task_rows.c
 *	  The table raft.maintenance: the tasks that this node's maintenance worker has yet to do.
 *
 * The applier inserts a task in the transaction that applies its log entry, so no crash loses it.
 * The worker deletes the task's rows when it begins, and may commit hours later.  A request that comes during that
 * time must neither wait for that nor be lost, so a task can have several rows.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/task_rows.h"

#include "access/table.h"
#include "mb/pg_wchar.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* Columns of raft.maintenance (raft_maintenance_table). */
enum
{
	TASK_OBJECT,
	TASK_KIND,
	TASK_ERROR,
	TASK_COLUMNS
};

static const char *const names[RAFT_TASK_KINDS] = {
	"vacuum freeze", "vacuum", "analyze", "analyze all", "analyze missing", "reindex",
	"refresh version"
};

static bool has_added = false;

const char *
raft_task_name(RaftTaskKind kind)
{
	return names[kind];
}

/*
 * Opens the table for writing, and pushes an active snapshot, which heap_insert() and heap_delete()
 * require if there is a TOAST table.  It is a catalog snapshot, because raft_index_rebuild() must be
 * the first to take the transaction's.
 */
static Relation
begin_writing(void)
{
	Relation	relation = raft_table_open(&raft_maintenance_table, RowExclusiveLock);

	PushActiveSnapshot(GetCatalogSnapshot(relation->rd_id));
	return relation;
}

void
raft_task_add(RaftTaskKind kind, Oid object, const char *error)
{
	Relation	relation = begin_writing();
	Datum		values[TASK_COLUMNS] = {ObjectIdGetDatum(object), CStringGetTextDatum(names[kind])};
	bool		nulls[TASK_COLUMNS] = {[TASK_ERROR] = error == NULL};

	/* Shorten the message, so that the row needs no toasting. */
	if (error != NULL)
		values[TASK_ERROR] =
			CStringGetTextDatum(pnstrdup(error, pg_mbcliplen(error, strlen(error), BLCKSZ / 8)));
	raft_table_insert(relation, values, nulls);
	PopActiveSnapshot();
	table_close(relation, NoLock);
	has_added = true;
}

bool
raft_tasks_take_added(void)
{
	bool		had_added = has_added;

	has_added = false;
	return had_added;
}

/* Returns the task of a row.  Its kind is RAFT_TASK_KINDS if this version does not know it. */
static RaftTask *
deform_task(Relation relation, HeapTuple row)
{
	RaftTask   *task = palloc(sizeof(RaftTask));
	Datum		values[TASK_COLUMNS];
	bool		nulls[TASK_COLUMNS];

	raft_table_deform(&raft_maintenance_table, relation, row, values, nulls);
	*task = (RaftTask) {0, DatumGetObjectId(values[TASK_OBJECT]), !nulls[TASK_ERROR]};
	while (task->kind < RAFT_TASK_KINDS &&
		   strcmp(names[task->kind], TextDatumGetCString(values[TASK_KIND])) != 0)
		task->kind++;
	return task;
}

/*
 * Returns copies of the rows of all tasks for one object.  REINDEX CONCURRENTLY may have given the
 * table a second, invalid index.
 */
static List *
rows_of(Relation relation, Oid object)
{
	Oid			valid = InvalidOid;
	ScanKeyData key;

	foreach_oid(index, RelationGetIndexList(relation))
		valid = get_index_isvalid(index) ? index : valid;
	ScanKeyInit(&key, TASK_OBJECT + 1, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(object));
	return raft_catalog_scan(relation->rd_id, valid, &key, 1, SnapshotSelf);
}

bool
raft_task_exists(RaftTaskKind kind, Oid object, bool has_error)
{
	Relation	relation = raft_table_open(&raft_maintenance_table, AccessShareLock);
	bool		found = false;

	foreach_tuple(row, rows_of(relation, object))
	{
		const RaftTask *task = deform_task(relation, row);

		found |= task->kind == kind && task->has_failed == has_error;
	}
	table_close(relation, AccessShareLock);
	return found;
}

void
raft_task_delete(const RaftTask *task)
{
	Relation	relation = begin_writing();

	foreach_tuple(row, rows_of(relation, task->object))
	{
		if (deform_task(relation, row)->kind == task->kind)
			raft_table_delete(relation, &row->t_self);
	}
	PopActiveSnapshot();
	table_close(relation, RowExclusiveLock);
}

/* Comparator for list_sort(): orders tasks by kind, and then by object. */
static int
compare_tasks(const ListCell *one, const ListCell *other)
{
	const RaftTask *a = lfirst(one);
	const RaftTask *b = lfirst(other);

	return a->kind != b->kind ? (int) a->kind - (int) b->kind : oid_cmp(&a->object, &b->object);
}

List *
raft_tasks_read(void)
{
	Relation	relation = raft_table_open(&raft_maintenance_table, AccessShareLock);
	List	   *rows = NIL;
	List	   *tasks = NIL;
	RaftTask   *last = NULL;

	foreach_tuple(row, raft_catalog_all(relation->rd_id, NULL))
		rows = lappend(rows, deform_task(relation, row));
	table_close(relation, AccessShareLock);
	list_sort(rows, compare_tasks);
	foreach_ptr(RaftTask, task, rows)
	{
		if (last != NULL && last->kind == task->kind && last->object == task->object)
			last->has_failed &= task->has_failed;
		else if (task->kind != RAFT_TASK_KINDS)
			tasks = lappend(tasks, last = task);
	}
	return tasks;
}
