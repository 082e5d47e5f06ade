/*-------------------------------------------------------------------------
 *
 * retry.c
 *	  Handles the errors that reach the applier's main loop: reports them, and schedules another
 *	  attempt.
 *
 * The applier never skips an entry by itself because of such an error, since the entry may have
 * succeeded on other nodes.  Only raft_skip() does that.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/applier.h"

#include "miscadmin.h"
#include "pgstat.h"
#include "replication/apply/parallel.h"
#include "replication/order/apply_state.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "util/injection_point.h"
#include "utils/timestamp.h"

/*
 * The applier's delay before it retries after an error, in milliseconds. It starts at the minimum,
 * and doubles with each further failure up to the maximum.
 */
#define MIN_BACKOFF_MS			100
#define MAX_BACKOFF_MS			10000

/*
 * Returns the index of the entry that caused the current error, or 0 if that is uncertain because
 * the applier had read more than one commit group for the failed transaction. An error between
 * entries, as at commit, is attributed to the group's last entry. For an error outside of applying
 * entries, returns the index found at the previous error, if any.
 *
 * After an error while applying entries, also makes the applier proceed one commit group at a time,
 * up to the point of the failure.  That way the entries before the failing one get applied, and
 * even an error at commit time can be attributed to an entry.
 */
static RaftIndex
find_culprit(Applier *applier)
{
	const RaftBatch *batch = applier->batch;

	applier->batch = NULL;

	/*
	 * For an error outside of applying entries, such as a cancel, keep the index reported before.
	 */
	if (batch == NULL)
		return applier->status.error_index;
	applier->alone_until = batch->current != 0 ? batch->current : batch->first + batch->n - 1;
	return batch->n == raft_batch_first_group(batch) ? applier->alone_until : 0;
}

void
raft_applier_restart(Applier *applier)
{
	applier->status.restarts++;
	raft_group_set_applier(applier->group, &applier->status);
	proc_exit(0);
}

void
raft_retry_inherit(Applier *applier)
{
	raft_group_get_applier(applier->group, &applier->status);
	if (applier->status.last_error_time == 0)
		return;
	applier->alone_until = applier->status.error_index;
	applier->backoff_ms = 2 * MIN_BACKOFF_MS;
	applier->retry_at = raft_deadline_in(applier->backoff_ms);
}

void
raft_retry_schedule(Applier *applier)
{
	ErrorData  *error;
	RaftIndex	culprit;

	raft_worker_end_if_asked();

	HOLD_INTERRUPTS();
	culprit = find_culprit(applier);
	MemoryContextSwitchTo(applier->batch_context);
	error = CopyErrorData();
	if (raft_log_throttle_due(&applier->status.error_log, error->message ? error->message : ""))
		EmitErrorReport();
	FlushErrorState();
	raft_session_abort();
	raft_parallel_stop(NULL);
	pgstat_report_activity(STATE_IDLE, NULL);
	raft_applying_end(applier->group);
	RESUME_INTERRUPTS();

	applier->backoff_ms = applier->backoff_ms == 0 ? MIN_BACKOFF_MS :
		Min(applier->backoff_ms * 2, MAX_BACKOFF_MS);
	applier->retry_at = raft_deadline_in(raft_injected("no_retry") ? INT_MAX : applier->backoff_ms);
	applier->loaded = false;

	applier->status.retries++;
	applier->status.last_error_code = error->sqlerrcode;
	applier->status.last_error_time = GetCurrentTimestamp();
	applier->status.error_index = culprit;
	raft_copy_text(applier->status.last_error, sizeof(applier->status.last_error), error->message);
	raft_group_set_applier(applier->group, &applier->status);

	/*
	 * The cause may be an outdated cache, so we retry in a new process before the node is
	 * considered stuck.
	 */
	if (raft_applying_failed(applier->group))
		raft_applier_restart(applier);

	/* Wake any session in raft_skip(), which watches whether the applier fails. */
	ConditionVariableBroadcast(&applier->group->applied_cv);

	MemoryContextSwitchTo(TopMemoryContext);
	MemoryContextReset(applier->batch_context);
}

void
raft_retry_at_exit(int code, Datum arg)
{
	Applier    *applier = (Applier *) DatumGetPointer(arg);

	if (applier->batch != NULL)
		(void) raft_applying_failed(applier->group);
}

void
raft_retry_end(Applier *applier)
{
	applier->backoff_ms = 0;
	raft_applying_resumed(applier->group);
	if (raft_log_throttle_end(&applier->status.error_log))
		ereport(LOG, (errmsg("Raft applier resumed after entry %llu",
							 (unsigned long long) applier->applied)));
	applier->status.last_error[0] = '\0';
	applier->status.last_error_time = 0;
	applier->status.error_index = 0;
	raft_group_set_applier(applier->group, &applier->status);
}
