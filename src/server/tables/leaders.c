/*-------------------------------------------------------------------------
 *
 * leaders.c
 *	  The table raft.leaders: which node has led in which term, and why.
 *
 * Each node adds a row when it applies the first entry of a term, in which the new leader has
 * described its election.  So the history costs a failover no further entry and no flush.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/xact.h"
#include "mb/pg_wchar.h"
#include "server/tables/format_0.h"
#include "server/tables/leaders.h"
#include "server/tables/table.h"
#include "util/catch_errors.h"
#include "util/injection_point.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/* Columns of raft.leaders (raft_leaders_table). */
enum
{
	LEADER_TERM,
	LEADER_NODE,
	LEADER_ELECTED_AT,
	LEADER_REASON
};

/* Number of rows that raft.leaders keeps. */
#define MAX_LEADERS		(raft_injected("short_history") ? 3 : 1000)

/* Deletes the row with the lowest term if the table has no room for another one. */
static void
make_room(Relation relation)
{
	TableScanDesc scan = raft_beginscan(relation, SnapshotSelf);
	HeapTuple	tuple;
	ItemPointerData oldest = {0};
	int64		oldest_term = PG_INT64_MAX;
	int			n = 0;

	for (; (tuple = heap_getnext(scan, ForwardScanDirection)) != NULL; n++)
	{
		bool		is_null;
		int64		term = DatumGetInt64(heap_getattr(tuple, LEADER_TERM + 1, RelationGetDescr(relation),
													  &is_null));

		if (term < oldest_term)
			oldest = tuple->t_self;
		oldest_term = Min(oldest_term, term);
	}
	table_endscan(scan);
	if (n >= MAX_LEADERS)
		raft_table_delete(relation, &oldest);
}

/*
 * Converts a string, which may be NULL, to a text datum.  If the string is not valid in this
 * database's encoding, replaces its non-ASCII bytes with question marks.  That can happen because a
 * reason may contain a path, or the name of a role that was created in another database.
 */
static Datum
valid_text(char *string, bool *is_null)
{
	*is_null = string == NULL;
	if (string == NULL)
		return (Datum) 0;
	if (!pg_verifymbstr(string, strlen(string), true))
	{
		for (char *c = string; *c != '\0'; c++)
			*c = IS_HIGHBIT_SET(*c) ? '?' : *c;
	}
	return CStringGetTextDatum(string);
}

/* Stores the RaftLeaderRow in "arg".  This is a callback for raft_call_in_subtransaction(). */
static void
store_row(void *arg)
{
	RaftLeaderRow *row = arg;
	Relation	relation = raft_table_open(&raft_leaders_table, RowExclusiveLock);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS] = {false};

	values[LEADER_TERM] = Int64GetDatum((int64) row->term);
	values[LEADER_NODE] = valid_text(row->node, &nulls[LEADER_NODE]);
	values[LEADER_ELECTED_AT] = TimestampTzGetDatum(row->elected_at);
	values[LEADER_REASON] = valid_text(row->reason, &nulls[LEADER_REASON]);
	make_room(relation);
	raft_table_insert(relation, values, nulls);
	CommandCounterIncrement();
	table_close(relation, NoLock);
}

/*
 * Adds a row to raft.leaders.  On a full disk we do without the row, because a new leader takes no writes until it
 * has applied its first entry, not even the DROP TABLE that would make room.
 */
void
raft_leaders_add(RaftLeaderRow *row)
{
	ErrorData  *error = raft_is_format_0() ? NULL : raft_call_in_subtransaction(store_row, row);

	if (error == NULL)
		return;
	if (error->sqlerrcode != ERRCODE_DISK_FULL)
		ReThrowError(error);
	ereport(LOG,
			(errmsg("could not add term %llu to raft_history on this node: %s",
					(unsigned long long) row->term, error->message)));
}
