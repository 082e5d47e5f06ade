/*-------------------------------------------------------------------------
 *
 * fallback_locks.c
 *	  Fallback table locks, which protect the rows that a prepared transaction may have locked on an earlier
 *	  leader.
 *
 * PostgreSQL keeps row locks in the tuples, and has no list of them.  When a new leader makes a local
 * prepared transaction, that gets the locks on the rows that it changes.  But we cannot know which rows the
 * client has only locked, as by SELECT FOR UPDATE, nor its predicate locks.  In their place, the
 * transaction takes a fallback table lock on the whole table.
 *
 * A fallback table lock is an object lock in ShareLock mode.  So two of them never conflict, whereas real
 * table locks would.  A session "passes" a fallback table lock by taking a conflicting lock and releasing
 * it at once.  The session need not keep its lock, since its commit fails if new fallback table locks have
 * been taken after it has passed.
 *
 *-------------------------------------------------------------------------
 */
#include "twophase/internal.h"

#include "access/parallel.h"
#include "access/relation.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "executor/executor.h"
#include "logical/subscriptions/subscriptions.h"
#include "replication/commit/fence.h"
#include "replication/ddl/ddl_statements.h"
#include "replication/indexes/writers.h"
#include "replication/logicalworker.h"
#include "replication/order/order_shmem.h"
#include "replication/writeset/capture.h"
#include "replication/writeset/identity.h"
#include "server/proposal/read.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "util/pg_private.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

/*
 * What a fallback table lock prevents sessions from doing.  The value is the objsubid of a lock on class
 * pg_class, which PostgreSQL never uses.  InvalidOid in place of a table stands for the database.
 */
typedef enum FallbackLock
{
	FALLBACK_LOCK_ANY = 100,	/* nothing: it only says that the database has fallback table locks */
	FALLBACK_LOCK_UPDATE,		/* updating, deleting, and locking other than FOR KEY SHARE */
	FALLBACK_LOCK_KEY_SHARE,	/* FOR KEY SHARE, as by the check of a foreign key */
	FALLBACK_LOCK_WRITE,		/* any change; for the database, DDL */
	FALLBACK_LOCK_SERIALIZABLE	/* any use in a SERIALIZABLE transaction */
} FallbackLock;

/* What we know about the last transaction that has written or locked rows. */
static struct
{
	LocalTransactionId id;
	uint64		fallback_locked_at; /* RaftTwoPhase.fallback_locked_at when it first did so */
	int			flags;			/* the result of raft_fallback_locks_flags() */
}			transaction;

/*
 * The value of RaftTwoPhase.fallback_locked_at for which this session has found that all fallback table
 * locks are gone.
 */
static uint64 gone_since = 0;

static LOCKTAG
tag_of(Oid database, Oid table, FallbackLock fallback_lock)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, database, RelationRelationId, table, fallback_lock);
	return tag;
}

/* --- which fallback table locks a transaction needs --- */

/*
 * Appends a fallback table lock to the list.  For a partition we also lock its ancestors, because a query
 * does not list the partitions to which it routes rows, only the root.
 */
static List *
add_fallback_lock(List *fallback_locks, Oid table, FallbackLock fallback_lock)
{
	LOCKTAG		tag = tag_of(MyDatabaseId, table, fallback_lock);

	if (get_rel_relispartition(table))
		fallback_locks = add_fallback_lock(fallback_locks, get_partition_parent(table, true), fallback_lock);
	return raft_held_locks_add(fallback_locks, &tag, ShareLock);
}

/* Appends the fallback table locks that stand for FOR UPDATE on all rows of a table. */
static List *
add_for_update(List *fallback_locks, Oid table)
{
	return add_fallback_lock(add_fallback_lock(fallback_locks, table, FALLBACK_LOCK_UPDATE),
							 table, FALLBACK_LOCK_KEY_SHARE);
}

/* Returns true if a trigger can skip a change after GetTupleForTrigger() has locked the row. */
static bool
may_skip_rows(Oid oid)
{
	Relation	table = RelationIdGetRelation(oid);
	bool		may_skip = table->trigdesc != NULL &&
		(table->trigdesc->trig_update_before_row || table->trigdesc->trig_delete_before_row);

	RelationClose(table);
	return may_skip;
}

