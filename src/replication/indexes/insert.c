/*-------------------------------------------------------------------------
 *
 * insert.c
 *	  Inserts the rows that the applier stores into the indexes of their table.
 *
 * The expressions of indexes are the only ones that a follower must evaluate, and they may fail here
 * although they did not on the leader.  That must not stop replication, but a subtransaction for each row
 * would be too slow.  So we let the error abort the applier's transaction, and remember which index caused
 * it.  When the applier retries, it marks that index as unbuilt (see unbuilt_indexes.c), and stores the
 * rows without it.  An index without expressions or the like (raft_index_may_fail()) is treated that way
 * only if it is corrupt.  A function that hangs is canceled by watchdog.c, and so becomes an error as well.
 *
 * A duplicate under a unique index is no error here.  The leader has accepted it, for example because a new
 * C library sorts its index differently, and a standby would store it, too.  So we index both rows and
 * report the key.  The index stays valid, and rejects further duplicates if this node becomes the leader.
 *
 * A table that the transaction has given a new file may receive any number of rows, for example in
 * a rewrite.  If maintaining its indexes uses up the transaction's time for indexes
 * (raft_index_spend()), those that the applier does not need for finding rows are also left to the
 * maintenance worker.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/insert.h"

#include "access/genam.h"
#include "catalog/index.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "replication/indexes/build.h"
#include "replication/indexes/creators.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/indexes/watchdog.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* What we need to know about an open index in case inserting into it fails. */
typedef struct Suspect
{
	Oid			index;			/* the index's OID; InvalidOid if an error in it must not be
								 * handled by marking it as unbuilt */
	bool		may_fail;		/* raft_index_may_fail(): any error counts, not just corruption */
	bool		calls_functions;	/* true if "index" is set and may call a user's function;
									 * raft_pg.index_function_timeout then applies */
	bool		is_delegated;	/* see raft_inserter_delegate() */
} Suspect;

/* A new version of an updated row that may violate the constraint of an index. */
typedef struct Collision
{
	int			index;			/* position among the open indexes */
	ItemPointerData tid;
} Collision;

struct RaftInserter
{
	ResultRelInfo *table;
	EState	   *estate;
	Suspect    *suspects;		/* one for each open index, as in ri_IndexRelationDescs */

	/*
	 * True if this transaction has given the table a new file, as for a rewrite or TRUNCATE.  The
	 * time for inserting new rows into its indexes then counts toward the limit of
	 * raft_index_spend(), unless the applier also searches the table.  Reset when that limit is
	 * reached, and leave_to_builder() has marked as unbuilt the indexes that it can.
	 */
	bool		is_loading;

	List	   *collisions;		/* the Collisions that await raft_inserter_recheck() */
};

/*
 * An index that has raised an error in the applier, and the error's message.  When the applier
 * retries its transaction, it marks this index as unbuilt instead of inserting into it.
 */
typedef struct Blamed
{
	Oid			index;
	char		message[FLEXIBLE_ARRAY_MEMBER];
} Blamed;

static const Suspect *running = NULL;	/* the index that the applier is opening, searching or
										 * inserting into, for raft_inserter_blame() in case of an
										 * error; or NULL */
static List *blamed = NIL;		/* list of Blamed, in TopMemoryContext: the indexes that raised
								 * errors since the applier's last commit */
static bool has_blamed = false; /* true if an index was added to "blamed" since the last
								 * raft_inserter_has_blamed() or raft_inserter_forget() */

/* --- finding the index that has caused an error --- */

/*
 * Records which index the applier is about to use, so that raft_inserter_blame() can attribute an
 * error to it; NULL means none.  If suspect->calls_functions is set, starts the timer for
 * raft_pg.index_function_timeout.  First stops the previous index's timer, if any, which raises an
 * error if its time had run out.
 */
static void
set_running(const Suspect *suspect)
{
	if (running != NULL && running->calls_functions)
		raft_watchdog_stop();
	running = suspect;
	if (running != NULL && running->calls_functions)
		raft_watchdog_start(raft_index_function_timeout_ms);
}

/*
 * Adds the index that was in use when the current error occurred to the list "blamed", with the
 * error's message, so that it is marked as unbuilt when the applier retries.  Adds nothing if no
 * index was in use, if open_index() has found that it is not one to be marked as unbuilt after an
 * error, or at a shutdown.  In any case, stops the timer for raft_pg.index_function_timeout.
 */
