/*-------------------------------------------------------------------------
 *
 * applying.c
 *	  Lets either the applier or the snapshot worker change the state of this database.
 *
 * The applier announces a batch, and then checks for a request; the snapshot worker announces its
 * request, and then checks for a batch.  Both have a barrier between the two steps, so at least one
 * of them sees the other.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/order/applying.h"
#include "storage/ipc.h"

/* The worker that applies entries. */
enum
{
	RAFT_APPLYING_APPLIER,
	RAFT_APPLYING_WANTED,		/* by the snapshot worker, once the applier's batch has ended */
	RAFT_APPLYING_SNAPSHOT
};

struct RaftApplying
{
	pg_atomic_uint32 worker;	/* written by the snapshot worker */
	pg_atomic_uint64 since;		/* start of the current batch (RaftTime); 0 = idle */
	pg_atomic_uint64 failed_index;	/* the entry at which the applier has failed .. */
	pg_atomic_uint32 failed_attempts;	/* .. so many times in a row */
	pg_atomic_uint64 skips_end; /* no later entry skips another; set before the group's "ready" */
};

/* Fewer failures may be bad luck: a deadlock, a cancel. */
#define STUCK_ATTEMPTS	3

/* What this process has written to "since". */
static uint64 own_since = 0;

static void
shmem_init(void *memory)
{
	RaftApplying *applying = memory;

	pg_atomic_init_u32(&applying->worker, RAFT_APPLYING_APPLIER);
	pg_atomic_init_u64(&applying->since, 0);
	pg_atomic_init_u64(&applying->failed_index, 0);
	pg_atomic_init_u32(&applying->failed_attempts, 0);
	pg_atomic_init_u64(&applying->skips_end, 0);
}

static void
reset(RaftGroup *group)
{
	RaftApplying *applying = group->applying;

	pg_atomic_write_u32(&applying->worker, RAFT_APPLYING_APPLIER);
	pg_atomic_write_u64(&applying->since, 0);
	pg_atomic_write_u32(&applying->failed_attempts, 0);
	pg_atomic_write_u64(&applying->skips_end, 0);
}

const RaftGroupPart raft_applying_part = {
	.pointer = offsetof(RaftGroup, applying),.size = sizeof(RaftApplying),.init = shmem_init,
	.reset = reset,.applier_ended = raft_applying_end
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
raft_applying_begin(RaftGroup *group)
{
	if (pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_APPLIER)
	{
		own_since = raft_now();
		pg_atomic_write_u64(&group->applying->since, own_since);
		pg_memory_barrier();
		if (pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_APPLIER)
			return true;
	}
	raft_applying_end(group);	/* also ends a batch that was begun earlier */
	return false;
}

void
raft_applying_end(RaftGroup *group)
{
	/* unless the snapshot worker has begun meanwhile */
	(void) pg_atomic_compare_exchange_u64(&group->applying->since, &own_since, 0);
	own_since = 0;
	if (pg_atomic_read_u32(&group->applying->worker) == RAFT_APPLYING_WANTED)
		ConditionVariableBroadcast(&group->applied_cv);
}

/* The count is in shared memory, because an entry may end the applier each time. */
void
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
	while (pg_atomic_read_u64(&group->applying->since) != 0)
		ConditionVariableSleep(&group->applied_cv, wait_event);
	ConditionVariableCancelSleep();
	own_since = raft_now();
	pg_atomic_write_u64(&group->applying->since, own_since);
	pg_atomic_write_u32(&group->applying->worker, RAFT_APPLYING_SNAPSHOT);
}
