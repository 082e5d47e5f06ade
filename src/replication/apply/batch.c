/*-------------------------------------------------------------------------
 *
 * batch.c
 *	  Reads a batch of log entries, and applies it in one transaction.
 *
 * A batch is first applied without subtransactions, because commands seldom fail.  If one does, the
 * whole transaction is rolled back, and the batch is applied again in "careful" mode, with a
 * subtransaction for each command.  The other commands then keep their effects, and the error is
 * recorded as the result of its command.
 *
 * A transient error (see raft_error_is_deterministic()), or an error of an entry that is neither a command
 * nor from raft_add_command_table(), aborts the batch.  Nothing is applied then, and the caller tries again
 * later.  The exception is an error that raft_inserter_blame() has attributed to an index during the first
 * try: the batch is applied again at once, leaving that index unbuilt.  Likewise, after any error while
 * index workers were in use, we apply the batch again without them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/commit_ts.h"
#include "access/xact.h"
#include "miscadmin.h"
#include "portability/instr_time.h"
#include "postmaster/interrupt.h"
#include "replication/apply/kinds.h"
#include "replication/apply/parallel.h"
#include "replication/builtins/xids.h"
#include "replication/catalog/subscription_hooks.h"
#include "replication/ddl/unlogged_tables.h"
#include "replication/index_workers/index_workers.h"
#include "replication/indexes/insert.h"
#include "replication/order/apply_state.h"
#include "replication/order/order_shmem.h"
#include "replication/order/pressure.h"
#include "replication/roles/other_logs.h"
#include "replication/writeset/divergence.h"
#include "replication/writeset/events.h"
#include "server/tables/table.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/snapmgr.h"

/*
 * The applier reads at most MAX_ENTRIES entries for one transaction, and at most MAX_BYTES bytes
 * unless a single entry is larger.
 */
#define MAX_ENTRIES				512
#define MAX_BYTES				(256 * 1024)

StaticAssertDecl(MAX_ENTRIES > RAFT_COMMIT_GROUP_MAX && MAX_BYTES >= 2 * RAFT_COMMIT_GROUP_BYTES,
				 "a commit group must fit into a batch");

/*
 * The most commands per transaction when each command runs in a subtransaction ("careful" mode).
 * More subtransactions would overflow the subxid cache in our PGPROC, and slow down the visibility
 * checks of all other sessions.
 */
#define MAX_CAREFUL_COMMANDS	PGPROC_MAX_CACHED_SUBXIDS

/*
 * Once its transaction has run for this many milliseconds, the applier commits at the end of the
 * current commit group and leaves the remaining entries to its next transaction, because sessions
 * wait for that commit.
 */
#define MAX_MILLISECONDS		50

void
raft_report_damaged_entry(RaftIndex index, const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("entry %llu of the log is damaged", (unsigned long long) index),
			 errdetail_internal("%s", detail)));
}

/*
 * Empties and returns the buffer into which the applier reads log records. The buffer is kept for
 * the life of the process: malloc() would give a block this large back to the kernel after each
 * use, and have to ask for it again.
 */
static StringInfo
empty_records(void)
{
	static StringInfo records = NULL;

	if (records == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		records = makeStringInfo();
		MemoryContextSwitchTo(context);
	}
	resetStringInfo(records);
	return records;
}

/*
 * Decodes "records", the log records of the entries with indexes "first" to "end", into a
 * RaftBatch, leaving out an incomplete commit group at the end. Returns NULL if no entry remains.
 * Raises an ERROR for a damaged record.
 */
static RaftBatch *
decode_batch(StringInfo records, const RaftSkipCache *skips, RaftIndex first, RaftIndex end)
{
	RaftBatch  *batch = palloc0(sizeof(RaftBatch));
	Size		offset = 0;

	batch->first = first;
	batch->n = (int) (end - first + 1);
	batch->entries = palloc0(sizeof(RaftBatchEntry) * batch->n);
	for (int i = 0; i < batch->n; i++)
	{
		RaftDecodeResult result;
		const RaftKind *kind;
		RaftIndex	index;
		uint32		length;

		result = raft_record_decode((const uint8 *) records->data + offset,
									records->len - offset, records->len - offset,
									&index, &batch->entries[i].entry, &length);
		if (result != RAFT_DECODE_OK || index != first + i)
			raft_report_damaged_entry(first + i, result != RAFT_DECODE_OK ?
									  raft_decode_message(result) : "It contains another index.");
		batch->entries[i].xid = raft_record_xid((const uint8 *) records->data + offset);
		kind = raft_kind_find(batch->entries[i].entry.kind);
		if (kind->prepare)
			kind->prepare(index, &batch->entries[i], skips);
		offset += length;
	}
	while (!raft_batch_can_end(batch, batch->n))
		batch->n--;
	return batch->n > 0 ? batch : NULL;
}

