/*-------------------------------------------------------------------------
 *
 * entries.c
 *	  The log entries of two-phase commit, and how every node's applier executes them.
 *
 * Both are of kind RAFT_ENTRY_TRANSACTION, so they can have chunks and join commit groups.
 *
 * PREPARE TRANSACTION sends a RAFT_SEGMENT_PREPARE, then the segments that COMMIT would send, and last a
 * RAFT_SEGMENT_LOCKS.  The RAFT_SEGMENT_PREPARE has the flags (1 byte), the gid and the key of the owner.
 * COMMIT PREPARED and ROLLBACK PREPARED send a RAFT_SEGMENT_DECISION, which has a RaftResolution (1 byte)
 * and the gid.  COMMIT PREPARED then repeats the transaction's RAFT_SEGMENT_XID.  Strings end with a zero
 * byte.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "libpq/pqformat.h"
#include "replication/order/pressure.h"
#include "replication/writeset/padding.h"
#include "replication/writeset/sequences.h"
#include "server/log/reader.h"
#include "server/tables/role_keys.h"
#include "util/assert.h"
#include "utils/builtins.h"

/* --- the format --- */

void
raft_twophase_encode_prepare(StringInfo out, const char *gid, int flags)
{
	int			begin = raft_segment_begin(out, RAFT_SEGMENT_PREPARE);
	const char *owner = raft_role_key(GetUserId(), NULL);

	pq_sendint8(out, flags);
	appendBinaryStringInfo(out, gid, strlen(gid) + 1);
	appendBinaryStringInfo(out, owner, strlen(owner) + 1);
	raft_segment_end(out, begin);
}

void
raft_twophase_encode_decision(StringInfo out, const char *gid, RaftResolution resolution)
{
	int			begin = raft_segment_begin(out, RAFT_SEGMENT_DECISION);

	pq_sendint8(out, resolution);
	appendBinaryStringInfo(out, gid, strlen(gid) + 1);
	raft_segment_end(out, begin);
}

/* Returns the string at this offset of a segment.  Raises ERROR XX001 if there is none. */
static const char *
string_at(const RaftSegment *segment, Size offset)
{
	if (offset >= segment->size || segment->data[segment->size - 1] != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("the entry of a prepared transaction is damaged")));
	return segment->data + offset;
}

/* Returns true if the entry has a RAFT_SEGMENT_DECISION, and then sets *segment. */
static bool
read_decision(const RaftEntry *entry, RaftSegment *segment)
{
	Size		offset = 0;

	return raft_is_transaction(entry->kind) && entry->size > 0 &&
		entry->data[0] == RAFT_SEGMENT_DECISION &&
		raft_segment_next((const char *) entry->data, entry->size, &offset, segment);
}

const char *
raft_twophase_decided_gid(const RaftEntry *entry)
{
	RaftSegment segment;

	return read_decision(entry, &segment) ? string_at(&segment, 1) : NULL;
}

/* --- storing --- */

/*
 * Returns true for a segment that we apply at PREPARE already, because on a plain server no rollback would
 * undo its effect either.  An example is nextval().
 */
static bool
applies_at_once(const RaftSegment *segment)
{
	return segment->type == RAFT_SEGMENT_NEXT_XID ||
		(segment->type == RAFT_SEGMENT_SEQUENCE &&
		 !raft_sequence_is_transactional(segment->data, segment->size));
}

/*
 * Returns the next part of a transaction's changes as a bytea.  Locks, ids and padding go into "head" instead,
 * which is the row of part 0.
 */
static Datum
collect_part(RaftBatchRun *run, RaftSegments *segments, RaftInDoubt *head)
{
	StringInfoData part;
	RaftSegment segment;

	pq_begintypsend(&part);
	while (part.len < RAFT_SEGMENT_BYTES && raft_segments_next(run, segments, &segment))
	{
		if (segment.type == RAFT_SEGMENT_PADDING)
			head->padding = raft_padding_decode(&segment);
		if (applies_at_once(&segment))
			raft_counter_apply(run, segments->entry, &segment);
		else if (segment.type == RAFT_SEGMENT_LOCKS)
			head->locks = PointerGetDatum(cstring_to_text_with_len(segment.data, segment.size));
		else if (segment.type == RAFT_SEGMENT_XID)
			head->xid = PointerGetDatum(cstring_to_text_with_len(segment.data, segment.size));
		else
			raft_segment_append(&part, segment.type, segment.data, segment.size);
	}
	return PointerGetDatum(pq_endtypsend(&part));
}

