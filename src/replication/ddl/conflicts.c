/*-------------------------------------------------------------------------
 *
 * conflicts.c
 *	  Makes DDL wait for those transactions that could change its meaning.
 *
 * Other nodes replay a statement when its transaction commits, after all that has committed since
 * it was executed.  It must still mean the same then.  PostgreSQL's locks do not ensure that: they
 * cover neither functions, types and privileges, nor a name that was looked up and not found.
 *
 * So we lock names, whether or not an object has them:
 *
 *	  ShareLock				 before the statement: all that it might look up
 *	  ShareRowExclusiveLock	 before it: those that it says it will change
 *	  RowExclusiveLock		 later: those that it has changed, such as by CASCADE
 *
 * The second mode only avoids deadlocks: a statement waits before it has taken PostgreSQL's locks,
 * and before it reads a name that it will change.
 *
 * Other statements affect more than their names: a cast, default privileges, a role's memberships.
 * These take the lock of all DDL (writeset/steps.h) exclusively, and if possible before they begin:
 * two that held it in the weaker mode would deadlock.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/conflicts.h"

#include "access/htup_details.h"
#include "catalog/catalog.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/pg_cast.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_foreign_table.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_language.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_statistic_ext.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "parser/parse_func.h"
#include "parser/parse_type.h"
#include "replication/ddl/names.h"
#include "replication/writeset/steps.h"
#include "storage/lock.h"
#include "util/catalog_rows.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

/* The last field of a lock's tag; 0 is that of the lock of all DDL. */
typedef enum LockKind
{
	LOCK_SCHEMA = 1,
	LOCK_NAME,
	LOCK_PREFIX					/* all names that PostgreSQL might derive from that of a table */
} LockKind;

/* PostgreSQL shortens a table's name in those of its indexes and types, but not below this. */
#define KEPT_IN_INDEX_NAME	20
#define KEPT_IN_TYPE_NAME	48

/* A transaction with more than this share of the lock table excludes all other DDL instead. */
#define LOCK_TABLE_SHARE	8

typedef struct Held
{
	LOCKTAG		tag;
	LOCKMODE	mode;
} Held;

/* How many locks the current transaction has taken, also in subtransactions that were undone. */
static int	n_taken = 0;

/* --- locks --- */

static void
forget(void *arg)
{
	n_taken = 0;
}

static void
count_lock(void)
{
	static MemoryContextCallback callback = {.func = forget};

	if (n_taken++ == 0)
		MemoryContextRegisterResetCallback(TopTransactionContext, &callback);
}

/* Returns false if it would have to wait, and must not. */
static bool
acquire(RaftDdlLocks *locks, LOCKTAG tag, LOCKMODE mode, bool may_wait)
{
	LockAcquireResult result = LockAcquire(&tag, mode, false, !may_wait);
	MemoryContext context;
	Held	   *held;

	if (result == LOCKACQUIRE_NOT_AVAIL)
		return false;
	context = MemoryContextSwitchTo(locks->context);
	held = palloc(sizeof(Held));
	*held = (Held) {tag, mode};
	locks->held = lappend(locks->held, held);
	MemoryContextSwitchTo(context);
	if (result == LOCKACQUIRE_OK)
	{
		count_lock();
		AcceptInvalidationMessages();
	}
	return true;
}

static void
release(const List *held)
{
	ListCell   *cell;

	foreach(cell, held)
		(void) LockRelease(&((Held *) lfirst(cell))->tag, ((Held *) lfirst(cell))->mode, false);
}

/* The statement then needs its other locks no more, and may need the room for PostgreSQL's. */
static void
exclude_all(RaftDdlLocks *locks, bool may_wait)
{
	if (!locks->is_exclusive && locks->is_before && may_wait)
		raft_ddl_unlock(locks);
	if (locks->is_exclusive || !acquire(locks, raft_steps_lock_tag(), RAFT_LOCK_ALL_DDL, may_wait))
		return;
	locks->is_exclusive = true;
	release(list_truncate(list_copy(locks->held), list_length(locks->held) - 1));
	locks->held = list_delete_first_n(locks->held, list_length(locks->held) - 1);
}

