/*-------------------------------------------------------------------------
 *
 * space.c
 *	  Room in the log: what may use it, and how it is freed.
 *
 *	  |<------------------------ the table ------------------------->|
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
 * Entries are dropped lazily, so that raft.log shows some history, and in large steps, because
 * dropping entries is also a write.  Entries that a member is missing are kept, and the table grows
 * (server/log/size.c), until they fill three quarters of its capacity.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/group/control.h"
#include "util/injection_point.h"
#include "worker/node.h"

#define MIN_RESERVE_BYTES	(64 * 1024)
#define RESERVE_SHARE		32	/* ordinary proposals must leave 1/32 of the log's usual size free,
								 * or MIN_RESERVE_BYTES if that is more */
#define COMPACT_SHARE		16	/* a compaction normally waits until it can free 1/16 of the log's
								 * usual size */

/*
 * While a member that is missing entries is catching up, they are kept until the log is this many percent full,
 * instead of RAFT_LOG_HOLD_PERCENT.
 */
#define CATCH_UP_PERCENT	90

/*
 * How long proposals wait for room in the logs while a member is stuck at an entry that it cannot
 * apply.  This is enough to repair a small database with a snapshot.
 */
#define STUCK_PATIENCE_MS	10000

/* Limits the rate of the warning that entries are dropped which a member does not have. */
static RaftLogThrottle laggards = {0};

/*
 * Returns the log's usual size: the bytes that it has while no member lags, or its capacity if a
 * full disk has made that smaller.
 */
static uint64
usual_bytes(RaftNode *node)
{
	return Min(raft_usual_log_bytes(), raft_log_capacity(node->writer));
}

uint64
raft_node_history_bytes(RaftNode *node)
{
	return usual_bytes(node) / 2;
}

/* Returns the bytes of the log that ordinary proposals must leave free. */
static uint64
reserve_bytes(RaftNode *node)
{
	if (raft_injected("no_reserve"))
		return 0;
	return Max(MIN_RESERVE_BYTES, usual_bytes(node) / RESERVE_SHARE);
}

/* Returns the free bytes of the log, less "keep"; 0 if fewer are free. */
static uint64
room_above(RaftNode *node, uint64 keep)
{
	uint64		room = raft_log_free(node->writer);

	return room > keep ? room - keep : 0;
}

uint64
raft_node_own_room(RaftNode *node)
{
	return room_above(node, reserve_bytes(node));
}

/*
 * Returns true if entries of this kind may use the space that ordinary proposals must leave free in
 * the log.  These are the kinds that can free a full log: by removing a member, skipping an entry,
 * or releasing chunks.
 */
static bool
may_use_reserve(uint8 kind)
{
	return kind == RAFT_ENTRY_CONFIG || kind == RAFT_ENTRY_SKIP || kind == RAFT_ENTRY_RELEASE;
}

/*
 * Returns the bytes that ordinary proposals may use in the logs of a quorum.  The logs of other
 * members may be smaller than this node's, so we assume that they keep only MIN_RESERVE_BYTES free
 * for elections.
 */
static uint64
quorum_room(RaftNode *node)
{
	uint64		room = raft_core_quorum_room(node->core, node->oldest_chunk == 0);

	return room - Min(room, Min(reserve_bytes(node), MIN_RESERVE_BYTES) / 2);
}

uint64
raft_node_proposal_room(RaftNode *node, uint8 kind)
{
	if (may_use_reserve(kind))
		return raft_node_receive_room(node);
	return Min(raft_node_own_room(node), quorum_room(node));
}

/*
 * Returns the bytes that a transaction may use in the logs if it drops or truncates a table.
 *
 * The members' logs may be full because a table has filled their disks, and then only dropping that table helps
 * (apply/discard.c).  So such a transaction may use half of the room that quorum_room() keeps free; we leave the
 * rest for a configuration entry.
 */
uint64
raft_node_drop_room(RaftNode *node)
{
	uint64		room = raft_core_quorum_room(node->core, node->oldest_chunk == 0);

	return Min(raft_node_receive_room(node), room - Min(room, MIN_RESERVE_BYTES / 4));
}

uint64
raft_node_batch_room(RaftNode *node)
{
	uint64		room = quorum_room(node);

	return node->role == RAFT_LEADER && raft_log_is_growing(node->writer) ?
		Min(room, raft_node_own_room(node)) : room;
}