/* Appends the fallback table locks for the row locks and predicate locks that a lock on a relation implies. */
static List *
add_for_lock(List *fallback_locks, int flags, Oid table, LOCKMODE mode)
{
	if (get_rel_relkind(table) != RELKIND_RELATION &&
		get_rel_relkind(table) != RELKIND_PARTITIONED_TABLE)
		return fallback_locks;
	if ((flags & RAFT_IN_DOUBT_SERIALIZABLE) != 0 && table >= FirstNormalObjectId)
		fallback_locks = add_fallback_lock(fallback_locks, table, FALLBACK_LOCK_SERIALIZABLE);
	if (mode == RowShareLock)
		return (flags & RAFT_IN_DOUBT_FOR_UPDATE) != 0 ? add_for_update(fallback_locks, table) :
			add_fallback_lock(fallback_locks, table, FALLBACK_LOCK_UPDATE);
	if (mode == RowExclusiveLock && ((flags & RAFT_IN_DOUBT_UPSERT) != 0 || may_skip_rows(table)))
		return add_for_update(fallback_locks, table);
	return fallback_locks;
}

/* Returns true if the table still exists, and its rows are found by all of their columns. */
static bool
is_keyless(Oid oid)
{
	Relation	table = try_relation_open(oid, AccessShareLock);
	bool		is_unique;

	if (table == NULL)
		return false;
	(void) raft_identity_columns(table, &is_unique);
	relation_close(table, AccessShareLock);
	return !is_unique;
}

/*
 * Returns true if the client may have changed a row of this table that the new local prepared transaction
 * has not locked.
 *
 * A write set leaves out an update that changes nothing, so its row would not be locked.  An update that
 * changes a key is sent as a deletion and an insertion, so a session that waits for that row would find it
 * deleted.  The same holds for a row that has moved to another partition, which PostgreSQL's statistics
 * count as deleted.  And in a table without a key, the local prepared transaction may have updated or
 * deleted its own new row instead of an equal old one.
 */
static bool
is_missing_row_locks(int flags, const RaftWrittenTable *table)
{
	RaftWriteCounts counts = raft_write_counts(table->oid);
	bool		replaces_rows = table->n_updates > 0 || (counts.deleted > 0 && counts.deleted < counts.rows);

	return raft_count_updates(counts) != table->n_updates ||
		(replaces_rows && is_keyless(table->oid)) ||
		((flags & RAFT_IN_DOUBT_MOVES) != 0 && get_rel_relispartition(table->oid) &&
		 counts.rows != table->n_updates);
}

List *
raft_fallback_locks_choose(int flags, const List *locks, const List *tables, bool is_applied)
{
	List	   *fallback_locks = add_fallback_lock(NIL, InvalidOid, FALLBACK_LOCK_ANY);

	foreach_ptr(const RaftHeldLock, lock, locks)
	{
		if (lock->tag.locktag_type == LOCKTAG_RELATION)
			fallback_locks = add_for_lock(fallback_locks, flags, lock->tag.locktag_field2, lock->mode);
	}
	foreach_ptr(const RaftWrittenTable, table, tables)
	{
		if (!is_applied || is_missing_row_locks(flags, table))
			fallback_locks = add_for_update(fallback_locks, table->oid);
		if (!is_applied)
			fallback_locks = add_fallback_lock(fallback_locks, table->oid, FALLBACK_LOCK_WRITE);
	}
	if (!is_applied && (flags & RAFT_IN_DOUBT_DDL) != 0)
		fallback_locks = add_fallback_lock(fallback_locks, InvalidOid, FALLBACK_LOCK_WRITE);
	return fallback_locks;
}

/* Returns true if the current transaction may have inserted a row and deleted it again. */
static bool
has_deleted_own_row(const RaftTableWrites *writes)
{
	RaftWriteCounts counts = raft_write_counts(writes->file.table);
	RaftTids	old;
	RaftTids	new;
	RaftTidCursor cursor = {0};
	ItemPointerData tid;

	if (counts.deleted == 0 || counts.deleted + raft_count_updates(counts) == counts.rows)
		return false;
	old = raft_tids_copy(&writes->old);
	new = raft_tids_copy(&writes->new);
	raft_tids_sort(&old);
	raft_tids_sort(&new);
	while (raft_tids_next(&old, &cursor, &tid))
	{
		if (raft_tids_contain(&new, &tid))
			return true;
	}
	return false;
}

