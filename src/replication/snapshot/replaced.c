/*-------------------------------------------------------------------------
 *
 * replaced.c
 *	  Local objects that the source defines differently, or no longer has.
 *
 * To free an object's name, our transaction moves it to another schema.  Other sessions still find
 * it in the old one, and can read it until we drop it at the end.  A replicated schema itself
 * stays, with what extensions have there.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_cast.h"
#include "catalog/pg_class.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_opclass.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/alter.h"
#include "commands/tablecmds.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/snapshot/contents.h"
#include "replication/snapshot/remote.h"
#include "replication/snapshot/replaced.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/resowner.h"
#include "utils/syscache.h"

/* Where a schema's objects are moved; %u is its OID.  No user can create such a schema. */
#define OLD_SCHEMA			"pg_raft_replaced_%u"

static List *replaced = NIL;	/* of ObjectAddress */

/* --- what it is --- */

static void
add(Oid class_id, Oid object_id)
{
	ObjectAddress *object = palloc(sizeof(ObjectAddress));

	ObjectAddressSet(*object, class_id, object_id);
	replaced = lappend(replaced, object);
}

static bool
contains(Oid table)
{
	ListCell   *cell;

	foreach(cell, replaced)
	{
		const ObjectAddress *object = lfirst(cell);

		if (object->classId == RelationRelationId && object->objectId == table)
			return true;
	}
	return false;
}

/* Adds the objects that a query with one argument returns: their catalogs and OIDs. */
static void
add_from(const char *query, Oid argument)
{
	Oid			type = OIDOID;
	Datum		value = ObjectIdGetDatum(argument);
	MemoryContext context = CurrentMemoryContext;

	SPI_connect();
	if (SPI_execute_with_args(query, 1, &type, &value, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute \"%s\"", query);
	MemoryContextSwitchTo(context);
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		HeapTuple	tuple = SPI_tuptable->vals[row];
		bool		null;

		add(DatumGetObjectId(SPI_getbinval(tuple, SPI_tuptable->tupdesc, 1, &null)),
			DatumGetObjectId(SPI_getbinval(tuple, SPI_tuptable->tupdesc, 2, &null)));
	}
	SPI_finish();
}

/*
 * Casts of its types are in no schema.  Extensions are local to each node, and an owned sequence is
 * moved and dropped with its table.
 */
static void
add_contents(Oid schema)
{
	add_from("SELECT d.classid, d.objid FROM pg_depend d"
			 " WHERE d.refclassid = 'pg_namespace'::regclass AND d.refobjid = $1"
			 "  AND d.deptype = 'n' AND d.classid <> 'pg_extension'::regclass"
			 "  AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = d.classid"
			 "   AND e.objid = d.objid AND (e.deptype = 'e' OR (e.classid = 'pg_class'::regclass"
			 "    AND e.refobjsubid > 0 AND e.deptype IN ('a', 'i'))))", schema);
	add_from("SELECT c.tableoid, c.oid FROM pg_cast c WHERE EXISTS (SELECT FROM pg_type t"
			 "   WHERE t.oid IN (c.castsource, c.casttarget) AND t.typnamespace = $1)"
			 "  AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = c.tableoid"
			 "   AND e.objid = c.oid AND e.deptype IN ('e', 'i'))", schema);
}

/* --- what the source no longer has --- */

/* Unlike to_regclass(), this uses the MVCC snapshot.  table: NULL asks for the schema. */
static bool
source_has(const char *schema, const char *table)
{
	char	   *query = psprintf("SELECT oid FROM pg_namespace WHERE nspname = %s",
								 quote_literal_cstr(schema));

	if (table != NULL)
		query = psprintf("SELECT FROM pg_class WHERE relnamespace = (%s) AND relname = %s",
						 query, quote_literal_cstr(table));
	return raft_remote_is_true(psprintf("SELECT EXISTS (%s)", query));
}

static void
add_former_schema(const char *name)
{
	Oid			schema = get_namespace_oid(name, true);

	if (!OidIsValid(schema) || source_has(name, NULL))
		return;
	add_contents(schema);
	add(NamespaceRelationId, schema);
}

/* A table that is no longer replicated stays, without its capture triggers. */
static void
add_former_table(const char *schema_name, const char *name)
{
	Oid			schema = get_namespace_oid(schema_name, true);
	Oid			table = OidIsValid(schema) ? get_relname_relid(name, schema) : InvalidOid;
	int			before = list_length(replaced);

	if (!OidIsValid(table) || contains(table))
		return;
	add_from("SELECT tableoid, oid FROM pg_trigger WHERE tgrelid = $1 AND tgparentid = 0"
			 " AND tgfoid = '" RAFT_SCHEMA ".capture()'::regprocedure", table);
	if (list_length(replaced) == before || source_has(schema_name, name))
		return;
	replaced = list_truncate(replaced, before);
	add(RelationRelationId, table);
}

static bool
has_item(List *items, const char *schema, const char *name)
{
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (strcmp(item->schema, schema) == 0 && strcmp(item->name, name) == 0)
			return true;
	}
	return false;
}

