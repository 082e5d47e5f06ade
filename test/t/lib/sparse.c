/*-------------------------------------------------------------------------
 *
 * sparse.c
 *	  Lets a test's server extend its files with holes, where it would write zeros.
 *
 * Every node fills 64 MB with zeros for its Raft log, and most scripts use a few pages of them.  In
 * a file system that lives in memory, allocating and freeing the rest is a good part of a script's
 * work.  A hole reads as zeros, so the server sees no difference.  test/run loads this library with
 * LD_PRELOAD, but never for a script that runs on a real disk.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns true if this is a regular file that ends at or before the offset. */
static bool
ends_before(int fd, off_t offset)
{
	struct stat status;

	return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_size <= offset;
}

/* PostgreSQL 15 extends a relation by writing a page of zeros, in mdextend(). */
ssize_t
pwrite(int fd, const void *data, size_t size, off_t offset)
{
	static const char zeros[8192];
	static ssize_t (*next) (int, const void *, size_t, off_t);

	if (size == sizeof(zeros) && memcmp(data, zeros, size) == 0 && ends_before(fd, offset))
		return ftruncate(fd, offset + size) == 0 ? (ssize_t) size : -1;
	if (next == NULL)
		next = dlsym(RTLD_NEXT, "pwrite");
	return next(fd, data, size, offset);
}

/* Later versions call this function, in mdzeroextend(). */
int
posix_fallocate(int fd, off_t offset, off_t size)
{
	if (ends_before(fd, offset))
		return ftruncate(fd, offset + size) == 0 ? 0 : errno;
	return ((int (*) (int, off_t, off_t)) dlsym(RTLD_NEXT, "posix_fallocate")) (fd, offset, size);
}
