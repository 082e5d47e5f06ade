/*-------------------------------------------------------------------------
 *
 * report.c
 *	  Builds the rows of raft.report(), by which a server describes its nodes to any member that asks.
 *
 * Shared memory has nearly all of that, so one session can report on any number of databases at almost no
 * cost.  Only a node that is held up, or is building indexes, needs a look into its database's catalogs.  We
 * leave that to a call worker (server/net/ask_databases.c).
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "mb/pg_wchar.h"
#include "membership/members.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "provisioning/provisioning.h"
#include "replication/apply/blockers.h"
#include "replication/order/apply_state.h"
#include "replication/snapshot/snapshot.h"
#include "server/group/health.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/net/ask_databases.h"
#include "server/net/callers.h"
#include "server/net/peer.h"
#include "server/tables/table.h"
#include "status/cluster.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#define NAME_IS_TAKEN	"its server has another database of this name"

static const char *
number_text(uint64 number)
{
	return psprintf(UINT64_FORMAT, number);
}

/* Returns the text of an interval with so many microseconds, or NULL if their number is negative. */
static const char *
interval_text(int64 microseconds)
{
	return microseconds < 0 ? NULL : psprintf(INT64_FORMAT " us", microseconds);
}

/* Executes a query, and returns its only value. */
static const char *
query_value(const char *query)
{
	RaftAnswer	answer = {.query = query};

	raft_ask_self(&answer);
	return raft_answer_value(&answer, 0, 0);
}

/*
 * Returns a message of another database in a form that we can send to our client.  We must avoid a conversion that
 * could fail: the client may have a third encoding, and one error would hide all rows.
 */
const char *
raft_text_of_database(const char *message, Oid database)
{
	HeapTuple	row;
	int			encoding;

	if (message == NULL || database == MyDatabaseId)
		return message;
	row = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(database));
	if (row == NULL || !raft_may_see_database(database, ROLE_PG_MONITOR))
		return NULL;
	encoding = RAFT_FORM(pg_database, row)->encoding;
	return raft_text_from_encoding(message, encoding == pg_get_client_encoding() ? encoding : -1);
}

/* --- one node --- */

/*
 * Fills in the two columns from "first" on with a lag: the number of log entries after "reached" up to
 * "goal", and the age of the oldest.  Returns that age, or -1 if it is unknown.
 */
static int64
set_lag(const char **row, RaftReportColumn first, const RaftNodeState *node, RaftIndex reached, RaftIndex goal)
{
	int64		age = raft_entry_age(node->group, &node->status, reached, goal);

	row[first] = number_text(goal - Min(reached, goal));
	row[first + 1] = interval_text(age);
	return age;
}

/* Returns true if a node's takeover time or reason cannot be told without its database's catalogs. */
static bool
needs_catalogs(const RaftNodeState *node)
{
	return node->is_running && !node->group->is_witness &&
		raft_applying_worker(node->group) != RAFT_WORKER_SNAPSHOT &&
		(raft_group_index_health(node->group) != RAFT_HEALTHY || raft_applier_is_late(node->group));
}

/*
 * Returns the microseconds that a node needs to apply its log and build its indexes, or -1 if it cannot take
 * over or we cannot tell.  "age" is that of the oldest entry that it has not applied.
 */
static int64
takeover_time(const RaftNodeState *node, int64 age)
{
	double		building = 0;
	int64		applying;

	if (!node->is_running || !node->leadership.has_quorum || node->status.health >= RAFT_UNAVAILABLE)
		return -1;
	if (needs_catalogs(node))
		building = node->group->database != MyDatabaseId ? -1 :
			raft_report_seconds(query_value("SELECT " RAFT_SCHEMA ".build_time()"));
	if (building < 0)
		return -1;

	/* Round to milliseconds, which is more than precise enough. */
	applying = raft_replay_remaining(node->group, node->applier.visible, age);
	return (applying + (int64) (building * USECS_PER_SEC) + 500) / 1000 * 1000;
}

