/*-------------------------------------------------------------------------
 *
 * entry.c
 *	  The trial version's new kind of entry, and the function that proposes it.
 *
 * library.patch includes this file in replication/apply/kinds.c.
 *
 *-------------------------------------------------------------------------
 */
#include "access/table.h"
#include "access/xact.h"
#include "command/propose/commands.h"
#include "server/tables/table.h"
#include "utils/snapmgr.h"

#define RAFT_ENTRY_TRIAL	(RAFT_ENTRY_KIND_MAX + 1)
#define SQL_VERSION_1_1		1	/* position in raft_sql_versions */

RAFT_SQL_FUNCTION(raft_sql_trial);

/* raft.trial() proposes an entry of the new kind, and returns its index. */
Datum
raft_sql_trial(PG_FUNCTION_ARGS)
{
	if (raft_sql_version() < SQL_VERSION_1_1)
		ereport(ERROR, (errmsg("the extension has not been updated")));
	PG_RETURN_INT64(raft_propose_applied("raft.trial()", (RaftNewEntry) {RAFT_ENTRY_TRIAL, "", 0}, 0));
}

/* Applies such an entry, by storing its index in the new column of raft.applied. */
static void
execute_trial(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	Relation	table = raft_table_open(&raft_applied_table, RowExclusiveLock);
	HeapTuple	row = raft_first_row(table, SnapshotSelf);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	raft_table_deform(&raft_applied_table, table, row, values, nulls);
	values[raft_applied_table.n_columns - 1] = UInt64GetDatum(index);
	nulls[raft_applied_table.n_columns - 1] = false;
	PushActiveSnapshot(GetTransactionSnapshot());
	(void) raft_table_update(table, row->t_self, values, nulls);
	PopActiveSnapshot();
	CommandCounterIncrement();
	table_close(table, NoLock);
}
