/*-------------------------------------------------------------------------
 *
 * timeslice.c
 *	  Lets a session that many others wait for get a processor sooner.
 *
 * A session that gets the turn often queues for a processor behind one that executes its next statement.  All later
 * turns wait meanwhile, and other processors run out of work.  Since 6.12, Linux lets any process ask for shorter time
 * slices: it then runs earlier when it is woken, but gets no more time in all.  Elsewhere we do nothing.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#ifdef __linux__
#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#endif

#include "replication/commit/timeslice.h"

/* The shortest that Linux grants; a turn takes less. */
#define SHORT_SLICE_NS	100000

/* The slice to return to, in ns; 0 = we have not changed it. */
static uint64 usual_slice = 0;

#ifdef SYS_sched_setattr

/* See sched_setattr(2).  Only recent C libraries declare it, and the kernel's header conflicts with the others. */
typedef struct Scheduling
{
	uint32		size;
	uint32		policy;
	uint64		flags;
	int32		nice;
	uint32		priority;
	uint64		slice;
	uint64		deadline;
	uint64		period;
} Scheduling;

/* A filter, like systemd's SystemCallFilter=~@resources, may kill us for the attempt, and we cannot ask whether it would. */
static bool
calls_are_filtered(void)
{
	static int	filtered = -1;

	if (filtered < 0)
		filtered = prctl(PR_GET_SECCOMP, 0L, 0L, 0L, 0L) != 0;
	return filtered;
}
#endif

/* Returns the former slice, or 0 if it remains.  Keeps what an administrator has set, for example with renice. */
static uint64
exchange_slice(uint64 slice)
{
#ifdef SYS_sched_setattr
	Scheduling	scheduling = {0};
	uint64		former;

	if (calls_are_filtered() || syscall(SYS_sched_getattr, 0, &scheduling, sizeof(scheduling), 0) != 0)
		return 0;
	former = scheduling.slice;	/* older kernels say 0 */
	scheduling.slice = slice;
	if (former != 0 && scheduling.policy == SCHED_OTHER && syscall(SYS_sched_setattr, 0, &scheduling, 0) == 0)
		return former;
#endif
	return 0;
}

void
raft_timeslice_shorten(void)
{
	Assert(usual_slice == 0);
	usual_slice = exchange_slice(SHORT_SLICE_NS);
}

void
raft_timeslice_restore(void)
{
	if (usual_slice != 0)
		(void) exchange_slice(usual_slice);
	usual_slice = 0;
}