/* Fills in the columns of a node's row that come from its group, which has these n members. */
static void
set_progress(const char **row, const RaftNodeState *node, const RaftGroupMember *members, int n)
{
	RaftGroup  *group = node->group;
	const RaftGroupMember *self = raft_group_find_member(members, n, group->node_id);
	const RaftGroupMember *leader = raft_group_find_member(members, n, node->leadership.leader);

	row[REPORT_GROUP_ID] = raft_group_id_text(node->row.node != NULL ? node->row.group_id : group->group_id);
	row[REPORT_NODE_ID] = self != NULL ? number_text(self->id) : NULL;
	row[REPORT_KIND] = self != NULL ? raft_member_kind_name(self->flags) : NULL;
	row[REPORT_LAST_TERM] = number_text(node->status.last_term);
	row[REPORT_DURABLE] = number_text(Max(node->status.durable, node->is_running ? node->applier.visible : 0));
	row[REPORT_APPLY_ERROR_INDEX] = node->applier.error_index != 0 ? number_text(node->applier.error_index) : NULL;
	row[REPORT_LOG_BYTES] = number_text(node->status.log_bytes);
	if (!group->is_witness)
	{
		int64		age = set_lag(row, REPORT_REPLAY_ENTRIES, node, node->applier.visible, node->status.commit);

		row[REPORT_TAKEOVER_TIME] = interval_text(takeover_time(node, age));
	}
	if (!node->is_running)
		return;
	row[REPORT_ROLE] = raft_role_name(node->status.role);
	row[REPORT_TERM] = number_text(node->status.term);
	row[REPORT_LEADER] = leader != NULL ? leader->name : NULL;
	row[REPORT_HAS_QUORUM] = node->leadership.has_quorum ? "t" : "f";
	row[REPORT_COMMIT] = number_text(node->status.commit);
	row[REPORT_APPLIED] = number_text(node->applier.visible);
}

/*
 * Sets the state "copying" and its progress, if a node is receiving a Raft snapshot or is about to.  Between
 * two failed attempts the node keeps its state, and its reason has the error.
 */
static void
set_copying(const char **row, const RaftNodeState *node)
{
	RaftSnapshotStatus snapshot;
	bool		is_own;

	raft_snapshot_get_status(node->group, &snapshot);
	is_own = snapshot.database == node->group->database;
	if (node->group->is_witness || !raft_group_snapshot_wanted(node->group) ||
		(is_own && !snapshot.is_running && snapshot.error.sqlstate != 0))
		return;
	row[REPORT_STATE] = raft_cluster_states[STATE_COPYING];
	row[REPORT_COPIED] = "0";
	if (!is_own || !snapshot.is_running)
		return;
	row[REPORT_COPIED] = psprintf("%.1f", 100.0 * snapshot.bytes_done / Max(snapshot.bytes, 1));
	row[REPORT_TIME_LEFT] = interval_text(raft_snapshot_time_left(&snapshot));
	if (snapshot.error.sqlstate == 0)
		row[REPORT_REASON] = psprintf("it is installing a snapshot from node \"%s\": %s", snapshot.source,
									  raft_snapshot_phase_name(snapshot.phase));
}

/* Sets the state and the reason in a node's row.  They are those of raft_state(), but tell more cases apart. */
static void
set_state(const char **row, const RaftNodeState *node, Oid database, RaftDatabaseLabel label)
{
	row[REPORT_STATE] = node->state;
	row[REPORT_REASON] = node->reason;
	row[REPORT_CAUSES] = number_text(node->causes);
	if (RecoveryInProgress())
		row[REPORT_STATE] = raft_cluster_states[STATE_IN_RECOVERY];
	else if (label.state == RAFT_DATABASE_DROPPING && !node->is_running)
	{
		/*
		 * The leader's report can be a moment older than ours.  Nobody must be told to start this
		 * node.
		 */
		row[REPORT_STATE] = raft_cluster_states[STATE_WAITING];
		row[REPORT_REASON] = "the database is being dropped";
	}
	else if (node->group != NULL && strcmp(node->state, raft_cluster_states[STATE_FAILED]) != 0)
		set_copying(row, node);
	else if (node->group != NULL && node->hint[0] != '\0')
		row[REPORT_REASON] = psprintf("%s  HINT: %s", node->reason, node->hint);
	else if (label.state == RAFT_DATABASE_CONFLICTING)
	{
		row[REPORT_STATE] = raft_cluster_states[STATE_WAITING];
		row[REPORT_REASON] = NAME_IS_TAKEN;
	}
	else if (raft_database_awaits_adoption(database))
	{
		row[REPORT_STATE] = raft_cluster_states[STATE_STARTING];
		row[REPORT_REASON] = "the database is waiting to be adopted";
	}
	else if (strcmp(node->state, raft_cluster_states[STATE_NOT_STARTED]) == 0 && node->reason != NULL)
	{
		/*
		 * A database other than the main one is only waiting for its turn, unless its starter
		 * worker has reported an obstacle.
		 */
		bool		is_queued = label.id != 0 && raft_starter_reason(database) == NULL;

		row[REPORT_STATE] = raft_cluster_states[is_queued ? STATE_COPYING : STATE_WAITING];
		row[REPORT_COPIED] = is_queued ? "0" : NULL;
	}
}

