/*-------------------------------------------------------------------------
 *
 * locks.c
 *	  Locks that make other sessions wait while a Raft snapshot is being installed.
 *
 * DDL waits while a snapshot is being installed.  An object that was created during the installation, even
 * a temporary one, could get an OID that the snapshot needs, or depend on an object that it removes.
 *
 * A snapshot may have more relations than can be locked: a table with a serial key consists of
 * five, and by default a server has room for about 8,000 locks.  But we can release these locks
 * early.  No other session sees the new relations and files, and the old ones stay unchanged until
 * we commit.  We must only make sure that no session is using the old files when the commit deletes
 * them.  One lock is enough for that: a session cannot open a relation without reading pg_class.
 *
 * Locking pg_class stops the whole database for a moment, and tells a physical standby less than
 * the locks on the individual tables do.  So we keep the locks on the individual relations as long
 * as they fit.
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
#include "util/threshold.h"
#include "utils/catcache.h"
#include "utils/lsyscache.h"
#include "utils/resowner.h"

/*
 * The maximum number of relations that relations_in_use() returns.  One session may have locked
 * thousands, but we need not wait for each: when we get one of these locks, that session's
 * transaction has normally ended and released all the others.
 */
#define LOCKS_PER_ROUND		64

/*
 * Counting or releasing locks takes as long as there are locks.  So raft_locks_release_early() skips one
 * call for each LOCKS_PER_CALL locks that it may hold.
 */
#define LOCKS_PER_CALL		256

/*
 * If a Raft snapshot has so many objects that raft_locks_release_early() releases their locks,
 * that function also resets the catalog caches once in this many calls.  Otherwise their memory
 * would grow with the size of the database's schema.
 */
#define OBJECTS_PER_CACHE_RESET		1000

static ResourceOwner owner = NULL;	/* owns what raft_locks_release_early() releases */
static bool are_too_many = false;	/* true if locks are too many to keep until the commit */
static uint32 n_calls = 0;		/* calls of raft_locks_release_early() */

/* --- DDL --- */

/*
 * Returns the tag of the given database-wide heavyweight lock.  We use object locks on the class
 * pg_class, which cannot collide with PostgreSQL's own locks, since it locks relations with
 * LOCKTAG_RELATION.
 */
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
raft_ddl_readmit(void)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_DDL);

	(void) LockRelease(&tag, ShareLock, false);
}

void
raft_ddl_lock_begin(void)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_DDL);

	(void) LockAcquire(&tag, RowExclusiveLock, false, false);
}

/* --- releasing locks before the commit --- */

void
raft_locks_acquire_maintenance(bool for_session)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_MAINTENANCE);

	(void) LockAcquire(&tag, ExclusiveLock, for_session, false);
}

/*
 * Returns a third of the size of the shared lock table.  The rest is left for other sessions, and for
 * the locks that the snapshot worker takes until it counts again.
 */
static int64
most_locks(void)
{
	return (int64) max_locks_per_xact * (MaxBackends + max_prepared_xacts) / 3;
}

bool
raft_locks_fit(int64 n)
{
	return !raft_exceeds(n, most_locks());
}

void
raft_locks_begin(void)
{
	owner = ResourceOwnerCreate(CurrentResourceOwner, "raft_pg installed objects");
	CurrentResourceOwner = owner;
}

void
raft_locks_expect_too_many(void)
{
	are_too_many = true;
}

/*
 * Releases our ROW EXCLUSIVE locks on sequences, and leaves "owner" as the current resource owner.
 * setval() assigns its lock to TopTransactionResourceOwner, so LockReleaseCurrentOwner() misses
 * it.  sequence.c also remembers that it holds the lock, which ResetSequenceCaches() makes it
 * forget.
 */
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
raft_locks_release_early(void)
{
	n_calls++;
	if (are_too_many &&
		raft_crosses(OBJECTS_PER_CACHE_RESET, n_calls % raft_threshold(OBJECTS_PER_CACHE_RESET) == 0))
		ResetCatalogCaches();
	if (CurrentResourceOwner != owner || n_calls % (raft_threshold(most_locks()) / LOCKS_PER_CALL + 1) != 0)
		return;
	are_too_many = are_too_many || !raft_locks_fit(raft_count_own_locks());
	if (!are_too_many)
		return;
	LockReleaseCurrentOwner(NULL, 0);
	release_sequences();
}

bool
raft_locks_are_too_many(void)
{
	return are_too_many;
}

/* --- before the commit --- */

/*
 * Returns true if some process that already holds the lock with this tag is waiting to acquire it
 * in another mode as well.
 */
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
 * Takes an ACCESS EXCLUSIVE lock on a relation, and avoids one kind of deadlock in doing so.
 *
 * A session that has read the table may be waiting to write it, blocked by our EXCLUSIVE lock.  If
 * we queued for the stronger lock, ProcSleep() would report a deadlock to us at once, whatever
 * deadlock_timeout says, and the whole snapshot would be lost.  So we first wait for that session's
 * transaction with WaitForLockers().  The launcher terminates that session, like any other session
 * that blocks the snapshot worker.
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

/*
 * Returns the OIDs of up to LOCKS_PER_ROUND users' relations that other processes have locked,
 * except temporary ones.  raft_pg's own relations are left out, too.  Cancels the autovacuum
 * workers among these processes.
 */
static List *
relations_in_use(void)
{
	LockData   *locks = GetLockStatusData();
	Oid			own_schema = get_namespace_oid(RAFT_SCHEMA, false);
	List	   *relations = NIL;

	for (int i = 0; !raft_reaches(list_length(relations), LOCKS_PER_ROUND) && i < locks->nelements;
		 i++)
	{
		const LockInstanceData *lock = &locks->locks[i];
		Oid			relation = lock->locktag.locktag_field2;

		if (lock->locktag.locktag_type != LOCKTAG_RELATION || lock->holdMask == 0 ||
			lock->locktag.locktag_field1 != MyDatabaseId || relation < FirstNormalObjectId ||
			lock->pid == MyProcPid || get_rel_namespace(relation) == own_schema ||
			isAnyTempNamespace(get_rel_namespace(relation)))
			continue;

		/*
		 * Cancel an autovacuum worker rather than wait for its lock: it may itself be waiting for
		 * us, to update a row of pg_class that we have deleted.
		 */
		if (raft_process_is_autovacuum(lock->pid))
			(void) kill(lock->pid, SIGINT);
		relations = list_append_unique_oid(relations, relation);
	}
	pfree(locks->locks);
	return relations;
}

/*
 * Makes all sessions of this database discard their relcache entries and cached rows of pg_class.
 * A session processes these invalidation messages as soon as it has locked a relation.  It must
 * then read pg_class to open the relation, and so waits for our lock on that catalog.
 */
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
 * Locks pg_class in ACCESS EXCLUSIVE mode, at a moment when no other session has a lock on a
 * user's permanent or unlogged relation.
 *
 * A session that is in the middle of a transaction may need pg_class to finish, so we must not
 * wait for that session while we hold the lock on pg_class.  If we find relations in use, we
 * therefore unlock pg_class, lock those relations, and try again.  We keep their locks, so that
 * busy sessions eventually all wait for us and the loop ends.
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
