/*-------------------------------------------------------------------------
 *
 * remote.c
 *	  The snapshot worker's session on the source.
 *
 * The worker does one thing at a time, so a query looks like a function call.  Inside, we use only
 * libpq's asynchronous functions, so that a signal or a timeout can end any wait.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "replication/snapshot/progress.h"
#include "replication/snapshot/remote.h"
#include "server/net/ask.h"
#include "storage/latch.h"
#include "util/assert.h"
#include "utils/memutils.h"

static PGconn *connection = NULL;
static WaitEventSet *events = NULL;
static int	socket_event;		/* its position in "events" */
static char *remote_name = NULL;

/* The rest of the last row of a COPY. */
static char *row = NULL;
static int	row_size = 0;
static int	row_used = 0;
static bool copy_ended = false;

/* --- errors --- */

static void
report_lost(const char *reason)
{
	ereport(ERROR,
			(errcode(ERRCODE_CONNECTION_FAILURE),
			 errmsg("lost the connection to node \"%s\"", remote_name),
			 errdetail_internal("%s", pchomp(reason))));
}

/* Raises an error of the other server with its original message. */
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
	if (strcmp(severity, "FATAL") == 0)
		report_lost(message);	/* the other session was ended, not this one */
	ereport(ERROR,
			(errcode(raft_sqlstate(state)),
			 errmsg_internal("%s", message),
			 detail ? errdetail_internal("%s", detail) : 0,
			 hint ? errhint("%s", hint) : 0,
			 errcontext("error of node \"%s\"", remote_name)));
}

static bool
has_state(const PGresult *result, int code)
{
	const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);

	return state != NULL && raft_sqlstate(state) == code;
}

/* --- waiting --- */

static void
wait_for_bytes(void)
{
	WaitEvent	occurred;

	raft_assert(INTERRUPTS_CAN_BE_PROCESSED());
	if (WaitEventSetWait(events, raft_snapshot_timeout_ms > 0 ? raft_snapshot_timeout_ms : -1,
						 &occurred, 1, raft_wait_event("RaftSnapshotSource")) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("node \"%s\" has sent nothing for %d ms", remote_name,
						raft_snapshot_timeout_ms),
				 errhint("Check what its session is waiting for, or increase \"raft_pg.snapshot_timeout\".")));
	if (occurred.events & WL_LATCH_SET)
		ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}

static void
receive(void)
{
	wait_for_bytes();
	if (PQconsumeInput(connection) == 0)
		report_lost(PQerrorMessage(connection));
}

/* --- queries --- */

static PGresult *
get_result(void)
{
	while (PQisBusy(connection))
		receive();
	return PQgetResult(connection);
}

/* Returns the last result of a finished query.  Of several statements, only the last one counts. */
static PGresult *
get_last_result(void)
{
	PGresult   *last = NULL;
	PGresult   *result;

	while ((result = get_result()) != NULL)
	{
		ExecStatusType status = PQresultStatus(result);

		if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK && status != PGRES_COPY_OUT)
		{
			/* the session can continue after this error */
			if (has_state(result, ERRCODE_LOCK_NOT_AVAILABLE))
				PQclear(get_result());
			report_failure(result);
		}
		PQclear(last);
		last = result;
		if (status == PGRES_COPY_OUT)
			break;
	}
	return last;
}

/* A query that names every table can exceed the socket's buffer. */
static void
flush(void)
{
	int			pending;

	while ((pending = PQflush(connection)) == 1)
	{
		ModifyWaitEvent(events, socket_event, WL_SOCKET_READABLE | WL_SOCKET_WRITEABLE, NULL);
		receive();
		ModifyWaitEvent(events, socket_event, WL_SOCKET_READABLE, NULL);
	}
	if (pending < 0)
		report_failure(NULL);
}

PGresult *
raft_remote_query(const char *query)
{
	if (PQsendQuery(connection, query) == 0)
		report_failure(NULL);
	flush();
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

bool
raft_remote_contains(const PGresult *rows, const char *value)
{
	for (int i = 0; i < PQntuples(rows); i++)
	{
		if (strcmp(PQgetvalue(rows, i, 0), value) == 0)
			return true;
	}
	return false;
}

bool
raft_remote_is_true(const char *query)
{
	PGresult   *result = raft_remote_query(query);
	bool		is_true = PQgetvalue(result, 0, 0)[0] == 't';

	PQclear(result);
	return is_true;
}

char *
raft_remote_json(const char *query)
{
	PGresult   *result =
		raft_remote_query(psprintf("SELECT coalesce(json_agg(q), '[]') FROM (%s) q", query));
	char	   *array = raft_remote_value(result, 0, 0);

	PQclear(result);
	return array;
}

bool
raft_remote_in_transaction(void)
{
	return PQtransactionStatus(connection) != PQTRANS_IDLE;
}

const char *
raft_remote_password(const char **user)
{
	*user = PQuser(connection);
	return PQconnectionUsedPassword(connection) ? PQpass(connection) : NULL;
}

int
raft_remote_version(void)
{
	return PQserverVersion(connection);
}

bool
raft_remote_is_newer(void)
{
	return raft_remote_version() / 10000 > PG_MAJORVERSION_NUM;
}

bool
raft_remote_is_alike(void)
{
	return raft_remote_version() / 10000 == PG_MAJORVERSION_NUM &&
		raft_remote_is_true("SELECT typlen = " CppAsString2(SIZEOF_VOID_P)
							" FROM pg_type WHERE oid = 'internal'::regtype");
}

/* --- COPY --- */

void
raft_remote_copy(const char *query)
{
	copy_ended = false;
	PQclear(raft_remote_query(query));
}

/* Gets the next row of a COPY.  Returns false at the end, or if !wait and none has arrived. */
static bool
next_row(bool wait)
{
	PQfreemem(row);
	row = NULL;
	row_used = row_size = 0;
	while (!copy_ended && (row_size = PQgetCopyData(connection, &row, 1)) == 0)
	{
		if (!wait)
			return false;
		receive();
	}
	if (!copy_ended && row_size < 0)
	{
		copy_ended = true;
		row_size = 0;
		PQclear(get_last_result());
	}
	return !copy_ended;
}

int
raft_remote_read(void *out, int least, int most)
{
	int			done = 0;

	while (done < most)
	{
		int			size;

		if (row_used == row_size)
		{
			if (!next_row(done < least))
				break;
			raft_progress_received(row_size);
		}
		size = Min(row_size - row_used, most - done);
		memcpy((char *) out + done, row + row_used, size);
		row_used += size;
		done += size;
	}
	return done;
}

/* --- the session --- */

/* The session has the settings of util/forced_settings.c, as this worker has, and these. */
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
	socket_event = AddWaitEventToSet(events, WL_SOCKET_READABLE, PQsocket(connection), NULL, NULL);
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
