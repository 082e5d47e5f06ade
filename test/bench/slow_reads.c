/*-------------------------------------------------------------------------
 *
 * slow_reads.c
 *	  For LD_PRELOAD: a disk without the kernel's cache, which serves any number of reads at once.
 *
 * With small shared_buffers, this makes a small database behave like one that is larger than
 * memory.  Reading a block of a relation takes DELAY_US microseconds, counted from posix_fadvise()
 * if the process has announced the block.  Sequential reads take no time, as with read-ahead.
 * getrusage() counts all these reads in ru_inblock, as it would for a real disk.
 *
 * If the environment variable SLOW_READS names a directory, each process keeps its Counters there,
 * in a file that has its PID as the name.  If TRACE is defined as the name of a file, each
 * announcement and each read appends a line to it, for tests.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE

#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#ifndef DELAY_US
#define DELAY_US		500
#endif

#define BLOCK_BYTES		8192
#define MAX_FILES		4096
#define MAX_ANNOUNCED	262139	/* a prime */

typedef struct Counters
{
	int64_t		reads;			/* those that were not sequential */
	int64_t		waited_us;
} Counters;

/* The open files, by their descriptors. */
static struct
{
	char		path[32];		/* empty unless it belongs to a relation */
	off_t		next;			/* where the last read has ended */
}			files[MAX_FILES];

/* A hash table of the blocks that were announced and not read since.  A collision replaces one. */
static struct
{
	int64_t		key;			/* from block_key(); 0 = unused */
	int64_t		arrival_us;
}			announced[MAX_ANNOUNCED];

static int64_t bytes_read = 0;

static int64_t
now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

/*
 * Returns a number that identifies a block.  The descriptor would not do: if an index worker reads
 * the block, our entry stays, and another file may get that descriptor.
 */
static int64_t
block_key(int file, off_t offset)
{
	uint32_t	hash = 1;

	for (const char *c = file >= 0 && file < MAX_FILES ? files[file].path : ""; *c != '\0'; c++)
		hash = hash * 31 + *c;
	return hash * INT64_C(1000003) + offset / BLOCK_BYTES;
}

static void
trace(const char *event, int file, off_t offset)
{
#ifdef TRACE
	int			out = open(TRACE, O_WRONLY | O_CREAT | O_APPEND, 0644);

	dprintf(out, "%s %s %ld\n", event, files[file].path, (long) (offset / BLOCK_BYTES));
	close(out);
#else
	(void) event, (void) file, (void) offset;
#endif
}

/* Adds a read to the counters of this process.  The postmaster has none to pass on to its children. */
static void
count_read(int64_t waited_us)
{
	static Counters *counters = NULL;

	if (counters == NULL)
	{
		char		path[PATH_MAX];
		int			file;

		if (getenv("SLOW_READS") == NULL)
			return;
		snprintf(path, sizeof(path), "%s/%d", getenv("SLOW_READS"), getpid());
		file = open(path, O_RDWR | O_CREAT | O_TRUNC, 0644);
		if (ftruncate(file, sizeof(Counters)) != 0)
			abort();
		counters = mmap(NULL, sizeof(Counters), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
		close(file);
	}
	counters->reads++;
	counters->waited_us += waited_us;
}

/* Waits until the disk would have delivered the "size" bytes that were just read; returns "size". */
static ssize_t
await_disk(int file, off_t offset, ssize_t size)
{
	int64_t		key = block_key(file, offset);
	int64_t		wait_us = DELAY_US;

	if (size <= 0 || file >= MAX_FILES || files[file].path[0] == '\0')
		return size;
	trace("read", file, offset);
	if (announced[key % MAX_ANNOUNCED].key == key)
	{
		wait_us = announced[key % MAX_ANNOUNCED].arrival_us - now_us();
		announced[key % MAX_ANNOUNCED].key = 0;
	}
	if (offset != files[file].next)
	{
		struct timespec rest = {wait_us / 1000000, wait_us % 1000000 * 1000};

		count_read(wait_us > 0 ? wait_us : 0);
		while (wait_us > 0 && nanosleep(&rest, &rest) != 0)
			;
	}
	files[file].next = offset + size;
	bytes_read += size;
	return size;
}

int
open(const char *path, int flags,...)
{
	va_list		arguments;
	int			file;

	va_start(arguments, flags);
	file = syscall(SYS_openat, AT_FDCWD, path, flags, flags & O_CREAT ? va_arg(arguments, int) : 0);
	va_end(arguments);
	if (file >= 0 && file < MAX_FILES)
	{
		snprintf(files[file].path, sizeof(files[file].path), "%s",
				 strncmp(path, "base/", 5) == 0 ? path : "");
		files[file].next = 0;
	}
	return file;
}

int
posix_fadvise(int file, off_t offset, off_t size, int advice)
{
	int64_t		key = block_key(file, offset);

	if (advice == POSIX_FADV_WILLNEED && announced[key % MAX_ANNOUNCED].key != key)
	{
		announced[key % MAX_ANNOUNCED].key = key;
		announced[key % MAX_ANNOUNCED].arrival_us = now_us() + DELAY_US;
		trace("announce", file, offset);
	}
	return syscall(SYS_fadvise64, file, offset, size, advice);
}

ssize_t
pread(int file, void *buffer, size_t size, off_t offset)
{
	return await_disk(file, offset, syscall(SYS_pread64, file, buffer, size, offset));
}

ssize_t
preadv(int file, const struct iovec *parts, int n_parts, off_t offset)
{
	return await_disk(file, offset, syscall(SYS_preadv, file, parts, n_parts, offset, 0));
}

int
getrusage(__rusage_who_t who, struct rusage *usage)
{
	if (syscall(SYS_getrusage, who, usage) != 0)
		return -1;
	usage->ru_inblock += bytes_read / 512;
	return 0;
}
