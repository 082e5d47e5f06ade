/*-------------------------------------------------------------------------
 *
 * drain.c
 *	  Lets the open transactions of clients finish before a planned change of leader.
 *
 * During such a drain, the node worker holds new transactions back before their first statement,
 * and transfers the leadership once no other transaction is open.  session/termination.c then closes the held
 * sessions, which have executed nothing.
 *
 * Holding stops all clients, so it is done only while every open transaction is young.  While a
 * long transaction is open, new ones may still begin.  After raft_pg.drain_timeout we hold in any
 * case, so that overlapping long transactions cannot put the transfer off forever.
 *
 * The groups of a server drain at the same time, and a long transaction in one of them lets new ones
 * begin in all: its client may have to use another database before it can commit.
 *
 * A prepared transaction survives the transfer, but if its session is closed, a transaction manager
 * may take minutes to come back for it.  So we treat it as open until its COMMIT PREPARED or ROLLBACK PREPARED,
 * and never hold those statements back.  Only a transaction that has already been undecided for
 * raft_pg.drain_timeout is not waited for.
 *
 * Each backend has an entry in shared memory that says since when it is in a transaction.  A
 * session writes its entry and then reads the drain's phase; the node worker writes the phase and
 * then reads the entries.  Both writes are memory barriers, so at least one side sees the other.
 *
 *-------------------------------------------------------------------------
 */
#include "server/group/control.h"

#include "access/twophase.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "server/group/shared.h"
#include "server/group/status.h"
#include "storage/lock.h"

/*
 * We consider a transaction long from this age on.  While a long transaction is open, a drain lets new
 * transactions begin (until raft_pg.drain_timeout), so that sessions are normally blocked for no longer than this.
 */
#define LONG_TRANSACTION_MS	400
#define LOGIN_WAIT_MS		1000	/* the longest that raft_drain_await_login() delays a login */

typedef enum Phase
{
	/* no drain is running */
	PHASE_NONE,
	PHASE_WAITING,				/* the drain waits for long transactions; new transactions may
								 * still begin */
	PHASE_HOLDING				/* new transactions are blocked until the drain ends */
} Phase;

/* The entry in shared memory by which a drain knows of an open or prepared transaction. */
typedef struct Entry
{
	char		padding[PG_CACHE_LINE_SIZE];	/* avoids false sharing between backends */
	pg_atomic_uint64 since;		/* raft_now() when it began, or was prepared; 0 = none */
	RaftGroup  *group;			/* group of a backend's transaction; written before "since" */
	uint32		gid_hash;		/* identifies a prepared transaction */
} Entry;

/*
 * The shared state of a group's drain, with entries for its prepared transactions.  A leader may take over
 * prepared transactions even if max_prepared_transactions is 0, so there is at least one entry.
 */
struct RaftDrain
{
	pg_atomic_uint32 phase;
	pg_atomic_uint64 began;		/* raft_now() at the start of the last drain */
	Entry		prepared[FLEXIBLE_ARRAY_MEMBER];
};

#define N_PREPARED	(max_prepared_xacts + 1)

static Entry *backends;			/* array of MaxBackends entries in shared memory, for all groups */

/* The value of Entry.since for a prepared transaction that we have taken over from an earlier leader. */
#define LONG_AGO	1

/* The group in whose drain state this session has registered an open transaction; NULL = none. */
static RaftGroup *entered = NULL;

#define MY_ENTRY	(&backends[raft_my_backend_slot()])

/*
 * True if this session's last transaction lasted at least LONG_TRANSACTION_MS and ended during a
 * drain.  The drain then blocks this session's next transaction earlier than those of other
 * sessions.
 */
static bool was_awaited = false;
static RaftTime last_since;		/* when that transaction began */
static bool is_deciding;		/* true while we execute COMMIT PREPARED or ROLLBACK PREPARED */

