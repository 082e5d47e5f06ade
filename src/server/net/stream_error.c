/*-------------------------------------------------------------------------
 *
 * stream_error.c
 *	  Errors that a peer's server returns when it refuses a stream.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "server/net/stream_error.h"

#include "mb/pg_wchar.h"

#define SQLSTATE_LENGTH		5

void
raft_copy_one_line(char *to, Size size, const char *from)
{
	Size		n = 0;

	for (; *from && n < size - 1; from++)
	{
		char		c = *from;

		if (c == '\n' || c == '\t' || c == '\r')
			c = ' ';
		if (c == ' ' && (n == 0 || to[n - 1] == ' '))
			continue;
		to[n++] = c;
	}
	while (n > 0 && to[n - 1] == ' ')
		n--;
	to[n] = '\0';
	to[pg_mbcliplen(to, n, n)] = '\0';
}

void
raft_stream_error_of_result(const PGresult *result, RaftStreamError *error)
{
	const char *primary = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
	const char *detail = PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL);
	const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);
	const char *routine = PQresultErrorField(result, PG_DIAG_SOURCE_FUNCTION);

	if (primary == NULL)
		return;
	snprintf(error->reason, sizeof(error->reason), detail ? "%s (%s)" : "%s", primary, detail);
	strlcpy(error->sqlstate, sqlstate ? sqlstate : "", sizeof(error->sqlstate));
	strlcpy(error->routine, routine ? routine : "", sizeof(error->routine));
}

/*
 * Removes the SQLSTATE from libpq's error message "text", and stores it in error->sqlstate ("" if
 * there is none).  For a refused connection, libpq provides the SQLSTATE only within the message,
 * and only in verbose mode, as in "FATAL: 28000: no pg_hba.conf entry".
 */
static void
take_out_sqlstate(char *text, RaftStreamError *error)
{
	error->sqlstate[0] = '\0';
	for (char *at = strstr(text, ":  "); at != NULL; at = strstr(at + 1, ":  "))
	{
		char	   *code = at + 3;

		if (strspn(code, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") != SQLSTATE_LENGTH ||
			strncmp(code + SQLSTATE_LENGTH, ": ", 2) != 0)
			continue;
		strlcpy(error->sqlstate, code, sizeof(error->sqlstate));
		code += SQLSTATE_LENGTH + 2;
		memmove(at + 3, code, strlen(code) + 1);
	}
}

/*
 * Removes from libpq's error message the source location that verbose mode adds, such as the line
 * "LOCATION: ClientAuthentication, auth.c:500", and stores the function's name in error->routine.
 */
static void
take_out_location(char *text, RaftStreamError *error)
{
	for (char *line = text; *line != '\0';)
	{
		char	   *end = line + strcspn(line, "\n");
		char	   *next = *end == '\n' ? end + 1 : end;
		char	   *file = strstr(line, ".c:");

		if (file != NULL && file < end && file + 3 + strspn(file + 3, "0123456789") == end)
		{
			/* libpq translates the first word, but not the rest of the line. */
			(void) sscanf(line, "%*[^:]: %63[A-Za-z0-9_]", error->routine);
			memmove(line, next, strlen(next) + 1);
		}
		else
			line = next;
	}
}

void
raft_stream_error_of_connection(const PGconn *conn, RaftStreamError *error)
{
	char	   *text = pstrdup(PQerrorMessage(conn));

	error->routine[0] = '\0';
	take_out_sqlstate(text, error);
	if (error->sqlstate[0] != '\0')
		take_out_location(text, error);
	strlcpy(error->reason, text, sizeof(error->reason));
	pfree(text);
}

/*
 * Returns true for transient errors: the server is out of connections or memory (SQLSTATE class 53), is starting
 * or stopping (class 57), or could not get a lock (55P03).
 */
bool
raft_stream_error_is_transient(const RaftStreamError *error)
{
	return strncmp(error->sqlstate, "53", 2) == 0 ||
		strncmp(error->sqlstate, "57", 2) == 0 ||
		strcmp(error->sqlstate, "55P03") == 0;
}

bool
raft_stream_error_is_not_ready(const RaftStreamError *error)
{
	return strcmp(error->sqlstate, "57P03") == 0 || strcmp(error->sqlstate, "57P01") == 0;
}

bool
raft_result_is_not_ready(const PGresult *result)
{
	RaftStreamError error = {0};

	raft_stream_error_of_result(result, &error);
	return raft_stream_error_is_not_ready(&error);
}

bool
raft_stream_error_is_removal(const RaftStreamError *error)
{
	return strcmp(error->sqlstate, unpack_sql_state(RAFT_ERRCODE_REMOVED)) == 0;
}
