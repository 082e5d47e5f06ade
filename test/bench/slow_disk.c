/*-------------------------------------------------------------------------
 *
 * slow_disk.c
 *	  For LD_PRELOAD: lets each fsync() and fdatasync() take at least DELAY_US microseconds.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE

#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int
sync_slowly(long call, int file)
{
	struct timespec end;

	clock_gettime(CLOCK_MONOTONIC, &end);
	end.tv_nsec += DELAY_US * 1000L;
	end.tv_sec += end.tv_nsec / 1000000000;
	end.tv_nsec %= 1000000000;
	if (syscall(call, file) != 0)
		return -1;
	while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR)
		;
	return 0;
}

int
fsync(int file)
{
	return sync_slowly(SYS_fsync, file);
}

int
fdatasync(int file)
{
	return sync_slowly(SYS_fdatasync, file);
}
