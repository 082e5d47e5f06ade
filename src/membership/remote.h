/*-------------------------------------------------------------------------
 *
 * remote.h
 *	  Helps a session to call functions on other servers, and to know who is calling.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_MEMBERSHIP_REMOTE_H
#define RAFT_MEMBERSHIP_REMOTE_H

#include "server/group/group.h"
#include "server/net/ask.h"
#include "utils/queryenvironment.h"

/*
 * Takes an exclusive advisory lock on a random key until the transaction ends, and returns the key.
 * A connection that cannot get this lock by pg_try_advisory_lock_shared() must have reached this
 * very database.  That is how we find out where a connection string leads.
 */
extern int64 raft_take_random_lock(void);

/*
 * Raises an ERROR if raft_ask_members() could not reach another server, or got an error from it.
 * The other server's error keeps its SQLSTATE, detail and hint.  "what" describes the other server
 * in messages, as in "the database at ...".
 */
extern void raft_check_answer(const RaftAnswer *answer, const char *what);

/* Returns a string as a quoted SQL literal, or the keyword NULL for a null pointer. */
extern char *raft_literal(const char *string);

/* Executes SQL statements in this session through SPI.  A failure raises an ERROR. */
extern void raft_execute(const char *statements);

/*
 * Executes answer->query, which must be read-only, in this session through SPI.  Stores the result
 * in *answer as raft_ask_members() would, so that this node can be treated like the other members.
 */
extern void raft_ask_self(RaftAnswer *answer);

/* Is like raft_ask_self(), but the query can also read this ephemeral named relation, unless it is NULL. */
extern void raft_ask_self_about(RaftAnswer *answer, EphemeralNamedRelation relation);

/*
 * Appends a row of n_columns nulls to an answer that we build ourselves, and returns it for the caller to
 * fill in.  The pointer is valid until the next row is added.
 */
extern const char **raft_answer_add_row(RaftAnswer *answer, int n_columns);

/* Appends a row to such an answer, with as many columns as there are further arguments. */
#define RAFT_ANSWER_ADD(answer, ...) \
	do { \
		const char *values_[] = {__VA_ARGS__}; \
		memcpy(raft_answer_add_row(answer, lengthof(values_)), values_, sizeof(values_)); \
	} while (0)

/* Appends all rows of "other", which must have the same columns, to such an answer. */
extern void raft_answer_append(RaftAnswer *answer, const RaftAnswer *other);

/* Returns one of an answer's rows, as an array of answer->n_columns values. */
#define raft_answer_row(answer, row)	((const char **) (answer)->values + (row) * (answer)->n_columns)

/*
 * Executes a query on the leader if that is another node, and returns true; *result is then the
 * query's first value, as text, or NULL.  "deadline" is a time by raft_now(), or 0 for none.
 * Returns false, and executes nothing, if this node leads.  Raises the leader's errors.  "secret"
 * is the value of the query's parameter, or NULL if it has none.
 */
extern bool raft_query_leader(const char *query, const char *secret, RaftTime deadline,
							  const char **result);

/*
 * Returns the name of the member for which raft_membership_proof() gives this proof.  Raises ERROR
 * 42501 if there is none, or if the current user is neither a superuser nor the members' role.
 */
extern char *raft_require_membership(RaftGroup *group, const char *purpose, const char *proof);

#endif							/* RAFT_MEMBERSHIP_REMOTE_H */