List *
raft_fallback_locks_for_keys(void)
{
	List	   *fallback_locks = NIL;
	slist_iter	item;

	slist_foreach(item, raft_capture_files())
	{
		const RaftTableWrites *writes = slist_container(RaftTableWrites, link, item.cur);

		if (!IsCatalogRelationOid(writes->file.table) && has_deleted_own_row(writes))
			fallback_locks = add_fallback_lock(fallback_locks, writes->file.table,
											   FALLBACK_LOCK_WRITE);
	}
	return fallback_locks;
}

/* Returns RAFT_IN_DOUBT_UPSERT, RAFT_IN_DOUBT_MOVES or 0 for the top node of a plan. */
static int
plan_flag(const Plan *plan)
{
	const ModifyTable *node = (const ModifyTable *) plan;

	if (plan == NULL || !IsA(plan, ModifyTable))
		return 0;
	if (node->operation == CMD_UPDATE || node->operation == CMD_MERGE)
		return node->rootRelation != 0 ? RAFT_IN_DOUBT_MOVES : 0;
	return node->onConflictWhere != NULL || node->onConflictAction > ONCONFLICT_UPDATE ?
		RAFT_IN_DOUBT_UPSERT : 0;
}

/* Records that this query makes the transaction write or lock rows, and collects the flags that say how. */
static void
note_query(const PlannedStmt *query, uint64 fallback_locked_at)
{
	if (transaction.id != raft_my_lxid())
	{
		transaction.id = raft_my_lxid();
		transaction.fallback_locked_at = fallback_locked_at;
		transaction.flags = 0;
	}
	transaction.flags |= plan_flag(query->planTree);
	foreach_ptr(const Plan, plan, query->subplans)
		transaction.flags |= plan_flag(plan);
	foreach_node(PlanRowMark, mark, query->rowMarks)
		transaction.flags |= mark->strength == LCS_FORUPDATE ? RAFT_IN_DOUBT_FOR_UPDATE : 0;
}

int
raft_fallback_locks_flags(void)
{
	return (transaction.id == raft_my_lxid() ? transaction.flags : 0) |
		(IsolationIsSerializable() ? RAFT_IN_DOUBT_SERIALIZABLE : 0);
}

/* --- passing fallback table locks --- */

/*
 * Waits until no transaction holds this fallback table lock, and returns true.  If "may_wait" is false,
 * returns false instead of waiting.
 */
static bool
pass_lock_in(Oid database, Oid table, FallbackLock fallback_lock, bool may_wait)
{
	LOCKTAG		tag = tag_of(database, table, fallback_lock);

	return LockAcquire(&tag, RowExclusiveLock, false, !may_wait) != LOCKACQUIRE_NOT_AVAIL &&
		LockRelease(&tag, RowExclusiveLock, false);
}

static bool
pass_lock(Oid table, FallbackLock fallback_lock, bool may_wait)
{
	return pass_lock_in(MyDatabaseId, table, fallback_lock, may_wait);
}

bool
raft_fallback_locks_exist(Oid database)
{
	return !pass_lock_in(database, InvalidOid, FALLBACK_LOCK_ANY, false);
}

/*
 * Returns when a recovered prepared transaction last took fallback table locks, or 0 if none has, or if
 * this process is exempt from such locks.
 */
static uint64
last_fallback_lock(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	return group == NULL || raft_is_worker() || IsParallelWorker() ? 0 :
		pg_atomic_read_u64(&group->twophase->fallback_locked_at);
}

/*
 * Returns true if any of the fallback table locks that were taken at this time may still be held.  We
 * return false only if an earlier call has found them all gone.
 */
static bool
may_exist(uint64 fallback_locked_at)
{
	if (fallback_locked_at == 0 || fallback_locked_at == gone_since)
		return false;
	if (pass_lock(InvalidOid, FALLBACK_LOCK_ANY, false))
		gone_since = fallback_locked_at;
	return true;
}

/*
 * Raises ERROR 40001 for a conflict with a fallback table lock.  A subscription's worker exits with FATAL
 * instead, and its successor tries again: after an ERROR, disable_on_error would disable the subscription.
 */
static void
report_conflict(void)
{
	if (IsLogicalWorker())
		raft_subscription_excuse_exit();
	ereport(IsLogicalWorker() ? FATAL : ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not serialize access due to a prepared transaction"),
			 errdetail("This leader has taken it over, and does not know which rows it has used."),
			 errhint("Retry when it has been committed or rolled back: see pg_prepared_xacts.")));
}

