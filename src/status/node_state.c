/*-------------------------------------------------------------------------
 *
 * node_state.c
 *	  Describes the state of one node of this server, and what is wrong with it.
 *
 * We read only what the workers have published in shared memory, the labels of the database, and the row
 * of raft.node.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xlog.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "provisioning/provisioning.h"
#include "replication/apply/blockers.h"
#include "replication/order/apply_state.h"
#include "replication/snapshot/snapshot.h"
#include "server/group/health.h"
#include "server/instance/node_label.h"
#include "server/log/log.h"
#include "server/proposal/outcome.h"
#include "status/status.h"
#include "util/catch_errors.h"
#include "util/secrets.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"

/*
 * Returns a text that lists the peers that refuse this node's connection, with their reasons, or
 * NULL if there are none.
 */
static char *
refusals_text(RaftGroup *group)
{
	RaftGroupLinks *links = palloc(sizeof(RaftGroupLinks));
	StringInfoData text;

	raft_group_get_links(group, links);
	initStringInfo(&text);
	for (int i = 0; i < links->n; i++)
	{
		const RaftLinkStats *link = &links->of[i];
		char	   *name = raft_group_member_name(group, link->id);

		if (link->refused_since == 0 || name == NULL)
			continue;
		appendStringInfo(&text, "%snode \"%s\" refuses this node: %s",
						 text.len > 0 ? "; " : "", name, link->last_error);
	}
	return text.len > 0 ? text.data : NULL;
}

/*
 * Returns a text that says why the applier does not keep up with the log, or NULL if it does.  Adds
 * the RaftCause bits of the text to *causes.
 */
static char *
applier_text(RaftGroup *group, RaftHealth health, int *causes)
{
	RaftApplierStatus applier;
	RaftLockWait wait;

	raft_group_get_applier(group, &applier);
	if (applier.last_error[0] != '\0')
	{
		if (raft_error_may_quote_rows(applier.last_error_code))
			*causes |= RAFT_CAUSE_QUOTES_ROWS;
		return psprintf("the applier cannot continue: %s", applier.last_error);
	}
	if (raft_group_xid_state(group) == RAFT_XIDS_CATCHING_UP)
		return pstrdup("this server is catching up with the group's transaction ids");
	if (raft_applier_is_late(group) && raft_applier_waits(group, &wait))
		return raft_lock_wait_text(group, &wait);
	if (health == RAFT_LAGGING || health == RAFT_STUCK)
		return psprintf("the applier %s at entry %llu",
						health == RAFT_STUCK ? "is stuck" : "lags behind",
						(unsigned long long) applier.visible + 1);
	return NULL;
}

/* Appends the description of a problem to a list separated by semicolons, unless it is NULL. */
static void
add_trouble(StringInfo text, const char *trouble)
{
	if (trouble != NULL)
		appendStringInfo(text, "%s%s", text->len > 0 ? "; " : "", trouble);
}

/*
 * Returns the error of the node's last Raft snapshot, if it still needs one; else NULL.  Adds the
 * RaftCause bits of the text to *causes.
 */
static char *
snapshot_text(RaftGroup *group, const RaftGroupStatus *status, int *causes)
{
	RaftSnapshotStatus snapshot;

	raft_snapshot_get_status(group, &snapshot);
	if ((status->health != RAFT_STUCK && status->commit >= snapshot.least) ||
		snapshot.database != group->database || snapshot.error.sqlstate == 0)
		return NULL;
	*causes |= RAFT_CAUSE_FAILED_SNAPSHOT;
	if (raft_error_may_quote_rows(snapshot.error.sqlstate))
		*causes |= RAFT_CAUSE_QUOTES_ROWS;
	return raft_snapshot_error_text(&snapshot.error);
}

/*
 * Returns a text that lists the problems of a running node, for the column "reason" of
 * raft_state().  If the node worker does not respond, or the group is still being formed, the text
 * says only that.  Returns NULL if all is well.  Adds the RaftCause bits of the text to *causes.
 */
static char *
trouble_text(RaftGroup *group, const RaftLeadership *leadership, const RaftGroupStatus *status,
			 int *causes)
{
	char	   *awaited = raft_describe_awaited(group);
	StringInfoData text;

	if (leadership->stale)
		return pstrdup("the node worker does not respond: statistics and role are the last known ones");
	if (awaited != NULL)
		return psprintf("the group is being formed: %s", awaited);
	initStringInfo(&text);
	if (status->unavailable[0] != '\0')
		add_trouble(&text, psprintf(status->is_recovering ? "it could not serve clients a moment ago: %s" :
									"it cannot serve clients: %s", status->unavailable));
	if (status->blames_roles)
		*causes |= RAFT_CAUSE_WITHOUT_ROLES;
	if (raft_group_is_adopting(group))
		add_trouble(&text, "the database is being adopted: see \"raft_pg adopter\" in pg_stat_activity");
	add_trouble(&text, raft_log_trouble_text(status->log_trouble));
	add_trouble(&text, applier_text(group, status->health, causes));
	if (raft_applying_worker(group) == RAFT_WORKER_SNAPSHOT)
		add_trouble(&text, "it is installing a snapshot");
	add_trouble(&text, snapshot_text(group, status, causes));
	add_trouble(&text, refusals_text(group));
	if (status->no_successor)
		add_trouble(&text, psprintf("no other member could take over: %s",
									raft_describe_successors(group, status, RAFT_ANY_SUCCESSOR)));
	if (text.len == 0 && leadership->leader == 0 && status->last == 1)
		return pstrdup("waiting for the group's first election");
	return text.len > 0 ? text.data : NULL;
}

