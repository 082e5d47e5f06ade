/*-------------------------------------------------------------------------
 *
 * space.c
 *	  Room in the log: what may use it, and how it is freed.
 *
 *	  |<------------------------ capacity -------------------------->|
 *	  | entries                        | free            | reserve   |
 *	                                    proposals        ^ received entries
 *	                                    stop here -------'  may use half of it
 *
 * A full log must not stop the group.  It refuses proposals, but there must still be elections, and
 * each leader needs a no-op.  So proposals do not use the reserve, and received entries leave half
 * of it for this node's own no-op.  If elections have used up all of that, this node does not
 * campaign.
 *
 * The logs of the others fill up, too, if they do not apply them.  An entry that no quorum can
 * store could neither be committed nor taken back, and its client would hang.  So proposals wait in
 * the queue until there is room, and are refused if that takes too long.
 *
 * Entries are dropped lazily, so that raft.log shows history as long as there is room, and in large
 * steps, because dropping entries is also a write.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "server/group/control.h"
#include "util/injection_point.h"
#include "worker/node.h"

#define MIN_RESERVE_BYTES	(64 * 1024)
#define RESERVE_SHARE		32	/* fraction of the capacity */
#define COMPACT_SHARE		16	/* fraction of the capacity that is freed in one step */

/* How long proposals wait for room on a stuck member: enough to repair a small database. */
#define STUCK_PATIENCE_MS	10000

/* Active while entries are being dropped that a member lacks. */
static RaftLogThrottle laggards = {0};

static uint64
reserve(RaftNode *node)
{
	if (raft_injected("no_reserve"))
		return 0;
	return Max(MIN_RESERVE_BYTES, raft_log_capacity(node->writer) / RESERVE_SHARE);
}

static uint64
room_above(RaftNode *node, uint64 keep)
{
	uint64		room = raft_log_free(node->writer);

	return room > keep ? room - keep : 0;
}

static uint64
own_room(RaftNode *node)
{
	return room_above(node, reserve(node));
}

/* These are the way out of full logs. */
static bool
may_use_reserve(uint8 kind)
{
	return kind == RAFT_ENTRY_CONFIG || kind == RAFT_ENTRY_SKIP;
}

/* The logs of the others may be smaller than ours, so we leave them only the smallest reserve. */
uint64
raft_node_quorum_room(RaftNode *node)
{
	uint64		room = raft_core_quorum_room(node->core);

	return room - Min(room, Min(reserve(node), MIN_RESERVE_BYTES) / 2);
}

uint64
raft_node_proposal_room(RaftNode *node, uint8 kind)
{
	if (may_use_reserve(kind))
		return raft_node_receive_room(node);
	return Min(own_room(node), raft_node_quorum_room(node));
}

/* Returns when a wait for room that began at this time ends; PG_UINT64_MAX = never. */
static RaftTime
end_of_patience(const RaftNode *node, RaftTime since)
{
	uint64		ms = raft_propose_timeout_ms > 0 ? (uint64) raft_propose_timeout_ms : PG_UINT64_MAX;

	for (uint32 i = 0; i < node->published.n_peers; i++)
	{
		if (node->published.peers[i].health == RAFT_STUCK)
			ms = Min(ms, STUCK_PATIENCE_MS);
	}
	return ms == PG_UINT64_MAX ? ms : since + ms * 1000;
}

/* Later proposals do not restart the wait: their locks would block the snapshot that makes room. */
bool
raft_node_awaits_room(RaftNode *node, uint8 kind, uint64 bytes)
{
	if (may_use_reserve(kind) || bytes <= raft_node_quorum_room(node) || bytes > own_room(node))
		return false;
	if (node->short_of <= raft_node_quorum_room(node))	/* a new shortage */
	{
		node->short_of = bytes;
		node->short_since = node->now;
	}
	return node->now < end_of_patience(node, node->short_since);
}

/* Returns true if entries are uncommitted, and a member that answers cannot take them. */
static bool
commit_needs_room(const RaftStatus *status, RaftTime now)
{
	for (uint32 i = 0; i < status->n_peers && status->has_quorum; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];

		if (status->commit < status->last && peer->match < status->last &&
			now < peer->contact + raft_election_timeout() &&
			(peer->health != RAFT_HEALTHY || peer->state == RAFT_SNAPSHOT))
			return true;
	}
	return false;
}

/*
 * Entries may be appended that no quorum can store: if the member with room has just failed, or if
 * they are a new leader's first.
 */
bool
raft_node_watch_quorum_room(RaftNode *node)
{
	const RaftStatus *status = &node->published;
	bool		stalled;

	if (node->short_of != 0 && node->short_of <= raft_node_quorum_room(node))
		node->short_of = 0;
	if (!commit_needs_room(status, node->now) || status->commit != node->stalled_at)
	{
		node->stalled_at = status->commit;
		node->stalled_since = node->now;
	}
	stalled = node->now >= end_of_patience(node, node->stalled_since);
	node->status.quorum_full = stalled || node->short_of != 0;
	return stalled;
}

uint64
raft_node_receive_room(RaftNode *node)
{
	return room_above(node, reserve(node) / 2);
}

bool
raft_node_has_room_to_lead(RaftNode *node)
{
	/* a no-op consists only of the header */
	return raft_log_free(node->writer) >= RAFT_RECORD_HEADER;
}

bool
raft_node_may_campaign(RaftNode *node)
{
	return (!node->defers || node->published.last != 1) && raft_node_has_room_to_lead(node);
}

