/*-------------------------------------------------------------------------
 *
 * stats.c
 *	  The rows of pg_stat_raft and of the views for replication, history and sessions.
 *
 * They are made from what the workers publish in shared memory.  Counters are shown relative to
 * the baseline that the last raft_stat_reset() has stored.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/row.h"
#include "catalog/pg_type.h"
#include "membership/members.h"
#include "miscadmin.h"
#include "replication/apply/blockers.h"
#include "replication/order/apply_state.h"
#include "replication/order/order_shmem.h"
#include "server/group/history.h"
#include "server/instance/priority.h"
#include "server/log/log.h"
#include "server/net/inbox.h"
#include "server/net/peer.h"
#include "server/net/refusals.h"
#include "server/proposal/slots.h"
#include "server/proposal/waiting.h"
#include "util/secrets.h"
#include "utils/array.h"

RAFT_SQL_FUNCTION(raft_sql_stat);
RAFT_SQL_FUNCTION(raft_sql_stat_replication);
RAFT_SQL_FUNCTION(raft_sql_stat_reset);

/*
 * Appends two columns that describe a lag: the number of log entries after index "reached" up to
 * "goal", and the age of the first of these entries (add_age()).  Returns the age.
 */
static int64
add_lag(Row *row, RaftGroup *group, const RaftGroupStatus *status, RaftIndex reached,
		RaftIndex goal)
{
	add_number(row, goal - Min(reached, goal));
	return add_age(row, group, status, reached, goal);
}

/* Returns the statistics of the outgoing connection to the peer with this id, or NULL. */
static const RaftLinkStats *
find_link(const RaftGroupLinks *links, RaftNodeId id)
{
	for (int i = 0; i < links->n; i++)
	{
		if (links->of[i].id == id)
			return &links->of[i];
	}
	return NULL;
}

/* --- raft_stat_reset() --- */

/*
 * raft_stat_reset() makes the counters in the views start from zero.  Only the workers may write
 * their counters, so we store the current values as a baseline, which the views subtract.
 */
Datum
raft_sql_stat_reset(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_group_require();
	RaftStatsBaseline *now = palloc(sizeof(RaftStatsBaseline));

	now->reset = GetCurrentTimestamp();
	raft_group_get_status(group, &now->status);
	raft_group_get_links(group, &now->links);
	raft_group_get_applier(group, &now->applier);
	raft_order_get_counters(group, &now->commits);
	raft_group_set_baseline(group, now);
	PG_RETURN_VOID();
}

/*
 * Subtracts the values at the last raft_stat_reset() from the counters of the connection to one
 * peer.  If the peer was removed and added again since the reset, its counters have restarted from
 * zero, and are left alone.
 */
static void
subtract_link(RaftLinkStats *link, const RaftGroupLinks *baseline)
{
	const RaftLinkStats *before = find_link(baseline, link->id);

	if (before == NULL || before->sent_messages > link->sent_messages)
		return;
	link->sent_messages -= before->sent_messages;
	link->sent_bytes -= before->sent_bytes;
	link->dropped_messages -= before->dropped_messages;
	link->connects -= before->connects;
}

/* Subtracts the values at the last raft_stat_reset() from the applier's counters. */
static void
subtract_applier(RaftApplierStatus *applier, const RaftApplierStatus *baseline)
{
	applier->transactions -= baseline->transactions;
	applier->commands -= baseline->commands;
	applier->failures -= baseline->failures;
	applier->retries -= baseline->retries;
}

/* Subtracts the values at the last raft_stat_reset() from the counters of sessions' commits. */
static void
subtract_commits(RaftCommitCounters *commits, const RaftCommitCounters *baseline)
{
	commits->commits -= baseline->commits;
	commits->bytes -= baseline->bytes;
	commits->waits -= baseline->waits;
	commits->orphans -= baseline->orphans;
}

/* Subtracts the values at the last raft_stat_reset() from the node worker's counters. */
static void
subtract_status(RaftGroupStatus *status, const RaftGroupStatus *baseline)
{
	if (baseline->started != status->started)
		return;					/* the worker has restarted from zero since the reset */
	status->elections -= baseline->elections;
	status->leaderships -= baseline->leaderships;
	status->messages_in -= baseline->messages_in;
	status->messages_refused -= baseline->messages_refused;
	status->bytes_in -= baseline->bytes_in;
	status->proposals -= baseline->proposals;
	status->proposals_refused -= baseline->proposals_refused;
	status->flushes -= baseline->flushes;
	status->entries_appended -= baseline->entries_appended;
	status->iterations -= baseline->iterations;
	status->repairs -= baseline->repairs;
}

/* --- pg_stat_raft --- */

