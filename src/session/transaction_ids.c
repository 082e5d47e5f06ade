/*-------------------------------------------------------------------------
 *
 * transaction_ids.c
 *	  Replaces pg_current_xact_id(), pg_current_snapshot() and pg_xact_status(), so that they
 *	  answer for the group.
 *
 * replication/builtins/README.md explains the ids, the horizon and the rules.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/builtins/xid_segment.h"
#include "replication/builtins/xids.h"
#include "replication/commit/fence.h"
#include "replication/order/order_shmem.h"
#include "replication/order/twophase_hooks.h"
#include "server/tables/committed_xids.h"
#include "server/tables/node.h"
#include "util/execution.h"
#include "util/pg_private.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"
#include "utils/xid8.h"

RAFT_SQL_FUNCTION(raft_sql_current_xact_id);
RAFT_SQL_FUNCTION(raft_sql_current_xact_id_if_assigned);
RAFT_SQL_FUNCTION(raft_sql_current_snapshot);
RAFT_SQL_FUNCTION(raft_sql_xact_status);

/* Returns true if the session is to see the group's transactions, rather than this server's. */
static bool
sees_group(void)
{
	return raft_is_replicating_session() && raft_replicates_database();
}

/*
 * Returns the lowest full xid from which on this server's own pg_xact and MVCC snapshots hold for
 * the group, or RAFT_FENCE_RAISED if they do not: on a follower, or while the applier may still
 * commit a transaction that has aborted here.  Call this after reading them.
 */
static uint64
first_reliable_xid(RaftGroup *group)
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
	if (sees_group() && raft_xids_are_named())
	{
		raft_in_doubt_hooks->add_ids(snapshot, running);
		if (xmax - offset < first_reliable_xid(raft_group_find_unlocked(MyDatabaseId)))
		{
			RaftApplied applied;

			/* The rows that the applier is still storing have an xmin of at least our own. */
			raft_applied_read_as_of(&applied, snapshot);
			xmax = Max(Min(applied.xid_horizon, xmin), FirstNormalTransactionId);
			return make_snapshot(xmax, xmax, running);
		}
	}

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

/* --- pg_xact_status() --- */

/* Returns what this server's pg_xact_status() says of a full xid, which may be NULL. */
static const char *
local_status(FunctionCallInfo fcinfo, uint64 xid)
{
	Datum		status;

	fcinfo->args[0].value = UInt64GetDatum(xid);
	status = pg_xact_status(fcinfo);
	return fcinfo->isnull ? NULL : TextDatumGetCString(status);
}

/* Returns true if the id belongs to one of the group's prepared transactions. */
static bool
is_prepared(uint64 id, Snapshot snapshot)
{
	StringInfo	ids = makeStringInfo();

	raft_in_doubt_hooks->add_ids(snapshot, ids);
	for (int i = 0; i < ids->len / (int) sizeof(uint64); i++)
	{
		if (((uint64 *) ids->data)[i] == id)
			return true;
	}
	return false;
}

/*
 * Returns the status of an id by the entries that this node has applied, or NULL.  "has_ended" says
 * that no later entry can commit it.
 */
static const char *
recorded_status(uint64 id, bool has_ended, Snapshot snapshot)
{
	RaftApplied applied;
	RaftXidRecord record;

	raft_applied_read_as_of(&applied, snapshot);
	record = raft_committed_xids_find(id, &applied, snapshot);
	if (record == RAFT_XID_COMMITTED)
		return "committed";
	if (is_prepared(id, snapshot))
		return "in progress";
	if (record == RAFT_XID_FORGOTTEN || applied.xids_complete == 0 || id < applied.xids_complete)
		return NULL;
	if (has_ended || id < applied.xid_horizon)
		return "aborted";
	return raft_xids_may_be_shown(id, &applied) ? "in progress" : NULL;
}

/* Returns the status of an id as SQL sees it, or NULL if this node cannot know it. */
static const char *
group_status(FunctionCallInfo fcinfo, uint64 id)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	uint64		offset = raft_xids_offset(NULL);
	const char *status = NULL;
	uint64		reliable;
	Snapshot	snapshot;

	/* The special xids, such as FrozenTransactionId, are the same on every node. */
	if (id < FirstNormalTransactionId)
		return local_status(fcinfo, id);
	if (!sees_group())
		return id < offset ? NULL : local_status(fcinfo, id - offset);
	if (raft_xids_is_of_this_term(group, id))
	{
		status = local_status(fcinfo, id - offset);
		if (status == NULL || strcmp(status, "aborted") != 0)
			return status;
	}
	reliable = first_reliable_xid(group);
	if (status != NULL && id - offset >= reliable)
		return status;
	if (!raft_xids_are_named())
		return NULL;

	/* This takes a new MVCC snapshot, which GetLatestSnapshot() refuses in a parallel query. */
	snapshot = RegisterSnapshot(GetCatalogSnapshot(InvalidOid));
	status = recorded_status(id, reliable != RAFT_FENCE_RAISED, snapshot);
	UnregisterSnapshot(snapshot);
	return status;
}

/* Replaces pg_xact_status(). */
Datum
raft_sql_xact_status(PG_FUNCTION_ARGS)
{
	const char *status = group_status(fcinfo, DatumGetUInt64(PG_GETARG_DATUM(0)));

	if (status == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(status));
}
