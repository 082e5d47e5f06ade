/*-------------------------------------------------------------------------
 *
 * xid_horizon.c
 *	  The applier's part in transaction ids that hold for the whole group.
 *
 * It gets its own xid beyond the ids of the entries, collects the ids that its node's sessions have
 * committed, and on an idle leader advances the horizon.  See ../builtins/README.md.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/applier.h"

#include "access/xact.h"
#include "replication/apply/kinds.h"
#include "replication/builtins/xid_segment.h"
#include "replication/builtins/xids.h"
#include "server/group/workers.h"
#include "server/proposal/proposals.h"
#include "server/tables/table.h"
#include "util/pg_private.h"
#include "utils/snapmgr.h"

/* A leader proposes a new horizon if no entry has carried one for this many milliseconds. */
#define HORIZON_DELAY_MS	300

/* Reads the first RAFT_SEGMENT_XID of an entry, or returns false if it has none. */
static bool
find_segment(const RaftEntry *entry, RaftSegment *segment)
{
	return (raft_is_transaction(entry->kind) || entry->kind == RAFT_ENTRY_XID) &&
		raft_segment_find(entry->data, entry->size, RAFT_SEGMENT_XID, segment);
}

void
raft_batch_reach_xids(const RaftBatch *batch)
{
	uint64		highest = 0;
	uint64		next = 0;
	RaftSegment segment;

	for (int i = 0; i < batch->n; i++)
	{
		const RaftEntry *entry = &batch->entries[i].entry;

		/* A damaged entry must not prevent its own skipping. */
		if (batch->entries[i].skipped_by != 0)
			continue;
		if (find_segment(entry, &segment))
			highest = Max(highest, raft_xid_segment_id(&segment));
		else if (raft_is_transaction(entry->kind) &&
				 raft_segment_find(entry->data, entry->size, RAFT_SEGMENT_NEXT_XID, &segment))
			next = Max(next, raft_xids_decode(&segment));
	}
	raft_xids_follow(next);
	(void) raft_xids_reach(highest, true);
}

void
raft_xid_entry_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	RaftSegment segment;

	if (!find_segment(&item->entry, &segment))
		raft_report_damaged_entry(index, "It has no transaction id.");
	raft_xid_segment_apply(&run->xids, &segment);
	run->next_xid = Max(run->next_xid, raft_xid_segment_id(&segment) + 1);
}

void
raft_note_session_commit(void *arg, RaftIndex index, const RaftEntry *entry)
{
	RaftSeenXids *seen = arg;
	RaftSegment segment;

	if (!find_segment(entry, &segment))
		return;
	raft_xid_segment_apply(seen, &segment);
	seen->own_next = Max(seen->own_next, raft_xid_segment_id(&segment) + 1);
}

void
raft_note_session_commits(RaftSeenXids *seen, RaftIndex first, RaftIndex last)
{
	RaftGroup  *group;
	RaftLogReader *reader;

	if (first > last || !raft_has_version_1_1())
		return;
	group = raft_group_find_unlocked(MyDatabaseId);
	reader = raft_log_reader_create(group->log, group->log_file);
	while (first <= last && !seen->has_gap)
	{
		RaftIndex	end = raft_log_visit(reader, first, last, RAFT_ENTRY_TRANSACTION,
										 raft_note_session_commit, seen);

		seen->has_gap = end == 0;
		first = end + 1;
	}
	raft_log_reader_free(reader);
}

/*
 * Proposes the horizon if it is beyond the one that the log has carried, and returns the latter.
 * Nobody waits for the entry; if it is lost, the caller tries again.
 */
static uint64
propose_horizon(RaftGroup *group)
{
	RaftApplied applied;
	StringInfoData entry;
	uint64		horizon;

	raft_session_begin();
	horizon = raft_full_xid(GetTransactionSnapshot()->xmin) + raft_xids_offset(NULL);
	raft_applied_read(&applied);
	initStringInfo(&entry);
	raft_xid_segment_append(&entry, RAFT_XID_UNDECIDED, horizon - 1, horizon);
	if (applied.xid_horizon < Min(horizon, raft_xids_awaited(group)) &&
		raft_proposals_put(group, RAFT_ENTRY_XID, entry.data, entry.len, RAFT_WAIT_PLACED,
						   RAFT_SERIAL_OF_NOBODY) == RAFT_PUT_QUEUED)
		raft_group_wake_node(group);
	raft_session_commit();
	return applied.xid_horizon;
}

void
raft_applier_advance_horizon(Applier *applier)
{
	if (raft_order_fence(applier->group) == RAFT_FENCE_RAISED ||
		raft_xids_awaited(applier->group) <= applier->horizon)
		applier->horizon_at = 0;

	/* An older transaction may be in another database, so no event tells us when it has ended. */
	else if (applier->horizon_at == 0 || applier->store_at != 0)
		applier->horizon_at = raft_deadline_in(HORIZON_DELAY_MS);
	else if (raft_now() >= applier->horizon_at)
	{
		applier->horizon = propose_horizon(applier->group);
		applier->horizon_at = raft_deadline_in(HORIZON_DELAY_MS);
	}
}
