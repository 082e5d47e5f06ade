/*-------------------------------------------------------------------------
 *
 * capture.c
 *	  Notes the row versions that a transaction touches in replicated tables.
 *
 * It notes only TIDs.  At commit, the tuples there say what has become of them (encode.c), and
 * PostgreSQL knows which subtransactions aborted.  So nothing must be undone here.
 *
 * An AFTER trigger fires at the end of its statement.  By then other triggers and functions may
 * have changed the same rows again, and executed DDL.  But PostgreSQL evaluates its WHEN condition
 * as soon as the row is written.  So the condition takes the notes, and the trigger never fires.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "commands/trigger.h"
#include "lib/qunique.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/touched.h"
#include "replication/writeset/unseen.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/resowner.h"

RAFT_SQL_FUNCTION(raft_capture);
RAFT_SQL_FUNCTION(raft_note_write);

/* Of the current transaction, in its memory context. */
static RaftTouchedFiles files = {NULL, SLIST_STATIC_INIT(files.list)};

/* The file that was touched last, since most statements write only one. */
static RaftTouched *recent = NULL;

static void
reset_files(void)
{
	files.table = NULL;
	slist_init(&files.list);
	recent = NULL;
}

static void
forget(void *arg)
{
	reset_files();
}

static void
create_table(void)
{
	HASHCTL		control = {.keysize = sizeof(RaftFile),.entrysize = sizeof(RaftTouched)};
	MemoryContextCallback *callback = MemoryContextAlloc(TopTransactionContext,
														 sizeof(MemoryContextCallback));

	control.hcxt = TopTransactionContext;
	files.table = hash_create("raft_pg write set", 16, &control,
							  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	callback->func = forget;
	callback->arg = NULL;
	MemoryContextRegisterResetCallback(TopTransactionContext, callback);
}

/* The first one counts, since it is undone last. */
static void
set_mark(TransactionId *mark)
{
	if (!raft_touched_by(*mark))
		*mark = GetCurrentTransactionId();
}

static RaftTouched *
enter(RaftFile file)
{
	bool		found = true;

	if (recent == NULL || recent->file.table != file.table || recent->file.file != file.file)
	{
		if (files.table == NULL)
			create_table();
		recent = hash_search(files.table, &file, HASH_ENTER, &found);
	}
	if (!found)
	{
		memset((char *) recent + sizeof(RaftFile), 0, sizeof(RaftTouched) - sizeof(RaftFile));
		slist_push_head(&files.list, &recent->link);
	}
	return recent;
}

/*
 * The TIDs are valid only while the table is locked.  The writer's own lock may belong to a cursor,
 * which loses it if a later FETCH fails in a savepoint.  So the transaction takes it once more.
 */
static RaftTouched *
touch_table(Relation table)
{
	RaftTouched *touched = enter((RaftFile) {RelationGetRelid(table), table->rd_rel->relfilenode});
	ResourceOwner owner = CurrentResourceOwner;

	if (raft_touched_by(touched->by))
		return touched;
	CurrentResourceOwner = CurTransactionResourceOwner;
	if (CheckRelationLockedByMe(table, RowExclusiveLock, false))
		LockRelation(table, RowExclusiveLock);
	CurrentResourceOwner = owner;
	touched->by = GetCurrentTransactionId();
	return touched;
}

static void
add_tid(RaftTids *tids, uint64 packed)
{
	if (tids->n == tids->allocated)
	{
		int64		allocated = tids->allocated == 0 ? 8 : tids->allocated * 2;
		Size		size = allocated * sizeof(uint64);

		tids->items = tids->items == NULL ? MemoryContextAlloc(TopTransactionContext, size) :
			repalloc_huge(tids->items, size);
		tids->allocated = allocated;
	}
	tids->items[tids->n++] = packed;
}

static int
compare_tids(const void *a, const void *b)
{
	uint64		left = *(const uint64 *) a;
	uint64		right = *(const uint64 *) b;

	return left < right ? -1 : left > right;
}

int64
raft_tids_find(const RaftTids *tids, ItemPointer tid)
{
	uint64		packed = raft_tid_pack(tid);
	const uint64 *found = tids->n == 0 ? NULL :
		bsearch(&packed, tids->items, tids->n, sizeof(uint64), compare_tids);

	return found == NULL ? -1 : found - tids->items;
}

/* Usually the heap has filled up in this order anyway. */
void
raft_tids_sort(RaftTids *tids)
{
	int64		i = 1;

	while (i < tids->n && tids->items[i - 1] < tids->items[i])
		i++;
	if (i >= tids->n)
		return;
	qsort(tids->items, tids->n, sizeof(uint64), compare_tids);
	tids->n = qunique(tids->items, tids->n, sizeof(uint64), compare_tids);
}

void
raft_touched_add(Relation table, ItemPointer tid, bool is_new)
{
	RaftTouched *touched = touch_table(table);

	add_tid(is_new ? &touched->new : &touched->old, raft_tid_pack(tid));
}

/* The executor keeps the table open for as long as it has the condition. */
static Relation
written_table(FmgrInfo *condition, Oid oid)
{
	if (condition->fn_extra == NULL)
	{
		condition->fn_extra = relation_open(oid, NoLock);
		relation_close(condition->fn_extra, NoLock);
	}
	return condition->fn_extra;
}

/*
 * raft.note_write(internal, relation oid, old tid, new tid): the condition of the capture triggers.
 * TRUNCATE has neither version.  The first argument keeps SQL from calling it.
 */
Datum
raft_note_write(PG_FUNCTION_ARGS)
{
	Oid			oid = PG_GETARG_OID(1);
	bool		has_old = !PG_ARGISNULL(2);
	bool		has_new = !PG_ARGISNULL(3);
	Relation	table;

	/* every node executes commands itself */
	if (raft_is_worker)
		PG_RETURN_BOOL(false);
	if (has_old || has_new)
		raft_unseen_count(oid);
	else
		raft_unseen_note_emptied(oid);
	if (raft_local_writes)
		PG_RETURN_BOOL(false);
	table = written_table(fcinfo->flinfo, oid);
	if (has_old)
		raft_touched_add(table, (ItemPointer) PG_GETARG_POINTER(2), false);
	if (has_new)
		raft_touched_add(table, (ItemPointer) PG_GETARG_POINTER(3), true);
	if (!has_old && !has_new)
		set_mark(&touch_table(table)->truncated);
	PG_RETURN_BOOL(false);
}

/* raft.capture(): the function by which we know the capture triggers. */
Datum
raft_capture(PG_FUNCTION_ARGS)
{
	ereport(ERROR,
			(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
			 errmsg("function \"raft.capture\" must not be called")));
	PG_RETURN_NULL();
}

void
raft_writeset_replace(Oid oid)
{
	Relation	table = table_open(oid, NoLock);
	RaftTouched *touched = touch_table(table);

	set_mark(&touched->truncated);
	set_mark(&touched->replaced);
	table_close(table, NoLock);
}

/* ROLLBACK TO may have given back what was part of a step. */
bool
raft_writeset_exist(void)
{
	(void) raft_steps_exist();
	return files.table != NULL;
}

RaftTouchedFiles *
raft_touched_files(void)
{
	return &files;
}

const RaftTouched *
raft_touched_find(RaftFile file)
{
	return files.table == NULL ? NULL : hash_search(files.table, &file, HASH_FIND, NULL);
}

void
raft_touched_take(RaftTouchedFiles *taken)
{
	*taken = files;
	reset_files();
}

static void
add_tids(RaftTids *tids, const RaftTids *more)
{
	for (int64 i = 0; i < more->n; i++)
		add_tid(tids, more->items[i]);
}

void
raft_touched_give_back(RaftTouchedFiles *taken)
{
	slist_iter	iter;

	slist_foreach(iter, &taken->list)
	{
		const RaftTouched *old = slist_container(RaftTouched, link, iter.cur);
		RaftTouched *touched = enter(old->file);

		if (raft_touched_by(old->by))
			touched->by = old->by;
		add_tids(&touched->old, &old->old);
		add_tids(&touched->new, &old->new);
		if (raft_touched_by(old->truncated))
			touched->truncated = old->truncated;
		if (raft_touched_by(old->replaced))
			touched->replaced = old->replaced;
	}
}

static bool
has_deferrable(const TriggerDesc *triggers)
{
	for (int i = 0; triggers != NULL && i < triggers->numtriggers; i++)
	{
		if (triggers->triggers[i].tgdeferrable)
			return true;
	}
	return false;
}

bool
raft_writeset_can_be_deferred(void)
{
	slist_iter	item;

	slist_foreach(item, &files.list)
	{
		Oid			table = slist_container(RaftTouched, link, item.cur)->file.table;
		Relation	relation = try_relation_open(table, AccessShareLock);
		bool		found = relation != NULL && has_deferrable(relation->trigdesc);

		if (relation != NULL)
			relation_close(relation, NoLock);
		if (found)
			return true;
	}
	return false;
}
