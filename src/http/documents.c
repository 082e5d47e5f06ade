/*-------------------------------------------------------------------------
 *
 * documents.c
 *	  Turns raft_cluster, raft_history and raft_check() into JSON and metrics, in a call worker.
 *
 * Anybody can read these documents without a login.  So this file decides what may leave the server: names of
 * servers, databases and slots, numbers, and texts that are constants of this library.  We leave out each
 * column that can quote an error or name an object, such as raft_cluster.reason and the findings' details.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "commands/extension.h"
#include "http/internal.h"
#include "membership/remote.h"
#include "server/net/ask_databases.h"
#include "status/cluster.h"
#include "utils/float.h"
#include "utils/guc.h"

/* How many leaders the status page shows. */
#define RECENT_LEADERS	12

/*
 * The query for the leaders, as JSON values.  Two of the reasons in worker/reasons.c and membership/transfer.c
 * quote an error or a role, which we remove.  Older releases have stored these texts in
 * raft.leaders, so their first words are a format, which must not change.
 */
#define HISTORY_QUERY \
	"SELECT term, node, to_json(elected_at), to_json(replaced_at)," \
	"   regexp_replace(regexp_replace(reason, '^role \".*\" called', 'an administrator called')," \
	"                  '(cannot serve clients):.*', E'\\\\1')" \
	" FROM " RAFT_SCHEMA ".leader_list()"

/* The query for the logical slots of a group, and the last entry that each consumer has confirmed. */
#define SLOTS_QUERY \
	"SELECT name, reached FROM " RAFT_SCHEMA ".failover_slots" \
	" WHERE NOT is_lost AND NOT is_temporary AND group_id = (SELECT group_id FROM " RAFT_SCHEMA ".node)"

/* --- JSON --- */

/* Appends a field with a JSON value to an object that has been begun, unless the value is NULL. */
static void
add_field(StringInfo json, const char *name, const char *value)
{
	if (value != NULL)
		appendStringInfo(json, "%s\"%s\": %s", json->data[json->len - 1] == '{' ? "" : ", ", name, value);
}

/* Appends a field with a string, unless that is NULL. */
static void
add_string(StringInfo json, const char *name, const char *text)
{
	add_field(json, name, text !=NULL ? raft_http_quote(text) : NULL);
}

/* Appends a field with a number, unless its text is NULL.  Another server has sent that, so we don't copy it. */
static void
add_number(StringInfo json, const char *name, const char *text)
{
	double		number = text !=NULL ? strtod(text, NULL) : get_float8_nan();

	add_field(json, name, isfinite(number) ? psprintf("%.15g", number) : NULL);
}

/* Appends a field with the seconds of an interval, unless that is NULL. */
static void
add_seconds(StringInfo json, const char *name, const char *interval)
{
	add_field(json, name, interval != NULL ? psprintf("%.3f", raft_report_seconds(interval)) : NULL);
}

/* Begins an object in an array, which "json" has begun if it is not empty. */
static void
begin_object(StringInfo json)
{
	appendStringInfoString(json, json->len == 0 ? "[{" : ", {");
}

/* Returns the array whose objects have been appended to "json". */
static char *
finish_array(StringInfo json)
{
	return json->len == 0 ? "[]" : psprintf("%s]", json->data);
}

/* --- the servers --- */

/* Raises an ERROR unless the schema "raft" is ours.  Otherwise the database's owner could have created it. */
static void
require_extension(void)
{
	(void) get_extension_oid(RAFT_EXTENSION, false);
}

/* Appends the fields "host" and "port" for a member's connection string, but nothing else of it. */
static void
add_address(StringInfo json, const char *conninfo)
{
	PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
	const char *host = NULL;
	const char *port = DEF_PGPORT_STR;

	for (PQconninfoOption *option = options; option != NULL && option->keyword != NULL; option++)
	{
		if (option->val != NULL && strcmp(option->keyword, "port") == 0)
			port = option->val;
		else if (option->val != NULL && host == NULL && strncmp(option->keyword, "host", 4) == 0)
			host = option->val;
	}
	add_string(json, "host", host);
	add_number(json, "port", host != NULL ? port : NULL);
	PQconninfoFree(options);
}

