/*-------------------------------------------------------------------------
 *
 * log.c
 *	  raft_compact() and raft_resize_log(): the size of this node's log.
 *
 * Only the node worker changes the log.  These functions ask it to, and wait.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "api/api.h"
#include "catalog/storage.h"
#include "miscadmin.h"
#include "server/group/control.h"
#include "server/log/log.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"

RAFT_SQL_FUNCTION(raft_sql_compact);
RAFT_SQL_FUNCTION(raft_sql_resize_log);

/* Waits until the node worker has done it; returns false after the deadline (0 = none). */
static bool
wait_until_done(RaftGroup *group, bool (*is_done) (RaftGroup *group, uint32 what), uint32 what,
				RaftTime deadline)
{
	uint32		wait_event = raft_wait_event("RaftLogChange");
	bool		done;

	ConditionVariablePrepareToSleep(&group->state_cv);
	while (!(done = is_done(group, what)))
	{
		long		delay = raft_remaining_ms(deadline);

		if (raft_group_check_failed(group) != RAFT_GROUP_RUNNING || group->database != MyDatabaseId)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("Raft was stopped in this database")));
		if (delay == 0)
			break;
		ConditionVariableTimedSleep(&group->state_cv, delay, wait_event);
	}
	ConditionVariableCancelSleep();
	return done;
}

/* --- raft_compact --- */

Datum
raft_sql_compact(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	uint32		request;

	PreventCommandDuringRecovery("raft_compact()");
	group = raft_group_require();
	request = raft_compaction_request(group);
	(void) wait_until_done(group, raft_compaction_is_done, request, 0);
	raft_group_get_status(group, status);
	PG_RETURN_INT64((int64) status->first);
}

/* --- raft_resize_log --- */

static void
check_size(int megabytes)
{
	int			least = Max(1, (int) (raft_max_command_bytes() * 4 / (1024 * 1024)));

	if (megabytes < least || megabytes > RAFT_MAX_LOG_SIZE_MB)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the size of the Raft log must be between %d and %d megabytes", least,
						RAFT_MAX_LOG_SIZE_MB),
				 least > 1 ?
				 errhint("The log must have room for four commands of \"raft_pg.max_command_size\".") : 0));
}

static bool
is_resized(RaftGroup *group, uint32 pages)
{
	return raft_resize_wanted(group) != pages;
}

/* Either the log still has its former size, or the disk space of that is still in use. */
static void
report_late(RaftGroup *group, uint32 pages)
{
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));

	raft_group_get_status(group, status);
	ereport(status->log_pages == pages ? NOTICE : ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 status->log_pages == pages ?
			 errmsg("the Raft log has its new size, but its disk space is not free yet") :
			 errmsg("could not resize the Raft log within the timeout"),
			 errdetail("It contains %llu kB of entries that cannot be dropped yet.  %s",
					   (unsigned long long) (status->log_bytes / 1024),
					   raft_describe_retention(group, &status->retention)),
			 errhint("Call raft_resize_log() again when they can be.")));
}

static void
change_size(RaftGroup *group, int megabytes, RaftTime deadline)
{
	uint32		pages = raft_log_pages(megabytes);
	volatile bool done = false;

	raft_resize_request(group, pages);
	PG_TRY();
	{
		done = wait_until_done(group, is_resized, pages, deadline);
	}
	PG_FINALLY();
	{
		raft_resize_end(group, pages);
	}
	PG_END_TRY();
	if (!done)
		report_late(group, pages);
}

/*
 * Truncates the file after the end of the log.  If old pages are still in use there, a later call
 * can do this.  No session reads the table meanwhile, and the workers no longer use these blocks.
 */
static void
shorten_file(RaftGroup *group, Relation log)
{
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));

	raft_group_get_status(group, status);
	if (RelationGetNumberOfBlocks(log) <= status->log_blocks)
		return;
	LockRelation(log, AccessExclusiveLock);
	RelationTruncate(log, status->log_blocks);
}

Datum
raft_sql_resize_log(PG_FUNCTION_ARGS)
{
	int			megabytes;
	RaftTime	deadline;
	RaftGroup  *group;
	Relation	log;

	if (PG_ARGISNULL(0))
		PG_RETURN_NULL();
	megabytes = PG_GETARG_INT32(0);
	deadline = raft_deadline_in(raft_timeout_arg(fcinfo, 1));
	PreventCommandDuringRecovery("raft_resize_log()");
	check_size(megabytes);
	group = raft_group_require();

	/* one at a time; readers continue */
	log = table_open(raft_log_find_relation(), ShareUpdateExclusiveLock);
	raft_log_reserve(raft_rel_file(log), megabytes);
	change_size(group, megabytes, deadline);
	shorten_file(group, log);
	table_close(log, NoLock);
	PG_RETURN_VOID();
}
