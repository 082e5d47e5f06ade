/*-------------------------------------------------------------------------
 *
 * cluster.c
 *	  Collects the reports of all members, and works out the state of each database on each server.
 *
 * We query raft.report() once on each other server, however many databases there are.  With
 * raft_pg.databases = '*' we connect to the main database, since a server that is being filled does not have
 * the others yet.  The leader's report also describes its peers, so we know the lag even of a member that we
 * cannot reach.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "mb/pg_wchar.h"
#include "membership/members.h"
#include "membership/membership.h"
#include "membership/node_status.h"
#include "membership/remote.h"
#include "miscadmin.h"
#include "server/instance/database_label.h"
#include "server/instance/node_label.h"
#include "server/net/ask_databases.h"
#include "server/net/peer.h"
#include "status/cluster.h"
#include "util/catalog_rows.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"
#include "utils/varlena.h"

/* The query for the size of each database, which tells how much a server has yet to copy. */
#define DATABASE_SIZES \
	"SELECT datname, pg_catalog.pg_database_size(oid) FROM pg_catalog.pg_database" \
	" WHERE pg_catalog.has_database_privilege(oid, 'CONNECT')"

const char *const raft_cluster_states[] = {
	[STATE_OK] = "running",
	[STATE_LAGGING] = "lagging",
	[STATE_CUT_OFF] = "cut off",
	[STATE_NO_LEADER] = "no leader",
	[STATE_STARTING] = "starting",
	[STATE_WAITING] = "waiting",
	[STATE_COPYING] = "copying",
	[STATE_UNAVAILABLE] = "unavailable",
	[STATE_STUCK] = "stuck",
	[STATE_STALE] = "stale",
	[STATE_NOT_STARTED] = "not started",
	[STATE_STOPPING] = "stopping",
	[STATE_STOPPED] = "stopped",
	[STATE_FAILED] = "failed",
	[STATE_IN_RECOVERY] = "in recovery",
	[STATE_REMOVED] = "removed",
	[STATE_UNKNOWN] = "unknown",
	[STATE_UNREACHABLE] = "unreachable",
	[STATE_OTHER_GROUP] = "other group"
};

double
raft_report_seconds(const char *text)
{
	Interval   *interval;

	if (text == NULL)
		return -1;
	interval = DatumGetIntervalP(DirectFunctionCall3(interval_in, CStringGetDatum(text),
													 ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1)));
	return (double) interval->time / USECS_PER_SEC + (double) interval->day * SECS_PER_DAY;
}

/* --- asking the servers --- */

List *
raft_listed_servers(void)
{
	List	   *servers = NIL;
	List	   *items = NIL;
	PQconninfoOption *options = PQconninfoParse(raft_member_options, NULL);

	if (options != NULL && raft_starts_from_settings(MyDatabaseId))
		(void) SplitGUCList(pstrdup(raft_members_list), ',', &items);
	PQconninfoFree(options);
	foreach_ptr(const char, item, items)
	{
		RaftGroupMember *server = palloc0(sizeof(RaftGroupMember));
		const char *uri = raft_split_listed_member(item, &server->name);

		if (uri == NULL || raft_conninfo_host(uri) == NULL || list_length(servers) == RAFT_MAX_MEMBERS)
			continue;
		server->conninfo = raft_listed_conninfo_for(uri);
		servers = lappend(servers, server);
	}
	return servers;
}

/*
 * Fills in cluster->servers with the members of the main group, or else with those of the current database's
 * group, or else from raft_pg.members.  "main_group" may be NULL.  Returns it if the members are its own.
 *
 * If a name occurs twice, the later member is replacing the earlier one on the same server.
 */