/*
 * Returns the time at which a wait for room in the members' logs that began at "since" times out;
 * PG_UINT64_MAX if it never does.  The timeout is nine tenths of raft_pg.wait_timeout, but at most
 * STUCK_PATIENCE_MS while a member is stuck.  If the session gave up just when we take its proposal from the
 * queue in order to refuse it, it would have to report an unknown outcome.
 */
static RaftTime
end_of_patience(const RaftNode *node, RaftTime since)
{
	uint64		us = raft_wait_timeout_ms > 0 ? (uint64) raft_wait_timeout_ms * 900 : PG_UINT64_MAX;

	for (uint32 i = 0; i < node->published.n_peers; i++)
	{
		if (node->published.peers[i].health == RAFT_STUCK)
			us = Min(us, (uint64) STUCK_PATIENCE_MS * 1000);
	}
	return us == PG_UINT64_MAX ? us : since + us;
}

/*
 * Returns true if a proposal should stay in the queue until our log and a majority's logs have room for it.
 *
 * The timeout counts from the start of the shortage, not for each proposal.  Otherwise transactions
 * would keep waiting, and their locks would block the Raft snapshot that makes room.
 */
bool
raft_node_awaits_room(RaftNode *node, uint8 kind, uint64 bytes)
{
	if (may_use_reserve(kind))
		return false;
	if (bytes > raft_node_own_room(node))
		return raft_log_is_growing(node->writer);
	if (bytes <= quorum_room(node))
		return false;
	if (node->short_of <= quorum_room(node))	/* no proposal was waiting for room: start the
												 * timeout */
	{
		node->short_of = bytes;
		node->short_since = node->now;
	}
	return node->now < end_of_patience(node, node->short_since);
}

bool
raft_node_quorum_stays_full(RaftNode *node)
{
	return node->short_of > quorum_room(node) &&
		node->now + (node->now - node->short_since) >= end_of_patience(node, node->short_since);
}

/*
 * Returns true if entries are uncommitted, and a member that still answers does not have them and probably has no
 * room for them: it is unhealthy, or needs a Raft snapshot.
 */
static bool
commit_needs_room(const RaftStatus *status, RaftTime now)
{
	for (uint32 i = 0; i < status->n_peers && status->has_quorum; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];

		if (status->commit < status->last && peer->match < status->last &&
			now < peer->contact + raft_election_timeout() &&
			(peer->health >= RAFT_LAGGING || peer->state == RAFT_SNAPSHOT))
			return true;
	}
	return false;
}

/*
 * Sets status.quorum_full, and returns true if appended entries have stayed uncommitted for too
 * long because no quorum has room for them.  That can happen although proposals wait for room: if
 * the member that had room has just failed, or if the entries are a new leader's first.
 */
bool
raft_node_watch_quorum_room(RaftNode *node)
{
	const RaftStatus *status = &node->published;
	bool		stalled;

	if (node->short_of != 0 && node->short_of <= quorum_room(node))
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
	return room_above(node, reserve_bytes(node) / 2);
}

bool
raft_node_has_room_to_lead(RaftNode *node)
{
	/* a new leader's no-op entry needs only a record header */
	return raft_log_free(node->writer) >= RAFT_RECORD_HEADER;
}

bool
raft_node_may_campaign(RaftNode *node)
{
	return (!node->defers || node->published.last != 1) && raft_node_has_room_to_lead(node);
}

/* Returns the last entry that this node does not need any more, and that every member has. */
static RaftIndex
last_droppable(const RaftStatus *status)
{
	return Min(status->floor, status->applied);
}

/*
 * Returns true if the log's oldest entries are kept for a member that is catching up, perhaps after
 * a Raft snapshot.  That is a member that answers and is not stuck, or a joining member, which will
 * answer only after its first snapshot.
 */
static bool
is_catching_up(RaftNode *node, const RaftStatus *status)
{
	for (uint32 i = 0; i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];
		bool		is_new = (peer->flags & RAFT_MEMBER_JOINING) != 0 && peer->contact == 0;

		if (is_new || (peer->match <= status->floor && peer->health != RAFT_STUCK &&
					   node->now < peer->contact + raft_election_timeout()))
			return true;
	}
	return false;
}

