/*-------------------------------------------------------------------------
 *
 * status.c
 *	  Shows the state of failover slots: in pg_replication_slots, and to raft_check().
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/pg_lsn.h"

RAFT_SQL_FUNCTION(raft_sql_slot_column);
RAFT_SQL_FUNCTION(raft_sql_unserved_slots);

/* --- the failover slots that this node could not serve --- */

/* The slot sync worker reports at most this many failover slots that this node could not serve. */
#define MAX_UNSERVED	64

/* What raft_check() says about a node with each problem. */
static const char *const reasons[] = {
	[RAFT_FAILOVER_SLOT_LOW_WAL_LEVEL] = "Its wal_level is not logical.",
	[RAFT_FAILOVER_SLOT_NO_SLOT] = "It has not created the slot: max_replication_slots is too low, or a transaction is still open.",
	[RAFT_FAILOVER_SLOT_NAME_TAKEN] = "Its server has another slot of this name.",
	[RAFT_FAILOVER_SLOT_NO_PLUGIN] = "The output plugin is not installed there, or not in output_plugin_libraries.",
	[RAFT_FAILOVER_SLOT_GAP] = "It does not have changes that the consumer has not confirmed."
};

/*
 * The failover slots that this node could not serve.  This is a part of the group's shared memory, and only
 * the slot sync worker writes it.
 */
struct RaftUnserved
{
	/*
	 * RaftFailoverSlot.created * lengthof(reasons) + RaftFailoverSlotProblem for each of these
	 * failover slots, or 0
	 */
	pg_atomic_uint64 failover_slots[MAX_UNSERVED];
};

static void
init_unserved(void *memory)
{
	for (int i = 0; i < MAX_UNSERVED; i++)
		pg_atomic_init_u64(&((RaftUnserved *) memory)->failover_slots[i], 0);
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
raft_unserved_publish(RaftGroup *group, const List *failover_slots,
					  RaftFailoverSlotProblem (*find_problem) (const RaftFailoverSlot *failover_slot))
{
	int			n = 0;

	foreach_ptr(const RaftFailoverSlot, failover_slot, failover_slots)
	{
		RaftFailoverSlotProblem problem = find_problem(failover_slot);

		if (problem != RAFT_FAILOVER_SLOT_SERVED && n < MAX_UNSERVED)
			pg_atomic_write_u64(&group->unserved->failover_slots[n++],
								failover_slot->created * lengthof(reasons) + problem);
	}
	raft_group_set_n_unserved(group, n);
	while (n < MAX_UNSERVED)
		pg_atomic_write_u64(&group->unserved->failover_slots[n++], 0);
}

/* Returns the reason that the slot sync worker has published for a failover slot, or NULL. */
static const char *
published_reason(RaftGroup *group, const RaftFailoverSlot *failover_slot)
{
	for (int i = 0; i < MAX_UNSERVED; i++)
	{
		uint64		published = pg_atomic_read_u64(&group->unserved->failover_slots[i]);

		if (published / lengthof(reasons) == failover_slot->created)
			return reasons[published % lengthof(reasons)];
	}
	return NULL;
}

/*
 * Implements raft.unserved_slots(), which returns the failover slots that this node could not serve, and
 * the lost ones.
 */
Datum
raft_sql_unserved_slots(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	RaftGroup  *group = raft_my_group();

	InitMaterializedSRF(fcinfo, 0);
	foreach_ptr(RaftFailoverSlot, failover_slot, group != NULL ? raft_failover_slots_read() : NIL)
	{
		const char *reason = failover_slot->is_lost ?
			"It has exceeded a limit such as max_slot_wal_keep_size, or the group was recovered or bootstrapped again." :
			published_reason(group, failover_slot);
		Datum		values[] = {NameGetDatum(&failover_slot->name), BoolGetDatum(failover_slot->is_lost), 0};
		bool		nulls[lengthof(values)] = {false};

		if (reason == NULL || failover_slot->is_temporary)
			continue;
		values[2] = CStringGetTextDatum(reason);
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}

/* --- pg_replication_slots --- */

/*
 * Returns the value that a session with positions sees for an LSN column of pg_replication_slots.
 * "failover_slot" is NULL for an ordinary slot.  We shift the LSNs of such a slot, so that their difference
 * from pg_current_wal_lsn() is still the lag in bytes.
 *
 * Debezium insists that restart_lsn precedes its own position.  A connected consumer also confirms
 * the entries that store its confirmations, which only RaftFailoverSlot.reached reflects.
 */
static XLogRecPtr
show_lsn(const RaftLocalSlot *slot, const RaftFailoverSlot *failover_slot, bool is_restart, XLogRecPtr lsn)
{
	/* But the consumer of an ordinary slot compares them with the LSNs in its stream. */
	if (failover_slot == NULL && slot->database == MyDatabaseId && !raft_is_replication_role() &&
		has_rolreplication(GetOuterUserId()) &&
		!is_member_of_role(GetOuterUserId(), ROLE_PG_MONITOR))
		return lsn;
	if (failover_slot == NULL)
		return raft_shift_lsn(lsn, OidIsValid(slot->database));
	if (is_restart)
		return raft_position_of(raft_index_at(failover_slot->confirmed) - 1);
	return Max(failover_slot->confirmed,
			   raft_local_slot_has_consumer(slot) ? raft_position_of(failover_slot->reached) : 0);
}

/*
 * Implements raft.slot_column(slot_name, column_name, value).  We make the planner wrap some columns of
 * pg_replication_slots in a call of this function, which returns what the view should show instead of "value".
 * For example, a slot does not look active just because our slot sync worker has acquired it.
 *
 * We tell pg_upgrade that our slots are temporary, so that it leaves them behind.  From PostgreSQL 17 on,
 * it would otherwise insist that each has consumed all WAL, which is never true while the group is running.
 */
Datum
raft_sql_slot_column(PG_FUNCTION_ARGS)
{
	const RaftLocalSlot *slot = raft_preloaded ?
		raft_local_slot_find(NameStr(*PG_GETARG_NAME(0))) : NULL;
	const char *column = TextDatumGetCString(PG_GETARG_DATUM(1));
	Oid			type = get_fn_expr_argtype(fcinfo->flinfo, 2);
	RaftFailoverSlot *failover_slot;

	if (strcmp(column, "temporary") == 0 && type == BOOLOID)
		PG_RETURN_BOOL(PG_GETARG_BOOL(2) || (IsBinaryUpgrade && slot != NULL && slot->is_for_failover_slot));
	if (slot != NULL && slot->is_for_failover_slot && (type == BOOLOID || type == INT4OID) &&
		!raft_local_slot_has_consumer(slot))
	{
		fcinfo->isnull = type == INT4OID;
		PG_RETURN_BOOL(false);
	}
	if (slot == NULL || !raft_sees_positions())
		PG_RETURN_DATUM(PG_GETARG_DATUM(2));
	failover_slot = raft_local_slot_is_ours(slot) ? raft_failover_slot_find(NameStr(slot->name)) : NULL;
	if (type == PG_LSNOID)
		PG_RETURN_LSN(show_lsn(slot, failover_slot, strcmp(column, "restart_lsn") == 0, PG_GETARG_LSN(2)));
	PG_RETURN_DATUM(type == NAMEOID && failover_slot != NULL ?
					NameGetDatum(&failover_slot->plugin) : PG_GETARG_DATUM(2));
}
