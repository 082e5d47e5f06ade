/*-------------------------------------------------------------------------
 *
 * requests.c
 *	  Answers an HTTP request: the paths, their parameters and their status codes.
 *
 * The health checks follow Patroni's REST API; doc/reference/http.md lists the differences.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <microhttpd.h>

#include "common/string.h"
#include "http/internal.h"
#include "utils/float.h"
#include "utils/guc.h"

#define JSON_TYPE		"application/json"
#define TEXT_TYPE		"text/plain; charset=utf-8"
#define METRICS_TYPE	"text/plain; version=0.0.4; charset=utf-8"

/* The lag in bytes that /readiness allows by default, which is Patroni's maximum_lag_on_failover. */
#define READY_LAG		(1024 * 1024)

/* For how long we repeat a response to /metrics, so that a flood of such requests costs little. */
#define METRICS_LIFETIME_MS	100

/* The files of the status page.  The Makefile converts them into string literals. */
static const char page_html[] =
#include "src/http/page/index.html.inc"
		   ;
static const char page_css[] =
#include "src/http/page/status.css.inc"
		   ;
static const char page_script[] =
#include "src/http/page/status.js.inc"
		   ;

static const struct
{
	const char *path;
	const char *type;
	const char *text;
}			files[] = {
	{"/ui", "text/html; charset=utf-8", page_html},
	{"/ui/status.css", "text/css; charset=utf-8", page_css},
	{"/ui/status.js", "text/javascript; charset=utf-8", page_script}
};

/* What a server must be to pass a health check. */
typedef enum Check
{
	CHECK_PRIMARY, CHECK_LEADER, CHECK_REPLICA, CHECK_READ_ONLY, CHECK_READY, CHECK_RUNNING, CHECK_ALIVE
} Check;

static const struct
{
	const char *path;
	Check		check;
}			checks[] = {
	{"/", CHECK_PRIMARY}, {"/primary", CHECK_PRIMARY}, {"/read-write", CHECK_PRIMARY}, {"/master", CHECK_PRIMARY},
	{"/leader", CHECK_LEADER}, {"/replica", CHECK_REPLICA}, {"/read-only", CHECK_READ_ONLY},
	{"/readiness", CHECK_READY}, {"/health", CHECK_RUNNING}, {"/liveness", CHECK_ALIVE}
};

/* What the parameters of a health check demand of a replica. */
typedef struct Demands
{
	double		max_bytes;
	double		max_seconds;
	bool		is_impossible;	/* it must have one of Patroni's tags, or not be streaming */
	bool		is_invalid;
	bool		has_lag;		/* a parameter has replaced the default limit */
} Demands;

/* --- responses --- */

/* Returns a response with a copy of the body.  The library leaves the body out for HEAD. */
static struct MHD_Response *
create_response(const char *type, const char *body)
{
	static const char *const headers[][2] = {
		{MHD_HTTP_HEADER_CONNECTION, "close"},
		{MHD_HTTP_HEADER_ALLOW, "GET, HEAD, OPTIONS"},
		{MHD_HTTP_HEADER_CACHE_CONTROL, "no-store"},
		{"X-Content-Type-Options", "nosniff"},
		{"Content-Security-Policy", "default-src 'self'; img-src data:; base-uri 'none'"}
	};
	struct MHD_Response *response =
		MHD_create_response_from_buffer(strlen(body), unconstify(char *, body), MHD_RESPMEM_MUST_COPY);

	if (response == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	(void) MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type);
	for (int i = 0; i < (int) lengthof(headers); i++)
		(void) MHD_add_response_header(response, headers[i][0], headers[i][1]);
	return response;
}

/* Queues a response with this status code and body. */
static void
send_response(struct MHD_Connection *connection, unsigned int status, const char *type, const char *body)
{
	struct MHD_Response *response = create_response(type, body);

	(void) MHD_queue_response(connection, status, response);
	MHD_destroy_response(response);
}

/* --- health checks --- */

