/*-------------------------------------------------------------------------
 *
 * cancel_timer.c
 *	  Periodic timeouts by which a process cancels its own work.
 *
 * index_build(), amcheck and users' functions run for any time and offer no hook, but they check
 * for interrupts.  So a signal handler looks whether they must end, and requests a query cancel.
 *
 * Each tick is a SIGALRM, which makes select() and other waits of a user's function return early.
 * So no timer may run during a client's own statements.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "util/cancel_timer.h"
#include "utils/timestamp.h"

/* The timers that this process has registered, by TimeoutId. */
static RaftCancelTimer *timers[MAX_TIMEOUTS];

void
raft_cancel_request(void)
{
	QueryCancelPending = true;
	InterruptPending = true;
}

void
raft_cancel_withdraw(void)
{
	QueryCancelPending = false;

	/* A worker's SIGTERM is a cancel, too (server/group/process.c), and must not get lost. */
	if (ShutdownRequestPending)
		raft_cancel_request();
}

/* The handler of all timers.  It gets no argument, so the indicators must tell which has fired. */
static void
handle_tick(void)
{
	/* proc_exit() leaves timeouts running, even when ProcKill() has cleared MyProc. */
	if (proc_exit_inprogress)
		return;
	for (TimeoutId id = USER_TIMEOUT; id < MAX_TIMEOUTS; id++)
	{
		RaftCancelTimer *timer = timers[id];

		if (timer == NULL || !get_timeout_indicator(id, true))
			continue;
		timer->has_canceled |= timer->must_cancel();
		if (timer->has_canceled)
			raft_cancel_request();	/* handle_sig_alarm() sets the latch */
	}
}

void
raft_cancel_timer_start(RaftCancelTimer *timer, int interval_ms)
{
	if (!timer->is_registered)
	{
		timer->id = RegisterTimeout(USER_TIMEOUT, handle_tick);
		timer->is_registered = true;
		timers[timer->id] = timer;
	}
	enable_timeout_every(timer->id, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), interval_ms),
						 interval_ms);
}

bool
raft_cancel_timer_stop(RaftCancelTimer *timer)
{
	if (timer->is_registered)
		disable_timeout(timer->id, false);
	if (!timer->has_canceled)
		return false;
	timer->has_canceled = false;
	raft_cancel_withdraw();
	return true;
}