/* Fills in what a leader knows about a peer that has confirmed an entry to it. */
static void
set_peer_progress(const char **row, const RaftNodeState *node, const RaftPeerStatus *peer)
{
	row[REPORT_MATCH] = number_text(peer->match);
	(void) set_lag(row, REPORT_FLUSH_ENTRIES, node, peer->match, node->status.last);
	if ((peer->flags & RAFT_MEMBER_WITNESS) != 0)
		return;
	(void) set_lag(row, REPORT_REPLAY_ENTRIES, node, peer->applied, node->status.commit);

	/*
	 * If the peer's postmaster hangs, nobody can query that server, but its node worker still
	 * reports its health to us.
	 */
	if (peer->health == RAFT_UNAVAILABLE && raft_now() < peer->contact + raft_election_timeout())
		row[REPORT_STATE] = raft_health_name(peer->health);
}

/* Adds a row for each peer of a running node, if the node leads or has no stream to that peer. */
static void
add_peers(RaftAnswer *report, const RaftNodeState *node, const char *database, const RaftGroupMember *members, int n)
{
	RaftGroupLinks links;

	raft_group_get_links(node->group, &links);
	for (const RaftLinkStats *link = links.of; link < links.of + links.n; link++)
	{
		const RaftPeerStatus *peer = raft_group_find_peer(&node->status, link->id);
		bool		has_progress = node->status.role == RAFT_LEADER && peer != NULL && peer->match != 0;
		bool		has_stream = link->link == RAFT_LINK_STREAMING && !link->is_silent;
		const RaftGroupMember *member = raft_group_find_member(members, n, link->id);
		const char **row;

		if (member == NULL || (has_stream && !has_progress))
			continue;
		row = raft_answer_add_row(report, REPORT_COLUMNS);
		row[REPORT_DATABASE] = database;
		row[REPORT_PEER] = member->name;
		if (!has_stream)
			row[REPORT_LINK_ERROR] = link->is_silent ? "it is silent" : link->last_error[0] != '\0' ?
				pstrdup(link->last_error) : psprintf("it is %s", raft_link_name(link->link));
		if (has_progress)
			set_peer_progress(row, node, peer);
	}
}

/* Adds the rows about the node of a database, which need not be the current one, and about its peers. */
static void
add_node(RaftAnswer *report, const RaftNodeState *node, Form_pg_database database)
{
	RaftDatabaseLabel label = raft_database_label(database->oid);
	const char **row = raft_answer_add_row(report, REPORT_COLUMNS);
	RaftGroupMember *members = NULL;
	int			n = node->group != NULL ? raft_group_get_members(node->group, &members) : 0;

	row[REPORT_NODE] = node->row.node;
	row[REPORT_DATABASE] = NameStr(database->datname);
	row[REPORT_DATABASE_ID] = label.id != 0 ? psprintf(INT64_FORMAT, label.id) : NULL;
	row[REPORT_IS_READY] = label.state == RAFT_DATABASE_READY ? "t" : "f";
	if (node->group != NULL)
		set_progress(row, node, members, n);
	set_state(row, node, database->oid, label);
	row[REPORT_REASON] = raft_text_of_database(row[REPORT_REASON], database->oid);
	if (node->is_running)
		add_peers(report, node, NameStr(database->datname), members, n);
}

/* A RaftDatabaseTask that adds the rows about the current database. */
static void
add_current_node(RaftAnswer *report, void *unused)
{
	add_node(report, raft_node_state(MyDatabaseId),
			 RAFT_FORM(pg_database, raft_catalog_cached(DATABASEOID, MyDatabaseId, "database")));
}

/* --- the server --- */

/* Returns true for the main database, and for one that has or should have a row in raft.databases. */
static bool
belongs_to_server(Form_pg_database database)
{
	RaftDatabaseLabel label = raft_database_label(database->oid);

	return label.id != 0 || label.state == RAFT_DATABASE_CONFLICTING ||
		strcmp(NameStr(database->datname), RAFT_MAIN_DATABASE) == 0;
}