/* Takes the first "length" bytes of the name.  Two names with one hash only wait for each other. */
static void
lock(RaftDdlLocks *locks, LockKind kind, const char *schema, const char *name, int length,
	 LOCKMODE mode)
{
	LOCKTAG		tag;

	if (n_taken > max_locks_per_xact * (MaxBackends / LOCK_TABLE_SHARE))
		exclude_all(locks, false);
	if (locks->is_exclusive)
		return;
	SET_LOCKTAG_OBJECT(tag, MyDatabaseId, ExtensionRelationId,
					   hash_combine(hash_bytes((const uint8 *) schema, strlen(schema)),
									hash_bytes((const uint8 *) name, strnlen(name, length))), kind);
	(void) acquire(locks, tag, mode, true);
}

static void
lock_schema(RaftDdlLocks *locks, const char *schema, LOCKMODE mode)
{
	lock(locks, LOCK_SCHEMA, schema, "", 0, mode);
}

/* An array type has the name of its element, after some underscores. */
static void
lock_name(RaftDdlLocks *locks, const char *schema, const char *name, LOCKMODE mode)
{
	/* every statement searches this schema, and none locks names there */
	if (strcmp(schema, "pg_catalog") != 0)
		lock(locks, LOCK_NAME, schema, name + strspn(name, "_"), KEPT_IN_TYPE_NAME, mode);
	else if (mode != ShareLock)
		exclude_all(locks, true);
}

void
raft_ddl_unlock(RaftDdlLocks *locks)
{
	release(locks->held);
	*locks = (RaftDdlLocks) {.context = locks->context};
}

/* --- names that PostgreSQL chooses --- */

/* PostgreSQL chooses item_pkey1 if item_pkey is taken, by whichever table of the schema. */
static void
lock_choice(RaftDdlLocks *locks, const char *schema, const char *table)
{
	lock(locks, LOCK_PREFIX, schema, table, KEPT_IN_INDEX_NAME, ShareLock);
}

static bool
could_be_chosen(const char *name)
{
	static const char *const labels[] = {
		"_pkey", "_key", "_excl", "_idx", "_seq", "_check", "_fkey", "_null", "_stat"
	};
	const char *last = strrchr(name, '_');

	for (int i = 0; last != NULL && i < (int) lengthof(labels); i++)
	{
		if (strncmp(last, labels[i], strlen(labels[i])) == 0)
			return true;
	}
	return false;
}

/* A name comes or goes: lock those of all tables for which PostgreSQL might choose it. */
static void
lock_prefixes(RaftDdlLocks *locks, const char *schema, const char *name)
{
	if (!could_be_chosen(name))
		return;
	for (int length = 1; length <= KEPT_IN_INDEX_NAME && name[length] != '\0'; length++)
	{
		if (name[length] == '_' || length == KEPT_IN_INDEX_NAME)
			lock(locks, LOCK_PREFIX, schema, name, length, RowExclusiveLock);
	}
}

/* --- before a statement --- */

/* The names of the schemas in the search path, without the temporary one. */
static List *
searched_schemas(void)
{
	List	   *names = NIL;
	ListCell   *cell;

	foreach(cell, fetch_search_path(false))
	{
		char	   *name = get_namespace_name(lfirst_oid(cell));

		if (name != NULL && !isAnyTempNamespace(lfirst_oid(cell)))
			names = lappend(names, name);
	}
	return names;
}

/* Also the schemas that do not exist yet. */
static void
lock_search_path(RaftDdlLocks *locks)
{
	List	   *names;
	ListCell   *cell;

	(void) SplitIdentifierString(pstrdup(namespace_search_path), ',', &names);
	foreach(cell, names)
		lock_schema(locks, strcmp(lfirst(cell), "$user") != 0 ? lfirst(cell) :
					GetUserNameFromId(GetUserId(), false), ShareLock);
}