RaftBatch *
raft_batch_read(RaftLogReader *reader, const RaftSkipCache *skips,
				RaftIndex first, RaftIndex last)
{
	StringInfo	records = empty_records();
	RaftIndex	end;
	RaftBatch  *batch;

	if (raft_exceeds(last + 1 - first, MAX_ENTRIES))
		last = first + raft_threshold(MAX_ENTRIES) - 1;
	end = raft_log_read(reader, first, last, raft_threshold(MAX_BYTES), records);
	if (end < first)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("entry %llu is no longer in the log of this node",
						(unsigned long long) first),
				 errdetail("The next entry to apply must not be compacted before it is applied.")));
	batch = decode_batch(records, skips, first, end);

	/*
	 * A whole commit group always fits within the size limits of one read. So if the read has
	 * stopped early within the first commit group, the next record is damaged. Read again,
	 * starting at that record, to make raft_log_read() report the damage.
	 */
	if (raft_crosses(MAX_BYTES, end < last) && batch == NULL)
		(void) raft_log_read(reader, end + 1, end + 1, MAX_BYTES, records);
	return batch;
}

int
raft_batch_first_group(const RaftBatch *batch)
{
	int			n = 1;

	while (!raft_batch_can_end(batch, n))
		n++;
	return n;
}

static void
entry_context_callback(void *arg)
{
	errcontext("applying entry %llu of the log", *(unsigned long long *) arg);
}

/*
 * Applies the log entry "item", at "index", by calling the "execute" callback for its kind, if
 * there is one. The context of any error names the entry's index.
 */
static void
apply_entry(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	const RaftKind *kind = raft_kind_find(item->entry.kind);
	unsigned long long context_index = index;
	ErrorContextCallback callback = {error_context_stack, entry_context_callback, &context_index};

	error_context_stack = &callback;
	run->batch->current = index;

	run->batch->n_commands += raft_is_command(&item->entry);
	if (!raft_is_transaction(item->entry.kind))
		raft_targets_close(&run->targets);
	if (raft_is_command(&item->entry))
		raft_index_workers_forbid();
	if (kind->execute)
		kind->execute(run, index, item);
	if (!raft_is_transaction(item->entry.kind))
		raft_pressure_restart_clock();

	run->batch->current = 0;
	error_context_stack = callback.previous;
}

void
raft_batch_set_function(RaftApplyState *state, char *function)
{
	if (function == state->function)
		return;
	if (state->function)
		pfree(state->function);
	state->function = function;
}

void
raft_applier_store(RaftIndex stored, RaftApplied *applied)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	applied->roles_index = raft_other_logs_last_change();
	if (group != NULL)
		applied->xid_epochs = raft_xids_epochs(group);
	raft_applied_store(stored, applied);
	if (group != NULL)
		raft_group_set_has_version_1_1(group, raft_has_version_1_1());
}

void
raft_batch_store(RaftBatchRun *run, int n, RaftIndex stored)
{
	const RaftEntry *last = &run->batch->entries[n - 1].entry;
	RaftEventsKind events = RAFT_EVENTS_AS_LOGGED;

	raft_assert(raft_batch_can_end(run->batch, n) && run->targets.positions == NIL);
	run->applied.ahead = 0;
	run->applied.index = run->batch->first + n - 1;
	run->applied.term = last->term;
	run->applied.clock = last->clock;
	run->applied.next_xid = run->next_xid;
	raft_note_session_commits(&run->xids, stored + 1, run->batch->first - 1);
	run->applied.seen = &run->xids;
	raft_applier_store(stored, &run->applied);
	if (run->origin.size > 0)
	{
		raft_assert(n == 1);
		raft_index_workers_forbid();
		raft_subscription_hooks->apply_origin(&run->origin);
	}
	if (n == 1 && !raft_is_command(last))
		events = run->events;
	else
		raft_divergence_mark(); /* each node executes a command with its own plans */
	raft_failover_slot_hooks.mark(run->batch->first, run->applied.index, events, GetTopTransactionId(),
								  n == 1 ? run->padding : 0);
}

