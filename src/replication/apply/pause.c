/*-------------------------------------------------------------------------
 *
 * pause.c
 *	  Pauses the applier after a given entry, so that sessions of raft_verify() can take an MVCC
 *	  snapshot at exactly that log index.
 *
 * A session first registers a request with a random number.  Then an entry of kind
 * RAFT_ENTRY_VERIFY with that number is proposed, and the applier pauses after committing it.  The
 * pause lasts only until the session has taken its MVCC snapshot, not until it has read the tables.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/apply/pause.h"

#include "miscadmin.h"
#include "replication/snapshot/snapshot.h"
#include "storage/ipc.h"

/*
 * The longest time for which the applier pauses for raft_verify(), in milliseconds, so that a
 * stopped or blocked session cannot hold up the applier for long.
 */
#define MAX_PAUSE_MS	5000

/* The number of sessions of one node that can ask the applier for a pause at the same time. */
#define MAX_PAUSES		8

/*
 * The state of a session's request that the applier pause after an entry of raft_verify().
 * REQUESTED: the applier has not reached the entry. ACTIVE: it has, and pauses, unless MAX_PAUSE_MS
 * has passed since. MISSED: the applied index has jumped ahead, as by a Raft snapshot, perhaps past
 * the entry.
 */
typedef enum RaftPauseState
{
	RAFT_PAUSE_REQUESTED,
	RAFT_PAUSE_ACTIVE,
	RAFT_PAUSE_MISSED
} RaftPauseState;

/* One session's request that the applier pause after an entry of raft_verify(). */
typedef struct RaftPause
{
	pid_t		pid;			/* PID of the session; 0 = this slot is free */
	uint64		number;			/* random number carried by the entry after which to pause */
	RaftPauseState state;
	RaftIndex	index;			/* log index of the entry at which the applier pauses; valid in
								 * state ACTIVE */
	RaftIndex	installed;		/* index of the last Raft snapshot that was installed before the
								 * request; the entry is proposed later, so its index is higher */
} RaftPause;

struct RaftPauses
{
	slock_t		mutex;
	RaftPause	of[MAX_PAUSES];
};

/* This session's request for a pause of the applier (NULL = none), and the group that it is for. */
static RaftPause *my_request = NULL;
static RaftGroup *my_group = NULL;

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
	if (my_request == NULL)
		return;
	SpinLockAcquire(&my_group->pauses->mutex);
	my_request->pid = 0;
	SpinLockRelease(&my_group->pauses->mutex);
	my_request = NULL;
	ConditionVariableBroadcast(&my_group->applied_cv);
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
	RaftPause	request = {
		.pid = MyProcPid,.number = number,.state = RAFT_PAUSE_REQUESTED,
		.installed = raft_snapshot_installed_index(group)
	};

	raft_pause_end();
	if (!registered)
		before_shmem_exit(end_at_exit, (Datum) 0);
	registered = true;

	SpinLockAcquire(&group->pauses->mutex);
	for (int i = 0; my_request == NULL && i < MAX_PAUSES; i++)
	{
		if (group->pauses->of[i].pid == 0)
			my_request = &group->pauses->of[i];
	}
	if (my_request != NULL)
		*my_request = request;
	SpinLockRelease(&group->pauses->mutex);
	my_group = group;
	if (my_request == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("too many sessions are computing checksums on this node")));
}

/*
 * Returns a copy, taken under the spinlock, of this session's request for a pause of the applier.
 */
static RaftPause
read_my_request(void)
{
	RaftPause	pause;

	SpinLockAcquire(&my_group->pauses->mutex);
	pause = *my_request;
	SpinLockRelease(&my_group->pauses->mutex);
	return pause;
}

/*
 * Raises an ERROR if this session should stop waiting for the applier to pause: Raft has failed or
 * stopped, the applied index has jumped ahead (perhaps past the requested entry), another leader
 * has replaced that entry, or the deadline has passed. "term" is the entry's term; if it is 0
 * (unknown), a replaced entry goes unnoticed.
 *
 * A replaced entry is recognized by the applier having reached a later term. The entry's index
 * would not do, since the log may now be shorter than that; but a new leader always begins with an
 * entry of its own term.
 */
static void
check_waiting(const RaftPause *pause, const RaftApplierStatus *applier, RaftTerm term,
			  RaftTime deadline)
{
	(void) raft_group_check_failed(my_group);
	if (raft_group_find(MyDatabaseId) != my_group)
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

	if (my_request == NULL || my_group != group)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this session has not requested to see the state of the node")));
	ConditionVariablePrepareToSleep(&group->applied_cv);
	for (;;)
	{
		RaftApplierStatus applier;

		raft_group_get_applier(group, &applier);

		/*
		 * Read the applier's term before the state of our pause request. The applier marks a
		 * request ACTIVE before it publishes a later term. So a later term together with an
		 * inactive request really means that another leader has replaced our entry.
		 */
		pg_read_barrier();
		pause = read_my_request();
		if (pause.state == RAFT_PAUSE_ACTIVE)
			break;
		check_waiting(&pause, &applier, term, deadline);
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline), wait_event);
	}
	ConditionVariableCancelSleep();
	return pause.index;
}

/* --- applier --- */

/* Returns the number of sessions for which the applier is still pausing at this index. */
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

/*
 * Sets "state" and "index" in the pause requests that are still in state REQUESTED and have this
 * number. Number 0 matches all requests in that state whose entry can be at or before "index".
 */
static void
change_requested(RaftGroup *group, uint64 number, RaftPauseState state, RaftIndex index)
{
	SpinLockAcquire(&group->pauses->mutex);
	for (int i = 0; i < MAX_PAUSES; i++)
	{
		RaftPause  *pause = &group->pauses->of[i];

		if (pause->pid != 0 && pause->state == RAFT_PAUSE_REQUESTED &&
			(number == 0 ? pause->installed < index : pause->number == number))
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

	/*
	 * Hold off interrupts during the pause. The applier has committed its entries, but has not
	 * reported their results yet, and after an error the sessions that proposed them would never
	 * learn those.
	 */
	HOLD_INTERRUPTS();
	ConditionVariableBroadcast(&group->applied_cv);
	ConditionVariablePrepareToSleep(&group->applied_cv);
	while (count_active(group, index) > 0 && raft_remaining_ms(deadline) > 0)
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline), wait_event);
	ConditionVariableCancelSleep();
	RESUME_INTERRUPTS();
}

void
raft_pause_missed(RaftGroup *group, RaftIndex index)
{
	change_requested(group, 0, RAFT_PAUSE_MISSED, index);
	ConditionVariableBroadcast(&group->applied_cv);
}
