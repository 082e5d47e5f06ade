/*-------------------------------------------------------------------------
 *
 * endings.c
 *	  Cleans up a node's local slots when the node is removed or the extension is dropped.
 *
 * No slot sync worker would advance these slots any more, so they would retain WAL forever.  If the group
 * goes on without this node, we drop them.  If the group ends here, we invalidate them instead.  A consumer
 * that found its slot missing might create it again, and PostgreSQL would then mistake the consumer's
 * position for an LSN, and skip all changes before it.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include <signal.h>

#include "catalog/pg_extension.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "util/pg_private.h"

/*
 * The OID of our extension if the current transaction has dropped it, perhaps in an aborted
 * savepoint.
 */
static Oid	dropped_extension = InvalidOid;

void
raft_local_slots_lock(void)
{
	LockDatabaseObject(ExtensionRelationId, InvalidOid, 0, ExclusiveLock);
}

/*
 * Drops or invalidates this database's local slots for failover slots.  We terminate their consumers, as
 * InvalidatePossiblyObsoleteSlot() does, because the consumers may be waiting for our locks.
 */
static void
end_slots(bool drops)
{
	raft_local_slots_lock();
	foreach_ptr(const RaftLocalSlot, slot, raft_local_slots())
	{
		if (raft_local_slot_has_consumer(slot) && slot->pid != MyProcPid)
			(void) kill(slot->pid, SIGTERM);
		if (!raft_local_slot_acquire(NameStr(slot->name), true))
			continue;
		if (drops)
			raft_replication_slot_drop();
		else
		{
			raft_replication_slot_invalidate();
			ReplicationSlotRelease();
		}
	}
}

void
raft_failover_slot_drop_local_slots(void)
{
	end_slots(true);
}

void
raft_failover_slot_object_dropped(Oid class_id, Oid object_id)
{
	if (class_id == ExtensionRelationId && object_id == get_extension_oid(RAFT_EXTENSION, true))
		dropped_extension = object_id;
}

/*
 * Invalidates the local slots if this transaction has dropped the extension.  A change of a slot cannot be
 * rolled back, so we put it off until the commit.
 */
void
raft_failover_slot_xact_event(XactEvent event)
{
	if (OidIsValid(dropped_extension) && event == XACT_EVENT_PRE_COMMIT &&
		get_extension_oid(RAFT_EXTENSION, true) != dropped_extension)
		end_slots(false);
	dropped_extension = InvalidOid;
}
