/*-------------------------------------------------------------------------
 *
 * temporary.c
 *	  Catalog rows that belong to temporary objects, and so to one node.
 *
 * PostgreSQL ends a session by dropping all that depends on its temporary schema.  That includes a
 * function in any schema whose argument is a temporary table's row type.  So only pg_depend can
 * tell which objects are temporary.
 *
 * A follower, or a former leader, gives its temporary objects OIDs that the leader may use as well,
 * and the leader knows nothing of what they depend on.  Its entry is committed, so the session must
 * yield, as in a recovery conflict on a standby.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <signal.h>

#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_largeobject.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_rewrite.h"
#include "catalog/pg_shdepend.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "replication/catalog/temporary.h"
#include "util/catalog_rows.h"
#include "util/dependents.h"
#include "util/pg_private.h"
#include "utils/lsyscache.h"

/*
 * With more answers than this, we forget them all, so that memory does not grow with the catalogs.
 */
#define MAX_ANSWERS		10000

typedef struct Answer
{
	Oid			object[2];		/* key: catalog and OID */
	Oid			schema;			/* the temporary one that it needs; InvalidOid = none */
} Answer;

struct RaftTemporary
{
	Snapshot	snapshot;
	MemoryContext context;		/* of the answers */
	HTAB	   *answers;
};

/* Returns an empty hash table of answers in this memory context. */
static HTAB *
create_answers(MemoryContext context)
{
	return raft_hash_create("raft_pg objects", 32, 2 * sizeof(Oid), sizeof(Answer), context);
}

RaftTemporary *
raft_temporary_begin(Snapshot snapshot)
{
	RaftTemporary *known = palloc(sizeof(RaftTemporary));

	known->snapshot = snapshot;
	known->context = raft_context_create("raft_pg temporary objects");
	known->answers = create_answers(known->context);
	return known;
}

/* Returns the rule that has the query of a view, or InvalidOid if the relation is no view. */
static Oid
query_rule_of(Oid relation, Snapshot snapshot)
{
	foreach_tuple(tuple, raft_catalog_rows(RewriteRelationId, RewriteRelRulenameIndexId,
										   Anum_pg_rewrite_ev_class, relation, snapshot))
	{
		Form_pg_rewrite rule = RAFT_FORM(pg_rewrite, tuple);
		HeapTuple	class = raft_catalog_object(RelationRelationId, relation, snapshot);

		if (rule->ev_type - '0' == CMD_SELECT && class != NULL &&
			RAFT_FORM(pg_class, class)->relkind == RELKIND_VIEW)
			return rule->oid;
	}
	return InvalidOid;
}

/*
 * Follows the dependencies of an object, except those of its columns: a table survives the loss of
 * a column.  Returns the first temporary schema that it reaches, or InvalidOid.  Objects can depend
 * on each other in a cycle, so each is entered in "visited".
 */
static Oid
search(RaftTemporary *known, Oid class_id, Oid object_id, HTAB *visited)
{
	Oid			key[] = {class_id, object_id};
	const Answer *answer = hash_search(known->answers, key, HASH_FIND, NULL);

	if (object_id < FirstNormalObjectId || answer != NULL)
		return answer != NULL ? answer->schema : InvalidOid;
	if (!raft_hash_add(visited, key))
		return InvalidOid;
	check_stack_depth();
	if (class_id == NamespaceRelationId)
	{
		HeapTuple	row = raft_catalog_object(NamespaceRelationId, object_id, known->snapshot);

		if (row != NULL && raft_schema_row_is_temporary(row))
			return object_id;
	}
	foreach_ptr(FormData_pg_depend, needed,
				raft_catalog_dependencies(class_id, object_id, known->snapshot))
	{
		Oid			schema = needed->objsubid != 0 ? InvalidOid :
			search(known, needed->refclassid, needed->refobjid, visited);

		if (OidIsValid(schema))
			return schema;
	}

	/* a view goes with its rule, although pg_depend says that the rule depends on the view */
	return class_id != RelationRelationId ? InvalidOid :
		search(known, RewriteRelationId, query_rule_of(object_id, known->snapshot), visited);
}

/* Returns the temporary schema with which an object will be dropped, or InvalidOid. */
static Oid
temporary_schema_of(RaftTemporary *known, Oid class_id, Oid object_id)
{
	Oid			key[] = {class_id, object_id};
	Answer	   *answer = hash_search(known->answers, key, HASH_FIND, NULL);
	MemoryContext context;
	HTAB	   *visited;
	HASH_SEQ_STATUS status;
	Oid			schema;

	if (object_id < FirstNormalObjectId || answer != NULL)
		return answer != NULL ? answer->schema : InvalidOid;
	if (hash_get_num_entries(known->answers) > MAX_ANSWERS)
	{
		MemoryContextReset(known->context);
		known->answers = create_answers(known->context);
	}
	context = raft_context_enter("raft_pg search");
	visited = create_answers(CurrentMemoryContext);
	schema = search(known, class_id, object_id, visited);
	((Answer *) hash_search(known->answers, key, HASH_ENTER, NULL))->schema = schema;

	/* a search that has found nothing has proved the same for every object on its way */
	hash_seq_init(&status, visited);
	while ((answer = hash_seq_search(&status)) != NULL)
	{
		if (!OidIsValid(schema))
			((Answer *) hash_search(known->answers, answer, HASH_ENTER, NULL))->schema = schema;
	}
	raft_context_leave(context);
	return schema;
}

