/*-------------------------------------------------------------------------
 *
 * local_slots.c
 *	  Local slots: the replication slots by which this server retains the WAL of failover slots.
 *
 * Each node has an ordinary logical slot for each failover slot, under the same name.  PostgreSQL thus
 * enforces its limits, reports statistics, and admits one consumer at a time.  The plugin of such a slot is
 * always "raft_pg".
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "miscadmin.h"
#include "util/pg_private.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

/* How long we wait for a consumer's process to exit.  It may just be storing its last position. */
#define EXIT_WAIT_MS	1000

/* Returns a palloc'd description of a slot.  The caller holds ReplicationSlotControlLock. */
static RaftLocalSlot *
describe_slot(ReplicationSlot *shared)
{
	RaftLocalSlot *slot = palloc(sizeof(RaftLocalSlot));
	ReplicationSlot copy;

	SpinLockAcquire(&shared->mutex);
	copy = *shared;
	SpinLockRelease(&shared->mutex);
	slot->name = copy.data.name;
	slot->database = copy.data.database;
	slot->is_for_failover_slot = strcmp(NameStr(copy.data.plugin), RAFT_EXTENSION) == 0;
	slot->is_for_subscriber = strcmp(NameStr(copy.data.plugin), "pgoutput") == 0;
	slot->is_persistent = copy.data.persistency == RS_PERSISTENT;
	slot->is_invalid = raft_replication_slot_is_invalid(&copy);
	slot->pid = raft_replication_slot_pid(&copy);
	slot->restart = copy.data.restart_lsn;
	slot->confirmed = copy.data.confirmed_flush;
	return slot;
}

RaftLocalSlot *
raft_local_slot_find(const char *name)
{
	RaftLocalSlot *slot = NULL;
	ReplicationSlot *shared;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	if ((shared = SearchNamedReplicationSlot(name, false)) != NULL)
		slot = describe_slot(shared);
	LWLockRelease(ReplicationSlotControlLock);
	return slot;
}

bool
raft_local_slot_is_ours(const RaftLocalSlot *slot)
{
	return slot != NULL && slot->is_for_failover_slot && slot->database == MyDatabaseId;
}

/* Returns this database's slots as a list of RaftLocalSlot, with or without the ordinary ones. */
static List *
list_slots(bool has_ordinary)
{
	List	   *slots = NIL;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *shared = &ReplicationSlotCtl->replication_slots[i];
		RaftLocalSlot *slot;

		if (shared->in_use && shared->data.database == MyDatabaseId &&
			((slot = describe_slot(shared))->is_for_failover_slot || has_ordinary))
			slots = lappend(slots, slot);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return slots;
}

List *
raft_local_slots(void)
{
	return list_slots(false);
}

List *
raft_logical_slots(void)
{
	return list_slots(true);
}

void
raft_local_slot_count_idle(const char *name, bool counts)
{
	ReplicationSlot *shared;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	if ((shared = SearchNamedReplicationSlot(name, false)) != NULL && raft_local_slot_is_ours(describe_slot(shared)))
		raft_replication_slot_count_idle(shared, counts);
	LWLockRelease(ReplicationSlotControlLock);
}

bool
raft_local_slot_has_consumer(const RaftLocalSlot *slot)
{
	RaftGroup  *group = slot->is_for_failover_slot ? raft_group_find_unlocked(slot->database) : NULL;

	return slot->pid != 0 &&
		(group == NULL || slot->pid != raft_group_worker_pid(group, RAFT_WORKER_SLOT_SYNC));
}

/*
 * Returns true if this element of ReplicationSlotCtl is a slot of the database, and has a consumer.
 */
static bool
is_consumed(ReplicationSlot *shared, Oid database)
{
	RaftLocalSlot *slot;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	slot = shared->in_use ? describe_slot(shared) : NULL;
	LWLockRelease(ReplicationSlotControlLock);
	return slot != NULL && slot->database == database && raft_local_slot_has_consumer(slot);
}

bool
raft_failover_slot_database_has_consumer(Oid database)
{
	RaftTime	deadline = raft_deadline_in(EXIT_WAIT_MS);
	bool		found = false;

	for (int i = 0; i < max_replication_slots && !found; i++)
	{
		ReplicationSlot *shared = &ReplicationSlotCtl->replication_slots[i];

		while ((found = is_consumed(shared, database)) && raft_now() < deadline)
			ConditionVariableTimedSleep(&shared->active_cv, EXIT_WAIT_MS,
										raft_wait_event("RaftSlot"));
	}
	ConditionVariableCancelSleep();
	return found;
}

/*
 * Acquires the local slot of a failover slot.  The slot sync worker also acquires local slots, in order to
 * advance them.  A consumer must not notice that, so we always wait for the worker instead of reporting
 * that the slot is in use.
 */
bool
raft_local_slot_acquire(const char *name, bool waits)
{
	RaftTime	deadline = raft_deadline_in(waits ? 0 : EXIT_WAIT_MS);
	RaftLocalSlot *slot;
	bool		is_refused = false;

	while (raft_local_slot_is_ours(slot = raft_local_slot_find(name)) && slot->pid != 0 &&
		   slot->pid != MyProcPid)
	{
		ReplicationSlot *shared = SearchNamedReplicationSlot(name, true);

		if ((is_refused = raft_local_slot_has_consumer(slot) && raft_remaining_ms(deadline) == 0))
			break;
		if (shared != NULL)
			ConditionVariableTimedSleep(&shared->active_cv, EXIT_WAIT_MS,
										raft_wait_event("RaftSlot"));
	}
	ConditionVariableCancelSleep();
	if (!raft_local_slot_is_ours(slot))
		return false;
	raft_replication_slot_acquire(name, is_refused);
	return true;
}

LogicalDecodingContext *
raft_local_slot_initialize(bool has_snapshot)
{
	int			level = raft_plugin_allow();
	LogicalDecodingContext *context;

	context = raft_create_init_decoding_context(RAFT_EXTENSION, has_snapshot, &raft_local_wal);
	AtEOXact_GUC(true, level);
	InvalidateCatalogSnapshot();	/* do not hold back VACUUM while we wait */
	DecodingContextFindStartpoint(context);
	return context;
}
