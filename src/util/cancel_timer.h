/*-------------------------------------------------------------------------
 *
 * cancel_timer.h
 *	  Periodic timeouts by which a process cancels its own work.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CANCEL_TIMER_H
#define RAFT_CANCEL_TIMER_H

#include <signal.h>

#include "utils/timeout.h"

/* A timer is a static variable, of which its user sets only must_cancel. */
typedef struct RaftCancelTimer
{
	bool		(*must_cancel) (void);	/* called at each tick, in a signal handler */
	volatile sig_atomic_t has_canceled; /* has it returned true since the timer was started? */
	bool		is_registered;
	TimeoutId	id;
} RaftCancelTimer;

/*
 * Starts a timer.  Once its must_cancel() has returned true, it requests a query cancel at every
 * tick, because the code that it interrupts may catch the error.
 */
extern void raft_cancel_timer_start(RaftCancelTimer *timer, int interval_ms);

/* Stops a timer, if it runs.  Returns true if it has requested a cancel, and withdraws that. */
extern bool raft_cancel_timer_stop(RaftCancelTimer *timer);

/* Requests a query cancel of this process.  A signal handler may call this. */
extern void raft_cancel_request(void);

/* Withdraws a pending query cancel, so that it does not hit later work. */
extern void raft_cancel_withdraw(void);

#endif							/* RAFT_CANCEL_TIMER_H */
