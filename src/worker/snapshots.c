/*-------------------------------------------------------------------------
 *
 * snapshots.c
 *	  Requests Raft snapshots for a node that joins, or whose log cannot be continued.
 *
 * The snapshot worker (src/replication/snapshot) does the work.  This file passes on the core's
 * requests, tells the core what was installed, and restarts the log after it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "worker/node.h"

/*
 * The delay between two requests for a Raft snapshot doubles from the first value up to the second;
 * in microseconds.
 */
#define FIRST_BACKOFF	(500 * 1000)
#define LONGEST_BACKOFF	(60 * 1000 * 1000)

void
raft_node_first_snapshot(RaftGroup *group, const RaftNodeOrigin *origin, const char *source)
{
	RaftGroupConfig *members = palloc0(sizeof(RaftGroupConfig));

	/* publish the members, so that the snapshot worker can choose one */
	members->size = origin->bootstrap_size;
	memcpy(members->data, origin->bootstrap, origin->bootstrap_size);
	raft_group_set_config(group, members);
	pfree(members);

	ereport(LOG,
			(errmsg("Raft node \"%s\" joins its group and takes a snapshot from a member",
					origin->name)));
	(void) raft_snapshot_request(group, source, NULL, 1, "this node joins the group");
	(void) raft_snapshot_await(group, raft_snapshot_last_request(group));
}

/*
 * Requests a Raft snapshot at log index "least" or later, with back-off, since the core asks again with every
 * heartbeat.  We pass the leader's connection string, because a leader that has joined while this node was absent
 * is not in our configuration.
 */
void
raft_node_need_snapshot(RaftNode *node, RaftNodeId leader, RaftIndex least)
{
	/* a witness that leads cannot give a snapshot, but another member may */
	bool		any = raft_node_is_witness(node, leader) && !node->group->is_witness;
	const char *reason = "this node needs entries that are no longer in the leader's log";

	node->source_named_at = node->now;
	if (node->now < node->next_snapshot ||
		raft_snapshot_request(node->group, any ? NULL : raft_peers_name(node->peers, leader),
							  any ? NULL : raft_peers_conninfo(node->peers, leader), least,
							  reason) == 0)
		return;
	ereport(LOG,
			(errmsg("Raft node \"%s\" needs entries that are no longer in the log of its leader",
					node->name),
			 node->group->is_witness ?
			 errdetail("Its log will continue at index %llu or later.",
					   (unsigned long long) least) :
			 errdetail("It will take a snapshot from another member, at index %llu or later.",
					   (unsigned long long) least)));
	node->snapshot_backoff = Min(Max(node->snapshot_backoff * 2, FIRST_BACKOFF), LONGEST_BACKOFF);
	node->next_snapshot = node->now + node->snapshot_backoff;
}

/*
 * Reports a newly installed Raft snapshot to the core.  Call this before reading the applier's progress, which may
 * already include the snapshot.
 */
void
raft_node_observe_snapshot(RaftNode *node)
{
	RaftGroup  *group = node->group;
	RaftEvent	event = {.type = RAFT_EVENT_INSTALLED};
	RaftSnapshot snapshot;
	RaftConfig	config;
	RaftIndex	index = raft_snapshot_installed_index(group);

	if (index == 0 || index == node->installed.index)
		return;
	raft_snapshot_get_installed(group, &node->installed);
	if (raft_config_decode(node->installed.config.data, node->installed.config.size, &config,
						   NULL) != RAFT_DECODE_OK)
		elog(ERROR, "could not decode configuration of the installed snapshot");
	config.index = node->installed.config.index;
	snapshot.index = node->installed.index;
	snapshot.term = node->installed.term;
	snapshot.known_in = node->installed.known_in;
	snapshot.config = &config;
	event.u.installed = &snapshot;
	node->snapshot_backoff = node->next_snapshot = 0;
	raft_node_step(node, &event);
}

/*
 * Drops all entries, and restarts the log after the installed Raft snapshot (node->installed).
 * Also resets the node's configurations, clock and applied index to those of the snapshot.
 */
void
raft_node_begin_log(RaftNode *node, const RaftWrite *write)
{
	const RaftGroupInstalled *installed = &node->installed;
	RaftLogBase base = {
		.index = installed->index,.term = installed->term,.clock = installed->clock,
		.known_in = installed->known_in,.config_index = installed->config.index,
		.config = installed->config.data,.config_size = installed->config.size
	};

	if (write->base != installed->index)
		elog(FATAL, "Raft log would restart after entry %llu, at which no snapshot was taken",
			 (unsigned long long) write->base);
	for (int i = 0; i < RAFT_MAX_CONFIGS; i++)
		node->configs[i].index = 0;
	raft_node_keep_config(node, base.config_index, base.config, base.config_size);
	raft_node_set_clock(node, base.clock);
	node->range_first = node->range_last = 0;
	node->visible = node->durable_applied = write->base;	/* the core assumes the same values */
	node->stuck_since = 0;
	raft_slots_log_restarted(node->group->slots);
	raft_log_restart_after(node->writer, write->term, write->vote, &base);
	ereport(LOG,
			(errmsg("log of Raft node \"%s\" continues after index %llu", node->name,
					(unsigned long long) write->base)));
}

/*
 * Publishes whether this leader is sending a Raft snapshot that the group needs before it can commit again.  That
 * is so if the core says that no quorum is possible without a snapshot.  We also assume it if a quorum's logs have
 * long been full, because a member with a full log may be stuck and be repairing itself with our snapshot.
 */
void
raft_node_watch_source(RaftNode *node, bool is_stalled)
{
	bool		is_needed = false;

	if (node->role == RAFT_LEADER &&
		(node->published.quorum_needs_snapshot || is_stalled || raft_node_quorum_stays_full(node)))
	{
		RaftServed	served[RAFT_MAX_SERVED];

		raft_snapshot_get_served(node->group, served);
		for (int i = 0; i < RAFT_MAX_SERVED; i++)
			is_needed |= served[i].pid != 0;
	}
	if (is_needed == raft_group_quorum_awaits_snapshot(node->group))
		return;
	raft_group_set_quorum_awaits_snapshot(node->group, is_needed);
	raft_group_wake(node->group, RAFT_WORKER_APPLIER);
}
