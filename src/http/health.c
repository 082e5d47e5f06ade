/*-------------------------------------------------------------------------
 *
 * health.c
 *	  Judges from shared memory whether this server could serve clients.
 *
 * A load balancer treats a server as a whole, and may close all its sessions when a check fails.  So one
 * database that is being created, or is broken on all servers, must not make the leader fail its check.  On
 * the other hand, the databases follow a new leader one by one, and clients should not arrive before that.
 *
 * We take no locks.  Each value that we read is an atomic variable, a double buffer, or a single word, and
 * we judge times by our own clock.  So a process that hangs cannot delay us, and its claims expire.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "http/internal.h"
#include "server/group/control.h"
#include "server/group/shared.h"
#include "server/instance/priority.h"
#include "server/log/log.h"
#include "utils/float.h"
#include "utils/timestamp.h"
#include "worker/probe.h"

/* For this many election timeouts, a new leader is no primary unless it can write in all databases. */
#define TAKEOVER_TIMEOUTS	3

/* For this many election timeouts, a replica may be missing a database that the others have just created. */
#define MISSING_TIMEOUTS	3

/* From a lag of this many seconds on, the lag in bytes includes the chunks in the log. */
#define CHUNK_LAG_S			0.5

/*
 * Our test of the postmaster, and when it has last begun.  The node workers have one too, but they are more
 * patient, because they would move the leadership.
 */
static RaftProbe postmaster = {.kind = RAFT_PROBE_POSTMASTER};
static RaftTime probed_at = 0;

#define PROBE_INTERVAL		(raft_election_timeout() / 4)

/* True once this server has had all databases.  One that is created later does not make it incomplete again. */
static bool was_complete = false;

/* When we have last found is_missing_database() to be false. */
static RaftTime had_databases_at = 0;

/* --- one database --- */

/* Returns true if "time" is less than so many election timeouts ago. */
static bool
is_recent(TimestampTz time, int timeouts)
{
	return !TimestampDifferenceExceeds(time, GetCurrentTimestamp(), timeouts * raft_election_timeout_ms);
}

/*
 * Fills in a node's lag.  The age of its oldest unapplied entry would need a read of the log.  But that entry
 * was committed after the last one that is applied, and also after the node was last up to date.  The first
 * time is close under a steady load, and the second one after an idle period.
 */
static void
measure_lag(RaftNodeHealth *node)
{
	RaftGroup  *group = node->group;
	RaftIndex	applied = node->applier.visible;
	RaftIndex	oldest_chunk = raft_group_oldest_chunk(group);
	TimestampTz since = Max(node->applier.last_commit, node->status.caught_up_at);

	if (group->is_witness || node->status.leader_commit <= applied)
		return;
	node->lag_entries = node->status.leader_commit - applied;
	node->lag_seconds = since == 0 ? get_float8_infinity() :
		(double) Max(GetCurrentTimestamp() - since, 1) / USECS_PER_SEC;

	/*
	 * The rows of a large transaction are in earlier entries, its chunks, which take effect only
	 * with its last entry. The chunks may also belong to a transaction that is still open, so we
	 * count them only if the applier is slow.  The applier cannot tell us more, since it may be
	 * blocked long before it reads that last entry.
	 */
	if (oldest_chunk != 0 && node->lag_seconds >= CHUNK_LAG_S)
		applied = Min(applied, oldest_chunk - 1);
	node->lag_bytes = raft_log_estimate_bytes(group->log, group->log_file, applied + 1, node->status.leader_commit);
}

