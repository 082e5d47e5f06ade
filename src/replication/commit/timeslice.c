/*-------------------------------------------------------------------------
 *
 * timeslice.c
 *	  Lets a session that many others wait for get a processor sooner.
 *
 * The session that is next in the commit order often queues for a processor behind one that runs
 * its next statement.  All later commits wait meanwhile, and other processors go idle.  Since 6.12,
 * Linux lets any process ask for a shorter time slice: it then runs sooner when it is woken, but
 * gets no more time in total.  Elsewhere we do nothing.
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

/* The shortest that Linux grants; a commit takes less. */
#define SHORT_SLICE_NS	100000

/* The slice to return to, in ns; 0 = we have not changed it. */
static uint64 usual_slice = 0;

#ifdef SYS_sched_setattr

/* See sched_setattr(2).  Only recent C libraries declare it; the kernel's header conflicts. */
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

/* A seccomp filter (systemd's SystemCallFilter=~@resources) may kill us; we cannot ask it. */
static bool
calls_are_filtered(void)
{
	static int	filtered = -1;

	if (filtered < 0)
		filtered = prctl(PR_GET_SECCOMP, 0L, 0L, 0L, 0L) != 0;
	return filtered;
}
#endif

/* Returns the former slice; 0 = unchanged.  Keeps what an administrator has set, as by renice. */
static uint64
exchange_slice(uint64 slice)
{
#ifdef SYS_sched_setattr
	Scheduling	scheduling = {0};
	uint64		former;

	if (calls_are_filtered() ||
		syscall(SYS_sched_getattr, 0, &scheduling, sizeof(scheduling), 0) != 0)
		return 0;
	former = scheduling.slice;	/* older kernels say 0 */
	scheduling.slice = slice;
	if (former != 0 && scheduling.policy == SCHED_OTHER &&
		syscall(SYS_sched_setattr, 0, &scheduling, 0) == 0)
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