static RaftGroup *
find_servers(RaftCluster *cluster, RaftGroup *main_group)
{
	RaftNodeRow row;
	RaftGroupMember *members;
	int			n = main_group != NULL ? raft_group_get_members(main_group, &members) : 0;
	const char *self = n > 0 ? main_group->node_name : raft_node_name;

	if (n == 0)
		main_group = NULL;
	if (n == 0 && raft_node_row_read(&row))
	{
		n = raft_last_known_members(&row, &members);
		self = row.node;
	}
	cluster->has_node = n > 0;
	cluster->self = -1;
	for (int i = 0; i < n; i++)
	{
		bool		is_replaced = false;

		for (int later = i + 1; later < n; later++)
			is_replaced |= strcmp(members[later].name, members[i].name) == 0;
		if (!is_replaced)
			cluster->servers[cluster->n_servers++].member = members[i];
	}
	foreach_ptr(RaftGroupMember, listed, n == 0 ? raft_listed_servers() : NIL)
		cluster->servers[cluster->n_servers++].member = *listed;

	for (int i = 0; i < cluster->n_servers; i++)
		cluster->self = strcmp(cluster->servers[i].member.name, self) == 0 ? i : cluster->self;

	/*
	 * A node is missing from its own configuration while it joins, and when it has just been
	 * removed.
	 */
	if (cluster->self < 0 && cluster->has_node && cluster->n_servers < RAFT_MAX_MEMBERS)
		cluster->servers[cluster->self = cluster->n_servers++].member =
			(RaftGroupMember) {.name = pstrdup(self),.conninfo = ""};
	return main_group;
}

/*
 * Sets report->error if the answer does not have the rows and columns of raft.report(), or comes from
 * another node than the one that we meant to ask.
 */
static void
check_report(RaftAnswer *report)
{
	const char *node = raft_answer_value(report, 0, REPORT_NODE);

	if (report->error == NULL && (report->n_rows < 1 || report->n_columns < REPORT_COLUMNS))
		report->error = "the answer of the server is not that of this version of raft_pg";
	else if (report->error == NULL && node != NULL && strcmp(node, report->name) != 0)
		report->error = psprintf("the connection string leads to node \"%s\"", node);
	if (report->error != NULL)
		report->n_rows = 0;
}

/*
 * A server that installs its first Raft snapshot gives all objects new OIDs, and terminates its sessions.  Our query
 * can fail at that moment, which must not make the server look unreachable.  A new session does not have the problem.
 */
void
raft_cluster_ask(RaftAnswer *answers, int n, const char *self_name, int timeout_ms)
{
	RaftAnswer *questions = memcpy(palloc(n * sizeof(RaftAnswer)), answers, n * sizeof(RaftAnswer));

	raft_ask_members(answers, n, self_name, timeout_ms);
	for (int i = 0; i < n; i++)
	{
		if (!answers[i].reached || answers[i].error == NULL || answers[i].has_timed_out)
			continue;
		answers[i] = questions[i];
		raft_ask_members(&answers[i], 1, self_name, timeout_ms);
	}
	pfree(questions);
}

/* Keeps only ASCII of the messages in a report that has come in another encoding. */
static void
clean_messages(RaftAnswer *report)
{
	for (int i = 0; i < report->n_rows; i++)
	{
		const char **row = raft_answer_row(report, i);

		if (row[REPORT_REASON] != NULL)
			row[REPORT_REASON] = raft_text_from_encoding(row[REPORT_REASON], -1);
		if (row[REPORT_LINK_ERROR] != NULL)
			row[REPORT_LINK_ERROR] = raft_text_from_encoding(row[REPORT_LINK_ERROR], -1);
	}
}

/* A member whose report we await, and the time after which we wait no longer. */
typedef struct Awaited
{
	RaftGroup  *group;			/* may be NULL */
	RaftNodeId	id;
	RaftTime	until;
} Awaited;

/*
 * Returns true if the Awaited member answers on its stream.  Its server is then only busy, and must
 * not be called unreachable so soon, since the remedy for that is to start or replace it.
 */
static bool
is_only_slow(const void *arg)
{
	const Awaited *awaited = arg;
	RaftGroupLinks links = {0};

	if (awaited->group != NULL && raft_now() < awaited->until)
		raft_group_get_links(awaited->group, &links);
	for (int i = 0; i < links.n; i++)
	{
		if (links.of[i].id == awaited->id)
			return links.of[i].link == RAFT_LINK_STREAMING && !links.of[i].is_silent;
	}
	return false;
}

/*
 * Finds the servers, and gets the report of each.  If the database of their connection strings has
 * another encoding, we turn off the conversion, which would change or reject names of databases.
 */
