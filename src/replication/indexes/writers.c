/*-------------------------------------------------------------------------
 *
 * writers.c
 *	  Statements that need an unbuilt index wait for it, or are refused.
 *
 * A follower can do without a unique index for a while (see unbuilt_indexes.c), since the leader
 * has checked the rows.  But it may become the leader before the index is built, and then its
 * writers must wait.
 *
 * The maintenance worker (maintenance/builder.c) in turn waits for all who have locked the table for writing, as
 * CREATE INDEX CONCURRENTLY does.  But a writer keeps its lock while it waits here.  So it also takes the
 * lock of waiters_tag(), by which the worker knows not to wait for that writer.
 *
 * Some DDL waits, too, because PostgreSQL would behave differently for an invalid index: it would
 * find no key for a foreign key, give a partition a second index, or mark a partitioned index as
 * invalid.  CLUSTER, REINDEX CONCURRENTLY and REFRESH MATERIALIZED VIEW CONCURRENTLY also wait, and
 * so may CREATE TABLE with LIKE.  Other DDL never does, so that an index which cannot be built can
 * be dropped or repaired.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/indexes/writers.h"

#include <signal.h>

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "parser/parsetree.h"
#include "replication/indexes/build.h"
#include "replication/indexes/creators.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "server/group/group.h"
#include "server/group/status.h"
#include "server/proposal/waiting.h"
#include "server/tables/index_rows.h"
#include "server/tables/node.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "util/assert.h"
#include "util/catalog_rows.h"
#include "util/pg_private.h"
#include "util/secrets.h"
#include "util/utility_handler.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

/*
 * A session that waits for an unbuilt index checks whether the maintenance worker, which builds it,
 * is waiting for one of the session's locks.  It follows chains of at most this many lock waits; a
 * deadlock through a longer chain is not detected.
 */
#define MAX_CHAIN		4

/* Describes the unbuilt indexes for which a statement has to wait. */
typedef struct Need
{
	Oid			root;			/* wait for indexes of this table and its descendants */
	bool		only_constraints;	/* true = only unique and exclusion indexes */
	const char *verb;			/* what the statement does, for "cannot %s table" */
	RaftIndexFilter filter;		/* if not NULL, it chooses the indexes, instead of "root" and
								 * "only_constraints" */
} Need;

/* Returns true if "table" is "root", or one of its partitions or inheritance descendants. */
static bool
is_within(Oid table, Oid root)
{
	return table == root ||
		(has_subclass(root) && typeInheritsFrom(get_rel_type_id(table), get_rel_type_id(root)));
}

/* Returns the tag that a process locks in RowExclusiveLock mode while it waits for an index. */
static LOCKTAG
waiters_tag(void)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, MyDatabaseId, IndexRelationId, InvalidOid, 0);
	return tag;
}

/* --- the maintenance worker --- */

/*
 * Waits for the transactions that may be writing a table.  GetLockConflicts() finds every kind of writer,
 * also a prepared transaction.  Those that wait for an index cannot have written a table with an unbuilt
 * constraint: see await_need().
 */
void
raft_indexes_await_writers(Relation table)
{
	LOCKTAG		tag = waiters_tag();
	VirtualTransactionId *writers;
	bool		has_constraint = false;
	LOCKTAG		table_tag;
	int			n_writers;

	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_of(table))
		has_constraint |= unbuilt->is_constraint;
	InvalidateCatalogSnapshot();	/* its xmin would hold VACUUM back while we wait */
	SET_LOCKTAG_RELATION(table_tag, MyDatabaseId, RelationGetRelid(table));
	writers = GetLockConflicts(&table_tag, ShareLock, &n_writers);
	for (int i = 0; i < n_writers; i++)
	{
		int			n_waiters;
		VirtualTransactionId *waiters = GetLockConflicts(&tag, ShareLock, &n_waiters);
		bool		is_waiting = false;

		for (int k = 0; k < n_waiters && has_constraint; k++)
			is_waiting |= VirtualTransactionIdEquals(waiters[k], writers[i]);
		pfree(waiters);
		if (!is_waiting)
			(void) VirtualXactLock(writers[i], true);
	}
}

