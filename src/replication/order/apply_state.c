/*-------------------------------------------------------------------------
 *
 * apply_state.c
 *	  Shared state of the worker that applies log entries, which prevents the applier and the snapshot
 *	  worker from changing the database at the same time.
 *
 * The mutual exclusion needs no lock.  The applier announces a batch, and then checks for a request
 * of the snapshot worker.  The snapshot worker announces its request, and then checks for a batch.
 * Each has a memory barrier between its two steps, so at least one of them sees the other.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/apply_state.h"

#include "access/xact.h"
#include "storage/ipc.h"
#include "util/injection_point.h"
#include "util/threshold.h"

/* Values of RaftApplying.worker: which worker may change the database. */
enum
{
	RAFT_APPLYING_APPLIER,
	RAFT_APPLYING_WANTED,		/* the snapshot worker waits for the applier to stop */
	RAFT_APPLYING_SNAPSHOT
};

/* A period of the applier's work: how many bytes of the log it has applied, and in how many microseconds. */
typedef struct Work
{
	float		time;
	float		bytes;
} Work;

struct RaftApplying
{
	pg_atomic_uint32 worker;	/* a RAFT_APPLYING_* value: which worker may change the database.
								 * Only the snapshot worker sets it */
	pg_atomic_uint64 since;		/* when the applier or the snapshot worker began its current work
								 * (RaftTime); 0 = idle */
	pg_atomic_uint64 failed_index;	/* log index of the entry at which the applier last failed */
	pg_atomic_uint32 failed_attempts;	/* consecutive failures at entry failed_index */

	/*
	 * The highest index at which the log has had a RAFT_ENTRY_SKIP entry, or 0. The node worker
	 * sets this before it publishes that entry as committed.
	 */
	pg_atomic_uint64 skips_end;

	pg_atomic_uint32 checks_roles;	/* nonzero if the applier is to look for unused roles */
	pg_atomic_uint64 frozen_by; /* highest full xid of raft_applying_note_frozen(), or 0 */

	/* Set by raft_applying_advance().  They only serve an estimate, so readers take no lock. */
	pg_atomic_uint64 advanced_at;	/* time of the last call */
	Work		recent;			/* the current period of work */
	Work		earlier;		/* the period of work before "recent" */
	float		chunk_bytes;	/* what is left of the current entry's chunks */
};

/*
 * The applier's speed is that of its last two periods of work, of up to this many microseconds each,
 * or that of its last step if that took longer.  An exponential average would forget too slowly: a
 * byte can cost a million times as much after a bulk load as during it.
 */
#define SPEED_PERIOD	500000

/*
 * raft_applying_is_stuck() reports the applier as stuck after this many consecutive failures at one
 * entry. Fewer failures may be bad luck, such as a deadlock or a cancel request.
 */
#define STUCK_ATTEMPTS	3

/* The start time that this process has stored in RaftApplying.since, or 0 if it is not working. */
static uint64 my_since = 0;

static void
shmem_init(void *memory)
{
	RaftApplying *applying = memory;

	pg_atomic_init_u32(&applying->worker, RAFT_APPLYING_APPLIER);
	pg_atomic_init_u64(&applying->since, 0);
	pg_atomic_init_u64(&applying->failed_index, 0);
	pg_atomic_init_u32(&applying->failed_attempts, 0);
	pg_atomic_init_u64(&applying->skips_end, 0);
	pg_atomic_init_u32(&applying->checks_roles, 0);
	pg_atomic_init_u64(&applying->frozen_by, 0);
	pg_atomic_init_u64(&applying->advanced_at, 0);
	applying->recent = applying->earlier = (Work) {0};
	applying->chunk_bytes = 0;
}

static void
reset_applying(RaftGroup *group)
{
	RaftApplying *applying = group->applying;

	pg_atomic_write_u32(&applying->worker, RAFT_APPLYING_APPLIER);
	pg_atomic_write_u64(&applying->since, 0);
	pg_atomic_write_u32(&applying->failed_attempts, 0);
	pg_atomic_write_u64(&applying->skips_end, 0);
}

const RaftGroupPart raft_applying_part = {
	.pointer = offsetof(RaftGroup, applying),.size = sizeof(RaftApplying),.init = shmem_init,
	.reset = reset_applying,.applier_ended = raft_applying_end
};

RaftWorkerKind
raft_applying_worker(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_SNAPSHOT ?
		RAFT_WORKER_SNAPSHOT : RAFT_WORKER_APPLIER;
}

RaftTime
raft_applying_since(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->applying->since);
}

void
raft_applying_note_skip(RaftGroup *group, RaftIndex index)
{
	if (raft_applying_skips_end(group) < index)
		pg_atomic_write_u64(&group->applying->skips_end, index);
}

RaftIndex
raft_applying_skips_end(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->applying->skips_end);
}

bool
raft_applying_check_roles(RaftGroup *group, bool is_wanted)
{
	return pg_atomic_exchange_u32(&group->applying->checks_roles, is_wanted);
}

/*
 * Publishes that this process works from now on, with a memory barrier.  Returns false if the other
 * worker does.
 */
static bool
claim(RaftGroup *group)
{
	uint64		expected = my_since;
	uint64		now = raft_now();
	bool		is_ours = pg_atomic_compare_exchange_u64(&group->applying->since, &expected, now);

	my_since = is_ours ? now : 0;
	return is_ours;
}

