/*-------------------------------------------------------------------------
 *
 * callbacks.c
 *	  The functions that raft_pg_api.h offers to other extensions.
 *
 * The library exports no symbols (see compat.h), so they find a struct of functions through a
 * rendezvous variable.
 *
 *-------------------------------------------------------------------------
 */
#include "session/callbacks.h"

#include "miscadmin.h"
#include "server/group/group.h"
#include "session/deposed.h"
#include "storage/condition_variable.h"

#define MAX_CALLBACKS	16

static struct
{
	RaftPgCallback function;
	void	   *arg;
}			callbacks[MAX_CALLBACKS];
static int	n_callbacks = 0;

bool
raft_api_get_state(Oid database, RaftPgState *state, Size size)
{
	RaftGroup  *group = raft_group_find(database);
	RaftPgState now = {0};
	RaftLeadership leadership;
	char	   *leader;

	memset(state, 0, size);
	if (group == NULL)
		return false;
	now.changes = raft_group_role_changes(group);
	pg_read_barrier();
	raft_group_get_leadership(group, &leadership);
	now.is_running = raft_group_get_state(group, NULL, NULL) == RAFT_GROUP_RUNNING &&
		!leadership.stale;
	now.is_leader = leadership.is_leader;
	now.is_current = leadership.is_current;
	now.has_quorum = leadership.has_quorum;
	now.term = raft_group_term(group);
	now.applied_index = raft_group_visible(group);
	now.commit_index = raft_group_ready(group);
	now.commit_index = Max(now.commit_index, now.applied_index);	/* ahead after a snapshot */
	strlcpy(now.node, group->node_name, sizeof(now.node));
	leader = leadership.leader == 0 ? NULL : raft_group_member_name(group, leadership.leader);
	if (leader != NULL)
	{
		strlcpy(now.leader, leader, sizeof(now.leader));
		pfree(leader);
	}
	memcpy(state, &now, Min(size, sizeof(now)));
	return now.is_running;
}

static bool
is_leader(Oid database)
{
	return raft_leading_term(database) != 0;
}

static bool
wait_change(Oid database, uint32 changes, long timeout)
{
	static uint32 wait_event = 0;
	RaftGroup  *group = raft_group_find_unlocked(database);
	RaftTime	deadline = timeout < 0 ? 0 : raft_now() + (RaftTime) timeout * 1000;
	bool		changed;

	if (group == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("database %u has no running Raft group", database)));
	if (wait_event == 0)
		wait_event = raft_wait_event_new("RaftLeaderChange");

	ConditionVariablePrepareToSleep(&group->state_cv);
	while (!(changed = raft_group_role_changes(group) != changes) &&
		   (deadline == 0 || raft_now() < deadline))
		(void) ConditionVariableTimedSleep(&group->state_cv, raft_remaining_ms(deadline),
										   wait_event);
	ConditionVariableCancelSleep();
	return changed;
}

static void
add_callback(RaftPgCallback callback, void *arg)
{
	if (!process_shared_preload_libraries_in_progress)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("callbacks can be added only while \"shared_preload_libraries\" is processed")));
	if (n_callbacks == MAX_CALLBACKS)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("cannot add more than %d callbacks for leader changes", MAX_CALLBACKS)));
	callbacks[n_callbacks].function = callback;
	callbacks[n_callbacks++].arg = arg;
}

void
raft_call_callbacks(const RaftPgState *state)
{
	for (int i = 0; i < n_callbacks; i++)
		callbacks[i].function(MyDatabaseId, state, callbacks[i].arg);
}

static const RaftPgApi api = {
	.version = RAFT_PG_API_VERSION,
	.get_state = raft_api_get_state,
	.is_leader = is_leader,
	.wait_change = wait_change,
	.add_callback = add_callback
};

void
raft_api_init(void)
{
	*find_rendezvous_variable(RAFT_PG_API_VARIABLE) = unconstify(RaftPgApi *, &api);
}