static void
ask_for_reports(RaftCluster *cluster, bool whole_server)
{
	RaftAnswer	answers[RAFT_MAX_MEMBERS];
	Awaited		awaited[RAFT_MAX_MEMBERS];

	/* Our report comes first: if it shows the node running, the members are from its log. */
	RaftAnswer *own = raft_own_report(whole_server);
	RaftGroup  *group = find_servers(cluster, whole_server ? raft_server_group() : NULL);
	HeapTuple	row = group == NULL ? NULL : SearchSysCacheCopy1(DATABASEOID, ObjectIdGetDatum(group->database));
	bool		is_raw = row != NULL && RAFT_FORM(pg_database, row)->encoding != GetDatabaseEncoding();
	char	   *query = psprintf("SELECT r.* FROM %s" RAFT_SCHEMA ".report(%s) r",
								 is_raw ? "pg_catalog.set_config('client_encoding', 'SQL_ASCII', false), " : "",
								 whole_server ? "true" : "false");
	int			n = 0;

	for (int i = 0; i < cluster->n_servers; i++)
	{
		const RaftGroupMember *member = &cluster->servers[i].member;

		awaited[i] = (Awaited) {group != NULL ? group : raft_my_group(), member->id,
		raft_deadline_in(4 * raft_connect_timeout_ms)};
		if (i != cluster->self)
			answers[n++] = (RaftAnswer) {member->name, member->conninfo, query,
				.check = RAFT_REFUSE_OTHER_GROUP,.group = group,
			.extends_timeout = is_only_slow,.extends_timeout_arg = &awaited[i]};
	}
	raft_cluster_ask(answers, n, cluster->self >= 0 ? cluster->servers[cluster->self].member.name : raft_node_name,
					 raft_connect_timeout_ms);
	n = 0;
	for (int i = 0; i < cluster->n_servers; i++)
	{
		cluster->servers[i].report = i == cluster->self ? *own : answers[n++];
		if (i != cluster->self)
			check_report(&cluster->servers[i].report);
		if (i != cluster->self && is_raw)
			clean_messages(&cluster->servers[i].report);
	}
}

/* --- the databases --- */

/* Returns the element of cluster->databases with this id or, for an id of NULL, with this name; or NULL. */
static RaftClusterDatabase *
find_database(const RaftCluster *cluster, const char *name, const char *id)
{
	foreach_ptr(RaftClusterDatabase, database, cluster->databases)
	{
		if (id != NULL ? database->id != NULL && strcmp(database->id, id) == 0 : strcmp(database->name, name) == 0)
			return database;
	}
	return NULL;
}

/* Returns the element of cluster->databases for a database, which is added if it is missing. */
static RaftClusterDatabase *
add_database(RaftCluster *cluster, const char *name, const char *id)
{
	RaftClusterDatabase *database = find_database(cluster, name, id);

	if (database != NULL)
		return database;
	database = palloc0(offsetof(RaftClusterDatabase, nodes) + cluster->n_servers * sizeof(RaftClusterNode));
	database->name = name;
	database->id = id;
	database->oid = get_database_oid(name, true);
	database->leader = -1;
	cluster->databases = lappend(cluster->databases, database);
	return database;
}

/* Returns true if this row of a report is about a node that leads and hears from a majority. */
static bool
reports_leading(const char *const *row)
{
	return row[REPORT_ROLE] != NULL && strcmp(row[REPORT_ROLE], raft_role_name(RAFT_LEADER)) == 0 &&
		row[REPORT_TERM] != NULL && raft_report_is_true(row[REPORT_HAS_QUORUM]);
}

/* Sets database->leader.  Of the members that claim to lead, that is the one with the highest term. */
static void
find_leader(const RaftCluster *cluster, RaftClusterDatabase *database)
{
	uint64		highest = 0;

	for (int i = 0; i < cluster->n_servers; i++)
	{
		const char *const *row = database->nodes[i].column;

		if (reports_leading(row) && strtou64(row[REPORT_TERM], NULL, 10) > highest)
		{
			database->leader = i;
			highest = strtou64(row[REPORT_TERM], NULL, 10);
		}
	}
}