static Size
shmem_size(void)
{
	return offsetof(RaftDrain, prepared) + N_PREPARED * sizeof(Entry);
}

static void
shmem_init(void *memory)
{
	RaftDrain  *drain = memory;

	pg_atomic_init_u32(&drain->phase, PHASE_NONE);
	pg_atomic_init_u64(&drain->began, 0);
	for (int i = 0; i < N_PREPARED; i++)
		pg_atomic_init_u64(&drain->prepared[i].since, 0);
}

static void
init_backends(void *array)
{
	backends = array;
	for (int i = 0; i < MaxBackends; i++)
		pg_atomic_init_u64(&backends[i].since, 0);
}

const RaftGroupPart raft_drain_part = {
	.pointer = offsetof(RaftGroup, drain),.compute_size = shmem_size,.init = shmem_init,
	.backend_size = sizeof(Entry),.init_backends = init_backends,.node_ended = raft_drain_end
};

/* Returns true from the beginning of a drain until its transfer has succeeded or failed. */
bool
raft_drain_is_running(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->drain->phase) != PHASE_NONE;
}

/*
 * Returns when transaction i began or was prepared (Entry.since), or 0 if the running drain of this group does not
 * wait for it.  Numbers i below MaxBackends stand for the backends, and higher ones for the prepared transactions.
 */
static RaftTime
awaited_since(RaftGroup *group, int i)
{
	RaftTime	since;

	if (i < MaxBackends)
	{
		since = pg_atomic_read_u64(&backends[i].since);
		pg_read_barrier();
		return backends[i].group == group ? since : 0;
	}
	since = pg_atomic_read_u64(&group->drain->prepared[i - MaxBackends].since);
	if (since == LONG_AGO ||
		since + (RaftTime) raft_drain_timeout_ms * 1000 < pg_atomic_read_u64(&group->drain->began))
		return 0;
	return since;
}

/*
 * Returns true if "group", which may be NULL, is draining and waits for transaction i, and that transaction began
 * no later than the given time.
 */
static bool
awaits_transaction(RaftGroup *group, int i, RaftTime begun_by)
{
	RaftTime	since = group == NULL ? 0 : awaited_since(group, i);

	return since != 0 && since <= begun_by && raft_drain_is_running(group);
}

/* Returns true if the drain of another group waits for a transaction that began by this time. */
static bool
others_await(RaftGroup *group, RaftTime begun_by)
{
	bool		found = false;

	for (int i = 0; i < MaxBackends && !found; i++)
		found = backends[i].group != group && awaits_transaction(backends[i].group, i, begun_by);
	foreach_group(other)
	{
		for (int i = 0; i < N_PREPARED && !found && other != group && raft_drain_is_running(other); i++)
			found = awaits_transaction(other, MaxBackends + i, begun_by);
	}
	return found;
}

/* --- in a session --- */

/*
 * Returns true if a drain forbids this session to begin a transaction now.  A session that has just ended a long
 * transaction is held even in PHASE_WAITING, because its next transaction would probably be long, too.
 */
static bool
is_held(RaftGroup *group)
{
	Phase		phase = pg_atomic_read_u32(&group->drain->phase);
	RaftLeadership leadership;

	if (phase == PHASE_NONE || (phase == PHASE_WAITING && !was_awaited))
		return false;
	raft_group_get_leadership(group, &leadership);	/* is_leader turns false if the node worker
													 * hangs */
	return leadership.is_leader;
}

/* Returns true if another process waits for a lock on an object that this process has locked. */
static bool
blocks_others(void)
{
	LockData   *data = GetLockStatusData();
	bool		found = false;

	for (int i = 0; i < data->nelements; i++)
		for (int j = 0; j < data->nelements && data->locks[i].pid == MyProcPid; j++)
			found |= data->locks[j].waitLockMode != NoLock &&
				memcmp(&data->locks[i].locktag, &data->locks[j].locktag, sizeof(LOCKTAG)) == 0;
	pfree(data->locks);
	return found;
}

