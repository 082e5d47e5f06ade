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

#include "server/group/shared.h"

/* The transitions.  The table in README.md is generated from these rows (test/lint/life). */
#define ROW(from, event, to, why) \
	{RAFT_GROUP_##from, RAFT_GROUP_EVENT_##event, RAFT_GROUP_##to, why}
static const struct
{
	RaftGroupState from;
	RaftGroupEvent event;
	RaftGroupState to;
	const char *why;
}			transitions[] = {

	ROW(FREE, START, STARTING, "raft_start(), or the database's label when the server starts"),
	ROW(STARTING, NODE_READY, RUNNING, "the node worker has opened the log"),
	ROW(RUNNING, NODE_ENDED, STARTING, "the node worker has exited, and will be restarted"),
	ROW(STARTING, GAVE_UP, FAILED, "wrong identity or damaged log: a restart would not help"),
	ROW(RUNNING, GAVE_UP, FAILED, "damage was found while running"),
	ROW(FAILED, START, STARTING, "raft_start()"),
	ROW(STARTING, STOP, STOPPING, "raft_stop(), or a drop"),
	ROW(RUNNING, STOP, STOPPING, "raft_stop(), or a drop"),
	ROW(FAILED, STOP, STOPPING, "raft_stop(), or a drop"),
	ROW(STOPPING, START, RESTARTING, "raft_start() before the workers have exited"),
	ROW(RESTARTING, STOP, STOPPING, "raft_stop(), or a drop, after that"),
	ROW(STOPPING, WORKERS_GONE, FREE, "the last worker has exited"),
	ROW(RESTARTING, WORKERS_GONE, STARTING, "the last worker has exited"),
	ROW(STOPPING, DROP_UNDONE, STARTING, "the drop was rolled back"),
	ROW(RESTARTING, DROP_UNDONE, STARTING, "DROP DATABASE failed, after a raft_start()"),
	ROW(STOPPING, DROP_OF_FAILED_UNDONE, FAILED, "the drop of a failed group was rolled back"),
	ROW(RESTARTING, DROP_OF_FAILED_UNDONE, STARTING, "the same for a failed group"),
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
		raft_choose_main_group();
		elog(DEBUG1, "raft_pg: group of database %u: transition %d, %s",
			 group->database, i + 1, transitions[i].why);
		return true;
	}
	return false;
}
