/*-------------------------------------------------------------------------
 *
 * locks.c
 *	  Which relations this process has locked, and room for more locks.
 *
 * PostgreSQL hides a process's own table of locks, and GetLockStatusData() copies those of the
 * whole server.  So we read our PGPROC, which takes time only for the locks that we hold.
 *
 *-------------------------------------------------------------------------
 */
#include "util/locks.h"

#include "miscadmin.h"
#include "storage/lock.h"
#include "storage/proc.h"

/* Each slot of the fast path has a bit for each of the three weakest modes. */
#define BITS_PER_SLOT		3
#define ROW_EXCLUSIVE_BIT	(RowExclusiveLock - AccessShareLock)

static List *
add_fast_path(List *relations)
{
	LWLockAcquire(&MyProc->fpInfoLock, LW_SHARED);
	for (int group = 0; group < RAFT_FAST_PATH_GROUPS; group++)
	{
		int			slot = group * RAFT_FAST_PATH_SLOTS;

		for (uint64 bits = raft_fast_path_bits(group); bits != 0; bits >>= BITS_PER_SLOT, slot++)
		{
			if ((bits >> ROW_EXCLUSIVE_BIT & 1) != 0)
				relations = lappend_oid(relations, MyProc->fpRelId[slot]);
		}
	}
	LWLockRelease(&MyProc->fpInfoLock);
	return relations;
}

static List *
add_partition(List *relations, int partition)
{
	RaftLockLink *head = raft_lock_list(partition);

	if (head->next == head)
		return relations;
	LWLockAcquire(LockHashPartitionLockByIndex(partition), LW_SHARED);
	for (RaftLockLink *link = head->next; link != head; link = link->next)
	{
		const PROCLOCK *held = (const PROCLOCK *) ((char *) link - offsetof(PROCLOCK, procLink));
		const LOCKTAG *tag = &held->tag.myLock->tag;

		if (tag->locktag_type == LOCKTAG_RELATION && tag->locktag_field1 == MyDatabaseId &&
			(held->holdMask & LOCKBIT_ON(RowExclusiveLock)) != 0)
			relations = lappend_oid(relations, tag->locktag_field2);
	}
	LWLockRelease(LockHashPartitionLockByIndex(partition));
	return relations;
}

/* Other processes move our locks from the fast path to the partitions, but never back. */
List *
raft_row_exclusive_locks(void)
{
	List	   *relations = add_fast_path(NIL);

	for (int partition = 0; partition < NUM_LOCK_PARTITIONS; partition++)
		relations = add_partition(relations, partition);
	list_sort(relations, list_oid_cmp);
	list_deduplicate_oid(relations);
	return relations;
}

int
raft_count_own_locks(void)
{
	int			n = 0;

	for (int partition = 0; partition < NUM_LOCK_PARTITIONS; partition++)
	{
		RaftLockLink *head = raft_lock_list(partition);

		LWLockAcquire(LockHashPartitionLockByIndex(partition), LW_SHARED);
		for (RaftLockLink *link = head->next; link != head; link = link->next)
			n++;
		LWLockRelease(LockHashPartitionLockByIndex(partition));
	}
	return n;
}

/*
 * Dropping a table takes at least three locks, and four more for its capture triggers.  DDL also
 * locks names.  PostgreSQL's lock table grows into any shared memory that nobody has claimed.
 */
void
raft_locks_shmem_request(void)
{
	RequestAddinShmemSpace(mul_size(raft_lock_table_size(), 2));
}
