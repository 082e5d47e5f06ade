/*-------------------------------------------------------------------------
 *
 * sequence_positions.c
 *	  Finds the last committed position of each sequence in the Raft log, for raft_verify().
 *
 * No table stores these positions, because that would cost every commit a write.  But log entries
 * are dropped lazily, so the log usually has the last position of each sequence that is in use.
 * If we cannot be sure that a position is the last one and has taken effect, we ignore it, and
 * that sequence is not checked.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/sequences.h"
#include "server/log/reader.h"
#include "server/tables/requests.h"
#include "server/tables/skips.h"
#include "verify/verify.h"

/*
 * The search for sequence positions goes back at most this many log entries.  A sequence whose last
 * position is older is not checked.
 */
#define MAX_ENTRIES		1000000

/* An entry of the hash table: the last position of one sequence that we have seen in the log. */
typedef struct Position
{
	Oid			sequence;		/* hash key */
	RaftIndex	index;			/* index of the log entry with the position; 0 if that entry may
								 * have had no effect */
	FormData_pg_sequence_data value;
} Position;

struct RaftSequencePositions
{
	HTAB	   *table;			/* hash table of Position, by sequence */
	RaftIndex	doubtful;		/* last log index that may have sequence positions that we could
								 * not read; positions found up to this index are ignored */
	RaftIndex	last_skip;		/* index of the last entry of raft_skip() that took effect on this
								 * node; 0 if none */
};

/*
 * Returns true if we know that the transaction at this log index has taken effect.  "first" is the
 * entry's first segment, which holds the request id if there is one.  The transaction has had no
 * effect if the group has skipped it by raft_skip(), or if another entry had already used its
 * request id.
 */
static bool
has_taken_effect(const RaftSequencePositions *positions, RaftIndex index, const RaftSegment *first)
{
	RaftRequest request;

	if (index < positions->last_skip && raft_skips_contain(index))
		return false;
	return first->type != RAFT_SEGMENT_REQUEST ||
		(first->size >= UUID_LEN && raft_request_peek((const pg_uuid_t *) first->data, &request) &&
		 request.index == index);
}

/*
 * Records the positions of sequences that one transaction's entry contains.  This is a callback of
 * raft_log_visit().  We do not read the chunks of a large transaction, which may have positions
 * too, so such a transaction makes all positions up to its index unreliable.  So does a prepared
 * one.
 */
static void
visit_entry(void *arg, RaftIndex index, const RaftEntry *entry)
{
	RaftSequencePositions *positions = arg;
	RaftSegment segment;
	Size		offset = 0;
	bool		counts = false;

	for (int i = 0; raft_segment_next((const char *) entry->data, entry->size, &offset, &segment); i++)
	{
		if (i == 0)
			counts = has_taken_effect(positions, index, &segment);
		if (segment.type == RAFT_SEGMENT_CHUNKS || raft_segment_is_two_phase(segment.type))
			positions->doubtful = index;
		else if (segment.type == RAFT_SEGMENT_SEQUENCE)
		{
			FormData_pg_sequence_data value;
			Oid			sequence = raft_sequence_decode(segment.data, segment.size, &value);
			Position   *position = hash_search(positions->table, &sequence, HASH_ENTER, NULL);

			position->index = counts ? index : 0;
			position->value = value;
		}
	}
}

/*
 * Scans the transactions in this node's log up to "index", going back at most MAX_ENTRIES, and
 * returns the last position of each sequence that they mention.
 */
RaftSequencePositions *
raft_sequence_positions_read(RaftGroup *group, RaftIndex index)
{
	RaftSequencePositions *positions = palloc0(sizeof(RaftSequencePositions));
	RaftLogReader *reader = raft_log_reader_create(group->log, group->log_file);
	MemoryContext scratch = raft_context_create("raft_pg positions");
	RaftIndex	next;
	RaftIndex	last;

	positions->table = raft_hash_create("raft_pg positions", 64, sizeof(Oid), sizeof(Position),
										CurrentMemoryContext);
	positions->last_skip = raft_skips_last_entry();
	raft_log_reader_range(reader, &next, &last, NULL);
	next = Max(next, index - Min(index, MAX_ENTRIES));
	while (next <= index)
	{
		MemoryContext context = MemoryContextSwitchTo(scratch);

		last = raft_log_visit(reader, next, index, RAFT_ENTRY_TRANSACTION, visit_entry, positions);
		MemoryContextSwitchTo(context);
		MemoryContextReset(scratch);
		if (last == 0)			/* the log has dropped the entries in the meantime */
			last = positions->doubtful = index;
		next = last + 1;
		CHECK_FOR_INTERRUPTS();
	}
	MemoryContextDelete(scratch);
	return positions;
}

const FormData_pg_sequence_data *
raft_sequence_positions_find(const RaftSequencePositions *positions, Oid sequence)
{
	const Position *position = hash_search(positions->table, &sequence, HASH_FIND, NULL);

	return position != NULL && position->index > positions->doubtful ? &position->value : NULL;
}
