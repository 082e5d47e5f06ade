/*-------------------------------------------------------------------------
 *
 * streaming.h
 *	  Sends the rows of a large transaction while it is still running.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_STREAMING_H
#define RAFT_COMMIT_STREAMING_H

#include "raft_pg.h"

#include "replication/catalog/changes.h"
#include "replication/writeset/capture.h"

/*
 * Sends ahead, in chunks, the rows that the running transaction has written to this table and not
 * sent yet, if followers can safely apply them before the commit. "writes" is the record of the
 * transaction's writes to the table. The capture trigger calls this, as raft_streaming_hook, when
 * writes->n_captured has reached writes->stream_at. May wait, and raises an ERROR if the
 * transaction can no longer commit.  With wal_level = logical, sends the changes of all tables.
 */
extern void raft_streaming_consider(Relation table, RaftTableWrites *writes);

/*
 * Call this before a utility statement.  If that is DDL or TRUNCATE, and the transaction is being
 * streamed with wal_level = logical, tries to send its unsent events.  Waits and fails like
 * raft_streaming_consider().
 */
extern void raft_streaming_before_statement(Node *statement);

/*
 * Checks that the rows which the running transaction has sent ahead ("streamed") are still valid;
 * ROLLBACK TO, for example, can invalidate them. If they are not, discards their chunks, so that
 * everything is sent again. Call this after a subtransaction has aborted. Raises no error.
 */
extern void raft_streaming_check(void);

/*
 * Decides whether COMMIT continues what was streamed, or discards it.  Returns the catalog changes
 * that COMMIT must send in either case, or NULL.  Call this before the write set is encoded.  May
 * wait, and raises an ERROR if the transaction can no longer commit.
 */
extern const RaftChanges *raft_streaming_finish(void);

/* Forgets that the transaction has sent rows ahead of its COMMIT. Called when it ends. */
extern void raft_streaming_forget(void);

#endif							/* RAFT_COMMIT_STREAMING_H */
