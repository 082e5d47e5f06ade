/*-------------------------------------------------------------------------
 *
 * sessions.c
 *	  The rows of pg_stat_raft_sessions: which sessions wait in Raft, and for what.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "funcapi.h"
#include "miscadmin.h"
#include "server/proposal/slots.h"
#include "server/proposal/waiting.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

RAFT_SQL_FUNCTION(raft_sql_sessions);

#define SESSIONS_COLUMNS	5

/* Once an entry is committed, and durable on this node, only the applier is left to wait for. */
static const char *
waits_for_entry(RaftGroup *group, RaftIndex index)
{
	return index <= raft_group_ready(group) ? "applier" : "quorum";
}

/* Returns what the session is waiting for; sets index and term to 0 if they are unknown. */
static const char *
waited_for(RaftGroup *group, const RaftWaiting *waiting, RaftIndex *index, RaftTerm *term)
{
	*index = waiting->index;
	*term = 0;
	switch (waiting->what)
	{
		case RAFT_WAITING_NOT:
			break;
		case RAFT_WAITING_LEADER:
			return "leader";
		case RAFT_WAITING_QUEUE:
			return "queue";
		case RAFT_WAITING_COMMAND:
			if (raft_slot_place(group->slots, waiting->slot, index, term))
				return waits_for_entry(group, *index);
			return "append";
		case RAFT_WAITING_ENTRY:
			return waits_for_entry(group, *index);
		case RAFT_WAITING_READ:
			return "read";
		case RAFT_WAITING_MEMBERS:
			return "members";
		case RAFT_WAITING_FENCE:
			return "write fence";
		case RAFT_WAITING_INDEX:
			return "index";
		case RAFT_WAITING_REPLAY:
			return "replay lag";
		case RAFT_WAITING_COMMIT:
			if (!raft_slot_place(group->slots, waiting->slot, index, term))
				return "append";
			return *index <= raft_group_ready(group) ? "commit order" : "quorum";
	}
	return "?";
}

Datum
raft_sql_sessions(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	RaftGroup  *group = raft_my_group();

	InitMaterializedSRF(fcinfo, 0);
	if (group == NULL)
		return (Datum) 0;

	for (int slot = 0; slot < MaxBackends; slot++)
	{
		RaftWaiting waiting;
		RaftIndex	index;
		RaftTerm	term;
		Datum		values[SESSIONS_COLUMNS];
		bool		nulls[SESSIONS_COLUMNS] = {false};

		if (!raft_waiting_get(slot, &waiting) || waiting.database != MyDatabaseId)
			continue;
		values[0] = Int32GetDatum(waiting.pid);
		values[1] = CStringGetTextDatum(waited_for(group, &waiting, &index, &term));
		values[2] = Int64GetDatum((int64) index);
		nulls[2] = index == 0;
		values[3] = Int64GetDatum((int64) term);
		nulls[3] = term == 0;
		values[4] = TimestampTzGetDatum(waiting.since);
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}