void
raft_inserter_blame(void)
{
	const Suspect *suspect = running;
	bool		is_late = raft_watchdog_disarm();
	MemoryContext context;
	ErrorData  *error;
	const char *message;
	Blamed	   *index;

	running = NULL;
	if (suspect == NULL || !OidIsValid(suspect->index) || ShutdownRequestPending ||
		(!suspect->may_fail && ERRCODE_TO_CATEGORY(geterrcode()) != ERRCODE_INTERNAL_ERROR))
		return;
	context = MemoryContextSwitchTo(TopMemoryContext);
	error = CopyErrorData();
	message = is_late ? RAFT_WATCHDOG_MESSAGE : error->message ? error->message : "";
	index = palloc(offsetof(Blamed, message) + strlen(message) + 1);
	index->index = suspect->index;
	strcpy(index->message, message);
	blamed = lappend(blamed, index);
	FreeErrorData(error);
	MemoryContextSwitchTo(context);
	has_blamed = true;
}

bool
raft_inserter_has_blamed(void)
{
	bool		had_blamed = has_blamed;

	has_blamed = false;
	return had_blamed;
}

void
raft_inserter_forget(void)
{
	list_free_deep(blamed);
	blamed = NIL;
	has_blamed = false;
}

/*
 * If the index "oid" is in the list "blamed", because it raised an error when the applier last
 * tried these changes, locks the table exclusively, marks the index as unbuilt, logs a warning, and
 * returns true.  Otherwise returns false.
 */
static bool
switch_off(Relation table, Oid oid)
{
	foreach_ptr(const Blamed, index, blamed)
	{
		if (index->index != oid)
			continue;
		LockRelation(table, AccessExclusiveLock);	/* a query may be using the index */
		raft_unbuilt_begin(oid);
		ereport(WARNING,
				(errmsg("index \"%s\" is invalid on this node until it is rebuilt",
						quote_qualified_identifier(get_namespace_name(RelationGetNamespace(table)),
												   get_rel_name(oid))),
				 errdetail("It did not accept a row that the leader has stored: %s",
						   index->message)));
		return true;
	}
	return false;
}

/* --- inserting --- */

/*
 * Opens an index and adds it to the table's ResultRelInfo.  Skips an index that is not ready for
 * inserts.  Also skips an index that raised an error when the applier last tried these changes, and
 * marks it as unbuilt.  Loading the index's expressions evaluates their constant parts, so an error
 * at that point is attributed to the index, too.
 */
static void
open_index(RaftInserter *inserter, Oid oid)
{
	ResultRelInfo *table = inserter->table;
	Relation	index = index_open(oid, RowExclusiveLock);
	Suspect    *suspect = &inserter->suspects[table->ri_NumIndices];

	*suspect = (Suspect) {InvalidOid, raft_index_may_fail(index), false, false};
	if (raft_index_can_wait(index) && (index->rd_index->indisvalid || raft_is_unbuilt(oid)))
	{
		suspect->index = oid;
		suspect->calls_functions = suspect->may_fail &&
			raft_index_runs_users_code(oid) && raft_index_calls_functions(oid, NULL);
	}
	if (!index->rd_index->indisready || switch_off(table->ri_RelationDesc, oid))
	{
		index_close(index, RowExclusiveLock);
		return;
	}
	set_running(suspect);
	table->ri_IndexRelationInfo[table->ri_NumIndices] = raft_index_info(index);
	set_running(NULL);
	table->ri_IndexRelationDescs[table->ri_NumIndices++] = index;
}

RaftInserter *
raft_inserter_begin(ResultRelInfo *table, EState *estate, List *indexes)
{
	RaftInserter *inserter = palloc(sizeof(RaftInserter));
	int			n = list_length(indexes);
	RaftSelf	self;

	*inserter = (RaftInserter) {table, estate, palloc(n * sizeof(Suspect)),
	raft_has_new_file(table->ri_RelationDesc), NIL};
	table->ri_IndexRelationDescs = palloc(n * sizeof(Relation));
	table->ri_IndexRelationInfo = palloc(n * sizeof(IndexInfo *));
	raft_become_user(table->ri_RelationDesc->rd_rel->relowner, RAFT_RESTRICTED_READ_ONLY, &self);
	foreach_oid(index, indexes)
		open_index(inserter, index);
	raft_become_self(&self);
	return inserter;
}

bool
raft_inserter_calls_functions(const RaftInserter *inserter)
{
	for (int i = 0; i < inserter->table->ri_NumIndices; i++)
	{
		if (inserter->suspects[i].calls_functions)
			return true;
	}
	return false;
}

void
raft_inserter_suspect(RaftInserter *inserter, Oid index)
{
	set_running(NULL);
	for (int i = 0; OidIsValid(index) && i < inserter->table->ri_NumIndices; i++)
	{
		if (inserter->suspects[i].index == index)
			set_running(&inserter->suspects[i]);
	}
}

/*
 * Marks most indexes of a table that this transaction has given a new file and is filling as
 * unbuilt, for the maintenance worker to build, and stops inserting into them.  No query can be
 * using them, since readers are waiting for the table's new file.  The primary key and the replica
 * identity are kept, because later changes need them to find rows; so are indexes that are invalid
 * or cannot be left unbuilt.  The current settings, which are those of the leader's writing
 * session, are recorded in raft.indexes for the later build if an index may depend on them.
 */
