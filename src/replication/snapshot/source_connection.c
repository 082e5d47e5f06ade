/*-------------------------------------------------------------------------
 *
 * source_connection.c
 *	  The snapshot worker's libpq connection to the source of a Raft snapshot.
 *
 * The worker does one thing at a time, so the functions here block until their result has arrived.
 * Internally they use only libpq's asynchronous functions, so that a signal or a timeout can end
 * any wait.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/source_connection.h"

#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/snapshot/progress.h"
#include "server/net/ask.h"
#include "storage/latch.h"
#include "util/assert.h"
#include "util/injection_point.h"

static PGconn *connection = NULL;
static WaitEventSet *events = NULL; /* waits for our latch, postmaster death, the socket */
static char *remote_name = NULL;	/* the source's name, for messages */
static bool has_failed = false; /* has the source reported an error? */

/*
 * copy_message is the CopyData message that was last received from the source; libpq has allocated
 * its data.  has_copy_header is true once the header of the current binary COPY has been skipped.
 */
static StringInfoData copy_message;
static bool has_copy_header;

/* --- errors --- */

/* Raises the error for a broken connection to the source.  "reason" becomes its detail. */
static void
report_lost(const char *reason)
{
	ereport(ERROR,
			(errcode(ERRCODE_CONNECTION_FAILURE),
			 errmsg("lost the connection to node \"%s\"", remote_name),
			 errdetail_internal("%s", pchomp(reason))));
}

/*
 * Raises the source's error in "result" as a local ERROR, with the same SQLSTATE and texts.  Raises
 * an error about a lost connection instead if "result" is NULL, has no error from the server, or
 * has a FATAL one.
 */
static void
report_failure(const PGresult *result)
{
	const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
	const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
	const char *detail = PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL);
	const char *hint = PQresultErrorField(result, PG_DIAG_MESSAGE_HINT);
	const char *severity = PQresultErrorField(result, PG_DIAG_SEVERITY_NONLOCALIZED);

	if (state == NULL || message == NULL || severity == NULL)
		report_lost(PQerrorMessage(connection));

	/*
	 * Report a FATAL error of the source as a lost connection.  Its text alone would read as if
	 * this process were being terminated.
	 */
	if (strcmp(severity, "FATAL") == 0)
		report_lost(message);
	has_failed = true;
	ereport(ERROR,
			(errcode(raft_sqlstate(state)),
			 errmsg_internal("%s", message),
			 detail ? errdetail_internal("%s", detail) : 0,
			 hint ? errhint("%s", hint) : 0,
			 errcontext("error of node \"%s\"", remote_name)));
}

bool
raft_remote_is_to_blame(const ErrorData *error)
{
	int			category = ERRCODE_TO_CATEGORY(error->sqlerrcode);

	return has_failed || error->sqlerrcode == ERRCODE_DATA_CORRUPTED ||
		category == ERRCODE_CONNECTION_EXCEPTION || category == ERRCODE_DATA_EXCEPTION ||
		category == ERRCODE_INTEGRITY_CONSTRAINT_VIOLATION ||
		error->sqlerrcode == ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE;
}

/* --- waiting --- */

/*
 * Sleeps until the socket is readable, handling interrupts during the sleep, and lets libpq read what has
 * arrived from the source.  Raises an error if the connection is lost, or if the sleep lasts for
 * raft_pg.snapshot_timeout (0 means no limit).
 */
static void
wait_for_bytes(void)
{
	RaftTime	deadline = raft_deadline_in(raft_snapshot_timeout_ms);
	WaitEvent	occurred;

	raft_assert(INTERRUPTS_CAN_BE_PROCESSED());
	do
	{
		if (WaitEventSetWait(events, raft_remaining_ms(deadline), &occurred, 1,
							 raft_wait_event("RaftSnapshotSource")) == 0)
			ereport(ERROR,
					(errcode(ERRCODE_CONNECTION_FAILURE),
					 errmsg("node \"%s\" has sent nothing for %d ms", remote_name,
							raft_snapshot_timeout_ms),
					 errhint("Check what its session is waiting for, or increase \"raft_pg.snapshot_timeout\".")));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	} while (occurred.events & WL_LATCH_SET);
	if (PQconsumeInput(connection) == 0)
		report_lost(PQerrorMessage(connection));
}

/* --- queries --- */

/* Does what PQgetResult() does, but can be interrupted while it waits. */
static PGresult *
get_result(void)
{
	while (PQisBusy(connection))
		wait_for_bytes();
	return PQgetResult(connection);
}

/*
 * Collects the results of the query that was sent to the source, and returns the last one, as
 * PQexec() does.  Stops at the beginning of a COPY.  Raises an error if any statement has failed.
 */