bool
raft_object_is_temporary(RaftTemporary *known, Oid class_id, Oid object_id)
{
	return OidIsValid(temporary_schema_of(known, class_id, object_id));
}

bool
raft_row_is_local(RaftTemporary *known, const RaftCatalog *catalog, HeapTuple row)
{
	ObjectAddress owner = raft_catalog_owner(catalog, row);

	if (catalog->oid == SharedDependRelationId &&
		(RAFT_FORM(pg_shdepend, row)->dbid != MyDatabaseId ||
		 owner.classId == LargeObjectRelationId))
		return true;
	return IsSharedRelation(owner.classId) ||
		raft_object_is_temporary(known, owner.classId, owner.objectId);
}

/* --- eviction --- */

/*
 * Terminates the session that uses a temporary schema, if any does: a crash leaves such objects
 * behind.  The session remembers the OIDs of both its schemas, so it cannot go on without them.
 */
static void
terminate_session(Oid schema)
{
	int			pid = raft_temp_schema_user(schema);

	if (pid == 0)
		return;
	ereport(LOG,
			(errmsg("terminating process %d, whose temporary objects conflict with replicated ones",
					pid)));
	(void) kill(pid, SIGTERM);
}

/*
 * Drops a temporary schema and its twin for TOAST tables, unless they are gone.  The session
 * empties the schema as it exits; the lock that performDeletion() takes lets one of us go first.
 */
static void
evict(Oid schema)
{
	int			number = raft_temp_schema_number(schema);
	Oid			both[] = {
		get_namespace_oid(psprintf("pg_temp_%d", number), true),
		get_namespace_oid(psprintf("pg_toast_temp_%d", number), true)
	};

	for (int i = 0; i < (int) lengthof(both); i++)
	{
		ObjectAddress address = {NamespaceRelationId, both[i], 0};

		if (!OidIsValid(both[i]) || isTempOrTempToastNamespace(both[i]))
			continue;
		terminate_session(both[i]);
		performDeletion(&address, DROP_CASCADE,
						PERFORM_DELETION_INTERNAL | PERFORM_DELETION_QUIETLY |
						PERFORM_DELETION_SKIP_EXTENSIONS);
		CommandCounterIncrement();
	}
}

/* Adds the temporary schema of an object to a list, if it has one. */
static List *
add_schema(List *schemas, RaftTemporary *known, Oid class_id, Oid object_id)
{
	Oid			schema = temporary_schema_of(known, class_id, object_id);

	return OidIsValid(schema) ? list_append_unique_oid(schemas, schema) : schemas;
}

/*
 * Adds the temporary schemas of all that depends on an object.  The values of a type, or of a
 * relation's row type, can also be within those of other types.
 */
static List *
add_dependent_schemas(List *schemas, RaftTemporary *known, Oid class_id, Oid object_id)
{
	List	   *rows = class_id == TypeRelationId ? raft_type_dependents(object_id) :
		raft_catalog_dependents(class_id, object_id);

	if (class_id == RelationRelationId)
		rows = list_concat(rows, raft_type_dependents(get_rel_type_id(object_id)));
	foreach_ptr(FormData_pg_depend, row, rows)
		schemas = add_schema(schemas, known, row->classid, row->objid);
	return schemas;
}

/* Returns true if any temporary schema has contents.  Most nodes but the leader have none. */
static bool
any_schema_is_used(void)
{
	foreach_oid(schema, raft_temporary_schemas())
	{
		if (raft_catalog_dependents(NamespaceRelationId, schema) != NIL)
			return true;
	}
	return false;
}

/* A temporary object in a permanent schema may have a name that the leader has given to another. */
void
raft_temporary_evict(const List *created, const List *changed)
{
	RaftTemporary *known = raft_temporary_begin(NULL);
	bool		is_used = any_schema_is_used();
	List	   *schemas = NIL;

	foreach_ptr(const ObjectAddress, object,
				list_concat_copy(created, is_used ? raft_session_bound_objects() : NIL))
		schemas = add_schema(schemas, known, object->classId, object->objectId);
	foreach_ptr(const ObjectAddress, object, is_used ? changed : NIL)
		schemas = add_dependent_schemas(schemas, known, object->classId, object->objectId);
	foreach_oid(schema, schemas)
		evict(schema);
}

void
raft_temporary_evict_all(void)
{
	foreach_oid(schema, raft_temporary_schemas())
		evict(schema);
}
