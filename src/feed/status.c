/*-------------------------------------------------------------------------
 *
 * status.c
 *	  Shows the state of feeds: in pg_replication_slots, and to raft_check().
 *
 *-------------------------------------------------------------------------
 */
#include "feed/internal.h"

#include "catalog/pg_type.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/pg_lsn.h"

RAFT_SQL_FUNCTION(raft_sql_slot_column);
RAFT_SQL_FUNCTION(raft_sql_unserved_slots);

/* --- the feeds that this node could not serve --- */

/* The keeper names at most this many feeds. */
#define MAX_UNSERVED	64

/* A part of the group's shared memory.  Only the keeper writes it. */
struct RaftUnserved
{
	pg_atomic_uint64 created[MAX_UNSERVED]; /* RaftFeed.created of these feeds, or 0 */
};

static void
init_unserved(void *memory)
{
	for (int i = 0; i < MAX_UNSERVED; i++)
		pg_atomic_init_u64(&((RaftUnserved *) memory)->created[i], 0);
}

static void
reset_unserved(RaftGroup *group)
{
	raft_unserved_publish(group, NIL);
}

const RaftGroupPart raft_unserved_part = {
	.pointer = offsetof(RaftGroup, unserved),.size = sizeof(RaftUnserved),
	.init = init_unserved,.reset = reset_unserved
};

void
raft_unserved_publish(RaftGroup *group, const List *feeds)
{
	for (int i = 0; i < MAX_UNSERVED; i++)
		pg_atomic_write_u64(&group->unserved->created[i],
							i < list_length(feeds) ? ((RaftFeed *) list_nth(feeds, i))->created : 0);
	raft_group_set_n_unserved(group, list_length(feeds));
}

/* Implements raft.unserved_slots(), which returns the names of these feeds. */
Datum
raft_sql_unserved_slots(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	RaftGroup  *group = raft_my_group();

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	foreach_ptr(RaftFeed, feed, group != NULL ? raft_feeds_read() : NIL)
	{
		for (int i = 0; i < MAX_UNSERVED; i++)
		{
			if (pg_atomic_read_u64(&group->unserved->created[i]) == feed->created)
				tuplestore_putvalues(result->setResult, result->setDesc,
									 &(Datum) {NameGetDatum(&feed->name)}, &(bool) {false});
		}
	}
	return (Datum) 0;
}

/* --- pg_replication_slots --- */

/*
 * Returns what a role that sees positions gets for an LSN of a slot.  "feed" is NULL for other slots.
 * Their LSNs are shifted, so that the difference to pg_current_wal_lsn() is their lag in bytes.
 *
 * Debezium insists that restart_lsn precedes its own position.  A connected consumer also confirms the
 * entries that store its confirmations, which only RaftFeed.reached reflects.
 */
static XLogRecPtr
show_lsn(const RaftLocalSlot *slot, const RaftFeed *feed, bool is_restart, XLogRecPtr lsn)
{
	if (feed == NULL)
		return raft_current_position() - (GetXLogWriteRecPtr() - lsn);
	if (is_restart)
		return raft_position_of(raft_index_at(feed->confirmed) - 1);
	return Max(feed->confirmed, raft_local_slot_has_consumer(slot) ? raft_position_of(feed->reached) : 0);
}

/*
 * Implements raft.slot_column(slot_name, column_name, value), through which the planner passes some
 * columns of pg_replication_slots.  For all roles, it hides that the keeper has acquired a slot.
 */
Datum
raft_sql_slot_column(PG_FUNCTION_ARGS)
{
	const RaftLocalSlot *slot = raft_preloaded ? raft_local_slot_find(NameStr(*PG_GETARG_NAME(0))) : NULL;
	Oid			type = get_fn_expr_argtype(fcinfo->flinfo, 2);
	RaftFeed   *feed;

	if (slot != NULL && slot->is_for_feed && (type == BOOLOID || type == INT4OID) &&
		!raft_local_slot_has_consumer(slot))
	{
		fcinfo->isnull = type == INT4OID;
		PG_RETURN_BOOL(false);
	}
	if (slot == NULL || !raft_sees_positions())
		PG_RETURN_DATUM(PG_GETARG_DATUM(2));
	feed = raft_local_slot_is_ours(slot) ? raft_feed_find(NameStr(slot->name)) : NULL;
	if (type == PG_LSNOID)
		PG_RETURN_LSN(show_lsn(slot, feed, strcmp(TextDatumGetCString(PG_GETARG_DATUM(1)), "restart_lsn") == 0,
							   PG_GETARG_LSN(2)));
	PG_RETURN_DATUM(type == NAMEOID && feed != NULL ? NameGetDatum(&feed->plugin) : PG_GETARG_DATUM(2));
}
