/*-------------------------------------------------------------------------
 *
 * labels.c
 *	  The labels of an enum get the same OIDs on every node.
 *
 * PostgreSQL hashes such a value by its OID, so that decides in which partition a query looks for a
 * row.  The leader's counter is of no use: another node may have given those very numbers to a
 * temporary type.  But a label's OID need only be unique in pg_enum.  So each node computes it from
 * what all of them know about the statement, before anything can contain the one from its counter.
 *
 * PostgreSQL compares even OIDs without looking at the catalog, so those must be in the labels'
 * order.  A snapshot brings the source's OIDs (snapshot/upgrade_script.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/ddl/labels.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/pg_enum.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "replication/ddl/functions.h"
#include "replication/ddl/replay.h"
#include "server/catalog/node.h"
#include "util/catalog_rows.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* Far from the counter of most servers, but some clients take an OID for a signed number. */
#define FIRST_OID		0x40000000
#define N_OIDS			0x20000000

/* PostgreSQL compares labels a little faster if their OIDs are close to each other. */
#define MAX_STEP		256

#define LABEL(row)		((Form_pg_enum) GETSTRUCT((HeapTuple) (row)))

/* --- the labels of a type --- */

static int
compare_labels(const ListCell *one, const ListCell *other)
{
	float4		first = LABEL(lfirst(one))->enumsortorder;
	float4		second = LABEL(lfirst(other))->enumsortorder;

	return (first > second) - (first < second);
}

/* Their rows in their order, also those of the current command. */
static List *
labels_of(Oid type)
{
	List	   *labels = raft_catalog_rows(EnumRelationId, EnumTypIdLabelIndexId,
										   Anum_pg_enum_enumtypid, type, SnapshotSelf);

	list_sort(labels, compare_labels);
	return labels;
}

static bool
is_new(HeapTuple label)
{
	return (label->t_data->t_infomask & HEAP_UPDATED) == 0 &&
		TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(label->t_data)) &&
		HeapTupleHeaderGetCmin(label->t_data) == GetCurrentCommandId(false);
}

/* --- choosing OIDs --- */

static uint32
add_string(uint32 seed, const char *string)
{
	return hash_combine(seed, hash_bytes((const uint8 *) string, (int) strlen(string)));
}

/*
 * With the time, two transactions want the same OIDs only by a rare accident, so it does not matter
 * in which order they commit.  Each node has its own time for a command or a local write.
 */
static uint32
seed_of(Oid type, const List *labels)
{
	uint32		seed = add_string(0, raft_portable_type(type));
	ListCell   *cell;

	if (raft_is_applier ? raft_ddl_is_replaying() : !raft_local_writes)
		seed = add_string(seed, psprintf(INT64_FORMAT, GetCurrentTransactionStartTimestamp()));
	foreach(cell, labels)
		seed = add_string(seed, NameStr(LABEL(lfirst(cell))->enumlabel));
	return seed;
}

static Oid
draw_even(uint32 *seed)
{
	*seed = murmurhash32(*seed) + 1;
	return FIRST_OID + *seed % N_OIDS / 2 * 2;
}

static bool
is_taken(Oid oid)
{
	CHECK_FOR_INTERRUPTS();
	return SearchSysCacheExists1(ENUMOID, ObjectIdGetDatum(oid));
}

/* The first of n even OIDs in a row. */
static Oid
choose_for_type(uint32 seed, int n)
{
	Oid			first = draw_even(&seed);

	for (int i = 0; i < n; i++)
	{
		if (is_taken(first + 2 * i))
			return choose_for_type(seed, n);
	}
	return first;
}

/* Only a label that follows all others gets an even OID. */
static Oid
choose_for_label(uint32 seed, const List *labels, HeapTuple added)
{
	Oid			oid = draw_even(&seed);
	Oid			highest = InvalidOid;
	ListCell   *cell;

	foreach(cell, labels)
	{
		if (lfirst(cell) != added && LABEL(lfirst(cell))->oid % 2 == 0)
			highest = LABEL(lfirst(cell))->oid;
	}
	if (highest >= FIRST_OID)
		oid = highest + 2 * (1 + seed % MAX_STEP);
	if (added == llast(labels) && oid > highest && !is_taken(oid))
		return oid;
	do
		oid = draw_even(&seed) + 1;
	while (is_taken(oid));
	return oid;
}

/* --- renumbering --- */

static void
renumber(HeapTuple label, Oid oid)
{
	Relation	catalog = table_open(EnumRelationId, RowExclusiveLock);

	LABEL(label)->oid = oid;
	CatalogTupleUpdate(catalog, &label->t_self, label);
	table_close(catalog, RowExclusiveLock);
}

/* PostgreSQL keeps a transaction from using a label that it has added, and knows it by its OID. */
static void
renumber_uncommitted(Oid old, Oid new)
{
	Size		size = EstimateUncommittedEnumsSpace();
	Oid		   *oids = palloc(size);

	SerializeUncommittedEnums(oids, size);
	for (Size i = 0; i < size / sizeof(Oid); i++)
	{
		if (oids[i] == old)
			oids[i] = new;
	}
	AtEOXact_Enum();
	RestoreUncommittedEnums(oids);
	pfree(oids);
}

/* PostgreSQL makes the array type right after the labels. */
static void
follow_creation(Oid array)
{
	List	   *rows = raft_catalog_rows(TypeRelationId, TypeOidIndexId, Anum_pg_type_oid, array,
										 SnapshotSelf);
	Oid			type = rows == NIL ? InvalidOid :
		((Form_pg_type) GETSTRUCT((HeapTuple) linitial(rows)))->typelem;
	List	   *labels = OidIsValid(type) ? labels_of(type) : NIL;
	Oid			first;
	ListCell   *cell;

	if (labels == NIL || !is_new(linitial(labels)))
		return;
	CommandCounterIncrement();
	first = choose_for_type(seed_of(type, labels), list_length(labels));
	foreach(cell, labels)
		renumber(lfirst(cell), first + 2 * foreach_current_index(cell));
}

static void
follow_change(Oid type)
{
	List	   *labels = labels_of(type);
	ListCell   *cell;

	foreach(cell, labels)
	{
		Oid			oid;

		if (!is_new(lfirst(cell)))
			continue;
		CommandCounterIncrement();
		oid = choose_for_label(seed_of(type, labels), labels, lfirst(cell));
		renumber_uncommitted(LABEL(lfirst(cell))->oid, oid);
		renumber(lfirst(cell), oid);
	}
}

void
raft_labels_object_access(ObjectAccessType access, Oid class_id, Oid object_id)
{
	if (class_id != TypeRelationId || IsBinaryUpgrade || !raft_replicates_database())
		return;
	if (access == OAT_POST_CREATE)
		follow_creation(object_id);
	else if (access == OAT_POST_ALTER)
		follow_change(object_id);
}