/* Appends the first columns of pg_stat_raft: the node's name, id, group id and state. */
static void
add_identity(Row *row, RaftGroup *group, const RaftLeadership *leadership, RaftHealth health)
{
	RaftNodeRow node;

	if (raft_node_row_read(&node))
	{
		add_text(row, node.node);
		add(row, Int32GetDatum((int32) node.node_id), false);
		add(row, raft_group_id_datum(node.group_id), false);
	}
	else
		add_nulls(row, 3);
	add_text(row, raft_node_state_name(raft_group_get_state(group, NULL, NULL), leadership, health));
}

/* Appends the columns of pg_stat_raft about the node's role, its leader, and its log. */
static void
add_consensus(Row *row, RaftGroup *group, const RaftLeadership *leadership,
			  const RaftGroupStatus *status, const RaftApplierStatus *applier)
{
	add_text(row, raft_role_name(status->role));
	add_time(row, status->role_since);
	add_number(row, status->term);
	add_text(row, raft_group_member_name(group, status->vote));
	add_text(row, raft_group_member_name(group, leadership->leader));
	add_time(row, status->leader_contact);
	add(row, BoolGetDatum(leadership->has_quorum), false);
	add_number(row, status->first);
	add_number(row, status->last);
	add_number(row, status->last_term);
	add_number(row, status->durable);
	add_number(row, status->commit);
	add_number(row, applier->visible);
	add_number(row, applier->durable);
	if (group->is_witness)
		add_nulls(row, 3);
	else
	{
		int64		age = add_lag(row, group, status, applier->visible, status->commit);

		add_interval(row, raft_replay_remaining(group, applier->visible, age), status->health >= RAFT_UNAVAILABLE);
	}
	add_number(row, status->floor);
	add_number(row, status->log_bytes);
	add_number(row, status->log_capacity);
	add_text(row, raft_group_member_name(group, status->retention.by));
	add(row, Int64GetDatum((int64) status->retention.from), status->retention.from == 0);
	add_time(row, status->retention.since);
}

/*
 * Appends three columns about the lock that the applier is waiting for: the locked object, the
 * pids of the blocking processes, and the start of the wait.  All are null if the applier is not
 * waiting.
 */
static void
add_lock_wait(Row *row, RaftGroup *group)
{
	RaftLockWait wait;
	ArrayBuildState *pids = NULL;

	if (!raft_applier_waits(group, &wait))
	{
		add_nulls(row, 3);
		return;
	}
	foreach_int(pid, wait.pids)
		pids = accumArrayResult(pids, Int32GetDatum(pid), false, INT4OID, CurrentMemoryContext);
	add_text(row, raft_lock_object(group, &wait));
	add(row, makeArrayResult(pids, CurrentMemoryContext), false);
	add_time(row, wait.since);
}

/*
 * Appends the last columns of pg_stat_raft: the counters, the applier's current error and lock
 * wait, and the times of the node worker's start and of the last reset.
 */
static void
add_counters(Row *row, RaftGroup *group, const RaftGroupStatus *status,
			 const RaftCommitCounters *commits, const RaftApplierStatus *applier, TimestampTz reset)
{
	add_number(row, status->elections);
	add_number(row, status->leaderships);
	add_number(row, status->messages_in);
	add_number(row, status->messages_refused);
	add_number(row, status->bytes_in);
	add_number(row, status->proposals);
	add_number(row, status->proposals_refused);
	add_number(row, status->flushes);
	add_number(row, status->entries_appended);
	add_number(row, status->iterations);
	add_number(row, commits->commits);
	add_number(row, commits->bytes);
	add_number(row, commits->waits);
	add_number(row, commits->orphans);
	add_number(row, applier->transactions);
	add_number(row, applier->commands);
	add_number(row, applier->failures);
	add_number(row, applier->retries);
	add_number(row, status->repairs);
	add_text(row, raft_shown_error(applier->last_error_code, applier->last_error));
	add_time(row, applier->last_error_time);
	add(row, Int64GetDatum((int64) applier->error_index), applier->error_index == 0);
	add_lock_wait(row, group);
	add_time(row, status->started);
	add_time(row, reset);
}

