/*-------------------------------------------------------------------------
 *
 * ask.h
 *	  Sends a query to each of the other members, in parallel.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ASK_H
#define RAFT_ASK_H

#include "raft_pg.h"

#include "libpq-fe.h"

/* An SQL expression for the major version of the server that is asked, such as 15. */
#define RAFT_MAJOR_VERSION_SQL	"pg_catalog.current_setting('server_version_num')::integer / 10000"

typedef struct RaftAnswer
{
	/* the member and its query */
	const char *name;
	const char *conninfo;
	const char *query;			/* NULL: only connect */
	bool		keep;			/* the connection stays open after the query */

	/* the result, palloc'd in the caller's memory context */
	bool		reached;		/* a session was opened; the query may still have failed */
	char	   *error;			/* NULL = success */
	char	   *sqlstate;		/* of an error of that server; this, detail and hint may be NULL */
	char	   *detail;
	char	   *hint;
	int			n_rows;
	int			n_columns;
	char	  **values;			/* row by row, NULL for null */
	PGconn	   *connection;		/* if it stays open: until raft_hang_up(), or the next answer */
} RaftAnswer;

/*
 * Sends all queries, and returns when each member has answered or failed.  A member that has
 * not answered after timeout_ms, which applies to all of them together, has failed.  Can be
 * interrupted, and closes its connections even after an ERROR.  This blocks, so the node worker
 * must not call it.
 */
extern void raft_ask_members(RaftAnswer *answers, int n, const char *self_name, int timeout_ms);

/*
 * Sends another query over the connection that an answer has kept, without waiting.  The next
 * raft_ask_members() with the same answers waits for the result, and leaves out members that have
 * failed.
 */
extern void raft_ask_ahead(RaftAnswer *answer);

/* Closes what was opened without a query. */
extern void raft_hang_up(PGconn *connection);

/* Returns NULL for null, or if there is no such row or column: the peer may run anything. */
static inline const char *
raft_answer_value(const RaftAnswer *answer, int row, int column)
{
	return row < answer->n_rows && column < answer->n_columns ?
		answer->values[row * answer->n_columns + column] : NULL;
}

/* The same for the first row, but raises ERROR 08P01 instead of returning NULL. */
extern const char *raft_answer_text(const RaftAnswer *answer, int column);

#endif							/* RAFT_ASK_H */
