/*-------------------------------------------------------------------------
 *
 * read.c
 *	  Waits until this node's tables are recent enough to be read, and renews MVCC snapshots.
 *
 *		sessions			want read 43				reads->next
 *		node worker			begins it after read 42		(worker/reads.c)
 *		the leader			index 1200
 *		node worker			43, 1200					reads->answered, reads->index
 *		sessions			wait until entry 1200 is applied
 *
 * All sessions that ask while a read is under way share the next one.  They do not wake the node
 * worker, and are woken only once.  An answer is valid for all earlier reads, too.
 *
 * While the leader has a lease and its node worker waits, the core would answer at once with the
 * commit index.  So sessions read that here, and nobody is woken.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "server/group/status.h"
#include "server/proposal/read.h"
#include "server/proposal/waiting.h"
#include "utils/snapmgr.h"

/*
 * Shared state of the requests for a read index, called "reads" here.  Reads are numbered, and an answer is valid
 * for all reads up to its number.
 */
struct RaftReadState
{
	/*
	 * Twice the number that the next read index request will get, plus 1 (IS_WANTED) if a session
	 * is waiting for that request.
	 */
	pg_atomic_uint64 next;
	pg_atomic_uint64 answered;	/* number of the last read index request that has been answered */

	/*
	 * The newest read index: sessions must wait until this log index is applied.  It is written
	 * before "answered".
	 */
	pg_atomic_uint64 index;

	/*
	 * Until this time, the leader's lease lets sessions use "index" without asking the node
	 * worker; 0 = no lease.
	 */
	pg_atomic_uint64 lease_until;

	/*
	 * Number of sessions that wait for a read index request, or have not woken up since it was
	 * answered; indexed by the request's number modulo 2.
	 */
	pg_atomic_uint32 readers[2];

	/*
	 * Broadcast when a read index request is answered, or the group stops; indexed by the
	 * request's number modulo 2.
	 */
	ConditionVariable cv[2];
};

#define IS_WANTED	UINT64CONST(1)

/*
 * The first and the longest interval, in milliseconds, after which a waiting session checks its
 * locks.  PostgreSQL does not tell a process that another one waits for its lock.
 */
#define FIRST_LOCK_CHECK_MS	5
#define MAX_LOCK_CHECK_MS	100

static void
shmem_init(void *memory)
{
	RaftReadState *reads = memory;

	pg_atomic_init_u64(&reads->next, 2);
	pg_atomic_init_u64(&reads->answered, 0);
	pg_atomic_init_u64(&reads->index, 0);
	pg_atomic_init_u64(&reads->lease_until, 0);
	for (int i = 0; i < 2; i++)
	{
		pg_atomic_init_u32(&reads->readers[i], 0);
		ConditionVariableInit(&reads->cv[i]);
	}
}

static void
reset_reads(RaftGroup *group)
{
	pg_atomic_write_u64(&group->reads->index, 0);
}

static void
wake_readers(RaftGroup *group)
{
	ConditionVariableBroadcast(&group->reads->cv[0]);
	ConditionVariableBroadcast(&group->reads->cv[1]);
}

const RaftGroupPart raft_reads_part = {
	.pointer = offsetof(RaftGroup, reads),.size = sizeof(RaftReadState),.init = shmem_init,
	.reset = reset_reads,.stopping = wake_readers,.node_ended = raft_reads_withdraw_lease
};

/* --- node worker --- */

uint64
raft_reads_begin(RaftGroup *group, uint64 least)
{
	uint64		number = Max(pg_atomic_read_u64(&group->reads->next) / 2, least);

	pg_atomic_write_u32(&group->reads->readers[(number + 1) % 2], 0);
	(void) pg_atomic_exchange_u64(&group->reads->next, 2 * (number + 1));
	return number;
}

bool
raft_reads_are_wanted(RaftGroup *group)
{
	return (pg_atomic_read_u64(&group->reads->next) & IS_WANTED) != 0;
}

bool
raft_reads_have_sleepers(RaftGroup *group, uint64 number)
{
	return (int32) pg_atomic_read_u32(&group->reads->readers[number % 2]) > 0;
}

uint64
raft_reads_answered(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->reads->answered);
}

RaftIndex
raft_reads_index(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->reads->index);
}

static void
advance_index(RaftGroup *group, RaftIndex index)
{
	if (index > raft_reads_index(group))
		pg_atomic_write_u64(&group->reads->index, index);
	pg_write_barrier();
}

