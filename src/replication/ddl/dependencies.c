/*-------------------------------------------------------------------------
 *
 * dependencies.c
 *	  A replicated object must not depend on a temporary one, which other nodes lack.
 *
 * Write sets, too, depend on the names, labels and fields of their types.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/dependencies.h"

#include "access/htup_details.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "replication/ddl/temporary.h"
#include "replication/writeset/replicated.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "utils/lsyscache.h"

static void
refuse(const ObjectAddress *object, const ObjectAddress *needed)
{
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("%s cannot depend on %s", getObjectDescription(object, false),
					getObjectDescription(needed, false)),
			 errdetail("The former is replicated, but the latter is temporary."),
			 errhint("Use a permanent object instead.")));
}

void
raft_ddl_check_dependencies(const ObjectAddress *reported)
{
	ObjectAddress object = *reported;
	ListCell   *cell;

	/* PostgreSQL reports the default of a column by the column */
	if (object.classId == AttrDefaultRelationId)
		ObjectAddressSet(object, AttrDefaultRelationId,
						 GetAttrDefaultOid(reported->objectId, reported->objectSubId));
	foreach(cell, raft_catalog_dependencies(object.classId, object.objectId, NULL))
	{
		Form_pg_depend row = lfirst(cell);
		ObjectAddress needed = {row->refclassid, row->refobjid, row->refobjsubid};

		/* ALTER TABLE also reaches temporary tables that inherit from the one that it names */
		if (needed.objectId >= FirstNormalObjectId && raft_is_temporary_object(&needed) &&
			!raft_is_in_temporary_schema(reported))
			refuse(&object, &needed);
	}
}

/*
 * Arrays, domains, ranges and other rows can contain it, too.  No type contains itself, but the
 * default of a domain can lead back to one on the path by which we have come.
 */
static List *
users_of(Oid type, List **path)
{
	List	   *users = NIL;
	ListCell   *cell;

	if (!OidIsValid(type) || list_member_oid(*path, type))
		return NIL;
	*path = lappend_oid(*path, type);
	check_stack_depth();
	foreach(cell, raft_catalog_dependents(TypeRelationId, type))
	{
		Form_pg_depend user = lfirst(cell);

		if (user->classid == TypeRelationId)
			users = list_concat(users, users_of(user->objid, path));
		else if (user->classid == RelationRelationId && user->objsubid != 0)
			users = list_concat(lappend_oid(users, user->objid),
								users_of(get_rel_type_id(user->objid), path));
	}
	*path = list_delete_last(*path);
	return users;
}

List *
raft_ddl_users(Oid type)
{
	List	   *path = NIL;

	return users_of(type, &path);
}

void
raft_ddl_lock_users(Oid type)
{
	ListCell   *cell;

	foreach(cell, raft_ddl_users(type))
	{
		if (raft_is_replicated(lfirst_oid(cell)))
			LockRelationOid(lfirst_oid(cell), ShareLock);
	}
}

/* By write sets, by the positions of sequences, or by independent steps (writeset/steps.h). */
static bool
is_named_in_entries(char kind)
{
	return kind == RELKIND_RELATION || kind == RELKIND_MATVIEW || kind == RELKIND_SEQUENCE ||
		kind == RELKIND_PARTITIONED_TABLE || kind == RELKIND_FOREIGN_TABLE;
}

void
raft_ddl_lock_members(Oid schema)
{
	ListCell   *cell;

	foreach(cell, raft_catalog_dependents(NamespaceRelationId, schema))
	{
		Form_pg_depend member = lfirst(cell);

		if (member->classid == TypeRelationId)
			raft_ddl_lock_users(member->objid);
		if (member->classid != RelationRelationId)
			continue;
		if (is_named_in_entries(get_rel_relkind(member->objid)))
			LockRelationOid(member->objid, ShareLock);
		raft_ddl_lock_users(get_rel_type_id(member->objid));
	}
}
