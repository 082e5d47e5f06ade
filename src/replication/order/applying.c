/*-------------------------------------------------------------------------
 *
 * applying.c
 *	  Lets only one process at a time change the state in this database: the
 *	  applier or the snapshot worker.
 *
 * The applier announces that it begins a batch, and then checks for a request of the snapshot worker.  The
 * snapshot worker announces its request, and then checks for a batch.  There is a barrier between the two
 * steps on both sides, so at least one of them sees the other.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/order/applying.h"
#include "storage/ipc.h"

/* Fewer failures may be bad luck: a deadlock, a cancel. */
#define STUCK_ATTEMPTS	3

/* What this process has written to apply_since. */
static uint64 own_since = 0;

bool
raft_applying_begin(RaftGroup *group)
{
	if (pg_atomic_read_u32(&group->applying) == RAFT_APPLYING_APPLIER)
	{
		own_since = raft_now();
		pg_atomic_write_u64(&group->apply_since, own_since);
		pg_memory_barrier();
		if (pg_atomic_read_u32(&group->applying) == RAFT_APPLYING_APPLIER)
			return true;
	}
	raft_applying_end(group);	/* also what was begun before */
	return false;
}

void
raft_applying_end(RaftGroup *group)
{
	/* unless the snapshot worker has begun meanwhile */
	(void) pg_atomic_compare_exchange_u64(&group->apply_since, &own_since, 0);
	own_since = 0;
	if (pg_atomic_read_u32(&group->applying) == RAFT_APPLYING_WANTED)
		ConditionVariableBroadcast(&group->applied_cv);
}

/* The count is in shared memory, because an entry may end the applier each time. */
void
raft_applying_failed(RaftGroup *group)
{
	RaftIndex	index = pg_atomic_read_u64(&group->visible) + 1;

	if (pg_atomic_read_u64(&group->failed_index) != index)
	{
		pg_atomic_write_u32(&group->failed_attempts, 0);
		pg_write_barrier();
		pg_atomic_write_u64(&group->failed_index, index);
	}
	if (pg_atomic_add_fetch_u32(&group->failed_attempts, 1) == STUCK_ATTEMPTS)
		raft_group_wake_node(group);
}

void
raft_applying_resumed(RaftGroup *group)
{
	if (pg_atomic_exchange_u32(&group->failed_attempts, 0) >= STUCK_ATTEMPTS)
		raft_group_wake_node(group);
}

bool
raft_applying_is_stuck(RaftGroup *group, RaftIndex index)
{
	if (pg_atomic_read_u64(&group->failed_index) != index)
		return false;
	pg_read_barrier();
	return pg_atomic_read_u32(&group->failed_attempts) >= STUCK_ATTEMPTS;
}

void
raft_applying_give_back(RaftGroup *group)
{
	if (pg_atomic_read_u32(&group->applying) == RAFT_APPLYING_APPLIER)
		return;
	raft_applying_end(group);
	pg_atomic_write_u32(&group->applying, RAFT_APPLYING_APPLIER);
	raft_group_wake_applier(group);
}

static void
give_back_at_exit(int code, Datum arg)
{
	raft_applying_give_back((RaftGroup *) DatumGetPointer(arg));
}

void
raft_applying_take(RaftGroup *group)
{
	uint32		wait_event = raft_wait_event_new("RaftSnapshotApplier");

	before_shmem_exit(give_back_at_exit, PointerGetDatum(group));
	pg_atomic_write_u32(&group->applying, RAFT_APPLYING_WANTED);
	pg_memory_barrier();
	ConditionVariablePrepareToSleep(&group->applied_cv);
	while (pg_atomic_read_u64(&group->apply_since) != 0)
		ConditionVariableSleep(&group->applied_cv, wait_event);
	ConditionVariableCancelSleep();
	own_since = raft_now();
	pg_atomic_write_u64(&group->apply_since, own_since);
	pg_atomic_write_u32(&group->applying, RAFT_APPLYING_SNAPSHOT);
}