/* Where a name may be looked up.  A qualifier can also be an alias: "t.f" may call f(t). */
static List *
schemas_of(const RaftName *name, List *path)
{
	if (name->qualifier == NULL || !OidIsValid(get_namespace_oid(name->qualifier, true)))
		return path;
	return list_make1(unconstify(char *, name->qualifier));
}

/* The relation that the name refers to now; InvalidOid = none. */
static Oid
relation_named(const RaftName *name, List *path)
{
	Oid			relation = InvalidOid;
	ListCell   *cell;

	foreach(cell, name->name != NULL ? schemas_of(name, path) : NIL)
	{
		if (!OidIsValid(relation))
			relation = get_relname_relid(name->name, get_namespace_oid(lfirst(cell), true));
	}
	return relation;
}

/* Its name is NULL if it has just been dropped. */
static RaftName
name_of(Oid relation)
{
	char	   *schema = get_namespace_name(get_rel_namespace(relation));

	return (RaftName) {schema, schema != NULL ? get_rel_name(relation) : NULL};
}

/* A statement chooses names for the partitions of a table, too. */
static void
lock_choices(RaftDdlLocks *locks, Oid table)
{
	ListCell   *cell;

	foreach(cell, OidIsValid(table) ? find_all_inheritors(table, NoLock, NULL) : NIL)
	{
		RaftName	name = name_of(lfirst_oid(cell));

		if (name.name != NULL)
			lock_choice(locks, name.qualifier, name.name);
	}
}

static bool
creates_relation(Node *statement)
{
	return IsA(statement, CreateStmt) || IsA(statement, CreateForeignTableStmt);
}

static void lock_named_object(RaftDdlLocks *locks, Oid class_id, Oid object, LOCKMODE mode);

/*
 * A statement reaches a type without naming it, by a function that returns it or a column that has
 * it.  And a new partition gets the triggers and indexes of its parent, with their functions.
 */
static void
lock_users(RaftDdlLocks *locks, Oid class_id, Oid object, List **seen)
{
	ListCell   *cell;

	if (!OidIsValid(object) || list_member_oid(*seen, object))
		return;
	*seen = lappend_oid(*seen, object);
	check_stack_depth();
	foreach(cell, raft_catalog_dependents(class_id, object))
	{
		Form_pg_depend user = lfirst(cell);

		if (user->classid == TriggerRelationId || user->classid == OperatorRelationId)
			exclude_all(locks, true);
		else if (user->classid == ProcedureRelationId || user->classid == RelationRelationId ||
				 user->classid == TypeRelationId)
			lock_named_object(locks, user->classid, user->objid, ShareRowExclusiveLock);
		if (user->classid == TypeRelationId)
			lock_users(locks, TypeRelationId, user->objid, seen);
		else if (user->classid == RelationRelationId && class_id == TypeRelationId)
			lock_users(locks, TypeRelationId, get_rel_type_id(user->objid), seen);
	}
}

static void
lock_users_of_object(RaftDdlLocks *locks, ObjectType type, Node *name)
{
	List	   *seen = NIL;

	if (type == OBJECT_TYPE || type == OBJECT_DOMAIN)
		lock_users(locks, TypeRelationId,
				   LookupTypeNameOid(NULL, makeTypeNameFromNameList((List *) name), true), &seen);
	else if (IsA(name, ObjectWithArgs))
		lock_users(locks, ProcedureRelationId,
				   LookupFuncWithArgs(type, (ObjectWithArgs *) name, true), &seen);
}