/* Appends the object for a row of raft_cluster.  Its first fields have the names and values that Patroni has. */
static void
add_member(StringInfo json, const RaftCluster *cluster, int server, const char **row)
{
	bool		is_witness = (cluster->servers[server].member.flags & RAFT_MEMBER_WITNESS) != 0;
	bool		is_leader = cluster->main->leader == server && !is_witness;
	bool		is_ok = strcmp(row[SERVER_STATE], raft_cluster_states[STATE_OK]) == 0;

	begin_object(json);
	add_string(json, "name", row[SERVER_NODE]);
	add_string(json, "role", is_witness ? "witness" : is_leader ? "leader" : "replica");
	add_string(json, "state", is_ok && !is_leader ? "streaming" : row[SERVER_STATE]);
	add_address(json, cluster->servers[server].member.conninfo);
	add_number(json, "timeline", cluster->main->nodes[server].column[REPORT_TERM]);
	add_field(json, "pending_restart", raft_report_is_true(row[SERVER_PENDING_RESTART]) ? "true" : NULL);
	add_string(json, "kind", row[SERVER_KIND]);
	add_string(json, "database", row[SERVER_DATABASE]);
	add_seconds(json, "replay_lag_seconds", row[SERVER_REPLAY_LAG]);
	add_seconds(json, "takeover_seconds", row[SERVER_TAKEOVER_TIME]);
	add_number(json, "percent_copied", row[SERVER_COPIED]);
	add_seconds(json, "seconds_left", row[SERVER_TIME_LEFT]);
	appendStringInfoChar(json, '}');
}

/* Returns the last n rows of HISTORY_QUERY as a JSON array. */
static char *
history_json(const RaftAnswer *leaders, int n)
{
	StringInfo	json = makeStringInfo();

	for (int i = Max(leaders->n_rows - n, 0); i < leaders->n_rows; i++)
	{
		const char **row = raft_answer_row(leaders, i);

		begin_object(json);
		add_field(json, "term", row[0]);
		add_string(json, "node", row[1]);
		add_field(json, "elected_at", row[2]);
		add_field(json, "replaced_at", row[3]);
		add_string(json, "reason", row[4]);
		appendStringInfoChar(json, '}');
	}
	return finish_array(json);
}

/* Returns the metric for this server's takeover_time in each database, unless it is a witness. */
static char *
takeover_metrics(const RaftCluster *cluster)
{
	StringInfo	out = makeStringInfo();
	const RaftGroupMember *self = cluster->self >= 0 ? &cluster->servers[cluster->self].member : NULL;

	raft_http_begin_metric(out, "takeover_seconds", "About how long this server would need to take over; infinite if it cannot.");
	foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
	{
		double		seconds;

		if (self == NULL || (self->flags & RAFT_MEMBER_WITNESS) != 0)
			break;
		seconds = raft_report_seconds(database->nodes[cluster->self].column[REPORT_TAKEOVER_TIME]);
		raft_http_add_sample(out, "takeover_seconds", self->name, database->name, "",
							 seconds >= 0 ? seconds : get_float8_infinity());
	}
	return out->data;
}

void
raft_http_describe_cluster(RaftAnswer *answer, void *unused)
{
	RaftAnswer	leaders = {.query = HISTORY_QUERY};
	StringInfo	json = makeStringInfo();
	StringInfo	states = makeStringInfo();
	RaftCluster *cluster;
	RaftAnswer *rows;

	require_extension();

	/* By default, check_patroni waits as long for us as we would for a frozen peer. */
	SetConfigOption("raft_pg.connect_timeout", psprintf("%d", Max(raft_connect_timeout_ms / 2, MIN_PEER_TIMEOUT_MS)),
					PGC_SIGHUP, PGC_S_OVERRIDE);
	cluster = raft_cluster_collect();
	rows = raft_cluster_server_rows(cluster);
	for (int i = 0; i < rows->n_rows; i++)
	{
		add_member(json, cluster, i, raft_answer_row(rows, i));
		appendStringInfo(states, "%s %d,", raft_answer_row(rows, i)[SERVER_STATE], cluster->main->leader);
	}
	raft_ask_self(&leaders);
	RAFT_ANSWER_ADD(answer, finish_array(json), takeover_metrics(cluster), history_json(&leaders, leaders.n_rows),
					history_json(&leaders, RECENT_LEADERS), states->data);
}

