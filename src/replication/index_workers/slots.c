/*-------------------------------------------------------------------------
 *
 * slots.c
 *	  Starts and ends index workers, within one limit for the whole server.
 *
 * Each worker occupies one of the first raft_pg.max_index_workers slots here.  The slots are shared equally
 * among the appliers that have recently wanted more workers, so a single busy applier can have all of them.
 * A worker beyond its applier's share exits.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/index_workers/pool.h"

#include <unistd.h>

#include "common/hashfn.h"
#include "miscadmin.h"
#include "server/group/workers.h"
#include "server/instance/launcher.h"
#include "storage/ipc.h"
#include "storage/shmem.h"

/* By default we allow this many more workers than there are processors, since some workers wait for the disk. */
#define EXTRA_WORKERS		8

/* An applier has a share of the slots for this many milliseconds after it has last wanted a worker. */
#define DEMAND_MS			2000

#define HINT_BUCKETS		4096

/*
 * An applier starts no worker for this long after it has found no free slot, or after a worker has failed
 * to start.
 */
#define NO_SLOT_DELAY_MS	50
#define NO_START_DELAY_MS	10000

static struct
{
	pg_atomic_uint32 pools[RAFT_MAX_INDEX_WORKERS]; /* each slot's pool, or DSM_HANDLE_INVALID */
	pg_atomic_uint64 busy_until[RAFT_MAX_INDEX_WORKERS];	/* see announce_demand() */
	pg_atomic_uint64 pids[RAFT_MAX_INDEX_WORKERS];	/* see raft_pool_publish_pid() */
	int			n_processors;
	RaftTableHints hints[HINT_BUCKETS];
}		   *shared = NULL;

/* For each slot, the last worker that this process has started there, unless it is known to be gone. */
static BackgroundWorkerHandle *workers[RAFT_MAX_INDEX_WORKERS];

/* This process starts no worker before this time. */
static RaftTime next_start = 0;

void
raft_index_workers_shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(*shared));
}

void
raft_index_workers_shmem_startup(void)
{
	bool		found;

	shared = ShmemInitStruct("raft_pg_index_workers", sizeof(*shared), &found);
	if (found)
		return;
	memset(shared, 0, sizeof(*shared));
	shared->n_processors = (int) sysconf(_SC_NPROCESSORS_ONLN);
	for (int i = 0; i < RAFT_MAX_INDEX_WORKERS; i++)
	{
		pg_atomic_init_u32(&shared->pools[i], DSM_HANDLE_INVALID);
		pg_atomic_init_u64(&shared->busy_until[i], 0);
		pg_atomic_init_u64(&shared->pids[i], 0);
	}
	for (int i = 0; i < HINT_BUCKETS; i++)
		pg_atomic_init_u64(&shared->hints[i].serial_until, 0);
}

/* --- hints --- */

RaftTableHints *
raft_table_hints(Oid table)
{
	return &shared->hints[(murmurhash32(MyDatabaseId) + table) % HINT_BUCKETS];
}

/*
 * Keeps a moving average of the elapsed time, so that waits for the disk count.  We limit how far one job
 * can raise the average.  Otherwise a process that loses its processor for a moment would make any index
 * look costly.
 */
RaftTime
raft_table_hints_measure(RaftTableHints *hints, RaftTime start)
{
	RaftTime	now = raft_now();
	float		cost = hints->cost;

	hints->cost = (3 * cost + Min(now - start, 8 * cost + 100)) / 4;
	return now;
}

/* --- slots --- */

/* Returns the number of slots that may be used. */
static int
slot_limit(void)
{
	return raft_max_index_workers >= 0 ? raft_max_index_workers :
		Min(shared->n_processors + EXTRA_WORKERS, RAFT_MAX_INDEX_WORKERS);
}

/* Returns the number of a pool's slots among the first "end". */
static int
count_slots(dsm_handle pool, int end)
{
	int			n = 0;

	for (int i = 0; i < end; i++)
		n += pg_atomic_read_u32(&shared->pools[i]) == pool;
	return n;
}

/*
 * Records that this applier wants workers, in an element of busy_until that is its own or has
 * expired.  So nobody needs to clean up after an applier that has become idle, or has exited.
 */
static void
announce_demand(RaftTime now)
{
	static int	own = 0;
	static RaftTime until = 0;

	for (int i = 0; i < RAFT_MAX_INDEX_WORKERS; i++, own = (own + 1) % RAFT_MAX_INDEX_WORKERS)
	{
		uint64		seen = pg_atomic_read_u64(&shared->busy_until[own]);

		if ((seen == until || seen < now) &&
			pg_atomic_compare_exchange_u64(&shared->busy_until[own], &seen, now + DEMAND_MS * 1000))
			break;
	}
	until = now + DEMAND_MS * 1000;
}

