/*-------------------------------------------------------------------------
 *
 * defaults.c
 *	  The sequences that feed a table's columns.
 *
 * pg_depend has them: a sequence depends on the column that owns it (serial, identity), and a
 * default on the sequences that it names.  That lookup costs many inserts, so sessions cache it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/partition.h"
#include "catalog/pg_attrdef.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_sequence.h"
#include "replication/writeset/defaults.h"
#include "utils/fmgroids.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"

typedef struct Known
{
	Oid			table;			/* key */
	List	   *tables;			/* this one, and those that it is a partition of */
	List	   *sequences;
	List	   *cyclic;			/* of these */
} Known;

static HTAB *known_tables = NULL;

/* Incremented whenever something may have changed, perhaps in the middle of a lookup. */
static uint64 generation = 0;

/* --- pg_depend --- */

static bool
is_lasting_sequence(Oid relation)
{
	return get_rel_relkind(relation) == RELKIND_SEQUENCE &&
		get_rel_persistence(relation) != RELPERSISTENCE_TEMP;
}

List *
raft_needed_objects(Oid class_id, Oid object_id)
{
	Relation	catalog = table_open(DependRelationId, AccessShareLock);
	List	   *needed = NIL;
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&keys[0], Anum_pg_depend_classid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(class_id));
	ScanKeyInit(&keys[1], Anum_pg_depend_objid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(object_id));
	scan = systable_beginscan(catalog, DependDependerIndexId, true, NULL, 2, keys);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_depend depend = (Form_pg_depend) GETSTRUCT(tuple);
		ObjectAddress *object = palloc(sizeof(ObjectAddress));

		ObjectAddressSubSet(*object, depend->refclassid, depend->refobjid, depend->refobjsubid);
		needed = lappend(needed, object);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return needed;
}

static List *
add_used(List *sequences, Oid column_default)
{
	List	   *needed = raft_needed_objects(AttrDefaultRelationId, column_default);
	ListCell   *cell;

	foreach(cell, needed)
	{
		const ObjectAddress *object = lfirst(cell);

		if (object->classId == RelationRelationId && is_lasting_sequence(object->objectId))
			sequences = list_append_unique_oid(sequences, object->objectId);
	}
	list_free_deep(needed);
	return sequences;
}

static List *
add_sequences(List *sequences, Oid table)
{
	Relation	relation = RelationIdGetRelation(table);
	TupleDesc	descriptor;

	if (!RelationIsValid(relation))
		return sequences;		/* dropped */
	sequences = list_concat_unique_oid(sequences, getOwnedSequences(table));
	descriptor = RelationGetDescr(relation);
	for (int i = 0; i < descriptor->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(descriptor, i);

		if (column->atthasdef && !column->attisdropped)
			sequences = add_used(sequences, GetAttrDefaultOid(table, column->attnum));
	}
	RelationClose(relation);
	return sequences;
}

/* --- the cache --- */

static void
forget(Known *known)
{
	list_free(known->tables);
	list_free(known->sequences);
	list_free(known->cyclic);
	(void) hash_search(known_tables, &known->table, HASH_REMOVE, NULL);
}

/* A table has changed, or all of them (InvalidOid). */
static void
forget_table(Datum arg, Oid table)
{
	HASH_SEQ_STATUS status;
	Known	   *known;

	generation++;
	if (known_tables == NULL)
		return;
	hash_seq_init(&status, known_tables);
	while ((known = hash_seq_search(&status)) != NULL)
	{
		if (!OidIsValid(table) || list_member_oid(known->tables, table))
			forget(known);
	}
}

/* A sequence has changed, perhaps its owner: PostgreSQL does not mention the table then. */
static void
forget_all(Datum arg, int cache, uint32 hash)
{
	forget_table(arg, InvalidOid);
}

static bool
is_cyclic(Oid sequence)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(sequence));
	bool		cycles = HeapTupleIsValid(tuple) && ((Form_pg_sequence) GETSTRUCT(tuple))->seqcycle;

	if (HeapTupleIsValid(tuple))
		ReleaseSysCache(tuple);
	return cycles;
}

static List *
find_cyclic(const List *sequences)
{
	List	   *cyclic = NIL;
	ListCell   *cell;

	foreach(cell, sequences)
	{
		if (is_cyclic(lfirst_oid(cell)))
			cyclic = lappend_oid(cyclic, lfirst_oid(cell));
	}
	return cyclic;
}

/* Does nothing that could process invalidation messages, which remove entries. */
static void
remember(Oid table, List *tables, List *sequences, List *cyclic)
{
	MemoryContext context = MemoryContextSwitchTo(CacheMemoryContext);
	Known		known = {table, list_copy(tables), list_copy(sequences), list_copy(cyclic)};

	/* last, so that an error leaves no partial entry */
	*(Known *) hash_search(known_tables, &table, HASH_ENTER, NULL) = known;
	MemoryContextSwitchTo(context);
}

static void
create_table(void)
{
	HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(Known)};

	known_tables = hash_create("raft_pg sequences of tables", 32, &control, HASH_ELEM | HASH_BLOBS);
	CacheRegisterRelcacheCallback(forget_table, (Datum) 0);
	CacheRegisterSyscacheCallback(SEQRELID, forget_all, (Datum) 0);
}

List *
raft_defaults_sequences(Oid table)
{
	const Known *known;
	uint64		before;
	List	   *tables;
	List	   *sequences = NIL;
	List	   *cyclic;
	ListCell   *cell;

	if (known_tables == NULL)
		create_table();
	known = hash_search(known_tables, &table, HASH_FIND, NULL);
	if (known != NULL)
		return list_copy(known->sequences);

	before = generation;
	tables = get_rel_relispartition(table) ? get_partition_ancestors(table) : NIL;
	tables = lappend_oid(tables, table);
	foreach(cell, tables)
		sequences = add_sequences(sequences, lfirst_oid(cell));
	cyclic = find_cyclic(sequences);
	if (generation == before)
		remember(table, tables, sequences, cyclic);
	list_free(cyclic);
	list_free(tables);
	return sequences;
}

List *
raft_defaults_cyclic(Oid table)
{
	const Known *known = known_tables == NULL ? NULL :
		hash_search(known_tables, &table, HASH_FIND, NULL);

	return known != NULL ? list_copy(known->cyclic) : find_cyclic(raft_defaults_sequences(table));
}
