/*-------------------------------------------------------------------------
 *
 * health.c
 *	  Reports the applier's progress to the core, repairs this node when it is stuck, and warns when
 *	  no other member could take over.
 *
 * The core decides who leads, and which member could give a snapshot (raft/core/health.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "replication/apply/blockers.h"
#include "replication/order/apply_state.h"
#include "replication/order/pressure.h"
#include "server/group/health.h"
#include "server/group/server_log.h"
#include "server/group/workers.h"
#include "server/instance/priority.h"
#include "worker/node.h"

/*
 * The pause between two repairs of a stuck node by a Raft snapshot doubles up to this limit, unless
 * raft_pg.repair_delay is longer.
 */
#define LONGEST_PAUSE_US	(60 * 1000 * 1000)

/*
 * The pause between two repairs of a stuck node by a Raft snapshot is reset to its minimum once the
 * node has needed no repair for this many times the current pause.
 */
#define CALM_PAUSES			10

/*
 * The repair of a stuck node by a Raft snapshot is canceled if, for this many election timeouts,
 * the leader has named no member that could provide the snapshot.
 */
#define SOURCE_PATIENCE		5

/*
 * A node stops repairing itself after MAX_COPIES repairs in a row that have copied rows.  The count
 * restarts if the node does not get stuck for CURED_AFTER_US after a repair.
 */
#define MAX_COPIES			5
#define CURED_AFTER_US		USECS_PER_HOUR

/* --- the applier --- */

void
raft_node_observe_applier(RaftNode *node)
{
	RaftEvent	event = {.type = RAFT_EVENT_APPLIED};
	RaftIndex	durable;
	RaftIndex	visible;
	RaftIndex	oldest_chunk;
	bool		stuck;
	bool		unavailable;
	bool		starting;
	RaftHealth	indexes;

	if (node->group->is_witness)
		return;

	/*
	 * While the database is copied as a template, the applier is locked out on purpose.  The core
	 * must not take that for lag and transfer the leadership, so we report "starting", as we do
	 * while a new leader prepares to take writes.
	 */
	starting = raft_group_starting(node->group) || raft_group_is_copied(node->group);
	durable = raft_group_durable_applied(node->group);
	visible = raft_group_visible(node->group);

	/*
	 * Report chunks that later entries may still need as not durably applied, so that the log
	 * keeps them.  The applier publishes the oldest such chunk before its progress, so we read the
	 * two in the opposite order.
	 */
	pg_read_barrier();
	if ((oldest_chunk = raft_group_oldest_chunk(node->group)) != 0)
		durable = Min(durable, oldest_chunk - 1);

	/*
	 * The node is stuck if the applier keeps failing at the next entry.  If all available entries
	 * are applied, it is stuck only if chunks fill its log; an applier that merely fails to store
	 * its index does not count.
	 */
	stuck = visible < node->ready ? raft_applying_is_stuck(node->group, visible + 1) :
		raft_node_is_full_of_chunks(node);

	/* A node that is installing a Raft snapshot could commit nothing, so it should not lead. */
	unavailable = raft_node_is_unavailable(node) ||
		raft_applying_worker(node->group) == RAFT_WORKER_SNAPSHOT;

	/* Read this after the barrier, so that it reflects the unbuilt indexes of all visible entries. */
	indexes = raft_group_index_health(node->group);

	/* Version 1.0 knows no other health for a member that works, but is not to lead yet. */
	if (node->is_ahead_in_xids)
		indexes = RAFT_INDEXING;

	/* the log indexes reported to the core must never decrease, even if the applier is restarted */
	visible = Max(node->visible, Min(visible, node->ready));
	durable = Max(node->durable_applied, Min(durable, visible));
	event.u.applied.awaited = Min(raft_group_awaited(node->group), node->ready);
	if (visible == node->visible && durable == node->durable_applied &&
		event.u.applied.awaited <= node->published.awaited &&
		starting == node->starting && indexes == node->indexes &&
		stuck == (node->stuck_since != 0) && unavailable == node->availability.told_core)
		return;
	if (!stuck || node->stuck_since == 0 || visible != node->visible)
		node->stuck_since = stuck ? node->now : 0;

	node->visible = event.u.applied.visible = visible;
	node->durable_applied = event.u.applied.durable = durable;
	event.u.applied.stuck = stuck;
	node->starting = event.u.applied.starting = starting;
	node->indexes = event.u.applied.indexes = indexes;
	node->availability.told_core = event.u.applied.unavailable = unavailable;
	raft_node_step(node, &event);
}

/*
 * Wakes the launcher at intervals while the applier's current batch of entries takes long, because
 * the applier may be waiting for a lock.  The launcher looks for the blockers, since the node
 * worker must not wait for the lock manager's LWLocks.
 */