/* MHD_KeyValueIterator that adds a parameter to the Demands in "arg".  A lag without a unit is in bytes. */
static enum MHD_Result
read_parameter(void *arg, enum MHD_ValueKind kind, const char *name, const char *value)
{
	Demands    *demands = arg;
	double		limit = 0;

	if (value == NULL)
		value = "";
	if (strncmp(name, "tag_", 4) == 0 || (strcmp(name, "replication_state") == 0 && strcmp(value, "streaming") != 0))
		demands->is_impossible = true;
	if (strcmp(name, "lag") != 0)
		return MHD_YES;
	if (!demands->has_lag)
		demands->max_bytes = get_float8_infinity();
	demands->has_lag = true;
	if (parse_real(value, &limit, GUC_UNIT_BYTE, NULL))
		demands->max_bytes = limit;
	else if (parse_real(value, &limit, GUC_UNIT_MS, NULL))
		demands->max_seconds = limit / 1000;
	else
		demands->is_invalid = true;
	demands->is_invalid |= limit < 0;
	return MHD_YES;
}

/* Returns true if a server passes a check. */
static bool
passes_check(const RaftServerHealth *server, Check check, const Demands *demands)
{
	bool		serves_reads = server->is_readable && !demands->is_impossible &&
		server->lag_bytes <= demands->max_bytes && server->lag_seconds <= demands->max_seconds;

	switch (check)
	{
		case CHECK_PRIMARY:
			return server->is_primary;
		case CHECK_LEADER:
			return server->is_leader;
		case CHECK_REPLICA:
			return serves_reads && !server->is_leader;
		case CHECK_READ_ONLY:
		case CHECK_READY:
			return server->is_primary || serves_reads;
		case CHECK_RUNNING:
			return server->is_running;
		case CHECK_ALIVE:
			return server->is_alive;
	}
	pg_unreachable();
}

/* Answers a health check.  The body has those of Patroni's fields that have a meaning here. */
static void
answer_check(struct MHD_Connection *connection, Check check, bool has_body)
{
	RaftServerHealth *server = raft_http_health();
	Demands		demands = {
		.max_bytes = check == CHECK_READY ? READY_LAG : get_float8_infinity(),.max_seconds = get_float8_infinity()
	};
	const char *body = "";

	(void) MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, read_parameter, &demands);
	if (demands.is_invalid)
	{
		send_response(connection, MHD_HTTP_BAD_REQUEST, TEXT_TYPE,
					  "\"lag\" must be a size such as 16MB, or a time such as 5s.\n");
		return;
	}
	if (has_body)
		body = psprintf("{\"name\": %s, \"state\": \"%s\", \"role\": \"%s\", \"timeline\": " UINT64_FORMAT "}\n",
						raft_http_quote(server->name),
						server->is_running ? "running" : server->is_alive ? "unavailable" : "stale",
						server->main != NULL && server->main->group->is_witness ? "witness" :
						server->is_leader ? "primary" : "replica",
						server->main != NULL ? (uint64) server->main->status.term : 0);
	send_response(connection, passes_check(server, check, &demands) ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE,
				  JSON_TYPE, body);
}

/* --- documents --- */

/*
 * Answers /cluster or /history, or returns false to wait for a refresh.  A program that asks once a minute
 * must not get the answer of a minute ago.
 */
static bool
answer_cluster(struct MHD_Connection *connection, RaftDocumentPart part, bool may_wait)
{
	bool		is_fresh = raft_http_want(SOURCE_CLUSTER);
	const char *json = raft_http_part(SOURCE_CLUSTER, part);

	if (!is_fresh && may_wait)
		return false;
	if (!is_fresh || json == NULL)
		send_response(connection, MHD_HTTP_SERVICE_UNAVAILABLE, TEXT_TYPE,
					  "This server cannot tell the state of its group at present.\n");
	else
		send_response(connection, MHD_HTTP_OK, JSON_TYPE, part == PART_HISTORY ? psprintf("%s\n", json) :
					  psprintf("{\"members\": %s, \"age\": %.3f}\n", json, raft_http_age(SOURCE_CLUSTER)));
	return true;
}

