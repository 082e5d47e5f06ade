/*-------------------------------------------------------------------------
 *
 * history.c
 *	  The rows of pg_stat_raft_history: recent elections, transfers and snapshots.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "funcapi.h"
#include "server/group/history.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

RAFT_SQL_FUNCTION(raft_sql_history);

Datum
raft_sql_history(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	RaftGroup  *group = raft_my_group();
	ListCell   *cell;

	InitMaterializedSRF(fcinfo, 0);
	foreach(cell, group != NULL ? raft_history_read(group) : NIL)
	{
		const RaftHistoryItem *item = lfirst(cell);
		Datum		values[] = {
			TimestampTzGetDatum(item->time), Int64GetDatum((int64) item->term),
			CStringGetTextDatum(raft_history_kind_name(item->kind)),
			CStringGetTextDatum(item->node), CStringGetTextDatum(item->reason)
		};
		bool		nulls[] = {false, false, false, item->node[0] == '\0', item->reason[0] == '\0'};

		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}