bool
raft_applying_begin(RaftGroup *group)
{
	if (pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_APPLIER)
	{
		raft_injection_point("applier_begins");
		if (claim(group) && pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_APPLIER)
			return true;
	}
	raft_applying_end(group);	/* clear any start time that this process has published */
	return false;
}

void
raft_applying_end(RaftGroup *group)
{
	/* Clear the start time only if this process has stored it. */
	(void) pg_atomic_compare_exchange_u64(&group->applying->since, &my_since, 0);
	my_since = 0;
	raft_group_set_starting(group, false);
	if (pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_WANTED)
		ConditionVariableBroadcast(&group->applied_cv);
}

/* Returns when the applier last began a batch or reported progress. */
#define LAST_PROGRESS(group) \
	Max(raft_applying_since(group), pg_atomic_read_u64(&(group)->applying->advanced_at))

void
raft_applying_advance(RaftGroup *group, uint64 bytes, uint64 chunk_bytes)
{
	RaftApplying *applying = group->applying;
	RaftTime	now = raft_now();
	int64		time = now - LAST_PROGRESS(group);

	if (raft_exceeds(applying->recent.time + time, SPEED_PERIOD))
	{
		applying->earlier = time > raft_threshold(SPEED_PERIOD) ? (Work) {0} : applying->recent;
		applying->recent = (Work) {0};
	}
	applying->recent.time += time;
	applying->recent.bytes += bytes;
	applying->chunk_bytes = chunk_bytes;
	pg_atomic_write_u64(&applying->advanced_at, now);
}

int64
raft_applying_estimate(RaftGroup *group, uint64 bytes, int64 age)
{
	RaftApplying *applying = group->applying;
	int64		stalled = raft_now() - LAST_PROGRESS(group);
	double		per_byte = (applying->recent.time + applying->earlier.time) /
		Max(applying->recent.bytes + applying->earlier.bytes, 1);

	return Max(Min(stalled, age), (bytes + applying->chunk_bytes) * per_byte);
}

/*
 * Counts a failed attempt to apply the next entry.  The count is kept in shared memory, because
 * each attempt may terminate the applier process.
 */
bool
raft_applying_failed(RaftGroup *group)
{
	RaftIndex	index = raft_group_visible(group) + 1;

	if (pg_atomic_read_u64(&group->applying->failed_index) != index)
	{
		pg_atomic_write_u32(&group->applying->failed_attempts, 0);
		pg_write_barrier();
		pg_atomic_write_u64(&group->applying->failed_index, index);
	}
	if (pg_atomic_add_fetch_u32(&group->applying->failed_attempts, 1) == STUCK_ATTEMPTS)
		raft_group_wake_node(group);
	return pg_atomic_read_u32(&group->applying->failed_attempts) == STUCK_ATTEMPTS - 1;
}

void
raft_applying_resumed(RaftGroup *group)
{
	if (pg_atomic_exchange_u32(&group->applying->failed_attempts, 0) >= STUCK_ATTEMPTS)
		raft_group_wake_node(group);
}

bool
raft_applying_is_stuck(RaftGroup *group, RaftIndex index)
{
	if (pg_atomic_read_u64(&group->applying->failed_index) != index)
		return false;
	pg_read_barrier();
	return pg_atomic_read_u32(&group->applying->failed_attempts) >= STUCK_ATTEMPTS;
}

void
raft_applying_release(RaftGroup *group)
{
	if (pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_APPLIER)
		return;
	raft_applying_end(group);
	pg_atomic_write_u32(&group->applying->worker, RAFT_APPLYING_APPLIER);
	raft_applying_wake(group);
}

static void
release_at_exit(int code, Datum arg)
{
	raft_applying_release((RaftGroup *) DatumGetPointer(arg));
}

void
raft_applying_acquire(RaftGroup *group)
{
	uint32		wait_event = raft_wait_event("RaftSnapshotApplier");

	before_shmem_exit(release_at_exit, PointerGetDatum(group));
	pg_atomic_write_u32(&group->applying->worker, RAFT_APPLYING_WANTED);
	pg_memory_barrier();
	ConditionVariablePrepareToSleep(&group->applied_cv);
	while (!claim(group))
		ConditionVariableSleep(&group->applied_cv, wait_event);
	ConditionVariableCancelSleep();
	Assert(pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_WANTED);
	pg_atomic_write_u32(&group->applying->worker, RAFT_APPLYING_SNAPSHOT);
}

void
raft_applying_note_frozen(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		xid = U64FromFullTransactionId(GetTopFullTransactionId());
	uint64		old = 0;

	while (group != NULL && old < xid)
		(void) pg_atomic_compare_exchange_u64(&group->applying->frozen_by, &old, xid);
}

bool
raft_applying_froze_since(RaftGroup *group, TransactionId xmin)
{
	uint64		xid = pg_atomic_read_u64(&group->applying->frozen_by);

	if (xid == 0 || TransactionIdPrecedes((TransactionId) xid, xmin))
		return false;
	if (U64FromFullTransactionId(ReadNextFullTransactionId()) - xid <= PG_INT32_MAX)
		return true;

	/* The xid is so old that it has seemed to be in the future. */
	(void) pg_atomic_compare_exchange_u64(&group->applying->frozen_by, &xid, 0);
	return false;
}
