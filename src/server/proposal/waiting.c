/*-------------------------------------------------------------------------
 *
 * waiting.c
 *	  What each session of this server is waiting for in Raft, and a cheap way to sleep.
 *
 * There is one entry per backend, which only that backend writes.  No lock is needed:
 * "changes" is odd during a write, and a reader that sees it change tries again.
 *
 * Waking a process by its latch takes a signal, and on its side epoll_wait() and read().  A semaphore
 * needs one cheap system call on each side.  We need our own, because PGSemaphoreLock() has no timeout,
 * and does not return for a signal.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#ifdef __GLIBC__
#if __GLIBC_PREREQ(2, 30)
#define HAS_SEM_CLOCKWAIT
#include <semaphore.h>
#include <time.h>
#endif
#endif

#include "miscadmin.h"
#include "port/atomics.h"
#include "server/proposal/waiting.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "storage/shmem.h"
#include "util/injection_point.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#define WAITING_NAME		"raft_pg_waiting"

/*
 * A wait uses the semaphore for this long, and then the latch.  A signal that arrives just before
 * sem_clockwait() does not interrupt it, so this also limits how late that is noticed.
 */
#define SEMAPHORE_MS		200

typedef struct Entry
{
	pg_atomic_uint32 changes;
	RaftWaiting waiting;
#ifdef HAS_SEM_CLOCKWAIT
	sem_t		semaphore;
#endif
} Entry;

static Entry *entries = NULL;

static Size
entries_size(void)
{
	return mul_size(MaxBackends, sizeof(Entry));
}

void
raft_waiting_shmem_request(void)
{
	RequestAddinShmemSpace(entries_size());
}

void
raft_waiting_shmem_startup(void)
{
	bool		found;

	entries = ShmemInitStruct(WAITING_NAME, entries_size(), &found);
	if (found)
		return;
	MemSet(entries, 0, entries_size());
	for (int i = 0; i < MaxBackends; i++)
	{
		pg_atomic_init_u32(&entries[i].changes, 0);
#ifdef HAS_SEM_CLOCKWAIT
		if (sem_init(&entries[i].semaphore, 1, 0) != 0)
			elog(FATAL, "sem_init failed: %m");
#endif
	}
}

static void
write_entry(const RaftWaiting *waiting)
{
	Entry	   *entry = &entries[raft_my_backend_slot()];
	uint32		changes = pg_atomic_read_u32(&entry->changes);

	pg_atomic_write_u32(&entry->changes, changes + 1);
	pg_write_barrier();
	entry->waiting = *waiting;
	pg_write_barrier();
	pg_atomic_write_u32(&entry->changes, changes + 2);
}

static void
leave_at_exit(int code, Datum arg)
{
	raft_waiting_end();
}

void
raft_waiting_begin(RaftWaitingFor what, RaftIndex index)
{
	static bool registered = false;
	RaftWaiting waiting = {
		.what = what,
		.pid = MyProcPid,
		.database = MyDatabaseId,
		.slot = raft_my_backend_slot(),
		.index = index,
		.since = GetCurrentTimestamp()
	};

	if (!registered)
		before_shmem_exit(leave_at_exit, (Datum) 0);
	registered = true;
	write_entry(&waiting);
}

void
raft_waiting_end(void)
{
	RaftWaiting nothing = {.what = RAFT_WAITING_NOT};

	write_entry(&nothing);
}

/*
 * Returns "timeout", limited to *look_ms unless that is 0, and doubles *look_ms for the next call,
 * up to a maximum.  A backend is not woken when its command is appended or committed, because that
 * would cost two context switches each time.  So during a long wait, it wakes now and then to
 * update its wait event.
 */
long
raft_waiting_look(long timeout, long *look_ms)
{
	long		look = *look_ms;

	*look_ms = Min(look * 2, RAFT_WAIT_EVENT_LOOK_MAX_MS);
	return look == 0 || (timeout >= 0 && timeout < look) ? timeout : look;
}

/* Sleeps on this backend's semaphore and returns true, unless its wait has lasted too long for that. */
static bool
sleep_on_semaphore(long timeout_ms, uint32 wait_event)
{
#ifdef HAS_SEM_CLOCKWAIT
	Entry	   *entry = &entries[raft_my_backend_slot()];
	int64		nanoseconds = Min(timeout_ms, SEMAPHORE_MS) * INT64CONST(1000000);
	struct timespec until;

	if (TimestampDifferenceExceeds(entry->waiting.since, GetCurrentTimestamp(), SEMAPHORE_MS) &&
		!raft_injected("keep_semaphore"))
		return false;
	clock_gettime(CLOCK_MONOTONIC, &until);
	nanoseconds += until.tv_nsec;
	until.tv_sec += nanoseconds / 1000000000;
	until.tv_nsec = nanoseconds % 1000000000;
	pgstat_report_wait_start(wait_event);
	(void) sem_clockwait(&entry->semaphore, CLOCK_MONOTONIC, &until);
	pgstat_report_wait_end();
	ResetLatch(MyLatch);
	if (!PostmasterIsAlive())
		proc_exit(1);
	return true;
#else
	return false;
#endif
}

void
raft_waiting_sleep(long timeout_ms, uint32 wait_event)
{
	Assert(timeout_ms >= 0);
	if (!sleep_on_semaphore(timeout_ms, wait_event))
		raft_wait_latch(timeout_ms, wait_event);
}

/*
 * Wakes a backend from raft_waiting_sleep().  We do not know whether it sleeps on its latch or on its semaphore,
 * so we set both.  The one on which it does not sleep costs no system call.
 */
void
raft_waiting_wake(int slot, Latch *latch)
{
	SetLatch(latch);
#ifdef HAS_SEM_CLOCKWAIT
	(void) sem_post(&entries[slot].semaphore);
#endif
}

bool
raft_waiting_get(int slot, RaftWaiting *waiting)
{
	Entry	   *entry = &entries[slot];
	uint32		before;
	uint32		after;

	do
	{
		before = pg_atomic_read_u32(&entry->changes);
		pg_read_barrier();
		*waiting = entry->waiting;
		pg_read_barrier();
		after = pg_atomic_read_u32(&entry->changes);
	} while (before != after || before % 2 != 0);
	return waiting->what != RAFT_WAITING_NOT;
}