void
raft_node_watch_applier(RaftNode *node)
{
	RaftTime	interval = raft_watch_interval(node->group);
	RaftTime	batch = raft_applying_since(node->group);

	if (node->group->is_witness || (batch == 0 && node->visible >= node->ready))
		node->watch_at = 0;
	else if (batch == 0)
		node->watch_at = node->now + interval;	/* entries are waiting, but the applier has not
												 * begun them */
	else if (node->now < batch + interval)
		node->watch_at = batch + interval;
	else if (node->watch_at <= node->now || node->watch_at > node->now + interval)
	{
		raft_launcher_wake();
		node->watch_at = node->now + interval;
	}
}

/* --- repair --- */

/*
 * Returns false if the applier fails because the disk is full.  A Raft snapshot would not help then, since it
 * needs more space than the entry, unless the log is too full to receive the DROP TABLE that would make room; see
 * raft_discard_dropped_tables().
 */
static bool
snapshot_can_help(RaftNode *node, const RaftApplierStatus *applier)
{
	return applier->last_error[0] == '\0' || applier->last_error_code != ERRCODE_DISK_FULL ||
		raft_node_log_is_full(node);
}

/*
 * Returns true if this stuck node should request a Raft snapshot now: it has been stuck for
 * raft_pg.repair_delay (negative = never), and the pause after the last such repair is over.
 */
static bool
repair_is_due(RaftNode *node)
{
	return raft_repair_delay_ms >= 0 && node->now >= node->repaired_at + node->repair_pause &&
		node->now >= node->stuck_since + (RaftTime) raft_repair_delay_ms * 1000;
}

/*
 * Doubles the pause before the next repair of this node by a Raft snapshot, or resets it if the
 * last repair was long ago.  The pause grows after successful repairs too; otherwise a node that is
 * often stuck would keep another member busy sending snapshots.
 */
static void
lengthen_pause(RaftNode *node)
{
	if (node->now >= node->repaired_at + CALM_PAUSES * node->repair_pause)
		node->repair_pause = Max((RaftTime) raft_repair_delay_ms * 1000, raft_election_timeout());
	else if (node->repair_pause < LONGEST_PAUSE_US)
		node->repair_pause = Min(node->repair_pause * 2, LONGEST_PAUSE_US);
}

/*
 * Returns true, and logs a warning, if so many repairs have not helped that we leave the node to
 * the administrator.  The cause is then nothing that a Raft snapshot fixes, and each further copy would only
 * burden a healthy member.
 */
static bool
repairs_are_exhausted(RaftNode *node)
{
	if (node->stuck_since >= node->repaired_at + CURED_AFTER_US)
		node->repair_copies = 0;
	if (node->repair_copies >= MAX_COPIES && raft_log_throttle_due(&node->unrepaired, ""))
		ereport(WARNING,
				(errmsg("Raft node \"%s\" is stuck after %d repairs, and no longer repairs itself",
						node->name, MAX_COPIES),
				 errhint("Remove the cause that pg_stat_raft.apply_error shows, or call raft_repair().")));
	return node->repair_copies >= MAX_COPIES;
}

void
raft_node_need_repair(RaftNode *node, RaftNodeId source, RaftIndex index)
{
	const char *name = raft_peers_name(node->peers, source);
	RaftApplierStatus applier;
	char		reason[sizeof(applier.last_error) + 64];

	node->source_named_at = node->now;

	/*
	 * Wait if the applier has not yet restarted after the last Raft snapshot, which may have fixed
	 * it.
	 */
	if (node->visible < raft_snapshot_installed_index(node->group))
		return;
	if (name == NULL || node->repair != 0 || repairs_are_exhausted(node) || !repair_is_due(node))
		return;
	raft_group_get_applier(node->group, &applier);
	if (!snapshot_can_help(node, &applier))
		return;
	snprintf(reason, sizeof(reason), "this node is stuck at entry %llu: %s",
			 (unsigned long long) index,
			 applier.last_error[0] != '\0' ? applier.last_error :
			 raft_node_is_full_of_chunks(node) ? "its log is full" : "its applier ends");
	node->repair = raft_snapshot_request(node->group, name,
										 raft_peers_conninfo(node->peers, source), index, reason);
	if (node->repair == 0)
		return;
	node->repair_index = index;
	lengthen_pause(node);
	node->status.repairs++;
	ereport(WARNING,
			(errmsg("Raft node \"%s\" is stuck at entry %llu and takes a snapshot from node \"%s\"",
					node->name, (unsigned long long) index, name),
			 applier.last_error[0] != '\0' ?
			 errdetail("The applier fails with: %s", applier.last_error) : 0,
			 errhint("Find the cause, or it may happen again.")));
}

/*
 * If this stuck node is being repaired by a Raft snapshot, records when that has ended, or cancels
 * the snapshot if the leader has named no possible source for a while.  The applier is suspended
 * during a repair, so we do not wait long for such a source.
 *
 * Also cancels it if the applier has passed the entry by itself before the snapshot worker has begun.
 * This node may lead by then, and would have to transfer the leadership for a copy that it does not need.
 */