/*
 * Sorts the rows of a server's report into cluster->databases, and ignores those about other databases.  If
 * there is only one, the servers need not have the same name for it.
 */
static void
take_report(RaftCluster *cluster, int server, bool whole_server)
{
	const RaftAnswer *report = &cluster->servers[server].report;
	RaftClusterDatabase *database = NULL;

	for (int i = 0; i < report->n_rows; i++)
	{
		const char **row = raft_answer_row(report, i);

		if (row[REPORT_PEER] == NULL && row[REPORT_DATABASE] != NULL)
		{
			database = !whole_server ? cluster->main :
				find_database(cluster, row[REPORT_DATABASE], row[REPORT_DATABASE_ID]);
			if (database != NULL)
				memcpy(database->nodes[server].column, row, sizeof(database->nodes[server].column));
		}
		else if (row[REPORT_PEER] != NULL && database != NULL)
			database->nodes[server].peers = lappend(database->nodes[server].peers, row);
	}
}

/*
 * Adds the databases that the servers should have.  These are the ones that are ready on the main group's
 * leader, since a follower may not have heard of a CREATE DATABASE or DROP DATABASE yet.  Without a leader,
 * we use those of all servers.
 */
static void
add_ready_databases(RaftCluster *cluster)
{
	for (int server = 0; server < cluster->n_servers; server++)
	{
		const RaftAnswer *report = &cluster->servers[server].report;

		for (int i = 0; i < report->n_rows && (cluster->main->leader < 0 || cluster->main->leader == server); i++)
		{
			const char **row = raft_answer_row(report, i);

			if (raft_report_is_true(row[REPORT_IS_READY]) && row[REPORT_DATABASE] != NULL)
				(void) add_database(cluster, row[REPORT_DATABASE], row[REPORT_DATABASE_ID]);
		}
	}
}

/* --- the state of each node --- */

/* Returns the state with this name.  A later version may have states that we do not know. */
static RaftClusterState
state_named(const char *name)
{
	for (int state = 0; name != NULL && state < (int) lengthof(raft_cluster_states); state++)
	{
		if (strcmp(raft_cluster_states[state], name) == 0)
			return state;
	}
	return STATE_UNKNOWN;
}

/* Sets a node's state, and its reason unless the node has given one itself. */
static void
conclude_state(RaftClusterNode *node, RaftClusterState state, const char *reason)
{
	node->state = state;
	if (node->column[REPORT_REASON] == NULL)
		node->column[REPORT_REASON] = reason;
}

/*
 * Replaces a node's figures for its lag by those of its leader, because the node does not know of the entries that
 * it is missing.  But the leader cannot tell the age of entries that it has dropped from its log, so where its
 * value is null, the node's value stays.  Returns the state that the leader has heard of, or NULL.
 */
static const char *
take_leaders_view(const RaftCluster *cluster, RaftClusterDatabase *database, int server)
{
	const char **column = database->nodes[server].column;

	if (database->leader == server)
	{
		column[REPORT_MATCH] = column[REPORT_DURABLE];
		column[REPORT_FLUSH_ENTRIES] = column[REPORT_FLUSH_LAG] = "0";
	}
	foreach_ptr(RaftReportValue, peer, database->leader >= 0 ? database->nodes[database->leader].peers : NIL)
	{
		if (strcmp(peer[REPORT_PEER], cluster->servers[server].member.name) != 0)
			continue;
		for (int i = REPORT_MATCH; i <= REPORT_REPLAY_LAG; i++)
			column[i] = peer[i] != NULL ? peer[i] : column[i];
		return peer[REPORT_STATE];
	}
	return NULL;
}

