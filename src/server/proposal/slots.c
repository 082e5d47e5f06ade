/*-------------------------------------------------------------------------
 *
 * slots.c
 *	  The proposal slots: shared memory in which each backend learns the outcome of its command.
 *
 * Every command has a serial number that is never reused, not even after a restart of the server.
 * An answer that arrives too late finds a different serial in the slot and is dropped, so a
 * backend may stop waiting at any time, by an error or by exiting.
 *
 * All groups share one array of slots.  Serials are unique only within a group, so a slot also says
 * to which group its command belongs.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "port/atomics.h"
#include "server/proposal/slots.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/spin.h"
#include "util/injection_point.h"

/*
 * The serial number that identifies a proposed command has a counter in this many low bits, and
 * the node's boot count above them.  The counter lasts for a year at 30,000 proposals per second.
 */
#define SERIAL_COUNTER_BITS 40

typedef enum SlotPhase
{
	SLOT_FREE,
	SLOT_QUEUED,				/* in the queue; the backend can still withdraw it */
	SLOT_TAKEN,					/* taken by the node worker, to be appended to the log */
	SLOT_FORWARDED,				/* passed to the leader of the term "result.term" */
	SLOT_PLACED,				/* in this node's log; result.index and result.term are set */
	SLOT_SETTLED				/* the outcome is known, but the backend has not read it yet */
} SlotPhase;

typedef struct Slot
{
	slock_t		mutex;
	RaftSlots  *owner;			/* identifies the group of the backend's last command */
	SlotPhase	phase;
	RaftWaitMode mode;
	uint64		serial;

	/* SLOT_FORWARDED: number of the last message that carried the command to the leader */
	uint64		round;
	Latch	   *latch;			/* latch of the backend that waits for the outcome */
	RaftProposalResult result;	/* the command's outcome */
} Slot;

/* The bytes of a result without the error message, which only a failed command has. */
#define RESULT_HEAD			offsetof(RaftProposalResult, message)

struct RaftSlots
{
	pg_atomic_uint64 next_serial;
};

static Slot *all_slots;			/* array of MaxBackends elements in shared memory */

/*
 * Loops over the slots whose last command was for this group.  It reads the owner without the spinlock,
 * so the body must check that again.  It can miss only a command that is being queued at the same time.
 */
#define foreach_slot(slot, slots) \
	for (Slot *slot = all_slots; slot < all_slots + MaxBackends; slot++) \
		if (slot->owner == (slots))

/* --- set-up --- */

static void
shmem_init(void *memory)
{
	RaftSlots  *slots = memory;

	pg_atomic_init_u64(&slots->next_serial, 1);
}

static void
init_backends(void *array)
{
	all_slots = array;
	for (int i = 0; i < MaxBackends; i++)
		SpinLockInit(&all_slots[i].mutex);
}

const RaftGroupPart raft_slots_part = {
	.pointer = offsetof(RaftGroup, slots),.size = sizeof(RaftSlots),.init = shmem_init,
	.backend_size = sizeof(Slot),.init_backends = init_backends
};

/* --- helpers for the node worker and the applier, to store outcomes --- */

/* Bit masks for sets of SlotPhase values. */
#define IN(phase)			(1 << (phase))
#define HANDED_OVER			(IN(SLOT_TAKEN) | IN(SLOT_FORWARDED))

/* Returns true if a locked slot has a command of this group, and its phase is in the bit mask "phases". */
static bool
is_in(const Slot *slot, const RaftSlots *slots, int phases)
{
	return slot->owner == slots && (phases & IN(slot->phase)) != 0;
}

/*
 * Returns the slot of the backend that proposed the command "origin", with its spinlock held.
 * Returns NULL if the slot no longer has that command, or its phase is not in the bit mask
 * "phases".
 */
static Slot *
lock_slot(RaftSlots *slots, const RaftOrigin *origin, int phases)
{
	Slot	   *slot;

	/* An entry from before a restart with fewer backends may name a slot that no longer exists. */
	if (origin->slot >= (uint32) MaxBackends)
		return NULL;

	slot = &all_slots[origin->slot];
	SpinLockAcquire(&slot->mutex);
	if (slot->serial == origin->serial && is_in(slot, slots, phases))
		return slot;
	SpinLockRelease(&slot->mutex);
	return NULL;
}

/*
 * Stores a command's final result in its slot, releases the slot's spinlock, which the caller must
 * hold, and wakes the backend.  If result->index is 0, the slot keeps its index and term.
 * result->message is never copied.
 */
static void
settle_and_unlock(Slot *slot, const RaftProposalResult *result)
{
	Latch	   *latch = slot->latch;
	RaftIndex	index = slot->result.index;
	RaftTerm	term = slot->result.term;

	memcpy(&slot->result, result, RESULT_HEAD);
	if (result->index == 0)
	{
		slot->result.index = index;
		slot->result.term = term;
	}
	slot->phase = SLOT_SETTLED;
	SpinLockRelease(&slot->mutex);

	SetLatch(latch);
}

/* --- node worker --- */

