/*-------------------------------------------------------------------------
 *
 * node_findings.c
 *	  The findings of raft_check() that follow from the states of the nodes.
 *
 * One cause should give one finding, or the remedy of a mere consequence could be followed instead.  For
 * example, a server that is copying also lags, has no streams and does not vote, but all it needs is time.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "status/findings.h"

/* Returns the name of the problem that a node in this state has, or NULL if the state is no finding. */
static const char *
problem_of(RaftClusterState state)
{
	switch (state)
	{
		case STATE_OK:
		case STATE_NO_LEADER:	/* reported once for the group */
		case STATE_COPYING:		/* reported once for the server */
			return NULL;
		case STATE_LAGGING:
			return "lag";
		case STATE_CUT_OFF:
			return "cut off";
		case STATE_STARTING:
		case STATE_WAITING:
		case STATE_NOT_STARTED: /* raft_start() on a server that has lost its node would begin a
								 * second group */
			return "waiting";
		case STATE_UNAVAILABLE:
		case STATE_STALE:
			return "unavailable";
		case STATE_STUCK:
			return "stuck";
		case STATE_STOPPING:
		case STATE_STOPPED:
			return "not running";
		case STATE_FAILED:
			return "failed";
		case STATE_IN_RECOVERY:
			return "in recovery";
		case STATE_REMOVED:
			return "removed";
		case STATE_UNKNOWN:
		case STATE_UNREACHABLE:
			return "unreachable";
		case STATE_OTHER_GROUP:
			return "other group";
	}
	pg_unreachable();
}

List *
raft_add_state_finding(List *findings, const RaftCluster *cluster, const RaftClusterDatabase *database, int server)
{
	const RaftClusterNode *node = &database->nodes[server];
	const char *reason = node->column[REPORT_REASON];

	/* Clients may take that server for the leader. */
	if ((node->causes & RAFT_CAUSE_NOT_PRELOADED) != 0)
		return raft_add_finding(findings, "missing preload", NULL, cluster->servers[server].member.name,
								"shared_preload_libraries", "It runs without raft_pg.");
	return raft_add_finding(findings, problem_of(node->state), node->state >= STATE_IN_RECOVERY ? NULL : database->name,
							cluster->servers[server].member.name, NULL,
							reason != NULL ? reason : psprintf("Its state is \"%s\".", raft_cluster_states[node->state]));
}

/*
 * Adds a finding if a database has no leader.  It only needs an election if a majority of its voters runs, or if
 * the group is new, so that the logs end with the initial members' entry of term 1.
 */
static List *
check_leader(List *findings, const RaftCluster *cluster, const RaftClusterDatabase *database)
{
	int			n_voters = 0;
	int			n_running = 0;
	uint64		last_term = 0;
	bool		is_forming = true;

	for (int i = 0; i < cluster->n_servers; i++)
	{
		const RaftClusterNode *node = &database->nodes[i];
		bool		votes = (cluster->servers[i].member.flags & RAFT_MEMBER_VOTES) != 0;

		n_voters += votes;
		n_running += votes && (raft_cluster_node_runs(node) || node->state == STATE_STARTING);
		is_forming &= node->state >= STATE_STARTING && node->state <= STATE_COPYING;
		if (node->column[REPORT_LAST_TERM] != NULL)
			last_term = Max(last_term, strtou64(node->column[REPORT_LAST_TERM], NULL, 10));
	}
	if (database->leader >= 0 || is_forming)
		return findings;
	return raft_add_finding(findings, n_running > n_voters / 2 || last_term == 1 ? "election" : "no leader",
							database->name, NULL, NULL, "No member that answers leads a majority.");
}

/*
 * Adds a finding for each stream that a node is missing.  We do not report the missing streams to a member that is
 * down.
 */
static List *
check_links(List *findings, const RaftCluster *cluster, const RaftClusterDatabase *database, int server)
{
	foreach_ptr(RaftReportValue, peer, database->nodes[server].peers)
	{
		for (int i = 0; i < cluster->n_servers && peer[REPORT_LINK_ERROR] != NULL; i++)
		{
			RaftClusterState state = database->nodes[i].state;

			if (strcmp(cluster->servers[i].member.name, peer[REPORT_PEER]) == 0 &&
				(state <= STATE_NO_LEADER || state == STATE_STUCK))
				findings = raft_add_finding(findings, "missing link", database->name,
											cluster->servers[server].member.name, peer[REPORT_PEER],
											psprintf("Its stream to node \"%s\" fails: %s", peer[REPORT_PEER],
													 peer[REPORT_LINK_ERROR]));
		}
	}
	return findings;
}