/* --- the applier --- */

/*
 * Builds the unbuilt indexes of a table and its descendants, before the applier executes a command
 * that writes the table.  A command must have the same result on all nodes, so a failed build
 * raises an error that the applier treats as transient and retries, rather than as the command's
 * result.
 */
static void
build_all(Oid root)
{
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		Relation	table;

		if (!is_within(unbuilt->table, root))
			continue;
		table = table_open(unbuilt->table, AccessExclusiveLock);
		if (raft_is_unbuilt(unbuilt->index) && !raft_index_provide_now(table, unbuilt->index))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_IN_USE),
					 errmsg("could not build index \"%s\" on this node",
							get_rel_name(unbuilt->index)),
					 errhint("raft_check() shows the cause.")));
		raft_assert(!raft_is_unbuilt(unbuilt->index));
		table_close(table, NoLock);
	}
}

/* --- sessions --- */

/* Returns the first of the unbuilt indexes that *need describes, or NULL if there is none. */
static const RaftUnbuilt *
find_awaited(const Need *need)
{
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		if (need->filter != NULL ? need->filter(unbuilt) :
			(unbuilt->is_constraint || !need->only_constraints) &&
			is_within(unbuilt->table, need->root))
			return unbuilt;
	}
	return NULL;
}

/*
 * Returns true if process "pid" waits for a lock that we hold, either directly or through a chain
 * of at most "depth" lock waits.
 */
static bool
waits_for_us(int pid, int depth)
{
	foreach_int(blocker, raft_blocking_pids(pid))
	{
		if (blocker == MyProcPid || (depth > 1 && waits_for_us(blocker, depth - 1)))
			return true;
	}
	return false;
}

/*
 * Cancels the maintenance worker, and returns true, if it waits for the end of our transaction.  That
 * happens if the worker saw us as a writer before we began to wait.  It loses no work, and tries again.
 * This helps only if we wait for the index of a constraint, which the worker builds first, and without
 * waiting for us.
 */
static bool
cancel_builder(int pid)
{
	PGPROC	   *builder = BackendPidGetProc(pid);

	return builder != NULL &&
		builder->wait_event_info == (PG_WAIT_LOCK | LOCKTAG_VIRTUALTRANSACTION) &&
		waits_for_us(pid, 1) && kill(pid, SIGINT) == 0;
}

/*
 * Raises the error for a statement that cannot proceed while an index is unbuilt.  "verb" says what
 * the statement wanted to do with the table, and "code" is the SQLSTATE.
 */
static void
refuse_statement(const char *verb, const RaftUnbuilt *unbuilt, int code, const char *detail, const char *hint)
{
	ereport(ERROR,
			(errcode(code),
			 errmsg("cannot %s table \"%s\" until index \"%s\" is built on this node", verb,
					get_rel_name(unbuilt->table), get_rel_name(unbuilt->index)),
			 errdetail_internal("%s", detail),
			 errhint("%s", hint)));
}

/*
 * Raises an error if the session should stop waiting for the unbuilt index: its build has failed,
 * the node is not running, lock_timeout has expired, or, after deadlock_timeout, the maintenance
 * worker that builds it is found to be waiting for us.  "waited" is the time so far, in
 * microseconds.  "verb" says what the statement wants to do with the table, for the message.
 */
