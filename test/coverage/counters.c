/*-------------------------------------------------------------------------
 *
 * counters.c
 *	  Lets all processes that load the library count in one file, for gcov.
 *
 * Ordinarily each process has counters of its own, and adds them to the .gcda files when it exits.
 * That would lose the work of every server that a test kills, and make each of the tests' many short
 * sessions rewrite hundreds of files.  So we map a file over the counters, which counters.ld has
 * gathered in whole pages.  After the tests, one process with RAFT_WRITE_COVERAGE in its environment
 * loads the library, and writes the .gcda files.
 *
 *-------------------------------------------------------------------------
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

extern char counters_begin[];
extern char counters_end[];

extern void __real___gcov_exit(void);
extern void __wrap___gcov_exit(void);

/*
 * Maps the file, which lies beside the library.  Its name has the library's inode number, because
 * the tests clone installations with hard links, and then install another build in the clone.
 */
__attribute__((constructor))
static void
share_counters(void)
{
	size_t		size = counters_end - counters_begin;
	int			sharing = getenv("RAFT_WRITE_COVERAGE") != NULL ? MAP_PRIVATE : MAP_SHARED;
	char		path[PATH_MAX];
	Dl_info		library;
	struct stat status;
	int			file;

	if (dladdr(counters_begin, &library) == 0 || stat(library.dli_fname, &status) != 0)
		abort();
	snprintf(path, sizeof(path), "%s.counters.%lu", library.dli_fname, (unsigned long) status.st_ino);
	file = open(path, O_RDWR | O_CREAT, 0600);
	if (file < 0 || ftruncate(file, size) != 0 ||
		mmap(counters_begin, size, PROT_READ | PROT_WRITE, sharing | MAP_FIXED, file, 0) == MAP_FAILED)
	{
		perror(path);
		abort();
	}
	close(file);
}

/* Replaces the function of libgcov that writes the .gcda files when a process exits. */
void
__wrap___gcov_exit(void)
{
	if (getenv("RAFT_WRITE_COVERAGE") != NULL)
		__real___gcov_exit();
}
