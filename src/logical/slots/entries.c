/*-------------------------------------------------------------------------
 *
 * entries.c
 *	  The table raft.failover_slots, and the log entries that change it.
 *
 * These changes are log entries of their own, and not part of a transaction, because a change of a
 * replication slot cannot be rolled back, and is allowed in a read-only transaction.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "access/table.h"
#include "access/xact.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "server/tables/table.h"
#include "session/termination.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/pg_lsn.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/uuid.h"

/*
 * How long a WAL sender may wait to get its consumer's position into the log.  It does not serve the
 * consumer during that wait.
 */
#define PLACE_WAIT_MS	250

/* Once a change is committed, we wait at most this long for the applier before we answer the client. */
#define APPLY_WAIT_MS	1000

/* The columns of raft.failover_slots. */
enum
{
	FAILOVER_SLOT_NAME,
	FAILOVER_SLOT_PLUGIN,
	FAILOVER_SLOT_GROUP,
	FAILOVER_SLOT_CREATED,
	FAILOVER_SLOT_CONFIRMED,
	FAILOVER_SLOT_REACHED,
	FAILOVER_SLOT_IS_TEMPORARY,
	FAILOVER_SLOT_IS_LOST,
	FAILOVER_SLOT_COLUMNS
};

/* The data of a RAFT_ENTRY_FAILOVER_SLOT. */
typedef struct Change
{
	RaftFailoverSlotAction action;
	RaftIndex	created;		/* with the name, identifies an existing failover slot */
	XLogRecPtr	position;
	pg_uuid_t	group;
	NameData	name;
	NameData	plugin;
} Change;

/* --- reading --- */

/*
 * Returns copies of all rows of raft.failover_slots, ordered by name.  Each confirmation leaves old row versions,
 * which a sequential scan would have to read.  So we go from one name to the next in the primary key.
 */
static List *
read_rows(Relation table)
{
	/* For a table without a syscache, GetCatalogSnapshot() takes a new snapshot each time. */
	Snapshot	snapshot = RegisterSnapshot(GetCatalogSnapshot(RelationGetRelid(table)));
	List	   *rows = NIL;
	HeapTuple	row;
	ScanKeyData key;
	bool		is_null;

	while ((row = raft_table_last_row(table, &key, rows != NIL ? 1 : 0, snapshot)) != NULL)
	{
		rows = lcons(row, rows);
		ScanKeyInit(&key, FAILOVER_SLOT_NAME + 1, BTLessStrategyNumber, F_NAMELT,
					heap_getattr(row, FAILOVER_SLOT_NAME + 1, RelationGetDescr(table), &is_null));
	}
	UnregisterSnapshot(snapshot);
	return rows;
}

/*
 * Returns all rows of raft.failover_slots.  We report a failover slot as lost if it was created under
 * another group id: raft_recover() and raft_start() begin a new group, whose log may have other entries at
 * the consumer's position.
 */
List *
raft_failover_slots_read(void)
{
	RaftGroup  *group = raft_my_group();
	Relation	table = raft_table_open(&raft_failover_slots_table, AccessShareLock);
	List	   *failover_slots = NIL;

	foreach_tuple(tuple, read_rows(table))
	{
		RaftFailoverSlot *failover_slot = palloc(sizeof(RaftFailoverSlot));
		Datum		values[FAILOVER_SLOT_COLUMNS];
		bool		nulls[FAILOVER_SLOT_COLUMNS];

		raft_table_deform(&raft_failover_slots_table, table, tuple, values, nulls);
		failover_slot->name = *DatumGetName(values[FAILOVER_SLOT_NAME]);
		failover_slot->plugin = *DatumGetName(values[FAILOVER_SLOT_PLUGIN]);
		failover_slot->created = DatumGetUInt64(values[FAILOVER_SLOT_CREATED]);
		failover_slot->confirmed = DatumGetLSN(values[FAILOVER_SLOT_CONFIRMED]);
		failover_slot->reached = DatumGetUInt64(values[FAILOVER_SLOT_REACHED]);
		failover_slot->is_temporary = DatumGetBool(values[FAILOVER_SLOT_IS_TEMPORARY]);
		failover_slot->is_lost = DatumGetBool(values[FAILOVER_SLOT_IS_LOST]) ||
			(group != NULL &&
			 memcmp(DatumGetUUIDP(values[FAILOVER_SLOT_GROUP]), group->group_id, UUID_LEN) != 0);
		failover_slots = lappend(failover_slots, failover_slot);
	}
	table_close(table, AccessShareLock);
	return failover_slots;
}