static void
check_prospects(RaftGroup *group, const char *verb, const RaftUnbuilt *unbuilt, RaftTime waited)
{
	RaftIndexRow row;
	int			builder;

	/* The error can quote any row, which a mere writer may not be allowed to read. */
	if (raft_index_row_read(unbuilt->index, &row) && row.error != NULL)
		refuse_statement(verb, unbuilt, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						 psprintf("The last attempt to build it has failed: %s",
								  raft_table_ownercheck(unbuilt->table, GetUserId()) ?
								  row.error : RAFT_HIDDEN_ERROR),
						 "Remove the cause, drop the index, or transfer the leadership.");
	if (group == NULL || !raft_group_is_running(group))
		refuse_statement(verb, unbuilt, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						 "The node is not running.", "Call raft_start(), or use REINDEX.");
	if (LockTimeout > 0 && waited >= (RaftTime) LockTimeout * 1000)
		refuse_statement(verb, unbuilt, ERRCODE_LOCK_NOT_AVAILABLE,
						 "The wait has exceeded \"lock_timeout\".", "Retry the transaction.");
	builder = (int) raft_group_worker_pid(group, RAFT_WORKER_MAINTENANCE);
	if (unbuilt->is_constraint && cancel_builder(builder))
		return;
	if (waited >= (RaftTime) DeadlockTimeout * 1000 &&
		waits_for_us(builder, MAX_CHAIN))
		refuse_statement(verb, unbuilt, ERRCODE_T_R_DEADLOCK_DETECTED,
						 "The worker that builds it waits for this transaction.", "Retry the transaction.");
}

/*
 * Sleeps until none of the indexes that *need describes is unbuilt, or until check_prospects()
 * raises an error.  The lock manager does not know about this wait, so that function has to detect
 * deadlocks and apply lock_timeout.
 */
static void
sleep_until_built(RaftGroup *group, const Need *need)
{
	RaftTime	start = raft_now();
	long		timeout = LockTimeout > 0 ? Min(LockTimeout, DeadlockTimeout) : DeadlockTimeout;

	if (group != NULL)
		ConditionVariablePrepareToSleep(&group->state_cv);
	for (;;)
	{
		const RaftUnbuilt *unbuilt;

		AcceptInvalidationMessages();
		if ((unbuilt = find_awaited(need)) == NULL)
			break;
		check_prospects(group, need->verb, unbuilt, raft_now() - start);
		(void) ConditionVariableTimedSleep(&group->state_cv, timeout,
										   raft_wait_event("RaftIndexBuild"));
	}
	ConditionVariableCancelSleep();
}

/*
 * Waits until the maintenance worker has built the indexes that *need describes.  Raises an error if
 * such a build has failed, the node is not running, lock_timeout expires, or the wait is a deadlock.
 *
 * The worker will not wait for us while we wait here.  So we must not have rows that it would miss, as
 * after a function in C has written a table without the capture trigger.
 */
static void
await_need(const Need *need)
{
	LOCKTAG		tag = waiters_tag();

	if (find_awaited(need) == NULL)
		return;
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		if (raft_write_counts(unbuilt->table).rows > 0)
			raft_indexes_check_written(unbuilt->table);
	}
	(void) LockAcquire(&tag, RowExclusiveLock, false, false);
	raft_waiting_begin(RAFT_WAITING_INDEX, 0);
	PG_TRY();
	{
		sleep_until_built(raft_group_find(MyDatabaseId), need);
	}
	PG_FINALLY();
	{
		raft_waiting_end();
		(void) LockRelease(&tag, RowExclusiveLock, false);
	}
	PG_END_TRY();
}

/*
 * Waits, with await_need(), for the unbuilt indexes of table "root" and its descendants; with
 * "only_constraints", just for the unique and exclusion indexes.  "verb" is used in an error's
 * message, "cannot %s table".  Does nothing in a worker, in a read-only transaction, or if "root" is
 * InvalidOid.
 */
static void
await_builder(Oid root, bool only_constraints, const char *verb)
{
	if (!raft_is_worker() && OidIsValid(root) && !XactReadOnly)
		await_need(&(Need) {root, only_constraints, verb, NULL});
}

void
raft_indexes_await_matching(RaftIndexFilter filter)
{
	await_need(&(Need) {.verb = "write",.filter = filter});
}

