/*-------------------------------------------------------------------------
 *
 * metrics.c
 *	  The body of /metrics, in the text format of Prometheus.
 *
 * Most metrics come from shared memory, and are current.  The others are those of the last refresh
 * (refresh.c), whose age is a metric too.  doc/reference/http.md lists them all.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <math.h>

#include "common/string.h"
#include "http/internal.h"
#include "mb/pg_wchar.h"
#include "replication/order/order_shmem.h"
#include "utils/float.h"

/* The metrics that each database has, in the order of the values in measure_node(). */
static const struct
{
	const char *name;
	const char *help;
}			node_metrics[] = {
	{"running", "1 if this database's node runs, and is neither lagging nor in trouble."},
	{"leader", "1 if this server leads the database, and hears from a majority."},
	{"writable", "1 if this server takes writes in the database."},
	{"has_quorum", "1 if this server hears from a majority as the leader, or from the leader as a follower."},
	{"term", "The Raft term, which grows with each election."},
	{"replay_lag_entries", "Log entries that the leader has committed, and this server has not applied."},
	{"replay_lag_bytes", "The size of these entries."},
	{"replay_lag_seconds", "About how old the oldest of these entries is."},
	{"log_used_bytes", "The size of the entries in this server's log."},
	{"log_capacity_bytes", "The size to which the log can grow."},
	{"commits_total", "Replicated transactions and commands that have taken effect on this server."},
	{"elections_total", "Elections that this server has begun."},
	{"repairs_total", "Snapshots that this server has taken because its applier was stuck."},
	{"other_voters", "On the leader, the other servers that vote and have data."},
	{"successors", "On the leader, how many of these could take over."}
};

/*
 * Names of databases have no defined encoding, and both formats demand UTF-8.  So we write any other byte, and
 * control characters, as the text \xNN.
 */
char *
raft_http_quote(const char *text)
{
	StringInfoData out;
	int			length;

	initStringInfo(&out);
	appendStringInfoChar(&out, '"');
	for (const char *end = text +strlen(text); text <end; text +=Max(length, 1))
	{
		length = pg_encoding_verifymbchar(PG_UTF8, text, (int) (end - text));
		if (length < 0 || (unsigned char) *text <' ')
			appendStringInfo(&out, "\\\\x%02x", (unsigned char) *text);
		else if (*text == '"' || *text == '\\')
			appendStringInfo(&out, "\\%c", *text);
		else
			appendBinaryStringInfo(&out, text, length);
	}
	appendStringInfoChar(&out, '"');
	return out.data;
}

void
raft_http_begin_metric(StringInfo out, const char *name, const char *help)
{
	appendStringInfo(out, "# HELP raft_pg_%s %s\n# TYPE raft_pg_%s %s\n", name, help, name,
					 pg_str_endswith(name, "_total") ? "counter" : "gauge");
}

void
raft_http_add_sample(StringInfo out, const char *name, const char *node, const char *database,
					 const char *more_labels, double value)
{
	appendStringInfo(out, "raft_pg_%s{node=%s", name, raft_http_quote(node));
	if (database != NULL)
		appendStringInfo(out, ",database=%s", raft_http_quote(database));
	if (isinf(value))
		appendStringInfo(out, "%s} +Inf\n", more_labels);
	else
		appendStringInfo(out, "%s} %.15g\n", more_labels, value);
}

void
raft_http_add_findings(StringInfo out, const char *node, const char *database, const char *problem,
					   const char *severity, int count)
{
	raft_http_add_sample(out, "check_findings", node, database,
						 psprintf(",problem=\"%s\",severity=\"%s\"", problem, severity), count);
}

uint64
raft_http_count_commits(const RaftNodeHealth *node)
{
	return raft_order_count_commits(node->group) + node->applier.commits + node->applier.commands;
}

/* Returns on a leader how many peers could lead, or with "only_ready" could do so now.  Returns NaN elsewhere. */
static double
count_successors(const RaftNodeHealth *node, bool only_ready)
{
	int			count = 0;

	for (const RaftPeerStatus *peer = node->status.peers; peer < node->status.peers + node->status.n_peers; peer++)
		count += raft_member_may_lead(peer->flags) && (peer->can_take_over || !only_ready);
	return node->leadership.is_leader ? count : get_float8_nan();
}

/* Appends a node's sample to each of the buffers, which belong to node_metrics.  NaN stands for no sample. */
static void
measure_node(StringInfoData *buffers, const RaftServerHealth *server, const RaftNodeHealth *node)
{
	const RaftGroupStatus *status = &node->status;
	double		values[] = {
		node->is_running && status->health < RAFT_LAGGING, node->is_running && node->leadership.is_leader,
		node->is_writable && server->is_alive, node->is_running && node->leadership.has_quorum, status->term,
		node->lag_entries, rint(node->lag_bytes), node->lag_seconds, status->log_bytes, status->log_capacity,
		raft_http_count_commits(node), status->elections, status->repairs,
		count_successors(node, false), count_successors(node, true)
	};

	StaticAssertStmt(lengthof(values) == lengthof(node_metrics), "each metric needs a value");
	for (int i = 0; i < (int) lengthof(values); i++)
	{
		if (!isnan(values[i]))
			raft_http_add_sample(&buffers[i], node_metrics[i].name, server->name, node->database, "", values[i]);
	}
}

/* Appends the metrics of the last refreshes, and their ages, and asks for the next ones. */
static void
add_refreshed_metrics(StringInfo out, const char *name)
{
	const char *cluster = raft_http_part(SOURCE_CLUSTER, PART_METRICS);
	const char *check = raft_http_part(SOURCE_CHECK, PART_METRICS);

	raft_http_begin_metric(out, "refresh_age_seconds", "The age of the metrics from raft_cluster or from raft_check().");
	for (RaftHttpSource source = SOURCE_CLUSTER; source <= SOURCE_CHECK; source++)
	{
		(void) raft_http_want(source);
		if (raft_http_age(source) >= 0)
			raft_http_add_sample(out, "refresh_age_seconds", name, NULL,
								 source == SOURCE_CLUSTER ? ",source=\"cluster\"" : ",source=\"check\"",
								 raft_http_age(source));
	}
	if (cluster != NULL)
		appendStringInfoString(out, cluster);

	/* If raft_check() has failed, the absence of findings must not look like good news. */
	raft_http_begin_metric(out, "check_findings", "Rows of raft_check(); those about a whole server have no database.");
	if (check != NULL)
		appendStringInfoString(out, check);
	else if (raft_http_age(SOURCE_CHECK) >= 0)
		raft_http_add_findings(out, name, NULL, "not checked", "error", 1);
}

char *
raft_http_metrics(void)
{
	RaftServerHealth *server = raft_http_health();
	StringInfoData buffers[lengthof(node_metrics)];
	StringInfo	out = makeStringInfo();

	raft_http_begin_metric(out, "primary", "1 if this server passes the health check /primary.");
	raft_http_add_sample(out, "primary", server->name, NULL, "", server->is_primary);

	/* The samples of one metric must be adjacent. */
	for (int i = 0; i < (int) lengthof(node_metrics); i++)
	{
		initStringInfo(&buffers[i]);
		raft_http_begin_metric(&buffers[i], node_metrics[i].name, node_metrics[i].help);
	}
	foreach_ptr(const RaftNodeHealth, node, server->nodes)
		measure_node(buffers, server, node);
	for (int i = 0; i < (int) lengthof(node_metrics); i++)
		appendStringInfoString(out, buffers[i].data);
	add_refreshed_metrics(out, server->name);
	return out->data;
}
