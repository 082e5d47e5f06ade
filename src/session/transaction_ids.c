/*-------------------------------------------------------------------------
 *
 * transaction_ids.c
 *	  Replaces pg_current_xact_id() and pg_current_snapshot(), to answer for the group.
 *
 * replication/builtins/README.md explains the ids, the horizon and the rules.
 *
 *-------------------------------------------------------------------------
 */
#include "session/transaction_ids.h"

#include "access/xact.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/builtins/xids.h"
#include "replication/commit/fence.h"
#include "replication/order/order_shmem.h"
#include "replication/order/twophase_hooks.h"
#include "server/tables/committed_xids.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "util/execution.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"
#include "utils/xid8.h"

RAFT_SQL_FUNCTION(raft_sql_current_xact_id);
RAFT_SQL_FUNCTION(raft_sql_current_xact_id_if_assigned);
RAFT_SQL_FUNCTION(raft_sql_current_snapshot);

bool
raft_sees_group_xids(void)
{
	return raft_is_replicating_session() && raft_replicates_database();
}

uint64
raft_first_reliable_xid(RaftGroup *group)
{
	pg_read_barrier();
	return !raft_xids_are_ready(group) || raft_order_has_orphan(group) ? RAFT_FENCE_RAISED :
		raft_order_fence(group);
}

/* --- pg_current_xact_id() --- */

/* Replaces pg_current_xact_id(). */
Datum
raft_sql_current_xact_id(PG_FUNCTION_ARGS)
{
	uint64		id;

	raft_fence_before_ids(false);
	id = DatumGetUInt64(pg_current_xact_id(fcinfo)) + raft_xids_offset(NULL);
	raft_xids_set_requested();
	raft_xids_show(id);
	PG_RETURN_UINT64(id);
}

/* Replaces pg_current_xact_id_if_assigned(). */
Datum
raft_sql_current_xact_id_if_assigned(PG_FUNCTION_ARGS)
{
	if (!TransactionIdIsValid(GetTopTransactionIdIfAny()))
		PG_RETURN_NULL();
	return raft_sql_current_xact_id(fcinfo);
}

/* --- pg_current_snapshot() --- */

/*
 * Returns a pg_snapshot in which the ids from xmax on, and those in the array "running", have not
 * ended.  Its xmin is at most the given one.
 */
static Datum
make_snapshot(uint64 xmin, uint64 xmax, StringInfo running)
{
	uint64	   *ids = (uint64 *) running->data;
	int			n = raft_sort_xids(running);
	StringInfo	message = makeStringInfo();

	while (n > 0 && ids[n - 1] >= xmax)
		n--;
	pq_sendint32(message, n);
	pq_sendint64(message, Min(xmin, n > 0 ? ids[0] : xmax));
	pq_sendint64(message, xmax);
	for (int i = 0; i < n; i++)
		pq_sendint64(message, ids[i]);
	return DirectFunctionCall1(pg_snapshot_recv, PointerGetDatum(message));
}

/* Replaces pg_current_snapshot(). */
Datum
raft_sql_current_snapshot(PG_FUNCTION_ARGS)
{
	Snapshot	snapshot = GetActiveSnapshot();
	StringInfo	running = makeStringInfo();
	uint64		floor;
	uint64		offset;
	uint64		xmax;
	uint64		xmin;

	raft_fence_before_ids(true);
	raft_xids_set_requested();
	offset = raft_xids_offset(&floor);
	xmax = raft_full_xid(snapshot->xmax) + offset;
	xmin = xmax - (snapshot->xmax - snapshot->xmin);
	if (raft_sees_group_xids() && raft_has_version_1_1())
	{
		raft_in_doubt_hooks->add_ids(snapshot, running);
		if (xmax - offset < raft_first_reliable_xid(raft_group_find_unlocked(MyDatabaseId)))
		{
			RaftApplied applied;

			/*
			 * The rows that the applier is still storing have an xmin of at least our own.  That
			 * does not matter where raft_check_xmin_read() refuses to show it.
			 */
			raft_applied_read_as_of(&applied, snapshot);
			xmax = raft_xids_are_out_of_reach(&applied) ? applied.xid_horizon :
				Max(Min(applied.xid_horizon, xmin), FirstNormalTransactionId);
			return make_snapshot(xmax, xmax, running);
		}
	}
	raft_xids_show_bound(xmax);

	/*
	 * Leave out the running transactions below "floor".  The write fence prevents them from
	 * committing replicated rows, and in such rows their ids stand for those of earlier leaders.
	 */
	for (uint32 i = 0; i < snapshot->xcnt; i++)
	{
		uint64		id = xmax - (snapshot->xmax - snapshot->xip[i]);

		if (id >= floor)
			appendBinaryStringInfo(running, (char *) &id, sizeof(id));
	}
	return make_snapshot(Max(xmin, floor), xmax, running);
}
