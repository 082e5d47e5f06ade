/*-------------------------------------------------------------------------
 *
 * state.c
 *	  The life cycle of a group: all transitions between its states.
 *
 * The launcher acts on the states; other processes only set them.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/group/group.h"
#include "server/group/shared.h"
#include "server/group/state.h"

/* The table in README.md is generated from these rows (test/lint/life). */
static const struct
{
	RaftGroupState from;
	RaftGroupEvent event;
	RaftGroupState to;
	const char *why;
}			transitions[] = {
	{RAFT_GROUP_FREE, RAFT_GROUP_EVENT_START, RAFT_GROUP_STARTING, "raft_start(), or the database's label when the server starts"},
	{RAFT_GROUP_STARTING, RAFT_GROUP_EVENT_NODE_READY, RAFT_GROUP_RUNNING, "the node worker has opened the log"},
	{RAFT_GROUP_RUNNING, RAFT_GROUP_EVENT_NODE_ENDED, RAFT_GROUP_STARTING, "the node worker has exited; the launcher will restart it"},
	{RAFT_GROUP_STARTING, RAFT_GROUP_EVENT_GAVE_UP, RAFT_GROUP_FAILED, "wrong identity or damaged log: a restart would not help"},
	{RAFT_GROUP_RUNNING, RAFT_GROUP_EVENT_GAVE_UP, RAFT_GROUP_FAILED, "damage was found while running"},
	{RAFT_GROUP_FAILED, RAFT_GROUP_EVENT_START, RAFT_GROUP_STARTING, "raft_start()"},
	{RAFT_GROUP_STARTING, RAFT_GROUP_EVENT_STOP, RAFT_GROUP_STOPPING, "raft_stop(), or a drop"},
	{RAFT_GROUP_RUNNING, RAFT_GROUP_EVENT_STOP, RAFT_GROUP_STOPPING, "raft_stop(), or a drop"},
	{RAFT_GROUP_FAILED, RAFT_GROUP_EVENT_STOP, RAFT_GROUP_STOPPING, "raft_stop(), or a drop"},
	{RAFT_GROUP_STOPPING, RAFT_GROUP_EVENT_START, RAFT_GROUP_RESTARTING, "raft_start() before the workers have exited"},
	{RAFT_GROUP_RESTARTING, RAFT_GROUP_EVENT_STOP, RAFT_GROUP_STOPPING, "raft_stop(), or a drop, after that"},
	{RAFT_GROUP_STOPPING, RAFT_GROUP_EVENT_WORKERS_GONE, RAFT_GROUP_FREE, "the last worker has exited"},
	{RAFT_GROUP_RESTARTING, RAFT_GROUP_EVENT_WORKERS_GONE, RAFT_GROUP_STARTING, "the last worker has exited"},
	{RAFT_GROUP_STOPPING, RAFT_GROUP_EVENT_DROP_UNDONE, RAFT_GROUP_STARTING, "the drop was rolled back"},
	{RAFT_GROUP_RESTARTING, RAFT_GROUP_EVENT_DROP_UNDONE, RAFT_GROUP_STARTING, "DROP DATABASE failed, and raft_start() was called meanwhile"},
	{RAFT_GROUP_STOPPING, RAFT_GROUP_EVENT_DROP_OF_FAILED_UNDONE, RAFT_GROUP_FAILED, "the drop of a failed group was rolled back"},
	{RAFT_GROUP_RESTARTING, RAFT_GROUP_EVENT_DROP_OF_FAILED_UNDONE, RAFT_GROUP_STARTING, "the same for a failed group"},
};

const char *
raft_group_state_name(RaftGroupState state)
{
	switch (state)
	{
		case RAFT_GROUP_FREE:
			return "stopped";
		case RAFT_GROUP_STARTING:
		case RAFT_GROUP_RESTARTING:
			return "starting";
		case RAFT_GROUP_RUNNING:
			return "running";
		case RAFT_GROUP_STOPPING:
			return "stopping";
		case RAFT_GROUP_FAILED:
			return "failed";
	}
	return "?";
}

bool
raft_group_event(RaftGroup *group, RaftGroupEvent event)
{
	Assert(LWLockHeldByMeInMode(raft_shared->lock, LW_EXCLUSIVE));

	for (int i = 0; i < (int) lengthof(transitions); i++)
	{
		if (transitions[i].from != group->state || transitions[i].event != event)
			continue;
		group->state = transitions[i].to;
		elog(DEBUG1, "raft_pg: group of database %u: transition %d, %s",
			 group->database, i + 1, transitions[i].why);
		return true;
	}
	return false;
}