/* Replay checks the privileges on types and functions again. */
static void
lock_users_of_privileges(RaftDdlLocks *locks, Node *statement)
{
	GrantStmt  *grant = (GrantStmt *) statement;
	ListCell   *cell;

	if (IsA(statement, AlterOwnerStmt))
		lock_users_of_object(locks, ((AlterOwnerStmt *) statement)->objectType,
							 ((AlterOwnerStmt *) statement)->object);
	if (!IsA(statement, GrantStmt) || grant->is_grant)
		return;
	if (grant->targtype != ACL_TARGET_OBJECT &&
		(grant->objtype == OBJECT_FUNCTION || grant->objtype == OBJECT_ROUTINE))
		exclude_all(locks, true);
	foreach(cell, grant->objects)
		lock_users_of_object(locks, grant->objtype, lfirst(cell));
}

static bool
may_change_columns(Node *statement)
{
	return IsA(statement, AlterTableStmt) || IsA(statement, RenameStmt) || IsA(statement, ViewStmt);
}

/* The partitions of a table change with it, and a table with its index. */
static void
lock_relatives(RaftDdlLocks *locks, Node *statement, Oid relation)
{
	Oid			table = IndexGetRelation(relation, true);
	ListCell   *cell;

	foreach(cell, find_all_inheritors(OidIsValid(table) ? table : relation, NoLock, NULL))
	{
		RaftName	name = name_of(lfirst_oid(cell));
		List	   *seen = NIL;

		if (name.name != NULL)
			lock_name(locks, name.qualifier, name.name, ShareRowExclusiveLock);
		if (may_change_columns(statement) && !locks->is_exclusive)
			lock_users(locks, TypeRelationId, get_rel_type_id(lfirst_oid(cell)), &seen);
	}
}

/* If we guess the wrong schema here, raft_ddl_lock_results() locks the right one. */
static void
lock_target(RaftDdlLocks *locks, Node *statement, const RaftName *target, List *path)
{
	Oid			relation = creates_relation(statement) ? InvalidOid : relation_named(target, path);
	const char *schema = OidIsValid(relation) ? get_namespace_name(get_rel_namespace(relation)) :
		target->qualifier != NULL ? target->qualifier : path != NIL ? linitial(path) : NULL;

	if (schema == NULL)
		return;
	if (target->name == NULL)
	{
		lock_schema(locks, schema, ShareRowExclusiveLock);
		return;
	}
	lock_schema(locks, schema, ShareLock);
	lock_name(locks, schema, target->name, ShareRowExclusiveLock);
	if (OidIsValid(relation))
		relation = relation_named(target, path);	/* it may have gone while we waited */
	if (creates_relation(statement) || IsA(statement, CreateDomainStmt))
		lock_choice(locks, schema, target->name);
	if (OidIsValid(relation))
		lock_relatives(locks, statement, relation);
}

void
raft_ddl_lock_text(RaftDdlLocks *locks, const char *text)
{
	List	   *names = NIL;
	List	   *path;
	ListCell   *cell;

	if (!locks->is_exclusive && !raft_names_in_text(text, &names))
		exclude_all(locks, true);
	lock_search_path(locks);
	path = searched_schemas();
	foreach(cell, names)
	{
		const RaftName *name = lfirst(cell);
		ListCell   *schema;

		if (name->qualifier != NULL)
			lock_schema(locks, name->qualifier, ShareLock);
		foreach(schema, schemas_of(name, path))
			lock_name(locks, lfirst(schema), name->name, ShareLock);
	}
}

/* The tables for whose indexes and constraints a statement may choose names. */
static List *
naming_tables(Node *statement, List *targets)
{
	ListCell   *cell;

	if (IsA(statement, IndexStmt) || IsA(statement, CreateStatsStmt))
		return targets;
	if (!IsA(statement, AlterTableStmt))
		return NIL;
	foreach(cell, ((AlterTableStmt *) statement)->cmds)
	{
		const AlterTableCmd *command = lfirst_node(AlterTableCmd, cell);

		if (command->subtype == AT_AttachPartition)
		{
			const RangeVar *partition = castNode(PartitionCmd, command->def)->name;
			RaftName   *name = palloc(sizeof(RaftName));

			*name = (RaftName) {partition->schemaname, partition->relname};
			targets = lappend(targets, name);
		}
	}
	return targets;
}

