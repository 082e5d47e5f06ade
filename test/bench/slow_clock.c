/*-------------------------------------------------------------------------
 *
 * slow_clock.c
 *	  A library for LD_PRELOAD that slows down the monotonic clock of appliers.
 *
 * An applier ends a batch after a certain time.  Under Valgrind its batches would be far smaller than
 * in real life, and the count of its instructions would depend on the machine's load.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SLOWDOWN	1000
#define NS_PER_S	INT64_C(1000000000)

int
clock_gettime(clockid_t clock, struct timespec *time)
{
	static int64_t start = 0;
	int			result = syscall(SYS_clock_gettime, clock, time);
	int64_t		now;

	/* PostgreSQL overwrites the program's name with the title of the process. */
	if (result != 0 || clock != CLOCK_MONOTONIC ||
		(start == 0 && strstr(program_invocation_name, "raft_pg applier") == NULL))
		return result;
	now = time->tv_sec * NS_PER_S + time->tv_nsec;
	if (start == 0)
		start = now;
	now = start + (now - start) / SLOWDOWN;
	*time = (struct timespec) {now / NS_PER_S, now % NS_PER_S};
	return 0;
}
