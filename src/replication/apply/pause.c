/*-------------------------------------------------------------------------
 *
 * pause.c
 *	  Pauses the applier after an entry, so that sessions can see the state at that index.
 *
 * Otherwise a session could not choose the index at which its MVCC snapshot sees the state.  It
 * makes a request first, with a random number, and then an entry with this number is proposed.  The
 * pause lasts until the session has its MVCC snapshot, not until it has read its tables.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "replication/apply/pause.h"
#include "storage/ipc.h"
#include "storage/latch.h"

/* A session that is stopped or waits for a lock must not delay the applier. */
#define MAX_PAUSE_MS	5000

#define MAX_PAUSES		8

typedef enum RaftPauseState
{
	RAFT_PAUSE_REQUESTED,
	RAFT_PAUSE_ACTIVE,
	RAFT_PAUSE_MISSED
} RaftPauseState;

/* A session for which the applier is to pause. */
typedef struct RaftPause
{
	pid_t		pid;			/* 0 = unused */
	uint64		number;			/* number of the entry after which it must pause */
	RaftPauseState state;
	RaftIndex	index;			/* ACTIVE: of that entry */
} RaftPause;

struct RaftPauses
{
	slock_t		mutex;
	RaftPause	of[MAX_PAUSES];
};

/* The request of this process; NULL = none. */
static RaftPause *own = NULL;
static RaftGroup *own_group = NULL;

static void
shmem_init(void *memory)
{
	memset(memory, 0, sizeof(RaftPauses));
	SpinLockInit(&((RaftPauses *) memory)->mutex);
}

const RaftGroupPart raft_pauses_part = {
	.pointer = offsetof(RaftGroup, pauses),.size = sizeof(RaftPauses),.init = shmem_init
};

/* --- sessions --- */

void
raft_pause_end(void)
{
	if (own == NULL)
		return;
	SpinLockAcquire(&own_group->pauses->mutex);
	own->pid = 0;
	SpinLockRelease(&own_group->pauses->mutex);
	own = NULL;
	ConditionVariableBroadcast(&own_group->applied_cv);
}

static void
end_at_exit(int code, Datum arg)
{
	raft_pause_end();
}

void
raft_pause_request(RaftGroup *group, uint64 number)
{
	static bool registered = false;

	raft_pause_end();
	if (!registered)
		before_shmem_exit(end_at_exit, (Datum) 0);
	registered = true;

	SpinLockAcquire(&group->pauses->mutex);
	for (int i = 0; own == NULL && i < MAX_PAUSES; i++)
	{
		if (group->pauses->of[i].pid == 0)
			own = &group->pauses->of[i];
	}
	if (own != NULL)
		*own = (RaftPause) {.pid = MyProcPid,.number = number,.state = RAFT_PAUSE_REQUESTED};
	SpinLockRelease(&group->pauses->mutex);
	own_group = group;
	if (own == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("too many sessions are computing checksums on this node")));
}

static RaftPause
read_own(void)
{
	RaftPause	pause;

	SpinLockAcquire(&own_group->pauses->mutex);
	pause = *own;
	SpinLockRelease(&own_group->pauses->mutex);
	return pause;
}

/*
 * Raises an ERROR if waiting is useless.  An entry that another leader has replaced may leave the
 * log shorter than it was, so its position says nothing; but that leader begins with an entry of
 * its own term.
 */
static void
check_waiting(const RaftPause *pause, const RaftApplierStatus *applier, RaftTerm term,
			  RaftTime deadline)
{
	(void) raft_group_check_failed(own_group);
	if (raft_group_find(MyDatabaseId) != own_group)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("Raft was stopped in this database")));
	if (pause->state == RAFT_PAUSE_MISSED || (term != 0 && applier->term > term))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("could not read the state of this node at the requested entry"),
				 errdetail("Another leader has replaced the entry, or the applier was restarted, or a snapshot was installed."),
				 errhint("Try again.")));
	if (raft_remaining_ms(deadline) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_QUERY_CANCELED),
				 errmsg("this node has not reached the requested entry in time"),
				 errdetail("It has applied the log up to index %llu.",
						   (unsigned long long) applier->visible)));
}

RaftIndex
raft_pause_await(RaftGroup *group, RaftTerm term, RaftTime deadline)
{
	uint32		wait_event = raft_wait_event("RaftPause");
	RaftPause	pause;

	if (own == NULL || own_group != group)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this session has not requested to see the state of the node")));
	ConditionVariablePrepareToSleep(&group->applied_cv);
	for (;;)
	{
		RaftApplierStatus applier;

		raft_group_get_applier(group, &applier);
		pg_read_barrier();		/* the applier pauses before it publishes the term */
		pause = read_own();
		if (pause.state == RAFT_PAUSE_ACTIVE)
			break;
		check_waiting(&pause, &applier, term, deadline);
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline), wait_event);
	}
	ConditionVariableCancelSleep();
	return pause.index;
}

/* --- applier --- */

/* Number of sessions for which the applier pauses at this index. */
static int
count_active(RaftGroup *group, RaftIndex index)
{
	int			n = 0;

	SpinLockAcquire(&group->pauses->mutex);
	for (int i = 0; i < MAX_PAUSES; i++)
	{
		const RaftPause *pause = &group->pauses->of[i];

		n += pause->pid != 0 && pause->state == RAFT_PAUSE_ACTIVE && pause->index == index;
	}
	SpinLockRelease(&group->pauses->mutex);
	return n;
}

static void
change_requested(RaftGroup *group, uint64 number, RaftPauseState state, RaftIndex index)
{
	SpinLockAcquire(&group->pauses->mutex);
	for (int i = 0; i < MAX_PAUSES; i++)
	{
		RaftPause  *pause = &group->pauses->of[i];

		if (pause->pid != 0 && pause->state == RAFT_PAUSE_REQUESTED &&
			(number == 0 || pause->number == number))
		{
			pause->state = state;
			pause->index = index;
		}
	}
	SpinLockRelease(&group->pauses->mutex);
}

void
raft_pause(RaftGroup *group, uint64 number, RaftIndex index)
{
	uint32		wait_event = raft_wait_event("RaftPaused");
	RaftTime	deadline = raft_deadline_in(MAX_PAUSE_MS);

	change_requested(group, number, RAFT_PAUSE_ACTIVE, index);
	if (count_active(group, index) == 0)
		return;

	/* an error now would hide from the proposers that their commands are committed */
	HOLD_INTERRUPTS();
	ConditionVariableBroadcast(&group->applied_cv);
	ConditionVariablePrepareToSleep(&group->applied_cv);
	while (count_active(group, index) > 0 && raft_remaining_ms(deadline) > 0)
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline), wait_event);
	ConditionVariableCancelSleep();
	RESUME_INTERRUPTS();
	SetLatch(MyLatch);			/* the wait may have reset it, although there is something to do */
}

void
raft_pause_missed(RaftGroup *group)
{
	change_requested(group, 0, RAFT_PAUSE_MISSED, 0);
	ConditionVariableBroadcast(&group->applied_cv);
}
