/*-------------------------------------------------------------------------
 *
 * source_connection.h
 *	  The snapshot worker's libpq connection to the source of a Raft snapshot.
 *
 * The worker has one such connection at a time.  The functions here handle interrupts while they
 * wait, and raise errors of the source as local errors.  It is also an error if the source sends
 * nothing for raft_pg.snapshot_timeout.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_SOURCE_CONNECTION_H
#define RAFT_SNAPSHOT_SOURCE_CONNECTION_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "libpq-fe.h"

/*
 * Opens the snapshot worker's connection to the member "name", the source of a Raft snapshot, or
 * raises an error.  "self_name" is the name of this node.
 */
extern void raft_remote_open(const char *name, const char *conninfo, const char *self_name);

/* Returns true if the source runs the same major version of PostgreSQL as this server. */
extern bool raft_remote_has_same_version(void);

/*
 * Returns the password with which we logged in to the source, or NULL if the source asked for none.
 * Stores the name of the role in *user.
 */
extern const char *raft_remote_password(const char **user);

/*
 * Executes a query on the source and returns the result of its last statement, which the caller
 * should PQclear().  Raises an error if a statement fails or the connection is lost.
 */
extern PGresult *raft_remote_query(const char *query);

/* These return a field of a result: as a palloc'd string (NULL for a null), or as a number. */
extern char *raft_remote_value(const PGresult *rows, int row, int column);
extern uint64 raft_remote_number(const PGresult *rows, int row, int column);

/*
 * Starts a query on the source as a binary COPY TO STDOUT, so that its result need not fit into
 * memory.  Fetch the rows with raft_remote_copy_row().
 */
extern void raft_remote_copy(const char *query);

/*
 * Fetches the next row of the COPY that raft_remote_copy() has started into fields[0 .. n - 1];
 * returns false after the last row.  The fields are in binary format and valid until the next call.
 * A null field has data == NULL.
 */
extern bool raft_remote_copy_row(StringInfoData *fields, int n);

/*
 * Returns true if another source might not cause this error of the snapshot worker: the source has
 * raised it, cannot be reached, has sent invalid data, or has a state that this node cannot use,
 * such as that of another major version.
 */
extern bool raft_remote_is_to_blame(const ErrorData *error);

/* Closes the snapshot worker's connection to the source, if it is open. */
extern void raft_remote_close(void);

#endif							/* RAFT_SNAPSHOT_SOURCE_CONNECTION_H */
