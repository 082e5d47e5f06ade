/*-------------------------------------------------------------------------
 *
 * leftovers.c
 *	  Removes the temporary objects of a former leader if they keep DDL from being replayed.
 *
 * A temporary view or table can depend on a permanent object, which the new leader then drops or
 * alters.  The entry is committed, so the session must yield, as in a recovery conflict on a
 * standby.  PostgreSQL's error does not say whose objects are in the way, so all of them go.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <signal.h>

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_namespace.h"
#include "miscadmin.h"
#include "replication/apply/kinds.h"
#include "storage/proc.h"
#include "util/catalog_rows.h"

/* A crash leaves temporary objects without a session. */
static void
end_session(Oid schema)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		int			pid = proc->pid;

		if (pid == 0 || proc->databaseId != MyDatabaseId || proc->tempNamespaceId != schema)
			continue;
		ereport(LOG,
				(errmsg("terminating process %d, whose temporary objects may block the Raft applier",
						pid)));
		(void) kill(pid, SIGTERM);
	}
}

/* The session does the same as it exits; the lock of the schema lets one of us go first. */
static void
empty_schema(Oid oid)
{
	ObjectAddress schema = {NamespaceRelationId, oid, 0};

	performDeletion(&schema, DROP_CASCADE,
					PERFORM_DELETION_INTERNAL | PERFORM_DELETION_QUIETLY |
					PERFORM_DELETION_SKIP_ORIGINAL | PERFORM_DELETION_SKIP_EXTENSIONS);
	CommandCounterIncrement();
}

/* PostgreSQL refuses to drop what they depend on, and to alter or read them. */
static bool
may_have_blocked(RaftIndex index)
{
	RaftApplierStatus applier;

	raft_group_get_applier(raft_group_find_unlocked(MyDatabaseId), &applier);
	return applier.last_error[0] != '\0' && applier.error_index == index &&
		(applier.last_error_code == ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST ||
		 applier.last_error_code == ERRCODE_FEATURE_NOT_SUPPORTED);
}

void
raft_leftovers_remove(RaftIndex index)
{
	ListCell   *cell;

	if (!may_have_blocked(index))
		return;
	foreach(cell, raft_catalog_rows(NamespaceRelationId, InvalidOid, 0, InvalidOid, NULL))
	{
		Oid			schema = ((Form_pg_namespace) GETSTRUCT((HeapTuple) lfirst(cell)))->oid;

		if (!isOtherTempNamespace(schema) ||
			raft_catalog_dependents(NamespaceRelationId, schema) == NIL)
			continue;
		end_session(schema);
		empty_schema(schema);
	}
}
