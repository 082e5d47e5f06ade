/*-------------------------------------------------------------------------
 *
 * ddl_lock.h
 *	  Makes DDL wait while this node installs a snapshot.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DDL_LOCK_H
#define RAFT_SNAPSHOT_DDL_LOCK_H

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

#endif							/* RAFT_SNAPSHOT_DDL_LOCK_H */
