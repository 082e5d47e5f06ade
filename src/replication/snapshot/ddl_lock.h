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
#include "util/utility.h"

/* The locks of this folder, each for the whole database.  Shown as "objsubid" in pg_locks. */
typedef enum RaftSnapshotLock
{
	RAFT_LOCK_DDL = 1,
	RAFT_LOCK_DELETING,			/* see kept_files.c */
	RAFT_LOCK_READING
} RaftSnapshotLock;

extern LOCKTAG raft_snapshot_lock_tag(RaftSnapshotLock lock);

/* For hooks.c. */
extern void raft_ddl_lock_utility(const RaftUtility *call);

/* The current transaction is about to change catalogs without a statement. */
extern void raft_ddl_lock_begin(void);

/* On the node that installs a snapshot: waits for transactions with DDL, and keeps new ones out. */
extern void raft_ddl_exclude(void);

/* Is this VACUUM with the option FULL? */
extern bool raft_is_vacuum_full(Node *statement);

#endif							/* RAFT_SNAPSHOT_DDL_LOCK_H */
