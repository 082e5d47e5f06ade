/*-------------------------------------------------------------------------
 *
 * steps.h
 *	  Sends the DDL of a transaction in steps, between its streamed rows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_STEPS_H
#define RAFT_CATALOG_STEPS_H

#include "raft_pg.h"

#include "replication/catalog/entry.h"

/* Returns true if the transaction has written catalogs since raft_steps_send() last succeeded. */
extern bool raft_steps_are_due(void);

/*
 * Appends a step with the catalog changes that have not been sent yet, if there are any, and
 * returns true.  Returns false if no rows may be streamed now; if that is so for the rest of the
 * transaction, this has called raft_capture_end_streaming().  No DDL statement may be running.
 */
extern bool raft_steps_send(StringInfo out);

/* Returns true if another transaction has committed DDL since our first step was encoded. */
extern bool raft_steps_are_outdated(void);

/*
 * Returns the catalog changes that COMMIT must send after the streamed rows and steps, or NULL if
 * the transaction has no catalog rows.  If the stream cannot be continued, as in a transaction with
 * DDL that also "changes_roles", this calls raft_capture_end_streaming(), and the result is
 * meaningless.
 */
extern const RaftChanges *raft_steps_rest(bool changes_roles);

/* Forgets the steps that were sent, because they are discarded or the transaction has ended. */
extern void raft_steps_forget(void);

#endif							/* RAFT_CATALOG_STEPS_H */
