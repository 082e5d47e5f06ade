/*-------------------------------------------------------------------------
 *
 * pressure.c
 *	  The throttle (throttle.h) in shared memory.
 *
 * Without a limit, it costs a commit one read.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/pressure.h"

#include "replication/order/throttle.h"
#include "server/proposal/waiting.h"

struct RaftPressure
{
	slock_t		mutex;
	RaftThrottle throttle;
	pg_atomic_uint32 has_limit;
	ConditionVariable cv;		/* the limit has changed */
};

static void
shmem_init(void *memory)
{
	RaftPressure *pressure = memory;

	SpinLockInit(&pressure->mutex);
	pressure->throttle = (RaftThrottle) {0};
	pg_atomic_init_u32(&pressure->has_limit, false);
	ConditionVariableInit(&pressure->cv);
}

static void
lift(RaftGroup *group)
{
	raft_pressure_observe(group, raft_now(), 0, 0);
}

const RaftGroupPart raft_pressure_part = {
	.pointer = offsetof(RaftGroup, pressure),.size = sizeof(RaftPressure),.init = shmem_init,
	.node_ended = lift
};

void
raft_pressure_observe(RaftGroup *group, RaftTime now, RaftIndex commit, RaftIndex applied)
{
	RaftPressure *pressure = group->pressure;
	bool		has_changed;
	bool		has_limit;

	if (applied == 0 && pressure->throttle.applied == 0)
		return;					/* as on a follower; only our caller changes that field */
	SpinLockAcquire(&pressure->mutex);
	has_changed = raft_throttle_observe(&pressure->throttle, now,
										(RaftTime) raft_max_replay_lag_ms * 1000, commit, applied);
	has_limit = pressure->throttle.interval > 0;
	SpinLockRelease(&pressure->mutex);
	if (!has_changed)
		return;
	pg_atomic_write_u32(&pressure->has_limit, has_limit);
	ConditionVariableBroadcast(&pressure->cv);
}

/* Returns the milliseconds until this ticket's turn, rounded down: most sessions need not sleep. */
static long
remaining_ms(RaftPressure *pressure, uint64 ticket, RaftTime latest)
{
	RaftTime	now = raft_now();
	RaftTime	due;

	SpinLockAcquire(&pressure->mutex);
	due = raft_throttle_due(&pressure->throttle, ticket);
	SpinLockRelease(&pressure->mutex);
	due = Min(due, latest);
	return due <= now ? 0 : (long) ((due - now) / 1000);
}

static void
await_turn(RaftPressure *pressure, uint64 ticket, RaftTime latest)
{
	uint32		wait_event = raft_wait_event("RaftReplayLag");
	long		timeout;

	ConditionVariablePrepareToSleep(&pressure->cv);
	while ((timeout = remaining_ms(pressure, ticket, latest)) > 0)
		(void) ConditionVariableTimedSleep(&pressure->cv, timeout, wait_event);
	ConditionVariableCancelSleep();
}

void
raft_pressure_await(RaftGroup *group)
{
	RaftPressure *pressure = group->pressure;
	RaftTime	now;
	RaftTime	latest;
	uint64		ticket;

	if (!pg_atomic_read_u32(&pressure->has_limit))
		return;
	now = raft_now();
	latest = now + (RaftTime) raft_max_replay_lag_ms * 1000;
	SpinLockAcquire(&pressure->mutex);
	ticket = raft_throttle_enter(&pressure->throttle, now);
	SpinLockRelease(&pressure->mutex);
	if (remaining_ms(pressure, ticket, latest) == 0)
		return;
	raft_waiting_begin(RAFT_WAITING_REPLAY, 0);
	PG_TRY();
	{
		await_turn(pressure, ticket, latest);
	}
	PG_FINALLY();
	{
		raft_waiting_end();
	}
	PG_END_TRY();
}
