/*-------------------------------------------------------------------------
 *
 * remote.h
 *	  The snapshot worker's session on the source.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_REMOTE_H
#define RAFT_SNAPSHOT_REMOTE_H

#include "raft_pg.h"

#include "libpq-fe.h"

/*
 * There is one session, which lasts for the process's one attempt.  All these functions wait for
 * the latch and the socket, and rethrow the source's errors.  Silence for raft_pg.snapshot_timeout
 * is an error, too.
 */
extern void raft_remote_open(const char *name, const char *conninfo, const char *self_name);

/* Returns the server's version, as PG_VERSION_NUM. */
extern int	raft_remote_version(void);

/* Has it a later major version?  Our pg_dump cannot read its definitions then. */
extern bool raft_remote_is_newer(void);

/* Does it have our major version and size of pointers, and so the same catalogs? */
extern bool raft_remote_is_alike(void);

/* Returns the password with which we have logged in, or NULL; and the role. */
extern const char *raft_remote_password(const char **user);

/* Is the session in a transaction block, failed or not? */
extern bool raft_remote_in_transaction(void);

/* Executes a query.  Returns its rows, if any.  The caller may free them with PQclear(). */
extern PGresult *raft_remote_query(const char *query);

/* Executes a query that returns one boolean. */
extern bool raft_remote_is_true(const char *query);

/* Executes a query.  Returns its rows as a JSON array of objects. */
extern char *raft_remote_json(const char *query);

/* Returns a value of a row, palloc'd; NULL for null. */
extern char *raft_remote_value(const PGresult *rows, int row, int column);
extern uint64 raft_remote_number(const PGresult *rows, int row, int column);

/* Has any row this value in its first column?  The rows may be NULL. */
extern bool raft_remote_contains(const PGresult *rows, const char *value);

/*
 * Start a COPY ... TO STDOUT, and read from it.  The second function returns fewer than "least"
 * bytes only at the end.
 */
extern void raft_remote_copy(const char *query);
extern int	raft_remote_read(void *out, int least, int most);

/* Ends the session. */
extern void raft_remote_close(void);

#endif							/* RAFT_SNAPSHOT_REMOTE_H */