/* Returns the last entry that is durably applied here, and that every member has. */
static RaftIndex
droppable(const RaftStatus *status)
{
	return Min(status->floor, status->applied);
}

/*
 * Returns true if a member that answers waits for a snapshot, or a new one will answer only after
 * its first snapshot.  They will need the entries after it, unless they fetch them meanwhile.
 */
static bool
is_retained_for_snapshot(RaftNode *node, const RaftStatus *status)
{
	for (uint32 i = 0; i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];
		bool		is_new = (peer->flags & RAFT_MEMBER_JOINING) != 0 && peer->contact == 0;

		if (is_new ||
			(peer->state == RAFT_SNAPSHOT && node->now < peer->contact + raft_election_timeout()))
			return true;
	}
	return false;
}

static void
drop(RaftNode *node, RaftIndex upto)
{
	RaftEvent	event = {.type = RAFT_EVENT_COMPACTED};

	/* the core goes first, because it checks whether they may be dropped */
	event.u.compacted = upto;
	raft_node_step(node, &event);
	raft_log_compact(node->writer, upto);
}

/*
 * A member that lacks entries may hold back a part of the log.  If the log exceeds that, everything
 * is dropped except the newest part, which members need that are only slow.  The others get a
 * snapshot.  The entries from "needed" on, which a spooler has yet to fetch, go last.
 */
static void
give_up_laggards(RaftNode *node, const RaftStatus *status, uint64 capacity, RaftIndex needed)
{
	uint64		used = capacity - Min(raft_log_free(node->writer), capacity);
	uint64		kept = capacity / 100 * raft_log_keep_percent;
	uint64		room = own_room(node);
	bool		full_of_terms = status->n_runs >= RAFT_MAX_RUNS / 4 * 3;
	bool		can_wait = !full_of_terms && room > capacity / COMPACT_SHARE;
	RaftIndex	upto = status->applied;

	if ((!full_of_terms && used <= capacity / 100 * raft_log_hold_percent) ||
		(can_wait && needed == 0 && is_retained_for_snapshot(node, status)))
		return;
	if (!full_of_terms)
		upto = Min(upto, raft_log_index_to_free(node->reader, used - kept));
	if (needed != 0 && (can_wait || needed > status->first))
		upto = Min(upto, needed - 1);
	if (upto < status->first)
		return;
	if (raft_log_throttle_due(&laggards, ""))
		ereport(LOG,
				(errmsg("dropping entries %llu to %llu of the Raft log, which a member lacks",
						(unsigned long long) status->first, (unsigned long long) upto),
				 errdetail("It will take a snapshot from another member.")));
	drop(node, upto);
}

void
raft_node_compact(RaftNode *node)
{
	uint64		capacity = raft_log_capacity(node->writer);
	bool		log_is_filling = raft_log_free(node->writer) < capacity / 2;
	const RaftStatus *status = &node->published;	/* one iteration old at most */
	RaftIndex	needed;
	RaftIndex	limit;

	if (!log_is_filling && status->n_runs < RAFT_MAX_RUNS / 4 * 3)
		return;
	needed = raft_snapshot_first_needed(node->group);
	limit = needed == 0 ? droppable(status) : Min(droppable(status), needed - 1);
	if (limit < status->first)
	{
		give_up_laggards(node, status, capacity, needed);
		return;
	}

	if (node->goal_for != status->first)
	{
		node->goal = raft_log_index_to_free(node->reader, capacity / COMPACT_SHARE);
		node->goal_for = status->first;
	}

	/* drop a whole step; less only if proposals or terms need room */
	if (limit >= node->goal)
	{
		(void) raft_log_throttle_end(&laggards);
		drop(node, node->goal);
	}
	else if (own_room(node) < raft_max_command_bytes() || !log_is_filling)
		drop(node, limit);
	else
		give_up_laggards(node, status, capacity, needed);
}

/* --- requests of sessions --- */

static void
drop_all(RaftNode *node)
{
	RaftStatus	status;

	raft_core_status(node->core, &status);
	if (droppable(&status) >= status.first)
		drop(node, droppable(&status));
}

/* Resizes the log.  Returns false if entries that cannot be dropped yet prevent that. */
static bool
change_size(RaftNode *node, uint32 pages)
{
	uint32		before = raft_log_size(node->writer);
	bool		done = raft_log_resize(node->writer, pages);

	if (!done)
	{
		drop_all(node);
		done = raft_log_resize(node->writer, pages);
	}
	if (raft_log_size(node->writer) != before)
		ereport(LOG,
				(errmsg("log of Raft node \"%s\" now has room for %llu kB",
						node->name,
						(unsigned long long) (raft_log_capacity(node->writer) / 1024))));
	return done;
}

/* The requesting session is notified when the change is durable. */
static void
serve_resize(RaftNode *node, uint32 pages)
{
	RaftGroup  *group = node->group;

	if (pages == 0 || !change_size(node, pages))
		node->resized = 0;
	else if (node->resized == 0)
	{
		node->resized = raft_log_end(node->writer);
		raft_group_request_flush(group, node->resized);
	}
	if (node->resized != 0 && node->resized <= GetFlushRecPtr(NULL))
	{
		raft_resize_end(group, pages);
		node->state_changed = true;
	}
}

void
raft_node_serve_log_requests(RaftNode *node)
{
	RaftGroup  *group = node->group;
	uint32		compactions = raft_compaction_wanted(group);

	if (!raft_compaction_is_done(group, compactions))
	{
		drop_all(node);
		raft_compaction_done(group, compactions);
		node->state_changed = true;
	}
	serve_resize(node, raft_resize_wanted(group));
}