void
raft_slots_start(RaftSlots *slots, uint64 boot_count)
{
	uint64		first_serial = boot_count << SERIAL_COUNTER_BITS;

	if (pg_atomic_read_u64(&slots->next_serial) < first_serial)
		pg_atomic_write_u64(&slots->next_serial, first_serial);
}

bool
raft_slot_take(RaftSlots *slots, uint32 number, uint64 serial, RaftTerm *forwarded)
{
	RaftOrigin	origin = {.slot = number,.serial = serial};
	Slot	   *slot = lock_slot(slots, &origin, IN(SLOT_QUEUED) | IN(SLOT_FORWARDED));

	if (slot == NULL)
		return false;
	*forwarded = slot->phase == SLOT_FORWARDED ? slot->result.term : 0;
	if (slot->phase == SLOT_QUEUED)
		slot->phase = SLOT_TAKEN;
	SpinLockRelease(&slot->mutex);
	return true;
}

void
raft_slot_forwarded(RaftSlots *slots, const RaftOrigin *origin, RaftTerm term, uint64 round)
{
	Slot	   *slot = lock_slot(slots, origin, HANDED_OVER);

	if (slot == NULL)
		return;
	slot->result.term = term;
	slot->round = round;
	slot->phase = SLOT_FORWARDED;
	SpinLockRelease(&slot->mutex);
}

void
raft_slots_forward_refused(RaftSlots *slots, uint64 round, RaftOutcome outcome, RaftNodeId leader)
{
	RaftProposalResult result = {.outcome = outcome,.leader = leader};

	foreach_slot(slot, slots)
	{
		SpinLockAcquire(&slot->mutex);
		if (is_in(slot, slots, IN(SLOT_FORWARDED)) && slot->round == round)
			settle_and_unlock(slot, &result);
		else
			SpinLockRelease(&slot->mutex);
	}
}

void
raft_slot_placed(RaftSlots *slots, const RaftOrigin *origin, RaftIndex index, RaftTerm term)
{
	Slot	   *slot = lock_slot(slots, origin, HANDED_OVER);
	RaftProposalResult result = {.outcome = RAFT_OUTCOME_PLACED};

	if (slot == NULL)
		return;

	slot->result.index = index;
	slot->result.term = term;
	if ((slot->mode & RAFT_WAIT_APPLIED) == 0)
		settle_and_unlock(slot, &result);
	else
	{
		slot->phase = SLOT_PLACED;
		SpinLockRelease(&slot->mutex);
	}
}

void
raft_slot_refused(RaftSlots *slots, const RaftOrigin *origin,
				  RaftOutcome outcome, RaftNodeId leader)
{
	Slot	   *slot = lock_slot(slots, origin, IN(SLOT_TAKEN));
	RaftProposalResult result = {.outcome = outcome,.leader = leader};

	if (slot != NULL)
		settle_and_unlock(slot, &result);
}

void
raft_slots_abandon(RaftSlots *slots, RaftTerm term, RaftIndex ready)
{
	foreach_slot(slot, slots)
	{
		RaftProposalResult result = {.outcome = RAFT_OUTCOME_UNKNOWN};

		SpinLockAcquire(&slot->mutex);
		if (slot->phase == SLOT_QUEUED)
			result.outcome = RAFT_OUTCOME_STOPPED;
		result.is_committed =
			slot->phase == SLOT_PLACED && slot->result.term == term && slot->result.index <= ready;
		if (is_in(slot, slots, IN(SLOT_QUEUED) | HANDED_OVER | IN(SLOT_PLACED)))
			settle_and_unlock(slot, &result);
		else
			SpinLockRelease(&slot->mutex);
	}
}

/* --- applier --- */

/*
 * Copies a failed command's error message into its backend's slot, if the backend still waits.
 * We copy under the spinlock, or the slot could pass to a backend of another database while we write.
 */
static void
put_message(RaftSlots *slots, const RaftOrigin *origin, const char *message)
{
	RaftProposalResult clipped;
	Slot	   *slot;

	raft_copy_text(clipped.message, sizeof(clipped.message), message);

	/*
	 * Write only while the backend still waits for this command.  Once the slot has a result, the
	 * backend may be reading its message.
	 */
	slot = lock_slot(slots, origin, IN(SLOT_PLACED) | IN(SLOT_FORWARDED));
	if (slot == NULL)
		return;
	memcpy(slot->result.message, clipped.message, sizeof(clipped.message));
	SpinLockRelease(&slot->mutex);
}

void
raft_slot_applied(RaftSlots *slots, const RaftOrigin *origin, RaftIndex index, RaftTerm term,
				  int sqlstate, const char *message)
{
	Slot	   *slot;
	RaftProposalResult result = {.index = index,.term = term,.sqlstate = sqlstate};

	result.outcome = (sqlstate == 0) ? RAFT_OUTCOME_APPLIED : RAFT_OUTCOME_FAILED;
	if (sqlstate != 0)
		put_message(slots, origin, message);
	raft_injection_point("telling");

	slot = lock_slot(slots, origin, IN(SLOT_PLACED) | IN(SLOT_FORWARDED));
	if (slot != NULL)
		settle_and_unlock(slot, &result);
}