RaftFailoverSlot *
raft_failover_slot_find(const char *name)
{
	foreach_ptr(RaftFailoverSlot, failover_slot, raft_failover_slots_read())
	{
		if (strcmp(NameStr(failover_slot->name), name) == 0)
			return failover_slot;
	}
	return NULL;
}

/* --- proposing --- */

/* Returns the data of the entry for a change. */
static StringInfo
encode_change(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action, XLogRecPtr position)
{
	StringInfo	data = makeStringInfo();

	pq_sendbyte(data, action);
	pq_sendint64(data, failover_slot->created);
	pq_sendint64(data, position);
	pq_sendbytes(data, (const char *) raft_group_require()->group_id, UUID_LEN);
	appendStringInfo(data, "%s%c%s%c", NameStr(failover_slot->name), '\0', NameStr(failover_slot->plugin), '\0');
	return data;
}

RaftProposalResult
raft_failover_slot_propose(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action, XLogRecPtr position,
						   RaftWaitMode mode)
{
	StringInfo	data = encode_change(failover_slot, action, position);
	RaftProposalResult result;

	raft_propose(raft_group_require(), RAFT_ENTRY_FAILOVER_SLOT, data->data, data->len, mode,
				 mode == RAFT_WAIT_PLACED ? PLACE_WAIT_MS : raft_wait_timeout_ms, &result);
	return result;
}

/*
 * Proposes a change of a failover slot, and waits until it is applied.  We look up the group before we
 * propose: if the node stopped during the wait, the error of raft_group_require() would hide the proposal's
 * outcome.
 */
RaftIndex
raft_failover_slot_change(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action, XLogRecPtr position)
{
	RaftGroup  *group = raft_group_require();
	RaftProposalResult result = raft_failover_slot_propose(failover_slot, action, position, RAFT_WAIT_APPLIED);

	raft_proposal_check(group, &result);
	return result.index;
}

/*
 * Makes the last change of a client's operation on a failover slot.  A client takes an error to mean that
 * nothing has happened, so we must not raise one after the entry is committed.  For example, a subscriber
 * would roll back the end of a table's copy, and then need the dropped slot forever: see
 * process_syncing_tables_for_sync().
 *
 * We wait for the applier only to let the client's next query see the change in the views.  All operations
 * on failover slots do their own waiting, in begin_operation().
 */
void
raft_failover_slot_commit_change(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action,
								 XLogRecPtr position)
{
	RaftGroup  *group = raft_group_require();
	StringInfo	data = encode_change(failover_slot, action, position);
	RaftIndex	index;
	RaftTime	deadline;

	raft_client_protect_result();
	index = raft_propose_committed(group, RAFT_ENTRY_FAILOVER_SLOT, data->data, data->len);
	HOLD_INTERRUPTS();
	deadline = raft_deadline_in(APPLY_WAIT_MS);
	while (raft_group_visible(group) < index && raft_now() < deadline)
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline),
									raft_wait_event("RaftProposalApplier"));
	ConditionVariableCancelSleep();
	QueryCancelPending = false; /* too late to cancel, as in SyncRepWaitForLSN() */
	RESUME_INTERRUPTS();
}

/* --- applying --- */

static Change
decode_change(const RaftEntry *entry)
{
	StringInfoData in = {.data = (char *) entry->data,.len = (int) entry->size};
	Change		change;

	change.action = pq_getmsgbyte(&in);
	change.created = pq_getmsgint64(&in);
	change.position = pq_getmsgint64(&in);
	pq_copymsgbytes(&in, (char *) &change.group, UUID_LEN);
	namestrcpy(&change.name, pq_getmsgrawstring(&in));
	namestrcpy(&change.plugin, pq_getmsgrawstring(&in));
	return change;
}

/*
 * Updates the values of one row of raft.failover_slots for the entry at "index".  We are called for every
 * row, not only for the one that the entry names.  Returns false if the row is to be deleted.
 *
 * No consumer needs this entry itself, so every failover slot that has reached the previous entry advances
 * past this one too.  Otherwise each confirmation would require another confirmation.  We do not raise
 * their confirmed positions, because some consumers assume that they have lost data if the slot is ahead of
 * their own position.
 */
