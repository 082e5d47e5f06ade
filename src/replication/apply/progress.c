/*-------------------------------------------------------------------------
 *
 * progress.c
 *	  The applier publishes how far it has come.
 *
 * The node worker publishes the index up to which entries are committed and flushed on this node
 * (group->ready).  The applier applies the entries up to there, and in turn publishes two indexes:
 *
 *	visible				The effects can be read.  Sessions that wait for them are woken.
 *	durable_applied		The effects survive a crash.  The log may drop entries up to here.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/applier.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "raft/wire/record.h"
#include "replication/apply/alignment.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/subscription_hooks.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/order/apply_state.h"
#include "replication/order/twophase_hooks.h"
#include "replication/roles/cross_group.h"
#include "replication/writeset/sequences.h"
#include "server/group/status.h"
#include "server/log/reader.h"
#include "server/proposal/slots.h"
#include "server/tables/task_rows.h"
#include "util/assert.h"
#include "util/injection_point.h"

/*
 * The applier updates raft.applied this many milliseconds after entries have taken effect without
 * such an update, as when local sessions commit their own entries.
 */
#define STORE_DELAY_MS			250

/*
 * Prepares for lifting the write fence on the leader of "term": commits a transaction that has an
 * xid, and returns the next higher xid. Once lifted, the fence still rejects a transaction whose
 * xid, or the xmax of whose SERIALIZABLE snapshot, is lower than the returned xid, because it may
 * have missed entries of the applier. Also asks for the maintenance worker if the members need this
 * node's OIDs after pg_upgrade, or if an earlier leader has left a two-phase commit unfinished.
 *
 * The first time in a term, this also advances the transaction ids, the sequences and the OID
 * counter past the values that earlier leaders may have handed out.  Returns 0 if the fence must stay
 * raised for now.
 */
static uint64
prepare_fence(Applier *applier, RaftTerm term)
{
	MemoryContext context = CurrentMemoryContext;
	uint64		my_xid;

	/* Only an applier whose state is current may let sessions write. */
	Assert(term != 0 && !applier->suspended);
	raft_group_set_starting(applier->group, true);
	if (!raft_xids_are_ready(applier->group))
		raft_xids_take_over(applier->group, term);
	if (term != applier->status.skipped_in)
	{
		raft_session_begin();

		/*
		 * Skip this during an adoption: no other node can have handed out values of that database
		 * yet.
		 */
		if (!raft_group_is_adopting(applier->group))
			raft_sequences_skip();
		raft_catalog_skip_oids();
		raft_session_commit();
		applier->status.skipped_in = term;
		raft_group_set_applier(applier->group, &applier->status);
	}
	if (!raft_twophase_hooks->before_lifting_fence(applier->group)) /* may lock sequences */
	{
		raft_group_set_starting(applier->group, false);
		return 0;
	}
	raft_session_begin();
	raft_subscription_hooks->lead();
	raft_alignment_request(applier->group);
	if (raft_cross_group_list(MyDatabaseId) != NIL)
		raft_group_want_maintenance(applier->group);
	my_xid = U64FromFullTransactionId(GetTopFullTransactionId());
	raft_session_commit();
	MemoryContextSwitchTo(context);
	raft_group_set_starting(applier->group, false); /* or raft_applying_end(), after an error */
	return my_xid + 1;
}

RaftIndex
raft_applier_publish_applied(Applier *applier, RaftIndex index)
{
	RaftTerm	term = raft_order_could_lift(applier->group, index);

	raft_assert(index <= applier->applied && !IsTransactionOrTransactionBlock());
	return raft_order_applied(applier->group, index, term == 0 ? 0 : prepare_fence(applier, term));
}

void
raft_applier_publish_cross_group(Applier *applier)
{
	MemoryContext context = CurrentMemoryContext;

	raft_session_begin();
	raft_cross_group_publish(applier->group);
	raft_session_commit();
	MemoryContextSwitchTo(context);
}

/* Records when the leader appended the last transaction or command of the batch, if it has one. */
static void
note_last_commit(Applier *applier, const RaftBatch *batch)
{
	for (int i = batch->n_applied - 1; i >= 0; i--)
	{
		const RaftEntry *entry = &batch->entries[i].entry;

		if (raft_is_transaction(entry->kind) || raft_is_command(entry))
		{
			applier->status.last_commit = raft_log_timestamp(entry->wall_clock);
			break;
		}
	}
}

