/*-------------------------------------------------------------------------
 *
 * local_prepared.c
 *	  Rolls back the local prepared transactions that are in the applier's way, and makes new ones on the
 *	  leader.
 *
 * Rolling back a local prepared transaction loses nothing: the rows of raft.in_doubt that it has deleted
 * are simply still there.  But its locks are released, so we must raise the write fence, and every stored
 * transaction must have its locks again before the fence is lifted.
 *
 * If we cannot make a local prepared transaction, for whatever reason, the applier itself holds the
 * transaction's locks as session locks, and adds fallback table locks on all tables that the transaction
 * has written.  We call these "kept locks".  PostgreSQL releases session locks when a transaction of the
 * applier aborts, so we raise the fence before that, too.
 *
 * The applier also uses kept locks while one of these tables has an unbuilt key.  The index builder would
 * have to wait for a local prepared transaction's decision, and all sessions that write the table wait for
 * the builder.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/subtrans.h"
#include "replication/indexes/insert.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/order/commit_locks.h"
#include "replication/order/order_shmem.h"
#include "server/group/control.h"
#include "server/tables/role_keys.h"
#include "storage/ipc.h"
#include "storage/procarray.h"
#include "util/assert.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/privileges.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/* A stored transaction that has no local prepared transaction, and whose locks the applier keeps. */
typedef struct Kept
{
	char		gid[GIDSIZE];
	List	   *locks;			/* the applier's session locks for it, as RaftHeldLocks */
	bool		is_missing_key; /* it will get a local prepared transaction once its tables' keys
								 * are built */
	bool		blocks_non_writers; /* blocks_non_writers() is true for one of its locks */
} Kept;

/* All Kept transactions, in TopMemoryContext, and the group that they belong to. */
static List *kept = NIL;
static RaftGroup *kept_for;

/* True while the applier makes a local prepared transaction. */
static bool is_restoring = false;

/* --- shared memory --- */

pg_atomic_uint32 *raft_reserved_xids;

static void
shmem_init(void *memory)
{
	RaftTwoPhase *shared = memory;

	pg_atomic_init_u32(&shared->has_local_prepared, false);
	pg_atomic_init_u32(&shared->must_release, true);
	pg_atomic_init_u64(&shared->fallback_locked_at, 0);
	pg_atomic_init_u64(&shared->serializable_after, 0);
}

static void
init_backends(void *array)
{
	raft_reserved_xids = array;
	for (int i = 0; i < MaxBackends; i++)
		pg_atomic_init_u32(&raft_reserved_xids[i], InvalidTransactionId);
}

/*
 * Makes the applier roll back all local prepared transactions, since a node that starts may have some from
 * its last run.
 */
static void
reset_twophase(RaftGroup *group)
{
	pg_atomic_write_u32(&group->twophase->must_release, true);
}

const RaftGroupPart raft_twophase_part = {
	.pointer = offsetof(RaftGroup, twophase),.size = sizeof(RaftTwoPhase),.init = shmem_init,
	.backend_size = sizeof(pg_atomic_uint32),.init_backends = init_backends,.reset = reset_twophase
};

/* --- what a stored transaction has locked --- */

/* Returns true if a stored transaction has written a table that has an unbuilt key. */
static bool
is_missing_key(const RaftInDoubt *row)
{
	List	   *tables;
	bool		found = false;

	PushActiveSnapshot(GetTransactionSnapshot());	/* access to TOAST needs a snapshot */
	foreach_ptr(const RaftHeldLock, lock, raft_held_locks_decode(row, &tables))
		found |= lock->tag.locktag_type == LOCKTAG_RELATION && lock->mode == RowExclusiveLock &&
		OidIsValid(raft_unbuilt_constraint(lock->tag.locktag_field2));
	PopActiveSnapshot();
	return found;
}

/*
 * Returns true for a lock that the write fence cannot replace, since it blocks more than the writers of
 * this database.  Locks on roles belong to no database.
 */
