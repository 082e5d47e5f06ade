/*-------------------------------------------------------------------------
 *
 * guards.c
 *	  Protects the rows that a prepared transaction may have locked on an earlier leader.
 *
 * PostgreSQL keeps row locks in the tuples, and has no list of them.  A new holder gets those of
 * the rows that it changes.  For all others, and for predicate locks, it takes a "guard" on the
 * table.
 *
 * A guard is an object lock in ShareLock mode, so guards do not conflict with each other, as real
 * table locks would.  A session passes a guard by taking and releasing a conflicting lock.  It need
 * not keep that, since its commit fails if guards have been taken meanwhile.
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
#include "feed/subscriptions.h"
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
 * What a guard keeps sessions from doing.  The value is the objsubid of a lock on class pg_class,
 * which PostgreSQL never uses.  InvalidOid in place of a table stands for the database.
 */
typedef enum Guard
{
	GUARD_ANY = 100,			/* nothing: it only says that the database has guards */
	GUARD_UPDATE,				/* updating, deleting, and locking other than FOR KEY SHARE */
	GUARD_KEY_SHARE,			/* FOR KEY SHARE, as by the check of a foreign key */
	GUARD_WRITE,				/* any change; for the database, DDL */
	GUARD_SERIALIZABLE			/* any use in a SERIALIZABLE transaction */
} Guard;

/* What we know about the last transaction that has written or locked rows. */
static struct
{
	LocalTransactionId id;
	uint64		guarded_at;		/* RaftTwoPhase.guarded_at when it first did so */
	int			flags;			/* the result of raft_guards_flags() */
}			transaction;

/* The value of RaftTwoPhase.guarded_at since which this session has seen all guards gone. */
static uint64 gone_since = 0;

static LOCKTAG
tag_of(Oid database, Oid table, Guard guard)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, database, RelationRelationId, table, guard);
	return tag;
}

/* --- which guards a transaction needs --- */

/* Appends a guard.  A query does not list the partitions to which it routes rows, only the root. */
static List *
add_guard(List *guards, Oid table, Guard guard)
{
	LOCKTAG		tag = tag_of(MyDatabaseId, table, guard);

	if (get_rel_relispartition(table))
		guards = add_guard(guards, get_partition_parent(table, true), guard);
	return raft_held_locks_add(guards, &tag, ShareLock);
}

