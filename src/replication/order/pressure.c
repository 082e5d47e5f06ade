/*-------------------------------------------------------------------------
 *
 * pressure.c
 *	  Back pressure on a server: estimates what a transaction will cost a follower, and delays its
 *	  commit as the throttle (throttle.h) says.
 *
 * A row can cost a microsecond or many milliseconds, depending on its table's indexes and on what
 * is cached.  Only the follower can know.  So its applier measures the time per row of each table,
 * and each acknowledgement takes one of these costs to the leader.  There a session adds up the
 * costs of the rows that it encodes.
 *
 * If no index finds a row, its update costs as much as many thousand insertions.  So each table has
 * a second cost, that of scanning one page, and the session estimates the number of pages.
 *
 * A commit that need not wait takes no lock here and reads no clock.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/order/pressure.h"

#include "miscadmin.h"
#include "replication/order/throttle.h"
#include "server/proposal/waiting.h"
#include "util/assert.h"
#include "util/threshold.h"

/*
 * Tables whose OIDs are equal modulo this number share their costs.  The number is part of the protocol
 * between nodes.
 */
#define TABLES			256

/* The positions of a table's two costs among all BUCKETS. */
#define ROW_BUCKET(table)	((table) % TABLES)
#define SCAN_BUCKET(table)	((table) % TABLES + TABLES)
#define BUCKETS			(2 * TABLES)

/* When we estimate a cost, we count this many bytes as one further row. */
#define ROW_BYTES		1024.0

/* The cost of a row or a page that has not been measured yet, in nanoseconds. */
#define DEFAULT_COST	50000

/* The weight of a table's earlier measurements is halved after this many microseconds of work on that table. */
#define HALF_LIFE_US	50000.0

/* The shared positions of a RaftThrottleQueue.  Sessions advance the first two. */
typedef struct Queue
{
	pg_atomic_uint64 entered;
	pg_atomic_uint64 finished;
	pg_atomic_uint64 limit;
	ConditionVariable cv;		/* broadcast when the limit changes */
} Queue;

/* A group's shared state.  The costs are estimates, so a lost update of one does no harm. */
struct RaftPressure
{
	RaftThrottle throttle;		/* only the node worker uses this */
	Queue		queues[RAFT_THROTTLE_QUEUES];
	uint32		costs[BUCKETS]; /* nanoseconds per row or page */
	bool		is_new[BUCKETS];	/* true if a cost is measured here, and not reported yet */
};

/* In an applier, the time up to which its work is accounted for; otherwise 0. */
static RaftTime measured_until = 0;

/* True from raft_pressure_expect_more() until the next measurement. */
static bool is_incomplete = false;

/* The current transaction's cost in microseconds, and the queue that it has entered, or NULL. */
static double my_cost = 0;
static Queue *my_queue = NULL;

static void
shmem_init(void *memory)
{
	RaftPressure *pressure = memset(memory, 0, sizeof(RaftPressure));

	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
	{
		pg_atomic_init_u64(&pressure->queues[i].entered, 0);
		pg_atomic_init_u64(&pressure->queues[i].finished, 0);
		pg_atomic_init_u64(&pressure->queues[i].limit, PG_UINT64_MAX);
		ConditionVariableInit(&pressure->queues[i].cv);
	}
	for (int i = 0; i < BUCKETS; i++)
		pressure->costs[i] = DEFAULT_COST;
}

/* Lifts all limits when the node worker exits, since nobody would raise them any more. */
static void
stop_throttling(RaftGroup *group)
{
	raft_pressure_observe(group, raft_now(), 0, 0);
}

const RaftGroupPart raft_pressure_part = {
	.pointer = offsetof(RaftGroup, pressure),.size = sizeof(RaftPressure),.init = shmem_init,
	.node_ended = stop_throttling
};

/* --- the applier and the parallel applier --- */

void
raft_pressure_restart_clock(void)
{
	measured_until = raft_now();
}

void
raft_pressure_expect_more(void)
{
	is_incomplete = true;
}

/*
 * Updates the cost in bucket "i" with a measurement: a number of rows or pages, and the microseconds that
 * they took.
 */
static void
update_cost(int i, double amount, RaftTime elapsed)
{
	static double times[BUCKETS];
	static double amounts[BUCKETS];
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint32		cost;

	if (group == NULL)
		return;
	if (!is_incomplete && raft_exceeds(times[i] / 2, HALF_LIFE_US))
	{
		times[i] /= 2;
		amounts[i] /= 2;
	}
	times[i] += elapsed;
	amounts[i] += amount;
	cost = (uint32) Min(1 + 1000 * times[i] / Max(amounts[i], 1), PG_UINT32_MAX);
	group->pressure->costs[i] = is_incomplete ? Max(cost, group->pressure->costs[i]) : cost;
	group->pressure->is_new[i] = true;
	is_incomplete = false;
}

