/*-------------------------------------------------------------------------
 *
 * futex.h
 *	  A cheaper way to wait for one's latch, for waits that are short and frequent.
 *
 * To wake a process in WaitLatch() takes a signal, which it must fetch through epoll and read from
 * a descriptor.  Each transaction wakes the next in the commit order, so that time limits how many
 * can commit.  On Linux, a process can sleep on the latch's own word instead.
 *
 * It remains the same latch: nothing is lost if another process calls SetLatch(), but the owner may
 * notice it RAFT_FUTEX_MS later.  Signals with a handler, like those that cancel or terminate, end
 * a futex wait at once.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_FUTEX_H
#define RAFT_FUTEX_H

#include "postgres.h"

#include "storage/latch.h"

#define RAFT_FUTEX_MS		20

/*
 * Waits until MyLatch is set, at most timeout_ms (-1 = forever), and resets it.  After
 * RAFT_FUTEX_MS, or on another system, this is WaitLatch(), which ends the process if the
 * postmaster has died.
 */
extern void raft_futex_wait(long timeout_ms, uint32 wait_event);

/* SetLatch() for a process that may be in raft_futex_wait(). */
extern void raft_futex_wake(Latch *latch);

#endif							/* RAFT_FUTEX_H */
