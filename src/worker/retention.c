/*-------------------------------------------------------------------------
 *
 * retention.c
 *	  Finds the member for which the log must keep old entries, and warns before the log is full.
 *
 * We always record what each member has confirmed, because it would be too late to start with that
 * when the log is full.  But the member is reported only if the log has more than its usual
 * history, or many terms.  Until then, it does no harm to be behind.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/proposal/outcome.h"
#include "utils/timestamp.h"
#include "worker/node.h"

/*
 * A warning is logged when the log becomes FIRST_LEVEL and SECOND_LEVEL percent full.  It is
 * repeated only after the percentage has fallen LEVEL_GAP below that level.
 */
#define FIRST_LEVEL			75
#define SECOND_LEVEL		90
#define LEVEL_GAP			10

/*
 * Records the last index that a member has stored or that this node has applied, and the time if
 * the index has changed.  Returns the member's element of node->confirmed.
 */
static RaftConfirmed *
note_confirmed(RaftNode *node, RaftNodeId id, RaftIndex index)
{
	RaftConfirmed *slot = NULL;

	for (int i = 0; i < RAFT_MAX_MEMBERS && slot == NULL; i++)
	{
		if (node->confirmed[i].id == id || node->confirmed[i].id == 0)
			slot = &node->confirmed[i];
	}
	/* if all elements are used by present and former members, overwrite an arbitrary one */
	if (slot == NULL)
		slot = &node->confirmed[node->now % RAFT_MAX_MEMBERS];

	if (slot->id != id || slot->index != index)
	{
		slot->id = id;
		slot->index = index;
		slot->since = node->now;
	}
	return slot;
}

/*
 * Returns the member that is furthest behind, if old entries cannot be dropped because of it; otherwise NULL.
 * That may be this node, for which we use the applied index.  Only a leader knows which entries the others are
 * missing.
 *
 * If "kept_for_others" is false, the log is too full to keep entries for other members.  Then this node itself is
 * returned, unless it has applied all committed entries.
 */
static const RaftConfirmed *
find_laggard(RaftNode *node, bool kept_for_others)
{
	const RaftStatus *status = &node->published;
	const RaftConfirmed *own = note_confirmed(node, node->id, status->applied);
	const RaftConfirmed *lowest = own;
	RaftIndex	limit = status->role == RAFT_LEADER ? status->commit : status->floor;

	for (uint32 i = 0; status->role == RAFT_LEADER && i < status->n_peers; i++)
	{
		const RaftConfirmed *peer = note_confirmed(node, status->peers[i].id,
												   status->peers[i].match);

		if (peer->index < lowest->index)
			lowest = peer;
	}
	if (!kept_for_others && own->index < status->commit)
		return own;
	return lowest->index < limit ? lowest : NULL;
}

static void
report_level(RaftNode *node, uint64 percent)
{
	ereport(WARNING,
			(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
			 errmsg("Raft log is %llu%% full", (unsigned long long) percent),
			 errdetail_internal("%s", raft_describe_retention(node->group,
															  &node->status.retention)),
			 errhint("Entries are dropped once this node has applied them. When there is no room, proposals are refused.")));
}

/*
 * Warns when the log reaches FIRST_LEVEL or SECOND_LEVEL percent of its capacity, and logs when it
 * has room again.  Entries that are kept only for another member do not count, because they are
 * dropped before any proposal is refused.
 */
static void
watch_level(RaftNode *node, uint64 percent)
{
	int			level;

	if (percent >= FIRST_LEVEL - LEVEL_GAP)
		percent = raft_log_bytes_after(node->writer, node->published.applied) * 100 /
			node->status.log_capacity;
	level = percent >= SECOND_LEVEL ? SECOND_LEVEL : percent >= FIRST_LEVEL ? FIRST_LEVEL : 0;
	if (level > node->level)
	{
		report_level(node, percent);
		node->level = level;
		return;
	}
	if (node->level == SECOND_LEVEL && percent < SECOND_LEVEL - LEVEL_GAP)
		node->level = FIRST_LEVEL;
	if (node->level == FIRST_LEVEL && percent < FIRST_LEVEL - LEVEL_GAP)
	{
		ereport(LOG,
				(errmsg("Raft log has room again: it is %llu%% full",
						(unsigned long long) percent)));
		node->level = 0;
	}
}

/*
 * Updates status.log_trouble, which says whether the log has room for a new leader's first entry.
 * Warns when that room is lost, and logs when it is back.
 */
static void
watch_elections(RaftNode *node)
{
	RaftLogTrouble before = node->status.log_trouble;
	RaftLogTrouble now = RAFT_LOG_HAS_ROOM;

	if (!raft_node_has_room_to_lead(node))
		now = RAFT_LOG_NO_BYTES;
	else if (node->published.runs_full)
		now = RAFT_LOG_NO_TERMS;
	if (now == before)
		return;

	node->status.log_trouble = now;
	if (now == RAFT_LOG_HAS_ROOM)
		ereport(LOG,
				(errmsg("Raft log has room for another leader again")));
	else
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("%s", raft_log_trouble_text(now)),
				 errdetail("This node cannot become leader until entries are dropped.  %s",
						   raft_describe_retention(node->group, &node->status.retention)),
				 errhint("Entries are dropped once this node has applied them: see \"apply_error\" and \"apply_blocked_by\" in pg_stat_raft.")));
}

void
raft_node_watch_log(RaftNode *node)
{
	RaftGroupStatus *out = &node->status;
	uint64		percent = out->log_bytes * 100 / Max(out->log_capacity, 1);
	bool		many_terms = raft_node_has_many_terms(node);
	bool		kept_for_others = percent <= RAFT_LOG_HOLD_PERCENT && !many_terms;
	const RaftConfirmed *laggard = find_laggard(node, kept_for_others);
	bool		crowded = out->log_bytes >= raft_node_history_bytes(node) || many_terms;

	memset(&out->retention, 0, sizeof(out->retention));
	if (crowded && laggard != NULL)
	{
		out->retention.by = laggard->id;
		/* if a member has not confirmed anything to this leader, we do not know what it is missing */
		out->retention.from = laggard->index == 0 ? 0 : laggard->index + 1;
		out->retention.since = GetCurrentTimestamp() - (TimestampTz) (node->now - laggard->since);
	}
	else if (crowded && node->published.role != RAFT_LEADER)
		out->retention.from = node->published.floor + 1;
	watch_level(node, percent);
	watch_elections(node);
}
