/*-------------------------------------------------------------------------
 *
 * new_keys.h
 *	  Lets a session that has created a unique index wait until the followers have built theirs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_NEW_KEYS_H
#define RAFT_COMMIT_NEW_KEYS_H

#include "raft_pg.h"

#include "access/xact.h"

/*
 * Records whether the committing transaction has created a large unique index.  Must be called after
 * raft_catalog_xact_event().
 */
extern void raft_new_keys_xact_event(XactEvent event);

/*
 * Waits for the followers, if the transaction that has just committed has created a large unique index.
 * Call this when it has released its locks.  Raises no error: a cancel merely ends the wait.
 */
extern void raft_new_keys_await_followers(void);

#endif							/* RAFT_COMMIT_NEW_KEYS_H */