static bool
blocks_non_writers(const RaftHeldLock *lock)
{
	return lock->tag.locktag_type == LOCKTAG_ADVISORY ||
		(lock->tag.locktag_type == LOCKTAG_OBJECT && !OidIsValid(lock->tag.locktag_field1)) ||
		(lock->tag.locktag_type == LOCKTAG_RELATION && lock->mode == AccessExclusiveLock);
}

/*
 * Returns true if the group needs a Raft snapshot of this node before it can commit, and has stored
 * transactions.  Their decisions wait for the Raft snapshot, so the snapshot must not wait for their locks.
 * Even a weak lock can block the snapshot, through DDL that is queued in between.
 */
static bool
blocks_source(RaftGroup *group)
{
	return raft_group_quorum_awaits_snapshot(group) && raft_in_doubt_list() != NIL;
}

/* --- transactions without a local prepared transaction --- */

static bool
applier_keeps_locks(void)
{
	return kept != NIL;
}

/* Releases the locks of a transaction without a local prepared transaction, and frees it. */
static void
unlock_kept(Kept *transaction)
{
	foreach_ptr(const RaftHeldLock, lock, transaction->locks)
	{
		if (raft_lock_is_held(&lock->tag, lock->mode))
			(void) LockRelease(&lock->tag, lock->mode, true);
	}
	list_free_deep(transaction->locks);
	pfree(transaction);
}

void
raft_kept_locks_release(void)
{
	if (kept != NIL)
		raft_order_raise_fence(kept_for);
	for (; kept != NIL; kept = list_delete_last(kept))
		unlock_kept(llast(kept));
}

static void
release_at_exit(int code, Datum arg)
{
	LWLockReleaseAll();
	raft_kept_locks_release();
}

/* Makes this process take a stored transaction's locks and fallback table locks, as session locks. */
static void
keep_locks(RaftGroup *group, const char *gid, bool is_missing_key)
{
	Kept	   *transaction = MemoryContextAllocZero(TopMemoryContext, sizeof(Kept));
	const RaftInDoubt *row;
	List	   *tables;
	List	   *locks;
	List	   *fallback_locks;

	if (kept_for == NULL)
		before_shmem_exit(release_at_exit, (Datum) 0);
	kept_for = group;
	raft_session_begin();
	PushActiveSnapshot(GetTransactionSnapshot());
	row = raft_in_doubt_find(gid);
	locks = raft_held_locks_decode(row, &tables);
	raft_held_locks_acquire(locks, true);
	foreach_ptr(const RaftHeldLock, lock, locks)
		transaction->blocks_non_writers |= blocks_non_writers(lock);
	fallback_locks = raft_fallback_locks_choose(row->flags, locks, tables, false);
	raft_held_locks_acquire(fallback_locks, true);
	locks = list_concat(fallback_locks, locks);

	MemoryContextSwitchTo(TopMemoryContext);
	strlcpy(transaction->gid, gid, GIDSIZE);
	transaction->is_missing_key = is_missing_key;
	foreach_ptr(const RaftHeldLock, lock, locks)
		transaction->locks = raft_held_locks_add(transaction->locks, &lock->tag, lock->mode);
	kept = lappend(kept, transaction);
	PopActiveSnapshot();
	raft_session_commit();
}

/*
 * Releases the kept locks of the transactions that have been decided.  If one of the others can have a
 * local prepared transaction now, we release all kept locks, so that before_lifting_fence() is called
 * again.  But a waiting session could get one of these locks in between, so we do that only if the raised
 * write fence makes up for each of them.
 */
static void
review_kept_locks(void)
{
	bool		has_key = false;
	bool		may_release = true;
	ListCell   *cell;

	foreach(cell, kept)
	{
		Kept	   *transaction = lfirst(cell);
		const RaftInDoubt *row = raft_in_doubt_find(transaction->gid);

		if (row == NULL)
		{
			kept = foreach_delete_current(kept, cell);
			unlock_kept(transaction);
			continue;
		}
		has_key |= transaction->is_missing_key && !is_missing_key(row);
		may_release &= !transaction->blocks_non_writers;
	}
	if (has_key && may_release)
		raft_kept_locks_release();
}

/* --- rolling local prepared transactions back --- */

