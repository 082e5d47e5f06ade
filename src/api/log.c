/*-------------------------------------------------------------------------
 *
 * log.c
 *	  raft_compact(): drops the entries of this node's log that no member needs.
 *
 * Only the node worker changes the log.  This function asks it to, and waits.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "server/group/control.h"

RAFT_SQL_FUNCTION(raft_sql_compact);

Datum
raft_sql_compact(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	uint32		request;

	PreventCommandDuringRecovery("raft_compact()");
	group = raft_group_require();
	request = raft_compaction_request(group);
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (!raft_compaction_is_done(group, request))
	{
		if (raft_group_check_failed(group) != RAFT_GROUP_RUNNING || group->database != MyDatabaseId)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("Raft was stopped in this database")));
		ConditionVariableSleep(&group->state_cv, raft_wait_event("RaftLogChange"));
	}
	ConditionVariableCancelSleep();
	raft_group_get_status(group, status);
	PG_RETURN_INT64((int64) status->first);
}