static void
leave_to_builder(RaftInserter *inserter)
{
	for (int i = 0; i < inserter->table->ri_NumIndices; i++)
	{
		Relation	index = inserter->table->ri_IndexRelationDescs[i];

		if (index->rd_index->indisvalid && !index->rd_index->indisprimary &&
			!index->rd_index->indisreplident && raft_index_can_wait(index))
		{
			raft_creator_record(RelationGetRelid(index));
			raft_unbuilt_begin(RelationGetRelid(index));
			inserter->table->ri_IndexRelationInfo[i]->ii_ReadyForInserts = false;
		}
	}
	inserter->is_loading = false;
}

/* The arguments of recheck_row(): a row that has been inserted into the table's i-th open index. */
typedef struct Recheck
{
	ResultRelInfo *table;
	int			i;
	EState	   *estate;
	TupleTableSlot *row;
} Recheck;

/*
 * Raises PostgreSQL's error if the row really violates the index's constraint, in the way of
 * unique_key_recheck().  This waits if the other row's transaction is still running, such as one
 * that a former leader has yet to abort.
 */
static void
recheck_row(void *arg)
{
	const Recheck *task = arg;
	Relation	table = task->table->ri_RelationDesc;
	Relation	index = task->table->ri_IndexRelationDescs[task->i];
	IndexInfo  *info = task->table->ri_IndexRelationInfo[task->i];
	ItemPointer tid = &task->row->tts_tid;
	Datum		values[INDEX_MAX_KEYS];
	bool		nulls[INDEX_MAX_KEYS];

	FormIndexDatum(info, task->row, task->estate, values, nulls);
	if (info->ii_ExclusionOps != NULL)
		check_exclusion_constraint(table, index, info, tid, values, nulls, task->estate, false);
	else if (!index->rd_index->indisexclusion)
		(void) index_insert(index, values, nulls, tid, table, UNIQUE_CHECK_EXISTING, false, info);
}

/* Reports a duplicate if the row violates the constraint of the table's i-th open index. */
static void
check_duplicate(ResultRelInfo *table, int i, EState *estate, TupleTableSlot *row)
{
	(void) raft_index_check_duplicates(table->ri_IndexRelationDescs[i]->rd_id, recheck_row,
									   &(Recheck) {table, i, estate, row});
}

/*
 * Inserts a row into the table's i-th open index, and returns true if it may be a duplicate.  The
 * ResultRelInfo is made to show only that index during the insertion, so that we know which index fails.
 *
 * Possible violations of a deferrable constraint are ignored: the rows may collide for a moment, or
 * for good if the leader's trigger that rechecks the constraint was disabled.
 */
static bool
insert_entry(ResultRelInfo *table, int i, EState *estate, TupleTableSlot *row, bool is_update,
			 TU_UpdateIndexes which)
{
	IndexInfo  *info = table->ri_IndexRelationInfo[i];
	int			n = table->ri_NumIndices;
	bool		may_collide;

	/*
	 * Fill the cache of index_unchanged_by_update().  That would plan the expressions of generated
	 * columns, and so call users' functions, which may fail on this node.
	 */
	info->ii_CheckedUnchanged = info->ii_IndexUnchanged = true;
	table->ri_NumIndices = 1;
	table->ri_IndexRelationDescs += i;
	table->ri_IndexRelationInfo += i;
	may_collide = raft_insert_index_tuples(table, row, estate, is_update, which) != NIL;
	table->ri_NumIndices = n;
	table->ri_IndexRelationDescs -= i;
	table->ri_IndexRelationInfo -= i;
	return may_collide && table->ri_IndexRelationDescs[i]->rd_index->indimmediate;
}

void
raft_index_insert(ResultRelInfo *table, int i, EState *estate, TupleTableSlot *row, bool is_update)
{
	if (insert_entry(table, i, estate, row, is_update, TU_All))
		check_duplicate(table, i, estate, row);
}

void
raft_inserter_insert(RaftInserter *inserter, TupleTableSlot *row, bool is_searched)
{
	int			n = inserter->table->ri_NumIndices;
	bool		is_timed = inserter->is_loading && !is_searched && n > 0;
	RaftTime	start = is_timed ? raft_now() : 0;

	if (is_timed && !raft_index_spend(0))
		leave_to_builder(inserter);
	for (int i = 0; i < n; i++)
	{
		if (inserter->suspects[i].is_delegated)
			continue;
		set_running(&inserter->suspects[i]);
		raft_index_insert(inserter->table, i, inserter->estate, row, false);
	}
	set_running(NULL);
	if (is_timed)
		(void) raft_index_spend(raft_now() - start);
}

