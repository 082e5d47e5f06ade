/*-------------------------------------------------------------------------
 *
 * flusher.c
 *	  The flusher: waits for the disk, so that the node worker need not.
 *
 * There is one process per group, connected to no database.  The node worker says up to where it
 * needs WAL flushed, and continues.  What it writes meanwhile belongs to the next flush.  So if a
 * flush takes seconds, that delays acknowledgements, but neither heartbeats nor answers to other
 * nodes.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "server/group/group.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "util/injection_point.h"
#include "utils/guc.h"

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

static void
wait_for_request(void)
{
	pgstat_report_wal(false);
	raft_wait_latch(-1, raft_wait_event("RaftFlusherMain"));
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

		handle_signals();
		if (wanted <= flushed)
		{
			wait_for_request();
			continue;
		}
		raft_injection_point("flushing");
		XLogFlush(wanted);
		raft_injection_point("flushed");
		flushed = wanted;
		raft_group_wake_node(group);
	}
}
