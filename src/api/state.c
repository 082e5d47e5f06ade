/*-------------------------------------------------------------------------
 *
 * state.c
 *	  raft_state(), raft_is_leader(), raft_leader() and the rows of raft.members.
 *
 * These only read what the workers have published in shared memory, and the row of raft.node.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/row.h"
#include "commands/dbcommands.h"
#include "miscadmin.h"
#include "provisioning/provisioning.h"
#include "replication/apply/blockers.h"
#include "replication/order/apply_state.h"
#include "replication/snapshot/snapshot.h"
#include "server/proposal/confchange.h"
#include "server/proposal/outcome.h"
#include "utils/lsyscache.h"

RAFT_SQL_FUNCTION(raft_sql_state);
RAFT_SQL_FUNCTION(raft_sql_is_leader);
RAFT_SQL_FUNCTION(raft_sql_leader);
RAFT_SQL_FUNCTION(raft_sql_members);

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

/* Returns a text that says why the applier does not keep up with the log, or NULL if it does. */
static char *
applier_text(RaftGroup *group, RaftHealth health)
{
	RaftApplierStatus applier;
	RaftLockWait wait;

	raft_group_get_applier(group, &applier);
	if (applier.last_error[0] != '\0')
		return psprintf("the applier cannot continue: %s", applier.last_error);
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
 * Returns a text that lists the problems of a running node, for the column "reason" of
 * raft_state().  If the node worker does not respond, or the group is still being formed, the text
 * says only that.  Returns NULL if all is well.
 */
static char *
trouble_text(RaftGroup *group, const RaftLeadership *leadership, const RaftGroupStatus *status)
{
	char	   *awaited = raft_describe_awaited(group);
	RaftSnapshotStatus snapshot;
	StringInfoData text;

	if (leadership->stale)
		return pstrdup("the node worker does not respond: statistics and role are the last known ones");
	if (awaited != NULL)
		return psprintf("the group is being formed: %s", awaited);
	initStringInfo(&text);
	if (status->unavailable[0] != '\0')
		add_trouble(&text, psprintf(status->is_recovering ? "it could not serve clients a moment ago: %s" :
									"it cannot serve clients: %s", status->unavailable));
	if (raft_group_is_adopting(group))
		add_trouble(&text, "the database is being adopted: see \"raft_pg adopter\" in pg_stat_activity");
	add_trouble(&text, raft_log_trouble_text(status->log_trouble));
	add_trouble(&text, applier_text(group, status->health));
	raft_snapshot_get_status(group, &snapshot);
	if (raft_applying_worker(group) == RAFT_WORKER_SNAPSHOT)
		add_trouble(&text, "it is installing a snapshot");
	if ((status->health == RAFT_STUCK || status->commit < snapshot.least) &&
		snapshot.database == MyDatabaseId && snapshot.error.sqlstate != 0)
		add_trouble(&text, raft_snapshot_error_text(&snapshot.error));
	add_trouble(&text, refusals_text(group));
	if (status->no_successor)
		add_trouble(&text, psprintf("no other member could take over: %s",
									raft_describe_successors(group, status, RAFT_ANY_SUCCESSOR)));
	if (text.len == 0 && leadership->leader == 0 && status->last == 1)
		return pstrdup("waiting for the group's first election");
	return text.len > 0 ? text.data : NULL;
}

/* Appends the columns of raft_state() from "role" on, which come from the group's shared memory. */
static void
add_group_state(Row *row, RaftGroup *group)
{
	char		error[512];
	RaftGroupState state = raft_group_get_state(group, error, NULL);
	bool		is_running = state == RAFT_GROUP_RUNNING;
	RaftGroupStatus status;
	RaftApplierStatus applier;
	RaftLeadership leadership;

	raft_group_get_leadership(group, &leadership);
	raft_group_get_progress(group, &status, &applier);
	if (is_running)
	{
		add_text(row, raft_role_name(status.role));
		add_number(row, status.term);
		add_text(row, raft_group_member_name(group, leadership.leader));
		add_number(row, status.commit);
		add_number(row, applier.visible);
		add_number(row, status.last);
		add(row, BoolGetDatum(leadership.has_quorum), false);
	}
	else
		add_nulls(row, 7);

	/* When raft_repair() returns, the node worker may not have noticed the snapshot's end yet. */
	if (status.health == RAFT_UNAVAILABLE && status.unavailable[0] == '\0' &&
		raft_applying_worker(group) != RAFT_WORKER_SNAPSHOT)
		status.health = RAFT_HEALTHY;
	add_state(row, state, &leadership, status.health);
	if (state == RAFT_GROUP_STARTING && error[0] == '\0')
		strlcpy(error, raft_group_snapshot_wanted(group) ? "waiting for a snapshot from another member" :
				"waiting for the node worker to start", sizeof(error));
	add_text(row, is_running && error[0] == '\0' ? trouble_text(group, &leadership, &status) : error);
	add_text(row, is_running ? raft_describe_change(group) : NULL);
}

/* raft_state() returns one row about this database's node, even if it has none or is stopped. */
Datum
raft_sql_state(PG_FUNCTION_ARGS)
{
	RaftGroup  *group;
	RaftNodeRow node;
	bool		has_node;
	Row			row = {0};

	raft_require_preload();
	has_node = raft_node_row_read(&node);
	add_text(&row, has_node ? node.node : NULL);
	group = raft_group_find(MyDatabaseId);
	if (group != NULL)
	{
		add_group_state(&row, group);
		RETURN_ROW(row);
	}

	/*
	 * Without a group in shared memory, the remaining columns are null, except for "state" and
	 * perhaps "reason".
	 */
	add_nulls(&row, 7);
	if (has_node && node.removed_at != 0)
	{
		add_text(&row, "removed");
		add_text(&row, psprintf("this node is no longer a member of its group, which it learned at %s",
								timestamptz_to_str(node.removed_at)));
	}
	else
	{
		char	   *reason = has_node ? NULL : raft_starter_reason(MyDatabaseId);

		if (!has_node && reason == NULL && raft_database_is_listed(get_database_name(MyDatabaseId)))
			reason = raft_node_name[0] != '\0' && raft_members_list[0] != '\0' ?
				"waiting to found or join its group" :
				"\"raft_pg.node\" and \"raft_pg.members\" are not both set";
		add_text(&row, has_node ? "stopped" : "not started");
		add_text(&row, reason);
	}
	add_nulls(&row, 1);
	RETURN_ROW(row);
}

/* raft_is_leader() returns true if this node leads and has recently heard from a majority. */
Datum
raft_sql_is_leader(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(raft_my_leadership().is_leader);
}

/* raft_leader() returns the leader's name, or null if this node knows of no current leader. */
Datum
raft_sql_leader(PG_FUNCTION_ARGS)
{
	RaftGroup  *group = raft_my_group();
	char	   *name = group == NULL ? NULL : raft_group_member_name(group, raft_my_leadership().leader);

	if (name == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(name));
}

/* --- raft.members --- */

/*
 * raft.member_list() returns the rows of the view raft.members, one for each member of the active
 * configuration.  During a joint configuration, the column "change" says how the member's kind is
 * changing.
 */
Datum
raft_sql_members(PG_FUNCTION_ARGS)
{
	RaftGroupMember *members;
	RaftNodeRow node;
	RaftLeadership leadership = raft_my_leadership();
	bool		is_joint = false;
	int			n;

	InitMaterializedSRF(fcinfo, 0);
	if (!raft_node_row_read(&node))
		return (Datum) 0;

	n = raft_members_now(&node, &members);

	for (int i = 0; i < n; i++)
		is_joint |= (members[i].flags & RAFT_MEMBER_OUTGOING) != 0;

	for (int i = 0; i < n; i++)
	{
		Row			row = {0};

		add_text(&row, members[i].name);
		add(&row, Int32GetDatum((int32) members[i].id), false);
		add_text(&row, raft_member_kind_name(members[i].flags));
		add_text(&row, members[i].conninfo);
		add(&row, BoolGetDatum(members[i].id == node.node_id), false);
		add(&row, BoolGetDatum(members[i].id == leadership.leader), false);
		add_text(&row, raft_member_change(members[i].flags, is_joint));
		put_row(fcinfo, &row);
	}
	return (Datum) 0;
}