/* Returns the health of a group's node, palloc'd. */
static RaftNodeHealth *
judge_node(RaftGroup *group)
{
	RaftNodeHealth *node = palloc0(sizeof(RaftNodeHealth));
	const RaftGroupStatus *status = &node->status;
	bool		has_worker = group->state == RAFT_GROUP_RUNNING;
	bool		serves;
	bool		is_available;
	bool		is_electing;

	node->group = group;
	memcpy(node->database, group->database_name, NAMEDATALEN - 1);
	raft_group_get_progress(group, &node->status, &node->applier);
	raft_group_get_leadership(group, &node->leadership);
	node->is_hung = has_worker && node->leadership.stale;
	node->is_running = has_worker && !node->is_hung;
	node->has_data = node->applier.visible > 1;
	measure_lag(node);

	serves = node->is_running && !group->is_witness && !raft_group_snapshot_wanted(group) && status->health != RAFT_STUCK;
	is_available = status->unavailable[0] == '\0' || status->is_recovering;
	node->is_writable = serves && is_available && node->leadership.is_current && !raft_group_quorum_awaits_snapshot(group);

	/*
	 * A follower goes on serving reads during the election after a crash.  A leader that falls
	 * silent is different: we cannot tell that from being cut off ourselves.  The node worker
	 * publishes a change of leader before its status, so the two can disagree for a moment.
	 */
	is_electing = status->leader == 0 || status->leader != raft_group_leader(group);
	node->is_readable = serves && (is_available || status->is_disk_full) && node->has_data &&
		(node->leadership.has_quorum || (is_electing && is_recent(status->leader_contact, 1)));
	return node;
}

/* --- the server --- */

/* Returns true if a node is a learner that will get its vote when it has caught up. */
static bool
is_joining(const RaftNodeHealth *node)
{
	RaftGroupConfig *published = palloc(sizeof(RaftGroupConfig));
	RaftConfig	config;

	raft_group_get_config(node->group, published);
	if (raft_config_decode(published->data, published->size, &config, NULL) != RAFT_DECODE_OK)
		return true;
	for (uint32 i = 0; i < config.n_members; i++)
	{
		if (config.members[i].id == node->group->node_id)
			return (config.members[i].flags & RAFT_MEMBER_JOINING) != 0;
	}
	return true;
}

/* Returns false if this server is being filled, or has not started all its nodes yet. */
static bool
is_complete(const RaftServerHealth *server)
{
	const RaftDatabaseDifferences *differences = &raft_shared->differences;

	if (server->main->group->is_witness)
		return true;
	was_complete &= server->main->has_data;
	if (was_complete)
		return true;
	if (!raft_shared->has_no_empty_node ||
		(raft_replicates_server() && (!differences->has_read_rows || differences->is_missing_database)))
		return false;
	foreach_ptr(const RaftNodeHealth, node, server->nodes)
	{
		if (node->group->state != RAFT_GROUP_FAILED && !node->group->is_witness && (!node->has_data || is_joining(node)))
			return false;
	}

	/*
	 * Our own rows of raft.databases may be old, so this is final only if the reconciler has the
	 * current ones.
	 */
	was_complete = raft_replicates_server() && differences->is_known &&
		differences->row_changes == pg_atomic_read_u32(&raft_shared->row_changes);
	return true;
}

/*
 * Returns true if an ordinary client could write.  That needs the main group, which has the roles, and one of
 * the applications' databases, if there are any.  Just after an election, it needs all of them.  With
 * raft_pg.databases = '*', we don't count "postgres" among those.
 */
static bool
takes_writes(const RaftServerHealth *server)
{
	RaftGroup  *main_group = server->main->group;
	bool		is_taking_over = is_recent(server->main->status.role_since, TAKEOVER_TIMEOUTS);
	int			n_others = 0;
	int			n_writable = 0;

	/*
	 * Logins wait until the reconciler has read raft.databases in this term; see
	 * raft_await_databases().
	 */
	if (!server->main->is_writable ||
		(raft_replicates_server() && !raft_group_is_adopting(main_group) &&
		 raft_shared->differences.term != raft_group_term(main_group)))
		return false;
	foreach_ptr(const RaftNodeHealth, node, server->nodes)
	{
		/*
		 * A database that is being created has no data yet, but neither has a node that is
		 * starting.
		 */
		if ((node != server->main || !raft_replicates_server()) && !node->group->is_witness &&
			(node->has_data || (is_taking_over && !was_complete)))
		{
			n_others++;
			n_writable += node->is_writable;
		}
	}
	if (n_others == 0)
		return !raft_shared->has_stopped_node;
	return n_writable == n_others || (n_writable > 0 && !is_taking_over);
}

