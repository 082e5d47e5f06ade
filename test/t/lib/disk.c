/*-------------------------------------------------------------------------
 *
 * disk.c
 *	  Lets tests make a server's disk hang, or fill up.  Loaded with LD_PRELOAD.
 *
 * The file "disk" in the data directory, which is the working directory of every server
 * process, begins with two 32-bit numbers.  While the first is 1, processes that sync
 * WAL files wait; the second is the number of waiting processes.  While the first is 2, files
 * of tables cannot grow.  While it is -n, statvfs() reports n MB as free.
 * While it is n > 2, the files in the directory of a database cannot grow beyond n kB together,
 * and statvfs() reports nothing as free, except for pg_wal and global, so that the log does not
 * take what is left.
 * While it is -n - SIZED, statvfs() reports what the WAL and the databases leave of a disk of n MB.
 * If there is also a file "strict", no WAL segment can be created beyond that size.
 * Without the file "disk" there is no effect.
 * While there is a file "slow_statvfs", statvfs() takes 30 ms.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum
{
	STANDS_STILL = 1, IS_FULL
};

#define SIZED	1000000

typedef struct Disk
{
	volatile int32_t state;
	int32_t		waiting;
} Disk;

static Disk *
find_disk(void)
{
	static Disk *disk = NULL;
	int			file;
	void	   *memory;

	if (disk != NULL || (file = open("disk", O_RDWR)) < 0)
		return disk;
	memory = mmap(NULL, sizeof(Disk), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
	close(file);
	if (memory == MAP_FAILED)
		abort();
	return disk = memory;
}

/* The disk, if it is in this state and the file is in this directory of the server; else NULL. */
static Disk *
disk_of(int fd, int32_t state, const char *directory)
{
	char		link[64];
	char		path[4096];
	ssize_t		length;
	Disk	   *disk = find_disk();

	if (disk == NULL || disk->state != state)
		return NULL;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	length = readlink(link, path, sizeof(path) - 1);
	path[length > 0 ? length : 0] = '\0';
	return strstr(path, directory) != NULL ? disk : NULL;
}

static void
wait_for_disk(int fd)
{
	struct timespec moment = {.tv_nsec = 1000000};
	Disk	   *disk = disk_of(fd, STANDS_STILL, "/pg_wal/");

	if (disk == NULL)
		return;
	__atomic_fetch_add(&disk->waiting, 1, __ATOMIC_SEQ_CST);
	while (disk->state == STANDS_STILL)
		nanosleep(&moment, NULL);
	__atomic_fetch_sub(&disk->waiting, 1, __ATOMIC_SEQ_CST);
}

int
fdatasync(int fd)
{
	int			(*real) (int) = (int (*) (int)) dlsym(RTLD_NEXT, "fdatasync");

	wait_for_disk(fd);
	return real(fd);
}

int
fsync(int fd)
{
	int			(*real) (int) = (int (*) (int)) dlsym(RTLD_NEXT, "fsync");

	wait_for_disk(fd);
	return real(fd);
}

/* Returns the kilobytes of all files in the directory of this open file. */
static off_t
used_beside(int fd)
{
	char		link[64];
	char		path[4096] = "";
	off_t		bytes = 0;
	struct stat file;
	DIR		   *directory;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (readlink(link, path, sizeof(path) - 1) <= 0)
		abort();
	*strrchr(path, '/') = '\0';
	if ((directory = opendir(path)) == NULL)
		return 0;
	for (struct dirent *entry; (entry = readdir(directory)) != NULL;)
	{
		if (fstatat(dirfd(directory), entry->d_name, &file, 0) == 0 && S_ISREG(file.st_mode))
			bytes += file.st_size;
	}
	closedir(directory);
	return bytes / 1024;
}

static int
has_room(int fd, off_t offset)
{
	int32_t		state = find_disk() != NULL ? find_disk()->state : 0;
	struct stat file;

	if (state < IS_FULL || disk_of(fd, state, "/base/") == NULL || fstat(fd, &file) != 0 ||
		offset < file.st_size || (state > IS_FULL && used_beside(fd) < state))
		return 1;
	errno = ENOSPC;
	return 0;
}

