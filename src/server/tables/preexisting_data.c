/*-------------------------------------------------------------------------
 *
 * preexisting_data.c
 *	  Finds preexisting objects, which a database would lose by joining a group.
 *
 * We look for them without SQL: no function of a user may run.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/preexisting_data.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relscan.h"
#include "access/table.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_largeobject_metadata.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_subscription.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "server/tables/node.h"
#include "util/catalog_rows.h"

/*
 * Returns true if an object is temporary, or is a part of another object that initdb has not
 * created, as an index is of its table, or a function of its extension.  In the latter case we judge only that
 * other object.
 */
static bool
is_part_or_temporary(Oid class_id, Oid oid, Snapshot snapshot)
{
	foreach_ptr(FormData_pg_depend, row, raft_catalog_dependencies(class_id, oid, snapshot))
	{
		if (row->refclassid == NamespaceRelationId ? isAnyTempNamespace(row->refobjid) :
			row->objsubid == 0 && row->refobjid >= FirstNormalObjectId &&
			row->deptype != DEPENDENCY_NORMAL && row->deptype != DEPENDENCY_AUTO_EXTENSION)
			return true;
	}
	return false;
}

/*
 * Returns a description of the object if a user has created it, or else NULL.
 *
 * We can usually tell by the OID, whatever the kind of object and its schema.  There are two exceptions.  The user
 * chooses the OID of a large object.  And we recognize schema public by its name: it is no user object if it was
 * dropped and created again, but it is one if it was renamed.
 */
static char *
describe_if_preexisting(Oid class_id, Oid oid, Snapshot snapshot)
{
	bool		is_schema = class_id == NamespaceRelationId;
	ObjectAddress object;

	if (class_id == LargeObjectMetadataRelationId)
		return psprintf("large object %u", oid);
	if ((oid < FirstNormalObjectId && !(is_schema && oid == PG_PUBLIC_NAMESPACE)) ||
		(is_schema && (isAnyTempNamespace(oid) || oid == get_namespace_oid("public", true))) ||
		(class_id == ExtensionRelationId && oid == get_extension_oid(RAFT_EXTENSION, true)) ||
		is_part_or_temporary(class_id, oid, snapshot))
		return NULL;
	ObjectAddressSet(object, class_id, oid);
	return getObjectDescription(&object, true);
}

/*
 * Returns a description of the first user-created object in a catalog, whose first column must be
 * the OID; or NULL.
 */
static char *
find_in_catalog(Oid class_id)
{
	Relation	catalog = table_open(class_id, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	char	   *found = NULL;
	HeapTuple	tuple;

	while (found == NULL && HeapTupleIsValid(tuple = systable_getnext(scan)))
		found = describe_if_preexisting(class_id, *(Oid *) GETSTRUCT(tuple), scan->snapshot);
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return found;
}

/*
 * Returns a description of some object that a user has created in this database, or NULL.  We search each catalog
 * whose rows objectaddress.c knows to be objects.  Of the shared catalogs, only pg_subscription has objects that
 * belong to one database.
 */
char *
raft_find_user_object(void)
{
	char	   *found = CountDBSubscriptions(MyDatabaseId) > 0 ? pstrdup("a subscription") : NULL;

	for (Oid catalog = 1; found == NULL && catalog < FirstGenbkiObjectId; catalog++)
	{
		if (is_objectclass_supported(catalog) && !IsSharedRelation(catalog))
			found = find_in_catalog(catalog);
	}
	return found;
}

void
raft_check_database_is_empty(const char *hint)
{
	char	   *object = raft_find_user_object();

	if (object != NULL)
		ereport(ERROR,
				(errcode(RAFT_ERRCODE_PREEXISTING_DATA),
				 errmsg("cannot join a Raft group with a database that has %s", object),
				 errdetail("The contents of the group's database would replace those of this one."),
				 errhint("%s", hint)));
}
