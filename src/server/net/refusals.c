/*-------------------------------------------------------------------------
 *
 * refusals.c
 *	  Streams that this server has refused.
 *
 * A member that is refused tries again for as long as it runs, each time with a new backend, which
 * does not know what has been logged before.  So we keep this in shared memory.  It belongs to the
 * server rather than to a group, because streams are refused for a stopped group, too.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "server/net/refusals.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"
#include "util/log_throttle.h"
#include "utils/timestamp.h"

#define REFUSALS_TRANCHE	"raft_pg_refusals"

/*
 * Number of senders whose last refusal is remembered.  Beyond that, the oldest refusal is
 * forgotten, and its reason will be logged again.
 */
#define N_SLOTS			64

typedef struct Slot
{
	Oid			database;		/* InvalidOid = unused */
	RaftNodeId	sender;			/* node whose stream was refused; 0 = not identified */
	RaftStreamRefusal refusal;
	RaftLogThrottle throttle;
} Slot;

typedef struct Refusals
{
	LWLock	   *lock;
	Slot		slots[N_SLOTS];
} Refusals;

static Refusals *refusals = NULL;

void
raft_refusals_shmem_request(void)
{
	RequestAddinShmemSpace(MAXALIGN(sizeof(Refusals)));
	RequestNamedLWLockTranche(REFUSALS_TRANCHE, 1);
}

void
raft_refusals_shmem_startup(void)
{
	bool		found;

	refusals = ShmemInitStruct(REFUSALS_TRANCHE, sizeof(Refusals), &found);
	if (!found)
	{
		MemSet(refusals, 0, sizeof(Refusals));
		refusals->lock = &GetNamedLWLockTranche(REFUSALS_TRANCHE)->lock;
	}
}

/* Returns the slot of this sender in a database, or NULL.  Caller must hold the lock. */
static Slot *
find_slot(Oid database, RaftNodeId sender)
{
	for (int i = 0; i < N_SLOTS; i++)
	{
		Slot	   *slot = &refusals->slots[i];

		if (slot->database == database && slot->sender == sender)
			return slot;
	}
	return NULL;
}

/*
 * Assigns a slot to this sender in the current database, and returns it cleared.  Takes an unused
 * slot, or else the one with the oldest refusal.  Caller must hold the lock.
 */
static Slot *
take_slot(RaftNodeId sender)
{
	Slot	   *slot = &refusals->slots[0];

	for (int i = 1; i < N_SLOTS && OidIsValid(slot->database); i++)
	{
		Slot	   *other = &refusals->slots[i];

		if (!OidIsValid(other->database) || other->refusal.last < slot->refusal.last)
			slot = other;
	}
	MemSet(slot, 0, sizeof(*slot));
	slot->database = MyDatabaseId;
	slot->sender = sender;
	return slot;
}

bool
raft_refusals_note(RaftNodeId sender, const char *name, bool is_former, const char *reason)
{
	Slot	   *slot;
	bool		due;

	LWLockAcquire(refusals->lock, LW_EXCLUSIVE);
	slot = find_slot(MyDatabaseId, sender);
	if (slot == NULL)
		slot = take_slot(sender);
	slot->refusal.last = GetCurrentTimestamp();
	raft_copy_text(slot->refusal.reason, sizeof(slot->refusal.reason), reason);
	raft_copy_text(slot->refusal.name, sizeof(slot->refusal.name), name);
	slot->refusal.is_former = is_former;
	due = raft_log_throttle_due(&slot->throttle, reason);
	LWLockRelease(refusals->lock);
	return due;
}

void
raft_refusals_end(RaftNodeId sender)
{
	Slot	   *slot;

	LWLockAcquire(refusals->lock, LW_EXCLUSIVE);
	slot = find_slot(MyDatabaseId, sender);
	if (slot != NULL)
		slot->database = InvalidOid;

	/*
	 * Also forget refusals of unidentified senders: while the group was stopped, this sender's
	 * were recorded as such.
	 */
	slot = find_slot(MyDatabaseId, 0);
	if (slot != NULL)
		slot->database = InvalidOid;
	LWLockRelease(refusals->lock);
}

bool
raft_refusals_get(Oid database, RaftNodeId sender, RaftStreamRefusal *refusal)
{
	Slot	   *slot;

	LWLockAcquire(refusals->lock, LW_SHARED);
	slot = find_slot(database, sender);
	if (slot != NULL)
		*refusal = slot->refusal;
	LWLockRelease(refusals->lock);
	return slot != NULL;
}