ssize_t
pwrite(int fd, const void *data, size_t size, off_t offset)
{
	ssize_t		(*real) (int, const void *, size_t, off_t) =
		(ssize_t (*) (int, const void *, size_t, off_t)) dlsym(RTLD_NEXT, "pwrite");

	return has_room(fd, offset) ? real(fd, data, size, offset) : -1;
}

ssize_t
pwritev(int fd, const struct iovec *data, int n, off_t offset)
{
	ssize_t		(*real) (int, const struct iovec *, int, off_t) =
		(ssize_t (*) (int, const struct iovec *, int, off_t)) dlsym(RTLD_NEXT, "pwritev");

	return has_room(fd, offset) ? real(fd, data, n, offset) : -1;
}

int
posix_fallocate(int fd, off_t offset, off_t size)
{
	int			(*real) (int, off_t, off_t) =
		(int (*) (int, off_t, off_t)) dlsym(RTLD_NEXT, "posix_fallocate");

	return has_room(fd, offset) ? real(fd, offset, size) : ENOSPC;
}

/* Returns the bytes of all files in and below a directory. */
static int64_t
used_below(int parent, const char *name)
{
	_Alignas(struct dirent64) char entries[4096];
	int			directory = openat(parent, name, O_RDONLY | O_DIRECTORY);
	int64_t		bytes = 0;
	ssize_t		length;
	struct stat file;

	while (directory >= 0 && (length = getdents64(directory, entries, sizeof(entries))) > 0)
	{
		for (struct dirent64 *entry = (void *) entries; (char *) entry < entries + length;
			 entry = (void *) ((char *) entry + entry->d_reclen))
		{
			if (entry->d_name[0] != '.' && fstatat(directory, entry->d_name, &file, 0) == 0)
				bytes += S_ISDIR(file.st_mode) ? used_below(directory, entry->d_name) : file.st_size;
		}
	}
	if (directory >= 0)
		close(directory);
	return bytes;
}

/* Returns the bytes that are left of a disk whose state is -n - SIZED; below 0 if overfull. */
static int64_t
bytes_left(int64_t state)
{
	return (-state - SIZED) * 1024 * 1024 - used_below(AT_FDCWD, "base") -
		used_below(AT_FDCWD, "pg_wal") - used_below(AT_FDCWD, "pg_replslot");
}

/* A new WAL segment is written under a temporary name, and then renamed. */
int
rename(const char *from, const char *to)
{
	int			(*real) (const char *, const char *) =
		(int (*) (const char *, const char *)) dlsym(RTLD_NEXT, "rename");
	int64_t		state = find_disk() != NULL ? find_disk()->state : 0;

	if (state >= -SIZED || strstr(from, "xlogtemp") == NULL || access("strict", F_OK) != 0 ||
		bytes_left(state) >= 0)
		return real(from, to);
	errno = ENOSPC;
	return -1;
}

int
statvfs(const char *path, struct statvfs *result)
{
	static int	(*real) (const char *, struct statvfs *) = NULL;
	int64_t		state = find_disk() != NULL ? find_disk()->state : 0;

	if (real == NULL)
		real = (int (*) (const char *, struct statvfs *)) dlsym(RTLD_NEXT, "statvfs");
	if (access("slow_statvfs", F_OK) == 0)
		nanosleep(&(struct timespec) {.tv_nsec = 30000000}, NULL);
	if (real(path, result) != 0)
		return -1;
	if (state < -SIZED)
	{
		int64_t		left = bytes_left(state);

		result->f_bavail = left > 0 ? left / result->f_frsize : 0;
	}
	else if (state < 0)
		result->f_bavail = -state * 1024 * 1024 / result->f_frsize;
	else if (state > IS_FULL && strcmp(path, "pg_wal") != 0 && strcmp(path, "global") != 0)
		result->f_bavail = 0;
	return 0;
}