void
raft_indexes_await(Oid table)
{
	if (raft_is_applier())
		build_all(table);
	await_builder(table, true, "write");
}

void
raft_indexes_await_query(const Query *query)
{
	if (query->onConflict != NULL)
		raft_indexes_await(rt_fetch(query->resultRelation, query->rtable)->relid);
	foreach_node(CommonTableExpr, cte, query->hasModifyingCTE ? query->cteList : NIL)
		raft_indexes_await_query(castNode(Query, cte->ctequery));
}

void
raft_indexes_check_written(Oid table)
{
	RaftUnbuilt unbuilt = {raft_unbuilt_constraint(table), table, true};

	if (OidIsValid(unbuilt.index))
		refuse_statement("write", &unbuilt, ERRCODE_T_R_SERIALIZATION_FAILURE,
						 "Rows were written without a check of its constraint.", "Retry the transaction.");
}

/* Returns true if any index is unbuilt, not counting those whose last build has failed. */
static bool
is_building(void)
{
	AcceptInvalidationMessages();
	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_list())
	{
		RaftIndexRow row;

		if (raft_index_row_read(unbuilt->index, &row) && row.error == NULL)
			return true;
	}
	return false;
}

/*
 * Makes pg_dump wait, at its first SET statement outside a transaction block, until the maintenance
 * worker has built all unbuilt indexes or failed to.  Stops waiting without an error after
 * raft_pg.wait_timeout, or if the node is not running.  We recognize pg_dump by its
 * application_name.
 *
 * pg_dump has not taken its MVCC snapshot at that point, so a backup that starts right after a
 * migration need not fail.  This is only a convenience: check_dump() refuses an incomplete dump
 * without regard to application_name.
 */
static void
delay_dump(void)
{
	static bool is_first = true;
	RaftGroup  *group;
	RaftTime	start;

	if (!is_first || strcmp(application_name, "pg_dump") != 0 || IsTransactionBlock() ||
		(group = raft_group_find(MyDatabaseId)) == NULL)
		return;
	is_first = false;
	start = raft_now();
	ConditionVariablePrepareToSleep(&group->state_cv);
	while (raft_group_is_running(group) && is_building() &&
		   (raft_wait_timeout_ms == 0 ||
			raft_now() - start < (RaftTime) raft_wait_timeout_ms * 1000))
	{
		InvalidateCatalogSnapshot();	/* otherwise the index build would wait for our MVCC
										 * snapshot */
		(void) ConditionVariableTimedSleep(&group->state_cv, DeadlockTimeout,
										   raft_wait_event("RaftIndexBuild"));
	}
	ConditionVariableCancelSleep();
}

/* --- DDL --- */

/*
 * Returns the OID of the named table; for the name of an index, that of its table.  Returns
 * InvalidOid if "name" is NULL or no such relation exists.  Takes no lock.
 */
static Oid
table_named(const RangeVar *name)
{
	Oid			relation = name == NULL ? InvalidOid : RangeVarGetRelid(name, NoLock, true);
	Oid			indexed = IndexGetRelation(relation, true);

	return OidIsValid(indexed) ? indexed : relation;
}

/*
 * Waits until the unbuilt unique and exclusion indexes that a new constraint on "table" may need
 * are built: those of the referenced table for a foreign key, or the table's own for a key or an
 * exclusion constraint, which may take over an existing index.  "definition" is a Constraint, or a
 * ColumnDef with constraints.
 */
static void
await_for_constraints(Oid table, const Node *definition)
{
	const Constraint *constraint = (const Constraint *) definition;

	if (IsA(definition, ColumnDef))
		foreach_ptr(Node, item, ((const ColumnDef *) definition)->constraints)
			await_for_constraints(table, item);
	else if (constraint->contype == CONSTR_FOREIGN)
		await_builder(table_named(constraint->pktable), true, "reference");
	else if (constraint->contype == CONSTR_PRIMARY || constraint->contype == CONSTR_UNIQUE ||
			 constraint->contype == CONSTR_EXCLUSION)
		await_builder(table, true, "alter");
}

