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

/* What raft_ask_members() demands of a server before it sends the query; see proof.c. */
typedef enum RaftPeerCheck
{
	RAFT_REQUIRE_MEMBER,		/* it must prove that it belongs to our group */
	RAFT_REFUSE_OTHER_GROUP,	/* the same, but it may also belong to no group, as an emptied
								 * member does */
	RAFT_ACCEPT_ANY_SERVER		/* we accept any server, because one of us has yet to join or to
								 * form a group */
} RaftPeerCheck;

typedef struct RaftAnswer
{
	/* Set by the caller: name and connection string of the member to ask, and the query. */
	const char *name;
	const char *conninfo;

	/* NULL = only connect, and leave the connection open in "connection" */
	const char *query;

	/* Unless NULL, the value of the query's parameter $1, which appears in no server log or view. */
	const char *secret;

	/* true = after a successful query, leave the connection open in "connection" */
	bool		keep;

	/*
	 * What the server must prove, and for which group; NULL = that of the current database.  A
	 * server that belongs to no group itself can demand nothing.
	 */
	RaftPeerCheck check;
	struct RaftGroup *group;

	/*
	 * Unless NULL, this is called when the timeout expires. If it returns true, we wait as long
	 * again.
	 */
	bool		(*extends_timeout) (const void *arg);
	const void *extends_timeout_arg;

	/* The remaining fields are set by raft_ask_members(), in the caller's memory context. */
	bool		reached;		/* a session was opened; the query may still have failed */
	bool		is_member;		/* the server has passed RAFT_REQUIRE_MEMBER, or would have */
	bool		is_of_other_group;	/* it has refused us, because it belongs to another group */
	bool		lacks_database; /* it has refused us, because it has no such database */
	char	   *error;			/* why connecting or the query failed; NULL = success */
	bool		has_timed_out;	/* the error is that the member has not answered in time */
	bool		is_not_ready;	/* the error only says that its server or node starts or stops */

	/* sqlstate, detail and hint come from an error of the member's server; each may be NULL. */
	char	   *sqlstate;
	char	   *detail;
	char	   *hint;

	/*
	 * The C function in which that server has raised the error, also for a refused connection; may
	 * be NULL.  It tells errors apart that must have the same SQLSTATE, in any wording or
	 * language.
	 */
	char	   *routine;

	int			n_rows;
	int			n_columns;

	/* n_rows * n_columns values as text, row by row; NULL for an SQL null */
	char	  **values;

	/*
	 * The connection to the member if it was left open, else NULL.  Close it with raft_hang_up(),
	 * or send another query with raft_ask_ahead() and call raft_ask_members() again.
	 */
	PGconn	   *connection;
} RaftAnswer;

/*
 * Connects to the n members in "answers" in parallel, sends each its query, and stores the rows or
 * the error in its RaftAnswer.  Returns when all have answered or failed; a member that has not
 * answered timeout_ms after the call began has failed, unless extends_timeout says otherwise.
 * self_name, this node's name, goes into application_name.  The wait can be interrupted; after an
 * ERROR, the connections still in use are closed.
 *
 * This blocks, so the node worker must not call it once it is running Raft.
 */
extern void raft_ask_members(RaftAnswer *answers, int n, const char *self_name, int timeout_ms);

/*
 * Sends a query to the other members of a group that have data.  Returns an answer that has rows,
 * if possible the leader's, or NULL if there is none.  A member that fails counts as having none.
 */
extern RaftAnswer *raft_ask_others(struct RaftGroup *group, const char *query);

/*
 * Sends a query to the leader of a group, even if that is this server's node, and returns its
 * answer.  Returns NULL if no leader is known, or if the group has no other member.
 */
extern RaftAnswer *raft_ask_leader(struct RaftGroup *group, const char *query);

/*
 * Sends answer->query over answer->connection, which raft_ask_members() has left open, without
 * waiting for the result.  Sets answer->error if sending fails.  The next raft_ask_members() on
 * this answer waits for the result, or skips the answer if it has an error.
 */
extern void raft_ask_ahead(RaftAnswer *answer);

/* Closes a connection that raft_ask_members() has left open in a RaftAnswer. */
extern void raft_hang_up(PGconn *connection);

/*
 * Returns a value of the query's result.  Returns NULL if the value is null, or if there is no such
 * row or column: we cannot rely on the other server to return what we expect.
 */
static inline const char *
raft_answer_value(const RaftAnswer *answer, int row, int column)
{
	return row < answer->n_rows && column < answer->n_columns ?
		answer->values[row * answer->n_columns + column] : NULL;
}

/* Returns true if the answer is an error that this C function of the other server has raised. */
static inline bool
raft_answer_failed_in(const RaftAnswer *answer, const char *routine)
{
	return answer->routine != NULL && strcmp(answer->routine, routine) == 0;
}

/* Returns a value of the result's first row.  Raises ERROR 08P01 if it is null or missing. */
extern const char *raft_answer_text(const RaftAnswer *answer, int column);

#endif							/* RAFT_ASK_H */