static bool
change_row(Datum *values, const Change *change, RaftIndex index)
{
	bool		has_name = namestrcmp(DatumGetName(values[FAILOVER_SLOT_NAME]), NameStr(change->name)) == 0;
	bool		is_meant = has_name && DatumGetUInt64(values[FAILOVER_SLOT_CREATED]) == change->created;
	XLogRecPtr	confirmed = DatumGetLSN(values[FAILOVER_SLOT_CONFIRMED]);
	RaftIndex	reached = DatumGetUInt64(values[FAILOVER_SLOT_REACHED]);

	if (change->action == RAFT_FAILOVER_SLOT_CREATE ? has_name :
		is_meant && change->action == RAFT_FAILOVER_SLOT_ABANDON)
	{
		if (DatumGetBool(values[FAILOVER_SLOT_IS_TEMPORARY]))
			return false;
	}
	if (is_meant)
		confirmed = Max(confirmed, Min(change->position, raft_position_of(index - 1)));
	if ((reached = Max(reached, raft_index_at(confirmed))) == index - 1)
		reached = index;
	if (is_meant && change->action == RAFT_FAILOVER_SLOT_CONSUME)
		confirmed = Max(confirmed, raft_position_of(reached));
	if (is_meant && change->action == RAFT_FAILOVER_SLOT_PERSIST)
		values[FAILOVER_SLOT_IS_TEMPORARY] = BoolGetDatum(false);
	if (is_meant && change->action == RAFT_FAILOVER_SLOT_LOSE)
		values[FAILOVER_SLOT_IS_LOST] = BoolGetDatum(true);
	values[FAILOVER_SLOT_CONFIRMED] = LSNGetDatum(confirmed);
	values[FAILOVER_SLOT_REACHED] = UInt64GetDatum(reached);
	return !(is_meant && change->action == RAFT_FAILOVER_SLOT_DROP);
}

/*
 * Applies a RAFT_ENTRY_FAILOVER_SLOT.  If its failover slot was dropped or replaced in the meantime, the
 * entry has no effect on that slot.
 */
static void
execute_change(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	Change		change = decode_change(&item->entry);
	Relation	table = raft_table_open(&raft_failover_slots_table, RowExclusiveLock);
	Datum		values[FAILOVER_SLOT_COLUMNS];
	bool		nulls[FAILOVER_SLOT_COLUMNS] = {false};

	foreach_tuple(tuple, read_rows(table))
	{
		Datum		old[FAILOVER_SLOT_COLUMNS];

		raft_table_deform(&raft_failover_slots_table, table, tuple, old, nulls);
		memcpy(values, old, sizeof(old));
		if (!change_row(values, &change, index))
			raft_table_delete(table, &tuple->t_self);
		else if (memcmp(values, old, sizeof(old)) != 0)
			(void) raft_table_update(table, tuple->t_self, values, nulls);
	}
	CommandCounterIncrement();
	if (change.action == RAFT_FAILOVER_SLOT_CREATE && raft_failover_slot_find(NameStr(change.name)) == NULL)
	{
		values[FAILOVER_SLOT_NAME] = NameGetDatum(&change.name);
		values[FAILOVER_SLOT_PLUGIN] = NameGetDatum(&change.plugin);
		values[FAILOVER_SLOT_GROUP] = UUIDPGetDatum(&change.group);
		values[FAILOVER_SLOT_CREATED] = values[FAILOVER_SLOT_REACHED] = UInt64GetDatum(index);
		values[FAILOVER_SLOT_CONFIRMED] = LSNGetDatum(raft_position_of(index));
		values[FAILOVER_SLOT_IS_TEMPORARY] = BoolGetDatum(true);
		values[FAILOVER_SLOT_IS_LOST] = BoolGetDatum(false);
		foreach_ptr(const RaftFailoverSlot, source, raft_failover_slots_read())
		{
			if (source->created != change.position)
				continue;
			values[FAILOVER_SLOT_CONFIRMED] = LSNGetDatum(source->confirmed);
			values[FAILOVER_SLOT_REACHED] = UInt64GetDatum(source->reached);
		}
		raft_table_insert(table, values, nulls);
	}
	table_close(table, NoLock);
}

/*
 * Tells the slot sync worker that a failover slot has come or gone.  A local slot decodes only what commits
 * after its creation.  So for a new failover slot, the applier waits until the local slot exists, unless a
 * session of this leader has already created it.
 */
static void
after_change(RaftGroup *group, RaftIndex index, const RaftBatchEntry *item)
{
	RaftFailoverSlotAction action = decode_change(&item->entry).action;
	bool		is_own = raft_group_role(group) == RAFT_LEADER &&
		raft_group_term(group) == item->entry.term;

	raft_assert(!IsTransactionState()); /* the new slot would wait for us */
	if (action != RAFT_FAILOVER_SLOT_ADVANCE && action != RAFT_FAILOVER_SLOT_CONSUME)
		raft_slot_sync_request(group, action == RAFT_FAILOVER_SLOT_CREATE && !is_own);
}

const RaftKind raft_failover_slot_kind = {RAFT_ENTRY_FAILOVER_SLOT, NULL, execute_change, after_change};
