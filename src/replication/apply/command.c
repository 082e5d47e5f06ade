/*-------------------------------------------------------------------------
 *
 * command.c
 *	  Entries of kind RAFT_ENTRY_COMMAND: executed by the apply function, unless skipped.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "replication/apply/kinds.h"
#include "utils/resowner.h"

bool
raft_command_has_effects(const RaftBatchEntry *item, const RaftApplyState *state)
{
	return item->skipped_by != 0 || state->function != NULL;
}

void
raft_record_failure(RaftBatchRun *run, RaftIndex index, const RaftBatchEntry *item)
{
	run->applied.failures++;
	raft_failure_store(index, run->applied.failures, item->entry.term,
					   item->sqlstate, item->message);
	run->batch->n_failed++;
}

/* Records the error of a command as its result. */
static void
execute_carefully(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	MemoryContext context = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;

	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(context);
	PG_TRY();
	{
		raft_call_execute(run->call, index, &item->entry);
		ReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(context);
		CurrentResourceOwner = owner;
	}
	PG_CATCH();
	{
		ErrorData  *error;

		if (!raft_error_is_deterministic(geterrcode()))
			PG_RE_THROW();

		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(context);
		CurrentResourceOwner = owner;

		/* The call was interrupted; the next command gets a fresh one. */
		run->call = NULL;
		item->sqlstate = error->sqlerrcode;
		item->message = error->message ? error->message : pstrdup("missing error text");
		raft_record_failure(run, index, item);
	}
	PG_END_TRY();
}

void
raft_command_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	if (item->skipped_by != 0)
	{
		raft_skip_record(run, index, item);
		return;
	}
	if (run->applied.function == NULL)
		return;

	/* Outside of the subtransaction: a missing function is not the command's fault. */
	if (run->call == NULL)
		run->call = raft_call_prepare(run->applied.function);
	if (run->careful)
		execute_carefully(run, index, item);
	else
		raft_call_execute(run->call, index, &item->entry);
}