bool
raft_is_main_database(void)
{
	return raft_replicates_server() && raft_find_database(RAFT_MAIN_DATABASE) == MyDatabaseId;
}

List *
raft_server_databases(void)
{
	List	   *databases = NIL;

	foreach_tuple(tuple, raft_replicates_server() ? raft_catalog_all(DatabaseRelationId, NULL) : NIL)
	{
		if (belongs_to_server(RAFT_FORM(pg_database, tuple)))
			databases = lappend_oid(databases, RAFT_FORM(pg_database, tuple)->oid);
	}
	return lcons_oid(MyDatabaseId,
					 list_member_oid(databases, MyDatabaseId) ? list_delete_oid(databases, MyDatabaseId) : NIL);
}

/*
 * Adds the rows about other databases.  Those of a node that needs_catalogs() come from a call
 * worker, unless that fails.  We allow it half of the time for which the member that has asked us
 * will wait.
 */
static void
add_other_nodes(RaftAnswer *report, const List *databases)
{
	List	   *inspected = NIL;
	RaftAnswer *answers;

	foreach_oid(database, databases)
	{
		HeapTuple	row = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(database));
		RaftNodeState *node = raft_node_state(database);

		if (needs_catalogs(node) && raft_may_see_database(database, ROLE_PG_MONITOR))
			inspected = lappend_oid(inspected, database);
		else if (row != NULL)
			add_node(report, node, RAFT_FORM(pg_database, row));
	}
	answers = raft_ask_databases(inspected, add_current_node, "", RAFT_STATUS_WORKERS,
								 raft_deadline_in(raft_connect_timeout_ms / 2));
	foreach_oid(database, inspected)
	{
		const RaftAnswer *answer = answers++;
		HeapTuple	row = SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(database));

		if (answer->error == NULL)
			raft_answer_append(report, answer);
		else if (row != NULL)
			add_node(report, raft_node_state(database), RAFT_FORM(pg_database, row));
	}
}

/*
 * Adds a row for each user's database without a label, such as one that has left its group by raft_leave().  If the
 * group has a database of that name, we cannot create our copy, and must not seem to be about to.  Otherwise the
 * member that has asked us ignores the row.
 */
static void
add_unlabeled_databases(RaftAnswer *report)
{
	foreach_tuple(tuple, raft_replicates_server() ? raft_catalog_all(DatabaseRelationId, NULL) : NIL)
	{
		Form_pg_database database = RAFT_FORM(pg_database, tuple);
		const char **row;

		if (database->oid < FirstNormalObjectId || database->oid == MyDatabaseId || belongs_to_server(database) ||
			raft_database_label(database->oid).state != RAFT_DATABASE_NONE)
			continue;
		row = raft_answer_add_row(report, REPORT_COLUMNS);
		row[REPORT_DATABASE] = NameStr(database->datname);
		row[REPORT_STATE] = raft_cluster_states[STATE_WAITING];
		row[REPORT_REASON] = NAME_IS_TAKEN;
		row[REPORT_CAUSES] = "0";
	}
}

RaftAnswer *
raft_own_report(bool whole_server)
{
	RaftAnswer *report = palloc0(sizeof(RaftAnswer));
	const char **first;

	report->reached = true;
	add_current_node(report, NULL);
	if (whole_server)
	{
		add_unlabeled_databases(report);
		add_other_nodes(report, list_delete_first(raft_server_databases()));
	}

	/* A member gets the whole reasons, and hides them from its own client if need be. */
	for (int i = 0; i < report->n_rows; i++)
	{
		const char **row = raft_answer_row(report, i);
		int			causes = row[REPORT_PEER] == NULL ? pg_strtoint32(row[REPORT_CAUSES]) : 0;

		if ((causes & RAFT_CAUSE_QUOTES_ROWS) != 0 && !raft_is_member_role(GetOuterUserId()))
			row[REPORT_REASON] = raft_shown_reason(row[REPORT_REASON], causes);
	}

	/* Only the first row has the columns that concern the whole server. */
	first = raft_answer_row(report, 0);
	first[REPORT_VERSION] = psprintf("%s (PostgreSQL %s)", raft_library_version,
									 GetConfigOption("server_version", false, false));
	first[REPORT_PENDING_RESTART] = query_value("SELECT EXISTS (SELECT FROM " RAFT_SCHEMA ".pending_restarts())");
	return report;
}