/* Sets the state of a node that has no row in its server's report. */
static void
judge_missing_node(const RaftCluster *cluster, RaftClusterDatabase *database, int server, const char *heard)
{
	const RaftAnswer *report = &cluster->servers[server].report;
	const RaftClusterNode *main_node = &cluster->main->nodes[server];
	RaftClusterNode *node = &database->nodes[server];
	bool		is_witness = (cluster->servers[server].member.flags & RAFT_MEMBER_WITNESS) != 0;

	if (database != cluster->main && (main_node->state <= STATE_STARTING || main_node->state == STATE_COPYING))
	{
		conclude_state(node, is_witness ? STATE_STARTING : STATE_COPYING, "its server has yet to create the database");
		node->column[REPORT_COPIED] = is_witness ? NULL : "0";
	}
	else if (database != cluster->main)
	{
		conclude_state(node, main_node->state, main_node->column[REPORT_REASON]);
		node->causes = main_node->causes;
		node->has_main_state = true;
	}
	else if (report->is_of_other_group)
		conclude_state(node, STATE_OTHER_GROUP, "the server at its address belongs to another Raft group");
	else if (raft_server_is_new(report))
		conclude_state(node, STATE_WAITING, report->error);
	else if (raft_answer_failed_in(report, "raft_require_preload"))
	{
		conclude_state(node, STATE_UNKNOWN, report->error);
		node->causes = RAFT_CAUSE_NOT_PRELOADED;
	}
	else if (heard != NULL && report->error != NULL)
		conclude_state(node, state_named(heard),
					   psprintf("it reports that it cannot serve clients, and its server does not answer: %s",
								report->error));
	else
		conclude_state(node, report->reached ? STATE_UNKNOWN : STATE_UNREACHABLE, report->error);
}

/* Sets the state of a database on one server.  The main database must come first. */
static void
judge_node(const RaftCluster *cluster, RaftClusterDatabase *database, int server)
{
	RaftClusterNode *node = &database->nodes[server];
	const char *heard = take_leaders_view(cluster, database, server);
	const char *causes = node->column[REPORT_CAUSES];

	node->causes = causes != NULL ? (int) strtol(causes, NULL, 10) :
		raft_causes_of_1_0(node->column[REPORT_REASON]);
	node->column[REPORT_REASON] = raft_shown_reason(node->column[REPORT_REASON], node->causes);
	if (!raft_may_see_database(database->oid, ROLE_PG_MONITOR))
		node->column[REPORT_REASON] = NULL;
	if (node->column[REPORT_STATE] == NULL)
		judge_missing_node(cluster, database, server, heard);
	else
		node->state = state_named(node->column[REPORT_STATE]);

	/* A copy cannot begin until the database's group has a leader, which admits the new member. */
	if (node->state == STATE_COPYING && node->column[REPORT_GROUP_ID] == NULL && database->leader < 0)
	{
		node->state = STATE_WAITING;
		node->column[REPORT_COPIED] = NULL;
	}
	else if (node->state == STATE_OK && database->leader < 0)
		conclude_state(node, STATE_NO_LEADER, "no member that answers leads a majority");
	else if (node->state == STATE_OK && !raft_report_is_true(node->column[REPORT_HAS_QUORUM]))
		conclude_state(node, STATE_CUT_OFF, "it does not hear from the leader");
	else if (node->state == STATE_UNAVAILABLE && (node->causes & RAFT_CAUSE_WITHOUT_ROLES) != 0)
		node->has_main_state = database != cluster->main && cluster->main->nodes[server].state >= STATE_CUT_OFF;
}

/* --- the progress of a copy --- */

/* Returns true if a server is copying any database. */
static bool
is_copying(const RaftCluster *cluster, int server)
{
	foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
	{
		if (database->nodes[server].state == STATE_COPYING)
			return true;
	}
	return false;
}

/* Asks the main group's leader for DATABASE_SIZES.  The answer has no rows if that fails. */
static RaftAnswer
ask_for_sizes(const RaftCluster *cluster)
{
	int			leader = cluster->main->leader;
	RaftAnswer	sizes = {.query = DATABASE_SIZES};

	if (leader >= 0 && leader == cluster->self)
		raft_ask_self(&sizes);
	else if (leader >= 0)
	{
		const RaftAnswer *report = &cluster->servers[leader].report;

		sizes = (RaftAnswer) {report->name, report->conninfo, DATABASE_SIZES,
		.check = RAFT_REFUSE_OTHER_GROUP,.group = report->group};
		raft_ask_members(&sizes, 1, raft_node_name, raft_connect_timeout_ms);
	}
	return sizes;
}

