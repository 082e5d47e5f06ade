/*-------------------------------------------------------------------------
 *
 * stream_error.h
 *	  Errors that a peer's server returns when it refuses a stream.  Private to src/server/net.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_STREAM_ERROR_H
#define RAFT_STREAM_ERROR_H

#include "libpq-fe.h"

/*
 * SQLSTATE with which a stream is refused because its sender was removed from the group.  The SQL
 * standard leaves classes from I on to implementations.
 */
#define RAFT_ERRCODE_REMOVED	MAKE_SQLSTATE('R','F','0','0','1')

typedef struct RaftStreamError
{
	char		reason[1024];
	char		sqlstate[6];	/* SQLSTATE from the peer's server; "" = there is none */
	char		routine[NAMEDATALEN];	/* C function that has raised the error, or "" */
} RaftStreamError;

/*
 * Copies the server's error message, with its detail, SQLSTATE and routine, from a query result to
 * *error.  Leaves *error unchanged if the result has no error message.
 */
extern void raft_stream_error_of_result(const PGresult *result, RaftStreamError *error);

/*
 * Fills *error with the reason why a connection could not be opened.  The SQLSTATE and the routine
 * are found only if the connection's verbosity is PQERRORS_VERBOSE.
 */
extern void raft_stream_error_of_connection(const PGconn *conn, RaftStreamError *error);

/*
 * Returns true if the SQLSTATE is of a kind that usually passes without an administrator's help:
 * insufficient resources, a server that starts or stops, or a lock timeout.
 */
extern bool raft_stream_error_is_transient(const RaftStreamError *error);

/*
 * Returns true if the error says that the other server or its node is starting or stopping: it takes
 * no connections now, or has terminated ours, as a node does for its first Raft snapshot.
 */
extern bool raft_stream_error_is_not_ready(const RaftStreamError *error);

/* Returns true if a result or notice of libpq, which may be NULL, is such an error. */
extern bool raft_result_is_not_ready(const PGresult *result);

/* Returns true if the error says that this node was removed from its group. */
extern bool raft_stream_error_is_removal(const RaftStreamError *error);

/*
 * Copies "from" to "to" as one line, with each run of white space replaced by one space, and
 * truncated to fit into "size" bytes.
 */
extern void raft_copy_one_line(char *to, Size size, const char *from);

#endif							/* RAFT_STREAM_ERROR_H */
