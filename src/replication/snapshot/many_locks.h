/*-------------------------------------------------------------------------
 *
 * many_locks.h
 *	  Installs more objects in one transaction than the server's lock table has room for.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_MANY_LOCKS_H
#define RAFT_SNAPSHOT_MANY_LOCKS_H

#include "raft_pg.h"

/* May the snapshot worker hold this many locks? */
extern bool raft_locks_fit(int64 n);

/* The locks that this transaction takes from now on may be shed. */
extern void raft_locks_begin(void);

/*
 * Call this after each object, while no relation is open.  Once the locks have become too many, it
 * releases them, then and from then on.  It may also empty the caches of the catalogs.
 */
extern void raft_locks_shed(void);

/* They would become too many. */
extern void raft_locks_give_up(void);

/* Have they been released?  Then call raft_locks_close_database() just before the commit. */
extern bool raft_locks_are_shed(void);

/* Takes an ACCESS EXCLUSIVE lock on a relation, whose writers we may have locked out before. */
extern void raft_locks_exclude(Oid relation);

/* Waits until no other session uses a relation outside schema raft, and keeps them from it. */
extern void raft_locks_close_database(void);

#endif							/* RAFT_SNAPSHOT_MANY_LOCKS_H */
