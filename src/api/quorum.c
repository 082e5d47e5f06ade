/*-------------------------------------------------------------------------
 *
 * quorum.c
 *	  raft_has_quorum() and raft_live_members().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/api.h"
#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

RAFT_SQL_FUNCTION(raft_sql_has_quorum);
RAFT_SQL_FUNCTION(raft_sql_live_members);

#define LIVE_COLUMNS	3

/* The group, if its node works here, and what is known about the leader; NULL if it does not. */
static RaftGroup *
find_working(RaftLeadership *leadership)
{
	RaftGroup  *group = raft_my_group();

	if (group == NULL || raft_group_get_state(group, NULL, NULL) != RAFT_GROUP_RUNNING)
		return NULL;
	raft_group_get_leadership(group, leadership);
	return leadership->stale ? NULL : group;
}

Datum
raft_sql_has_quorum(PG_FUNCTION_ARGS)
{
	RaftLeadership leadership;

	if (find_working(&leadership) == NULL)
		PG_RETURN_NULL();
	PG_RETURN_BOOL(leadership.has_quorum);
}

/* --- raft_live_members() --- */

/* When the stream to this member was opened; 0 = there is none. */
static TimestampTz
stream_since(const RaftGroupLinks *links, RaftNodeId id)
{
	for (int i = 0; i < links->n; i++)
	{
		if (links->of[i].id == id && links->of[i].link == RAFT_LINK_STREAMING)
			return links->of[i].last_connect;
	}
	return 0;
}

/* Was the member heard from within the election timeout?  A follower hears only its leader. */
static bool
is_heard(const RaftLeadership *leadership, const RaftGroupStatus *status, RaftNodeId id)
{
	RaftTime	now = raft_now();

	if (!leadership->is_leader)
		return id == leadership->leader;
	for (int i = 0; i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];

		if (peer->id == id)
			return peer->contact != 0 &&
				(peer->contact > now || now - peer->contact < raft_election_timeout());
	}
	return false;
}

Datum
raft_sql_live_members(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	RaftGroupLinks *links = palloc(sizeof(RaftGroupLinks));
	RaftGroupMember *members;
	RaftLeadership leadership;
	RaftGroup  *group = find_working(&leadership);
	int			n;

	InitMaterializedSRF(fcinfo, 0);
	if (group == NULL)
		return (Datum) 0;
	raft_group_get_status(group, status);
	raft_group_get_links(group, links);
	n = raft_group_get_members(group, &members);

	for (int i = 0; i < n; i++)
	{
		bool		is_self = members[i].id == group->node_id;
		TimestampTz since = is_self ? status->started : stream_since(links, members[i].id);
		Datum		values[LIVE_COLUMNS];
		bool		nulls[LIVE_COLUMNS] = {false};

		if (!is_self && !is_heard(&leadership, status, members[i].id))
			continue;
		values[0] = CStringGetTextDatum(members[i].name);
		values[1] = CStringGetTextDatum(members[i].id == leadership.leader ? "leader" :
										raft_member_role_name(members[i].flags));
		values[2] = TimestampTzGetDatum(since);
		nulls[2] = since == 0;
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}
