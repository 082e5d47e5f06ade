/*-------------------------------------------------------------------------
 *
 * dependents.c
 *	  Follows chains of dependencies in pg_depend.
 *
 * One use is to find session-bound objects.  When a session ends, PostgreSQL drops everything that
 * depends on its temporary schema.  That includes objects in permanent schemas, such as a function
 * whose argument has the row type of a temporary table.
 *
 *-------------------------------------------------------------------------
 */
#include "util/dependents.h"

#include "catalog/dependency.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

/*
 * A set of objects that keeps the order in which they were found.  It also serves as a work queue:
 * a loop over the list by position reaches the objects that are added during the loop.
 */
typedef struct Found
{
	/* hash set of the entries of "objects", to detect duplicates; NULL while there are none */
	HTAB	   *known;
	List	   *objects;
} Found;

List *
raft_append_object(List *objects, Oid class_id, Oid object_id)
{
	ObjectAddress *object = palloc(sizeof(ObjectAddress));

	ObjectAddressSet(*object, class_id, object_id);
	return lappend(objects, object);
}

/* Adds an object to the set, unless it is there already. */
static void
add_object(Found *found, Oid class_id, Oid object_id)
{
	Oid			key[] = {class_id, object_id};

	CHECK_FOR_INTERRUPTS();
	if (found->known == NULL)
		found->known = raft_hash_create("raft_pg objects", 16, sizeof(key), sizeof(key),
										CurrentMemoryContext);
	if (raft_hash_add(found->known, key))
		found->objects = raft_append_object(found->objects, class_id, object_id);
}

/* Frees the set's hash table, and returns its list of ObjectAddress. */
static List *
finish_set(Found *found)
{
	hash_destroy(found->known);
	return found->objects;
}

/* --- the objects that depend on an object --- */

/* Adds the view that a rule implements, if any: dropping the rule would drop that view. */
static void
add_view_of(Found *found, Oid rule)
{
	foreach_ptr(FormData_pg_depend, row, raft_catalog_dependencies(RewriteRelationId, rule, NULL))
	{
		if (row->deptype == DEPENDENCY_INTERNAL)
			add_object(found, row->refclassid, row->refobjid);
	}
}

/*
 * Adds all objects that depend on those in the set, directly or indirectly; a dependency of a
 * single column is ignored.  With only_parts, normal dependencies are not followed, except those of
 * objects on their schema.
 */
static void
add_dependents(Found *found, bool only_parts)
{
	for (int i = 0; i < list_length(found->objects); i++)
	{
		const ObjectAddress *object = list_nth(found->objects, i);

		if (object->classId == RewriteRelationId)
			add_view_of(found, object->objectId);
		foreach_ptr(FormData_pg_depend, row,
					raft_catalog_dependents(object->classId, object->objectId))
		{
			if (row->objsubid == 0 && (!only_parts || row->deptype != DEPENDENCY_NORMAL ||
									   object->classId == NamespaceRelationId))
				add_object(found, row->classid, row->objid);
		}
	}
}

List *
raft_with_dependents(const List *objects)
{
	Found		found = {0};

	foreach_ptr(ObjectAddress, object, objects)
		add_object(&found, object->classId, object->objectId);
	add_dependents(&found, false);
	return finish_set(&found);
}

/*
 * Returns the rows of pg_depend for all that depends on a type, or on a type that can contain it.
 * This follows pg_depend as find_composite_type_dependencies() does, but visits each type only
 * once, because the default expression of a domain can make the domain depend on itself.
 */
List *
raft_type_dependents(Oid type)
{
	Found		types = {0};
	List	   *rows = NIL;

	add_object(&types, TypeRelationId, type);
	for (int i = 0; i < list_length(types.objects); i++)
	{
		Oid			oid = ((const ObjectAddress *) list_nth(types.objects, i))->objectId;

		foreach_ptr(FormData_pg_depend, row,
					OidIsValid(oid) ? raft_catalog_dependents(TypeRelationId, oid) : NIL)
		{
			rows = lappend(rows, row);
			if (row->classid == TypeRelationId)
				add_object(&types, TypeRelationId, row->objid);
			else if (row->classid == RelationRelationId && row->objsubid != 0)
				add_object(&types, TypeRelationId, get_rel_type_id(row->objid));
		}
	}
	list_free_deep(finish_set(&types));
	return rows;
}

bool
raft_schema_row_is_temporary(HeapTuple row)
{
	const char *name = NameStr(RAFT_FORM(pg_namespace, row)->nspname);

	return strncmp(name, "pg_temp_", 8) == 0 || strncmp(name, "pg_toast_temp_", 14) == 0;
}

/*
 * Returns the OIDs of this database's temporary schemas.  The index on nspname orders names by
 * their bytes, so we need to read only the range of names that begin with "pg_t".
 */
List *
raft_temporary_schemas(void)
{
	List	   *schemas = NIL;
	NameData	limits[2];
	ScanKeyData keys[2];

	namestrcpy(&limits[0], "pg_t");
	namestrcpy(&limits[1], "pg_u");
	ScanKeyInit(&keys[0], Anum_pg_namespace_nspname, BTGreaterEqualStrategyNumber, F_NAMEGE,
				NameGetDatum(&limits[0]));
	ScanKeyInit(&keys[1], Anum_pg_namespace_nspname, BTLessStrategyNumber, F_NAMELT,
				NameGetDatum(&limits[1]));
	foreach_tuple(tuple,
				  raft_catalog_scan(NamespaceRelationId, NamespaceNameIndexId, keys, 2, NULL))
	{
		if (raft_schema_row_is_temporary(tuple))
			schemas = lappend_oid(schemas, RAFT_FORM(pg_namespace, tuple)->oid);
	}
	return schemas;
}

/*
 * Returns the objects outside temporary schemas that depend on a temporary object.  We first
 * collect the contents of the temporary schemas, then everything that depends on those, and return
 * only what the second pass has added.
 */
List *
raft_session_bound_objects(void)
{
	Found		found = {0};
	int			n_temporary;

	foreach_oid(schema, raft_temporary_schemas())
		add_object(&found, NamespaceRelationId, schema);
	add_dependents(&found, true);
	n_temporary = list_length(found.objects);
	add_dependents(&found, false);
	return list_delete_first_n(finish_set(&found), n_temporary);
}