/* --- the findings --- */

/* Returns true if two rows of raft_check() have the same value in this column. */
static bool
have_same(const char **a, const char **b, int column)
{
	return a[column] == NULL || b[column] == NULL ? a[column] == b[column] : strcmp(a[column], b[column]) == 0;
}

/*
 * Returns how many findings have the same problem and database as the one in this row, and with "by_node" the
 * same node too.  Returns 0 unless this is the first of them.
 */
static int
count_findings(const RaftAnswer *findings, int first, bool by_node)
{
	const char **row = raft_answer_row(findings, first);
	int			count = 0;

	for (int i = 0; i < findings->n_rows; i++)
	{
		const char **other = raft_answer_row(findings, i);

		if (!have_same(row, other, CHECK_PROBLEM) || !have_same(row, other, CHECK_DATABASE) ||
			(by_node && !have_same(row, other, CHECK_NODE)))
			continue;
		if (i < first)
			return 0;
		count++;
	}
	return count;
}

/* Appends the object for a row of raft_check(), which stands for "count" rows about different objects. */
static void
add_finding(StringInfo json, const char **row, int count)
{
	begin_object(json);
	add_string(json, "problem", row[CHECK_PROBLEM]);
	add_string(json, "severity", row[CHECK_SEVERITY]);
	add_string(json, "node", row[CHECK_NODE]);
	add_string(json, "database", row[CHECK_DATABASE]);
	add_field(json, "count", psprintf("%d", count));
	add_string(json, "remedy", row[CHECK_REMEDY]);
	add_string(json, "page", row[CHECK_PAGE]);
	appendStringInfoChar(json, '}');
}

/* A RaftDatabaseTask that returns the rows of SLOTS_QUERY. */
static void
list_slots(RaftAnswer *answer, void *unused)
{
	answer->query = SLOTS_QUERY;
	raft_ask_self(answer);
}

/* Appends the metric for the failover slots of the groups that this server leads, and that have had any. */
static void
add_slot_metrics(StringInfo out)
{
	RaftServerHealth *server = raft_http_health();
	StringInfo	behind = makeStringInfo();

	raft_http_begin_metric(out, "slot_confirmed_index", "On the leader, the last log entry that a slot's consumer has confirmed.");
	raft_http_begin_metric(behind, "slot_lag_entries", "On the leader, the log entries that a slot's consumer has not confirmed.");
	foreach_ptr(const RaftNodeHealth, node, server->nodes)
	{
		RaftAnswer *slots;

		if (!node->leadership.is_leader || raft_group_slot_sync_wanted(node->group) == 0)
			continue;
		slots = raft_ask_databases(list_make1_oid(node->group->database), list_slots, "", 1,
								   raft_deadline_in(raft_connect_timeout_ms));
		for (int i = 0; i < slots->n_rows; i++)
		{
			char	   *label = psprintf(",slot=%s", raft_http_quote(raft_answer_value(slots, i, 0)));
			double		reached = strtod(raft_answer_value(slots, i, 1), NULL);

			raft_http_add_sample(out, "slot_confirmed_index", server->name, node->database, label, reached);
			raft_http_add_sample(behind, "slot_lag_entries", server->name, node->database, label,
								 Max(node->applier.visible - reached, 0));
		}
	}
	appendStringInfoString(out, behind->data);
}

/* The samples of the findings come first, because raft_http_metrics() has begun that metric. */
void
raft_http_describe_findings(RaftAnswer *answer, void *unused)
{
	StringInfo	json = makeStringInfo();
	StringInfo	metrics = makeStringInfo();
	const char *name = raft_http_health()->name;
	RaftAnswer *findings;

	require_extension();
	findings = raft_check();
	for (int i = 0; i < findings->n_rows; i++)
	{
		const char **row = raft_answer_row(findings, i);
		int			count = count_findings(findings, i, true);

		if (count == 0)
			continue;
		add_finding(json, row, count);
		if ((count = count_findings(findings, i, false)) > 0)
			raft_http_add_findings(metrics, name, row[CHECK_DATABASE], row[CHECK_PROBLEM], row[CHECK_SEVERITY], count);
	}
	add_slot_metrics(metrics);
	RAFT_ANSWER_ADD(answer, finish_array(json), metrics->data);
}
