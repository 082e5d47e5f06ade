/*-------------------------------------------------------------------------
 *
 * threshold.h
 *	  What the macros of util/threshold.h do in a build with injection points.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_HOST_THRESHOLD_H
#define RAFT_HOST_THRESHOLD_H

#include <stdbool.h>
#include <stdint.h>

/* A limit is no constant here.  The ordinary build still checks these comparisons. */
#pragma GCC diagnostic ignored "-Wsign-compare"

/* A record of the file that test/differential/Thresholds.pm writes. */
typedef struct RaftThreshold
{
	char		name[40];
	int64_t		value;			/* replaces the real one if is_lowered */
	int64_t		is_lowered;
	int64_t		crossings;
} RaftThreshold;

/* Returns the record with this name, or a dummy if there is none.  Safe in a signal handler. */
extern RaftThreshold *raft_threshold_find(const char *name);

/* Each place in the code looks its record up only once. */
#define RAFT_RECORD_OF(name) \
	({static RaftThreshold *known; known ? known : (known = raft_threshold_find(name));})

#define RAFT_LOWERED(name, limit) \
	(RAFT_RECORD_OF(name)->is_lowered ? (__typeof__(limit)) RAFT_RECORD_OF(name)->value : (limit))
#define RAFT_COUNTED(name, condition) \
	((condition) && __atomic_add_fetch(&RAFT_RECORD_OF(name)->crossings, 1, __ATOMIC_RELAXED) > 0)

#endif							/* RAFT_HOST_THRESHOLD_H */