/*
 * Returns true if the i-th entry of the batch has already taken effect, because its session
 * committed it before earlier entries of its commit group, on this node or on the source of our
 * Raft snapshot. Comparing terms rules out a different entry that raft_recover() has put at that
 * index.
 */
static bool
is_ahead(const RaftBatch *batch, int i, const RaftApplyState *state)
{
	return i < RAFT_COMMIT_GROUP_MAX && (state->ahead >> i & 1) != 0 &&
		batch->entries[i].entry.term == state->term;
}

/*
 * Returns true if a logical slot may decode the current transaction, which must then have only one
 * entry.  A slot that is created later does not: DecodingContextFindStartpoint() waits for all
 * transactions that have an xid, so we take ours first.
 */
static bool
may_be_decoded(void)
{
	if (!raft_keeps_events())
		return false;
	(void) GetTopTransactionId();
	return raft_has_logical_slot();
}

/*
 * Returns true if we may have to commit this entry with a replication origin, and therefore in a
 * transaction of its own.  The segments of a large transaction are in its chunks, and we do not read those
 * ahead.
 */
static bool
may_have_origin(const RaftBatchEntry *item)
{
	const RaftEntry *entry = &item->entry;
	RaftSegment segment;

	return track_commit_timestamp && raft_is_transaction(entry->kind) && item->skipped_by == 0 &&
		(raft_segment_find(entry->data, entry->size, RAFT_SEGMENT_ORIGIN, &segment) ||
		 raft_segment_find(entry->data, entry->size, RAFT_SEGMENT_CHUNKS, &segment));
}

/*
 * Applies entries from the start of the batch and updates raft.applied, in one transaction, which
 * it commits. "stored" is the index that raft.applied holds beforehand. With "careful", each
 * command runs in a subtransaction.
 *
 * Stops before the end of the batch, though only at the end of a commit group: after DDL, after an
 * entry whose RaftKind has a "committed" callback, before and after one with a replication origin, after
 * MAX_MILLISECONDS, or, with "careful", after MAX_CAREFUL_COMMANDS commands.  Also stops once it has more than
 * its share of the lock table, since the leader has not held the locks of all these entries at once.
 */
static void
apply_in_transaction(RaftBatch *batch, RaftIndex stored, RaftApplyState *state, bool careful)
{
	MemoryContext batch_context = CurrentMemoryContext;
	RaftBatchRun run = {.batch = batch,.careful = careful};
	instr_time	start;
	instr_time	elapsed;
	char	   *function;
	bool		is_decoded;
	int			i = 0;

	batch->n_applied = batch->n_failed = batch->n_commands = 0;
	batch->current = 0;
	run.applied.oldest_chunk = state->oldest_chunk;
	run.applied.failures = state->failures;
	run.applied.function = state->function;

	SetCurrentStatementStartTimestamp();
	raft_session_begin();
	PushActiveSnapshot(GetTransactionSnapshot());	/* access to TOAST needs a snapshot */
	MemoryContextSwitchTo(batch_context);

	is_decoded = batch->n > 1 && may_be_decoded();
	INSTR_TIME_SET_CURRENT(start);
	while (i < batch->n)
	{
		if (!is_ahead(batch, i, state))
			apply_entry(&run, batch->first + i, &batch->entries[i]);
		else
			raft_note_session_commit(&run.xids, batch->first + i, &batch->entries[i].entry);
		CHECK_FOR_INTERRUPTS();
		if (!raft_batch_can_end(batch, ++i))
			continue;
		if (raft_kind_find(batch->entries[i - 1].entry.kind)->committed || run.has_defined ||
			is_decoded || run.origin.size > 0 || (i < batch->n && may_have_origin(&batch->entries[i])))
			break;

		INSTR_TIME_SET_CURRENT(elapsed);
		INSTR_TIME_SUBTRACT(elapsed, start);
		if (raft_reaches(INSTR_TIME_GET_MILLISEC(elapsed), MAX_MILLISECONDS) ||
			(i < batch->n && raft_exceeds(raft_count_own_locks(), max_locks_per_xact)) ||
			(careful && run.batch->n_commands >= MAX_CAREFUL_COMMANDS))
			break;
	}
	raft_targets_close(&run.targets);
	raft_session_discard();
	raft_assert(!careful || batch->n_commands <= MAX_CAREFUL_COMMANDS);
	raft_batch_store(&run, i, stored);

	/*
	 * Copy a new apply function's name before the commit, so that running out of memory here rolls
	 * the transaction back, and the entries are simply applied again.
	 */
	function = state->function;
	if (run.applied.function != function)
		function = run.applied.function ?
			MemoryContextStrdup(TopMemoryContext, run.applied.function) : NULL;
	raft_injection_point("committing");
	PopActiveSnapshot();
	raft_session_commit();
	MemoryContextSwitchTo(batch_context);

	batch->n_applied = i;
	state->failures = run.applied.failures;
	state->oldest_chunk = run.applied.oldest_chunk;
	raft_batch_set_function(state, function);
}

