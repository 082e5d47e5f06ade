/*-------------------------------------------------------------------------
 *
 * switchover.c
 *	  Finds out whether another server could take over all groups that this server leads.
 *
 * The groups may give their members different names and ids, so we match members by their host and
 * port.  Everything here reads what the node workers have published, without a lock.  An outdated
 * answer can make a group move a moment early or late, but each group still checks its own successor
 * and drains its own clients (worker/transfer.c).
 *
 *-------------------------------------------------------------------------
 */
#include "server/instance/priority.h"

#include "server/group/shared.h"
#include "server/group/status.h"

/* Returns the server of the peer with this id; 0 for this node itself, or for an unknown one. */
uint64
raft_server_of(const RaftGroupStatus *status, RaftNodeId id)
{
	const RaftPeerStatus *peer = raft_group_find_peer(status, id);

	return peer == NULL ? 0 : status->servers[peer - status->peers];
}

/* Returns the newest peer on this server that the configuration allows to lead, or NULL. */
const RaftPeerStatus *
raft_peer_on(const RaftGroupStatus *status, uint64 server)
{
	for (int i = status->n_peers - 1; i >= 0; i--)
		if (status->servers[i] == server && raft_member_may_lead(status->peers[i].flags))
			return &status->peers[i];
	return NULL;
}

/* Returns how ready a leader's peer, which may be NULL, is to take over. The result is at most RAFT_PEER_READY. */
RaftReadiness
raft_peer_readiness(const RaftPeerStatus *peer)
{
	if (peer == NULL || !raft_member_may_lead(peer->flags) || !peer->keeps_up)
		return RAFT_PEER_UNABLE;
	if (peer->is_ready)
		return RAFT_PEER_READY;
	if (peer->health == RAFT_INDEXING || peer->health == RAFT_LAGGING)
		return RAFT_PEER_CATCHING_UP;
	return RAFT_PEER_UNABLE;
}

/*
 * Returns true if the group runs, and should be able to move to this server.  A group that starts
 * from the settings belongs on all servers, including those that have yet to join it.
 */
bool
raft_group_belongs_on(RaftGroup *group, const RaftGroupStatus *status, uint64 server)
{
	return group->state == RAFT_GROUP_RUNNING &&
		(raft_peer_on(status, server) != NULL ||
		 (raft_node_name[0] != '\0' && (group->can_be_renamed || raft_database_is_listed(group->database_name))));
}

/*
 * Returns how ready the least ready of the other groups is to move its leadership to "server".  We consider the
 * groups that are led here and follow "group", the main group.  Stores that group in *least_ready, unless that is
 * NULL.  If needs_all is false, ignores the groups for which waiting would not help.
 */
RaftReadiness
raft_others_readiness(RaftGroup *group, uint64 server, bool needs_all, RaftGroup **least_ready)
{
	RaftReadiness least = RAFT_MAY_TRANSFER;
	RaftGroupStatus status;

	foreach_group(other)
	{
		RaftLeadership leadership;
		RaftReadiness readiness;

		raft_group_get_leadership(other, &leadership);
		if (other == group || !leadership.is_leader || raft_main_group(other) != group)
			continue;
		raft_group_get_status(other, &status);
		readiness = status.destination == server ? status.readiness :
			raft_peer_readiness(raft_peer_on(&status, server));
		if (readiness >= least || (readiness == RAFT_PEER_UNABLE && !needs_all) ||
			!raft_group_belongs_on(other, &status, server))
			continue;
		least = readiness;
		if (least_ready != NULL)
			*least_ready = other;
	}
	return least;
}

/*
 * Returns the group of which to request a transfer, so that "group" moves to *successor, which may
 * be RAFT_ANY_SUCCESSOR.  That is the main group if it is led here and can go there too; *successor
 * is then changed to its member.  Otherwise it is "group".
 */
RaftGroup *
raft_group_to_transfer(RaftGroup *group, RaftNodeId *successor)
{
	RaftGroup  *main_group = raft_main_group(group);
	RaftGroupStatus own;
	RaftGroupStatus status;

	raft_group_get_status(group, &own);
	raft_group_get_status(main_group, &status);
	for (int i = 0; i < own.n_peers && main_group != group && status.role == RAFT_LEADER; i++)
	{
		const RaftPeerStatus *peer = raft_peer_on(&status, own.servers[i]);

		if (peer != NULL && *successor == own.peers[i].id)
			*successor = peer->id;
		else if (*successor != RAFT_ANY_SUCCESSOR || raft_peer_readiness(peer) == RAFT_PEER_UNABLE)
			continue;
		return main_group;
	}
	return group;
}
