/*-------------------------------------------------------------------------
 *
 * recent_locks.h
 *	  Finds the locks that the transaction has taken lately, without looking at all its others.
 *
 * A lock is "recent" if it was taken after the last raft_recent_locks_age().  A further mode for a
 * relation that was locked before does not count.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_RECENT_LOCKS_H
#define RAFT_COMMIT_RECENT_LOCKS_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

/*
 * Sets *row_exclusive to the OIDs of the relations with a recent RowExclusiveLock.  Returns true if
 * there are so many recent locks of any kind that raft_recent_locks_age() is worthwhile.
 */
extern bool raft_recent_locks(List **row_exclusive);

/* Returns the OIDs of the relations with a recent lock in any mode. */
extern List *raft_recent_locks_all(void);

/* Declares that none of the current locks is recent.  This takes some locks of its own. */
extern void raft_recent_locks_age(void);

/* Makes all locks recent again.  Call this at least at the end of each transaction. */
extern void raft_recent_locks_forget(void);

#endif							/* RAFT_COMMIT_RECENT_LOCKS_H */
