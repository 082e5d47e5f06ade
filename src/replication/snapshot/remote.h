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

#include "lib/stringinfo.h"
#include "libpq-fe.h"

/*
 * There is one session, which lasts for the process's one attempt.  All these functions wait for
 * the latch and the socket, and rethrow the source's errors.  Silence for raft_pg.snapshot_timeout
 * is an error, too.
 */
extern void raft_remote_open(const char *name, const char *conninfo, const char *self_name);

/* Has the source our major version of PostgreSQL? */
extern bool raft_remote_has_same_version(void);

/* Returns the password with which we have logged in, or NULL; and the role. */
extern const char *raft_remote_password(const char **user);

/* Executes a query.  Returns its rows, if any.  The caller may free them with PQclear(). */
extern PGresult *raft_remote_query(const char *query);

/* Returns a value of a row, palloc'd; NULL for null. */
extern char *raft_remote_value(const PGresult *rows, int row, int column);
extern uint64 raft_remote_number(const PGresult *rows, int row, int column);

/*
 * Execute a query whose result may not fit into memory, and get its next row; false at the end.
 * The n fields are in binary format, and valid until the next call.  A null has no data.
 */
extern void raft_remote_copy(const char *query);
extern bool raft_remote_copy_row(StringInfoData *fields, int n);

/* Ends the session. */
extern void raft_remote_close(void);

#endif							/* RAFT_SNAPSHOT_REMOTE_H */