/*
 * Gives this outcome to each command whose slot's phase is in the bit mask "phases", whose term is
 * less than "below" and whose index is at most "last", and wakes its backend.  A command that was
 * forwarded, but is not in this node's log, is treated as having index 0.
 */
static void
settle_all(RaftSlots *slots, int phases, RaftOutcome outcome, RaftIndex last, RaftTerm below)
{
	RaftProposalResult result = {.outcome = outcome};

	foreach_slot(slot, slots)
	{
		SpinLockAcquire(&slot->mutex);
		if (is_in(slot, slots, phases) && slot->result.term < below &&
			slot->result.index <= last)
			settle_and_unlock(slot, &result);
		else
			SpinLockRelease(&slot->mutex);
	}
}

void
raft_slots_results_lost(RaftSlots *slots, RaftIndex applied)
{
	settle_all(slots, IN(SLOT_PLACED), RAFT_OUTCOME_UNKNOWN, applied, PG_UINT64_MAX);
}

void
raft_slots_supersede(RaftSlots *slots, RaftTerm term)
{
	settle_all(slots, IN(SLOT_PLACED) | IN(SLOT_FORWARDED), RAFT_OUTCOME_SUPERSEDED,
			   PG_UINT64_MAX, term);
}

void
raft_slots_log_restarted(RaftSlots *slots)
{
	settle_all(slots, IN(SLOT_PLACED) | IN(SLOT_FORWARDED), RAFT_OUTCOME_UNKNOWN, PG_UINT64_MAX,
			   PG_UINT64_MAX);
}

/* --- backends --- */

/*
 * The array of slots in which this backend now has a command, so that it can free its slot at
 * exit; NULL = none.
 */
static RaftSlots *entered = NULL;

static void
leave_at_exit(int code, Datum arg)
{
	RaftProposalResult result;

	if (entered != NULL)
		raft_slot_leave(entered, &result);
}

uint64
raft_slot_enter(RaftSlots *slots, RaftWaitMode mode)
{
	static bool registered = false;
	Slot	   *slot = &all_slots[raft_my_backend_slot()];
	uint64		serial = pg_atomic_fetch_add_u64(&slots->next_serial, 1);

	if (!registered)
		before_shmem_exit(leave_at_exit, (Datum) 0);
	registered = true;

	entered = slots;
	SpinLockAcquire(&slot->mutex);
	memset(&slot->result, 0, RESULT_HEAD);
	slot->owner = slots;
	slot->serial = serial;
	slot->mode = mode;
	slot->latch = MyLatch;
	slot->phase = SLOT_QUEUED;
	SpinLockRelease(&slot->mutex);
	return serial;
}

bool
raft_slot_is_settled(RaftSlots *slots)
{
	Slot	   *slot = &all_slots[raft_my_backend_slot()];
	bool		settled;

	SpinLockAcquire(&slot->mutex);
	settled = (slot->phase == SLOT_SETTLED);
	SpinLockRelease(&slot->mutex);
	return settled;
}

uint64
raft_slot_is_forwarded(RaftSlots *slots)
{
	Slot	   *slot = &all_slots[raft_my_backend_slot()];
	uint64		serial;

	SpinLockAcquire(&slot->mutex);
	serial = slot->phase == SLOT_FORWARDED ? slot->serial : 0;
	SpinLockRelease(&slot->mutex);
	return serial;
}

void
raft_slot_leave(RaftSlots *slots, RaftProposalResult *result)
{
	Slot	   *slot = &all_slots[raft_my_backend_slot()];

	entered = NULL;
	SpinLockAcquire(&slot->mutex);
	Assert(slot->phase != SLOT_FREE);
	memcpy(result, &slot->result, RESULT_HEAD);
	if (slot->phase == SLOT_QUEUED)
		result->outcome = RAFT_OUTCOME_NO_LEADER;
	else if (slot->phase != SLOT_SETTLED)
		result->outcome = RAFT_OUTCOME_UNKNOWN;
	slot->phase = SLOT_FREE;
	SpinLockRelease(&slot->mutex);
	raft_injection_point("left");

	/*
	 * The message can be read without the lock: the applier does not write it again until this
	 * backend proposes another command.
	 */
	if (result->outcome == RAFT_OUTCOME_FAILED)
		strlcpy(result->message, slot->result.message, sizeof(result->message));
	else
		result->message[0] = '\0';
}

bool
raft_slot_place(RaftSlots *slots, int number, RaftIndex *index, RaftTerm *term)
{
	Slot	   *slot = &all_slots[number];
	bool		placed;

	SpinLockAcquire(&slot->mutex);
	placed = is_in(slot, slots, IN(SLOT_PLACED) | IN(SLOT_SETTLED));
	if (placed)
	{
		*index = slot->result.index;
		*term = slot->result.term;
	}
	SpinLockRelease(&slot->mutex);
	return placed && *index != 0;
}
