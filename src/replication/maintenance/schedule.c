/*-------------------------------------------------------------------------
 *
 * schedule.c
 *	  Prevents one job of the maintenance worker, an index build or a task, from holding up the others.
 *
 * The worker does one job at a time.  A periodic timeout cancels that job in two cases:
 *
 *	1	A job of higher priority (RaftMaintaining) waits.  After a failover, nobody can write a table
 *		until its unique indexes are built.  The timeout looks at a state, not for an event, so it
 *		does not matter what the worker was doing when the index arrived.
 *	2	The job is blocked: it has spent too long waiting for locks or buffer pins.  The abort also
 *		releases its xid and its snapshot, which keep VACUUM from removing rows of any table.  The
 *		job is then deferred for a while.
 *
 * lock_timeout would not do for the second case.  It limits each wait by itself, not their sum, and
 * does not cover LockBufferForCleanup().  So we sample the wait event instead.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/maintenance/schedule.h"

#include "miscadmin.h"
#include "replication/apply/apply.h"
#include "replication/snapshot/locks.h"
#include "storage/proc.h"
#include "util/assert.h"
#include "util/cancel_timer.h"
#include "util/injection_point.h"
#include "util/threshold.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

/* The period of the timeout.  All times in this file are in milliseconds, except for RaftTimes. */
#define TICK_MS			100

/* Any job may run this long, so that short ones get done while an urgent one is blocked. */
#define SLICE_MS		1000

/* Any job may wait this long.  ProcSleep() cancels an autovacuum only after deadlock_timeout. */
#define WAIT_MS			((int64) DeadlockTimeout + 3000)

/* wait_limit() doubles WAIT_MS at most this many times. */
#define MAX_DOUBLINGS	4

/* A blocked job is deferred for this many times the sum of its working time and WAIT_MS. */
#define DEFER_FACTOR	2

/*
 * A build gives way to new unique indexes on a follower only this often.  Otherwise a long build might
 * never finish, for example if a materialized view is refreshed periodically.
 */
#define MAX_PREEMPTIONS	3

/* A job that was canceled because it was blocked or preempted, and has not succeeded since. */
typedef struct Blocked
{
	RaftJob		job;			/* hash key */
	int			attempts;		/* how often it was blocked */
	int			preemptions;	/* how often a build has given way to a new unique index */
	RaftTime	retry_at;
} Blocked;

static HTAB *blocked_jobs = NULL;
static RaftTime last_retry_at = 0;	/* the latest retry_at in blocked_jobs */

/* The highest priority among the jobs that we have left undone since raft_jobs_reset_waiting(). */
static RaftMaintaining undone = RAFT_MAINTAINING_NOTHING;

/* The current attempt, which the timeout's handler watches. */
typedef struct Attempt
{
	RaftGroup  *group;
	uint32		requests;		/* raft_group_maintenance_wanted() at its start */
	int			doublings;		/* see wait_limit() */
	int			preemptions;	/* from the job's Blocked */
	int64		worked;			/* time spent on anything but waiting for locks and buffer pins */
	int64		waited;			/* time spent waiting for locks and buffer pins */
	bool		is_blocked;		/* "waited" has exceeded wait_limit() */
} Attempt;

static volatile Attempt attempt;

/* --- the timeout's handler --- */

/*
 * Returns how long the current attempt may wait in all, given its wait event.  The more work a
 * cancel would waste, the longer that is.
 *
 * A job that waits for the current writers would never succeed if long write transactions overlap.  So its
 * limit doubles with each attempt, if it has no MVCC snapshot yet, and nothing else is to be done.
 */
static int64
wait_limit(uint32 event)
{
	bool		is_harmless = !FirstSnapshotSet && event != (PG_WAIT_LOCK | LOCKTAG_RELATION) &&
		raft_group_maintenance_wanted(attempt.group) == attempt.requests;

	return (raft_threshold(WAIT_MS) << (is_harmless ? attempt.doublings : 0)) + attempt.worked / 4;
}

/*
 * Accounts for one period of the timeout, and returns true if the job must give way.
 * Only a user's function takes advisory locks, and watchdog.c limits the time for that.
 */
static bool
must_give_way(void)
{
	RaftMaintaining priority = raft_group_maintaining(attempt.group);
	uint32		event = MyProc->wait_event_info;
	const char *type = pgstat_get_wait_event_type(event);

	if (type == NULL || event == (PG_WAIT_LOCK | LOCKTAG_ADVISORY) ||
		(strcmp(type, "Lock") != 0 && strncmp(type, "Buffer", strlen("Buffer")) != 0))
		attempt.worked += TICK_MS;
	else if (raft_crosses(WAIT_MS, (attempt.waited += TICK_MS) > wait_limit(event)))
		attempt.is_blocked = true;
	if (priority == RAFT_MAINTAINING_NOTHING ||
		!raft_reaches(attempt.worked + attempt.waited, SLICE_MS))
		return false;
	return attempt.is_blocked || priority < undone ||
		(priority < raft_group_new_builds(attempt.group) &&
		 (!raft_reaches(attempt.preemptions, MAX_PREEMPTIONS) ||
		  raft_group_role(attempt.group) == RAFT_LEADER));
}