/* Appends the guards that stand for FOR UPDATE on all rows of a table. */
static List *
add_for_update(List *guards, Oid table)
{
	return add_guard(add_guard(guards, table, GUARD_UPDATE), table, GUARD_KEY_SHARE);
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

/* Appends the guards for the row locks and predicate locks that a lock on a relation implies. */
static List *
add_for_lock(List *guards, int flags, Oid table, LOCKMODE mode)
{
	if (get_rel_relkind(table) != RELKIND_RELATION &&
		get_rel_relkind(table) != RELKIND_PARTITIONED_TABLE)
		return guards;
	if ((flags & RAFT_IN_DOUBT_SERIALIZABLE) != 0 && table >= FirstNormalObjectId)
		guards = add_guard(guards, table, GUARD_SERIALIZABLE);
	if (mode == RowShareLock)
		return (flags & RAFT_IN_DOUBT_FOR_UPDATE) != 0 ? add_for_update(guards, table) :
			add_guard(guards, table, GUARD_UPDATE);
	if (mode == RowExclusiveLock && ((flags & RAFT_IN_DOUBT_UPSERT) != 0 || may_skip_rows(table)))
		return add_for_update(guards, table);
	return guards;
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
 * Returns true if the client may have changed a row of this table that the holder has not locked.
 *
 * A write set leaves out an update that changes nothing, and has a deletion and an insertion for
 * one that changes a key.  The first row would not be locked, and who waits for the second would
 * find it gone.  That also holds for a row that has left its partition, which PostgreSQL counts as
 * deleted.  Without a key, the holder may have updated or deleted its own new row instead of an
 * equal old one.
 */
static bool
lacks_row_locks(int flags, const RaftWrittenTable *table)
{
	RaftWriteCounts counts = raft_write_counts(table->oid);
	bool		replaces_rows = table->n_updates > 0 || (counts.deleted > 0 && counts.deleted < counts.rows);

	return raft_count_updates(counts) != table->n_updates ||
		(replaces_rows && is_keyless(table->oid)) ||
		((flags & RAFT_IN_DOUBT_MOVES) != 0 && get_rel_relispartition(table->oid) &&
		 counts.rows != table->n_updates);
}

List *
raft_guards_choose(int flags, const List *locks, const List *tables, bool is_applied)
{
	List	   *guards = add_guard(NIL, InvalidOid, GUARD_ANY);

	foreach_ptr(const RaftHeldLock, lock, locks)
	{
		if (lock->tag.locktag_type == LOCKTAG_RELATION)
			guards = add_for_lock(guards, flags, lock->tag.locktag_field2, lock->mode);
	}
	foreach_ptr(const RaftWrittenTable, table, tables)
	{
		if (!is_applied || lacks_row_locks(flags, table))
			guards = add_for_update(guards, table->oid);
		if (!is_applied)
			guards = add_guard(guards, table->oid, GUARD_WRITE);
	}
	if (!is_applied && (flags & RAFT_IN_DOUBT_DDL) != 0)
		guards = add_guard(guards, InvalidOid, GUARD_WRITE);
	return guards;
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

/* Records that the transaction writes or locks rows by this query, and how. */
static void
note_query(const PlannedStmt *query, uint64 guarded_at)
{
	if (transaction.id != raft_my_lxid())
	{
		transaction.id = raft_my_lxid();
		transaction.guarded_at = guarded_at;
		transaction.flags = 0;
	}
	transaction.flags |= plan_flag(query->planTree);
	foreach_ptr(const Plan, plan, query->subplans)
		transaction.flags |= plan_flag(plan);
	foreach_node(PlanRowMark, mark, query->rowMarks)
		transaction.flags |= mark->strength == LCS_FORUPDATE ? RAFT_IN_DOUBT_FOR_UPDATE : 0;
}

int
raft_guards_flags(void)
{
	return (transaction.id == raft_my_lxid() ? transaction.flags : 0) |
		(IsolationIsSerializable() ? RAFT_IN_DOUBT_SERIALIZABLE : 0);
}

/* --- passing guards --- */

/* Returns true once nobody has this guard.  Unless it may wait, returns false if somebody has. */
static bool
pass_in(Oid database, Oid table, Guard guard, bool may_wait)
{
	LOCKTAG		tag = tag_of(database, table, guard);

	return LockAcquire(&tag, RowExclusiveLock, false, !may_wait) != LOCKACQUIRE_NOT_AVAIL &&
		LockRelease(&tag, RowExclusiveLock, false);
}

static bool
pass(Oid table, Guard guard, bool may_wait)
{
	return pass_in(MyDatabaseId, table, guard, may_wait);
}

bool
raft_guards_exist(Oid database)
{
	return !pass_in(database, InvalidOid, GUARD_ANY, false);
}

/* Returns RaftTwoPhase.guarded_at, or 0 in a process that guards do not concern. */
static uint64
last_guarded(void)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	return group == NULL || raft_is_worker() || IsParallelWorker() ? 0 :
		pg_atomic_read_u64(&group->twophase->guarded_at);
}

/* Returns false if an earlier call has found that those guards are all gone. */
static bool
may_exist(uint64 guarded_at)
{
	if (guarded_at == 0 || guarded_at == gone_since)
		return false;
	if (pass(InvalidOid, GUARD_ANY, false))
		gone_since = guarded_at;
	return true;
}

/*
 * Raises ERROR 40001.  A subscription's worker ends instead, and its successor tries again; after an
 * ERROR, disable_on_error would blame the subscription.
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
 * Raises ERROR 40001 if this transaction is SERIALIZABLE, and so is a guarded one that has used the
 * table, or that has committed since our snapshot.  The checks follow the steps of such a commit.
 */
static void
check_serializable(Oid table, bool has_guards)
{
	uint64		after;

	if (!IsolationIsSerializable() || table < FirstNormalObjectId)
		return;
	if (has_guards &&
		(!pass(table, GUARD_SERIALIZABLE, false) || !pass(InvalidOid, GUARD_SERIALIZABLE, false)))
		report_conflict();
	after = pg_atomic_read_u64(&raft_group_require()->twophase->serializable_after);
	if (after != 0 && raft_full_xid(GetTransactionSnapshot()->xmax) <= after)
		report_conflict();
}

void
raft_guards_before_serializable(void)
{
	raft_held_locks_acquire(add_guard(add_guard(NIL, InvalidOid, GUARD_ANY), InvalidOid,
									  GUARD_SERIALIZABLE), false);
}

/* We get our xid only now, so a snapshot in which it has ended contains that commit. */
void
raft_guards_after_serializable(RaftGroup *group)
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
 * Returns true if the guards must be passed again, because the applier has released them only to
 * take them anew.  Waits for that at the write fence.  *since is fence_raises() from before the
 * last attempt, and is updated.  A transaction that has written cannot commit any more.
 */
static bool
await_new_guards(uint64 *since)
{
	if (*since == fence_raises() || raft_writes_are_local())
		return false;
	raft_fence_await(raft_group_require());
	*since = fence_raises();
	return true;
}

/*
 * Waits at the guards for the rows that a query writes or locks.  Unbuilt keys come first, or their
 * builder would wait for us, and so for a decision.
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
			(void) pass(entry->relid, only_inserts ? GUARD_WRITE : GUARD_UPDATE, true);
	}
	foreach_node(PlanRowMark, mark, query->rowMarks)
	{
		Oid			table = list_nth_node(RangeTblEntry, query->rtable, mark->rti - 1)->relid;

		if (mark->strength != LCS_NONE &&
			!pass(table, mark->strength == LCS_FORKEYSHARE ? GUARD_KEY_SHARE : GUARD_UPDATE,
				  mark->waitPolicy != LockWaitError))
			ereport(ERROR,
					(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
					 errmsg("could not obtain lock on row in relation \"%s\"", get_rel_name(table)),
					 errdetail("A prepared transaction may have locked it on an earlier leader.")));
	}
}

/*
 * The snapshot is renewed even without a wait, since the last guard may have gone just after it was
 * taken.  For the same reason, only a query that needs this calls may_exist().
 */
void
raft_guards_before_query(QueryDesc *query, int eflags)
{
	const PlannedStmt *planned = query->plannedstmt;
	bool		locks_rows = raft_is_write(planned) || planned->rowMarks != NIL;
	uint64		guarded_at;
	bool		has_guards;

	if ((!locks_rows && !IsolationIsSerializable()) || (eflags & EXEC_FLAG_EXPLAIN_ONLY) != 0)
		return;
	guarded_at = last_guarded();
	if (guarded_at == 0)
	{
		note_query(planned, 0);
		return;
	}
	has_guards = may_exist(guarded_at);
	foreach_node(RangeTblEntry, entry, planned->rtable)
		check_serializable(entry->relid, has_guards);
	if (has_guards)
	{
		uint64		since = fence_raises();

		do
		{
			guarded_at = last_guarded();
			pass_for_query(planned);
		} while (await_new_guards(&since));
		if (!IsolationUsesXactSnapshot())
			raft_renew_snapshot(query);
	}
	note_query(planned, guarded_at);
}

/*
 * Most DDL on a table waits for the transaction's real locks.  But WaitForLockers(), which DDL with
 * CONCURRENTLY uses, overlooks those that the applier keeps outside a transaction.
 */
void
raft_guards_before_statement(Node *statement)
{
	uint64		guarded_at = last_guarded();
	const CopyStmt *copy = IsA(statement, CopyStmt) ? (CopyStmt *) statement : NULL;
	const RangeVar *name = copy != NULL ? copy->relation :
		IsA(statement, IndexStmt) ? ((IndexStmt *) statement)->relation :
		IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->relation : NULL;
	Oid			table;
	uint64		since;

	if (guarded_at == 0)
		return;
	table = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);
	check_serializable(table, true);
	since = fence_raises();
	while (OidIsValid(table) && (copy == NULL || copy->is_from) && !pass(table, GUARD_WRITE, false))
	{
		(void) pass(table, GUARD_WRITE, true);
		(void) await_new_guards(&since);
	}
	if (guarded_at != gone_since && raft_statement_scope(statement) == RAFT_SCOPE_PERMANENT)
		(void) pass(InvalidOid, GUARD_WRITE, true);
}

/*
 * Large objects, most DDL, subscriptions and the writes of C functions pass no guard beforehand.
 * Nor, from PostgreSQL 19 on, does the check of a foreign key.
 */
void
raft_guards_before_commit(void)
{
	uint64		guarded_at = last_guarded();
	bool		passes;
	slist_iter	item;

	if (guarded_at == 0 || !TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	if (transaction.id == raft_my_lxid() && transaction.guarded_at != guarded_at)
		report_conflict();
	if (!may_exist(guarded_at))
		return;
	passes = !raft_changes_definitions() || pass(InvalidOid, GUARD_WRITE, false);
	foreach_oid(table, raft_written_relations())
		passes = passes && pass(table, GUARD_WRITE, false);
	slist_foreach(item, raft_capture_files())
	{
		const RaftTableWrites *writes = slist_container(RaftTableWrites, link, item.cur);

		if (writes->old.n > 0 && !IsCatalogRelationOid(writes->file.table))
			passes = passes && pass(writes->file.table, GUARD_UPDATE, false);
	}
	foreach_ptr(const RaftHeldLock, lock, raft_held_locks())
	{
		if (lock->tag.locktag_type == LOCKTAG_RELATION && lock->mode == RowShareLock)
			passes = passes && pass(lock->tag.locktag_field2, GUARD_KEY_SHARE, false);
	}
	if (!passes)
		report_conflict();
}
