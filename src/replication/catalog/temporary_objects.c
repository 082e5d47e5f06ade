/*-------------------------------------------------------------------------
 *
 * temporary_objects.c
 *	  Recognizes the catalog rows of temporary objects, which are not replicated, and drops
 *	  temporary objects that conflict with replicated ones.
 *
 * At the end of a session, PostgreSQL drops all that depends on the session's temporary schema.
 * That includes, for example, a function in any schema whose argument is the row type of a
 * temporary table.  So only pg_depend can tell which objects are temporary.
 *
 * A follower, or a former leader, gives its temporary objects OIDs that the leader may assign as
 * well, and the leader does not know what these objects depend on.  The leader's entry is already
 * committed, so in a conflict we drop the temporary objects and terminate their session, much as a
 * standby resolves a recovery conflict.  We call that eviction.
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
#include "catalog/pg_subscription.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "replication/catalog/temporary_objects.h"
#include "util/catalog_rows.h"
#include "util/dependents.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"

/*
 * When the cache in RaftTemporary has more entries than this, we empty it, so that its memory does
 * not grow with the size of the catalogs.
 */
#define MAX_ANSWERS		10000

/* A cache entry that says whether one object is temporary. */
typedef struct Answer
{
	Oid			object[2];		/* hash key: OID of the object's catalog, and its own OID */
	Oid			schema;			/* the temporary schema on which the object depends; InvalidOid if
								 * the object is permanent */
} Answer;

/* A cache of which objects are temporary. */
struct RaftTemporary
{
	Snapshot	snapshot;		/* used to read the catalogs; NULL for the catalog snapshot */
	MemoryContext context;		/* memory context that contains only the hash table "answers", and
								 * is reset to empty the cache */
	HTAB	   *answers;		/* maps each object examined so far to its temporary schema, if any
								 * (entries of type Answer) */
};

/* Returns an empty hash table with entries of type Answer, in the given memory context. */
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

/* Returns the OID of a view's ON SELECT rule, or InvalidOid if the relation is not a view. */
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
 * Follows the dependencies of an object in pg_depend recursively, and returns the first temporary
 * schema that it reaches, or InvalidOid.
 *
 * The dependencies of single columns are ignored, because a table survives the loss of a column.
 * Objects can depend on each other in a cycle, so each object is entered in "visited" and followed
 * only once.  "known" supplies the MVCC snapshot, and the cached results of earlier searches.
 */
static Oid
search_dependencies(RaftTemporary *known, Oid class_id, Oid object_id, HTAB *visited)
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
			search_dependencies(known, needed->refclassid, needed->refobjid, visited);

		if (OidIsValid(schema))
			return schema;
	}

	/*
	 * A view is dropped together with its ON SELECT rule, although pg_depend only says that the
	 * rule depends on the view.  So follow the rule's dependencies, too.
	 */
	return class_id != RelationRelationId ? InvalidOid :
		search_dependencies(known, RewriteRelationId, query_rule_of(object_id, known->snapshot), visited);
}

/*
 * Returns the temporary schema together with which an object will be dropped, or InvalidOid if the
 * object is permanent.  The result is cached in "known".
 */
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
	if (raft_exceeds(hash_get_num_entries(known->answers), MAX_ANSWERS))
	{
		MemoryContextReset(known->context);
		known->answers = create_answers(known->context);
	}
	context = raft_context_enter("raft_pg search");
	visited = create_answers(CurrentMemoryContext);
	schema = search_dependencies(known, class_id, object_id, visited);
	((Answer *) hash_search(known->answers, key, HASH_ENTER, NULL))->schema = schema;

	/*
	 * If the object's dependencies lead to no temporary schema, then all objects that
	 * search_dependencies() has visited on the way are permanent, so cache that for each of them.
	 */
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
	ObjectAddress owner = raft_catalog_row_object(catalog, row);

	/* The shared catalogs also have rows about the subscriptions of other databases. */
	if (owner.classId == SubscriptionRelationId)
	{
		if (!IsSharedRelation(catalog->oid))
			return false;
		if (catalog->oid != SubscriptionRelationId)
			row = raft_catalog_object(SubscriptionRelationId, owner.objectId, known->snapshot);
		return row == NULL || RAFT_FORM(pg_subscription, row)->subdbid != MyDatabaseId;
	}
	if (catalog->oid == SharedDependRelationId &&
		(RAFT_FORM(pg_shdepend, row)->dbid != MyDatabaseId ||
		 owner.classId == LargeObjectRelationId))
		return true;
	return IsSharedRelation(owner.classId) ||
		raft_object_is_temporary(known, owner.classId, owner.objectId);
}

/* --- dropping temporary objects that conflict with replicated ones --- */

/*
 * Sends SIGTERM to the session that uses a temporary schema, because that session has cached the
 * OIDs of its temporary schemas and cannot continue without them.  There may be no such session,
 * since a crash leaves temporary objects behind.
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
 * Drops a temporary schema and the matching pg_toast_temp schema with all their objects, and
 * terminates the session that uses them.  Skips a schema that is already gone, or that belongs to
 * this process.
 *
 * The terminated session also empties its schema as it exits.  The locks that performDeletion()
 * takes make one of the two processes wait for the other.
 */
static void
evict_schema(Oid schema)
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

/*
 * If the object is temporary, adds the OID of its temporary schema to the list, without
 * duplicates.
 */
static List *
add_schema(List *schemas, RaftTemporary *known, Oid class_id, Oid object_id)
{
	Oid			schema = temporary_schema_of(known, class_id, object_id);

	return OidIsValid(schema) ? list_append_unique_oid(schemas, schema) : schemas;
}

/*
 * Adds to the list the temporary schemas of all temporary objects that depend on the given object.
 * For a type, or a relation's row type, this includes the objects that use it indirectly, within a
 * domain, an array, a range or another composite type.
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

/*
 * Returns true if any temporary schema contains an object.  On a follower usually none does, and
 * then no temporary object can depend on a replicated one.
 */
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

/*
 * Drops the temporary schemas that conflict with another node's catalog rows.
 *
 * We drop the schemas of the temporary objects that are listed in "created", or that depend on an
 * object in "changed".  In addition, we drop every temporary schema on which an object in a
 * permanent schema depends.  Such an object may have a name that the leader has given to a new
 * object.  This process's own temporary schema is never dropped.
 */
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
		evict_schema(schema);
}

void
raft_temporary_evict_all(void)
{
	foreach_oid(schema, raft_temporary_schemas())
		evict_schema(schema);
}
