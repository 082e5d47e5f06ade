/*-------------------------------------------------------------------------
 *
 * threshold.c
 *	  Lets a test lower thresholds, and count their crossings (util/threshold.h).
 *
 * All processes of all servers map the file that the environment variable RAFT_THRESHOLDS names.
 * So a new value takes effect at once, and the counts survive kill -9.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "util/threshold.h"

static RaftThreshold *thresholds = NULL;
static size_t n_thresholds = 0;

/* Maps the file, if there is one, when the postmaster loads the library. */
static __attribute__((constructor))
void
map_file(void)
{
	const char *path = getenv("RAFT_THRESHOLDS");
	int			file;
	size_t		size;

	if (path == NULL)
		return;
	file = open(path, O_RDWR);
	size = lseek(file, 0, SEEK_END);
	thresholds = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
	if (thresholds == MAP_FAILED)
		elog(FATAL, "could not map file \"%s\": %m", path);
	n_thresholds = size / sizeof(RaftThreshold);
	close(file);
}

RaftThreshold *
raft_threshold_find(const char *name)
{
	static RaftThreshold dummy;

	for (size_t i = 0; i < n_thresholds; i++)
	{
		if (strcmp(thresholds[i].name, name) == 0)
			return &thresholds[i];
	}
	return &dummy;
}