/*
 * Raises ERROR 40001 if this transaction is SERIALIZABLE, and may conflict with a SERIALIZABLE prepared
 * transaction whose predicate locks we do not know.  That is so if the other transaction has used this
 * table, or has committed since our MVCC snapshot.  We check in the order in which such a commit proceeds,
 * so that we cannot miss one.
 */
static void
check_serializable(Oid table, bool has_fallback_locks)
{
	uint64		after;

	if (!IsolationIsSerializable() || table < FirstNormalObjectId)
		return;
	if (has_fallback_locks &&
		(!pass_lock(table, FALLBACK_LOCK_SERIALIZABLE, false) || !pass_lock(InvalidOid, FALLBACK_LOCK_SERIALIZABLE, false)))
		report_conflict();
	after = pg_atomic_read_u64(&raft_group_require()->twophase->serializable_after);
	if (after != 0 && raft_full_xid(GetTransactionSnapshot()->xmax) <= after)
		report_conflict();
}

void
raft_fallback_locks_before_serializable(void)
{
	raft_held_locks_acquire(add_fallback_lock(add_fallback_lock(NIL, InvalidOid, FALLBACK_LOCK_ANY), InvalidOid,
											  FALLBACK_LOCK_SERIALIZABLE), false);
}

/*
 * Records that a SERIALIZABLE transaction with fallback table locks has committed.  We get our own xid only
 * now, after the prepared transaction has committed.  So an MVCC snapshot in which our xid has ended also
 * sees that commit.
 */
void
raft_fallback_locks_after_serializable(RaftGroup *group)
{
	uint64		xid = U64FromFullTransactionId(GetTopFullTransactionId());
	uint64		old = 0;

	while (old < xid && !pg_atomic_compare_exchange_u64(&group->twophase->serializable_after, &old,
														xid))
		continue;
}

/* Returns raft_order_fence_raises(), or 0 if the node has stopped. */
static uint64
fence_raises(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	return group == NULL ? 0 : raft_order_fence_raises(group);
}

/*
 * Returns true if the session must pass the fallback table locks again, because the applier has released
 * them only to take them again.  In that case we first wait at the write fence until it has done so.
 * *since is the value of fence_raises() before the last attempt, and we update it.  A transaction that has
 * already written cannot commit after this.
 */
static bool
await_new_fallback_locks(uint64 *since)
{
	if (*since == fence_raises() || raft_writes_are_local())
		return false;
	raft_fence_await(raft_group_require());
	*since = fence_raises();
	return true;
}

/*
 * Waits at the fallback table locks for the rows that a query writes or locks.  We wait for unbuilt keys
 * first.  Otherwise the index builder would wait for us, and so for the prepared transaction's decision.
 */
static void
pass_for_query(const PlannedStmt *query)
{
	const ModifyTable *top = (const ModifyTable *) query->planTree;
	bool		only_inserts = query->commandType == CMD_INSERT && !query->hasModifyingCTE &&
		IsA(top, ModifyTable) && top->onConflictAction <= ONCONFLICT_NOTHING;

	foreach_node(RangeTblEntry, entry, query->rtable)
	{
		if (entry->rtekind == RTE_RELATION && entry->rellockmode == RowExclusiveLock)
			raft_indexes_await(entry->relid);
	}
	foreach_node(RangeTblEntry, entry, query->rtable)
	{
		if (entry->rtekind == RTE_RELATION && entry->rellockmode == RowExclusiveLock)
			(void) pass_lock(entry->relid, only_inserts ? FALLBACK_LOCK_WRITE : FALLBACK_LOCK_UPDATE, true);
	}
	foreach_node(PlanRowMark, mark, query->rowMarks)
	{
		Oid			table = list_nth_node(RangeTblEntry, query->rtable, mark->rti - 1)->relid;

		if (mark->strength != LCS_NONE &&
			!pass_lock(table, mark->strength == LCS_FORKEYSHARE ? FALLBACK_LOCK_KEY_SHARE : FALLBACK_LOCK_UPDATE,
					   mark->waitPolicy != LockWaitError))
			ereport(ERROR,
					(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
					 errmsg("could not obtain lock on row in relation \"%s\"", get_rel_name(table)),
					 errdetail("A prepared transaction may have locked it on an earlier leader.")));
	}
}

