/*-------------------------------------------------------------------------
 *
 * dependencies.c
 *	  A replicated object may depend only on what every node has.
 *
 * That is PostgreSQL's own objects, extensions, and other replicated objects.  A statement that
 * needs anything else could fail on replay, and that node would stop applying.
 *
 * Write sets, too, depend on the names, labels and fields of their types.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/dependencies.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/transam.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "replication/ddl/ddl.h"
#include "replication/writeset/defaults.h"
#include "replication/writeset/replicated.h"
#include "storage/lmgr.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

bool
raft_is_on_each_node(const ObjectAddress *object)
{
	return object->objectId < FirstNormalObjectId ||
		OidIsValid(getExtensionOfObject(object->classId, object->objectId));
}

/* Roles, languages and the like have no schema.  We cannot tell whether other nodes have them. */
static bool
is_everywhere(const ObjectAddress *object)
{
	ObjectAddress element = *object;

	if (raft_is_on_each_node(object))
		return true;
	if (object->classId == TypeRelationId && OidIsValid(get_element_type(object->objectId)))
		element.objectId = get_element_type(object->objectId);
	return raft_is_replicated_object(&element) ||
		(element.classId != RelationRelationId && !OidIsValid(get_object_namespace(&element)));
}

static void
refuse(const ObjectAddress *object, const ObjectAddress *needed)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("%s cannot depend on %s", getObjectDescription(object, false),
					getObjectDescription(needed, false)),
			 errdetail("The former is replicated, but the latter is not."),
			 errhint("Move it to a replicated schema, or create both on each node with \"raft_pg.replicate_ddl\" off.")));
}

static bool
contains(const List *objects, const ObjectAddress *object)
{
	ListCell   *cell;

	foreach(cell, objects)
	{
		const ObjectAddress *other = lfirst(cell);

		if (other->classId == object->classId && other->objectId == object->objectId)
			return true;
	}
	return false;
}

void
raft_ddl_check_dependencies(const ObjectAddress *reported, const List *before)
{
	ObjectAddress object = *reported;
	ListCell   *cell;

	/* a TOAST relation belongs to its table, and has another name on each node */
	if (object.classId == RelationRelationId &&
		IsToastNamespace(get_rel_namespace(object.objectId)))
		return;
	/* PostgreSQL reports the default of a column by the column */
	if (object.classId == AttrDefaultRelationId)
		ObjectAddressSet(object, AttrDefaultRelationId,
						 GetAttrDefaultOid(reported->objectId, reported->objectSubId));
	foreach(cell, raft_needed_objects(object.classId, object.objectId))
	{
		if (!is_everywhere(lfirst(cell)) && !contains(before, lfirst(cell)))
			refuse(&object, lfirst(cell));
	}
}

/* Arrays, domains, ranges and other rows can contain it, too; but no type contains itself. */
void
raft_ddl_lock_users(Oid type)
{
	Relation	catalog;
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	if (!OidIsValid(type))
		return;
	check_stack_depth();
	catalog = table_open(DependRelationId, AccessShareLock);
	ScanKeyInit(&keys[0], Anum_pg_depend_refclassid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(TypeRelationId));
	ScanKeyInit(&keys[1], Anum_pg_depend_refobjid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(type));
	scan = systable_beginscan(catalog, DependReferenceIndexId, true, NULL, 2, keys);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_depend user = (Form_pg_depend) GETSTRUCT(tuple);

		if (user->classid == TypeRelationId)
			raft_ddl_lock_users(user->objid);
		if (user->classid != RelationRelationId || user->objsubid == 0)
			continue;
		if (raft_is_replicated(user->objid))
			LockRelationOid(user->objid, ShareLock);
		raft_ddl_lock_users(get_rel_type_id(user->objid));
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
}
