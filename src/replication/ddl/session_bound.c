/*-------------------------------------------------------------------------
 *
 * session_bound.c
 *	  Objects in permanent schemas that end with a session, and so belong to one node.
 *
 * A function, type, operator or view that depends on a temporary object is dropped with that.  So
 * it is temporary in effect, and other nodes never learn of it.  Only pg_depend tells, so we find
 * out after the statement that creates it.  Later statements name it like any temporary object.
 *
 * A part of a replicated object cannot be left out in this way: see dependencies.c.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/session_bound.h"

#include "catalog/dependency.h"
#include "catalog/pg_cast.h"
#include "catalog/pg_class.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_type.h"
#include "util/catalog_rows.h"
#include "util/dependents.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/* --- which objects --- */

static bool
can_be_bound(Oid class_id, Oid object_id)
{
	if (class_id == RelationRelationId)
		return get_rel_relkind(object_id) == RELKIND_VIEW;
	return class_id == ProcedureRelationId || class_id == TypeRelationId ||
		class_id == OperatorRelationId || class_id == CastRelationId;
}

/* PostgreSQL reports a new default by its column. */
static bool
is_bound(const ObjectAddress *object, Snapshot snapshot)
{
	Oid			class_id = object->objectSubId != 0 ? RelationRelationId : object->classId;

	return object->objectId >= FirstNormalObjectId &&
		(can_be_bound(class_id, object->objectId) || class_id == ConstraintRelationId ||
		 class_id == RewriteRelationId) &&
		raft_ends_with_session(class_id, object->objectId, snapshot);
}

bool
raft_is_session_bound(const ObjectAddress *object)
{
	return is_bound(object, SnapshotSelf);
}

/* A view loses its rule first. */
bool
raft_was_session_bound(const ObjectAddress *object)
{
	return ActiveSnapshotSet() && is_bound(object, GetActiveSnapshot());
}

/* --- creating them --- */

bool
raft_may_bind_to_session(const Node *statement)
{
	if (IsA(statement, DefineStmt))
		return ((const DefineStmt *) statement)->kind == OBJECT_AGGREGATE ||
			((const DefineStmt *) statement)->kind == OBJECT_OPERATOR;
	return IsA(statement, CreateFunctionStmt) || IsA(statement, CreateDomainStmt) ||
		IsA(statement, CreateRangeStmt) || IsA(statement, ViewStmt);
}

static bool
exists(const ObjectAddress *object, Snapshot snapshot)
{
	return is_objectclass_supported(object->classId) &&
		raft_catalog_rows(object->classId, get_object_oid_index(object->classId),
						  get_object_attnum_oid(object->classId), object->objectId,
						  snapshot) != NIL;
}

static void
refuse_change(const ObjectAddress *object, bool is_bound_now)
{
	char	   *description = getObjectDescription(object, false);

	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 is_bound_now ? errmsg("%s cannot depend on a temporary object", description) :
			 errmsg("%s cannot cease to depend on temporary objects", description),
			 is_bound_now ? errdetail("It is replicated, but would be dropped on this node alone.") :
			 errdetail("It exists on this node alone."),
			 errhint("Drop it, and create it anew.")));
}

bool
raft_has_bound_to_session(const List *objects, Snapshot before)
{
	bool		are_all_bound = objects != NIL;
	ListCell   *cell;

	foreach(cell, objects)
	{
		const ObjectAddress *object = lfirst(cell);
		bool		is_bound_now = raft_is_session_bound(object);

		if (exists(object, before) && is_bound(object, before) != is_bound_now)
			refuse_change(object, is_bound_now);
		are_all_bound &= is_bound_now;
	}
	return are_all_bound;
}

/* --- dropping them --- */

static bool
is_part(const ObjectAddress *object)
{
	ListCell   *cell;

	foreach(cell, raft_catalog_dependencies(object->classId, object->objectId, NULL))
	{
		char		type = ((Form_pg_depend) lfirst(cell))->deptype;

		if (type == DEPENDENCY_INTERNAL || type == DEPENDENCY_EXTENSION)
			return true;
	}
	return false;
}

/* Its session may be ending, or it has gone with an earlier one. */
static void
drop_if_bound(const ObjectAddress *object)
{
	AcquireDeletionLock(object, 0);
	if (!raft_is_session_bound(object))
		return;
	ereport(LOG,
			(errmsg("dropping %s, which depends on a temporary object",
					getObjectDescription(object, false)),
			 errdetail("It exists on this node alone, and could change the meaning of replayed DDL.")));
	performDeletion(object, DROP_CASCADE, PERFORM_DELETION_INTERNAL | PERFORM_DELETION_QUIETLY);
}

void
raft_drop_session_bound(void)
{
	ListCell   *cell;

	foreach(cell, raft_session_bound_objects())
	{
		const ObjectAddress *object = lfirst(cell);

		if (can_be_bound(object->classId, object->objectId) && !is_part(object))
			drop_if_bound(object);
	}
}