/*
 * Makes a query wait for the fallback table locks on the tables that it writes or locks.  We renew the
 * query's MVCC snapshot even if we did not wait, since the last fallback table lock may have been released
 * just after the snapshot was taken.  For the same reason, we call may_exist() only for a query that needs
 * to pass these locks.
 */
void
raft_fallback_locks_before_query(QueryDesc *query, int eflags)
{
	const PlannedStmt *planned = query->plannedstmt;
	bool		locks_rows = raft_is_write(planned) || planned->rowMarks != NIL;
	uint64		fallback_locked_at;
	bool		has_fallback_locks;

	if ((!locks_rows && !IsolationIsSerializable()) || (eflags & EXEC_FLAG_EXPLAIN_ONLY) != 0)
		return;
	fallback_locked_at = last_fallback_lock();
	if (fallback_locked_at == 0)
	{
		note_query(planned, 0);
		return;
	}
	has_fallback_locks = may_exist(fallback_locked_at);
	foreach_node(RangeTblEntry, entry, planned->rtable)
		check_serializable(entry->relid, has_fallback_locks);
	if (has_fallback_locks)
	{
		uint64		since = fence_raises();

		do
		{
			fallback_locked_at = last_fallback_lock();
			pass_for_query(planned);
		} while (await_new_fallback_locks(&since));
		if (!IsolationUsesXactSnapshot())
			raft_renew_snapshot(query);
	}
	note_query(planned, fallback_locked_at);
}

/*
 * Makes a utility statement wait for the fallback table locks that concern it.  Most DDL on a table waits
 * for the prepared transaction's real locks.  But WaitForLockers(), which DDL with CONCURRENTLY uses,
 * overlooks those that the applier keeps outside a transaction.
 */
void
raft_fallback_locks_before_statement(Node *statement)
{
	uint64		fallback_locked_at = last_fallback_lock();
	const CopyStmt *copy = IsA(statement, CopyStmt) ? (CopyStmt *) statement : NULL;
	const RangeVar *name = copy != NULL ? copy->relation :
		IsA(statement, IndexStmt) ? ((IndexStmt *) statement)->relation :
		IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->relation : NULL;
	Oid			table;
	uint64		since;

	if (fallback_locked_at == 0)
		return;
	table = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);
	check_serializable(table, true);
	since = fence_raises();
	while (OidIsValid(table) && (copy == NULL || copy->is_from) && !pass_lock(table, FALLBACK_LOCK_WRITE, false))
	{
		(void) pass_lock(table, FALLBACK_LOCK_WRITE, true);
		(void) await_new_fallback_locks(&since);
	}
	if (fallback_locked_at != gone_since && raft_statement_scope(statement) == RAFT_SCOPE_PERMANENT)
		(void) pass_lock(InvalidOid, FALLBACK_LOCK_WRITE, true);
}

/*
 * Raises an ERROR if the ending transaction conflicts with a fallback table lock.  We check again at the
 * commit, because large objects, most DDL, subscriptions and the writes of C functions do not pass the
 * fallback table locks beforehand.  From PostgreSQL 19 on, the check of a foreign key does not either.
 */
void
raft_fallback_locks_before_commit(void)
{
	uint64		fallback_locked_at = last_fallback_lock();
	bool		passes;
	slist_iter	item;

	if (fallback_locked_at == 0 || !TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	if (transaction.id == raft_my_lxid() && transaction.fallback_locked_at != fallback_locked_at)
		report_conflict();
	if (!may_exist(fallback_locked_at))
		return;
	passes = !raft_changes_definitions() || pass_lock(InvalidOid, FALLBACK_LOCK_WRITE, false);
	foreach_oid(table, raft_written_relations())
		passes = passes && pass_lock(table, FALLBACK_LOCK_WRITE, false);
	slist_foreach(item, raft_capture_files())
	{
		const RaftTableWrites *writes = slist_container(RaftTableWrites, link, item.cur);

		if (writes->old.n > 0 && !IsCatalogRelationOid(writes->file.table))
			passes = passes && pass_lock(writes->file.table, FALLBACK_LOCK_UPDATE, false);
	}
	foreach_ptr(const RaftHeldLock, lock, raft_held_locks())
	{
		if (lock->tag.locktag_type == LOCKTAG_RELATION && lock->mode == RowShareLock)
			passes = passes && pass_lock(lock->tag.locktag_field2, FALLBACK_LOCK_KEY_SHARE, false);
	}
	if (!passes)
		report_conflict();
}
