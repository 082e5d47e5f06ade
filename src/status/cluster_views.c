/*-------------------------------------------------------------------------
 *
 * cluster_views.c
 *	  Builds the rows of raft_cluster, one for each server, and of pg_stat_raft_cluster, one for each server
 *	  and database.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "membership/members.h"
#include "membership/remote.h"
#include "server/net/peer.h"
#include "status/cluster.h"

/* Returns a column that concerns a whole server, and is therefore in the first row of its report. */
#define SERVER_COLUMN(server, column)	raft_answer_value(&(server)->report, 0, column)

/* Returns the kind of a server in the main group, or NULL if it is only listed in raft_pg.members. */
static const char *
kind_of(const RaftClusterServer *server)
{
	return server->member.id != 0 ? raft_member_kind_name(server->member.flags) : NULL;
}

RaftAnswer *
raft_cluster_nodes(void)
{
	RaftCluster *cluster = raft_cluster_collect();
	RaftAnswer *rows = palloc0(sizeof(RaftAnswer));

	for (int i = 0; i < cluster->n_servers; i++)
	{
		const RaftClusterServer *server = &cluster->servers[i];
		const char *host = raft_conninfo_host(server->member.conninfo);

		foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
		{
			const char *const *column = database->nodes[i].column;
			bool		is_main = database == cluster->main && server->member.id != 0;

			RAFT_ANSWER_ADD(rows, server->member.name, database->name,
							is_main ? psprintf("%u", server->member.id) : column[REPORT_NODE_ID],
							is_main ? kind_of(server) : column[REPORT_KIND],
							column[REPORT_ROLE], server->report.reached ? "t" : "f", SERVER_COLUMN(server, REPORT_VERSION),
							column[REPORT_TERM], column[REPORT_LEADER], column[REPORT_HAS_QUORUM], column[REPORT_MATCH],
							column[REPORT_COMMIT], column[REPORT_APPLIED], column[REPORT_FLUSH_ENTRIES],
							column[REPORT_FLUSH_LAG], column[REPORT_REPLAY_ENTRIES], column[REPORT_REPLAY_LAG],
							raft_cluster_states[database->nodes[i].state], column[REPORT_REASON],
							column[REPORT_TAKEOVER_TIME], column[REPORT_COPIED], column[REPORT_TIME_LEFT], host,
							SERVER_COLUMN(server, REPORT_PENDING_RESTART));
		}
	}
	return rows;
}

/*
 * Returns the largest value of an interval column among a server's nodes.  If one of them is unknown, the result
 * is NULL, unless "is_bound_useful" says that a lower bound is better than nothing, and that bound is not zero.
 */
static const char *
longest_interval(const RaftCluster *cluster, int server, RaftReportColumn column, bool is_bound_useful)
{
	const char *result = NULL;
	double		most = -1;
	bool		has_unknown = false;

	foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
	{
		const char *value = database->nodes[server].column[column];
		double		seconds = raft_report_seconds(value);

		has_unknown |= value == NULL;
		result = seconds > most ? value : result;
		most = Max(most, seconds);
	}
	return !has_unknown || (is_bound_useful && most > 0) ? result : NULL;
}

/*
 * Returns the database to name in a server's row, and sets *reason.  Returns NULL if none stands out, because
 * all are in the same state and none lags.
 *
 * The role in that row is the one in the main group.  The other groups follow it, but may not have done so
 * yet.  The row of the leader then says which database it does not lead.
 */
static const char *
explain_server(const RaftCluster *cluster, int server, const RaftClusterDatabase *worst, const char **reason)
{
	const RaftClusterNode *node = &worst->nodes[server];
	bool		stands_out = node->state == STATE_COPYING ||
		(node->state < STATE_UNKNOWN && raft_report_seconds(node->column[REPORT_REPLAY_LAG]) > 0);

	*reason = node->column[REPORT_REASON];
	foreach_ptr(const RaftClusterDatabase, database, cluster->databases)
	{
		if (node->state == STATE_OK && cluster->main->leader == server && database->leader != server)
		{
			*reason = psprintf("node \"%s\" leads this database", cluster->servers[database->leader].member.name);
			return database->name;
		}
		stands_out |= database->nodes[server].state != node->state;
	}
	return stands_out ? worst->name : NULL;
}

RaftAnswer *
raft_cluster_server_rows(const RaftCluster *cluster)
{
	RaftAnswer *rows = palloc0(sizeof(RaftAnswer));

	for (int i = 0; i < cluster->n_servers; i++)
	{
		const RaftClusterServer *server = &cluster->servers[i];
		const RaftClusterDatabase *worst = raft_cluster_worst(cluster, i);
		bool		is_copying = worst->nodes[i].state == STATE_COPYING;
		const char *reason;
		const char *database = explain_server(cluster, i, worst, &reason);

		RAFT_ANSWER_ADD(rows, server->member.name, kind_of(server), cluster->main->nodes[i].column[REPORT_ROLE],
						raft_cluster_states[worst->nodes[i].state], database,
						longest_interval(cluster, i, REPORT_REPLAY_LAG, true),
						longest_interval(cluster, i, REPORT_TAKEOVER_TIME, false),
						is_copying ? psprintf("%.1f", server->copied) : NULL,
						is_copying && server->time_left >= 0 ? psprintf("%.0f s", server->time_left) : NULL,
						raft_conninfo_host(server->member.conninfo), SERVER_COLUMN(server, REPORT_PENDING_RESTART), reason);
	}
	return rows;
}

RaftAnswer *
raft_cluster_servers(void)
{
	return raft_cluster_server_rows(raft_cluster_collect());
}
