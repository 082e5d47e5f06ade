/*-------------------------------------------------------------------------
 *
 * objects.c
 *	  What follows from the objects that a statement has created or altered.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/objects.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_type.h"
#include "replication/ddl/ddl.h"
#include "replication/ddl/dependencies.h"
#include "replication/ddl/unlogged.h"
#include "replication/writeset/replicated.h"
#include "replication/writeset/writeset.h"
#include "util/storage.h"
#include "utils/lsyscache.h"

/* --- capture triggers --- */

Oid
raft_ddl_relogged_table(Node *statement)
{
	ListCell   *cell;

	foreach(cell, IsA(statement, AlterTableStmt) ? ((AlterTableStmt *) statement)->cmds : NIL)
	{
		AlterTableType type = lfirst_node(AlterTableCmd, cell)->subtype;

		if (type == AT_SetLogged || type == AT_SetUnLogged)
			return RangeVarGetRelid(((AlterTableStmt *) statement)->relation, NoLock, true);
	}
	return InvalidOid;
}

void
raft_ddl_follow_tables(const List *created, Oid relogged, bool sends_rows)
{
	ListCell   *cell;

	CommandCounterIncrement();
	foreach(cell, created)
	{
		Oid			table = lfirst_oid(cell);

		/* a query, a script or an event trigger may have written it before it had triggers */
		if (raft_replicated_begin(table) && sends_rows && raft_storage_has_pages(table))
			raft_writeset_replace(table);
	}
	if (!OidIsValid(relogged))
		return;
	if (!raft_is_replicated(relogged))
	{
		raft_replicated_end(relogged);
		if (raft_is_applier)
			raft_unlogged_reset(relogged);
	}
	else if (raft_replicated_begin(relogged) && sends_rows)
		raft_writeset_replace(relogged);
}

/* --- checks and locks --- */

/* PostgreSQL alters a type without locking the tables that contain it.  A new label is harmless. */
static void
lock_users_of_type(Node *statement, const ObjectAddress *object)
{
	if (IsA(statement, AlterEnumStmt) && ((AlterEnumStmt *) statement)->oldVal == NULL)
		return;
	if (object->classId == TypeRelationId)
		raft_ddl_lock_users(object->objectId);
	else if (object->classId == RelationRelationId)
		raft_ddl_lock_users(get_rel_type_id(object->objectId));
	else if (object->classId == NamespaceRelationId && IsA(statement, RenameStmt))
		raft_ddl_lock_members(object->objectId);
}

/* The tables of our own schema belong to one node, so the rows of this one would be lost. */
static void
check_schema(Node *statement, const List *created, Oid relation)
{
	if ((IsA(statement, AlterObjectSchemaStmt) || list_member_oid(created, relation)) &&
		get_rel_namespace(relation) == get_namespace_oid(RAFT_SCHEMA, false))
		raft_ddl_refuse(statement, "Relations in the schema of raft_pg are not replicated.",
						"Use another schema.");
}

void
raft_ddl_check_objects(Node *statement, const List *objects, const List *created)
{
	ListCell   *cell;

	foreach(cell, objects)
	{
		const ObjectAddress *object = lfirst(cell);

		if (!IsA(statement, ReassignOwnedStmt))
			raft_ddl_check_dependencies(object);
		if (object->classId == RelationRelationId)
			check_schema(statement, created, object->objectId);
		lock_users_of_type(statement, object);
	}
}
