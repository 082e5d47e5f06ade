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
#include "server/group/status.h"
#include "server/group/xid_counter.h"

const char *
raft_health_name(RaftHealth health)
{
	switch (health)
	{
		case RAFT_HEALTHY:
		case RAFT_INDEX_FAILED:
		case RAFT_INDEXING:
			return "running";
		case RAFT_LAGGING:
			return "lagging";
		case RAFT_UNAVAILABLE:
			return "unavailable";
		case RAFT_STUCK:
			return "stuck";
	}
	return "?";
}

/* Appends the rest of a sentence that says why this peer cannot take over from the leader. */
static void
append_reason(StringInfo text, const RaftGroupStatus *status, const RaftPeerStatus *peer,
			  TransactionId next_xid)
{
	if (peer->lost)
		appendStringInfoString(text, "has lost entries.");
	else if (raft_now() >= peer->contact + raft_election_timeout())
		appendStringInfoString(text, "does not answer.");
	else if (peer->health == RAFT_STUCK)
		appendStringInfo(text, "is stuck at entry %llu.", (unsigned long long) peer->applied + 1);
	else if (peer->health == RAFT_UNAVAILABLE)
		appendStringInfoString(text, "cannot serve clients.");
	else if (!peer->keeps_up && peer->match < status->last)
		appendStringInfo(text, "is missing %llu entries.",
						 (unsigned long long) (status->last - peer->match));
	else if (status->no_successor && peer->is_ready && peer->health < RAFT_INDEXING)
		appendStringInfoString(text, "would have no majority without the leader.");
	else if (peer->health == RAFT_INDEXING &&
			 raft_xid_is_far_ahead(next_xid, raft_next_xid_unlocked()))
		appendStringInfoString(text, "is far ahead in transaction ids, until the others catch up.");
	else if (peer->health == RAFT_INDEXING || peer->health == RAFT_INDEX_FAILED)
		appendStringInfoString(text, "has not built all indexes.");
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
	RaftGroupLinks links;

	raft_group_get_links(group, &links);
	initStringInfo(&text);
	for (int i = 0; i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];
		const char *name = raft_group_member_name(group, peer->id);

		if (name == NULL || !raft_member_may_lead(peer->flags) ||
			(only != RAFT_ANY_SUCCESSOR && only != peer->id))
			continue;
		appendStringInfo(&text, "%sNode \"%s\" ", text.len > 0 ? "  " : "", name);
		append_reason(&text, status, peer, raft_links_next_xid(&links, peer->id));
	}
	return text.data;
}