/*
 * Updates a table's cost per row with the time since the last measurement.  We count all the applier's
 * time, including that for reading the log, prefetching and committing.  The throttle admits half of what
 * the follower seems able to apply in any case, so the costs must not be too low.
 */
void
raft_pressure_measure(Oid table, int rows, Size bytes)
{
	RaftTime	start = measured_until;

	if (start == 0)
		return;
	measured_until = raft_now();
	update_cost(ROW_BUCKET(table), rows + bytes / ROW_BYTES,
				measured_until - Min(start, measured_until));
}

/*
 * Updates a table's cost for scanning one page.  Each new cost also tells the leader that we are making
 * progress.  Otherwise a long scan would make the leader lift all limits.
 */
void
raft_pressure_measure_scan(Oid table, int pages, RaftTime time, bool is_expected)
{
	if (measured_until == 0)
		return;
	if (is_expected)
		measured_until += time;
	update_cost(SCAN_BUCKET(table), pages, time);
}

/* --- the node worker --- */

/*
 * Returns a newly measured cost to send to the leader, or 0.  The tables take turns, so that a busy one
 * does not hide the others.
 */
uint64
raft_pressure_report(RaftGroup *group)
{
	static int	last = 0;
	bool	   *is_new = group->pressure->is_new;
	bool	   *found = memchr(is_new + last + 1, true, BUCKETS - last - 1);

	if (found == NULL && (found = memchr(is_new, true, BUCKETS)) == NULL)
		return 0;
	*found = false;
	last = (int) (found - is_new);
	return (uint64) group->pressure->costs[last] * BUCKETS + last;
}

void
raft_pressure_receive(RaftGroup *group, RaftTime now, RaftIndex applied, uint64 report)
{
	if (applied < group->pressure->throttle.applied)
		return;
	group->pressure->costs[report % BUCKETS] = (uint32) (report / BUCKETS);
	raft_throttle_progress(&group->pressure->throttle, now);
}

/*
 * Updates the throttle with the follower's progress, and wakes the sessions that may commit now.  While all
 * writers wait, the follower's progress is known only from its answers to heartbeats.  So we cannot hold
 * the lag below a few heartbeat intervals.
 */
void
raft_pressure_observe(RaftGroup *group, RaftTime now, RaftIndex commit, RaftIndex applied)
{
	RaftThrottle *throttle = &group->pressure->throttle;
	Queue	   *queues = group->pressure->queues;
	RaftTime	max_lag = (RaftTime) Max(raft_max_replay_lag_ms, 5 * raft_heartbeat_interval_ms) * 1000;

	if (applied == 0 && throttle->applied == 0)
		return;
	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
	{
		throttle->queues[i].finished = pg_atomic_read_u64(&queues[i].finished);
		pg_read_barrier();
		throttle->queues[i].entered = pg_atomic_read_u64(&queues[i].entered);
		raft_assert(throttle->queues[i].finished <= throttle->queues[i].entered);
	}
	if (!raft_throttle_observe(throttle, now, raft_threshold(max_lag), commit, applied))
		return;
	for (int i = 0; i < RAFT_THROTTLE_QUEUES; i++)
	{
		uint64		limit = throttle->queues[i].limit;

		if (pg_atomic_exchange_u64(&queues[i].limit, limit) != limit)
			ConditionVariableBroadcast(&queues[i].cv);
	}
}

/* --- sessions --- */

/* Adds the given number of rows or pages, at the cost in bucket "i", to the current transaction's cost. */
static void
add_cost(int i, double amount)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (group != NULL && my_queue == NULL)
		my_cost += amount * group->pressure->costs[i] / 1000;
}

void
raft_pressure_count(Oid table, int rows, Size bytes)
{
	add_cost(ROW_BUCKET(table), rows + bytes / ROW_BYTES);
}

void
raft_pressure_count_scan(Oid table, double pages)
{
	add_cost(SCAN_BUCKET(table), pages);
}

void
raft_pressure_await(RaftGroup *group)
{
	uint64		position;

	raft_assert(my_queue == NULL);
	my_queue = &group->pressure->queues[raft_throttle_queue((uint64) my_cost)];
	position = pg_atomic_fetch_add_u64(&my_queue->entered, (int64) my_cost);
	if (!raft_crosses(max_lag, position >= pg_atomic_read_u64(&my_queue->limit)))
		return;
	raft_waiting_begin(RAFT_WAITING_REPLAY, 0);
	PG_TRY();
	{
		while (position >= pg_atomic_read_u64(&my_queue->limit))
			ConditionVariableSleep(&my_queue->cv, raft_wait_event("RaftReplayLag"));
		ConditionVariableCancelSleep();
	}
	PG_FINALLY();
	{
		raft_waiting_end();
	}
	PG_END_TRY();
}

void
raft_pressure_forget(void)
{
	if (my_queue != NULL)
		pg_atomic_fetch_add_u64(&my_queue->finished, (int64) my_cost);
	my_queue = NULL;
	my_cost = 0;
}
