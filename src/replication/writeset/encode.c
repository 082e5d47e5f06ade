/*-------------------------------------------------------------------------
 *
 * encode.c
 *	  Encodes the write set of the current transaction.
 *
 * This file chooses the order of the tables or events, and divides the output into segments.
 * encode_rows.c encodes the rows of each table.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "libpq/pqformat.h"
#include "mb/pg_wchar.h"
#include "replication/roles/roles.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/divergence.h"
#include "replication/writeset/encode.h"
#include "replication/writeset/events.h"
#include "replication/writeset/large_objects.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/table_order.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "util/assert.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/snapmgr.h"

/* Which events encode_event_subset() sends. */
typedef enum EventSubset
{
	ALL_EVENTS,
	WITH_FUNCTIONS,				/* those of tables whose indexes call a user's function */
	WITHOUT_FUNCTIONS			/* all others, including messages and records of TRUNCATE */
} EventSubset;

/* --- segments --- */

void
raft_output_begin_segment(RaftOutput *output)
{
	StringInfo	out = &output->stream->data;

	output->segment = raft_segment_begin(out, output->type);
	pq_sendint8(out, raft_keeps_events() ? RAFT_WRITESET_EVENTS : RAFT_WRITESET_NET);
	raft_send_string(out, GetDatabaseEncodingName());
	output->first_table = out->len;
}

void
raft_output_end_segment(RaftOutput *output)
{
	StringInfo	out = &output->stream->data;

	if (out->len == output->first_table)
		out->len = output->segment;
	raft_segment_end(out, output->segment);
	output->stream->drain(output->stream);
}

void
raft_output_roles_position(RaftOutput *output)
{
	StringInfo	position;

	raft_role_names_lock();
	position = raft_records_encode(raft_roles_placeholders(NIL));
	if (position->len == 0)
		return;
	raft_output_end_segment(output);
	raft_segment_append(&output->stream->data, RAFT_SEGMENT_PLACEHOLDER_ROLES, position->data, position->len);
	raft_output_begin_segment(output);
}

void
raft_output_logical_record(RaftOutput *output, const RaftLogicalRecord *record)
{
	raft_output_end_segment(output);
	raft_logical_record_encode(record, &output->stream->data);
	raft_output_begin_segment(output);
}

bool
raft_output_is_full(const RaftOutput *output)
{
	return raft_reaches(output->stream->data.len - output->segment, RAFT_SEGMENT_BYTES);
}

/* --- tables --- */

/*
 * Opens the table of a captured file, and encodes either n of its events, or one stage, or else
 * its net effect.  Changes that were sent ahead of the commit are left out, unless
 * raft_capture_end_streaming() has been called.
 *
 * Nothing is sent if the table was dropped, or has another file by now.  (A replicated table that was
 * rewritten is sent as a whole instead; see catalog/files.h.)  Large objects are left to large_objects.c.
 * This node's replication slots still deliver the events that we leave out.
 *
 * If we still hold the lock that begin_write() in capture.c took, we do not lock the table again,
 * which would cost more than encoding a row.
 */
static void
encode_file(RaftTableWrites *writes, const RaftRowEvent *events, int64 n, const RaftStage *stage,
			RaftOutput *output)
{
	Oid			oid = OidIsValid(writes->new_table) ? writes->new_table : writes->file.table;
	bool		is_locked = oid == writes->file.table && writes->is_locked &&
		raft_is_current_xid(writes->first_xid);
	Relation	table;

	if (raft_holds_large_objects(oid))
		return;

	/* A stage may change the rows of earlier ones, which a search skips within one segment. */
	if (raft_output_is_full(output) || (stage != NULL && !stage->is_first))
	{
		raft_output_end_segment(output);
		raft_output_begin_segment(output);
	}
	table = is_locked ? RelationIdGetRelation(oid) : try_table_open(oid, AccessShareLock);
	if (n > 0 && (table == NULL || table->rd_rel->relfilenode != writes->file.file))
		raft_divergence_mark();
	if (table == NULL)
		return;
	raft_assert(CheckRelationLockedByMe(table, AccessShareLock, true));
	if (table->rd_rel->relfilenode == writes->file.file)
	{
		if (n > 0)
			raft_encode_events(table, events, n, output);
		else if (stage != NULL)
			raft_encode_stage(table, stage, output);
		else
			raft_encode_net_effect(table, writes, output);
	}
	table_close(table, is_locked ? NoLock : AccessShareLock);
}

/*
 * Begins the first segment of a write set.  Until end_output(), a temporary memory context is
 * current, and an MVCC snapshot is active.
 */
static void
begin_output(RaftOutput *output, RaftStream *stream, RaftSegmentType type)
{
	*output = (RaftOutput) {.stream = stream,.type = type};
	output->context = raft_context_enter("raft_pg write set");
	PushActiveSnapshot(GetTransactionSnapshot());	/* detoasting needs an active snapshot */
	raft_output_begin_segment(output);
}

