/*-------------------------------------------------------------------------
 *
 * reader.c
 *	  Decodes a failover slot from this node's WAL, and advances its local slot.
 *
 * We pass each record to LogicalDecodingProcessRecord(), as a WAL sender does, but look at it first.  We
 * show a commit only if its marker names the entry right after the consumer's position.  So whatever is
 * wrong with a node's slot or WAL causes an error, and never a gap.
 *
 * The local slot follows the position in raft.failover_slots, and not what the consumer has told us: after
 * a failover, that table is all that the group knows.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "access/xact.h"
#include "access/xlog_internal.h"
#include "access/xlogutils.h"
#include "replication/decode.h"
#include "replication/snapbuild.h"
#include "util/assert.h"
#include "utils/inval.h"

/* A point to which the local slot can advance: no entry after "index" has committed before "lsn". */
typedef struct Point
{
	RaftIndex	index;
	XLogRecPtr	lsn;
} Point;

/* --- the slot --- */

/*
 * Records a Point for the LSN up to which we have decoded.  Then advances the local slot to the latest
 * Point that the group's position allows.
 */
static void
advance_slot(RaftSlotReader *reader, XLogRecPtr decoded)
{
	MemoryContext context = MemoryContextSwitchTo(reader->context->context);
	XLogRecPtr	target = InvalidXLogRecPtr;

	if (reader->points == NIL || ((Point *) llast(reader->points))->index != reader->passed)
		reader->points = lappend(reader->points, palloc(sizeof(Point)));
	*(Point *) llast(reader->points) = (Point) {reader->passed, decoded};
	while (reader->points != NIL && ((Point *) linitial(reader->points))->index <= reader->failover_slot.reached)
	{
		target = ((Point *) linitial(reader->points))->lsn;
		pfree(linitial(reader->points));
		reader->points = list_delete_first(reader->points);
	}
	MemoryContextSwitchTo(context);
	if (target > MyReplicationSlot->data.confirmed_flush)
	{
		LogicalConfirmReceivedLocation(target);
		ReplicationSlotMarkDirty();
	}
}

void
raft_reader_advance_slot(RaftSlotReader *reader)
{
	advance_slot(reader, reader->context->reader->EndRecPtr);
}

/* --- reading --- */

/*
 * Lets the reader go on to the current end of the WAL.  Our commits do not flush their own commit records,
 * so the WAL may need a flush before we can read it.  On a busy node, the flush of the next log entry
 * covers those records, and a flush of ours would only delay it.  That is why we sleep first.
 */
void
raft_reader_extend(RaftSlotReader *reader, int delay_ms)
{
	reader->visible = raft_group_visible(raft_group_require());
	reader->end = raft_wal_end();
	if (GetFlushRecPtr(NULL) < reader->end)
		pg_usleep(delay_ms * 1000L);
	XLogFlush(reader->end);
}

/*
 * Returns true if the current record, of this kind, commits entries that the slot can deliver.
 * DecodeCommit() silently skips those before its confirmed_flush, or before a consistent snapshot.
 */
static bool
commits_entries(const RaftSlotReader *reader, RaftRecordKind kind)
{
	SnapBuild  *builder = reader->context->snapshot_builder;

	return kind == RAFT_WAL_ENTRY_COMMIT &&
		SnapBuildCurrentState(builder) == SNAPBUILD_CONSISTENT &&
		!SnapBuildXactNeedsSkip(builder, reader->context->reader->ReadRecPtr);
}

RaftReadResult
raft_reader_next(RaftSlotReader *reader)
{
	XLogReaderState *wal = reader->context->reader;
	const RaftMarker *marker = &reader->marker;
	XLogRecPtr	decoded = wal->EndRecPtr;
	RaftRecordKind kind;
	bool		is_new = false;

	if (decoded >= reader->end)
		return reader->done < reader->visible ? RAFT_READ_GAP : RAFT_READ_END;
	kind = raft_marker_read(wal, &reader->marker);
	raft_marker_track_divergence(reader);
	if (commits_entries(reader, kind))
	{
		if (reader->passed <= reader->failover_slot.reached && marker->last > reader->failover_slot.reached)
			advance_slot(reader, decoded);
		reader->passed = Max(reader->passed, marker->last);
		is_new = marker->last > reader->done;
	}
	if (is_new && marker->first != reader->done + 1)
		return RAFT_READ_GAP;
	if (is_new && marker->last > reader->until)
		return RAFT_READ_UNTIL;

	reader->skips = kind >= RAFT_WAL_LOCAL_COMMIT &&
		!(is_new && marker->events >= RAFT_EVENTS_AS_LOGGED);
	LogicalDecodingProcessRecord(reader->context, wal);
	if (is_new && marker->events == RAFT_EVENTS_MESSAGE && reader->write != NULL)
		raft_plugin_show_message();
	if (is_new)
	{
		reader->done = marker->last;
		reader->n_padding = marker->events == RAFT_EVENTS_PADDING ? reader->n_padding + 1 : 0;
	}
	if (kind == RAFT_WAL_RUNNING_XACTS)
		raft_reader_advance_slot(reader);
	return RAFT_READ_RECORD;
}

void
raft_reader_report_gap(const RaftSlotReader *reader)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("this node does not have changes that replication slot \"%s\" needs",
					NameStr(reader->failover_slot.name)),
			 errdetail("It cannot decode the entry after position %X/%X.",
					   LSN_FORMAT_ARGS(raft_position_of(reader->done))),
			 errhint("Try again: the leader transfers the leadership to a node that can.  raft_check() lists those that cannot.")));
}

/*
 * Sets up a decoding context for the reader, calls body(reader), and cleans up.  We need a transaction
 * because otherwise StartupDecodingContext() would make VACUUM ignore this process's MVCC snapshots, with
 * which we read raft.failover_slots.  Decoding fills the system caches from historic catalogs, so we reset
 * the caches before and after.
 */
void
raft_reader_run(RaftSlotReader *reader, void (*body) (RaftSlotReader *reader))
{
	raft_assert(IsTransactionState() && reader->done >= reader->failover_slot.reached);
	raft_reader_extend(reader, 0);
	reader->context = reader->write != NULL ? raft_plugin_start(reader) :
		CreateDecodingContext(InvalidXLogRecPtr, NIL, true, &raft_local_wal, NULL, NULL, NULL);
	reader->divergences = NULL;
	raft_begin_wal_read(reader->context->reader, MyReplicationSlot->data.restart_lsn);
	InvalidateSystemCaches();
	PG_TRY();
	{
		body(reader);
		raft_reader_advance_slot(reader);
	}
	PG_FINALLY();
	{
		if (reader->context->reader->seg.ws_file >= 0)
			wal_segment_close(reader->context->reader);
		InvalidateSystemCaches();
	}
	PG_END_TRY();
	FreeDecodingContext(reader->context);
}
