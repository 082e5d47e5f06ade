/*-------------------------------------------------------------------------
 *
 * host_test.c
 *	  An unused group, for tests that play its processes.
 *
 *-------------------------------------------------------------------------
 */
#include "host_test.h"

#include "miscadmin.h"
#include "server/group/shared.h"
#include "server/net/inbox.h"
#include "server/proposal/proposals.h"
#include "util/pg_private.h"

RaftGroup *
host_test_take_group(void)
{
	RaftGroup  *group = NULL;

	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	for (int i = 0; i < raft_shared->n_groups && group == NULL; i++)
	{
		if (raft_shared->groups[i].state == RAFT_GROUP_FREE)
			group = &raft_shared->groups[i];
	}
	if (group != NULL)
		raft_group_reset_slot(group, MyDatabaseId);
	LWLockRelease(raft_shared->lock);
	if (group == NULL)
		elog(ERROR, "no place for a group is free");
	return group;
}

void
host_test_return_group(RaftGroup *group)
{
	raft_proposals_abandon(group);
	raft_inboxes_close(group->inboxes);
	LWLockAcquire(raft_shared->lock, LW_EXCLUSIVE);
	memset(group->worker_latch, 0, sizeof(group->worker_latch));
	raft_group_reset_slot(group, InvalidOid);
	LWLockRelease(raft_shared->lock);
}

/* raft_test_is_autovacuum(pid) */
RAFT_SQL_FUNCTION(raft_test_is_autovacuum);

Datum
raft_test_is_autovacuum(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(raft_process_is_autovacuum(PG_GETARG_INT32(0)));
}
