/*-------------------------------------------------------------------------
 *
 * injection_point.c
 *	  Places where a test can hold a process or make it fail (util/injection_point.h).
 *
 * They are controlled by files, which need no shared memory, setting or connection,
 * and work in every kind of process.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "miscadmin.h"
#include "nodes/memnodes.h"
#include "util/injection_point.h"
#include "utils/memutils.h"

#define INJECTION_DIRECTORY	"raft_pg_inject"

#define LOOK_AGAIN_US	1000

void		(*raft_injection_hook) (const char *name) = NULL;

/* Was the injection point cleared and set again since its file was last checked? */
static bool
is_another(const struct stat *now, const struct stat *before)
{
	return now->st_ino != before->st_ino ||
		now->st_ctim.tv_sec != before->st_ctim.tv_sec ||
		now->st_ctim.tv_nsec != before->st_ctim.tv_nsec;
}

/* Reads the action that the injection point's file requests of this process; false if none. */
static bool
is_set(const char *name, char action[16], struct stat *which)
{
	char		path[MAXPGPATH];
	FILE	   *file;
	int			pid = 0;
	int			words;

	/* relative to the data directory, the working directory of every server process */
	snprintf(path, sizeof(path), INJECTION_DIRECTORY "/%s", name);
	file = fopen(path, "r");
	if (file == NULL)
		return false;
	words = fscanf(file, "%15s %d", action, &pid);
	if (fstat(fileno(file), which) != 0)
		words = 0;
	fclose(file);
	return words == 1 || (words == 2 && pid == MyProcPid);
}

/* Tells the test that a process has reached the injection point. */
static void
announce(const char *name)
{
	char		path[MAXPGPATH];
	FILE	   *file;

	snprintf(path, sizeof(path), INJECTION_DIRECTORY "/%s.reached", name);
	file = fopen(path, "w");
	if (file != NULL)
	{
		fprintf(file, "%d\n", MyProcPid);
		fclose(file);
	}
}

/* --- memory that runs out --- */

/* The signature of a memory context's allocation functions in any version: three words at most. */
typedef void *(*Allocate) (uintptr_t, uintptr_t, uintptr_t);

static Allocate real_alloc = NULL;
static Allocate real_realloc;
static RaftAllocationWatcher watcher;
static int	allocations_left = 0;	/* until one fails; 0 = none is to fail */
static char failing_point[64];

static void
count_allocation(MemoryContext context, Size size)
{
	if (allocations_left == 0 || --allocations_left > 0)
		return;
	announce(failing_point);
	ereport(ERROR,
			(errcode(ERRCODE_OUT_OF_MEMORY),
			 errmsg("out of memory"),
			 errdetail_internal("Injection point \"%s\".", failing_point)));
}

/* The server has reserves for error messages, and does not allocate in critical sections. */
static void
call_watcher(MemoryContext context, Size size)
{
	if (CurrentMemoryContext != ErrorContext && CritSectionCount == 0)
		watcher(context, size);
}

static void *
counted_alloc(uintptr_t context, uintptr_t size, uintptr_t flags)
{
	call_watcher((MemoryContext) context, size);
	return real_alloc(context, size, flags);
}

static void *
counted_realloc(uintptr_t chunk, uintptr_t size, uintptr_t flags)
{
	call_watcher(NULL, size);
	return real_realloc(chunk, size, flags);
}

/* All ordinary contexts share one table of functions, which is read-only. */
void
raft_watch_allocations(RaftAllocationWatcher new_watcher)
{
	MemoryContextMethods *methods = unconstify(MemoryContextMethods *, TopMemoryContext->methods);
	uintptr_t	page_size = (uintptr_t) sysconf(_SC_PAGESIZE);
	uintptr_t	first = (uintptr_t) methods / page_size * page_size;

	watcher = new_watcher;
	if (real_alloc == NULL)
	{
		if (mprotect((void *) first, (uintptr_t) (methods + 1) - first,
					 PROT_READ | PROT_WRITE) != 0)
			elog(FATAL, "could not write to the functions of memory contexts: %m");
		real_alloc = (Allocate) (void *) methods->alloc;
		real_realloc = (Allocate) (void *) methods->realloc;
		methods->alloc = (void *) counted_alloc;
		methods->realloc = (void *) counted_realloc;
	}
}

/* For this process alone, and once. */
static void
let_memory_run_out(const char *name, int allocations)
{
	char		path[MAXPGPATH];

	raft_watch_allocations(count_allocation);
	snprintf(path, sizeof(path), INJECTION_DIRECTORY "/%s", name);
	(void) unlink(path);
	strlcpy(failing_point, name, sizeof(failing_point));
	allocations_left = allocations;
}

/* --- injection points --- */

void
raft_injection_point(const char *name)
{
	int			saved_errno = errno;
	char		action[16];
	struct stat now;
	struct stat first;
	bool		announced = false;

	if (raft_injection_hook != NULL)
	{
		raft_injection_hook(name);
		return;
	}
	while (is_set(name, action, &now))
	{
		if (announced && is_another(&now, &first))
			break;				/* it was set again, for the next process to reach it */
		if (strncmp(action, "memory:", 7) == 0)
		{
			let_memory_run_out(name, atoi(action + 7));
			break;
		}
		if (!announced)
			announce(name);
		announced = true;
		first = now;
		if (strcmp(action, "error") == 0)
			ereport(ERROR, (errmsg("injection point \"%s\"", name)));
		if (strcmp(action, "damage") == 0)
			ereport(ERROR,
					(errcode(ERRCODE_DATA_CORRUPTED), errmsg("injection point \"%s\"", name)));
		if (strcmp(action, "fatal") == 0)
			ereport(FATAL, (errmsg("injection point \"%s\"", name)));
		if (strcmp(action, "crash") == 0)
			kill(MyProcPid, SIGKILL);
		if (strcmp(action, "wait") != 0)
			break;
		pg_usleep(LOOK_AGAIN_US);
	}
	errno = saved_errno;
}

bool
raft_injected(const char *name)
{
	char		action[16];
	struct stat which;

	return is_set(name, action, &which) && strcmp(action, "on") == 0;
}