void
raft_local_prepared_lock(void)
{
	LOCKTAG		tag = raft_preparing_lock_tag();

	raft_commit_locks_acquire(0, RAFT_COMMIT_LOCKS_ALL);
	(void) LockAcquire(&tag, ShareLock, false, false);
}

void
raft_local_prepared_release(const RaftInDoubt *row)
{
	const RaftPreparedXact *prepared;

	if (row == NULL || !TransactionIdIsValid(row->local_prepared))
		return;
	prepared = raft_prepared_xact_find(row->gid);
	if (prepared != NULL && prepared->xid == row->local_prepared)
	{
		LOCKTAG		tag = raft_gid_lock_tag(row->gid);

		/* Wait for the session that has prepared it, but not for one that decides it. */
		(void) LockAcquire(&tag, AccessShareLock, false, false);
		FinishPreparedTransaction(row->gid, false);
	}
	raft_injection_point("local_prepared_released");
}

/* Raises the write fence and rolls back all local prepared transactions, if any transaction is stored. */
static void
release_all(RaftGroup *group)
{
	List	   *rows;

	pg_atomic_write_u32(&group->twophase->must_release, true);	/* in case of an error */
	(void) pg_atomic_exchange_u32(&group->twophase->has_local_prepared, false);
	rows = raft_in_doubt_list();
	if (rows != NIL)
		raft_order_raise_fence(group);
	foreach_ptr(const RaftInDoubt, row, rows)
		raft_local_prepared_release(row);
	raft_kept_locks_release();
	pg_atomic_write_u32(&group->twophase->must_release, false);
}

/*
 * Rolls back the local prepared transactions that are in the way of the applier's next batch: all of them
 * at the first entry of a term, and otherwise each one whose decision the applier must execute.  We do so
 * in a separate transaction, because FinishPreparedTransaction() would confuse the statistics of the
 * batch's own.
 */
static void
before_batch(RaftGroup *group, const RaftBatch *batch)
{
	MemoryContext context = CurrentMemoryContext;
	bool		releases_all = pg_atomic_read_u32(&group->twophase->must_release);
	bool		has_local_prepared = pg_atomic_read_u32(&group->twophase->has_local_prepared);
	List	   *gids = NIL;

	for (int i = 0; i < batch->n && has_local_prepared; i++)
	{
		const RaftBatchEntry *item = &batch->entries[i];

		if (item->entry.kind == RAFT_ENTRY_NOOP || item->skipped_by != 0)
			releases_all = true;
		else if (raft_twophase_decided_gid(&item->entry) != NULL &&
				 (item->xid == 0 || TransactionIdIsInProgress((TransactionId) item->xid)))
			gids = lappend(gids, unconstify(char *, raft_twophase_decided_gid(&item->entry)));
	}
	if (!releases_all && gids == NIL)
		return;
	raft_session_begin();
	if (releases_all)
		release_all(group);
	foreach_ptr(const char, gid, gids)
		raft_local_prepared_release(raft_in_doubt_find(gid));
	raft_session_commit();
	MemoryContextSwitchTo(context);
}

/*
 * Implements RaftTwoPhaseHooks.review_locks: releases the locks of decided transactions, and those that
 * would block a Raft snapshot.
 */
static void
review_locks(RaftGroup *group)
{
	MemoryContext context = CurrentMemoryContext;

	if (kept == NIL && !raft_group_quorum_awaits_snapshot(group))
		return;
	raft_session_begin();
	if (blocks_source(group))
		release_all(group);
	review_kept_locks();
	raft_session_commit();
	MemoryContextSwitchTo(context);
}

/*
 * Rolls back all local prepared transactions before a Raft snapshot is installed.  Our locks wait for sessions
 * that are making or committing one, and the raised fence admits no others.  The applier, which the
 * caller has suspended, releases its kept locks when it wakes up.
 */
