/*-------------------------------------------------------------------------
 *
 * steps.c
 *	  Steps: the parts of the current transaction whose order matters.
 *
 * A surviving step contains nothing that was undone: its writes belong to subtransactions that were
 * still open when it was added, or had been merged into one of those.
 *
 * A cut precedes each statement, also one that fails or does nothing.  If it went with that, a loop
 * of such statements would encode the same rows again and again.  So a large cut belongs to the
 * innermost subtransaction whose writes it contains.  A small one need not keep others waiting.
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
#include "miscadmin.h"
#include "nodes/pg_list.h"
#include "replication/indexes/path.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/steps.h"
#include "replication/writeset/touched.h"
#include "replication/writeset/unseen.h"
#include "replication/writeset/writeset.h"
#include "util/assert.h"
#include "util/privileges.h"
#include "util/spill.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/resowner.h"

/* To encode this much again costs about as much as a statement that fails. */
#define SMALL_CUT_BYTES		4096

typedef struct Step
{
	TransactionId xid;			/* (sub)transaction with which it is undone */
	char	   *segments;		/* those that were added or prepended; NULL = none */
	Size		size;
	uint64		begin;			/* the segments of a cut follow them, from the spill file */
	uint64		end;
	RaftTouchedFiles covered;	/* whose write set it contains; empty if it is no cut */
	CommandId	command;		/* the first one after it */
	bool		is_independent;	/* it has not taken the lock of all DDL */
} Step;

/* In TopTransactionContext. */
static List *steps = NIL;
static RaftSpill *spill = NULL;

/* How many large cuts were undone since raft_steps_before_query() last made one. */
static int	n_undone = 0;

static void
forget(void *arg)
{
	steps = NIL;
	spill = NULL;
	n_undone = 0;
}

static bool
is_large(const Step *cut)
{
	return cut->end - cut->begin > SMALL_CUT_BYTES;
}

static void
free_segments(Step *step)
{
	if (step->segments != NULL)
		pfree(step->segments);
	step->segments = NULL;
	step->size = 0;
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
		n_undone += is_large(last);
		free_segments(last);
		pfree(last);
	}
	return steps;
}

LOCKTAG
raft_steps_lock_tag(void)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, MyDatabaseId, ExtensionRelationId,
					   get_extension_oid(RAFT_EXTENSION, false), 0);
	return tag;
}

void
raft_steps_lock(LOCKMODE mode)
{
	LOCKTAG		tag = raft_steps_lock_tag();

	(void) LockAcquire(&tag, mode, false, false);
	AcceptInvalidationMessages();
}

void
raft_steps_unlock(LOCKMODE mode)
{
	LOCKTAG		tag = raft_steps_lock_tag();

	(void) LockRelease(&tag, mode, false);
}

/* Also drops what undone or failed cuts have left in the spill file. */
static void
prepare_step(bool is_independent)
{
	static MemoryContextCallback callback = {.func = forget};

	raft_touched_end_streaming();
	if (spill == NULL)
	{
		spill = raft_spill_create(TopTransactionContext);
		MemoryContextRegisterResetCallback(TopTransactionContext, &callback);
	}
	if ((valid_steps() == NIL || ((Step *) llast(steps))->is_independent) && !is_independent)
		raft_steps_lock(RAFT_LOCK_SOME_DDL);
	raft_spill_truncate(spill, steps == NIL ? 0 : ((Step *) llast(steps))->end);
}

static void
prepend(Step *step, RaftSegmentType type, const char *data, Size size)
{
	StringInfoData first;
	char	   *segments;

	if (size == 0)
		return;
	initStringInfo(&first);
	raft_segment_append(&first, type, data, size);
	segments = MemoryContextAlloc(TopTransactionContext, first.len + step->size);
	memcpy(segments, first.data, first.len);
	if (step->segments != NULL)
	{
		memcpy(segments + first.len, step->segments, step->size);
		pfree(step->segments);
	}
	step->segments = segments;
	step->size += first.len;
	pfree(first.data);
}

/* It has what was put into the spill file since prepare_step(). */
static Step *
make_step(void)
{
	Step	   *step = MemoryContextAllocZero(TopTransactionContext, sizeof(Step));

	step->xid = GetCurrentTransactionId();
	step->command = GetCurrentCommandId(false);
	step->begin = steps == NIL ? 0 : ((Step *) llast(steps))->end;
	step->end = raft_spill_size(spill);
	return step;
}

static void
append(Step *step)
{
	MemoryContext context = MemoryContextSwitchTo(TopTransactionContext);

	steps = lappend(steps, step);
	MemoryContextSwitchTo(context);
}

static void
add_step(RaftSegmentType type, const char *data, Size size, bool is_independent)
{
	Step	   *step;

	prepare_step(is_independent);
	step = make_step();
	step->is_independent = is_independent;
	prepend(step, type, data, size);
	append(step);
}

