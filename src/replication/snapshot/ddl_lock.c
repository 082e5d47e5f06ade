/*-------------------------------------------------------------------------
 *
 * ddl_lock.c
 *	  Makes DDL wait while this node installs a snapshot.
 *
 * The snapshot replaces the catalogs as a whole.  An object that is created meanwhile, even a
 * temporary one, could get an OID that the snapshot needs, or depend on what it removes.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/ddl_lock.h"

#include "catalog/pg_class.h"
#include "miscadmin.h"

/* PostgreSQL locks relations by another type of tag, so these are ours alone. */
LOCKTAG
raft_snapshot_lock_tag(RaftSnapshotLock lock)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, MyDatabaseId, RelationRelationId, InvalidOid, lock);
	return tag;
}

void
raft_ddl_exclude(void)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_DDL);

	(void) LockAcquire(&tag, ShareLock, false, false);
}

void
raft_ddl_lock_begin(void)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_DDL);

	(void) LockAcquire(&tag, RowExclusiveLock, false, false);
}