/*
 * Waits for the unbuilt unique and exclusion indexes of the tables to which "root" and its descendants
 * refer by foreign keys.  When a column's type changes, ATPostAlterTypeCleanup() creates these foreign keys
 * again.
 */
static void
await_referenced(Oid root)
{
	foreach_oid(table, find_all_inheritors(root, NoLock, NULL))
		foreach_tuple(tuple,
					  raft_catalog_rows(ConstraintRelationId, ConstraintRelidTypidNameIndexId,
										Anum_pg_constraint_conrelid, table, NULL))
		await_builder(RAFT_FORM(pg_constraint, tuple)->confrelid,
					  true, "reference");
}

/*
 * Waits until the unbuilt indexes that one subcommand of ALTER TABLE or ALTER INDEX needs are
 * built.  Only adding a column or constraint, changing a column's type, CLUSTER ON and ATTACH
 * PARTITION can need any.
 */
static void
await_for_subcommand(Oid table, const AlterTableCmd *command)
{
	if (command->subtype == AT_AddConstraint || command->subtype == AT_AddColumn)
		await_for_constraints(table, command->def);
	else if (command->subtype == AT_AlterColumnType)
		await_referenced(table);
	else if (command->subtype == AT_ClusterOn)
		await_builder(table, false, "cluster");
	else if (command->subtype == AT_AttachPartition)
	{
		/*
		 * Wait for the unbuilt indexes of the whole partition tree, and then for those of the new
		 * partition: validatePartitionedIndex() climbs to the root, and counts the valid indexes
		 * on the partitions at each level.
		 */
		await_builder(llast_oid(lcons_oid(table, get_partition_ancestors(table))), false, "alter");
		await_builder(table_named(((const PartitionCmd *) command->def)->name), false, "attach");
	}
}

/*
 * Waits for the unbuilt indexes of the tables that CREATE TABLE copies with LIKE, if VACUUM has
 * cleared their relhasindex.  expandTableLikeClause() would copy no index then.
 */
static void
await_for_like(const CreateStmt *statement)
{
	foreach_ptr(const TableLikeClause, like, statement->tableElts)
	{
		HeapTuple	row;

		if (!IsA(like, TableLikeClause) || (like->options & CREATE_TABLE_LIKE_INDEXES) == 0)
			continue;
		row = raft_catalog_object(RelationRelationId, table_named(like->relation), NULL);
		if (row != NULL && !RAFT_FORM(pg_class, row)->relhasindex)
			await_builder(RAFT_FORM(pg_class, row)->oid, false, "copy");
	}
}

void
raft_indexes_before_statement(Node *node)
{
	Oid			table;

	if (IsA(node, AlterTableStmt) && raft_unbuilt_list() != NIL)
	{
		table = table_named(((AlterTableStmt *) node)->relation);
		foreach_ptr(AlterTableCmd, command,
					OidIsValid(table) ? ((AlterTableStmt *) node)->cmds : NIL)
			await_for_subcommand(table, command);
	}
	else if (IsA(node, IndexStmt))
	{
		table = table_named(((IndexStmt *) node)->relation);
		if (get_rel_relkind(table) == RELKIND_PARTITIONED_TABLE)
			await_builder(table, false, "index");
	}
	else if (IsA(node, ReindexStmt) && raft_option_is_on(((ReindexStmt *) node)->params, "concurrently"))
		await_builder(table_named(((ReindexStmt *) node)->relation), false, "reindex");
	else if (IsA(node, CreateStmt))
		await_for_like((CreateStmt *) node);
	else if (IsA(node, VariableSetStmt))
		delay_dump();
	else if (IsA(node, RaftClusterStmt))
		await_builder(table_named(raft_clustered_table(node)), false, "cluster");
	else if (IsA(node, RefreshMatViewStmt) && ((RefreshMatViewStmt *) node)->concurrent)
		raft_indexes_await(table_named(((RefreshMatViewStmt *) node)->relation));
}