void
raft_reads_offer_lease(RaftGroup *group, RaftTime until, RaftIndex commit)
{
	advance_index(group, commit);
	pg_atomic_write_u64(&group->reads->lease_until, until);
}

void
raft_reads_withdraw_lease(RaftGroup *group)
{
	if (pg_atomic_read_u64(&group->reads->lease_until) != 0)
		/* Use an exchange, whose barrier makes the lease's end visible before we continue. */
		(void) pg_atomic_exchange_u64(&group->reads->lease_until, 0);
}

void
raft_reads_answer(RaftGroup *group, uint64 number, RaftIndex index)
{
	uint64		before = raft_reads_answered(group);

	if (number <= before)
		return;
	advance_index(group, index);
	pg_atomic_write_u64(&group->reads->answered, number);

	/*
	 * Pairs with the atomic operation in want_read(): either the node worker sees that a session
	 * wants another read index, or that session sees this answer and wakes the node worker.
	 */
	pg_memory_barrier();
	if (number == before + 1)
		ConditionVariableBroadcast(&group->reads->cv[number % 2]);
	else
		wake_readers(group);
}

/* --- sessions --- */

/*
 * Asks the node worker to obtain a read index, by a request that begins after this call.  Returns
 * that request's number, without waiting.  Wakes the node worker only if no earlier request is
 * under way.
 */
static uint64
want_read(RaftGroup *group)
{
	uint64		next = pg_atomic_fetch_or_u64(&group->reads->next, IS_WANTED);

	if ((next & IS_WANTED) == 0 && raft_reads_answered(group) + 1 == next / 2)
		raft_group_wake_node(group);
	return next / 2;
}

static void
check_running(RaftGroup *group)
{
	(void) raft_group_check_failed(group);
	if (!raft_group_is_running(group))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft was stopped in this database")));
}

/*
 * Waits on "cv" until number(group), which another process increases, has reached "goal".  Returns
 * false after the deadline.  If the group stops, raises an ERROR if must_run is true, and otherwise
 * returns false.  check_locks may be NULL.
 */
static bool
await_goal(RaftGroup *group, uint64 (*number) (RaftGroup *), uint64 goal, ConditionVariable *cv,
		   uint32 wait_event, RaftTime deadline, bool must_run, RaftLockCheck check_locks)
{
	long		check_ms = FIRST_LOCK_CHECK_MS;
	RaftTime	check_at = raft_deadline_in(check_ms);
	bool		reached;

	ConditionVariablePrepareToSleep(cv);
	for (;;)
	{
		long		delay;

		/*
		 * Read the value before group->database, so that we notice if it came from another
		 * database's group that has taken over this shared memory.
		 */
		reached = number(group) >= goal;
		pg_read_barrier();
		if (reached && group->database == MyDatabaseId)
			break;
		if (must_run)
			check_running(group);
		delay = raft_remaining_ms(deadline);
		if (delay == 0 || !raft_group_is_running(group))
			break;
		if (check_locks != NULL && raft_now() >= check_at)
		{
			check_locks(group);
			check_ms = Min(2 * check_ms, MAX_LOCK_CHECK_MS);
			check_at = raft_deadline_in(check_ms);
		}
		if (check_locks != NULL && (delay < 0 || delay > check_ms))
			delay = check_ms;
		ConditionVariableTimedSleep(cv, delay, wait_event);
	}
	ConditionVariableCancelSleep();
	return reached;
}

static bool
await_applied(RaftGroup *group, RaftIndex index, RaftTime deadline, bool must_run,
			  RaftLockCheck check_locks)
{
	uint32		wait_event = raft_wait_event("RaftApplied");
	volatile bool applied = false;

	if (raft_group_visible(group) >= index && group->database == MyDatabaseId)
		return true;
	raft_waiting_begin(RAFT_WAITING_ENTRY, index);
	PG_TRY();
	{
		applied = await_goal(group, raft_group_visible, index, &group->applied_cv, wait_event, deadline,
							 must_run, check_locks);
	}
	PG_FINALLY();
	{
		raft_waiting_end();
	}
	PG_END_TRY();
	return applied;
}

bool
raft_await_applied(RaftGroup *group, RaftIndex index, RaftTime deadline)
{
	/*
	 * On a node that does not lead, ask for a read index if the entry is neither applied nor known
	 * to be committed.  As a side effect, the leader and our node worker stop delaying entries to
	 * form larger batches (worker/pace.c).
	 */
	if (raft_group_role(group) != RAFT_LEADER &&
		index > raft_group_visible(group) &&
		index > raft_reads_index(group))
		(void) want_read(group);
	return await_applied(group, index, deadline, true, NULL);
}

