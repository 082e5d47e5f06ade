/*-------------------------------------------------------------------------
 *
 * locks.h
 *	  Locks that make other sessions wait while a Raft snapshot is being installed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_LOCKS_H
#define RAFT_SNAPSHOT_LOCKS_H

#include "raft_pg.h"

#include "storage/lock.h"

/*
 * The database-wide heavyweight locks that protect the sending and installing of Raft snapshots.
 * pg_locks shows the value as "objsubid".
 */
typedef enum RaftSnapshotLock
{
	RAFT_LOCK_DDL = 1,			/* shared by DDL; conflicts with installing a Raft snapshot */
	RAFT_LOCK_DELETING,			/* held by a commit that unlinks files; see deferred_unlink.c */
	RAFT_LOCK_READING,			/* held by a session that needs old files; see deferred_unlink.c */
	RAFT_LOCK_MAINTENANCE		/* held during a job of the maintenance worker, or an installation */
} RaftSnapshotLock;

/* Returns the tag of the given heavyweight lock in the current database, for LockAcquire(). */
extern LOCKTAG raft_snapshot_lock_tag(RaftSnapshotLock lock);

/*
 * Takes the lock that conflicts with raft_ddl_exclude(), until the current transaction ends.  This waits
 * while a Raft snapshot is being installed, and prevents an installation from starting.  Call this before
 * the transaction changes catalogs.
 */
extern void raft_ddl_lock_begin(void);

/*
 * Waits for the transactions that have called raft_ddl_lock_begin(), and blocks further ones until
 * the current transaction ends.  Call this before replacing the catalogs.
 */
extern void raft_ddl_exclude(void);

/* Undoes one call of raft_ddl_exclude().  The caller must not have changed any catalog since. */
extern void raft_ddl_readmit(void);

/*
 * Takes the lock by which the maintenance worker's jobs and the installation of a Raft snapshot take
 * turns, for the session or else for the transaction.  Take it before any lock on a user's table.
 * Both update pg_class, pg_index and pg_statistic, and a snapshot cannot keep many tables locked.
 */
extern void raft_locks_acquire_maintenance(bool for_session);

/*
 * Returns true if n locks fill at most a third of the shared lock table, which is the limit beyond
 * which the snapshot worker releases its locks before its commit.
 */
extern bool raft_locks_fit(int64 n);

/*
 * Switches to a new resource owner, so that raft_locks_release_early() can release the locks that
 * the transaction takes from now on, while it keeps those that were taken before.
 */
extern void raft_locks_begin(void);

/*
 * Releases the locks taken since raft_locks_begin() if this process's locks fill more than a third
 * of the shared lock table, or if raft_locks_expect_too_many() was called.  Once that has happened,
 * later calls release them as well, and occasionally reset the catalog caches.  Only every few calls look
 * at the locks, and only if the resource owner of raft_locks_begin() is current.  Call this after each
 * object that a Raft snapshot installs, while no relation is open.
 */
extern void raft_locks_release_early(void);

/*
 * Makes later calls of raft_locks_release_early() release locks, however few are held.  Call
 * this if it is known in advance that the locks for a Raft snapshot will not fit into the lock
 * table.
 */
extern void raft_locks_expect_too_many(void);

/*
 * Returns true if the snapshot worker releases its locks on relations before its commit, because
 * they do not fit into the lock table.  In that case the caller must call
 * raft_locks_close_database() just before it commits.
 */
extern bool raft_locks_are_too_many(void);

/*
 * Takes an ACCESS EXCLUSIVE lock on a relation.  Unlike LockRelationOid(), this does not fail with
 * a deadlock if a reader is waiting for the weaker lock that we already hold on the relation.
 */
extern void raft_locks_exclude(Oid relation);

/*
 * Waits until no other session has a lock on a user's permanent or unlogged relation, and then
 * locks pg_class, so that no session can open one until our transaction ends.
 */
extern void raft_locks_close_database(void);

#endif							/* RAFT_SNAPSHOT_LOCKS_H */
