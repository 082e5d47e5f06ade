/*-------------------------------------------------------------------------
 *
 * endings.c
 *	  What becomes of a node's slots when the node or the extension goes.
 *
 * No slot sync worker would advance them any more, so they would keep WAL for ever.  If the group goes on
 * without this node, they are dropped.  If it ends here, they are invalidated instead: a consumer
 * that missed its slot might create it again, and PostgreSQL would skip all changes before its
 * position, which is no LSN.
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
 * Drops or invalidates the slots.  Their consumers are terminated, as by
 * InvalidatePossiblyObsoleteSlot(): they may be waiting for our locks.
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

/* A change of a slot cannot be rolled back, so it waits for the commit. */
void
raft_failover_slot_xact_event(XactEvent event)
{
	if (OidIsValid(dropped_extension) && event == XACT_EVENT_PRE_COMMIT &&
		get_extension_oid(RAFT_EXTENSION, true) != dropped_extension)
		end_slots(false);
	dropped_extension = InvalidOid;
}
