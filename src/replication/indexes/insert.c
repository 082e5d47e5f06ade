/*-------------------------------------------------------------------------
 *
 * insert.c
 *	  The applier inserts a row into the indexes of its table.
 *
 * Expressions of indexes are all that a follower must evaluate, and they may fail although they
 * have not on the leader.  A subtransaction for each row would be too slow.  So the error ends the
 * batch, and we remember the index.  The next attempt marks it as unbuilt, and stores the rows.
 * A function that hangs is made to fail.
 *
 * A table that the transaction has emptied may get any number of rows, as by a rewrite.  If its
 * indexes take too long, they are left to the builder, too.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/insert.h"

#include "access/genam.h"
#include "catalog/index.h"
#include "executor/executor.h"
#include "postmaster/interrupt.h"
#include "replication/indexes/build.h"
#include "replication/indexes/creators.h"
#include "replication/indexes/path.h"
#include "replication/indexes/unbuilt.h"
#include "replication/indexes/watchdog.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

typedef struct Suspect
{
	Oid			index;			/* InvalidOid = it is never to blame */
	bool		calls_functions;	/* see raft_index_calls_functions() */
} Suspect;

struct RaftInserter
{
	ResultRelInfo *table;
	EState	   *estate;
	Suspect    *suspects;		/* for each index */
	bool		is_loading;		/* the table was emptied, and indexes can still be left */
};

typedef struct Blamed
{
	Oid			index;
	char		message[FLEXIBLE_ARRAY_MEMBER];
} Blamed;

static const Suspect *running = NULL;
static List *blamed = NIL;		/* in TopMemoryContext */
static bool has_blamed = false;

/* --- blame --- */

/* Notes which index is to blame for an error from now on, if any, and limits its time. */
static void
set_running(const Suspect *suspect)
{
	if (running != NULL && running->calls_functions)
		raft_watchdog_stop();
	running = suspect;
	if (running != NULL && running->calls_functions)
		raft_watchdog_start(raft_index_function_timeout_ms);
}

/* Remembers the index that set_running() has noted, if open_index() allowed that to be blamed. */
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
	if (suspect == NULL || !OidIsValid(suspect->index) || ShutdownRequestPending)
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

/* Returns true if the index was to blame, and is unbuilt now. */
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

/* --- rows --- */

/* Opens an index if it gets rows.  Loading its expressions folds constants, which can fail. */
static void
open_index(RaftInserter *inserter, Oid oid)
{
	ResultRelInfo *table = inserter->table;
	Relation	index = index_open(oid, RowExclusiveLock);
	Suspect    *suspect = &inserter->suspects[table->ri_NumIndices];

	*suspect = (Suspect) {InvalidOid, false};
	if (raft_index_may_fail(index) && raft_index_can_wait(index) &&
		(index->rd_index->indisvalid || raft_is_unbuilt(oid)))
	{
		suspect->index = oid;
		suspect->calls_functions =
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
raft_inserter_begin(ResultRelInfo *table, EState *estate)
{
	RaftInserter *inserter = palloc(sizeof(RaftInserter));
	List	   *indexes = RelationGetIndexList(table->ri_RelationDesc);
	int			n = list_length(indexes);
	RaftSelf	self;

	*inserter = (RaftInserter) {table, estate, palloc(n * sizeof(Suspect)),
	raft_has_new_file(table->ri_RelationDesc)};
	table->ri_IndexRelationDescs = palloc(n * sizeof(Relation));
	table->ri_IndexRelationInfo = palloc(n * sizeof(IndexInfo *));
	raft_become_user(table->ri_RelationDesc->rd_rel->relowner, RAFT_INERT, &self);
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

/* If we blame the wrong one, the next attempt fails again, and blames the next. */
void
raft_inserter_suspect(RaftInserter *inserter, const List *indexes)
{
	set_running(NULL);
	for (int i = 0; i < inserter->table->ri_NumIndices; i++)
	{
		if (list_member_oid(indexes, inserter->suspects[i].index))
			set_running(&inserter->suspects[i]);
	}
}

/*
 * Stops maintaining the indexes of a table that is being loaded; readers wait for its new file
 * anyway.  Later changes need the key.  The builder gets the current settings, the writer's.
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
			raft_creator_note(RelationGetRelid(index));
			raft_unbuilt_begin(RelationGetRelid(index));
			inserter->table->ri_IndexRelationInfo[i]->ii_ReadyForInserts = false;
		}
	}
	inserter->is_loading = false;
}

/*
 * We show PostgreSQL one index at a time, to know which one fails.  Rows may collide in that of a
 * deferrable constraint, as they did on the leader if the trigger that checks it was disabled.
 */
static void
insert_into(RaftInserter *inserter, int i, TupleTableSlot *row, bool is_update,
			TU_UpdateIndexes which)
{
	ResultRelInfo *table = inserter->table;
	int			n = table->ri_NumIndices;

	table->ri_NumIndices = 1;
	table->ri_IndexRelationDescs += i;
	table->ri_IndexRelationInfo += i;
	(void) raft_insert_index_tuples(table, row, inserter->estate, is_update, which);
	table->ri_NumIndices = n;
	table->ri_IndexRelationDescs -= i;
	table->ri_IndexRelationInfo -= i;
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
		set_running(&inserter->suspects[i]);
		insert_into(inserter, i, row, false, TU_All);
	}
	set_running(NULL);
	if (is_timed)
		(void) raft_index_spend(raft_now() - start);
}

/* Is it certain that the index has the old version under the same key as the new one? */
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

/* The new version takes the place of the old one, so it cannot collide with another row. */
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

void
raft_inserter_update(RaftInserter *inserter, TupleTableSlot *row, TU_UpdateIndexes which,
					 const bool *unchanged, bool expects_garbage)
{
	ResultRelInfo *table = inserter->table;

	for (int i = 0; i < table->ri_NumIndices && which != TU_None; i++)
	{
		set_running(&inserter->suspects[i]);
		if (which == TU_All &&
			keeps_key(table->ri_IndexRelationDescs[i], table->ri_IndexRelationInfo[i], unchanged))
			insert_again(inserter, i, row, expects_garbage);
		else
			insert_into(inserter, i, row, expects_garbage, which);
	}
	set_running(NULL);
}
