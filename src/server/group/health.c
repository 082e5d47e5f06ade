/*-------------------------------------------------------------------------
 *
 * health.c
 *	  Describes how well the members apply the log, for views and messages.
 *
 * The core judges that (raft/core/health.c), and the node worker publishes it.
 *
 *-------------------------------------------------------------------------
 */
#include "server/group/health.h"

#include "lib/stringinfo.h"
#include "utils/timestamp.h"

const char *
raft_health_name(RaftHealth health)
{
	switch (health)
	{
		case RAFT_HEALTHY:
			return "running";
		case RAFT_LAGGING:
			return "lagging";
		case RAFT_STUCK:
			return "stuck";
	}
	return "?";
}

static void
append_reason(StringInfo text, const RaftGroupStatus *status, const RaftPeerStatus *peer)
{
	if (peer->lost)
		appendStringInfoString(text, "has lost entries.");
	else if (raft_now() >= peer->contact + raft_election_timeout())
		appendStringInfoString(text, "does not answer.");
	else if (peer->health == RAFT_STUCK)
		appendStringInfo(text, "is stuck at entry %llu.", (unsigned long long) peer->applied + 1);
	else if (!peer->keeps_up && peer->match < status->last)
		appendStringInfo(text, "lacks %llu entries.",
						 (unsigned long long) (status->last - peer->match));
	else if (peer->applied < status->commit)
		appendStringInfo(text, "has not applied %llu entries.",
						 (unsigned long long) (status->commit - peer->applied));
	else
		appendStringInfoString(text, "may still take over.");
}

char *
raft_describe_successors(RaftGroup *group, const RaftGroupStatus *status, RaftNodeId only)
{
	StringInfoData text;

	initStringInfo(&text);
	for (int i = 0; i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];
		const char *name = raft_group_member_name(group, peer->id);

		if (name == NULL || !raft_member_may_lead(peer->flags) ||
			(only != RAFT_ANY_SUCCESSOR && only != peer->id))
			continue;
		appendStringInfo(&text, "%sNode \"%s\" ", text.len > 0 ? "  " : "", name);
		append_reason(&text, status, peer);
	}
	return text.data;
}

char *
raft_describe_retention(RaftGroup *group, const RaftRetention *retention)
{
	char	   *name = retention->by == 0 ? NULL : raft_group_member_name(group, retention->by);

	if (name == NULL && retention->from == 0)
		return pstrdup("No member lacks entries now.");
	if (name == NULL)
		return psprintf("Some member lacks entries from index %llu on; the leader knows which.",
						(unsigned long long) retention->from);
	if (retention->from == 0)
		return psprintf("Node \"%s\" has confirmed nothing to this leader since %s; what it lacks is unknown.",
						name, timestamptz_to_str(retention->since));
	if (retention->by == group->node_id)
		return psprintf("Node \"%s\" itself has not applied the entries from index %llu on, and nothing since %s.",
						name, (unsigned long long) retention->from,
						timestamptz_to_str(retention->since));
	return psprintf("Node \"%s\" lacks the entries from index %llu on, and has confirmed nothing since %s.",
					name, (unsigned long long) retention->from,
					timestamptz_to_str(retention->since));
}

const char *
raft_log_trouble_text(RaftLogTrouble trouble)
{
	switch (trouble)
	{
		case RAFT_LOG_HAS_ROOM:
			return NULL;
		case RAFT_LOG_NO_BYTES:
			return "the Raft log has no room for the first entry of another leader";
		case RAFT_LOG_NO_TERMS:
			return "the Raft log contains entries of so many terms that there is no room for another";
	}
	return NULL;
}