/*
 * Stores a transaction in raft.in_doubt.  We insert part 0 last, since it has the locks, which come at the
 * end of the entry.
 */
static void
store_transaction(RaftBatchRun *run, RaftSegments *rest, const RaftSegment *first)
{
	RaftInDoubt head = {.gid = string_at(first, 1),.locks = CStringGetTextDatum("")};
	RaftInDoubt row;

	head.flags = (uint8) first->data[0];
	head.owner = string_at(first, 1 + strlen(head.gid) + 1);
	head.prepared = raft_log_timestamp(rest->entry->wall_clock);
	row = head;
	head.changes = collect_part(run, rest, &head);
	for (bool continues = raft_in_doubt_continues(&head); continues;)
	{
		row.part++;
		row.changes = collect_part(run, rest, &head);
		raft_in_doubt_insert(&row);
		continues = raft_in_doubt_continues(&row);
		pfree(DatumGetPointer(row.changes));
	}
	raft_in_doubt_insert(&head);
}

/* --- applying --- */

/* An iterator over the segments in raft.in_doubt.  We present each part as a log entry without a term. */
typedef struct StoredSegments
{
	RaftSegments segments;
	RaftEntry	entry;
	const RaftInDoubt *row;
	bytea	   *changes;		/* of that row */
} StoredSegments;

static void
begin_part(StoredSegments *stored, const RaftInDoubt *row)
{
	raft_assert(row != NULL);
	stored->row = row;
	stored->changes = DatumGetByteaPCopy(row->changes);
	stored->entry.data = (const uint8 *) VARDATA(stored->changes);
	stored->entry.size = VARSIZE(stored->changes) - VARHDRSZ;
	stored->segments.offset = 0;
}

/* Implements RaftSegments.refill. */
static bool
next_part(RaftSegments *segments)
{
	StoredSegments *stored = (StoredSegments *) segments;

	if (!raft_in_doubt_continues(stored->row))
		return false;
	pfree(stored->changes);
	begin_part(stored, raft_in_doubt_take(stored->row->gid, stored->row->part + 1));
	return true;
}

bool
raft_twophase_apply_stored(RaftBatchRun *run, const char *gid)
{
	StoredSegments stored = {.segments.entry = &stored.entry};
	const RaftInDoubt *head = raft_in_doubt_take(gid, 0);

	if (head == NULL)
		return false;
	begin_part(&stored, head);
	stored.segments.refill = raft_in_doubt_continues(head) ? next_part : NULL;
	raft_segments_apply(run, &stored.segments, 0);
	return true;
}

void
raft_twophase_apply(RaftBatchRun *run, RaftSegments *rest, const RaftSegment *first)
{
	const char *gid = string_at(first, 1);
	bool		commits = first->type == RAFT_SEGMENT_DECISION && first->data[0] != RAFT_ROLLS_BACK;

	if (first->type == RAFT_SEGMENT_PREPARE)
		store_transaction(run, rest, first);
	else if (!(commits ? raft_twophase_apply_stored(run, gid) : raft_in_doubt_delete(gid)))
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_DIFFERS),
				 errmsg("prepared transaction \"%s\" does not exist on this node", gid)));
	if (commits)
	{
		raft_segments_apply(run, rest, 0);
		return;
	}
	run->events = RAFT_EVENTS_NONE;
	raft_pressure_restart_clock();
}

/*
 * Completes the last applied entry, if it has committed prepared DDL.  A session stores the index of
 * prepared DDL in raft.defined only after it has committed the local prepared transaction.  If the session
 * did not get that far, we store the index here.  Later entries wait for that step, so it can be missing
 * only for the last entry.
 */
void
raft_twophase_complete_entry(RaftGroup *group, RaftIndex index)
{
	RaftLogReader *reader = raft_log_reader_create(group->log, group->log_file);
	RaftEntry	entry;
	RaftSegment segment;

	if (raft_log_read_entry(reader, index, makeStringInfo(), &entry) &&
		read_decision(&entry, &segment) && segment.data[0] == RAFT_COMMITS_DDL &&
		raft_defined_latest() < index)
		raft_defined_store(index);
	raft_log_reader_free(reader);
}