/* Returns how many workers each pool may have now. */
static int
fair_share(RaftTime now)
{
	int			n_busy = 0;

	for (int i = 0; i < RAFT_MAX_INDEX_WORKERS; i++)
		n_busy += pg_atomic_read_u64(&shared->busy_until[i]) >= now;
	return Max(slot_limit() / Max(n_busy, 1), 1);
}

bool
raft_pool_slot_is_wanted(RaftPoolMember member, bool is_idle)
{
	return member.number >= slot_limit() || count_slots(member.pool, member.number) >= fair_share(raft_now()) ||
		(is_idle && count_slots(DSM_HANDLE_INVALID, slot_limit()) == 0);
}

bool
raft_pool_slot_free(RaftPoolMember member)
{
	return pg_atomic_compare_exchange_u32(&shared->pools[member.number], &member.pool, DSM_HANDLE_INVALID);
}

/* --- processes --- */

/*
 * The applier's PID is in the upper half of the word, and the worker's in the lower.  When a
 * terminated worker exits, its slot may already belong to another one.
 */
void
raft_pool_publish_pid(RaftPoolMember member, bool is_attached)
{
	uint64		both = (uint64) MyBgworkerEntry->bgw_notify_pid << 32 | (uint32) MyProcPid;

	if (is_attached)
		pg_atomic_write_u64(&shared->pids[member.number], both);
	else
		(void) pg_atomic_compare_exchange_u64(&shared->pids[member.number], &both, 0);
}

List *
raft_index_workers_pids(int applier)
{
	List	   *pids = NIL;

	for (int i = 0; applier != 0 && i < RAFT_MAX_INDEX_WORKERS; i++)
	{
		uint64		both = pg_atomic_read_u64(&shared->pids[i]);

		if ((int) (both >> 32) == applier)
			pids = lappend_int(pids, (int) (uint32) both);
	}
	return pids;
}

/* Forgets the workers that have exited.  One that has not freed its slot has failed to start. */
static void
reap_workers(dsm_handle pool)
{
	pid_t		pid;

	for (int i = 0; i < RAFT_MAX_INDEX_WORKERS; i++)
	{
		if (workers[i] == NULL || GetBackgroundWorkerPid(workers[i], &pid) != BGWH_STOPPED)
			continue;
		pfree(workers[i]);
		workers[i] = NULL;
		if (raft_pool_slot_free((RaftPoolMember) {pool, i}))
			next_start = raft_deadline_in(NO_START_DELAY_MS);
	}
}

/*
 * Ends this process's workers and waits for them; a before_shmem_exit callback.  DROP DATABASE waits
 * only for the applier, and no process may write the database's pages afterwards.
 */
static void
await_workers_at_exit(int code, Datum arg)
{
	LWLockReleaseAll();
	raft_index_workers_stop();
	for (int i = 0; i < RAFT_MAX_INDEX_WORKERS; i++)
	{
		if (workers[i] != NULL)
			(void) WaitForBackgroundWorkerShutdown(workers[i]);
	}
}

/* Takes a slot and starts a worker for it.  Returns false if either is not possible. */
static bool
start_worker(RaftPoolMember member)
{
	static bool is_registered = false;
	dsm_handle	none = DSM_HANDLE_INVALID;

	if (!is_registered)
		before_shmem_exit(await_workers_at_exit, (Datum) 0);
	is_registered = true;
	if (workers[member.number] != NULL ||
		!pg_atomic_compare_exchange_u32(&shared->pools[member.number], &none, member.pool))
		return false;
	workers[member.number] = raft_worker_launch("raft_pg index worker", "raft_index_worker_main",
												raft_worker_group()->database_name, MyDatabaseId, true,
												&member, sizeof(member));
	if (workers[member.number] == NULL)
		(void) raft_pool_slot_free(member);
	return workers[member.number] != NULL;
}

bool
raft_pool_grow(dsm_handle pool, int64 wanted)
{
	RaftTime	now = raft_now();

	if (now < next_start)
		return false;
	announce_demand(now);
	reap_workers(pool);
	if (now < next_start || count_slots(pool, slot_limit()) >= wanted)
		return false;
	if (count_slots(pool, slot_limit()) < fair_share(now))
	{
		for (int i = 0; i < slot_limit(); i++)
		{
			if (start_worker((RaftPoolMember) {pool, i}))
				return true;
		}
	}
	next_start = raft_deadline_in(NO_SLOT_DELAY_MS);
	return false;
}

void
raft_pool_terminate(dsm_handle pool)
{
	for (int i = 0; i < RAFT_MAX_INDEX_WORKERS; i++)
	{
		if (workers[i] != NULL)
			TerminateBackgroundWorker(workers[i]);
		(void) raft_pool_slot_free((RaftPoolMember) {pool, i});
	}
}
