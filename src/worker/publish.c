/*-------------------------------------------------------------------------
 *
 * publish.c
 *	  Publishes this node's status in shared memory, for other processes.
 *
 * Once per iteration, the status is prepared in private memory and published (double_buffer.h).
 * The statistics of the connections are larger because of their texts, and need not be exact to the
 * millisecond.  So they are published only a few times a second.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "pgstat.h"
#include "replication/order/order_shmem.h"
#include "server/group/shared.h"
#include "server/group/workers.h"
#include "utils/timestamp.h"
#include "worker/node.h"

#define LINKS_INTERVAL_US	50000

#define STATISTICS_INTERVAL_US	1000000

/*
 * Fills out->peers with the other members of the active configuration.  Their progress is known
 * only on a leader, and is zero elsewhere.  "members" is in the order of that configuration.
 */
static void
fill_peers(RaftGroupStatus *out, const RaftStatus *status, const RaftNodeMember *members)
{
	out->n_peers = 0;
	for (uint32 i = 0; i < status->config->n_members; i++)
	{
		const RaftMember *member = &status->config->members[i];
		RaftPeerStatus *peer = &out->peers[out->n_peers];

		if (member->id == status->self)
			continue;
		memset(peer, 0, sizeof(*peer));
		peer->id = member->id;
		peer->flags = member->flags;
		for (uint32 k = 0; k < status->n_peers; k++)
		{
			if (status->peers[k].id == member->id)
				*peer = status->peers[k];
		}
		out->servers[out->n_peers++] = members[i].server;
	}
}

/*
 * Returns true if the leader's server rejects this node's attempts to open a stream to it.  This
 * node then hears the leader, but the leader does not hear this node.
 */
static bool
refused_by(const RaftGroupLinks *links, RaftNodeId leader)
{
	for (int i = 0; i < links->n; i++)
	{
		if (links->of[i].id == leader)
			return links->of[i].refused_since != 0;
	}
	return false;
}

/*
 * Publishes when this node last heard from a quorum (on the leader) or from the leader.  A group of
 * one is its own majority, so its contact never expires.  A node whose stream the leader refuses is
 * not part of the leader's majority, and publishes no contact.  Also publishes when the node worker
 * is next due to wake up.
 */
static void
publish_contact(RaftNode *node, const RaftStatus *status)
{
	RaftTime	contact = status->leader_contact;
	bool		can_expire = status->role == RAFT_LEADER && status->n_peers > 0;
	RaftTime	until = can_expire ? status->quorum_until : PG_UINT64_MAX;

	/* If a broken stream has brought the expiry forward, the launcher must not sleep past it. */
	if (until < raft_group_quorum_until(node->group))
		node->state_changed = true;

	if (status->role == RAFT_LEADER)
		contact = status->n_peers == 0 ? PG_UINT64_MAX : status->quorum_contact;
	else if (status->leader == 0 || refused_by(&node->links, status->leader))
		contact = 0;

	/*
	 * A process that sees a new follower's contact time must also see that the node is no longer
	 * leader, so the role has to be written first.
	 */
	pg_write_barrier();
	raft_group_set_contact(node->group, contact);
	raft_group_set_quorum_until(node->group, until);
	raft_group_set_due(node->group, node->deadline);
}

static void
publish_links(RaftNode *node)
{
	if (node->now - node->links_published < LINKS_INTERVAL_US)
		return;
	node->links.n = raft_peers_stats(node->peers, node->links.of, RAFT_MAX_MEMBERS);
	raft_group_set_links(node->group, &node->links);
	node->links_published = node->now;
	raft_node_compare_xids(node);
}

/*
 * Notes whether this node has applied all that its leader has committed, and when that was last so.  If it was so
 * at the previous call, as in an idle group, then any entry that is missing has only just been committed, so the
 * lag starts at "now".
 */
static void
note_caught_up(RaftNode *node, const RaftStatus *status, TimestampTz now)
{
	RaftGroupStatus *out = &node->status;
	bool		was_caught_up = node->is_caught_up;

	/* After a pause of this process, the first messages that it reads are as old as that pause. */
	if (node->published_at != 0 && node->now > node->published_at + raft_election_timeout())
		node->resumed_at = node->now;
	node->published_at = node->now;

	out->leader_commit = Max(out->leader_commit, status->commit);
	node->is_caught_up = status->has_quorum && raft_group_visible(node->group) >= out->leader_commit;
	if ((was_caught_up || node->is_caught_up) &&
		(status->role == RAFT_LEADER || node->now >= node->resumed_at + raft_election_timeout()))
		out->caught_up_at = now;
}

/*
 * Chooses the entry by which others check that they have our commits (check_commits() in
 * peer_log.c).  It stays the same once we have a leader, whose entries would prove nothing about
 * the earlier ones.
 */
static void
note_committed(RaftNode *node, const RaftStatus *status)
{
	RaftEntryStamp *stamp = raft_peers_committed(node->peers);
	RaftEntry	entry;

	if (status->has_quorum || stamp->index == status->commit)
		return;
	*stamp = (RaftEntryStamp) {.index = status->commit};

	/* Each node has written the first configuration for itself. */
	if (raft_log_read_entry(node->reader, status->commit, makeStringInfo(), &entry) &&
		entry.kind != RAFT_ENTRY_CONFIG)
		*stamp = (RaftEntryStamp) {status->commit, entry.term, entry.wall_clock};
}

