/*-------------------------------------------------------------------------
 *
 * entries.c
 *	  The table raft.feeds, and the log entries that change it.
 *
 * These are entries of their own, and no transactions, because a change of a slot cannot be rolled
 * back, and is allowed in a read-only transaction.
 *
 *-------------------------------------------------------------------------
 */
#include "feed/internal.h"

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

/* How long a WAL sender may neglect its consumer in order to get a position into the log. */
#define PLACE_WAIT_MS	250

/* How long the answer to a committed change waits for the applier. */
#define APPLY_WAIT_MS	1000

/* The columns of raft.feeds. */
enum
{
	FEED_NAME,
	FEED_PLUGIN,
	FEED_GROUP,
	FEED_CREATED,
	FEED_CONFIRMED,
	FEED_REACHED,
	FEED_IS_TEMPORARY,
	FEED_IS_LOST,
	FEED_COLUMNS
};

/* The data of a RAFT_ENTRY_FEED. */
typedef struct Change
{
	RaftFeedAction action;
	RaftIndex	created;		/* with the name, identifies an existing feed */
	XLogRecPtr	position;
	pg_uuid_t	group;
	NameData	name;
	NameData	plugin;
} Change;

/* --- reading --- */

/*
 * Returns copies of all rows of raft.feeds, ordered by name.  Each confirmation leaves old row versions,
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
		ScanKeyInit(&key, FEED_NAME + 1, BTLessStrategyNumber, F_NAMELT,
					heap_getattr(row, FEED_NAME + 1, RelationGetDescr(table), &is_null));
	}
	UnregisterSnapshot(snapshot);
	return rows;
}

/*
 * A feed of another group is lost: raft_recover() and raft_start() begin a new group, whose log may
 * have other entries at the consumer's position.
 */
List *
raft_feeds_read(void)
{
	RaftGroup  *group = raft_my_group();
	Relation	table = raft_table_open(&raft_feeds_table, AccessShareLock);
	List	   *feeds = NIL;

	foreach_tuple(tuple, read_rows(table))
	{
		RaftFeed   *feed = palloc(sizeof(RaftFeed));
		Datum		values[FEED_COLUMNS];
		bool		nulls[FEED_COLUMNS];

		raft_table_deform(&raft_feeds_table, table, tuple, values, nulls);
		feed->name = *DatumGetName(values[FEED_NAME]);
		feed->plugin = *DatumGetName(values[FEED_PLUGIN]);
		feed->created = DatumGetUInt64(values[FEED_CREATED]);
		feed->confirmed = DatumGetLSN(values[FEED_CONFIRMED]);
		feed->reached = DatumGetUInt64(values[FEED_REACHED]);
		feed->is_temporary = DatumGetBool(values[FEED_IS_TEMPORARY]);
		feed->is_lost = DatumGetBool(values[FEED_IS_LOST]) ||
			(group != NULL &&
			 memcmp(DatumGetUUIDP(values[FEED_GROUP]), group->group_id, UUID_LEN) != 0);
		feeds = lappend(feeds, feed);
	}
	table_close(table, AccessShareLock);
	return feeds;
}

RaftFeed *
raft_feed_find(const char *name)
{
	foreach_ptr(RaftFeed, feed, raft_feeds_read())
	{
		if (strcmp(NameStr(feed->name), name) == 0)
			return feed;
	}
	return NULL;
}

/* --- proposing --- */

/* Returns the data of the entry for a change. */
static StringInfo
encode_change(const RaftFeed *feed, RaftFeedAction action, XLogRecPtr position)
{
	StringInfo	data = makeStringInfo();

	pq_sendbyte(data, action);
	pq_sendint64(data, feed->created);
	pq_sendint64(data, position);
	pq_sendbytes(data, (const char *) raft_group_require()->group_id, UUID_LEN);
	appendStringInfo(data, "%s%c%s%c", NameStr(feed->name), '\0', NameStr(feed->plugin), '\0');
	return data;
}

RaftProposalResult
raft_feed_propose(const RaftFeed *feed, RaftFeedAction action, XLogRecPtr position,
				  RaftWaitMode mode)
{
	StringInfo	data = encode_change(feed, action, position);
	RaftProposalResult result;

	raft_propose(raft_group_require(), RAFT_ENTRY_FEED, data->data, data->len, mode,
				 mode == RAFT_WAIT_PLACED ? PLACE_WAIT_MS : raft_wait_timeout_ms, &result);
	return result;
}

/* Finds the group first: if the node stops during the wait, raft_group_require() would hide the outcome. */
RaftIndex
raft_feed_change(const RaftFeed *feed, RaftFeedAction action, XLogRecPtr position)
{
	RaftGroup  *group = raft_group_require();
	RaftProposalResult result = raft_feed_propose(feed, action, position, RAFT_WAIT_APPLIED);

	raft_proposal_check(group, &result);
	return result.index;
}

/*
 * A client takes an error to mean that nothing has happened.  A subscriber then rolls back the end
 * of a table's copy, and needs the dropped slot for ever: see process_syncing_tables_for_sync().
 *
 * The wait for the applier only lets the client's next query see the change in the views.  All
 * operations on feeds wait by themselves, in begin_operation().
 */