/*
 * Returns true if this node is the leader and holds a lease now, so that a session may use
 * raft_reads_index() as its read index without asking the node worker.
 */
static bool
has_lease(RaftGroup *group)
{
	RaftTime	until = pg_atomic_read_u64(&group->reads->lease_until);

	pg_read_barrier();
	return until != 0 && raft_now() < until;
}

/*
 * Requests a read index and waits for it.  Returns the log index that must be applied before this
 * session reads, or 0 if the deadline passes.  If the group stops, raises an ERROR if must_run is
 * true, and otherwise returns 0.
 */
static RaftIndex
ask_for_read_index(RaftGroup *group, RaftTime deadline, bool must_run, RaftLockCheck check_locks)
{
	uint32		wait_event = raft_wait_event("RaftRead");
	volatile bool answered = false;
	uint64		number = want_read(group);

	(void) pg_atomic_fetch_add_u32(&group->reads->readers[number % 2], 1);
	raft_waiting_begin(RAFT_WAITING_READ, 0);
	PG_TRY();
	{
		answered = await_goal(group, raft_reads_answered, number, &group->reads->cv[number % 2],
							  wait_event, deadline, must_run, check_locks);
	}
	PG_FINALLY();
	{
		raft_waiting_end();
	}
	PG_END_TRY();
	if (pg_atomic_sub_fetch_u32(&group->reads->readers[number % 2], 1) == 0 &&
		raft_reads_are_wanted(group))
		raft_group_wake_node(group);
	return answered ? raft_reads_index(group) : 0;
}

RaftIndex
raft_read_barrier(RaftGroup *group, RaftTime deadline)
{
	return raft_read_barrier_with_locks(group, deadline, NULL);
}

RaftIndex
raft_read_barrier_with_locks(RaftGroup *group, RaftTime deadline, RaftLockCheck check_locks)
{
	RaftIndex	index = has_lease(group) ? raft_reads_index(group) :
		ask_for_read_index(group, deadline, true, check_locks);

	if (index == 0)
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("no leader answered the read in time"),
				 errhint("A majority of the group's nodes has to be running and reachable.")));
	if (!await_applied(group, index, deadline, true, check_locks))
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("this node did not apply the committed entries in time"),
				 errdetail("It has applied entry %llu; the read needs entry %llu.",
						   (unsigned long long) raft_group_visible(group),
						   (unsigned long long) index),
				 errhint("See pg_stat_raft for what delays the applier, or read on another node.")));
	return index;
}

void
raft_read_try_barrier(RaftGroup *group, RaftTime deadline)
{
	RaftIndex	index = ask_for_read_index(group, deadline, false, NULL);

	if (index != 0 && !group->is_witness)
		(void) await_applied(group, index, deadline, false, NULL);
}

bool
raft_read_barrier_of(Oid database, RaftTime deadline)
{
	RaftGroup  *group = raft_group_find(database);
	uint64		number = group == NULL ? 0 : want_read(group);
	RaftIndex	index = 0;
	bool		is_applied = false;

	while (group != NULL && raft_group_find(database) == group && raft_remaining_ms(deadline) != 0)
	{
		if (index == 0 && raft_reads_answered(group) >= number)
		{
			pg_read_barrier();
			index = raft_reads_index(group);
		}
		if ((is_applied = index != 0 && raft_group_visible(group) >= index))
			break;
		ConditionVariableTimedSleep(index == 0 ? &group->reads->cv[number % 2] : &group->applied_cv,
									raft_remaining_ms(deadline), raft_wait_event("RaftRead"));
	}
	ConditionVariableCancelSleep();
	return is_applied && raft_group_find(database) == group;
}

/* --- newer MVCC snapshots --- */

void
raft_renew_snapshot(QueryDesc *query)
{
	PopActiveSnapshot();
	PushCopiedSnapshot(GetTransactionSnapshot());
	UnregisterSnapshot(query->snapshot);
	query->snapshot = RegisterSnapshot(GetActiveSnapshot());
}

bool
raft_uses_active_snapshot(Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_CopyStmt:
			return !((CopyStmt *) statement)->is_from;
		case T_CreateTableAsStmt:
		case T_DeclareCursorStmt:
		case T_ExecuteStmt:
		case T_ExplainStmt:
		case T_RefreshMatViewStmt:
			return true;
		default:
			return false;
	}
}