/* --- blocked jobs --- */

/* Calls hash_search() for a job in blocked_jobs.  A new entry has no attempts yet. */
static Blocked *
search_blocked(RaftJob job, HASHACTION action)
{
	Blocked    *blocked;
	bool		found;

	if (blocked_jobs == NULL)
		blocked_jobs = raft_hash_create("raft_pg blocked jobs", 16, sizeof(RaftJob), sizeof(Blocked),
										TopMemoryContext);
	blocked = hash_search(blocked_jobs, &job, action, &found);
	if (blocked != NULL && !found)
		*blocked = (Blocked) {.job = job,.retry_at = raft_now()};
	return blocked;
}

/*
 * Defers a job whose attempt was blocked.  Blocked jobs take turns, so that many of them occupy the worker
 * no more than a few would.  The index of a constraint is too urgent to wait for its turn.
 */
static void
defer_job(RaftJob job)
{
	Blocked    *blocked = search_blocked(job, HASH_ENTER);

	blocked->attempts++;
	if (job.priority == RAFT_MAINTAINING_CONSTRAINT)
		blocked->retry_at = raft_deadline_in(SLICE_MS);
	else
		blocked->retry_at = last_retry_at = Max(last_retry_at, raft_now()) +
			DEFER_FACTOR * (attempt.worked + raft_threshold(WAIT_MS)) * 1000;
}

long
raft_job_delay(RaftJob job)
{
	const Blocked *blocked = search_blocked(job, HASH_FIND);
	long		delay = blocked == NULL ? 0 : raft_remaining_ms(blocked->retry_at);

	if (delay > 0 && job.priority == RAFT_MAINTAINING_CONSTRAINT)
		undone = job.priority;	/* no long job may take its place */
	return delay;
}

/* --- attempts --- */

void
raft_jobs_reset_waiting(RaftGroup *group)
{
	undone = RAFT_MAINTAINING_NOTHING;
	raft_group_set_new_builds(group, RAFT_MAINTAINING_NOTHING);
	pg_memory_barrier();		/* pairs with the commit before raft_maintenance_request() */
}

/*
 * Waits while a Raft snapshot is being installed, and then takes a lock that makes the next installation
 * wait.  This is a RaftMaintenanceStep callback.  We use a session lock, because a job can have several
 * transactions.
 */
static void
exclude_snapshots(const void *arg, const ErrorData *failure)
{
	raft_session_begin();
	raft_locks_acquire_maintenance(true);
	raft_session_commit();
	raft_injection_point("snapshots_excluded");
}

ErrorData *
raft_job_attempt(RaftGroup *group, RaftJob job, RaftMaintenanceStep step, const void *arg,
				 const ErrorData *failure)
{
	static RaftCancelTimer timer = {.must_cancel = must_give_way};
	const Blocked *blocked = search_blocked(job, HASH_FIND);
	uint32		requests = raft_group_maintenance_wanted(group);
	int			doublings = 0;
	ErrorData  *error;

	/*
	 * If the previous attempt was blocked too, and no job has been requested since, then no other
	 * work is waiting.  So this attempt may wait longer for its locks; see wait_limit().
	 */
	if (blocked != NULL && attempt.is_blocked && attempt.requests == requests)
		doublings = Min(blocked->attempts, MAX_DOUBLINGS);
	attempt = (Attempt) {.group = group,.requests = requests,.doublings = doublings};
	attempt.preemptions = blocked != NULL ? blocked->preemptions : 0;
	raft_group_set_maintaining(group, job.priority);
	raft_cancel_timer_start(&timer, TICK_MS);
	error = raft_maintenance_attempt(exclude_snapshots, NULL, NULL);
	if (error == NULL)
		error = raft_maintenance_attempt(step, arg, failure);
	LockReleaseSession(DEFAULT_LOCKMETHOD);
	(void) raft_cancel_timer_stop(&timer);
	raft_group_set_maintaining(group, RAFT_MAINTAINING_NOTHING);

	/* Between its attempts, a job must not prevent VACUUM from removing rows. */
	raft_assert(!TransactionIdIsValid(MyProc->xid) && !TransactionIdIsValid(MyProc->xmin));
	if (error == NULL || !raft_error_is_yield(error))
	{
		/* If this job was blocked before, the others probably no longer are either. */
		if (blocked != NULL)
		{
			hash_destroy(blocked_jobs);
			blocked_jobs = NULL;
			last_retry_at = 0;
		}
		return error;
	}
	if (attempt.is_blocked)
		defer_job(job);
	else if (job.priority == RAFT_MAINTAINING_INDEX && job.priority < raft_group_new_builds(group))
		search_blocked(job, HASH_ENTER)->preemptions++;
	if (!attempt.is_blocked || job.priority == RAFT_MAINTAINING_CONSTRAINT)
		undone = Max(undone, job.priority);
	return error;
}
