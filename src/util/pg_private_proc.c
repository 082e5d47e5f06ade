/*-------------------------------------------------------------------------
 *
 * pg_private_proc.c
 *	  The part of pg_private.c that is about PGPROC and the lock table.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

#include "miscadmin.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/procarray.h"

/* --- locks --- */

/* Our locks in PGPROC.  16 changed the type of its lists; since 18 the fast path has groups. */
#if PG_VERSION_NUM >= 160000
#define RaftLockLink				dlist_node
#define raft_lock_list(partition)	(&MyProc->myProcLocks[partition].head)
#else
#define RaftLockLink				SHM_QUEUE
#define raft_lock_list(partition)	(&MyProc->myProcLocks[partition])
#endif
#if PG_VERSION_NUM >= 180000
#define RAFT_FAST_PATH_GROUPS		FastPathLockGroupsPerBackend
#define RAFT_FAST_PATH_SLOTS		FP_LOCK_SLOTS_PER_GROUP
#define raft_fast_path_bits(group)	(MyProc->fpLockBits[group])
#else
#define RAFT_FAST_PATH_GROUPS		1
#define RAFT_FAST_PATH_SLOTS		FP_LOCK_SLOTS_PER_BACKEND
#define raft_fast_path_bits(group)	(MyProc->fpLockBits)
#endif

/* Each slot of the fast path has a bit for each of the three weakest modes. */
#define BITS_PER_SLOT		3
#define ROW_EXCLUSIVE_BIT	(RowExclusiveLock - AccessShareLock)

/* Appends the relations that FastPathGrantRelationLock() has locked in ROW EXCLUSIVE mode. */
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

/* Appends those that SetupLockInTable() has linked to our PGPROC, in one partition of the table. */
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

/*
 * PostgreSQL hides a process's own table of locks, and GetLockStatusData() copies those of the
 * whole server.  So we read our PGPROC.  Relies on FastPathTransferRelationLocks(), by which others
 * move our locks from the fast path to the partitions, but never back.
 */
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

/* Relies on the same lists, which LockReleaseAll() walks, too. */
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
 * Dropping a table takes at least three locks, and four more for its capture triggers.  Relies on
 * ShmemInitHash(), whose table grows into any shared memory that nobody has claimed.
 */
void
raft_locks_shmem_request(void)
{
	RequestAddinShmemSpace(mul_size(raft_lock_table_size(), 2));
}

/* Relies on ProcSleep(), which sets both fields.  We read them without a lock, as a hint. */
bool
raft_process_waits(int pid, TimestampTz *since)
{
	PGPROC	   *proc = pid == 0 ? NULL : BackendPidGetProc(pid);

	if (proc == NULL || proc->waitLock == NULL)
		return false;
	*since = (TimestampTz) pg_atomic_read_u64(&proc->waitStart);
	return true;
}

/* --- processes --- */

/* Sets or clears one of our statusFlags, and its copy in ProcGlobal, as vacuum_rel() does. */
static void
set_status_flag(uint8 flag, bool on)
{
	LWLockAcquire(ProcArrayLock, LW_EXCLUSIVE);
	MyProc->statusFlags = on ? MyProc->statusFlags | flag : MyProc->statusFlags & ~flag;
	ProcGlobal->statusFlags[MyProc->pgxactoff] = MyProc->statusFlags;
	LWLockRelease(ProcArrayLock);
}

/* Relies on ProcSleep(), which cancels a process with PROC_IS_AUTOVACUUM that blocks another. */
void
raft_yield_like_autovacuum(bool on)
{
	set_status_flag(PROC_IS_AUTOVACUUM, on);
}

bool
raft_process_is_autovacuum(int pid)
{
	PGPROC	   *proc = BackendPidGetProc(pid);

	return proc != NULL && (proc->statusFlags & PROC_IS_AUTOVACUUM) != 0;
}

/* Relies on WaitForOlderSnapshots(), and on ProcArrayEndTransaction(), which clears the flag. */
void
raft_let_index_builds_pass(void)
{
	set_status_flag(PROC_IN_SAFE_IC, true);
}

/* Relies on InitTempTableNamespace(), which sets the field for checkTempNamespaceStatus(). */
int
raft_temp_schema_user(Oid schema)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		int			pid = proc->pid;

		if (pid != 0 && proc->databaseId == MyDatabaseId && proc->tempNamespaceId == schema)
			return pid;
	}
	return 0;
}