/*
 * Returns true if an update has certainly not changed the row's key in this index, and the index
 * has an entry for the old row version.  Always returns false for an index that is not valid and
 * ready, or has expressions, a predicate or an exclusion constraint.  "unchanged" has an element
 * for each column of the table, which is true if the update has left that column's value as it was.
 */
static bool
keeps_key(Relation index, const IndexInfo *info, const bool *unchanged)
{
	if (!index->rd_index->indisvalid || !info->ii_ReadyForInserts || info->ii_Expressions != NIL ||
		info->ii_Predicate != NIL || info->ii_ExclusionOps != NULL)
		return false;
	for (int i = 0; i < info->ii_NumIndexKeyAttrs; i++)
	{
		if (!unchanged[info->ii_IndexAttrNumbers[i] - 1])
			return false;
	}
	return true;
}

/*
 * Inserts an entry for a new row version whose key is unchanged into the i-th open index.  No
 * uniqueness check is needed: the old version had this key, so no other row can have it.
 * "expects_garbage" is passed to index_insert() as the hint indexUnchanged.
 */
static void
insert_again(RaftInserter *inserter, int i, TupleTableSlot *row, bool expects_garbage)
{
	ResultRelInfo *table = inserter->table;
	Datum		values[INDEX_MAX_KEYS];
	bool		nulls[INDEX_MAX_KEYS];

	FormIndexDatum(table->ri_IndexRelationInfo[i], row, inserter->estate, values, nulls);
	(void) index_insert(table->ri_IndexRelationDescs[i], values, nulls, &row->tts_tid,
						table->ri_RelationDesc, UNIQUE_CHECK_NO, expects_garbage,
						table->ri_IndexRelationInfo[i]);
}

/* Records a possible duplicate in the i-th open index, for raft_inserter_recheck(). */
static void
add_collision(RaftInserter *inserter, int i, ItemPointerData tid)
{
	MemoryContext context = MemoryContextSwitchTo(inserter->estate->es_query_cxt);
	Collision  *collision = palloc(sizeof(Collision));

	*collision = (Collision) {i, tid};
	inserter->collisions = lappend(inserter->collisions, collision);
	MemoryContextSwitchTo(context);
}

void
raft_inserter_update(RaftInserter *inserter, TupleTableSlot *row, TU_UpdateIndexes which,
					 const bool *unchanged, bool expects_garbage)
{
	ResultRelInfo *table = inserter->table;

	for (int i = 0; i < table->ri_NumIndices && which != TU_None; i++)
	{
		if (inserter->suspects[i].is_delegated)
			continue;
		set_running(&inserter->suspects[i]);
		if (which == TU_All &&
			keeps_key(table->ri_IndexRelationDescs[i], table->ri_IndexRelationInfo[i], unchanged))
			insert_again(inserter, i, row, expects_garbage);
		else if (insert_entry(table, i, inserter->estate, row, expects_garbage, which))
			add_collision(inserter, i, row->tts_tid);
	}
	set_running(NULL);
}

/*
 * Reports the possible duplicates of updates that still exist.  We skip a row version that has been changed
 * again, as one of several equal rows can be.
 */
void
raft_inserter_recheck(RaftInserter *inserter)
{
	Relation	table = inserter->table->ri_RelationDesc;
	TupleTableSlot *row;

	if (inserter->collisions == NIL)
		return;
	row = table_slot_create(table, NULL);
	foreach_ptr(Collision, collision, inserter->collisions)
	{
		CHECK_FOR_INTERRUPTS();
		set_running(&inserter->suspects[collision->index]);
		GetPerTupleExprContext(inserter->estate)->ecxt_scantuple = row;
		if (table_tuple_fetch_row_version(table, &collision->tid, SnapshotSelf, row))
			check_duplicate(inserter->table, collision->index, inserter->estate, row);
	}
	set_running(NULL);
	ExecDropSingleTupleTableSlot(row);
	list_free_deep(inserter->collisions);
	inserter->collisions = NIL;
}

void
raft_inserter_delegate(RaftInserter *inserter, const List *indexes)
{
	raft_assert(!inserter->is_loading);
	for (int i = 0; i < inserter->table->ri_NumIndices; i++)
		inserter->suspects[i].is_delegated = list_member_oid(indexes, inserter->table->ri_IndexRelationDescs[i]->rd_id);
}

void
raft_inserter_insert_delegated(RaftInserter *inserter, TupleTableSlot *row, bool expects_garbage)
{
	for (int i = 0; i < inserter->table->ri_NumIndices; i++)
	{
		if (!inserter->suspects[i].is_delegated)
			continue;
		set_running(&inserter->suspects[i]);
		raft_index_insert(inserter->table, i, inserter->estate, row, expects_garbage);
	}
	set_running(NULL);
}
