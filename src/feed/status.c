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

/* What raft_check() says about a node with each problem. */
static const char *const reasons[] = {
	[RAFT_FEED_LOW_WAL_LEVEL] = "Its wal_level is not logical.",
	[RAFT_FEED_NO_SLOT] = "It has not created the slot: max_replication_slots is too low, or a transaction is still open.",
	[RAFT_FEED_NAME_TAKEN] = "Its server has another slot of this name.",
	[RAFT_FEED_NO_PLUGIN] = "The output plugin is not installed there, or not in output_plugin_libraries.",
	[RAFT_FEED_GAP] = "It lacks changes that the consumer has not confirmed."
};

/* A part of the group's shared memory.  Only the keeper writes it. */
struct RaftUnserved
{
	/* RaftFeed.created * lengthof(reasons) + RaftFeedProblem for each of these feeds, or 0 */
	pg_atomic_uint64 feeds[MAX_UNSERVED];
};

static void
init_unserved(void *memory)
{
	for (int i = 0; i < MAX_UNSERVED; i++)
		pg_atomic_init_u64(&((RaftUnserved *) memory)->feeds[i], 0);
}

static void
reset_unserved(RaftGroup *group)
{
	raft_unserved_publish(group, NIL, NULL);
}

const RaftGroupPart raft_unserved_part = {
	.pointer = offsetof(RaftGroup, unserved),.size = sizeof(RaftUnserved),
	.init = init_unserved,.reset = reset_unserved
};

void
raft_unserved_publish(RaftGroup *group, const List *feeds,
					  RaftFeedProblem (*find_problem) (const RaftFeed *feed))
{
	int			n = 0;

	foreach_ptr(const RaftFeed, feed, feeds)
	{
		RaftFeedProblem problem = find_problem(feed);

		if (problem != RAFT_FEED_SERVED && n < MAX_UNSERVED)
			pg_atomic_write_u64(&group->unserved->feeds[n++],
								feed->created * lengthof(reasons) + problem);
	}
	raft_group_set_n_unserved(group, n);
	while (n < MAX_UNSERVED)
		pg_atomic_write_u64(&group->unserved->feeds[n++], 0);
}

/* Returns the reason that the keeper has published for a feed, or NULL. */
static const char *
published_reason(RaftGroup *group, const RaftFeed *feed)
{
	for (int i = 0; i < MAX_UNSERVED; i++)
	{
		uint64		published = pg_atomic_read_u64(&group->unserved->feeds[i]);

		if (published / lengthof(reasons) == feed->created)
			return reasons[published % lengthof(reasons)];
	}
	return NULL;
}

/* Implements raft.unserved_slots(), which returns these feeds and the lost ones. */
Datum
raft_sql_unserved_slots(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	RaftGroup  *group = raft_my_group();

	InitMaterializedSRF(fcinfo, 0);
	foreach_ptr(RaftFeed, feed, group != NULL ? raft_feeds_read() : NIL)
	{
		const char *reason = feed->is_lost ?
			"It has exceeded a limit such as max_slot_wal_keep_size, or the group has begun anew." :
			published_reason(group, feed);
		Datum		values[] = {NameGetDatum(&feed->name), BoolGetDatum(feed->is_lost), 0};
		bool		nulls[lengthof(values)] = {false};

		if (reason == NULL || feed->is_temporary)
			continue;
		values[2] = CStringGetTextDatum(reason);
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}

/* --- pg_replication_slots --- */

/*
 * Returns what a role that sees positions gets for an LSN of a slot.  "feed" is NULL for other
 * slots.  Their LSNs are shifted, so that the difference to pg_current_wal_lsn() is their lag in
 * bytes.
 *
 * Debezium insists that restart_lsn precedes its own position.  A connected consumer also confirms
 * the entries that store its confirmations, which only RaftFeed.reached reflects.
 */
static XLogRecPtr
show_lsn(const RaftLocalSlot *slot, const RaftFeed *feed, bool is_restart, XLogRecPtr lsn)
{
	if (feed == NULL)
		return raft_current_position() - (GetXLogWriteRecPtr() - lsn);
	if (is_restart)
		return raft_position_of(raft_index_at(feed->confirmed) - 1);
	return Max(feed->confirmed,
			   raft_local_slot_has_consumer(slot) ? raft_position_of(feed->reached) : 0);
}

/*
 * Implements raft.slot_column(slot_name, column_name, value), through which the planner passes some
 * columns of pg_replication_slots.  For all roles, it hides that the keeper has acquired a slot.
 *
 * pg_upgrade is told that our slots are temporary, so that it leaves them behind.  From PostgreSQL
 * 17 on, it would otherwise insist that each has consumed all WAL, which is never so while the
 * group works.
 */
Datum
raft_sql_slot_column(PG_FUNCTION_ARGS)
{
	const RaftLocalSlot *slot = raft_preloaded ?
		raft_local_slot_find(NameStr(*PG_GETARG_NAME(0))) : NULL;
	const char *column = TextDatumGetCString(PG_GETARG_DATUM(1));
	Oid			type = get_fn_expr_argtype(fcinfo->flinfo, 2);
	RaftFeed   *feed;

	if (strcmp(column, "temporary") == 0 && type == BOOLOID)
		PG_RETURN_BOOL(PG_GETARG_BOOL(2) || (IsBinaryUpgrade && slot != NULL && slot->is_for_feed));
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
		PG_RETURN_LSN(show_lsn(slot, feed, strcmp(column, "restart_lsn") == 0, PG_GETARG_LSN(2)));
	PG_RETURN_DATUM(type == NAMEOID && feed != NULL ?
					NameGetDatum(&feed->plugin) : PG_GETARG_DATUM(2));
}