/* Returns the bytes of a database on its leader, without the log, or 1 if they are unknown. */
static double
size_of(const RaftClusterDatabase *database, const RaftAnswer *sizes)
{
	const char *log = database->leader >= 0 ? database->nodes[database->leader].column[REPORT_LOG_BYTES] : NULL;

	for (int i = 0; i < sizes->n_rows; i++)
	{
		const char *name = raft_answer_value(sizes, i, 0);
		const char *size = raft_answer_value(sizes, i, 1);

		if (name != NULL && size != NULL && strcmp(name, database->name) == 0)
			return Max(strtod(size, NULL) - (log != NULL ? strtod(log, NULL) : 0), 1);
	}
	return 1;
}

/*
 * Sets how much of all databases a server has, and how long the rest will take at the speed of its running
 * copies.  The server itself cannot tell, as it does not know the sizes of those that it has not begun.
 */
static void
estimate_copy(RaftCluster *cluster, int server, const RaftAnswer *sizes)
{
	double		total = 0;
	double		missing = 0;
	double		speed = 0;

	foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
	{
		const RaftClusterNode *node = &database->nodes[server];
		const char *copied = node->column[REPORT_COPIED];
		double		size = size_of(database, sizes);
		double		rest = copied != NULL ? size * (1 - strtod(copied, NULL) / 100) :
			node->state == STATE_WAITING ? size : 0;
		double		seconds = raft_report_seconds(node->column[REPORT_TIME_LEFT]);

		total += size;
		missing += rest;
		speed += seconds > 0 ? rest / seconds : 0;
	}
	cluster->servers[server].copied = 100 * (1 - missing / total);
	cluster->servers[server].time_left = speed > 0 ? missing / speed : -1;
}

/* --- all together --- */

const RaftClusterDatabase *
raft_cluster_worst(const RaftCluster *cluster, int server)
{
	const RaftClusterDatabase *worst = NULL;
	double		largest = 0;

	foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
	{
		const RaftClusterNode *node = &database->nodes[server];

		/* If several databases are being copied, prefer one whose copy is under way. */
		double		lag = node->state == STATE_COPYING ? node->column[REPORT_GROUP_ID] != NULL :
			raft_report_seconds(node->column[REPORT_REPLAY_LAG]);

		if (node->has_main_state)
			continue;			/* we show the cause, which is in the main database */
		if (worst == NULL || node->state > worst->nodes[server].state ||
			(node->state == worst->nodes[server].state && lag > largest))
		{
			worst = database;
			largest = lag;
		}
	}
	return worst;
}

RaftCluster *
raft_cluster_collect(void)
{
	RaftCluster *cluster = palloc0(sizeof(RaftCluster));
	const char *name = get_database_name(MyDatabaseId);
	int64		id = raft_database_label(MyDatabaseId).id;
	bool		whole_server = raft_is_main_database() || (raft_replicates_server() && id != 0);
	RaftAnswer	sizes = {0};

	raft_require_preload();
	ask_for_reports(cluster, whole_server);
	cluster->main = add_database(cluster, whole_server ? RAFT_MAIN_DATABASE : name, NULL);
	for (int server = 0; server < cluster->n_servers; server++)
		take_report(cluster, server, whole_server);
	find_leader(cluster, cluster->main);
	cluster->current = cluster->main;
	if (whole_server)
	{
		add_ready_databases(cluster);
		if (id != 0)
			cluster->current = add_database(cluster, name, psprintf(INT64_FORMAT, id));
		for (int server = 0; server < cluster->n_servers; server++)
		{
			cluster->main->nodes[server].peers = NIL;
			take_report(cluster, server, true);
		}
	}
	foreach_ptr(RaftClusterDatabase, database, cluster->databases)
	{
		find_leader(cluster, database);
		for (int server = 0; server < cluster->n_servers; server++)
			judge_node(cluster, database, server);
	}
	for (int server = 0; server < cluster->n_servers; server++)
	{
		if (!is_copying(cluster, server))
			continue;
		if (sizes.query == NULL && list_length(cluster->databases) > 1)
			sizes = ask_for_sizes(cluster);
		estimate_copy(cluster, server, &sizes);
	}
	return cluster;
}
