/*-------------------------------------------------------------------------
 *
 * ddl_lock.c
 *	  Makes DDL wait while this node installs a snapshot.
 *
 * It could come to depend on what the snapshot worker has dropped.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/defrem.h"
#include "miscadmin.h"
#include "replication/snapshot/ddl_lock.h"
#include "server/group/group.h"
#include "tcop/utility.h"
#include "utils/lsyscache.h"

/* PostgreSQL locks relations by another type of tag, so these are ours alone. */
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
raft_ddl_lock_begin(void)
{
	LOCKTAG		tag = raft_snapshot_lock_tag(RAFT_LOCK_DDL);

	(void) LockAcquire(&tag, RowExclusiveLock, false, false);
}

/* --- statements --- */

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

/* Returns the relations that a statement alters or drops (RangeVar), if it is of a common kind. */
static List *
named_relations(Node *node)
{
	switch (nodeTag(node))
	{
		case T_AlterTableStmt:
			return list_make1(((AlterTableStmt *) node)->relation);
		case T_IndexStmt:
			return list_make1(((IndexStmt *) node)->relation);
		case T_DropStmt:
			return dropped_relations((DropStmt *) node);
		case T_RenameStmt:
			return ((RenameStmt *) node)->relation == NULL ? NIL :
				list_make1(((RenameStmt *) node)->relation);
		default:
			return NIL;
	}
}

/* Recognizes what applications often do with temporary tables, which no snapshot replaces. */
static bool
is_temporary(Node *node)
{
	List	   *named = named_relations(node);
	ListCell   *cell;

	if (IsA(node, CreateStmt))
		return ((CreateStmt *) node)->relation->relpersistence == RELPERSISTENCE_TEMP;
	if (IsA(node, CreateTableAsStmt))
		return ((CreateTableAsStmt *) node)->into->rel->relpersistence == RELPERSISTENCE_TEMP;
	foreach(cell, named)
	{
		if (!isTempNamespace(get_rel_namespace(RangeVarGetRelid(lfirst(cell), NoLock, true))))
			return false;
	}
	return named != NIL;
}

/* ALTER SYSTEM writes no catalog, and may be needed to help a snapshot. */
static bool
changes_catalogs(Node *statement)
{
	return raft_is_vacuum_full(statement) ||
		(GetCommandLogLevel(statement) == LOGSTMT_DDL && !IsA(statement, AlterSystemStmt));
}

void
raft_ddl_lock_utility(const RaftUtility *call)
{
	Node	   *statement = call->planned->utilityStmt;

	if (call->context != PROCESS_UTILITY_SUBCOMMAND && changes_catalogs(statement) &&
		raft_group_find(MyDatabaseId) != NULL && !is_temporary(statement))
		raft_ddl_lock_begin();
	raft_utility_next(call);
}
