/*-------------------------------------------------------------------------
 *
 * steps.c
 *	  Steps: the parts of the current transaction whose order matters.
 *
 * A surviving step contains nothing that was undone: its writes belong to subtransactions that were
 * still open when it was added, or had been merged into one of those.
 *
 * Any lock or allocation can fail, and the transaction can catch the error and commit.  So the
 * trigger's notes change hands only when nothing can fail any more.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/pg_extension.h"
#include "commands/extension.h"
#include "nodes/pg_list.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/touched.h"
#include "replication/writeset/unseen.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

typedef struct Step
{
	TransactionId xid;			/* (sub)transaction that has added it */
	StringInfoData segment;		/* empty for a mere cut */
	RaftTouchedFiles covered;	/* whose write set it contains; empty if it is no cut */
	CommandId	command;		/* the first one after it */
} Step;

static List *steps = NIL;		/* in TopTransactionContext */

static void
forget(void *arg)
{
	steps = NIL;
}

/* Returns the steps without those that were undone.  These are always the last ones. */
static List *
valid_steps(void)
{
	while (steps != NIL)
	{
		Step	   *last = llast(steps);

		if (TransactionIdIsCurrentTransactionId(last->xid))
			break;
		raft_touched_give_back(&last->covered);
		steps = list_delete_last(steps);
	}
	return steps;
}

/* Serializes DDL until our commit, or the log could order it before what it depends on. */
void
raft_steps_lock(void)
{
	LockDatabaseObject(ExtensionRelationId, get_extension_oid(RAFT_EXTENSION, false), 0,
					   ShareUpdateExclusiveLock);
}

void
raft_steps_unlock(void)
{
	UnlockDatabaseObject(ExtensionRelationId, get_extension_oid(RAFT_EXTENSION, false), 0,
						 ShareUpdateExclusiveLock);
}

static Step *
add(RaftSegmentType type, const char *data, Size size)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);
	Step	   *step = palloc0(sizeof(Step));

	if (valid_steps() == NIL)
	{
		MemoryContextCallback *callback = palloc0(sizeof(MemoryContextCallback));

		raft_steps_lock();
		callback->func = forget;
		MemoryContextRegisterResetCallback(TopTransactionContext, callback);
	}
	step->xid = GetCurrentTransactionId();
	step->command = GetCurrentCommandId(false);
	initStringInfo(&step->segment);
	if (size > 0)
		raft_segment_append(&step->segment, type, data, size);
	steps = lappend(steps, step);
	MemoryContextSwitchTo(context);
	return step;
}

void
raft_step_add(RaftSegmentType type, const char *data, Size size)
{
	(void) add(type, data, size);
}

void
raft_step_prepend(int position, RaftSegmentType type, const char *data, Size size)
{
	Step	   *step = list_nth(valid_steps(), position);
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);
	StringInfoData segments;

	initStringInfo(&segments);
	raft_segment_append(&segments, type, data, size);
	appendBinaryStringInfo(&segments, step->segment.data, step->segment.len);
	pfree(step->segment.data);
	step->segment = segments;
	MemoryContextSwitchTo(context);
}

void
raft_steps_cut(void)
{
	StringInfoData writeset;
	Step	   *step;

	CommandCounterIncrement();
	(void) valid_steps();
	raft_unseen_collect();
	initStringInfo(&writeset);
	raft_writeset_encode(&writeset, true);
	step = add(RAFT_SEGMENT_WRITESET, writeset.data, writeset.len);
	raft_large_objects_encode(&step->segment);
	raft_assert(raft_touched_by(step->xid));
	raft_touched_take(&step->covered);
	pfree(writeset.data);
}

/* Encoding has sorted the TIDs of a cut, unless it has sent the whole table. */
bool
raft_steps_cover(RaftFile file, ItemPointer tid, bool is_new, CommandId command)
{
	for (int i = list_length(valid_steps()) - 1; i >= 0; i--)
	{
		const Step *step = list_nth(steps, i);
		const RaftTouched *touched = step->covered.table == NULL ? NULL :
			hash_search(step->covered.table, &file, HASH_FIND, NULL);

		if (step->command <= command)
			break;
		if (touched != NULL &&
			(raft_touched_by(touched->replaced) ||
			 raft_tids_find(is_new ? &touched->new : &touched->old, tid) >= 0))
			return true;
	}
	return false;
}

int
raft_steps_count(void)
{
	return list_length(valid_steps());
}

void
raft_step_retract(int position)
{
	Step	   *step = list_nth(valid_steps(), position);

	raft_assert(step->segment.data[0] == RAFT_SEGMENT_STATEMENT);
	resetStringInfo(&step->segment);
	if (list_length(steps) > 2)
		return;

	/* only its cut is left: undo that, too, so that the DDL of others need not wait */
	step->xid = ((Step *) linitial(steps))->xid = InvalidTransactionId;
	raft_steps_unlock();
}

bool
raft_steps_exist(void)
{
	return valid_steps() != NIL;
}

void
raft_steps_encode(StringInfo out)
{
	ListCell   *cell;

	foreach(cell, valid_steps())
	{
		const Step *step = lfirst(cell);

		raft_assert(raft_touched_by(step->xid));
		appendBinaryStringInfo(out, step->segment.data, step->segment.len);
	}
}