/* --- dumps --- */

/*
 * Raises an error if this transaction looks like a dump, and its MVCC snapshot shows an unbuilt
 * index on "table".  If "table" is InvalidOid, checks all materialized views instead.  Does nothing
 * in raft_pg's workers.
 *
 * We assume that any read-only transaction at REPEATABLE READ or SERIALIZABLE that already has its MVCC
 * snapshot is a dump.  pg_dump would silently omit the invalid index, together with its constraint.
 * Waiting for the build would not help, since the MVCC snapshot has already been taken.
 */
static void
check_dump(Oid table)
{
	if (!XactReadOnly || !IsolationUsesXactSnapshot() || !FirstSnapshotSet || raft_is_worker())
		return;

	/*
	 * Skip a database that is not replicated.  During pg_upgrade no database is considered
	 * replicated, but its dump would lose an unbuilt index too, so there we test whether the
	 * extension exists.
	 */
	if (IsBinaryUpgrade ? !OidIsValid(get_extension_oid(RAFT_EXTENSION, true)) :
		!raft_replicates_database())
		return;
	foreach_oid(oid, raft_index_rows_unbuilt(GetTransactionSnapshot()))
	{
		List	   *rows = raft_catalog_rows(IndexRelationId, IndexRelidIndexId,
											 Anum_pg_index_indexrelid, oid,
											 GetTransactionSnapshot());
		Form_pg_index index = rows == NIL ? NULL : (void *) GETSTRUCT((HeapTuple) linitial(rows));

		if (index != NULL && !index->indisvalid &&
			(index->indrelid == table ||
			 (!OidIsValid(table) && get_rel_relkind(index->indrelid) == RELKIND_MATVIEW)))
			refuse_statement("dump", &(RaftUnbuilt) {index->indexrelid, index->indrelid, false},
							 ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, "The dump would not have that index.",
							 "Dump another node, or retry when raft_check() no longer reports the index.");
	}
}

/*
 * Called before a function is executed.  If it is pg_get_viewdef(oid), and the transaction looks
 * like a dump (read-only, at REPEATABLE READ or above), raises an error if any materialized view
 * has an unbuilt index, which the dump would omit.  We recognize the dump of a table by LOCK TABLE,
 * but pg_dump cannot lock a materialized view; it does have to call pg_get_viewdef() for the view's
 * definition.
 */
void
raft_indexes_before_call(Oid function)
{
	if (function == F_PG_GET_VIEWDEF_OID)
		check_dump(InvalidOid);
}

/*
 * Does the work for unbuilt indexes that is due after a utility statement, while the statement
 * still has its locks.
 *
 * After ALTER TABLE, or CREATE INDEX on a partitioned table, checks again that no index that the
 * statement needs is unbuilt; the applier may have left one unbuilt while the statement waited for
 * a lock.  If there is one, we wait for it as before the statement.  That wait ends in a deadlock
 * error, since the maintenance worker needs one of our locks, and the client can then retry.
 *
 * After a schema is renamed, updates the search paths in raft.indexes.  After LOCK TABLE in ACCESS
 * SHARE mode, which pg_dump runs for each table, refuses a dump that would omit an unbuilt index.
 */
void
raft_indexes_after_statement(Node *statement)
{
	RenameStmt *rename = (RenameStmt *) statement;

	if (IsA(statement, AlterTableStmt) || IsA(statement, IndexStmt))
		raft_indexes_before_statement(statement);
	else if (IsA(rename, RenameStmt) && rename->renameType == OBJECT_SCHEMA &&
			 raft_replicates_database())
		raft_creators_rename_schema(rename->subname, rename->newname);
	else if (IsA(statement, LockStmt) && ((LockStmt *) statement)->mode == AccessShareLock)
		foreach_ptr(RangeVar, name, ((LockStmt *) statement)->relations)
			check_dump(table_named(name));
}