void
raft_ddl_lock_statement(RaftDdlLocks *locks, Node *statement, const char *text)
{
	List	   *targets = NIL;
	List	   *path;
	ListCell   *cell;

	if (text == NULL || !raft_names_of_targets(statement, &targets))
	{
		exclude_all(locks, true);
		return;
	}
	locks->is_before = true;
	(void) acquire(locks, raft_steps_lock_tag(), RAFT_LOCK_SOME_DDL, true);
	path = searched_schemas();
	foreach(cell, targets)
	{
		lock_target(locks, statement, lfirst(cell), path);
		if (IsA(statement, DropStmt) &&
			!raft_names_cover_drop(lfirst(cell), schemas_of(lfirst(cell), path)))
			exclude_all(locks, true);
	}
	raft_ddl_lock_text(locks, text);
	lock_users_of_privileges(locks, statement);
	path = searched_schemas();	/* it can have changed until now */
	foreach(cell, naming_tables(statement, targets))
		lock_choices(locks, relation_named(lfirst(cell), path));
	locks->is_before = false;
}

/* --- what it calls --- */

/* To check an expression, PostgreSQL parses the bodies of its SQL functions; so does replay. */
void
raft_ddl_lock_function(RaftDdlLocks *locks, Oid function)
{
	MemoryContext context;
	HeapTuple	tuple;
	bool		is_null;

	if (function < FirstNormalObjectId || locks->is_exclusive ||
		list_member_oid(locks->functions, function))
		return;
	context = MemoryContextSwitchTo(locks->context);
	locks->functions = lappend_oid(locks->functions, function);
	tuple = SearchSysCacheCopy1(PROCOID, ObjectIdGetDatum(function));
	if (HeapTupleIsValid(tuple) && ((Form_pg_proc) GETSTRUCT(tuple))->prolang == SQLlanguageId)
		raft_ddl_lock_text(locks, TextDatumGetCString(SysCacheGetAttr(PROCOID, tuple,
																	  Anum_pg_proc_prosrc,
																	  &is_null)));
	MemoryContextSwitchTo(context);
}

/* --- what it changes --- */

static void lock_change(RaftDdlLocks *locks, Oid class_id, Oid object);

/* CREATE TABLE copies the indexes, constraints and statistics of the tables that it names. */
static void
lock_owning_table(RaftDdlLocks *locks, Oid class_id, HeapTuple tuple)
{
	Oid			table = InvalidOid;

	if (class_id == RelationRelationId)
		table = IndexGetRelation(((Form_pg_class) GETSTRUCT(tuple))->oid, true);
	else if (class_id == ConstraintRelationId)
		table = ((Form_pg_constraint) GETSTRUCT(tuple))->conrelid;
	else if (class_id == StatisticExtRelationId)
		table = ((Form_pg_statistic_ext) GETSTRUCT(tuple))->stxrelid;
	if (OidIsValid(table))
		lock_change(locks, RelationRelationId, table);
}

static void
lock_named_object(RaftDdlLocks *locks, Oid class_id, Oid object, LOCKMODE mode)
{
	int			cache = get_object_catcache_oid(class_id);
	HeapTuple	tuple = SearchSysCacheCopy1(cache, ObjectIdGetDatum(object));
	bool		is_null;
	const char *name;
	Oid			schema;

	if (!HeapTupleIsValid(tuple))
		return;					/* not visible yet, or not any more */
	name = NameStr(*DatumGetName(SysCacheGetAttr(cache, tuple, get_object_attnum_name(class_id),
												 &is_null)));
	if (class_id == NamespaceRelationId)
	{
		lock_schema(locks, name, mode);
		return;
	}
	schema = DatumGetObjectId(SysCacheGetAttr(cache, tuple, get_object_attnum_namespace(class_id),
											  &is_null));
	if (isAnyTempNamespace(schema) || IsToastNamespace(schema))
		return;
	if (class_id != ConstraintRelationId)
		lock_name(locks, get_namespace_name(schema), name, mode);
	lock_prefixes(locks, get_namespace_name(schema), name);
	lock_owning_table(locks, class_id, tuple);
}

