/*-------------------------------------------------------------------------
 *
 * flusher.c
 *	  The flusher: waits for the disk, so that the node worker need not.
 *
 * There is one process per group, connected to no database.  The node worker says up to where it
 * needs WAL flushed, and continues.  What it writes during a flush belongs to the next flush.  So if a flush takes
 * seconds, that delays acknowledgements, but neither heartbeats nor answers to other nodes.  Between flushes, this
 * process also extends the log's file (server/log/size.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "server/group/workers.h"
#include "server/log/log.h"
#include "storage/ipc.h"
#include "util/injection_point.h"
#include "utils/guc.h"

/*
 * Delay before we try again to extend the log.  We have to poll, because no event says that a disk
 * has room again.
 */
#define EXTEND_RETRY_MS		1000

static void
handle_signals(void)
{
	if (ShutdownRequestPending)
		proc_exit(0);
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
	}
}

/*
 * Extends the log's file by a step, if the node worker wants that.  Returns the milliseconds after
 * which to call this again; -1 = when we are woken.
 */
static long
extend_log(RaftGroup *group)
{
	static RaftTime retry_at = 0;
	static MemoryContext context = NULL;

	/*
	 * Ignore a request for extension until the group is running, since it may be left over from
	 * the previous group that used this slot of shared memory.
	 */
	if (!raft_log_needs_extension(group->log) ||
		raft_group_get_state(group, NULL, NULL) != RAFT_GROUP_RUNNING)
		return -1;
	if (raft_now() < retry_at)
		return raft_remaining_ms(retry_at);

	if (context == NULL)
		context = AllocSetContextCreate(TopMemoryContext, "raft_pg flusher", ALLOCSET_SMALL_SIZES);
	MemoryContextSwitchTo(context);
	if (!raft_log_extend(group->log))
		retry_at = raft_deadline_in(EXTEND_RETRY_MS);
	MemoryContextSwitchTo(TopMemoryContext);
	MemoryContextReset(context);
	raft_group_wake_node(group);
	return 0;
}

void
raft_flusher_main(Datum arg)
{
	RaftGroup  *group;
	XLogRecPtr	flushed = InvalidXLogRecPtr;

	/* do not end in the middle of a flush, so that every request is completed */
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	BackgroundWorkerUnblockSignals();

	group = raft_group_attach(DatumGetObjectId(arg), RAFT_WORKER_FLUSHER);
	if (group == NULL)
		proc_exit(0);

	for (;;)
	{
		XLogRecPtr	wanted = raft_group_flush_wanted(group);
		long		timeout;

		handle_signals();
		if (wanted > flushed)
		{
			raft_injection_point("flushing");
			XLogFlush(wanted);
			raft_injection_point("flushed");
			flushed = wanted;
			raft_group_wake_node(group);
		}
		timeout = extend_log(group);
		if (timeout != 0 && raft_group_flush_wanted(group) <= flushed)
		{
			pgstat_report_wal(false);
			raft_wait_latch(timeout, raft_wait_event("RaftFlusherMain"));
		}
	}
}
