/*-------------------------------------------------------------------------
 *
 * locks.c
 *	  Keeps other sessions out of the way of a snapshot, however many relations it has.
 *
 * All DDL waits while a snapshot is installed.  An object that is created meanwhile, even a
 * temporary one, could get an OID that the snapshot needs, or depend on what it removes.
 *
 * A table with a serial key is five relations, and by default a server has room for some 8,000
 * locks.  But we can do without them.  No other session sees the new relations and files, and the
 * old ones stay as they are until we commit.  Only the commit, which deletes the old files, must
 * not meet a session that uses them.  One lock can ensure that: without reading pg_class, no
 * session can open a relation.
 *
 * That lock stops the whole database for a moment, and a physical standby learns less from it than
 * from those of the tables.  So we keep the usual locks as long as they fit.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/locks.h"

#include <signal.h>

#include "access/transam.h"
#include "access/twophase.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "storage/sinval.h"
#include "util/pg_private.h"
#include "utils/catcache.h"
#include "utils/lsyscache.h"
#include "utils/resowner.h"

/* A session may have thousands of locks, and the first one for which we wait ends them all. */
#define LOCKS_PER_ROUND		64

/* The cached rows of the catalogs would also grow with the number of objects. */
#define STEPS_PER_CACHE		1000

static ResourceOwner owner = NULL;	/* of the locks that may be shed */
static bool are_shed = false;
static uint32 n_shed = 0;

/* --- DDL --- */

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

/* --- shedding --- */

/* We leave two thirds to other sessions, and to our own largest statement. */
bool
raft_locks_fit(int64 n)
{
	return n <= (int64) max_locks_per_xact * (MaxBackends + max_prepared_xacts) / 3;
}

void
raft_locks_begin(void)
{
	owner = ResourceOwnerCreate(CurrentResourceOwner, "raft_pg installed objects");
	CurrentResourceOwner = owner;
}

void
raft_locks_give_up(void)
{
	are_shed = true;
}

/* PostgreSQL locks a sequence for the whole transaction, and remembers that in its cache. */
static void
release_sequences(void)
{
	List	   *relations = raft_row_exclusive_locks();

	CurrentResourceOwner = TopTransactionResourceOwner;
	foreach_oid(relation, relations)
	{
		if (get_rel_relkind(relation) == RELKIND_SEQUENCE)
			UnlockRelationOid(relation, RowExclusiveLock);
	}
	CurrentResourceOwner = owner;
	ResetSequenceCaches();
	list_free(relations);
}

void
raft_locks_shed(void)
{
	if (CurrentResourceOwner != owner)
		return;
	are_shed = are_shed || !raft_locks_fit(raft_count_own_locks());
	if (!are_shed)
		return;
	LockReleaseCurrentOwner(NULL, 0);
	release_sequences();
	if (++n_shed % STEPS_PER_CACHE == 0)
		ResetCatalogCaches();
}

bool
raft_locks_are_shed(void)
{
	return are_shed;
}

/* --- before the commit --- */

/* Does another process hold a lock on this relation, and wait for a stronger one? */
static bool
is_being_upgraded(const LOCKTAG *tag)
{
	LockData   *locks = GetLockStatusData();
	bool		found = false;

	for (int i = 0; i < locks->nelements && !found; i++)
		found = memcmp(&locks->locks[i].locktag, tag, sizeof(LOCKTAG)) == 0 &&
			locks->locks[i].holdMask != 0 && locks->locks[i].waitLockMode != NoLock;
	pfree(locks->locks);
	return found;
}

/*
 * A reader may already be waiting for us, to write the table.  ProcSleep() would then report that
 * deadlock to us at once, whatever deadlock_timeout says, and the whole snapshot would be lost.  So
 * we wait for the reader's transaction, which the launcher ends like any other that blocks us.
 */
void
raft_locks_exclude(Oid relation)
{
	LOCKTAG		tag;

	if (ConditionalLockRelationOid(relation, AccessExclusiveLock))
		return;
	SET_LOCKTAG_RELATION(tag, MyDatabaseId, relation);
	while (is_being_upgraded(&tag))
		WaitForLockers(tag, AccessExclusiveLock, false);
	LockRelationOid(relation, AccessExclusiveLock);
}

/* It may be waiting for our transaction, to update a row of pg_class that we have deleted. */
static void
cancel_if_autovacuum(int pid)
{
	if (raft_process_is_autovacuum(pid))
		(void) kill(pid, SIGINT);
}

/* Returns some of the relations that other sessions have locked. */
static List *
relations_in_use(void)
{
	LockData   *locks = GetLockStatusData();
	Oid			own_schema = get_namespace_oid(RAFT_SCHEMA, false);
	List	   *relations = NIL;

	for (int i = 0; i < locks->nelements && list_length(relations) < LOCKS_PER_ROUND; i++)
	{
		const LockInstanceData *lock = &locks->locks[i];
		Oid			relation = lock->locktag.locktag_field2;

		if (lock->locktag.locktag_type != LOCKTAG_RELATION || lock->holdMask == 0 ||
			lock->locktag.locktag_field1 != MyDatabaseId || relation < FirstNormalObjectId ||
			lock->pid == MyProcPid || get_rel_namespace(relation) == own_schema ||
			isAnyTempNamespace(get_rel_namespace(relation)))
			continue;
		cancel_if_autovacuum(lock->pid);
		relations = list_append_unique_oid(relations, relation);
	}
	pfree(locks->locks);
	return relations;
}

/* A session reads these messages when it has locked a relation, and then needs pg_class. */
static void
empty_caches(void)
{
	SharedInvalidationMessage messages[] = {
		{.cat = {.id = SHAREDINVALCATALOG_ID,.dbId = MyDatabaseId,.catId = RelationRelationId}},
		{.rc = {.id = SHAREDINVALRELCACHE_ID,.dbId = MyDatabaseId,.relId = InvalidOid}}
	};

	SendSharedInvalidMessages(messages, lengthof(messages));
}

/*
 * A session that is at work needs pg_class to finish, so we must not wait for it behind that lock.
 * We keep the locks for which we have waited, so that busy sessions end up waiting for these.
 */
void
raft_locks_close_database(void)
{
	List	   *in_use = relations_in_use();

	for (;;)
	{
		foreach_oid(relation, in_use)
			raft_locks_exclude(relation);
		LockRelationOid(RelationRelationId, AccessExclusiveLock);
		empty_caches();
		in_use = relations_in_use();
		if (in_use == NIL)
			return;
		UnlockRelationOid(RelationRelationId, AccessExclusiveLock);
	}
}
