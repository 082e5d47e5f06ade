/*-------------------------------------------------------------------------
 *
 * pg_private_locks.c
 *	  Uses of PostgreSQL's private state of locks and processes.
 *
 * The rules at the top of pg_private.c apply.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

#include "miscadmin.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "util/table_storage.h"
#include "utils/memutils.h"

/* --- locks --- */

/*
 * Access to the locks that this process has in its PGPROC.  PostgreSQL 16 changed the type of the
 * lists, and since 18 the fast-path slots are divided into groups.
 */
#if PG_VERSION_NUM >= 160000
typedef dlist_node RaftLockLink;
#define raft_lock_list(partition)	(&MyProc->myProcLocks[partition].head)
#else
typedef SHM_QUEUE RaftLockLink;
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

/* In fpLockBits, each fast-path slot has one bit for each of the three weakest lock modes. */
#define BITS_PER_SLOT		3

/* Visits the locks that FastPathGrantRelationLock() has recorded for this process. */
static pg_attribute_always_inline List *
visit_fast_path(RaftLockVisitor visit, List *result, Oid *seen, bool remember)
{
	LWLockAcquire(&MyProc->fpInfoLock, LW_SHARED);
	for (int group = 0; group < RAFT_FAST_PATH_GROUPS; group++)
	{
		int			slot = group * RAFT_FAST_PATH_SLOTS;

		for (uint64 bits = raft_fast_path_bits(group); bits != 0; bits >>= BITS_PER_SLOT, slot++)
		{
			LOCKTAG		tag;

			if (bits % (1 << BITS_PER_SLOT) == 0 || (seen != NULL && seen[slot] == MyProc->fpRelId[slot]))
				continue;
			SET_LOCKTAG_RELATION(tag, MyDatabaseId, MyProc->fpRelId[slot]);
			result = visit(result, &tag, (bits % (1 << BITS_PER_SLOT)) << AccessShareLock);
			if (remember)
				seen[slot] = MyProc->fpRelId[slot];
		}
	}
	LWLockRelease(&MyProc->fpInfoLock);
	return result;
}

/*
 * Visits this process's locks in one partition of the shared lock table, from the newest back to
 * "marker", which can be NULL.  SetupLockInTable() appends each new PROCLOCK to a list in its PGPROC.
 */
static pg_attribute_always_inline List *
visit_partition(RaftLockVisitor visit, List *result, int partition, const LOCKTAG *marker)
{
	RaftLockLink *head = raft_lock_list(partition);

	if (head->next == head)
		return result;
	LWLockAcquire(LockHashPartitionLockByIndex(partition), LW_SHARED);
	for (RaftLockLink *link = head->prev; link != head; link = link->prev)
	{
		const PROCLOCK *held = (const PROCLOCK *) ((char *) link - offsetof(PROCLOCK, procLink));

		if (marker != NULL && memcmp(&held->tag.myLock->tag, marker, sizeof(LOCKTAG)) == 0)
			break;
		result = visit(result, &held->tag.myLock->tag, held->holdMask);
	}
	LWLockRelease(LockHashPartitionLockByIndex(partition));
	return result;
}

/*
 * Visits all heavyweight locks of this process.  It is inlined with its visitor, since each commit
 * needs it.
 *
 * PostgreSQL does not export a process's table of local locks, and GetLockStatusData() copies the
 * locks of the whole server.  So we read our PGPROC.  Other processes can move our locks from the
 * fast path to the shared table (FastPathTransferRelationLocks()), but never back, so we miss none
 * if we read the fast path first.
 */
static pg_attribute_always_inline List *
visit_locks(RaftLockVisitor visit, RaftSeenLocks *seen, bool remember)
{
	List	   *result = visit_fast_path(visit, NIL, seen == NULL ? NULL : seen->fast_path, remember);

	for (int partition = 0; partition < NUM_LOCK_PARTITIONS; partition++)
		result = visit_partition(visit, result, partition, seen == NULL ? NULL : &seen->markers[partition]);
	return result;
}

List *
raft_visit_own_locks(RaftLockVisitor visit, RaftSeenLocks *seen, bool remember)
{
	if (remember && seen->fast_path == NULL)
		seen->fast_path = MemoryContextAllocZero(TopTransactionContext,
												 RAFT_FAST_PATH_GROUPS * RAFT_FAST_PATH_SLOTS * sizeof(Oid));
	return visit_locks(visit, seen, remember);
}

