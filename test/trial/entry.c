/*-------------------------------------------------------------------------
 *
 * entry.c
 *	  The trial version's new kind of entry, the function that proposes it, and the code that writes
 *	  its new tables.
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
#define SQL_VERSION_1_2		2	/* position in raft_sql_versions */

extern const RaftTable raft_trial_entries_table;
extern const RaftTable raft_trial_notes_table;

RAFT_SQL_FUNCTION(raft_sql_trial);
RAFT_SQL_FUNCTION(raft_sql_trial_note);

/* Inserts a row into a table of one column. */
static void
insert_value(const RaftTable *definition, Datum value)
{
	Relation	table = raft_table_open(definition, RowExclusiveLock);

	raft_table_insert(table, &value, &(bool) {false});
	table_close(table, NoLock);
}

/* raft.trial_note(text) writes the new replicated table, in the caller's transaction. */
Datum
raft_sql_trial_note(PG_FUNCTION_ARGS)
{
	insert_value(&raft_trial_notes_table, PG_GETARG_DATUM(0));
	PG_RETURN_VOID();
}

/* raft.trial() proposes an entry of the new kind, and returns its index. */
Datum
raft_sql_trial(PG_FUNCTION_ARGS)
{
	if (raft_sql_version() < SQL_VERSION_1_2)
		ereport(ERROR, (errmsg("the extension has not been updated")));
	PG_RETURN_INT64(raft_propose_applied("raft.trial()", (RaftNewEntry) {RAFT_ENTRY_TRIAL, "", 0}, 0));
}

/* Applies such an entry, by storing its index in the new column of raft.applied, and in a new table. */
static void
execute_trial(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item)
{
	Relation	table = raft_table_open(&raft_applied_table, RowExclusiveLock);
	HeapTuple	row = raft_only_row(table, SnapshotSelf);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS];

	raft_table_deform(&raft_applied_table, table, row, values, nulls);
	values[raft_applied_table.n_columns - 1] = UInt64GetDatum(index);
	nulls[raft_applied_table.n_columns - 1] = false;
	PushActiveSnapshot(GetTransactionSnapshot());
	(void) raft_table_update(table, row->t_self, values, nulls);
	insert_value(&raft_trial_entries_table, UInt64GetDatum(index));
	PopActiveSnapshot();
	CommandCounterIncrement();
	table_close(table, NoLock);
}