/* Ends the last segment, pops the MVCC snapshot, and frees the memory used for encoding. */
static void
end_output(RaftOutput *output)
{
	raft_output_end_segment(output);
	PopActiveSnapshot();
	raft_context_leave(output->context);
}

/*
 * Encodes those of n events, in their order, that belong to this subset.  If raft_events_are_sent()
 * rejects a table's events, its net effect or all its rows take the place of one of them.
 * Consecutive events of one table are encoded together.  Memory is reset after each such group,
 * since there can be as many groups as rows.
 */
static void
encode_event_subset(const RaftRowEvent *events, int64 n, EventSubset subset, RaftOutput *output)
{
	MemoryContext context;

	if (n == 0)
		return;
	context = raft_context_enter("raft_pg events");
	for (int64 first = 0, end = 1; first < n; first = end++)
	{
		RaftTableWrites *writes = events[first].writes;

		if (subset != ALL_EVENTS &&
			(writes != NULL && writes->calls_functions) != (subset == WITH_FUNCTIONS))
			continue;
		if (writes == NULL)
		{
			raft_output_logical_record(output, events[first].record);
			continue;
		}
		while (end < n && events[end].writes == writes)
			end++;
		encode_file(writes, &events[first], end - first, NULL, output);
		writes->is_sent = true;
		MemoryContextReset(context);
	}
	raft_context_leave(context);
}

/* Encodes the stages from position "next" on, up to this order.  Returns the following position. */
static int
encode_stages(const List *stages, int next, uint64 order, RaftOutput *output)
{
	for (; next < list_length(stages); next++)
	{
		const RaftStage *stage = list_nth(stages, next);
		MemoryContext context;

		if (stage->order > order)
			break;
		context = raft_context_enter("raft_pg stage");
		encode_file(stage->writes, NULL, 0, stage, output);
		raft_context_leave(context);
	}
	return next;
}

/*
 * Encodes the net effect on those files that had no events, and have this value of goes_first.
 * The stages go between them, by their order.
 */
static void
encode_files(const List *files, bool goes_first, const List *stages, RaftOutput *output)
{
	int			next = 0;

	foreach_ptr(RaftTableWrites, writes, files)
	{
		next = encode_stages(stages, next, writes->order, output);
		if (!writes->is_sent && writes->goes_first == goes_first)
			encode_file(writes, NULL, 0, NULL, output);
	}
	raft_assert(next == list_length(stages));
}

/*
 * Encodes the write set: first the events, if wal_level is "logical", and then the net effect on
 * each written file that had no events.  But rows for which an index calls a user's function are
 * held back until the tables that go first (table_order.c) are complete.
 */
void
raft_writeset_encode(RaftStream *stream)
{
	RaftOutput	output;
	List	   *files;
	List	   *stages;
	const RaftRowEvent *events;
	int64		n = 0;
	int64		n_first;

	if (!raft_writeset_exist())
		return;
	begin_output(&output, stream, RAFT_SEGMENT_WRITESET);
	events = raft_keeps_events() ? raft_events_collect(&n, true) : NULL;
	files = raft_tables_in_order(&stages);
	n_first = raft_count_first_events(files, events, n);
	if (n_first > 0)
		raft_divergence_mark();
	encode_event_subset(events, n_first, WITHOUT_FUNCTIONS, &output);
	encode_files(files, true, NIL, &output);
	encode_event_subset(events, n_first, WITH_FUNCTIONS, &output);
	if (n > n_first)
		encode_event_subset(events + n_first, n - n_first, ALL_EVENTS, &output);
	encode_files(files, false, stages, &output);
	end_output(&output);
}

/* Records that all row versions of a file have been sent, so that a later net effect omits them. */
static void
mark_streamed(RaftTableWrites *writes)
{
	(void) raft_tids_since(&writes->old);
	(void) raft_tids_since(&writes->new);
	writes->is_streamed = true;
}

bool
raft_writeset_stream(RaftStream *stream, Relation table, RaftTableWrites *writes)
{
	RaftOutput	output;
	List	   *stages;

	raft_assert(raft_capture_can_stream() && !raft_is_current_xid(writes->replaced));
	begin_output(&output, stream, RAFT_SEGMENT_STREAMED);
	stages = raft_unsent_stages(table, writes);
	if (stages == NIL)
		raft_encode_rest(table, writes, &output);
	(void) encode_stages(stages, 0, PG_UINT64_MAX, &output);
	mark_streamed(writes);
	end_output(&output);
	return output.has_own_old;
}

bool
raft_writeset_stream_events(RaftStream *stream)
{
	RaftOutput	output;
	const RaftRowEvent *events;
	int64		n;
	slist_iter	iter;

	begin_output(&output, stream, RAFT_SEGMENT_STREAMED);
	events = raft_events_collect(&n, false);
	encode_event_subset(events, n, ALL_EVENTS, &output);
	slist_foreach(iter, raft_capture_files())
	{
		RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);

		if (writes->is_sent)
			mark_streamed(writes);
	}
	end_output(&output);
	return output.has_own_old;
}
