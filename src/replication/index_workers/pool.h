/*-------------------------------------------------------------------------
 *
 * pool.h
 *	  The shared memory of an applier and its index workers.  Private to this folder.
 *
 * A job is the indexing of one row version.  A round lasts from the first job until the applier waits for
 * all of them; it lies within one of the applier's transactions.  Costs are in microseconds.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_INDEX_WORKERS_POOL_H
#define RAFT_INDEX_WORKERS_POOL_H

#include "replication/index_workers/index_workers.h"
#include "storage/dsm.h"
#include "storage/latch.h"
#include "storage/spin.h"

/*
 * The capacity of a pool: for a round's jobs that no worker has claimed, for its tables, and for their
 * details.
 */
#define RAFT_POOL_JOBS			4096
#define RAFT_POOL_TABLES		16
#define RAFT_POOL_INDEXES		64
#define RAFT_POOL_SETTINGS		4096

/*
 * We wake a worker when the unclaimed jobs reach this total cost or this number, and a worker claims that
 * much at a time.
 */
#define RAFT_CLAIM_US			200
#define RAFT_CLAIM_JOBS			128

typedef struct RaftPoolJob
{
	ItemPointerData tid;
	uint8		table;			/* position in RaftPool.tables */
	bool		expects_garbage;
	uint32		cost;			/* estimated time for the job, at least 1 */
} RaftPoolJob;

/* A table that has jobs in the current round.  It is constant until the round ends. */
typedef struct RaftPoolTable
{
	Oid			oid;
	TransactionId xmin;			/* xmin of the row versions of its jobs */
	int			n_indexes;
	Oid			indexes[RAFT_POOL_INDEXES];
	char		settings[RAFT_POOL_SETTINGS];
} RaftPoolTable;

/* The contents of an applier's DSM segment.  A worker's number is that of its slot (slots.c). */
typedef struct RaftPool
{
	slock_t		mutex;			/* protects the fields up to "latches" */
	uint64		round;			/* the number of the current round; 0 = none */
	uint64		queued;			/* count of all jobs so far */
	uint64		claimed;		/* count of those that a worker has claimed */
	int64		backlog;		/* total cost of the unclaimed jobs */
	int64		wake_at;		/* the goal of raft_pool_has_reached() for which the applier waits;
								 * -1 = none */
	bool		has_failed;		/* a job will never be done */

	/* sets of workers, with a bit for each */
	uint64		attached;
	uint64		sleeping;
	uint64		working;		/* the workers that have claimed jobs and not finished them */
	Latch	   *latches[RAFT_MAX_INDEX_WORKERS];

	Latch	   *applier;
	pg_atomic_uint64 reads;		/* see raft_index_workers_take_reads() */
	RaftPoolTable tables[RAFT_POOL_TABLES];
	RaftPoolJob jobs[RAFT_POOL_JOBS];	/* a ring buffer of the queued jobs */
} RaftPool;

StaticAssertDecl(RAFT_MAX_INDEX_WORKERS <= 64, "a set of workers must fit into a uint64");

/*
 * Returns true if the backlog is at most "goal"; for 0, if all jobs are done.  The caller must hold the
 * mutex.
 */
static inline bool
raft_pool_has_reached(const RaftPool *pool, int64 goal)
{
	return pool->backlog <= goal && (goal > 0 || pool->working == 0);
}

/* What a worker finds in bgw_extra. */
typedef struct RaftPoolMember
{
	dsm_handle	pool;
	int			number;
} RaftPoolMember;

/* --- slots.c --- */

/* What the server has learned about a table.  These are only hints, and have no lock. */
typedef struct RaftTableHints
{
	float		cost;			/* estimated time for one job, in microseconds */
	pg_atomic_uint64 serial_until;	/* a RaftTime before which the table gets no workers */
} RaftTableHints;

/* Returns the hints for a table of this database.  Several tables can share the same hints. */
extern RaftTableHints *raft_table_hints(Oid table);

/* Updates hints->cost for a job that has begun at "start", and returns raft_now(). */
extern RaftTime raft_table_hints_measure(RaftTableHints *hints, RaftTime start);

/*
 * Starts a worker for this process's pool, and returns true, if the pool has fewer than "wanted" and
 * the server's limit allows it.  Does not wait for the worker.
 */
extern bool raft_pool_grow(dsm_handle pool, int64 wanted);

/* Sends SIGTERM to all workers of this process's pool, and frees their slots. */
extern void raft_pool_terminate(dsm_handle pool);

/*
 * Returns true if a worker should exit: because it exceeds the limit or its pool's share, or because
 * it is idle and no slot is free.
 */
extern bool raft_pool_slot_is_wanted(RaftPoolMember member, bool is_idle);

/* Adds this worker to the result of raft_index_workers_pids(), or removes it. */
extern void raft_pool_publish_pid(RaftPoolMember member, bool is_attached);

/* Frees a worker's slot and returns true, unless that has been done. */
extern bool raft_pool_slot_free(RaftPoolMember member);

#endif							/* RAFT_INDEX_WORKERS_POOL_H */