/* Returns the single row of pg_stat_raft, or no row if Raft is not started in this database. */
Datum
raft_sql_stat(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_my_group();
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	RaftStatsBaseline *baseline = palloc(sizeof(RaftStatsBaseline));
	RaftCommitCounters commits;
	RaftApplierStatus applier;
	RaftLeadership leadership;
	Row			row = {0};

	InitMaterializedSRF(fcinfo, 0);
	if (group == NULL)
		return (Datum) 0;

	raft_group_get_leadership(group, &leadership);

	/*
	 * Read the values saved by raft_stat_reset() before the current counters, which only grow, so
	 * that no difference is negative.
	 */
	raft_group_get_baseline(group, baseline);
	raft_group_get_progress(group, status, &applier);
	raft_order_get_counters(group, &commits);
	subtract_status(status, &baseline->status);
	subtract_commits(&commits, &baseline->commits);
	subtract_applier(&applier, &baseline->applier);
	add_identity(&row, group, &leadership, status->health);
	add_consensus(&row, group, &leadership, status, &applier);
	add_number(&row, group->boot_count);
	add_counters(&row, group, status, &commits, &applier, baseline->reset);
	put_row(fcinfo, &row);
	return (Datum) 0;
}

/* --- pg_stat_raft_replication --- */

/*
 * Appends the columns of pg_stat_raft_replication that only the leader knows about a peer; on
 * other nodes they are null.  The peer's match index and lag are unknown until it has confirmed an
 * entry to this leader.  They are null then, so that a peer that is down does not seem to be missing the whole
 * log.
 */
static void
add_progress(Row *row, RaftGroup *group, const RaftGroupStatus *status, const RaftPeerStatus *peer)
{
	bool		unknown;

	if (status->role != RAFT_LEADER || peer == NULL)
	{
		add_nulls(row, 14);
		return;
	}
	unknown = peer->match == 0;
	add_text(row, peer->state == RAFT_PROBE ? "probe" : peer->state == RAFT_SNAPSHOT ? "snapshot" :
			 "replicate");
	add(row, Int64GetDatum((int64) peer->match), unknown);
	add_number(row, peer->next);
	add(row, Int32GetDatum((int32) peer->inflight), false);
	if (unknown)
		add_nulls(row, 2);
	else
		add_lag(row, group, status, peer->match, status->last);
	if (unknown || (peer->flags & RAFT_MEMBER_WITNESS) != 0)
		add_nulls(row, 4);
	else
	{
		add_number(row, peer->applied);
		add_lag(row, group, status, peer->applied, status->commit);
		add_text(row, raft_health_name(peer->health));
	}
	add(row, BoolGetDatum(peer->can_take_over), false);
	add_time(row, core_time(peer->contact));
	add_text(row, peer->lost ? "it has lost entries that it had confirmed" : NULL);
	add(row, Int32GetDatum(raft_configured_priority(peer->priority)), peer->contact == 0);
}

/*
 * Appends the columns about this node's outgoing connection to a peer, or nulls if "link" is NULL.
 * The last error is shown only while the connection is down.
 */
static void
add_link(Row *row, const RaftLinkStats *link)
{
	bool		open;

	if (link == NULL)
	{
		add_nulls(row, 10);
		return;
	}
	open = link->link == RAFT_LINK_STREAMING;
	add_number(row, link->sent_messages);
	add_number(row, link->sent_bytes);
	add_number(row, link->dropped_messages);
	add_number(row, link->connects);
	add_time(row, link->last_connect);
	add_text(row, open ? NULL : link->last_error);
	add_time(row, open ? 0 : link->last_error_time);
	add_time(row, link->refused_since);
	add_time(row, link->next_attempt);
	add(row, Int32GetDatum(link->protocol), link->protocol == 0);
}

/*
 * Appends the columns about a peer's incoming connection: whether it is open, and why and when
 * this node last refused it.
 */
static void
add_incoming(Row *row, RaftGroup *group, RaftNodeId id)
{
	RaftStreamRefusal refusal;
	bool		refused = raft_refusals_get(MyDatabaseId, id, &refusal);

	add(row, BoolGetDatum(raft_inbox_connected(group->inboxes, id)), false);
	add_text(row, refused ? refusal.reason : NULL);
	add_time(row, refused ? refusal.last : 0);
}

/* Returns the rows of pg_stat_raft_replication, one for each other member of the group. */
Datum
raft_sql_stat_replication(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_my_group();
	RaftGroupStatus *status = palloc(sizeof(RaftGroupStatus));
	RaftGroupLinks *links = palloc(sizeof(RaftGroupLinks));
	RaftStatsBaseline *baseline = palloc(sizeof(RaftStatsBaseline));
	RaftGroupMember *members;
	RaftNodeId	self;
	int			n;

	InitMaterializedSRF(fcinfo, 0);
	if (group == NULL || raft_group_get_state(group, NULL, NULL) != RAFT_GROUP_RUNNING)
		return (Datum) 0;

	raft_group_get_baseline(group, baseline);
	raft_group_get_status(group, status);
	raft_group_get_links(group, links);
	if (baseline->status.started == status->started)
	{
		for (int i = 0; i < links->n; i++)
			subtract_link(&links->of[i], &baseline->links);
	}
	self = group->node_id;
	n = raft_group_get_members(group, &members);
	for (int i = 0; i < n; i++)
	{
		const RaftGroupMember *member = &members[i];
		const RaftLinkStats *link = find_link(links, member->id);
		Row			row = {0};

		if (member->id == self)
			continue;
		add_text(&row, member->name);
		add(&row, Int32GetDatum((int32) member->id), false);
		add_text(&row, raft_member_kind_name(member->flags));
		add_text(&row, link == NULL ? NULL : link->is_silent ? "silent" : raft_link_name(link->link));
		add_progress(&row, group, status, raft_group_find_peer(status, member->id));
		add_link(&row, link);
		add_incoming(&row, group, member->id);
		put_row(fcinfo, &row);
	}
	return (Datum) 0;
}