/* Adds a finding if a node that seems healthy to itself is far behind its leader. */
static List *
check_lag(List *findings, const RaftClusterDatabase *database, const RaftClusterNode *node, const char *name)
{
	const char *const *column = node->column;

	if (Max(raft_report_seconds(column[REPORT_FLUSH_LAG]), raft_report_seconds(column[REPORT_REPLAY_LAG])) <=
		Max(raft_max_replay_lag_ms / 1000.0, 1))
		return findings;
	return raft_add_finding(findings, "lag", database->name, name, NULL,
							psprintf("It is missing %s entries, and has not applied %s.",
									 column[REPORT_FLUSH_ENTRIES] != NULL ? column[REPORT_FLUSH_ENTRIES] : "0",
									 column[REPORT_REPLAY_ENTRIES] != NULL ? column[REPORT_REPLAY_ENTRIES] : "0"));
}

/* Adds the findings about one database on one server. */
static List *
check_node(List *findings, const RaftCluster *cluster, const RaftClusterDatabase *database, int server)
{
	const RaftClusterNode *node = &database->nodes[server];
	const char *name = cluster->servers[server].member.name;
	const char *reason = node->column[REPORT_REASON];
	RaftClusterState main_state = cluster->main->nodes[server].state;
	bool		is_missing_snapshot = reason != NULL &&
		(node->causes & RAFT_CAUSE_FAILED_SNAPSHOT) != 0;

	if (is_missing_snapshot)
		findings = raft_add_finding(findings, "failed snapshot", database->name, name, NULL, reason);

	/* In the main database, the facts of that server tell why it cannot join a further one. */
	if (node->state == STATE_COPYING || (node->state == STATE_STARTING && is_missing_snapshot) ||
		(database != cluster->current && (node->has_main_state || node->state == STATE_WAITING)))
		return findings;

	/*
	 * If the main database's node has failed, for example in a copied data directory, one remedy
	 * fixes all databases, so we report only that one.  The same goes for a removed server.
	 */
	if (database != cluster->current && database != cluster->main &&
		(main_state == STATE_REMOVED || (main_state == STATE_FAILED && node->state == STATE_FAILED)))
		return findings;
	if (problem_of(node->state) != NULL)
		findings = raft_add_state_finding(findings, cluster, database, server);
	else if (node->state == STATE_OK)
		findings = check_lag(findings, database, node, name);
	return check_links(findings, cluster, database, server);
}

/* Adds a finding if a server is copying one of these databases. */
static List *
check_copy(List *findings, const RaftCluster *cluster, const List *databases, int server)
{
	const RaftClusterServer *copier = &cluster->servers[server];
	const RaftClusterDatabase *worst = raft_cluster_worst(cluster, server);

	foreach_ptr(const RaftClusterDatabase, database, databases)
	{
		if (database->nodes[server].state == STATE_COPYING)
			return raft_add_finding(findings, "copying", list_member_ptr(databases, worst) &&
									worst->nodes[server].state == STATE_COPYING ? worst->name : database->name,
									copier->member.name, NULL,
									psprintf("A copy is in progress. It has %.0f %% of the data%s.", copier->copied,
											 copier->time_left < 0 ? "" :
											 psprintf(", and needs about %.0f seconds more", copier->time_left)));
	}
	return findings;
}

List *
raft_check_nodes(const RaftCluster *cluster, const List *databases)
{
	List	   *findings = NIL;
	int			n_voters = 0;
	bool		is_growing = false;

	foreach_ptr(const RaftClusterDatabase, database, databases)
	{
		findings = check_leader(findings, cluster, database);
		for (int server = 0; server < cluster->n_servers; server++)
			findings = check_node(findings, cluster, database, server);
	}
	for (int server = 0; server < cluster->n_servers; server++)
	{
		uint8		flags = cluster->servers[server].member.flags;

		findings = check_copy(findings, cluster, databases, server);
		n_voters += (flags & RAFT_MEMBER_VOTES) != 0;
		is_growing |= (flags & RAFT_MEMBER_JOINING) != 0;
	}
	if (n_voters < 3 && !is_growing)
		findings = raft_add_finding(findings, "too few voters", cluster->main->name, NULL, NULL,
									"No majority remains if the leader fails.");
	return findings;
}
