/*-------------------------------------------------------------------------
 *
 * synchronous_commit.h
 *	  What synchronous_commit means for a transaction that the group has committed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SYNCHRONOUS_COMMIT_H
#define RAFT_SYNCHRONOUS_COMMIT_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Flushes the commit record for logical slots, and waits for physical standbys, as far as
 * synchronous_commit asks for that.  Call it at XACT_EVENT_COMMIT, when later commits no longer wait for
 * this one.  The transaction is visible on any node that has applied the entry at "index".
 */
extern void raft_synchronous_commit_visible(RaftIndex index);

/*
 * If the last transaction was committed with synchronous_commit = remote_apply, waits until it is visible
 * on a majority of the voters.  Call it after the locks are released.  Raises no error, but a wait that
 * fails ends the session, unless the client has canceled it.  "other_databases" has the OIDs of the
 * databases whose groups replicate a part of the transaction.
 */
extern void raft_synchronous_commit_await_followers(const List *other_databases);

#endif							/* RAFT_SYNCHRONOUS_COMMIT_H */
