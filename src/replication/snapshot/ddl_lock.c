/*-------------------------------------------------------------------------
 *
 * ddl_lock.c
 *	  On the source: makes DDL wait while it would spoil a snapshot.
 *
 * pg_get_viewdef() and its relatives read the current catalog, whatever the MVCC snapshot.  So no
 * DDL may commit while the snapshot worker reads definitions.  Rows take much longer, and meanwhile
 * only conflicting DDL waits: here, not for the table's lock, where clients would queue behind it.
 *
 *	lock		DDL								snapshot
 *	BEGIN		passes it before the first one	holds it while it reads definitions
 *	RUNNING		holds it from then on			waits a while for it to be free
 *	COMMIT		holds it while it commits		holds it while it reads definitions
 *	ROWS		passes it if it conflicts		holds it to the end
 *
 * COMMIT makes definitions consistent.  The first two let the snapshot find a moment in which no
 * DDL holds a lock that it needs, without letting an idle transaction prevent it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/defrem.h"
#include "commands/tablecmds.h"
#include "miscadmin.h"
#include "replication/snapshot/ddl_lock.h"
#include "server/group/group.h"
#include "storage/latch.h"
#include "storage/lock.h"
#include "tcop/utility.h"
#include "utils/lsyscache.h"

/* Shown as "objsubid" in pg_locks. */
typedef enum DdlLock
{
	DDL_BEGIN = 1,
	DDL_RUNNING,
	DDL_COMMIT,
	DDL_ROWS					/* of one table, or of any */
} DdlLock;

/* They conflict with each other, but not with themselves. */
#define DDL_MODE		RowExclusiveLock
#define SNAPSHOT_MODE	ShareLock

#define RETRY_MS		5

/* About the current transaction. */
static bool has_ddl = false;
static bool affects_all_rows = false;

/* PostgreSQL locks relations by another type of tag, so these are ours alone. */
static LOCKTAG
tag_of(DdlLock lock, Oid table)
{
	LOCKTAG		tag;

	SET_LOCKTAG_OBJECT(tag, MyDatabaseId, RelationRelationId, table, lock);
	return tag;
}

static void
hold(DdlLock lock, Oid table, LOCKMODE mode)
{
	LOCKTAG		tag = tag_of(lock, table);

	(void) LockAcquire(&tag, mode, false, false);
}

/* --- the snapshot --- */

/*
 * Takes a lock for the session; returns false if that takes too long.  We stay out of the lock's
 * queue, as VACUUM does before it truncates: there we could become part of a deadlock, and
 * PostgreSQL might choose a client as its victim.
 */
static bool
try_lock(DdlLock lock, int patience_ms)
{
	LOCKTAG		tag = tag_of(lock, InvalidOid);
	RaftTime	deadline = raft_deadline_in(patience_ms);

	while (LockAcquire(&tag, SNAPSHOT_MODE, true, true) == LOCKACQUIRE_NOT_AVAIL)
	{
		if (raft_now() >= deadline)
			return false;
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, RETRY_MS,
						 raft_wait_event_new("RaftSnapshotOffer"));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
	return true;
}

static void
require_lock(DdlLock lock, int patience_ms)
{
	if (!try_lock(lock, patience_ms))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("could not suspend DDL for a snapshot"),
				 errdetail("A transaction with DDL is prepared, or is still committing.")));
}

static void
unlock(DdlLock lock)
{
	LOCKTAG		tag = tag_of(lock, InvalidOid);

	(void) LockRelease(&tag, SNAPSHOT_MODE, true);
}

void
raft_ddl_suspend(int patience_ms)
{
	require_lock(DDL_BEGIN, patience_ms);
	if (try_lock(DDL_RUNNING, patience_ms))
		unlock(DDL_RUNNING);
	require_lock(DDL_COMMIT, patience_ms);
}

void
raft_ddl_resume(void)
{
	unlock(DDL_COMMIT);
	unlock(DDL_BEGIN);
}

void
raft_ddl_protect_rows(Oid table)
{
	hold(DDL_ROWS, InvalidOid, SNAPSHOT_MODE);
	hold(DDL_ROWS, table, SNAPSHOT_MODE);
}

void
raft_ddl_exclude(void)
{
	hold(DDL_RUNNING, InvalidOid, SNAPSHOT_MODE);
}

/* --- what a statement conflicts with --- */

/* Returns the relations that are dropped or lose a part (RangeVar); NIL for other objects. */
static List *
dropped_relations(const DropStmt *drop)
{
	ObjectType	type = drop->removeType;
	bool		is_part = type == OBJECT_TRIGGER || type == OBJECT_RULE || type == OBJECT_POLICY;
	List	   *names = NIL;
	ListCell   *cell;

	if (!is_part && type != OBJECT_TABLE && type != OBJECT_INDEX &&
		type != OBJECT_VIEW && type != OBJECT_MATVIEW)
		return NIL;
	foreach(cell, drop->objects)
	{
		List	   *name = list_copy(lfirst(cell));

		names = lappend(names, makeRangeVarFromNameList(is_part ? list_delete_last(name) : name));
	}
	return names;
}

bool
raft_is_vacuum_full(Node *statement)
{
	ListCell   *cell;

	foreach(cell, IsA(statement, VacuumStmt) ? ((VacuumStmt *) statement)->options : NIL)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, "full") == 0)
			return defGetBoolean(lfirst(cell));
	}
	return false;
}

static List *
optional(RangeVar *name)
{
	return name == NULL ? NIL : list_make1(name);
}