static void
before_install(RaftGroup *group)
{
	MemoryContext context = CurrentMemoryContext;

	StartTransactionCommand();
	if (raft_in_doubt_list() != NIL)
	{
		raft_order_raise_fence(group);
		raft_group_wake(group, RAFT_WORKER_APPLIER);
		raft_local_prepared_lock();
		release_all(group);
	}
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

/*
 * Implements RaftTwoPhaseHooks.unblock_applier.  A local prepared transaction may be what blocks the
 * applier, so we tell the applier to roll back all of them, and return true.  While that request is
 * pending, we return false.
 */
static bool
unblock_applier(RaftGroup *group)
{
	return pg_atomic_read_u32(&group->twophase->has_local_prepared) &&
		!pg_atomic_exchange_u32(&group->twophase->must_release, true);
}

/* --- making local prepared transactions --- */

/*
 * Returns true if another local prepared transaction has changed this row.  In a table without a key, two
 * transactions may each have changed one of several equal rows.  If a session has changed the row, we
 * return false, and so wait for it: it cannot commit anyway.
 */
static bool
row_is_taken(HeapTupleHeader row)
{
	TransactionId xid;

	if (!is_restoring || HEAP_XMAX_IS_LOCKED_ONLY(row->t_infomask))
		return false;
	xid = HeapTupleHeaderGetUpdateXid(row);
	return TransactionIdIsInProgress(xid) &&
		BackendXidGetPid(SubTransGetTopmostTransaction(xid)) == 0;
}

/*
 * Does what the applier must do before it writes the tables of a stored transaction.  We use a separate
 * transaction, because a local prepared transaction would keep the exclusive locks that this work needs.
 */
static void
prepare_tables(const char *gid)
{
	List	   *tables;

	raft_session_begin();
	PushActiveSnapshot(GetTransactionSnapshot());
	(void) raft_held_locks_decode(raft_in_doubt_find(gid), &tables);
	foreach_ptr(const RaftWrittenTable, written, tables)
	{
		Relation	table = try_relation_open(written->oid, AccessShareLock);

		if (table == NULL)
			continue;			/* the transaction creates it */
		raft_invalid_switch_off(table);
		relation_close(table, NoLock);
	}
	PopActiveSnapshot();
	raft_session_commit();
}

/*
 * Makes a local prepared transaction: takes the transaction's locks, applies it, adds fallback table locks,
 * and prepares it.
 */
static void
restore_transaction(const void *gid, const ErrorData *failure)
{
	RaftBatchRun run = {.targets.will_prepare = true};
	const RaftInDoubt *row;
	List	   *tables;
	List	   *locks;
	Oid			owner;

	prepare_tables(gid);
	raft_session_begin();
	if (list_length(raft_prepared_xacts()) >= max_prepared_xacts)
		ereport(ERROR,
				(errcode(ERRCODE_OUT_OF_MEMORY),
				 errmsg("\"max_prepared_transactions\" (%d) leaves no room for it",
						max_prepared_xacts)));
	PushActiveSnapshot(GetTransactionSnapshot());
	raft_force_write_counts();
	raft_stack_extend(true);
	row = raft_in_doubt_find(gid);
	raft_assert(row != NULL && !TransactionIdIsValid(row->local_prepared));
	owner = raft_role_by_key(row->owner, NULL);
	locks = raft_held_locks_decode(row, &tables);
	raft_held_locks_acquire(locks, false);
	(void) raft_twophase_apply_stored(&run, gid);
	raft_targets_close(&run.targets);
	raft_held_locks_acquire(raft_fallback_locks_choose(row->flags, locks, tables, true), false);
	raft_held_locks_release_catalogs();
	raft_held_locks_acquire(locks, false);	/* again: the client may have locked some of those
											 * catalogs */
	PopActiveSnapshot();
	raft_injection_point("local_prepared_applied");
	raft_prepare_as_user(OidIsValid(owner) ? owner : GetUserId(), gid);
}

/*
 * Calls restore_transaction() and returns true.  After an error, logs a warning and returns false.  If the
 * error was the cancel that follows unblock_applier(), we replace its message, which would blame a user.
 */
static bool
try_restore(RaftGroup *group, const char *gid)
{
	ErrorData  *error;

	is_restoring = true;
	error = raft_maintenance_attempt(restore_transaction, gid, NULL);
	is_restoring = false;
	raft_stack_extend(false);
	if (error == NULL)
		return true;
	raft_inserter_forget();
	if (error->sqlerrcode == ERRCODE_QUERY_CANCELED && pg_atomic_read_u32(&group->twophase->must_release))
		error->message = pstrdup("another prepared transaction has a conflicting lock");
	ereport(WARNING,
			(errcode(error->sqlerrcode),
			 errmsg("could not restore the row locks of prepared transaction \"%s\": %s", gid,
					error->message),
			 errdetail("Until it is committed or rolled back, nobody can write the tables that it has changed.")));
	return false;
}

/*
 * Returns those of the stored transactions that have no local prepared transaction, and must not get one
 * yet, because they have written a table with an unbuilt key.
 */
static List *
find_keyless(const List *rows)
{
	List	   *keyless = NIL;

	foreach_ptr(RaftInDoubt, row, rows)
	{
		if (!TransactionIdIsValid(row->local_prepared) && raft_unbuilt_list() != NIL && is_missing_key(row))
			keyless = lappend(keyless, row);
	}
	return keyless;
}

/*
 * Gives each of these stored transactions its locks.  Kept locks come last, because
 * AtPrepare_Locks() refuses an object that the session has locked, too.
 *
 * If one local prepared transaction blocks the making of another, the launcher cancels us.  The second
 * transaction then does without one, and the first need not be rolled back.  But if the local prepared
 * transaction also blocks the kept locks, the applier fails.  Its next attempt makes no local prepared
 * transactions, and only keeps locks, since a process cannot block itself.
 */
static void
restore_all(RaftGroup *group, const List *rows, const List *keyless)
{
	static bool was_blocked = false;
	bool		has_fallback_locks = false;
	List	   *without_local_prepared = NIL;

	foreach_ptr(RaftInDoubt, row, rows)
	{
		pg_atomic_write_u32(&group->twophase->has_local_prepared, true);
		if (!TransactionIdIsValid(row->local_prepared) &&
			(was_blocked || list_member_ptr(keyless, row) || !try_restore(group, row->gid)))
			without_local_prepared = lappend(without_local_prepared, row);
		pg_atomic_write_u32(&group->twophase->must_release, false);
		has_fallback_locks |= !row->is_original;
		raft_injection_point("local_prepared_restored");
	}
	was_blocked = true;			/* in case of an error */
	foreach_ptr(const RaftInDoubt, row, without_local_prepared)
		keep_locks(group, row->gid, list_member_ptr(keyless, row));
	was_blocked = false;
	if (has_fallback_locks)
		pg_atomic_write_u64(&group->twophase->fallback_locked_at, raft_now());
}

/* Implements RaftTwoPhaseHooks.before_lifting_fence.  blocks_source() says why it may refuse. */
static bool
before_lifting_fence(RaftGroup *group)
{
	MemoryContext context = raft_context_enter("raft_pg local prepared transactions");
	List	   *keyless;
	List	   *rows;
	bool		may_lift;

	raft_assert(raft_order_fence(group) == RAFT_FENCE_RAISED);
	raft_kept_locks_release();
	raft_session_begin();
	MemoryContextSwitchTo(context);
	may_lift = !blocks_source(group);
	if (!may_lift || pg_atomic_read_u32(&group->twophase->must_release))
		release_all(group);
	rows = raft_in_doubt_list();
	keyless = find_keyless(rows);
	raft_session_commit();
	MemoryContextSwitchTo(context);
	raft_drain_forget_prepared(group);
	foreach_ptr(const RaftInDoubt, row, rows)
		raft_drain_note_prepared(group, row->gid, false);
	if (may_lift)
		restore_all(group, rows, keyless);
	raft_context_leave(context);
	return may_lift;
}

const RaftTwoPhaseHooks raft_twophase_callbacks = {
	raft_twophase_apply, raft_twophase_complete_entry, before_batch, review_locks,
	before_lifting_fence, raft_kept_locks_release, before_install, applier_keeps_locks,
	row_is_taken, unblock_applier
};