const char *
raft_node_state_name(RaftGroupState state, const RaftLeadership *leadership, RaftHealth health)
{
	return state != RAFT_GROUP_RUNNING ? raft_group_state_name(state) :
		leadership->stale ? "stale" : raft_health_name(health);
}

/* Fills in *node for a database that has a group in shared memory. */
static void
describe_started(RaftNodeState *node)
{
	RaftGroup  *group = node->group;
	char		error[512];
	RaftGroupState state = raft_group_get_state(group, error, node->hint);

	node->is_running = state == RAFT_GROUP_RUNNING;
	raft_group_get_leadership(group, &node->leadership);
	raft_group_get_progress(group, &node->status, &node->applier);

	/*
	 * When raft_repair() returns, the node worker may not have noticed the Raft snapshot's end
	 * yet.
	 */
	if (node->status.health == RAFT_UNAVAILABLE && node->status.unavailable[0] == '\0' &&
		raft_applying_worker(group) != RAFT_WORKER_SNAPSHOT)
		node->status.health = RAFT_HEALTHY;
	node->state = raft_node_state_name(state, &node->leadership, node->status.health);
	if (error[0] != '\0')
	{
		/* The worker of a node that joins exits with the error of its first Raft snapshot. */
		char	   *failure = state != RAFT_GROUP_STARTING ? NULL :
			snapshot_text(group, &node->status, &node->causes);

		/* raft_snapshot_await() has not given the worker the text of an error that quotes rows. */
		node->reason = (node->causes & RAFT_CAUSE_QUOTES_ROWS) != 0 ? failure : pstrdup(error);
	}
	else if (state == RAFT_GROUP_STARTING && raft_group_snapshot_wanted(group))
		node->reason = "waiting for a snapshot from another member";
	else if (state == RAFT_GROUP_STARTING)
	{
		node->reason = "waiting for the node worker to start";
		node->causes = RAFT_CAUSE_AWAITS_WORKER;
	}
	else if (node->is_running)
		node->reason = trouble_text(group, &node->leadership, &node->status, &node->causes);
}

/* Fills in *node for a database that has no group in shared memory. */
static void
describe_stopped(RaftNodeState *node, Oid database)
{
	bool		has_node = database == MyDatabaseId ? node->row.node != NULL : raft_database_is_member(database);
	const char *name = get_database_name(database);

	node->state = node->row.removed_at != 0 ? "removed" : has_node ? "stopped" : "not started";
	if (RecoveryInProgress())
		node->reason = "its server is in recovery";
	else if (node->row.removed_at != 0)
		node->reason = psprintf("this node is no longer a member of its group, which it learned at %s",
								timestamptz_to_str(node->row.removed_at));
	else if (!has_node && (node->reason = raft_starter_reason(database)) == NULL &&
			 name != NULL && raft_database_is_listed(name))
		node->reason = raft_node_name[0] != '\0' && raft_members_list[0] != '\0' ?
			"waiting to bootstrap or join its group" : "\"raft_pg.node\" and \"raft_pg.members\" are not both set";
}

RaftNodeState *
raft_node_state(Oid database)
{
	RaftNodeState *node = palloc0(sizeof(RaftNodeState));

	raft_require_preload();
	if (database == MyDatabaseId && !raft_node_row_read(&node->row))
		node->row = (RaftNodeRow) {0};
	node->group = raft_group_find(database);
	if (node->group != NULL)
		describe_started(node);
	else
		describe_stopped(node, database);
	return node;
}

const char *
raft_shown_reason(const char *reason, int causes)
{
	return reason != NULL && (causes & RAFT_CAUSE_QUOTES_ROWS) != 0 && !raft_shows_secrets() ?
		"it has " RAFT_HIDDEN_ERROR : reason;
}

/*
 * Returns true if we may read a group's log, which can need its file.  For another database, we take the lock
 * in *tag, because dropdb() relies on nobody reading that database's files into shared buffers.
 */
static bool
begin_reading_log(RaftGroup *group, LOCKTAG *tag)
{
	Oid			database = group->database;

	SET_LOCKTAG_OBJECT(*tag, InvalidOid, DatabaseRelationId, database, 0);
	if (database == MyDatabaseId)
		return true;
	if (!raft_lock_within(tag, AccessShareLock, 0))
		return false;
	if (raft_group_find(database) == group)
		return true;
	(void) LockRelease(tag, AccessShareLock, false);
	return false;
}

/* Releases the lock, if any, of a successful begin_reading_log(). */
static void
end_reading_log(const LOCKTAG *tag)
{
	if (tag->locktag_field3 != MyDatabaseId)
		(void) LockRelease(tag, AccessShareLock, false);
}

int64
raft_entry_age(RaftGroup *group, const RaftGroupStatus *status, RaftIndex reached, RaftIndex goal)
{
	LOCKTAG		tag;
	RaftEntry	first;
	bool		found;

	if (reached >= goal)
		return 0;
	if (!begin_reading_log(group, &tag))
		return -1;
	found = raft_log_get_entry(group->log, group->log_file, reached + 1, &first);
	end_reading_log(&tag);
	return found ? Max((int64) (raft_now() + status->clock_offset - first.clock), 0) : -1;
}

int64
raft_replay_remaining(RaftGroup *group, RaftIndex applied, int64 age)
{
	LOCKTAG		tag;
	uint64		bytes;

	/* Without a lag, the log may not even be open yet. */
	if (age <= 0 || !begin_reading_log(group, &tag))
		return Max(age, 0);
	bytes = raft_log_bytes_from(group->log, group->log_file, applied + 1);
	end_reading_log(&tag);
	return raft_applying_estimate(group, bytes, age);
}