/*
 * Finds out whether the session, the transaction or both hold a lock.  We acquire each mode once more, to get its
 * LOCALLOCK.  LockAcquireExtended() records a session lock there without a resource owner.
 */
void
raft_lock_owners(const LOCKTAG *tag, bool *of_session, bool *of_transaction)
{
	*of_session = *of_transaction = false;
	for (LOCKMODE mode = AccessShareLock; mode <= AccessExclusiveLock; mode++)
	{
		LOCALLOCK  *local;

		if (!raft_lock_is_held(tag, mode))
			continue;
		(void) raft_lock_acquire_local(tag, mode, &local);
		(void) LockRelease(tag, mode, false);
		for (int i = 0; i < local->numLockOwners; i++)
		{
			*of_session |= local->lockOwners[i].owner == NULL;
			*of_transaction |= local->lockOwners[i].owner != NULL;
		}
	}
}

static inline List *
add_row_exclusive(List *relations, const LOCKTAG *tag, LOCKMASK modes)
{
	return (modes & LOCKBIT_ON(RowExclusiveLock)) != 0 && tag->locktag_type == LOCKTAG_RELATION &&
		tag->locktag_field1 == MyDatabaseId ?
		lappend_oid(relations, tag->locktag_field2) : relations;
}

List *
raft_row_exclusive_locks(void)
{
	List	   *relations = visit_locks(add_row_exclusive, NULL, false);

	list_sort(relations, list_oid_cmp);
	list_deduplicate_oid(relations);
	return relations;
}

/*
 * Counts this process's entries in the shared lock table, by walking the lists in its PGPROC as
 * LockReleaseAll() does.
 */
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
 * Requests spare shared memory of twice the lock table's size.
 *
 * Dropping a table takes at least three locks, and four more for its capture triggers.  Relies on
 * ShmemInitHash(), whose table grows into any shared memory that nobody has claimed.
 */
void
raft_locks_shmem_request(void)
{
	RequestAddinShmemSpace(mul_size(raft_lock_table_size(), 2));
}

/*
 * Returns true if the process is waiting for a heavyweight lock.  Relies on ProcSleep(), which sets
 * waitLock and waitStart.  We read them without a lock, so the result is only a hint.
 */
bool
raft_process_waits(int pid, TimestampTz *since)
{
	PGPROC	   *proc = pid == 0 ? NULL : BackendPidGetProc(pid);

	if (proc == NULL || proc->waitLock == NULL)
		return false;
	*since = (TimestampTz) pg_atomic_read_u64(&proc->waitStart);
	return true;
}

/*
 * Looks for a process that waits to lock the relation exclusively.  Relies on ProcSleep(), which
 * sets waitLock and waitLockMode.  We take no lock, which is safe because the memory of a LOCK is
 * only ever reused for another one.
 */
bool
raft_relation_is_awaited(Oid relation)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		const LOCK *lock = proc->waitLock;

		if (lock != NULL && proc->waitLockMode == AccessExclusiveLock &&
			proc->databaseId == MyDatabaseId && lock->tag.locktag_type == LOCKTAG_RELATION &&
			lock->tag.locktag_field2 == relation)
			return true;
	}
	return false;
}

/* --- processes --- */

/*
 * Sets or clears a flag in MyProc->statusFlags, and its copy in ProcGlobal, as vacuum_rel() does.
 */
static void
set_status_flag(uint8 flag, bool on)
{
	LWLockAcquire(ProcArrayLock, LW_EXCLUSIVE);
	MyProc->statusFlags = on ? MyProc->statusFlags | flag : MyProc->statusFlags & ~flag;
	ProcGlobal->statusFlags[MyProc->pgxactoff] = MyProc->statusFlags;
	LWLockRelease(ProcArrayLock);
}

/*
 * Sets or clears PROC_IS_AUTOVACUUM, so that ProcSleep() cancels us when we block another backend.
 */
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

/*
 * Sets PROC_IN_SAFE_IC, so that WaitForOlderSnapshots() ignores this transaction.  Relies on
 * ProcArrayEndTransaction(), which clears the flag.
 */
void
raft_let_index_builds_pass(void)
{
	set_status_flag(PROC_IN_SAFE_IC, true);
}

/*
 * Returns the pid of the process that uses this temporary schema, or 0.  Relies on
 * InitTempTableNamespace(), which sets PGPROC.tempNamespaceId for checkTempNamespaceStatus().
 */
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
