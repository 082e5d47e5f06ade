/*-------------------------------------------------------------------------
 *
 * skips.c
 *	  The table raft.skips: commands that the group has decided not to execute.
 *
 * A row means that the command has no effects in this database, either because it was
 * not executed, or because a superuser has reverted them and confirmed that.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "server/tables/skips.h"
#include "server/tables/table.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

/* Columns of raft.skips (raft_skips_table). */
enum
{
	SKIP_INDEX,
	SKIP_DECIDED_AT,
	SKIP_EXECUTED,
	SKIP_NOTED_AT,
	SKIP_COLUMNS
};

void
raft_skips_add(RaftIndex index, RaftIndex decided_at, bool executed)
{
	Relation	relation = raft_table_open(&raft_skips_table, RowExclusiveLock);
	Datum		values[SKIP_COLUMNS];
	bool		nulls[SKIP_COLUMNS] = {false};

	values[SKIP_INDEX] = Int64GetDatum((int64) index);
	values[SKIP_DECIDED_AT] = Int64GetDatum((int64) decided_at);
	values[SKIP_EXECUTED] = BoolGetDatum(executed);
	values[SKIP_NOTED_AT] = TimestampTzGetDatum(GetCurrentTimestamp());
	raft_table_insert(relation, values, nulls);
	CommandCounterIncrement();	/* the applier may look for the row later in this transaction */
	table_close(relation, NoLock);
}

bool
raft_skips_contain(RaftIndex index)
{
	return raft_table_contains(&raft_skips_table, SKIP_INDEX, (int64) index);
}

/* Returns the highest decided_at in raft.skips up to a limit, or 0.  The table has few rows. */
static RaftIndex
last_decision_up_to(RaftIndex limit)
{
	Relation	relation = raft_table_open(&raft_skips_table, AccessShareLock);
	TableScanDesc scan = raft_beginscan(relation, SnapshotSelf);
	HeapTuple	tuple;
	RaftIndex	last = 0;

	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		Datum		values[SKIP_COLUMNS];
		bool		nulls[SKIP_COLUMNS];
		RaftIndex	decided_at;

		raft_table_deform(&raft_skips_table, relation, tuple, values, nulls);
		decided_at = (RaftIndex) DatumGetInt64(values[SKIP_DECIDED_AT]);
		if (decided_at <= limit)
			last = Max(last, decided_at);
	}
	table_endscan(scan);
	table_close(relation, AccessShareLock);
	return last;
}

RaftIndex
raft_skips_last_entry(void)
{
	return last_decision_up_to(PG_UINT64_MAX);
}

bool
raft_skips_contain_decision(RaftIndex decided_at)
{
	return decided_at != 0 && last_decision_up_to(decided_at) == decided_at;
}
