/*-------------------------------------------------------------------------
 *
 * cluster.h
 *	  The members' reports, and what we conclude from them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STATUS_CLUSTER_H
#define RAFT_STATUS_CLUSTER_H

#include "status/status.h"

/* How many call workers a status function runs at a time; see raft_ask_databases(). */
#define RAFT_STATUS_WORKERS		8

/*
 * The columns of raft.report().  A report has a row for each node of its server.  After that come rows in
 * which REPORT_PEER is set, with what this node knows about a peer.
 */
typedef enum RaftReportColumn
{
	REPORT_NODE, REPORT_DATABASE, REPORT_PEER, REPORT_DATABASE_ID, REPORT_IS_READY, REPORT_VERSION,
	REPORT_PENDING_RESTART, REPORT_GROUP_ID, REPORT_NODE_ID, REPORT_KIND, REPORT_ROLE, REPORT_TERM,
	REPORT_LEADER, REPORT_HAS_QUORUM, REPORT_LAST_TERM, REPORT_DURABLE, REPORT_COMMIT, REPORT_APPLIED,
	REPORT_APPLY_ERROR_INDEX, REPORT_STATE, REPORT_REASON, REPORT_MATCH, REPORT_FLUSH_ENTRIES,
	REPORT_FLUSH_LAG, REPORT_REPLAY_ENTRIES, REPORT_REPLAY_LAG, REPORT_TAKEOVER_TIME, REPORT_COPIED,
	REPORT_TIME_LEFT, REPORT_LOG_BYTES, REPORT_LINK_ERROR, REPORT_COLUMNS,

	/*
	 * A node's own row has its RaftCause bits in the column that is otherwise only for peers.  A
	 * new column would be missing until ALTER EXTENSION.  Version 1.0 ignores this, and sends
	 * null.
	 */
	REPORT_CAUSES = REPORT_LINK_ERROR
} RaftReportColumn;

/* A value of a report, as text; NULL = null.  A row is an array of these. */
typedef const char *RaftReportValue;

/* The states that raft_cluster shows, from the best to the worst. */
typedef enum RaftClusterState
{
	STATE_OK, STATE_LAGGING, STATE_CUT_OFF, STATE_NO_LEADER, STATE_STARTING, STATE_WAITING, STATE_COPYING,
	STATE_UNAVAILABLE, STATE_STUCK, STATE_STALE, STATE_NOT_STARTED, STATE_STOPPING, STATE_STOPPED,
	STATE_FAILED, STATE_IN_RECOVERY, STATE_REMOVED, STATE_UNKNOWN, STATE_UNREACHABLE, STATE_OTHER_GROUP
} RaftClusterState;

/* The word for each of these states. */
extern const char *const raft_cluster_states[];

/* One database on one server. */
typedef struct RaftClusterNode
{
	RaftClusterState state;
	int			causes;			/* RaftCause bits */

	/*
	 * True if the state only follows from that of the server's main node.  The server does not
	 * have this database, has not answered, or refuses logins because its main node has no leader.
	 */
	bool		has_main_state;

	/*
	 * The node's own row of its report, but with the leader's figures for its lag.  An element is
	 * NULL if it is unknown.
	 */
	RaftReportValue column[REPORT_COLUMNS];
	List	   *peers;			/* the rows of its report about its peers */
} RaftClusterNode;

/* One database on all servers. */
typedef struct RaftClusterDatabase
{
	const char *name;
	const char *id;				/* REPORT_DATABASE_ID, which a rename does not change; NULL = none */
	Oid			oid;			/* of this server's copy; InvalidOid = it has none by that name */
	int			leader;			/* position of the server that leads its group; -1 = none */
	RaftClusterNode nodes[FLEXIBLE_ARRAY_MEMBER];	/* in the order of RaftCluster.servers */
} RaftClusterDatabase;

/* One server, as a member of the main group. */
typedef struct RaftClusterServer
{
	RaftGroupMember member;		/* only the name and conninfo are set before it has a group */
	RaftAnswer	report;

	/* While it is copying: how many percent of the data it has, and the seconds left, or -1. */
	double		copied;
	double		time_left;
} RaftClusterServer;

/* The status of all databases on all servers. */
typedef struct RaftCluster
{
	bool		has_node;		/* false = the servers come from raft_pg.members */
	int			n_servers;
	int			self;			/* position of this server; -1 = it is not a member */
	RaftClusterServer servers[RAFT_MAX_MEMBERS];

	/*
	 * A List of RaftClusterDatabase.  The first is the main database, or the only one that is
	 * covered, and "current" is the session's.
	 */
	List	   *databases;
	RaftClusterDatabase *main;
	RaftClusterDatabase *current;
} RaftCluster;

/* Asks all members for their reports, at the same time, and returns the state of each database on each server. */
extern RaftCluster *raft_cluster_collect(void);

/*
 * Returns a List of RaftGroupMember for the servers in raft_pg.members, with connection strings for the
 * current database.  Returns NIL unless this database starts from settings.  Invalid items are left out.
 */
extern List *raft_listed_servers(void);

/* Like raft_ask_members(), but asks a server once more if its session has failed or ended. */
extern void raft_cluster_ask(RaftAnswer *answers, int n, const char *self_name, int timeout_ms);

/* Returns the seconds in a report's interval, or -1 for NULL. */
extern double raft_report_seconds(const char *interval);

/* Returns true if the report's boolean is true, and not false or NULL. */
#define raft_report_is_true(value)	((value) != NULL && (value)[0] == 't')

/* Returns true if the node takes part in Raft, even though it may not apply entries. */
#define raft_cluster_node_runs(node)	((node)->column[REPORT_ROLE] != NULL)

/* Returns the database with a server's worst state and, among those, with its largest lag. */
extern const RaftClusterDatabase *raft_cluster_worst(const RaftCluster *cluster, int server);

/* The columns of raft_cluster. */
enum
{
	SERVER_NODE, SERVER_KIND, SERVER_ROLE, SERVER_STATE, SERVER_DATABASE, SERVER_REPLAY_LAG, SERVER_TAKEOVER_TIME,
	SERVER_COPIED, SERVER_TIME_LEFT, SERVER_HOST, SERVER_PENDING_RESTART, SERVER_REASON
};

/* Returns the rows of raft_cluster, in the order of cluster->servers. */
extern RaftAnswer *raft_cluster_server_rows(const RaftCluster *cluster);

/* --- release_1_0.c --- */

/* Returns the RaftCause bits that version 1.0 means by a node's reason, which may be NULL. */
extern int	raft_causes_of_1_0(const char *reason);

/* Returns true if version 1.0 means an adoption by a fact of this kind and value. */
extern bool raft_is_adoption_of_1_0(const char *kind, const char *value);

#endif							/* RAFT_STATUS_CLUSTER_H */
