/*-------------------------------------------------------------------------
 *
 * recent_locks.c
 *	  Finds the locks that the transaction has taken lately, without looking at all its others.
 *
 * For each partition of the lock table, a process lists its locks in the order in which it has taken
 * them.  So we take a "marker" in each partition, a lock that conflicts with nothing, and later read
 * each list backward as far as its marker.  Remembering the last real lock would not do, since that can
 * be released, and taken again behind newer ones.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/recent_locks.h"

#include "catalog/pg_sequence.h"
#include "miscadmin.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/resowner.h"

/* A transaction with fewer locks than this takes no markers. */
#define MANY_LOCKS	64

/* The locks that are not recent.  While there are none, its field fast_path is NULL. */
static RaftSeenLocks seen;

static int	n_visited;			/* calls of add_row_exclusive() */

/* A RaftLockVisitor that collects the OIDs of this database's relations. */
static List *
add_relation(List *relations, const LOCKTAG *tag, LOCKMASK modes)
{
	return tag->locktag_type == LOCKTAG_RELATION && tag->locktag_field1 == MyDatabaseId ?
		lappend_oid(relations, tag->locktag_field2) : relations;
}

/* Like add_relation(), but only for RowExclusiveLock.  Also counts all locks. */
static List *
add_row_exclusive(List *relations, const LOCKTAG *tag, LOCKMASK modes)
{
	n_visited++;
	return (modes & LOCKBIT_ON(RowExclusiveLock)) != 0 ? add_relation(relations, tag, modes) : relations;
}

/* Passes each recent lock to "visit", as raft_visit_own_locks() does. */
static List *
visit_recent(RaftLockVisitor visit)
{
	return raft_visit_own_locks(visit, seen.fast_path != NULL ? &seen : NULL, false);
}

bool
raft_recent_locks(List **row_exclusive)
{
	n_visited = 0;
	*row_exclusive = visit_recent(add_row_exclusive);
	return raft_reaches(n_visited, MANY_LOCKS);
}

List *
raft_recent_locks_all(void)
{
	return visit_recent(add_relation);
}

/* Sets *tag to a lock in this partition of the lock table, on an object that does not exist. */
static void
choose_marker(LOCKTAG *tag, int partition)
{
	uint16		number = 0;

	do
	{
		SET_LOCKTAG_OBJECT(*tag, MyDatabaseId, SequenceRelationId, InvalidOid, ++number);
	} while ((int) LockHashPartition(LockTagHashCode(tag)) != partition);
}

/*
 * Takes a marker lock in each partition of the lock table, so that no current lock is recent.  The markers
 * belong to the top-level transaction, as the lock of a sequence does, so that ROLLBACK TO leaves them in
 * place.  If an error leaves one missing, all locks of its partition are considered recent.
 */
void
raft_recent_locks_age(void)
{
	ResourceOwner owner = CurrentResourceOwner;

	CurrentResourceOwner = TopTransactionResourceOwner;
	for (int partition = 0; partition < NUM_LOCK_PARTITIONS; partition++)
	{
		LOCKTAG    *marker = &seen.markers[partition];

		if (marker->locktag_field1 != MyDatabaseId)
			choose_marker(marker, partition);
		if (raft_lock_is_held(marker, AccessShareLock))
			(void) LockRelease(marker, AccessShareLock, false);
		(void) LockAcquire(marker, AccessShareLock, false, false);
	}
	CurrentResourceOwner = owner;
	list_free(raft_visit_own_locks(add_relation, &seen, true));
}

void
raft_recent_locks_forget(void)
{
	seen.fast_path = NULL;
}
