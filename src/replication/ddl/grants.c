/*-------------------------------------------------------------------------
 *
 * grants.c
 *	  Statements about privileges that PostgreSQL accepts from a role without any.
 *
 * Such a role must not get anything into the log.  Its other statements fail or write nothing.  But
 * GRANT and REVOKE only warn and store the same privileges again.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/grants.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_class.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/syscache.h"

static bool
has_grant_option(Oid class_id, Oid object_id)
{
	int			cache = get_object_catcache_oid(class_id);
	HeapTuple	tuple = SearchSysCache1(cache, ObjectIdGetDatum(object_id));
	AclMode		options = ACLITEM_ALL_GOPTION_BITS;
	Oid			owner;
	Datum		acl;
	bool		isnull;
	bool		found;

	if (!HeapTupleIsValid(tuple))
		return false;
	owner = DatumGetObjectId(SysCacheGetAttr(cache, tuple, get_object_attnum_owner(class_id),
											 &isnull));
	acl = SysCacheGetAttr(cache, tuple, get_object_attnum_acl(class_id), &isnull);
	found = has_privs_of_role(GetUserId(), owner) ||
		(!isnull && aclmask(DatumGetAclP(acl), GetUserId(), owner, options, ACLMASK_ANY) != 0);
	ReleaseSysCache(tuple);
	return found || (class_id == RelationRelationId &&
					 pg_attribute_aclcheck_all(object_id, GetUserId(), options,
											   ACLMASK_ANY) == ACLCHECK_OK);
}

static bool
has_grant_option_on(ObjectType type, Node *name)
{
	ObjectAddress object;
	Relation	relation;

	if (IsA(name, RangeVar))
		return has_grant_option(RelationRelationId,
								RangeVarGetRelid((RangeVar *) name, NoLock, true));
	if (type == OBJECT_TYPE || type == OBJECT_DOMAIN)
		name = (Node *) makeTypeNameFromNameList((List *) name);
	object = get_object_address(type, name, &relation, AccessShareLock, true);
	return has_grant_option(object.classId, object.objectId);
}

static bool
has_grant_option_in(ObjectType type, const char *schema)
{
	Oid			class_id = type == OBJECT_TABLE || type == OBJECT_SEQUENCE ? RelationRelationId :
		ProcedureRelationId;
	Relation	catalog = table_open(class_id, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		found = false;

	ScanKeyInit(&key, get_object_attnum_namespace(class_id), BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(get_namespace_oid(schema, true)));
	scan = systable_beginscan(catalog, InvalidOid, false, NULL, 1, &key);
	while (!found && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		isnull;
		Datum		oid = heap_getattr(tuple, get_object_attnum_oid(class_id),
									   RelationGetDescr(catalog), &isnull);

		found = has_grant_option(class_id, DatumGetObjectId(oid));
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return found;
}

bool
raft_ddl_is_powerless_grant(Node *statement)
{
	const GrantStmt *grant = (const GrantStmt *) statement;
	ListCell   *cell;

	/* any role can create a large object, and so has no need of that way into the log */
	if (!IsA(statement, GrantStmt) || superuser() || grant->objtype == OBJECT_LARGEOBJECT)
		return false;
	foreach(cell, grant->objects)
	{
		if (grant->targtype == ACL_TARGET_ALL_IN_SCHEMA ?
			has_grant_option_in(grant->objtype, strVal(lfirst(cell))) :
			has_grant_option_on(grant->objtype, lfirst(cell)))
			return false;
	}
	return true;
}