/*
 * Registers that this session has an open transaction, unless it has already. While a drain holds
 * new transactions back, this waits first; the caller must then check whether this node still
 * leads.  "decides" is true for COMMIT PREPARED and ROLLBACK PREPARED, which do not wait.
 *
 * A held session can have advisory locks, and locks that parse analysis has taken. A long
 * transaction that needs one of them could never finish. So if a session is held only because its
 * previous transaction was long (was_awaited), and it turns out to block another process, it is no
 * longer held for that reason.  Nor is it if an even older transaction stays open in another
 * database, since that one may belong to the same client.
 */
void
raft_drain_enter(bool decides)
{
	RaftGroup  *group;

	if (entered != NULL || (group = raft_group_find_unlocked(MyDatabaseId)) == NULL)
		return;
	MY_ENTRY->group = group;
	(void) pg_atomic_exchange_u64(&MY_ENTRY->since, raft_now());
	is_deciding = decides;
	while (!decides && is_held(group))
	{
		RaftTime	deadline = raft_deadline_in(LONG_TRANSACTION_MS);
		long		timeout;

		pg_atomic_write_u64(&MY_ENTRY->since, 0);
		raft_group_wake_node(group);	/* it may have seen us as in a transaction, and be waiting
										 * for our end */
		while ((timeout = raft_remaining_ms(deadline)) != 0 && is_held(group))
			ConditionVariableTimedSleep(&group->state_cv, timeout, raft_wait_event("RaftDrain"));
		ConditionVariableCancelSleep();
		if (was_awaited && timeout == 0 && (blocks_others() || others_await(group, last_since)))
			was_awaited = false;
		(void) pg_atomic_exchange_u64(&MY_ENTRY->since, raft_now());
	}
	entered = group;
}

/*
 * Registers that this session's transaction has ended, so that no drain waits for it.  Does nothing
 * unless raft_drain_enter() has registered the transaction.
 */
void
raft_drain_leave(void)
{
	if (entered == NULL)
		return;
	last_since = pg_atomic_exchange_u64(&MY_ENTRY->since, 0);
	was_awaited = raft_drain_is_running(entered) &&
		(is_deciding ? was_awaited : raft_now() >= last_since + LONG_TRANSACTION_MS * 1000);
	if (raft_drain_is_running(entered))
		raft_group_wake_node(entered);
	entered = NULL;
}

/*
 * Delays a login briefly while the leadership is leaving or reaching this node.
 *
 * The old leader would admit a session only to close it.  And it closes its sessions before the new
 * leader accepts writes: a connection pool that then found no leader would wait for a second or
 * more before it tried again.  A superuser need not wait for a new leader to catch up
 * (session/read_only.c).
 */
void
raft_drain_await_login(Oid database, bool is_superuser)
{
	RaftGroup  *group = OidIsValid(database) ? raft_group_find_unlocked(database) : NULL;
	RaftTime	deadline = raft_deadline_in(LOGIN_WAIT_MS);
	long		timeout;

	while (group != NULL && (timeout = raft_remaining_ms(deadline)) != 0 &&
		   (is_held(group) || raft_group_role(group) == RAFT_CANDIDATE ||
			(raft_group_role(group) == RAFT_LEADER &&
			 ((!is_superuser && !raft_group_has_caught_up(group)) ||
			  (raft_group_leader(group) == 0 && !group->is_witness)))))
		ConditionVariableTimedSleep(&group->state_cv, timeout, raft_wait_event("RaftDrain"));
	ConditionVariableCancelSleep();
}

/* --- prepared transactions --- */

/*
 * Registers a prepared transaction that is yet to be committed or rolled back.  A drain waits for it only if
 * "is_new" is true, which says that this session has just prepared it.  Does nothing if all entries are in use.
 */