/* Adds what the group still knew when this node applied its last entry.  Schemas are first. */
static void
add_former(List *items)
{
	MemoryContext context = CurrentMemoryContext;
	SPITupleTable *rows;

	SPI_connect();
	if (SPI_execute("SELECT schema_name, table_name FROM " RAFT_SCHEMA ".tables"
					" ORDER BY table_name <> ''", true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read table \"%s.tables\"", RAFT_SCHEMA);
	rows = SPI_tuptable;
	MemoryContextSwitchTo(context);
	for (uint64 i = 0; i < rows->numvals; i++)
	{
		char	   *schema = SPI_getvalue(rows->vals[i], rows->tupdesc, 1);
		char	   *name = SPI_getvalue(rows->vals[i], rows->tupdesc, 2);

		if (has_item(items, schema, name))
			continue;
		if (name[0] == '\0')
			add_former_schema(schema);
		else
			add_former_table(schema, name);
	}
	SPI_finish();
}

/* --- moving and dropping it --- */

void
raft_replaced_drop(void)
{
	ObjectAddresses *objects = new_object_addresses();
	ListCell   *cell;

	foreach(cell, replaced)
		add_exact_object_address(lfirst(cell), objects);
	performMultipleDeletions(objects, DROP_RESTRICT, 0);
	free_object_addresses(objects);
}

static void
explain_dependents(void *arg)
{
	errcontext("replacing objects that the source defines differently");
	errhint("Drop what depends on it, and create it again afterwards.");
}

/* Tries to drop everything, and undoes that.  Otherwise this could fail after hours. */
static void
check_dependents(void)
{
	ErrorContextCallback callback = {error_context_stack, explain_dependents, NULL};
	ResourceOwner owner = CurrentResourceOwner;
	MemoryContext context = CurrentMemoryContext;

	error_context_stack = &callback;
	BeginInternalSubTransaction(NULL);
	raft_replaced_drop();
	RollbackAndReleaseCurrentSubTransaction();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
	error_context_stack = callback.previous;
}

/* Locks out writers, but no readers. */
static void
lock_tables(void)
{
	ListCell   *cell;

	foreach(cell, replaced)
	{
		const ObjectAddress *object = lfirst(cell);

		if (object->classId == RelationRelationId)
			LockRelationOid(object->objectId, ExclusiveLock);
	}
}

/* Returns the schema to which we move what is in this one. */
static Oid
old_schema_for(Oid schema)
{
	char	   *name = psprintf(OLD_SCHEMA, schema);
	Oid			old = get_namespace_oid(name, true);

	if (OidIsValid(old))
		return old;
	old = NamespaceCreate(name, GetUserId(), false);
	CommandCounterIncrement();
	add(NamespaceRelationId, old);
	return old;
}

/* Indexes, sequences and row types follow their table. */
static void
move_relation(Oid oid, ObjectAddresses *moved)
{
	Relation	relation = relation_open(oid, NoLock);
	Oid			schema = RelationGetNamespace(relation);
	ObjectAddress address = {RelationRelationId, oid, 0};

	if (!object_address_present(&address, moved))
		AlterTableNamespaceInternal(relation, schema, old_schema_for(schema), moved);
	relation_close(relation, NoLock);
}

/* A type can have only one default class for an access method, and the new one might be it. */
static void
give_up_default(Oid operator_class)
{
	Relation	catalog = table_open(OperatorClassRelationId, RowExclusiveLock);
	HeapTuple	tuple;

	CommandCounterIncrement();	/* it has another schema */
	tuple = SearchSysCacheCopy1(CLAOID, ObjectIdGetDatum(operator_class));
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for operator class %u", operator_class);
	((Form_pg_opclass) GETSTRUCT(tuple))->opcdefault = false;
	CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	table_close(catalog, RowExclusiveLock);
}

static void
move(List *objects)
{
	ObjectAddresses *moved = new_object_addresses();
	ListCell   *cell;

	foreach(cell, objects)
	{
		const ObjectAddress *object = lfirst(cell);

		if (object->classId == RelationRelationId)
			move_relation(object->objectId, moved);
		else if (object->classId != CastRelationId && !object_address_present(object, moved))
			(void) AlterObjectNamespace_oid(object->classId, object->objectId,
											old_schema_for(get_object_namespace(object)), moved);
		if (object->classId == OperatorClassRelationId)
			give_up_default(object->objectId);
		CommandCounterIncrement();
	}
	free_object_addresses(moved);
}

void
raft_replaced_move(List *items, bool redefine)
{
	List	   *in_the_way;
	ListCell   *cell;

	foreach(cell, items)
	{
		const RaftSnapshotItem *item = lfirst(cell);

		if (OidIsValid(item->replaced) && item->is_schema)
			add_contents(item->replaced);
		else if (OidIsValid(item->replaced) && !item->is_inside)
			add(RelationRelationId, item->replaced);
	}
	in_the_way = list_copy(replaced);
	if (redefine)
		add_former(items);
	check_dependents();
	lock_tables();
	move(in_the_way);
}