void
raft_feed_commit_change(const RaftFeed *feed, RaftFeedAction action, XLogRecPtr position)
{
	RaftGroup  *group = raft_group_require();
	StringInfo	data = encode_change(feed, action, position);
	RaftIndex	index;
	RaftTime	deadline;

	raft_client_protect_result();
	index = raft_propose_committed(group, RAFT_ENTRY_FEED, data->data, data->len);
	HOLD_INTERRUPTS();
	deadline = raft_deadline_in(APPLY_WAIT_MS);
	while (raft_group_visible(group) < index && raft_now() < deadline)
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline),
									raft_wait_event("RaftProposalApplier"));
	ConditionVariableCancelSleep();
	QueryCancelPending = false; /* it comes too late, as in SyncRepWaitForLSN() */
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
 * Updates the values of any row of raft.feeds for the entry at "index".  Returns false if the row
 * is to be deleted.
 *
 * No consumer needs this entry itself, so all feeds that have reached it pass it.  Otherwise each
 * confirmation would call for another.  Their confirmed positions stay, because some consumers take
 * a slot that is ahead of their own position for a loss of data.
 */
static bool
change_row(Datum *values, const Change *change, RaftIndex index)
{
	bool		has_name = namestrcmp(DatumGetName(values[FEED_NAME]), NameStr(change->name)) == 0;
	bool		is_meant = has_name && DatumGetUInt64(values[FEED_CREATED]) == change->created;
	XLogRecPtr	confirmed = DatumGetLSN(values[FEED_CONFIRMED]);
	RaftIndex	reached = DatumGetUInt64(values[FEED_REACHED]);

	if (change->action == RAFT_FEED_CREATE ? has_name :
		is_meant && change->action == RAFT_FEED_ABANDON)
	{
		if (DatumGetBool(values[FEED_IS_TEMPORARY]))
			return false;
	}
	if (is_meant)
		confirmed = Max(confirmed, Min(change->position, raft_position_of(index - 1)));
	if ((reached = Max(reached, raft_index_at(confirmed))) == index - 1)
		reached = index;
	if (is_meant && change->action == RAFT_FEED_CONSUME)
		confirmed = Max(confirmed, raft_position_of(reached));
	if (is_meant && change->action == RAFT_FEED_PERSIST)
		values[FEED_IS_TEMPORARY] = BoolGetDatum(false);
	if (is_meant && change->action == RAFT_FEED_LOSE)
		values[FEED_IS_LOST] = BoolGetDatum(true);
	values[FEED_CONFIRMED] = LSNGetDatum(confirmed);
	values[FEED_REACHED] = UInt64GetDatum(reached);
	return !(is_meant && change->action == RAFT_FEED_DROP);
}

/* Applies a RAFT_ENTRY_FEED.  One that comes too late for its feed has no effect on it. */
static void
execute_change(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	Change		change = decode_change(&item->entry);
	Relation	table = raft_table_open(&raft_feeds_table, RowExclusiveLock);
	Datum		values[FEED_COLUMNS];
	bool		nulls[FEED_COLUMNS] = {false};

	foreach_tuple(tuple, read_rows(table))
	{
		Datum		old[FEED_COLUMNS];

		raft_table_deform(&raft_feeds_table, table, tuple, old, nulls);
		memcpy(values, old, sizeof(old));
		if (!change_row(values, &change, index))
			raft_table_delete(table, &tuple->t_self);
		else if (memcmp(values, old, sizeof(old)) != 0)
			(void) raft_table_update(table, tuple->t_self, values, nulls);
	}
	CommandCounterIncrement();
	if (change.action == RAFT_FEED_CREATE && raft_feed_find(NameStr(change.name)) == NULL)
	{
		values[FEED_NAME] = NameGetDatum(&change.name);
		values[FEED_PLUGIN] = NameGetDatum(&change.plugin);
		values[FEED_GROUP] = UUIDPGetDatum(&change.group);
		values[FEED_CREATED] = values[FEED_REACHED] = UInt64GetDatum(index);
		values[FEED_CONFIRMED] = LSNGetDatum(raft_position_of(index));
		values[FEED_IS_TEMPORARY] = BoolGetDatum(true);
		values[FEED_IS_LOST] = BoolGetDatum(false);
		raft_table_insert(table, values, nulls);
	}
	table_close(table, NoLock);
}

/*
 * Tells the keeper that a feed has come or gone.  A slot decodes only what commits after its
 * creation, so the applier waits for that of a new feed, unless a session of this leader has made
 * it.
 */
static void
after_change(RaftGroup *group, RaftIndex index, const RaftBatchEntry *item)
{
	RaftFeedAction action = decode_change(&item->entry).action;
	bool		is_own = raft_group_role(group) == RAFT_LEADER &&
		raft_group_term(group) == item->entry.term;

	raft_assert(!IsTransactionState()); /* the new slot would wait for us */
	if (action != RAFT_FEED_ADVANCE && action != RAFT_FEED_CONSUME)
		raft_keeper_request(group, action == RAFT_FEED_CREATE && !is_own);
}

const RaftKind raft_feed_kind = {RAFT_ENTRY_FEED, NULL, execute_change, after_change};