void
raft_drain_note_prepared(RaftGroup *group, const char *gid, bool is_new)
{
	for (int i = 0; i < N_PREPARED; i++)
	{
		uint64		none = 0;

		if (pg_atomic_compare_exchange_u64(&group->drain->prepared[i].since, &none,
										   is_new ? raft_now() : LONG_AGO))
		{
			group->drain->prepared[i].gid_hash = string_hash(gid, GIDSIZE);
			return;
		}
	}
}

/*
 * Records that a prepared transaction has been committed or rolled back.  The caller must have the lock on its
 * gid.
 */
void
raft_drain_note_decided(RaftGroup *group, const char *gid)
{
	uint32		hash = string_hash(gid, GIDSIZE);

	for (int i = 0; i < N_PREPARED; i++)
	{
		if (group->drain->prepared[i].gid_hash == hash)
		{
			group->drain->prepared[i].gid_hash = 0;
			(void) pg_atomic_exchange_u64(&group->drain->prepared[i].since, 0);
		}
	}
	if (raft_drain_is_running(group))
		raft_group_wake_node(group);
}

/* Forgets all prepared transactions.  The write fence must be raised. */
void
raft_drain_forget_prepared(RaftGroup *group)
{
	for (int i = 0; i < N_PREPARED; i++)
	{
		group->drain->prepared[i].gid_hash = 0;
		pg_atomic_write_u64(&group->drain->prepared[i].since, 0);
	}
}

/* --- in the node worker --- */

/*
 * Sets the phase of the drain.  If that is a change, wakes the sessions that the drain blocks and
 * returns true; otherwise returns false.
 */
static bool
set_phase(RaftGroup *group, Phase phase)
{
	if (pg_atomic_exchange_u32(&group->drain->phase, phase) == phase)
		return false;
	ConditionVariableBroadcast(&group->state_cv);
	return true;
}

/*
 * Begins or continues the drain that started at "began".  Returns 0 if the node can transfer the leadership now.
 * Otherwise returns the time at which to call this again, unless a session wakes the node worker earlier.  Each
 * transaction gets the whole "timeout", in microseconds, from its own start or from that of the drain, whichever
 * is later.  So does each prepared transaction, but none is awaited for more than twice that after the drain's
 * start.
 */
RaftTime
raft_drain_advance(RaftGroup *group, RaftTime began, RaftTime now, RaftTime timeout)
{
	RaftTime	again = PG_UINT64_MAX;
	Phase		phase = PHASE_HOLDING;

	pg_atomic_write_u64(&group->drain->began, began);
	if (now < began + timeout && others_await(group, now - LONG_TRANSACTION_MS * 1000))
	{
		phase = PHASE_WAITING;
		again = began + timeout;
	}
	for (int i = 0; i < MaxBackends + N_PREPARED; i++)
	{
		RaftTime	since = awaited_since(group, i);
		RaftTime	long_at = since + LONG_TRANSACTION_MS * 1000;
		RaftTime	expiry = Max(since, began) + timeout;

		pg_read_barrier();		/* a session notes a prepared transaction before it leaves */
		if (i >= MaxBackends)
			expiry = Min(expiry, began + 2 * timeout);
		if (since == 0 || now >= expiry)
			continue;
		if (now < long_at)
			expiry = Min(expiry, long_at);
		else if (now < began + timeout)
		{
			phase = PHASE_WAITING;
			expiry = began + timeout;
		}
		again = Min(again, expiry);
	}

	/*
	 * If the phase has changed, have the caller call again at once: a session may have begun a
	 * transaction after we read its start time and before it could see the new phase.
	 */
	if (set_phase(group, phase))
		return now;
	Assert(again != PG_UINT64_MAX || phase == PHASE_HOLDING);
	return again == PG_UINT64_MAX ? 0 : again;
}

/* Ends the drain, if there is one, and releases the sessions that it holds. */
void
raft_drain_end(RaftGroup *group)
{
	(void) set_phase(group, PHASE_NONE);
}