/*
 * The result of an attempt to apply consecutive entries in one transaction, without
 * subtransactions.
 */
typedef enum Attempt
{
	ATTEMPT_APPLIED,
	ATTEMPT_COMMAND_FAILED,		/* an entry, usually a command, raised a deterministic error; retry
								 * with a subtransaction for each command */
	ATTEMPT_INDEX_FAILED		/* an index of a table or an index worker has failed; retry without
								 * it */
} Attempt;

/*
 * Tries to apply the batch without subtransactions, and returns how that went. After an error that
 * raft_inserter_blame() has attributed to a table's index, or a deterministic error such as a
 * command's, rolls everything back and returns the kind of failure. Any other error is thrown to
 * the caller.
 */
static Attempt
try_without_subtransactions(RaftBatch *batch, RaftIndex stored, RaftApplyState *state)
{
	MemoryContext batch_context = CurrentMemoryContext;
	volatile Attempt attempt = ATTEMPT_APPLIED;

	PG_TRY();
	{
		apply_in_transaction(batch, stored, state, false);
	}
	PG_CATCH();
	{
		attempt = raft_inserter_has_blamed() ? ATTEMPT_INDEX_FAILED : ATTEMPT_COMMAND_FAILED;
		if (raft_index_workers_are_used() && !ShutdownRequestPending)
		{
			raft_inserter_forget(); /* an index's function may merely have waited for the workers */
			attempt = ATTEMPT_INDEX_FAILED;
		}
		if (attempt == ATTEMPT_COMMAND_FAILED && !raft_error_is_deterministic(geterrcode()))
			PG_RE_THROW();
		HOLD_INTERRUPTS();
		MemoryContextSwitchTo(batch_context);
		FlushErrorState();
		raft_session_abort();
		MemoryContextSwitchTo(batch_context);
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	return attempt;
}

/*
 * Applies one or more entries from the start of the batch, and sets batch->n_applied. If the
 * parallel applier has been working on the first entry, lets that worker commit it. Otherwise, or
 * if that worker fails, applies the entries in a transaction of this process.  Even entries without
 * effects need one, to update raft.applied: raft_applied_index_read() finds the entries that sessions
 * have committed only if no other entry lies between them and the stored index.
 */
static void
apply_batch(RaftBatch *batch, RaftIndex stored, RaftApplyState *state)
{
	Attempt		attempt;

	if (raft_parallel_apply(batch, stored))
	{
		batch->n_applied = 1;
		return;
	}

	/*
	 * Clear the flag that attributes an error to a table's index; an earlier error may have left
	 * it set.
	 */
	(void) raft_inserter_has_blamed();
	raft_batch_reach_xids(batch);
	raft_index_workers_allow();
	do
		attempt = try_without_subtransactions(batch, stored, state);
	while (attempt == ATTEMPT_INDEX_FAILED);
	if (attempt == ATTEMPT_COMMAND_FAILED)
		apply_in_transaction(batch, stored, state, true);
	raft_inserter_forget();
}

void
raft_batch_apply(RaftBatch *batch, RaftIndex stored, RaftApplyState *state)
{
	const RaftEntry *last;

	raft_assert(stored < batch->first);
	for (int i = 0; i < batch->n; i++)
		raft_unlogged_before_entry(&batch->entries[i].entry);
	apply_batch(batch, stored, state);
	raft_assert(batch->n_applied >= 1 && batch->n_applied <= batch->n);
	last = &batch->entries[batch->n_applied - 1].entry;
	state->ahead = 0;
	state->term = last->term;
	state->clock = last->clock;
}

void
raft_batch_committed(const RaftBatch *batch, RaftGroup *group)
{
	const RaftBatchEntry *last = &batch->entries[batch->n_applied - 1];
	const RaftKind *kind = raft_kind_find(last->entry.kind);

	if (kind->committed == NULL)
		return;
	kind->committed(group, batch->first + batch->n_applied - 1, last);
	raft_pressure_restart_clock();
}
