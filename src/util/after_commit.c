/*-------------------------------------------------------------------------
 *
 * after_commit.c
 *	  How a process may wait between its commit or prepare record and the end of its transaction.
 *
 * An error or proc_exit() at that time leads to AbortTransaction().  After a commit record that is
 * a PANIC, and after a prepare record it marks a prepared transaction as aborted.  PostgreSQL holds
 * interrupts during that time, but ConditionVariableSleep(), ProcSleep() and most other waits still exit when the
 * postmaster dies.  So we wait as SyncRepWaitForLSN() does.
 *
 * All our other waits call raft_wait_event(), which asserts that they are not made at that time.
 *
 *-------------------------------------------------------------------------
 */
#include "util/after_commit.h"

#include "miscadmin.h"
#include "storage/latch.h"
#include "storage/procsignal.h"
#include "tcop/tcopprot.h"

bool		raft_is_after_commit = false;

static const char *const event_names[] = {
	[RAFT_COMMIT_WAIT_ROLES] = "RaftRoles",
	[RAFT_COMMIT_WAIT_REMOTE_APPLY] = "RaftRemoteApply",
	[RAFT_COMMIT_WAIT_INDEX_BUILD] = "RaftIndexBuild"
};
static uint32 events[lengthof(event_names)];

void
raft_after_commit_shmem_startup(void)
{
	for (size_t i = 0; i < lengthof(events); i++)
		events[i] = raft_wait_event_new(event_names[i]);
}

void
raft_exit_after_commit(void)
{
	whereToSendOutput = DestNone;
	InterruptPending = ProcDiePending = true;
}

bool
raft_sleep_after_commit(ConditionVariable *cv, long timeout_ms, RaftCommitWait what)
{
	int			wake_events = WL_LATCH_SET | WL_POSTMASTER_DEATH | (timeout_ms < 0 ? 0 : WL_TIMEOUT);
	bool		must_sleep;

	/*
	 * ConditionVariableTimedSleep() only puts us into the wait list, resets the latch, and says
	 * whether we were in that list all the time.  Since the latch is set, its WaitLatch() returns
	 * without a look at the postmaster.
	 */
	SetLatch(MyLatch);
	must_sleep = ConditionVariableTimedSleep(cv, 0, events[what]);

	/* Interrupts are held, but a DROP DATABASE must not wait for us. */
	if (ProcSignalBarrierPending)
		ProcessProcSignalBarrier();
	if (QueryCancelPending || ProcDiePending)
		return false;
	if (must_sleep &&
		(WaitLatch(MyLatch, wake_events, timeout_ms, events[what]) & WL_POSTMASTER_DEATH) != 0)
		raft_exit_after_commit();
	return !ProcDiePending;
}