/* Returns the relations that a statement names and locks against readers (RangeVar). */
static List *
locked_relations(Node *node)
{
	switch (nodeTag(node))
	{
		case T_AlterTableStmt:
			if (AlterTableGetLockLevel(((AlterTableStmt *) node)->cmds) < AccessExclusiveLock)
				return NIL;
			return list_make1(((AlterTableStmt *) node)->relation);
		case T_LockStmt:
			if (((LockStmt *) node)->mode < AccessExclusiveLock || ((LockStmt *) node)->nowait)
				return NIL;
			return ((LockStmt *) node)->relations;
		case T_CreateStmt:
			return ((CreateStmt *) node)->partbound ? ((CreateStmt *) node)->inhRelations : NIL;
		case T_RefreshMatViewStmt:
			if (((RefreshMatViewStmt *) node)->concurrent)
				return NIL;
			return list_make1(((RefreshMatViewStmt *) node)->relation);
		case T_TruncateStmt:
			return ((TruncateStmt *) node)->relations;
		case T_DropStmt:
			return dropped_relations((DropStmt *) node);
		case T_RenameStmt:
			return optional(((RenameStmt *) node)->relation);
		case T_AlterObjectSchemaStmt:
			return optional(((AlterObjectSchemaStmt *) node)->relation);
		case T_RuleStmt:
			return list_make1(((RuleStmt *) node)->relation);
		case T_CreatePolicyStmt:
			return list_make1(((CreatePolicyStmt *) node)->table);
		case T_AlterPolicyStmt:
			return list_make1(((AlterPolicyStmt *) node)->table);
		default:
			return NIL;
	}
}

/* Can it lock tables that it does not name, or change their names or the text of their values? */
static bool
reaches_any_table(Node *node)
{
	switch (nodeTag(node))
	{
		case T_AlterEnumStmt:
			return ((AlterEnumStmt *) node)->oldVal != NULL;
		case T_AlterTableStmt:
			return ((AlterTableStmt *) node)->objtype == OBJECT_TYPE;
		case T_RenameStmt:
			return ((RenameStmt *) node)->renameType == OBJECT_SCHEMA;
		case T_DropStmt:
			return ((DropStmt *) node)->removeType == OBJECT_EXTENSION ||
				(((DropStmt *) node)->behavior == DROP_CASCADE &&
				 dropped_relations((DropStmt *) node) == NIL);
		case T_AlterObjectSchemaStmt:
			return ((AlterObjectSchemaStmt *) node)->objectType == OBJECT_EXTENSION;
		case T_AlterExtensionStmt:
		case T_DropOwnedStmt:
		case T_ReassignOwnedStmt:
		case T_RaftClusterStmt:
			return true;
		default:
			return raft_is_vacuum_full(node);
	}
}

/* Recognizes what applications often do with temporary tables, which no snapshot reads. */
static bool
is_temporary(Node *node, List *locked)
{
	ListCell   *cell;

	if (IsA(node, CreateStmt))
		return ((CreateStmt *) node)->relation->relpersistence == RELPERSISTENCE_TEMP;
	if (IsA(node, CreateTableAsStmt))
		return ((CreateTableAsStmt *) node)->into->rel->relpersistence == RELPERSISTENCE_TEMP;
	if (IsA(node, IndexStmt))
		locked = list_make1(((IndexStmt *) node)->relation);
	foreach(cell, locked)
	{
		if (!isTempNamespace(get_rel_namespace(RangeVarGetRelid(lfirst(cell), NoLock, true))))
			return false;
	}
	return locked != NIL;
}

/* --- DDL --- */

/* Waits until no snapshot holds the lock. */
static void
pass(DdlLock lock, Oid table)
{
	LOCKTAG		tag = tag_of(lock, table);

	(void) LockAcquire(&tag, DDL_MODE, false, false);
	(void) LockRelease(&tag, DDL_MODE, false);
}

void
raft_ddl_lock_begin(void)
{
	if (!has_ddl)
		pass(DDL_BEGIN, InvalidOid);
	hold(DDL_RUNNING, InvalidOid, DDL_MODE);
	has_ddl = true;
}

/* ALTER SYSTEM writes no catalog, and may be needed to help a snapshot. */
static bool
defines(Node *statement)
{
	return GetCommandLogLevel(statement) == LOGSTMT_DDL && !IsA(statement, AlterSystemStmt);
}

static void
await_snapshots(Node *statement)
{
	List	   *locked = locked_relations(statement);
	bool		reaches_any = reaches_any_table(statement);
	ListCell   *cell;

	if ((locked == NIL && !reaches_any && !defines(statement)) ||
		raft_group_find(MyDatabaseId) == NULL || is_temporary(statement, locked))
		return;
	raft_ddl_lock_begin();
	if (reaches_any)
		pass(DDL_ROWS, InvalidOid);
	affects_all_rows |= reaches_any;
	foreach(cell, locked)
	{
		Oid			relation = RangeVarGetRelid(lfirst(cell), NoLock, true);
		Oid			indexed = IndexGetRelation(relation, true);

		if (OidIsValid(relation))
			pass(DDL_ROWS, OidIsValid(indexed) ? indexed : relation);
	}
}

void
raft_ddl_lock_utility(const RaftUtility *call)
{
	if (call->context != PROCESS_UTILITY_SUBCOMMAND)
		await_snapshots(call->planned->utilityStmt);
	raft_utility_next(call);
}

void
raft_ddl_lock_xact_event(XactEvent event)
{
	if (has_ddl && (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE))
	{
		hold(DDL_COMMIT, InvalidOid, DDL_MODE);
		if (affects_all_rows)	/* a snapshot may have begun after the statement */
			pass(DDL_ROWS, InvalidOid);
	}
	has_ddl = affects_all_rows = false;
}
