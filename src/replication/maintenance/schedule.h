/*-------------------------------------------------------------------------
 *
 * schedule.h
 *	  Prevents one job of the maintenance worker, an index build or a task, from holding up the others.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_MAINTENANCE_SCHEDULE_H
#define RAFT_MAINTENANCE_SCHEDULE_H

#include "replication/apply/apply.h"

/* Identifies a job of the maintenance worker: an index build or a task. */
typedef struct RaftJob
{
	RaftMaintaining priority;
	int			kind;			/* a task's RaftTaskKind; 0 for a build */
	Oid			object;
} RaftJob;

/*
 * Tries a job once, by passing the other arguments to raft_maintenance_attempt().  We cancel the job if it
 * is blocked for too long, or if a job of higher priority is waiting.
 */
extern ErrorData *raft_job_attempt(RaftGroup *group, RaftJob job, RaftMaintenanceStep step,
								   const void *arg, const ErrorData *failure);

/* Returns the milliseconds for which a job is still deferred because it was blocked; usually 0. */
extern long raft_job_delay(RaftJob job);

/* Returns the shorter of two timeouts, where a negative one means none. */
static inline long
raft_shorter_timeout(long a, long b)
{
	return a < 0 || b < 0 ? Max(a, b) : Min(a, b);
}

/* Forgets which builds are waiting.  Call this just before looking for the unbuilt indexes. */
extern void raft_jobs_reset_waiting(RaftGroup *group);

#endif							/* RAFT_MAINTENANCE_SCHEDULE_H */