/* Returns true if a node has only just started, and waits for its leader's first message. */
static bool
awaits_first_contact(const RaftNodeHealth *node)
{
	return node->is_running && node->status.leader_contact == 0 &&
		(node->status.role_since == 0 || is_recent(node->status.role_since, 1));
}

/*
 * Returns true if the group has a database that this server does not have, is still copying, or has no node for.
 * That happens if the server was away during CREATE DATABASE, or if a local database has the name.  A node without
 * data proves nothing while a database is being created, since all followers may then be copying a large template.
 */
static bool
is_missing_database(void)
{
	const RaftDatabaseDifferences *differences = &raft_shared->differences;

	return raft_replicates_server() &&
		(differences->is_missing_database || differences->is_missing_node ||
		 (!raft_shared->has_no_empty_node && !differences->is_creating_database));
}

/*
 * Sets server->is_readable and the lag.  Another server can take the reads, so all databases count, except one
 * that is being created.  After a restart, a node that has not heard from its leader may be far behind.
 */
static void
judge_reads(RaftServerHealth *server)
{
	static bool has_served = false;

	server->is_readable = server->is_running && server->main->is_readable && !raft_shared->has_stopped_node;
	if (is_missing_database() && raft_now() > had_databases_at + MISSING_TIMEOUTS * raft_election_timeout())
		server->is_readable = false;
	foreach_ptr(const RaftNodeHealth, node, server->nodes)
	{
		if (node->has_data ? has_served && awaits_first_contact(node) : node->group->state != RAFT_GROUP_FAILED)
			continue;
		server->is_readable &= node->is_readable;
		server->lag_bytes = Max(server->lag_bytes, node->lag_bytes);
		server->lag_seconds = Max(server->lag_seconds, node->lag_seconds);
	}
	has_served |= server->is_readable || server->is_primary;
}

RaftServerHealth *
raft_http_health(void)
{
	RaftServerHealth *server = palloc0(sizeof(RaftServerHealth));
	Oid			roles_database = raft_shared->roles_database;
	bool		admits_sessions = postmaster.error == 0 && !RecoveryInProgress();

	server->is_alive = postmaster.error != ECONNABORTED &&
		(!postmaster.running || raft_now() < probed_at + raft_election_timeout() - PROBE_INTERVAL);
	foreach_group(group)
	{
		RaftNodeHealth *node;

		if (!OidIsValid(group->database) || group->state == RAFT_GROUP_STOPPING || group->drop_pending)
			continue;
		node = judge_node(group);
		server->nodes = lappend(server->nodes, node);
		if (OidIsValid(roles_database) ? group->database == roles_database : group == raft_shared->main_group)
			server->main = node;
		server->is_alive &= !node->is_hung;
		admits_sessions &= raft_shutdown_deadline(group) == 0;
	}
	server->name = raft_node_name;
	if (server->main != NULL && server->main->group->node_name[0] != '\0')
		server->name = pnstrdup(server->main->group->node_name, RAFT_MAX_NODE_NAME);
	if (server->main == NULL || !server->main->is_running || !server->is_alive || !admits_sessions)
		return server;

	server->is_running = is_complete(server);
	server->is_leader = server->main->leadership.is_leader && !server->main->group->is_witness;
	server->is_primary = takes_writes(server);
	server->is_running |= server->is_primary;
	judge_reads(server);
	return server;
}

/*
 * We test the postmaster four times in an election timeout, and give it the other three quarters to answer.
 * We also notice here when the server has become complete or begins to miss a database, even if nobody asks then.
 */
RaftTime
raft_http_watch_server(void)
{
	static RaftTime due = 0;
	MemoryContext context;

	if (raft_now() < due)
		return due;
	if (due == 0)
		raft_probe_find_postmaster(&postmaster);
	due = raft_now() + PROBE_INTERVAL;
	if (!postmaster.running)
	{
		int			error;

		probed_at = raft_now();
		if ((error = raft_probe_start(&postmaster)) != 0)
			postmaster.error = error;
	}
	if (!is_missing_database())
		had_databases_at = raft_now();
	if (!was_complete)
	{
		context = raft_context_enter("raft_pg HTTP health");
		(void) raft_http_health();
		raft_context_leave(context);
	}
	return due;
}