/* --- pg_stat_raft_history: recent elections, transfers and snapshots --- */

RAFT_SQL_FUNCTION(raft_sql_history);

/* Returns the rows of pg_stat_raft_history, one for each event that shared memory still holds. */
Datum
raft_sql_history(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_my_group();

	InitMaterializedSRF(fcinfo, 0);
	foreach_ptr(const RaftHistoryItem, item, group != NULL ? raft_history_read(group) : NIL)
	{
		bool		may_quote_error = item->kind == RAFT_HISTORY_SNAPSHOT ||
			item->kind == RAFT_HISTORY_SNAPSHOT_FAILED;
		Row			row = {0};

		add_time(&row, item->time);
		add_number(&row, item->term);
		add_text(&row, raft_history_kind_name(item->kind));
		add_text(&row, item->node);
		add_text(&row, may_quote_error && !raft_shows_secrets() ? NULL : item->reason);
		put_row(fcinfo, &row);
	}
	return (Datum) 0;
}

/* --- pg_stat_raft_sessions: which sessions wait in Raft, and for what --- */

RAFT_SQL_FUNCTION(raft_sql_sessions);

/*
 * Returns the word that pg_stat_raft_sessions shows for a session that waits until the entry at
 * this index is applied: "quorum" until the entry is committed and durable on this node, and
 * "applier" afterwards.
 */
static const char *
waits_for_entry(RaftGroup *group, RaftIndex index)
{
	return index <= raft_group_ready(group) ? "applier" : "quorum";
}

/*
 * Returns the word by which pg_stat_raft_sessions shows what a session is waiting for.  Sets
 * *index and *term to those of the log entry concerned, or to 0 if they are unknown.
 */
static const char *
waited_for(RaftGroup *group, const RaftWaiting *waiting, RaftIndex *index, RaftTerm *term)
{
	*index = waiting->index;
	*term = 0;
	switch (waiting->what)
	{
		case RAFT_WAITING_NOT:
			break;
		case RAFT_WAITING_LEADER:
			return "leader";
		case RAFT_WAITING_QUEUE:
			return "queue";
		case RAFT_WAITING_COMMAND:
			if (raft_slot_place(group->slots, waiting->slot, index, term))
				return waits_for_entry(group, *index);
			return "append";
		case RAFT_WAITING_ENTRY:
			return waits_for_entry(group, *index);
		case RAFT_WAITING_READ:
			return "read";
		case RAFT_WAITING_MEMBERS:
			return "members";
		case RAFT_WAITING_FENCE:
			return "write fence";
		case RAFT_WAITING_INDEX:
			return "index";
		case RAFT_WAITING_REPLAY:
			return "replay lag";
		case RAFT_WAITING_REMOTE_APPLY:
			return "remote apply";
		case RAFT_WAITING_COMMIT:
			if (!raft_slot_place(group->slots, waiting->slot, index, term))
				return "append";
			return *index <= raft_group_ready(group) ? "commit order" : "quorum";
	}
	return "?";
}

/*
 * Returns the rows of pg_stat_raft_sessions, one for each backend of this database that waits in
 * raft_pg.
 */
Datum
raft_sql_sessions(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_my_group();

	InitMaterializedSRF(fcinfo, 0);
	if (group == NULL)
		return (Datum) 0;

	for (int slot = 0; slot < MaxBackends; slot++)
	{
		RaftWaiting waiting;
		RaftIndex	index;
		RaftTerm	term;
		Row			row = {0};

		if (!raft_waiting_get(slot, &waiting) || waiting.database != MyDatabaseId)
			continue;
		add(&row, Int32GetDatum(waiting.pid), false);
		add_text(&row, waited_for(group, &waiting, &index, &term));
		add(&row, Int64GetDatum((int64) index), index == 0);
		add(&row, Int64GetDatum((int64) term), term == 0);
		add_time(&row, waiting.since);
		put_row(fcinfo, &row);
	}
	return (Datum) 0;
}
