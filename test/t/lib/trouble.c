/*-------------------------------------------------------------------------
 *
 * trouble.c
 *	  Lets tests make the disk of single directories fail or hang.  Loaded with LD_PRELOAD.
 *
 * Each line of the file "trouble" in the data directory has an errno and a part of a path.  Writes
 * to files whose real path contains that part fail with that errno.  If it is 0, they hang until
 * the line is gone, and so does opendir().
 *
 * If the file "probes" exists there, it gets the path of each file that a health probe writes.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

/* Returns the errno of the first line that applies to this path, or -1. */
static int
find_trouble(const char *path)
{
	FILE	   *file = fopen("trouble", "r");
	char		real[PATH_MAX];
	char		part[256];
	int			error;
	int			found = -1;

	if (file == NULL)
		return -1;
	if (realpath(path, real) == NULL)
	{
		/* an open file that is unlinked */
		ssize_t		length = readlink(path, real, sizeof(real) - 1);

		real[length > 0 ? length : 0] = '\0';
	}
	while (found < 0 && fscanf(file, "%d %255s", &error, part) == 2)
		if (strstr(real, part) != NULL)
			found = error;
	fclose(file);
	return found;
}

/* Waits while the disk of this path hangs.  Returns the errno with which it fails, or -1. */
static int
await_disk(const char *path)
{
	int			saved = errno;
	int			error;

	while ((error = find_trouble(path)) == 0)
		usleep(20000);
	errno = error > 0 ? error : saved;
	return error;
}

/* Appends the target of this link to the file "probes", if it is the file of a health probe. */
static void
note_probe(const char *link)
{
	char		path[PATH_MAX] = "";
	int			saved = errno;
	FILE	   *file;

	if (access("probes", F_OK) == 0 && readlink(link, path, sizeof(path) - 1) > 0 &&
		strstr(path, "pgsql_tmp.raft_pg") != NULL && (file = fopen("probes", "a")) != NULL)
	{
		fprintf(file, "%s\n", path);
		fclose(file);
	}
	errno = saved;
}

static int
may_write(int fd)
{
	char		path[64];

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	note_probe(path);
	return await_disk(path) < 0;
}

ssize_t
write(int fd, const void *data, size_t size)
{
	static ssize_t (*real) (int, const void *, size_t);

	if (real == NULL)
		real = dlsym(RTLD_NEXT, "write");

	/* signal handlers write single bytes to pipes, and must not use stdio */
	return size == 1 || may_write(fd) ? real(fd, data, size) : -1;
}

ssize_t
pwrite(int fd, const void *data, size_t size, off_t offset)
{
	ssize_t		(*real) (int, const void *, size_t, off_t) = dlsym(RTLD_NEXT, "pwrite");

	return may_write(fd) ? real(fd, data, size, offset) : -1;
}

/* PostgreSQL 16 extends a table with this function. */
ssize_t
pwritev(int fd, const struct iovec *data, int n, off_t offset)
{
	ssize_t		(*real) (int, const struct iovec *, int, off_t) = dlsym(RTLD_NEXT, "pwritev");

	return may_write(fd) ? real(fd, data, n, offset) : -1;
}

DIR *
opendir(const char *path)
{
	DIR		   *(*real) (const char *) = dlsym(RTLD_NEXT, "opendir");

	(void) await_disk(path);
	return real(path);
}