static void
lock_change(RaftDdlLocks *locks, Oid class_id, Oid object)
{
	if (!raft_names_cover_class(class_id))
		exclude_all(locks, true);
	switch (locks->is_exclusive ? InvalidOid : class_id)
	{
		case ConstraintRelationId:
		case NamespaceRelationId:
		case ProcedureRelationId:
		case RelationRelationId:
		case StatisticExtRelationId:
		case TypeRelationId:
			lock_named_object(locks, class_id, object, RowExclusiveLock);
			break;
		case ForeignTableRelationId:
		case IndexRelationId:
			lock_named_object(locks, RelationRelationId, object, RowExclusiveLock);
			break;
		default:
			break;				/* their table or schema is locked */
	}
}

void
raft_ddl_lock_object(RaftDdlLocks *locks, const ObjectAddress *object, bool is_dropped)
{
	MemoryContext context;

	lock_change(locks, object->classId, object->objectId);
	if (!is_dropped || object->objectSubId != 0)
		return;
	context = MemoryContextSwitchTo(locks->context);
	locks->dropped = lappend(locks->dropped,
							 memcpy(palloc(sizeof(*object)), object, sizeof(*object)));
	MemoryContextSwitchTo(context);
}

/* --- after it --- */

/* Is there an object of this class that depends on that one?  InvalidOid = of any class. */
static bool
has_dependent(const ObjectAddress *object, Oid class_id)
{
	ListCell   *cell;

	foreach(cell, raft_catalog_dependents(object->classId, object->objectId))
	{
		if (!OidIsValid(class_id) || ((Form_pg_depend) lfirst(cell))->classid == class_id)
			return true;
	}
	return false;
}

/* We locked its name when PostgreSQL had found the dependents already; replay would find more. */
static void
check_dropped(const ObjectAddress *object)
{
	if (has_dependent(object, InvalidOid))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("could not serialize access due to concurrent DDL"),
				 errdetail("Another transaction has created an object that depends on one that this statement drops."),
				 errhint("The transaction might succeed if retried.")));
}

/* PostgreSQL does not report the objects of these statements. */
static void
lock_unreported(RaftDdlLocks *locks, Node *statement)
{
	List	   *path = searched_schemas();
	List	   *targets = NIL;
	ListCell   *cell;

	(void) raft_names_of_targets(statement, &targets);
	foreach(cell, targets)
	{
		const RaftName *target = lfirst(cell);
		Oid			relation = relation_named(target, path);
		ListCell   *schema;

		if (OidIsValid(relation))
			lock_change(locks, RelationRelationId, relation);
		else if (target->name != NULL && IsA(statement, GrantStmt))
		{
			foreach(schema, schemas_of(target, path))
				lock_name(locks, lfirst(schema), target->name, RowExclusiveLock);
		}
	}
}

void
raft_ddl_lock_results(RaftDdlLocks *locks, Node *statement, const List *objects)
{
	ListCell   *cell;

	if (!locks->is_exclusive && !IsA(statement, DropStmt))
		lock_unreported(locks, statement);
	foreach(cell, objects)
	{
		const ObjectAddress *object = lfirst(cell);

		lock_change(locks, object->classId, object->objectId);
		/* statements call such a function without naming it */
		if (object->classId == ProcedureRelationId &&
			(has_dependent(object, OperatorRelationId) || has_dependent(object, CastRelationId)))
			exclude_all(locks, true);
	}
	foreach(cell, locks->dropped)
		check_dropped(lfirst(cell));
}
