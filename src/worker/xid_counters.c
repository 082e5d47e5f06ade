/*-------------------------------------------------------------------------
 *
 * xid_counters.c
 *	  Compares this server's xid counter with those of the other members.
 *
 * A server gets ahead if it has a busy database of its own, or had one before it joined.  We have
 * the maintenance worker catch up with it, and keep it from leading meanwhile.  See
 * server/group/xid_counter.h.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/group/xid_counter.h"
#include "worker/node.h"

/*
 * Returns the xid up to which this server, whose next one is "own", should use up xids.  Returns
 * InvalidTransactionId if it is close enough.
 */
static TransactionId
choose_target(RaftNode *node, TransactionId own)
{
	TransactionId base = raft_links_next_xid(&node->links, node->status.leader);
	int64		highest = 0;
	int64		lowest = PG_INT32_MAX;
	int64		missing;

	/* All measure from the leader's counter, or three could chase each other in a circle. */
	if (!TransactionIdIsValid(base))
		base = own;
	for (int i = 0; i < node->status.n_peers; i++)
	{
		const RaftPeerStatus *peer = &node->status.peers[i];
		TransactionId next = raft_links_next_xid(&node->links, peer->id);

		/* A leader also waits for a member that is absent. */
		if (!TransactionIdIsValid(next) && raft_member_may_lead(peer->flags))
			lowest = Min(lowest, 0);
		if (!TransactionIdIsValid(next))
			continue;
		if (raft_member_may_lead(peer->flags))
			highest = Max(highest, (int32) (next - base));
		lowest = Min(lowest, (int32) (next - base));
	}

	/* The leader goes last, since its entries would make an applier that is behind wait. */
	missing = (node->role == RAFT_LEADER ? Min(highest, lowest) : highest) - (int32) (own - base);
	return missing > RAFT_XID_STEP / 2 ? own + (uint32) Min(missing, PG_INT32_MAX / 2) :
		InvalidTransactionId;
}

/* Returns true if most other members would have to wait if this server led them. */
static bool
is_ahead_of_most(RaftNode *node, TransactionId own)
{
	int			balance = 0;

	for (int i = 0; i < node->links.n; i++)
	{
		if (TransactionIdIsValid(node->links.of[i].next_xid))
			balance += raft_xid_is_far_ahead(own, node->links.of[i].next_xid) ? 1 : -1;
	}
	return balance > 0;
}

void
raft_node_compare_xids(RaftNode *node)
{
	RaftGroup  *group = node->group;
	TransactionId own = raft_announced_xid(group);
	TransactionId target = InvalidTransactionId;

	/* The counter is the server's, so the main group's worker is enough. */
	if (TransactionIdIsValid(own) && raft_main_group(group) == group)
		target = choose_target(node, own);
	node->is_ahead_in_xids = node->role != RAFT_LEADER && is_ahead_of_most(node, own);
	raft_group_set_xid_target(group, target);
	if (TransactionIdIsValid(target) &&
		raft_group_maintenance_wanted(group) == raft_group_maintenance_made(group))
		raft_group_want_maintenance(group);
}