static void
answer_metrics(struct MHD_Connection *connection)
{
	static struct MHD_Response *response = NULL;
	static RaftTime expires = 0;

	if (raft_now() >= expires)
	{
		if (response != NULL)
			MHD_destroy_response(response); /* it lives on while connections refer to it */
		response = create_response(METRICS_TYPE, raft_http_metrics());
		expires = raft_deadline_in(METRICS_LIFETIME_MS);
	}
	(void) MHD_queue_response(connection, MHD_HTTP_OK, response);
}

/* Returns a part of a source as JSON, and asks for a refresh. */
static const char *
json_part(RaftHttpSource source, RaftDocumentPart part)
{
	const char *json = raft_http_part(source, part);

	(void) raft_http_want(source);
	return json != NULL ? json : "null";
}

/* Returns all that the status page shows.  This never waits, so the page can tell a silent server from a slow peer. */
static char *
page_status(void)
{
	RaftServerHealth *server = raft_http_health();
	uint64		commits = 0;

	foreach_ptr(const RaftNodeHealth, node, server->nodes)
		commits += raft_http_count_commits(node);
	return psprintf("{\"name\": %s, \"clock\": %.3f, \"commits\": " UINT64_FORMAT ", \"members\": %s, "
					"\"members_age\": %.3f, \"history\": %s, \"findings\": %s, \"findings_age\": %.3f}\n",
					raft_http_quote(server->name), raft_now() / 1e6, commits,
					json_part(SOURCE_CLUSTER, PART_JSON), raft_http_age(SOURCE_CLUSTER),
					json_part(SOURCE_CLUSTER, PART_RECENT_HISTORY),
					json_part(SOURCE_CHECK, PART_JSON), raft_http_age(SOURCE_CHECK));
}

/* --- all paths --- */

/* Answers a request for a health check or for a file, or returns false if the path is neither. */
static bool
answer_listed_path(struct MHD_Connection *connection, const char *path, bool has_body)
{
	for (int i = 0; i < (int) lengthof(checks); i++)
	{
		if (strcmp(path, checks[i].path) != 0)
			continue;
		answer_check(connection, checks[i].check, has_body);
		return true;
	}
	for (int i = 0; i < (int) lengthof(files); i++)
	{
		if (strcmp(path, files[i].path) != 0)
			continue;
		send_response(connection, MHD_HTTP_OK, files[i].type, files[i].text);
		return true;
	}
	return false;
}

bool
raft_http_respond(struct MHD_Connection *connection, const char *method, const char *path, bool may_wait)
{
	bool		is_options = strcmp(method, MHD_HTTP_METHOD_OPTIONS) == 0;

	/*
	 * Like Patroni, we ignore a final slash, and the second one at the start that vip-manager
	 * sends.
	 */
	while (path[0] == '/' && path[1] == '/')
		path++;
	if (strlen(path) > 1 && pg_str_endswith(path, "/"))
		path = pnstrdup(path, strlen(path) - 1);
	if (!is_options && strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
		send_response(connection, MHD_HTTP_METHOD_NOT_ALLOWED, TEXT_TYPE, "Nothing can be changed over HTTP.\n");
	else if (strcmp(path, "/cluster") == 0)
		return answer_cluster(connection, PART_JSON, may_wait);
	else if (strcmp(path, "/history") == 0)
		return answer_cluster(connection, PART_HISTORY, may_wait);
	else if (strcmp(path, "/metrics") == 0)
		answer_metrics(connection);
	else if (strcmp(path, "/ui/status.json") == 0)
		send_response(connection, MHD_HTTP_OK, JSON_TYPE, page_status());
	else if (!answer_listed_path(connection, path, !is_options))
		send_response(connection, MHD_HTTP_NOT_FOUND, TEXT_TYPE, "There is no such path.  The status page is at /ui.\n");
	return true;
}