/*
 * Publishes whether a leader's majority includes this node, for yield_to_majority() in peer_log.c.
 * That stays true through an election, which the return of a node with a higher term can cause.
 */
static void
note_quorum(RaftNode *node, const RaftStatus *status)
{
	RaftTime	timeout = raft_election_timeout();

	if (node->now >= node->quorum_seen + timeout)
		node->quorum_since = 0;

	/* A node that was set back hears its leader, too, before or although members refuse it. */
	if (status->has_quorum && !raft_node_awaits_answers(node) &&
		(status->role == RAFT_LEADER || raft_peer_is_reached(node->peers, status->leader)))
	{
		node->quorum_seen = node->now;
		if (node->quorum_since == 0)
			node->quorum_since = node->now;
	}
	raft_peers_set_has_quorum(node->peers, node->quorum_since != 0);
	node->status.has_lasting_quorum = node->quorum_since != 0 &&
		node->quorum_seen >= node->quorum_since + timeout;
}

static RaftTerm
term_at(void *core, RaftIndex index)
{
	return raft_core_term_at(core, index);
}

/*
 * Wakes the node workers that may be waiting for a change in this group (transfer.c).  The other groups
 * wait for the main group, and its leader waits for them, but they do not wait for each other.  A drain
 * that waits for another group's transaction learns of its end from the main group, or at its next heartbeat.
 */
static void
wake_other_groups(RaftGroup *group)
{
	RaftGroup  *main_group = raft_main_group(group);

	if (main_group != group)
	{
		if (raft_group_role(main_group) == RAFT_LEADER)
			raft_group_wake_node(main_group);
		return;
	}
	foreach_group(other)
	{
		if (other != group && (raft_group_role(other) == RAFT_LEADER || raft_group_role(group) == RAFT_LEADER))
			raft_group_wake_node(other);
	}
}

void
raft_node_publish(RaftNode *node)
{
	RaftGroup  *group = node->group;
	RaftGroupStatus *out = &node->status;
	RaftStatus *status = &node->published;
	TimestampTz now = GetCurrentTimestamp();
	bool		stalled;

	raft_core_status(node->core, status);
	out->role = status->role;
	out->term = status->term;
	out->vote = status->vote;
	out->leader = status->leader;
	out->first = status->first;
	if (out->last != status->last)
		node->active_at = node->now;
	out->last = status->last;
	out->last_term = raft_core_term_at(node->core, status->last);
	out->durable = status->durable;
	out->commit = status->commit;
	note_caught_up(node, status, now);
	note_committed(node, status);
	note_quorum(node, status);
	out->floor = status->floor;
	out->remote_applied = Max(out->remote_applied, status->remote_applied);
	if (status->awaited > raft_group_awaited(group))
		raft_group_await_remote_apply(group, status->awaited);
	raft_peers_set_last_entry(node->peers, status->last, status->term);

	/*
	 * The core forgets the contact when a new term begins.  We keep it until that term has a
	 * leader.
	 */
	if (status->leader_contact != 0)
		out->leader_contact = now - (TimestampTz) (node->now - status->leader_contact);
	else if (status->leader != 0)
		out->leader_contact = 0;
	out->log_capacity = raft_log_capacity(node->writer);
	out->log_bytes = raft_log_used(node->writer);
	out->health = status->health;
	out->clock_offset = node->clock - node->clock_set_at;
	stalled = raft_node_watch_quorum_room(node);
	raft_node_watch_source(node, stalled);
	fill_peers(out, status, node->members);
	raft_node_watch_successors(node);
	raft_node_watch_replay_lag(node);
	raft_node_watch_log(node);
	publish_links(node);
	publish_contact(node, status);
	raft_group_set_status(group, out);
	raft_order_set_stalled(group, stalled); /* after publishing the status, which the sessions read
											 * when they see this flag */

	/*
	 * Report the cumulative statistics once per second.  We have to force that, because from
	 * version 16 on pgstat_report_stat() uses the end of the last transaction as the current time,
	 * and this process has had no transaction since its start.
	 */
	if (node->now - node->statistics_reported >= STATISTICS_INTERVAL_US)
	{
		pgstat_report_stat(true);
		node->statistics_reported = node->now;
	}

	if (raft_pace_release_at(node) <= node->now)
		raft_pace_released(node, raft_order_committed(group, node->ready, term_at, node->core));
	if (node->state_changed)
	{
		ConditionVariableBroadcast(&group->state_cv);
		raft_launcher_wake();
		node->active_at = node->now;
		wake_other_groups(group);
	}
	node->state_changed = false;
}

void
raft_node_publish_config(RaftNode *node, const RaftGroupConfig *config)
{
	raft_group_set_config(node->group, config);
	raft_inboxes_wake(node->group->inboxes);	/* the peers' stream backends must check that their
												 * senders are still members */
}
