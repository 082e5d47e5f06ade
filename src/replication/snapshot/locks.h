/*-------------------------------------------------------------------------
 *
 * locks.h
 *	  Keeps other sessions out of the way of a snapshot, however many relations it has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_LOCKS_H
#define RAFT_SNAPSHOT_LOCKS_H

#include "raft_pg.h"

#include "storage/lock.h"

/* The locks of this folder, each for the whole database.  Shown as "objsubid" in pg_locks. */
typedef enum RaftSnapshotLock
{
	RAFT_LOCK_DDL = 1,
	RAFT_LOCK_DELETING,			/* see kept_files.c */
	RAFT_LOCK_READING
} RaftSnapshotLock;

extern LOCKTAG raft_snapshot_lock_tag(RaftSnapshotLock lock);

/* The current transaction is about to change catalogs.  Waits while a snapshot is installed. */
extern void raft_ddl_lock_begin(void);

/* On the node that installs a snapshot: waits for transactions with DDL, and keeps new ones out. */
extern void raft_ddl_exclude(void);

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

#endif							/* RAFT_SNAPSHOT_LOCKS_H */
