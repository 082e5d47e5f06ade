/*-------------------------------------------------------------------------
 *
 * internal.h
 *	  Private declarations of this folder.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_HTTP_INTERNAL_H
#define RAFT_HTTP_INTERNAL_H

#include "server/group/status.h"
#include "server/net/ask.h"

/* --- setting.c --- */

extern char *raft_http_listen;

/*
 * Splits a value of raft_pg.http_listen into a palloc'd host, without brackets, and a port.  Returns false
 * if it does not have the form host:port.
 */
extern bool raft_http_split_address(const char *address, char **host, char **port);

/* --- listener.c --- */

extern PGDLLEXPORT void raft_http_main(Datum arg);

/* --- requests.c --- */

struct MHD_Connection;

/*
 * Queues the response to a request.  If that needs a refresh and "may_wait" is true, returns false instead;
 * the caller must then try again when raft_http_finish_refreshes() says so.
 */
extern bool raft_http_respond(struct MHD_Connection *connection, const char *method, const char *path, bool may_wait);

/* --- health.c --- */

/* What shared memory says about one database of this server. */
typedef struct RaftNodeHealth
{
	RaftGroup  *group;
	char		database[NAMEDATALEN];
	RaftLeadership leadership;
	RaftGroupStatus status;
	RaftApplierStatus applier;
	bool		is_running;		/* its node worker runs, and does not hang */
	bool		is_hung;		/* its node worker should have woken up long ago */
	bool		has_data;		/* it has applied an entry of a leader, so it is not new or empty */
	bool		is_writable;	/* a session of an ordinary role could write */
	bool		is_readable;	/* it hears from its leader, and applies the log */

	/* What the leader has committed and this node has not applied.  The age can be infinite. */
	uint64		lag_entries;
	double		lag_bytes;
	double		lag_seconds;
} RaftNodeHealth;

/* What shared memory says about this server. */
typedef struct RaftServerHealth
{
	const char *name;
	List	   *nodes;			/* a RaftNodeHealth for each database with a node */
	RaftNodeHealth *main;		/* the one of the main group, or NULL */
	bool		is_alive;		/* neither the postmaster nor a node worker hangs */
	bool		is_running;		/* it is alive, admits sessions, and is not being filled */
	bool		is_leader;		/* it leads the main group */
	bool		is_primary;		/* an ordinary client could log in and write */
	bool		is_readable;	/* an ordinary client could read all databases */
	double		lag_bytes;		/* the largest of all databases */
	double		lag_seconds;
} RaftServerHealth;

/* Returns the current health of this server, palloc'd.  This takes no lock, and never waits. */
extern RaftServerHealth *raft_http_health(void);

/* Does the periodic work that raft_http_health() relies on, and returns when to call this again. */
extern RaftTime raft_http_watch_server(void);

/* --- documents.c --- */

/* The shortest time for which /cluster waits for a peer. */
#define MIN_PEER_TIMEOUT_MS	1000

/* The columns of the single row that the two tasks below return.  Each is finished text, or NULL. */
typedef enum RaftDocumentPart
{
	PART_JSON,					/* the members, or the findings, as a JSON array */
	PART_METRICS,				/* lines for /metrics */
	PART_HISTORY,				/* all leaders, as a JSON array */
	PART_RECENT_HISTORY,		/* the last few of these */
	PART_STATES					/* a text that changes whenever a server's role or state does */
} RaftDocumentPart;

/* These are RaftDatabaseTasks for the main database, which describe raft_cluster and raft_check(). */
extern void raft_http_describe_cluster(RaftAnswer *answer, void *unused);
extern void raft_http_describe_findings(RaftAnswer *answer, void *unused);

/* --- refresh.c --- */

/* What takes too long to find out during a request. */
typedef enum RaftHttpSource
{
	SOURCE_CLUSTER, SOURCE_CHECK
} RaftHttpSource;

/* Asks for a refresh of a source unless it has just had one, and returns true in that case. */
extern bool raft_http_want(RaftHttpSource source);

/* Returns a part of the result of a source's last refresh, or NULL if that has failed or there was none. */
extern const char *raft_http_part(RaftHttpSource source, RaftDocumentPart part);

/* Returns the seconds since the start of that refresh, or -1 if there was none. */
extern double raft_http_age(RaftHttpSource source);

/* Starts the refreshes that are wanted.  Returns when the first running one times out, or 0. */
extern RaftTime raft_http_start_refreshes(void);

/* Takes the results that have arrived.  Returns true if requests need not wait for SOURCE_CLUSTER. */
extern bool raft_http_finish_refreshes(void);

/* --- metrics.c --- */

/* Returns a text in double quotes, escaped so that it is valid both in JSON and as the value of a label. */
extern char *raft_http_quote(const char *text);

/* Appends the lines "# HELP" and "# TYPE" for the metric raft_pg_<name>. */
extern void raft_http_begin_metric(StringInfo out, const char *name, const char *help);

/*
 * Appends a sample of the metric raft_pg_<name>, with the labels "node" and, unless it is NULL, "database".
 * "more_labels" is empty, or begins with a comma.
 */
extern void raft_http_add_sample(StringInfo out, const char *name, const char *node, const char *database,
								 const char *more_labels, double value);

/* Appends the samples of raft_pg_check_findings for one problem.  "database" is NULL for a whole server. */
extern void raft_http_add_findings(StringInfo out, const char *node, const char *database, const char *problem,
								   const char *severity, int count);

/* Returns how many replicated transactions and commands have taken effect on a node since its start. */
extern uint64 raft_http_count_commits(const RaftNodeHealth *node);

/* Returns the body of /metrics, palloc'd. */
extern char *raft_http_metrics(void);

#endif							/* RAFT_HTTP_INTERNAL_H */