void
raft_step_add(RaftSegmentType type, const char *data, Size size)
{
	add_step(type, data, size, false);
}

void
raft_step_add_independent(RaftSegmentType type, const char *data, Size size)
{
	if (raft_writeset_exist())
		raft_steps_cut();
	add_step(type, data, size, true);
}

void
raft_step_prepend(int position, RaftSegmentType type, const char *data, Size size)
{
	prepend(list_nth(valid_steps(), position), type, data, size);
}

static void
drain_into_spill(RaftStream *stream)
{
	raft_spill_append(spill, stream->data.data, stream->data.len);
	resetStringInfo(&stream->data);
}

/* Lets the cut outlive the current subtransaction, unless that has a part in it or before it. */
static void
detach(Step *cut)
{
	TransactionId xid = raft_touched_innermost();
	ResourceOwner owner = CurrentResourceOwner;

	if (steps != NIL && TransactionIdFollows(((Step *) llast(steps))->xid, xid))
		xid = ((Step *) llast(steps))->xid;
	if (!TransactionIdPrecedes(xid, cut->xid))
		return;
	CurrentResourceOwner = TopTransactionResourceOwner;
	raft_steps_lock(RAFT_LOCK_SOME_DDL);
	CurrentResourceOwner = owner;
	cut->xid = xid;
}

void
raft_steps_cut(void)
{
	RaftStream	stream = {.drain = drain_into_spill};
	Step	   *cut;

	CommandCounterIncrement();
	prepare_step(false);
	raft_unseen_collect();
	initStringInfo(&stream.data);
	raft_writeset_encode(&stream, true);
	raft_large_objects_encode(&stream);
	pfree(stream.data.data);
	cut = make_step();
	if (is_large(cut))
		detach(cut);
	append(cut);
	raft_assert(raft_touched_by(cut->xid));
	raft_touched_take(&cut->covered);
}

/*
 * If each subtransaction of a loop writes before its DDL fails, then no cut before that DDL
 * survives.  One before the write does.
 */
void
raft_steps_before_query(void)
{
	if (spill == NULL || !IsTransactionState())
		return;
	(void) valid_steps();
	if (n_undone < 2 || IsInParallelMode() || raft_is_inert() || creating_extension)
		return;
	n_undone = 0;
	if (raft_writeset_exist())
		raft_steps_cut();
}

/* Encoding has sorted the TIDs of a cut, unless it has sent the whole table. */
bool
raft_steps_cover(RaftFile file, ItemPointer tid, bool is_new, CommandId command)
{
	for (int i = list_length(valid_steps()) - 1; i >= 0; i--)
	{
		const Step *step = list_nth(steps, i);
		const RaftTouched *touched = raft_touched_find(&step->covered, file);

		if (step->command <= command)
			break;
		if (touched != NULL &&
			(raft_touched_by(touched->replaced) ||
			 raft_tids_contain(is_new ? &touched->new : &touched->old, tid)))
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

	raft_assert(step->size > 0 && step->segments[0] == RAFT_SEGMENT_STATEMENT);
	free_segments(step);
	if (list_length(steps) > 2 || is_large(linitial(steps)))
		return;

	/* only its cut is left: undo that, too, so that the DDL of others need not wait */
	step->xid = ((Step *) linitial(steps))->xid = InvalidTransactionId;
	raft_steps_unlock(RAFT_LOCK_SOME_DDL);
}

bool
raft_steps_exist(void)
{
	return valid_steps() != NIL;
}

static bool
defines(const Step *step)
{
	RaftSegment segment;
	Size		offset = 0;

	while (step->size > 0 && raft_segment_next(step->segments, step->size, &offset, &segment))
	{
		if (raft_segment_defines(segment.type))
			return true;
	}
	return false;
}

static void
encode_cut(const Step *cut, RaftStream *stream)
{
	StringInfo	out = &stream->data;

	for (uint64 offset = cut->begin; offset < cut->end; offset += RAFT_SEGMENT_BYTES)
	{
		int			size = (int) Min(RAFT_SEGMENT_BYTES, cut->end - offset);

		enlargeStringInfo(out, size);
		raft_spill_read(spill, offset, out->data + out->len, size);
		out->len += size;
		stream->drain(stream);
	}
}

bool
raft_steps_encode(RaftStream *stream)
{
	bool		any_defines = false;
	int			segment = raft_segment_begin(&stream->data, RAFT_SEGMENT_INDEX_SETTINGS);
	ListCell   *cell;

	if (valid_steps() != NIL)
		raft_path_encode_expected(&stream->data);
	raft_segment_end(&stream->data, segment);
	foreach(cell, valid_steps())
	{
		const Step *step = lfirst(cell);

		raft_assert(raft_touched_by(step->xid));
		any_defines |= defines(step);
		if (step->size > 0)
			appendBinaryStringInfo(&stream->data, step->segments, (int) step->size);
		stream->drain(stream);
		encode_cut(step, stream);
	}
	return any_defines;
}