void
raft_applier_publish_batch(Applier *applier, const RaftBatch *batch)
{
	RaftGroup  *group = applier->group;
	uint64		bytes = 0;

	raft_assert(batch->first + batch->n_applied - 1 == applier->applied);
	raft_assert(!IsTransactionOrTransactionBlock());

	/* Publish the counters for pg_stat_raft before waking any process, which may read them. */
	applier->status.transactions++;
	for (int i = 0; i < batch->n_applied; i++)
		applier->status.commits += raft_is_transaction(batch->entries[i].entry.kind);
	applier->status.commands += batch->n_commands;
	applier->status.failures += batch->n_failed;
	applier->status.term = applier->state.term;
	note_last_commit(applier, batch);
	raft_group_set_applier(group, &applier->status);
	if (applier->state.oldest_chunk != raft_group_oldest_chunk(group))
	{
		/*
		 * Flush the applier's commit before publishing that the log may drop chunks. A crash could
		 * otherwise undo the commit, and the applier would have to apply the chunks' transaction
		 * again without them.
		 */
		XLogFlush(XactLastCommitEnd);
		raft_group_set_oldest_chunk(group, applier->state.oldest_chunk);
	}

	/*
	 * Do this before we publish the index: the leader must not see an entry as applied before it
	 * learns of that entry's unbuilt indexes.
	 */
	raft_maintenance_request(group);
	(void) raft_applier_publish_applied(applier, applier->applied);
	if (batch->first <= raft_group_awaited(group))
		raft_group_wake_node(group);

	raft_injection_point("applied");
	for (int i = 0; i < batch->n_applied; i++)
	{
		const RaftBatchEntry *item = &batch->entries[i];
		const RaftEntry *entry = &item->entry;

		/* the contents of a chunk count when they are applied, with the transaction's last entry */
		bytes += RAFT_RECORD_HEADER + (entry->kind == RAFT_ENTRY_CHUNK ? 0 : entry->size);
		if (entry->kind == RAFT_ENTRY_NOOP)
			raft_slots_supersede(group->slots, entry->term);
		else if (entry->origin.node == group->node_id)
			raft_slot_applied(group->slots, &entry->origin,
							  item->first_index != 0 ? item->first_index : batch->first + i,
							  entry->term, item->sqlstate, item->message);
	}
	raft_applying_advance(group, bytes, 0);
	ConditionVariableBroadcast(&group->applied_cv);
}

void
raft_applier_remember_commit(Applier *applier)
{
	raft_assert(applier->stored <= applier->applied);
	applier->stored = applier->applied;
	applier->unstored_bytes = 0;
	applier->store_at = 0;

	applier->newest = (UnflushedCommit) {applier->stored, XactLastCommitEnd};
	if (applier->oldest.index == 0)
		applier->oldest = applier->newest;
}

void
raft_applier_remember_unstored(Applier *applier, uint64 bytes)
{
	applier->unstored_bytes += bytes;
	if (applier->store_at == 0)
		applier->store_at = raft_deadline_in(STORE_DELAY_MS);
}

void
raft_applier_check_durable(Applier *applier)
{
	XLogRecPtr	flushed;
	RaftIndex	durable;

	if (applier->oldest.index == 0 || applier->oldest.end > (flushed = GetFlushRecPtr(NULL)))
		return;
	durable = applier->newest.end <= flushed ? applier->newest.index : applier->oldest.index;
	raft_assert(durable <= applier->stored);

	/*
	 * The log may drop entries up to "durable", so the commit that has their effects must be on
	 * disk.
	 */
	Assert(!XLogNeedsFlush(durable == applier->oldest.index ? applier->oldest.end : applier->newest.end));
	raft_group_advance_durable(applier->group, durable);
	applier->oldest = applier->newest;
	if (applier->newest.index == durable)
	{
		applier->oldest.index = 0;
		raft_group_wake_node(applier->group);
	}
}

void
raft_maintenance_request(RaftGroup *group)
{
	bool		has_constraint;
	bool		has_unbuilt = raft_unbuilt_take_added(&has_constraint);
	RaftMaintaining priority = has_constraint ? RAFT_MAINTAINING_CONSTRAINT : RAFT_MAINTAINING_INDEX;

	if (has_unbuilt && raft_group_new_builds(group) < priority)
		raft_group_set_new_builds(group, priority); /* cancels a less urgent job */
	if (has_unbuilt)
		raft_group_set_index_health(group, RAFT_INDEXING);
	if (raft_tasks_take_added() || has_unbuilt)
		raft_group_want_maintenance(group);
}
