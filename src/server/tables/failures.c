/*-------------------------------------------------------------------------
 *
 * failures.c
 *	  The table raft.failures: the newest commands whose result is an error.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "access/table.h"
#include "access/xact.h"
#include "mb/pg_wchar.h"
#include "server/tables/failures.h"
#include "server/tables/old_rows.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"

/* Columns of raft.failures (raft_failures_table). */
enum
{
	FAILURE_INDEX,
	FAILURE_NUMBER,
	FAILURE_TERM,
	FAILURE_SQLSTATE,
	FAILURE_MESSAGE,
	FAILURE_TIME
};

/* Number of rows that raft.failures keeps. */
#define MAX_FAILURES			1000

/* Bytes of an error message that raft.failures keeps. */
#define MAX_MESSAGE_BYTES		4096

static RaftOldRows old_rows = {
	.table = &raft_failures_table,.key = FAILURE_INDEX,.age = FAILURE_NUMBER
};

/*
 * Deletes the oldest rows of raft.failures, those whose column "number" (a running count of failed
 * commands) is at most "last".  The numbers are the same on every node, so every node keeps
 * the same rows.
 */
static void
prune_failures(Relation relation, uint64 last)
{
	Oid			key = raft_primary_key(relation);

	if (!OidIsValid(key))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s.failures\" has no primary key", RAFT_SCHEMA)));
	raft_old_rows_delete(&old_rows, relation, key, (int64) last, INT_MAX);
}

void
raft_failures_reset(void)
{
	raft_old_rows_reset(&old_rows);
}

text *
raft_clipped_message(const char *message)
{
	int			length = pg_mbcliplen(message, strlen(message), MAX_MESSAGE_BYTES);

	return cstring_to_text_with_len(message, length);
}

void
raft_failure_store(RaftIndex index, uint64 number, RaftTerm term, int sqlstate, const char *message)
{
	Relation	relation = raft_table_open(&raft_failures_table, RowExclusiveLock);
	Datum		values[RAFT_TABLE_MAX_COLUMNS];
	bool		nulls[RAFT_TABLE_MAX_COLUMNS] = {false};

	values[FAILURE_INDEX] = Int64GetDatum((int64) index);
	values[FAILURE_NUMBER] = Int64GetDatum((int64) number);
	values[FAILURE_TERM] = Int64GetDatum((int64) term);
	values[FAILURE_SQLSTATE] = CStringGetTextDatum(unpack_sql_state(sqlstate));
	values[FAILURE_MESSAGE] = PointerGetDatum(raft_clipped_message(message));
	values[FAILURE_TIME] = TimestampTzGetDatum(GetCurrentTimestamp());
	raft_table_insert(relation, values, nulls);
	CommandCounterIncrement();
	if (number > MAX_FAILURES)
		prune_failures(relation, number - MAX_FAILURES);
	table_close(relation, NoLock);
}
