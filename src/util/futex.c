/*-------------------------------------------------------------------------
 *
 * futex.c
 *	  A cheaper way to wait for one's latch, for waits that are short and frequent.
 *
 *-------------------------------------------------------------------------
 */
#include "util/futex.h"

#ifdef __linux__
#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#endif

#include "miscadmin.h"
#include "utils/wait_event.h"

/* With 32 bits, the layout of the timeout depends on how the C library was configured. */
#if defined(SYS_futex) && SIZEOF_LONG == 8
#define HAVE_FUTEX
StaticAssertDecl(sizeof(((Latch *) NULL)->is_set) == sizeof(uint32), "a futex has 32 bits");
#endif

void
raft_futex_wait(long timeout_ms, uint32 wait_event)
{
#ifdef HAVE_FUTEX
	long		futex_ms = timeout_ms < 0 ? RAFT_FUTEX_MS : Min(timeout_ms, RAFT_FUTEX_MS);
	struct timespec timeout = {.tv_nsec = futex_ms * 1000 * 1000};

	/* the kernel compares the word and puts us to sleep in one step, so no wake-up is missed */
	pgstat_report_wait_start(wait_event);
	if (!MyLatch->is_set &&
		syscall(SYS_futex, &MyLatch->is_set, FUTEX_WAIT, 0, &timeout, NULL, 0) != 0 &&
		errno == ETIMEDOUT && timeout_ms > 0)
		timeout_ms -= futex_ms;
	pgstat_report_wait_end();
#endif
	if (!MyLatch->is_set)
		(void) WaitLatch(MyLatch,
						 WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (timeout_ms >= 0 ? WL_TIMEOUT : 0),
						 timeout_ms, wait_event);
	ResetLatch(MyLatch);
}

void
raft_futex_wake(Latch *latch)
{
	SetLatch(latch);			/* sends no signal unless the owner is in WaitLatch() */
#ifdef HAVE_FUTEX
	(void) syscall(SYS_futex, &latch->is_set, FUTEX_WAKE, 1, NULL, NULL, 0);
#endif
}