/* Drops the entries up to and including index "upto", in the core and in the log. */
static void
drop_entries(RaftNode *node, RaftIndex upto)
{
	RaftEvent	event = {.type = RAFT_EVENT_COMPACTED};

	/* Tell the core first, because it checks that the entries may be dropped. */
	event.u.compacted = upto;
	raft_node_step(node, &event);
	raft_log_compact(node->writer, upto);
}

bool
raft_node_log_is_full(RaftNode *node)
{
	return raft_node_own_room(node) < raft_max_command_bytes() && !raft_log_is_growing(node->writer);
}

bool
raft_node_is_full_of_chunks(RaftNode *node)
{
	return node->role != RAFT_LEADER &&
		raft_group_oldest_chunk(node->group) == node->published.first && raft_node_log_is_full(node);
}

/*
 * Drops applied entries although a member does not have them yet, if the log is too full or spans too many terms.
 * That member will need a Raft snapshot.  If the log is too full, the newest third of it is kept for members that
 * are only slow.
 */
static void
give_up_laggards(RaftNode *node, const RaftStatus *status)
{
	uint64		capacity = raft_log_capacity(node->writer);
	uint64		used = raft_log_used(node->writer);
	uint64		percent = is_catching_up(node, status) ? CATCH_UP_PERCENT : RAFT_LOG_HOLD_PERCENT;
	RaftIndex	upto = status->applied;

	if (!raft_node_has_many_terms(node))
	{
		if (used <= capacity / 100 * percent && !raft_node_log_is_full(node))
			return;
		upto = Min(upto, raft_log_index_to_free(node->reader, used - Min(used, capacity) / 3));
	}
	if (upto < status->first)
		return;
	if (raft_log_throttle_due(&laggards, ""))
		ereport(WARNING,
				(errmsg("dropping entries %llu to %llu of the Raft log, which a member does not have",
						(unsigned long long) status->first, (unsigned long long) upto),
				 errdetail("It will take a snapshot from another member."),
				 errhint("A member can be away for longer if \"raft_pg.max_log_size\" and the disk are larger.")));
	drop_entries(node, upto);
}

/*
 * Drops old entries if the log has more than raft_node_history_bytes(), or too many terms.  While
 * the table is to shrink, no history is kept, because the newest pages occupy the blocks at its
 * end.
 */
static void
compact_log(RaftNode *node)
{
	const RaftStatus *status = &node->published;	/* the core's status as of the previous
													 * iteration, or newer */
	uint64		step = usual_bytes(node) / COMPACT_SHARE;
	uint64		history = raft_log_is_shrinking(node->writer) ? 0 : raft_node_history_bytes(node);
	uint64		used = raft_log_used(node->writer);
	uint64		excess = used - Min(used, history);
	RaftIndex	limit = last_droppable(status);

	if (excess == 0 && !raft_node_has_many_terms(node))
		return;
	if (limit < status->first)
	{
		give_up_laggards(node, status);
		return;
	}

	if (node->goal_for != status->first)
	{
		node->goal = raft_log_index_to_free(node->reader, step);
		node->goal_for = status->first;
	}

	/* Drop at least "step" bytes at a time, unless the log is full or has too many terms. */
	if (limit >= node->goal)
	{
		(void) raft_log_throttle_end(&laggards);
		drop_entries(node, Min(limit, raft_log_index_to_free(node->reader, Max(excess, step))));
	}
	else if (raft_node_log_is_full(node) || excess == 0)
		drop_entries(node, limit);
	else
		give_up_laggards(node, status);
}

void
raft_node_make_room(RaftNode *node)
{
	compact_log(node);
	switch (raft_log_adjust_size(node->writer))
	{
		case RAFT_LOG_NEEDS_NOTHING:
			break;
		case RAFT_LOG_NEEDS_EXTENSION:
			raft_group_wake(node->group, RAFT_WORKER_FLUSHER);
			break;
		case RAFT_LOG_NEEDS_TRUNCATION:
			raft_group_want_maintenance(node->group);
			break;
	}
}

/* --- requests of sessions --- */

/* Drops all entries that this node has applied and that every member has. */
static void
drop_all(RaftNode *node)
{
	RaftStatus	status;

	raft_core_status(node->core, &status);
	if (last_droppable(&status) >= status.first)
		drop_entries(node, last_droppable(&status));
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
}
