/*-------------------------------------------------------------------------
 *
 * progress.c
 *	  The SQL functions behind the views pg_stat_progress_raft_snapshot and pg_stat_raft_processes.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/row.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "replication/snapshot/snapshot.h"
#include "util/pg_private.h"
#include "util/secrets.h"
#include "utils/lsyscache.h"

RAFT_SQL_FUNCTION(raft_sql_snapshots);
RAFT_SQL_FUNCTION(raft_sql_snapshot_blocks);
RAFT_SQL_FUNCTION(raft_sql_database_of);

/* raft.snapshot_blocks(database) returns raft_snapshot_blocks(), or 0 if no node runs there. */
Datum
raft_sql_snapshot_blocks(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_group_find(PG_GETARG_OID(0));

	PG_RETURN_INT64(group != NULL ? (int64) raft_snapshot_blocks(group) : 0);
}

/* raft.database_of(pid) returns the OID of the database to which a process is connected, or 0. */
Datum
raft_sql_database_of(PG_FUNCTION_ARGS)
{
	PG_RETURN_OID(raft_database_of_process(PG_GETARG_INT32(0)));
}

/*
 * Adds the row for the Raft snapshot that this node is receiving or, if none is in progress, for
 * the last one, which has failed.
 */
static void
put_received(FunctionCallInfo fcinfo, Oid database, const RaftSnapshotStatus *status, TimestampTz now)
{
	const char *error = raft_shown_error(status->error.sqlstate, status->error.message);
	int64		left = raft_snapshot_time_left(status);
	Row			row = {0};

	add(&row, Int32GetDatum(status->pid), !status->is_running);
	add_text(&row, get_database_name(database));
	add_text(&row, "receiving");
	add_text(&row, status->source);
	add_text(&row, status->is_running ? raft_snapshot_phase_name(status->phase) : NULL);
	add(&row, Int64GetDatum((int64) status->index), status->index == 0);
	add(&row, Int32GetDatum((int32) status->tables_done), false);
	add(&row, Int32GetDatum((int32) status->tables), false);
	add_number(&row, status->bytes_done);
	add_number(&row, status->bytes);
	add(&row, TimestampTzGetDatum(status->started), false);
	add_interval(&row, now - status->started, !status->is_running);
	add_interval(&row, left, left < 0);
	add_number(&row, status->failed);
	add_text(&row, status->error.sqlstate != 0 ? raft_text_of_database(error, database) : NULL);
	add(&row, TimestampTzGetDatum(status->failed_at), status->error.sqlstate == 0);
	put_row(fcinfo, &row);
}

/*
 * Adds the row for a Raft snapshot that this node is sending.  The phase and the amounts are null, because only
 * the receiving node knows how far the transfer has come.
 */
static void
put_served(FunctionCallInfo fcinfo, Oid database, const RaftServed *served, TimestampTz now)
{
	Row			row = {0};

	add(&row, Int32GetDatum(served->pid), false);
	add_text(&row, get_database_name(database));
	add_text(&row, "sending");
	add(&row, CStringGetTextDatum(served->reader), false);
	add_nulls(&row, 1);
	add(&row, Int64GetDatum((int64) served->index), served->index == 0);
	add_nulls(&row, 4);
	add(&row, TimestampTzGetDatum(served->since), false);
	add_interval(&row, now - served->since, false);
	add_nulls(&row, 4);
	put_row(fcinfo, &row);
}

/*
 * raft.snapshots() returns the rows of the view pg_stat_progress_raft_snapshot.  In the main database, it
 * covers the whole server.
 */
Datum
raft_sql_snapshots(PG_FUNCTION_ARGS)
{
	TimestampTz now = GetCurrentTimestamp();

	raft_require_preload();
	InitMaterializedSRF(fcinfo, 0);
	foreach_oid(database, raft_is_main_database() ? raft_server_databases() : list_make1_oid(MyDatabaseId))
	{
		RaftGroup  *group = raft_group_find(database);
		RaftSnapshotStatus status;
		RaftServed	served[RAFT_MAX_SERVED];

		if (group == NULL)
			continue;
		raft_snapshot_get_status(group, &status);
		if (status.database == database && (status.is_running || status.error.sqlstate != 0))
			put_received(fcinfo, database, &status, now);
		raft_snapshot_get_served(group, served);
		for (int i = 0; i < RAFT_MAX_SERVED; i++)
		{
			if (served[i].pid != 0)
				put_served(fcinfo, database, &served[i], now);
		}
	}
	return (Datum) 0;
}