void
raft_node_watch_repair(RaftNode *node)
{
	if (node->repair == 0)
		return;
	if (node->now >= node->source_named_at + SOURCE_PATIENCE * raft_election_timeout() ||
		(node->visible >= node->repair_index &&
		 raft_snapshot_installed_index(node->group) < node->repair_index))
		raft_snapshot_cancel(node->group, node->repair);
	if (raft_snapshot_is_finished(node->group, node->repair))
	{
		RaftSnapshotStatus status;

		/*
		 * Do not count an attempt that has failed before it copied any table.  Such an attempt
		 * costs little, and its cause may go away, for example if the disk was full or no source
		 * had our major version.
		 */
		raft_snapshot_get_status(node->group, &status);
		if (status.attempt == node->repair && status.phase >= RAFT_SNAPSHOT_COPYING)
			node->repair_copies++;
		node->repair = 0;
		node->repaired_at = node->now;
	}
}

/* --- successors --- */

/*
 * Returns true if this node is the leader, and other members are eligible to lead, but none of them
 * could take over now.  A group of two voters can never survive the loss of its leader, which raft_check()
 * reports.  Instead of warning about that forever, we then only check whether a switchover is possible.
 */
static bool
is_missing_successor(const RaftNode *node)
{
	const RaftGroupStatus *status = &node->status;
	bool		has_candidates = false;
	bool		has_ready = false;
	int			voters = 1;

	if (node->role != RAFT_LEADER || !node->identified)
		return false;
	for (int i = 0; i < status->n_peers; i++)
	{
		if (status->peers[i].can_take_over)
			return false;
		has_candidates |= raft_member_may_lead(status->peers[i].flags);
		has_ready |= status->peers[i].is_ready;
		voters += (status->peers[i].flags & RAFT_MEMBER_VOTER) != 0;
	}
	return has_candidates && (voters > 2 || !has_ready);
}

/*
 * Returns true if back pressure, which slows down the leader's writers until a follower catches up, should
 * consider this peer: one that could take over the leadership, apart from its replay lag.
 */
static bool
may_set_pace(const RaftNode *node, const RaftPeerStatus *peer)
{
	return node->role == RAFT_LEADER && raft_max_replay_lag_ms != 0 &&
		raft_member_may_lead(peer->flags) && peer->keeps_up && peer->health != RAFT_STUCK &&
		node->now < peer->contact + raft_election_timeout();
}

void
raft_node_note_cost(RaftNode *node, const RaftMessage *message)
{
	const RaftPeerStatus *peer = raft_group_find_peer(&node->status, message->from);

	if (peer != NULL && may_set_pace(node, peer))
		raft_pressure_receive(node->group, node->now, message->accepted.applied,
							  message->accepted.cost);
}

void
raft_node_watch_replay_lag(RaftNode *node)
{
	RaftIndex	applied = 0;

	for (int i = 0; i < node->status.n_peers; i++)
	{
		if (may_set_pace(node, &node->status.peers[i]))
			applied = Max(applied, node->status.peers[i].applied);
	}
	raft_pressure_observe(node->group, node->now, node->status.commit, applied);
}

void
raft_node_watch_successors(RaftNode *node)
{
	RaftGroupStatus *status = &node->status;

	if (!is_missing_successor(node))
		node->alone_since = 0;
	else if (node->alone_since == 0)
		node->alone_since = node->now;

	/*
	 * Wait for an election timeout before warning, since a new leader has not heard from any
	 * member yet.
	 */
	status->no_successor = node->alone_since != 0 &&
		node->now >= node->alone_since + raft_election_timeout();

	/*
	 * The groups that follow the main group wait twice as long before they log it.  If a server is
	 * away for just about an election timeout, they must not all warn while the main group does
	 * not.
	 */
	if (status->no_successor &&
		(raft_main_group(node->group) == node->group || node->now >= node->alone_since + 2 * raft_election_timeout()) &&
		raft_log_throttle_due(&node->alone, ""))
		ereport(WARNING,
				(errmsg("no other member could take over from Raft node \"%s\"", node->name),
				 errdetail_internal("%s", raft_describe_successors(node->group, status,
																   RAFT_ANY_SUCCESSOR)),
				 errhint("See raft_check()."),
				 raft_errtrouble(RAFT_SUBJECT_SUCCESSORS)));
	if (status->no_successor || !raft_log_throttle_end(&node->alone))
		return;
	raft_server_log_end_trouble(RAFT_SUBJECT_SUCCESSORS);
	if (node->role == RAFT_LEADER)
		ereport(LOG,
				(errmsg("another member could take over from Raft node \"%s\" again", node->name),
				 raft_errevent(RAFT_SUBJECT_SUCCESSORS)));
}