static PGresult *
get_last_result(void)
{
	PGresult   *last = NULL;
	PGresult   *result;

	while ((result = get_result()) != NULL)
	{
		ExecStatusType status = PQresultStatus(result);

		if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK && status != PGRES_COPY_OUT)
			report_failure(result);
		PQclear(last);
		last = result;
		if (status == PGRES_COPY_OUT)
			break;
	}
	return last;
}

PGresult *
raft_remote_query(const char *query)
{
	/* One PQflush() suffices: our queries are short, and the socket's send buffer is empty. */
	if (PQsendQuery(connection, query) == 0 || PQflush(connection) != 0)
		report_failure(NULL);
	return get_last_result();
}

char *
raft_remote_value(const PGresult *rows, int index, int column)
{
	return PQgetisnull(rows, index, column) ? NULL : pstrdup(PQgetvalue(rows, index, column));
}

uint64
raft_remote_number(const PGresult *rows, int index, int column)
{
	return strtou64(PQgetvalue(rows, index, column), NULL, 10);
}

const char *
raft_remote_password(const char **user)
{
	*user = PQuser(connection);
	return PQconnectionUsedPassword(connection) ? PQpass(connection) : NULL;
}

bool
raft_remote_has_same_version(void)
{
	return PQserverVersion(connection) / 10000 == PG_MAJORVERSION_NUM &&
		!raft_injected("next_major");
}

/* --- COPY --- */

/*
 * The size of the header of COPY's binary format: the signature, the flags, and the length of the
 * header extension, which is empty in all versions of PostgreSQL.
 */
#define COPY_HEADER_BYTES	19

void
raft_remote_copy(const char *query)
{
	char	   *statement = psprintf("COPY (%s) TO STDOUT (FORMAT binary)", query);

	has_copy_header = false;
	PQclear(raft_remote_query(statement));
	pfree(statement);
}

/*
 * Receives the next CopyData message into copy_message.  Returns false if the COPY has ended, and
 * raises the source's error if it has failed.
 */
static bool
next_copy_message(void)
{
	PQfreemem(copy_message.data);
	copy_message.data = NULL;
	copy_message.cursor = 0;
	while ((copy_message.len = PQgetCopyData(connection, &copy_message.data, 1)) == 0)
		wait_for_bytes();
	if (copy_message.len < 0)
	{
		PQclear(get_last_result());
		return false;
	}
	raft_progress_received(copy_message.len);
	return true;
}

/*
 * Reads the next row of a binary COPY into fields[0 .. n - 1], or returns false at the end of the
 * data, which a field count of -1 marks.  We rely on the server sending one CopyData message per
 * row, with the header in front of the first row.
 */
bool
raft_remote_copy_row(StringInfoData *fields, int n)
{
	bool		is_valid = next_copy_message();
	unsigned int n_fields;

	if (is_valid && !has_copy_header)
		(void) pq_getmsgbytes(&copy_message, COPY_HEADER_BYTES);
	has_copy_header = true;
	n_fields = is_valid ? pq_getmsgint(&copy_message, sizeof(uint16)) : 0;
	if (n_fields == PG_UINT16_MAX && !next_copy_message())
		return false;
	if (n_fields != (unsigned int) n)
		ereport(ERROR,
				(errcode(ERRCODE_BAD_COPY_FILE_FORMAT),
				 errmsg("node \"%s\" has sent invalid data for a snapshot", remote_name)));
	for (int i = 0; i < n; i++)
	{
		fields[i] = (StringInfoData) {.len = (int) pq_getmsgint(&copy_message, sizeof(int32))};
		if (fields[i].len != -1)
			fields[i].data = unconstify(char *, pq_getmsgbytes(&copy_message, fields[i].len));
	}
	return true;
}

/* --- the session --- */

/*
 * Settings for our session on the source.  They add to those of util/forced_settings.c, which the
 * source imposes on every member's session, and which this worker has as well.
 */
#define SET_UP	"SET lock_timeout = 0; SET row_security = off"

void
raft_remote_open(const char *name, const char *conninfo, const char *self_name)
{
	RaftAnswer	answer = {.name = name,.conninfo = conninfo};

	remote_name = pstrdup(name);
	raft_ask_members(&answer, 1, self_name, raft_connect_timeout_ms);
	if (answer.error != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_SQLCLIENT_UNABLE_TO_ESTABLISH_SQLCONNECTION),
				 errmsg("could not connect to node \"%s\"", name),
				 errdetail_internal("%s", answer.error)));
	connection = answer.connection;

	events = raft_create_wait_event_set(3);
	AddWaitEventToSet(events, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(events, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
	AddWaitEventToSet(events, WL_SOCKET_READABLE, PQsocket(connection), NULL, NULL);
	PQclear(raft_remote_query(SET_UP));
}

void
raft_remote_close(void)
{
	if (events == NULL)
		return;
	FreeWaitEventSet(events);
	raft_hang_up(connection);
	events = NULL;
	connection = NULL;
}
