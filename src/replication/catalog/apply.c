/*-------------------------------------------------------------------------
 *
 * apply.c
 *	  Applies the catalog rows in the entry of another node's transaction.
 *
 * We read all rows before we store the first, since temporary objects may have to go beforehand.
 * Each old row must be here with the same shared columns, so a node that differs notices it.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "access/table.h"
#include "catalog/index.h"
#include "catalog/indexing.h"
#include "catalog/partition.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_enum.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_shdepend.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "port/pg_crc32c.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/store.h"
#include "replication/catalog/temporary.h"
#include "replication/catalog/upgrade.h"
#include "replication/writeset/decode.h"
#include "replication/writeset/writeset.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/dependents.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * A temporary object must go if the leader uses its OID.  To make that rare, a follower stays this
 * far ahead of the leader's counter, and a new leader skips several times as many.
 */
#define FOLLOWER_LEAD	16384
#define LEADER_SKIP		(8 * FOLLOWER_LEAD)

typedef struct Lock
{
	Oid			relation;
	LOCKMODE	mode;
	int			rank;			/* lower ones are taken first */
} Lock;

typedef struct OldRow
{
	RaftRow    *key;
	uint64		checksum;
} OldRow;

struct RaftCatalogApply
{
	MemoryContext context;
	bool		has_header;
	List	   *locks;			/* Lock: not taken yet */
	List	   *old;			/* OldRow */
	List	   *new;			/* RaftRow */
	RaftStore  *store;			/* NULL until the rows are stored */
};

void
raft_catalog_skip_oids(void)
{
	raft_advance_next_oid(raft_next_oid() + LEADER_SKIP);
}

/* --- locks --- */

/* Returns how many relations a query locks before this one, if it begins at the topmost table. */
static int
rank_of(Oid relation)
{
	Oid			table = IndexGetRelation(relation, true);

	if (OidIsValid(table))
		return rank_of(table) + 1;
	if (get_rel_relkind(relation) == RELKIND_TOASTVALUE)
		return PG_INT16_MAX;
	if (get_rel_relkind(relation) == RELKIND_VIEW)
		return -1;
	return get_rel_relispartition(relation) ? list_length(get_partition_ancestors(relation)) : 0;
}

/* Compares two Lock for list_sort(). */
static int
compare_locks(const ListCell *a, const ListCell *b)
{
	const Lock *left = lfirst(a);
	const Lock *right = lfirst(b);

	if (left->rank != right->rank)
		return left->rank - right->rank;
	if (left->relation != right->relation)
		return left->relation < right->relation ? -1 : 1;
	return right->mode - left->mode;
}

/* Notes a lock of the leader, unless its relation is new, and so unknown to our other sessions. */
static void
add_lock(RaftCatalogApply *state, Oid relation, uint32 mode)
{
	Lock	   *lock;

	if (mode < ShareUpdateExclusiveLock || mode > AccessExclusiveLock)
		raft_report_corrupted("an impossible lock");
	if (get_rel_relkind(relation) == '\0' || get_rel_persistence(relation) == RELPERSISTENCE_TEMP)
		return;
	lock = palloc(sizeof(Lock));
	*lock = (Lock) {relation, (LOCKMODE) mode, rank_of(relation)};
	state->locks = lappend(state->locks, lock);
}

/*
 * Adds the lock that a new row needs beyond those of the leader.  With CONCURRENTLY, the leader
 * waits for the queries that may use an index or a partition.  We lock them out instead.  Nor may
 * anybody use a file that another relation gets.
 */
static void
add_lock_for_row(RaftCatalogApply *state, const RaftRow *row)
{
	Oid			catalog = row->catalog->oid;

	if (catalog == IndexRelationId && !RAFT_FORM(pg_index, row->tuple)->indisvalid &&
		OidIsValid(IndexGetRelation(RAFT_FORM(pg_index, row->tuple)->indexrelid, true)))
		add_lock(state, RAFT_FORM(pg_index, row->tuple)->indrelid, AccessExclusiveLock);
	if (catalog == InheritsRelationId && RAFT_FORM(pg_inherits, row->tuple)->inhdetachpending)
		add_lock(state, RAFT_FORM(pg_inherits, row->tuple)->inhparent, AccessExclusiveLock);
	if (catalog == RelationRelationId &&
		RELKIND_HAS_STORAGE(RAFT_FORM(pg_class, row->tuple)->relkind) &&
		RAFT_FORM(pg_class, row->tuple)->relfilenode != RAFT_FORM(pg_class, row->tuple)->oid)
		add_lock(state, RAFT_FORM(pg_class, row->tuple)->oid, AccessExclusiveLock);
}

/*
 * Takes the locks in the order in which queries take theirs, so that we seldom deadlock with one.
 */
static void
take_locks(RaftCatalogApply *state)
{
	foreach_ptr(RaftRow, row, state->new)
		add_lock_for_row(state, row);
	list_sort(state->locks, compare_locks);
	foreach_ptr(Lock, lock, state->locks)
		LockRelationOid(lock->relation, lock->mode);
}

/* --- rows --- */

/*
 * Drops the temporary objects that have the OID of a new object, or that depend on an object which
 * goes or whose columns change.  The leader would have dropped or altered these, too.
 */
static void
evict_temporary(RaftCatalogApply *state)
{
	HTAB	   *kept = raft_hash_create("raft_pg objects", 16, sizeof(ObjectAddress),
										sizeof(ObjectAddress), CurrentMemoryContext);
	List	   *occupied = NIL;
	List	   *changed = NIL;

	foreach_ptr(const RaftRow, row, state->new)
	{
		bool		has_oid = row->catalog->has_objects || row->catalog->oid == EnumRelationId;
		List	   *here = has_oid ? raft_catalog_find(row->catalog, row->tuple, NULL) : NIL;
		ObjectAddress owner = raft_catalog_owner(row->catalog, here ? linitial(here) : row->tuple);

		if (here != NIL)
			occupied = raft_append_object(occupied, owner.classId, owner.objectId);
		if (row->catalog->has_objects)
			(void) hash_search(kept, &owner, HASH_ENTER, NULL);
		if (row->catalog->oid == AttributeRelationId)
			changed = raft_append_object(changed, owner.classId, owner.objectId);
	}
	foreach_ptr(OldRow, old, state->old)
	{
		const RaftRow *key = old->key;
		ObjectAddress owner = raft_catalog_owner(key->catalog, key->tuple);

		if (key->catalog->has_objects && hash_search(kept, &owner, HASH_FIND, NULL) == NULL)
			changed = raft_append_object(changed, owner.classId, owner.objectId);
	}
	raft_temporary_evict(occupied, changed);
}

/* Raises the error for a catalog that is not as on the leader. */
pg_noreturn static void
report_difference(const char *catalog, const char *detail)
{
	ereport(ERROR,
			(errcode(RAFT_ERRCODE_DIFFERS),
			 errmsg("system catalog \"%s\" differs from that of the other nodes", catalog),
			 errdetail_internal("%s", detail),
			 errhint("Repair this node with raft_repair().")));
}

/* Deletes the row that has the key and the checksum of one that the leader has deleted. */
static void
delete_row(RaftStore *store, const OldRow *old)
{
	const RaftCatalog *catalog = old->key->catalog;

	LockRelationOid(catalog->oid, RowExclusiveLock);	/* VACUUM FULL would move the row */
	foreach_tuple(tuple, raft_catalog_find(catalog, old->key->tuple, SnapshotSelf))
	{
		if (raft_row_checksum(catalog, tuple, false) == old->checksum)
		{
			raft_injection_point("catalog_row_found");
			raft_store_delete(store, catalog, tuple);
			return;
		}
	}
	report_difference(catalog->name,
					  psprintf("A row whose key begins with %u is missing, or has other values.",
							   *(Oid *) GETSTRUCT(old->key->tuple)));
}

/*
 * Inserts the new rows.  One that violates a unique index shows that this node has a row too many.
 */
static void
insert_rows(RaftCatalogApply *state)
{
	MemoryContext context = CurrentMemoryContext;

	PG_TRY();
	{
		foreach_ptr(RaftRow, row, state->new)
		{
			CHECK_FOR_INTERRUPTS();
			raft_store_insert(state->store, row);
		}
	}
	PG_CATCH();
	{
		ErrorData  *error;

		if (geterrcode() != ERRCODE_UNIQUE_VIOLATION)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		report_difference(error->table_name,
						  error->detail != NULL ? error->detail : error->message);
	}
	PG_END_TRY();
}

/*
 * Raises an error if a new object depends on one that this node does not have, because it differs
 * or because raft_skip() has given up the transaction that created it.  PostgreSQL trusts that the
 * objects which pg_depend names exist.
 */
static void
check_dependency(const RaftRow *row)
{
	Form_pg_depend dependency = RAFT_FORM(pg_depend, row->tuple);
	const RaftCatalog *catalog = raft_catalog_get(dependency->refclassid);

	if (catalog != NULL && catalog->has_objects &&
		raft_catalog_rows(catalog->oid, catalog->index, 1, dependency->refobjid,
						  SnapshotSelf) == NIL)
		report_difference(catalog->name,
						  psprintf("The row with OID %u is missing, and a new object depends on it.",
								   dependency->refobjid));
}

/* Replaces the old rows by the new ones.  All deletions come first: names may have been swapped. */
static void
store_rows(RaftCatalogApply *state)
{
	MemoryContext context = AllocSetContextCreate(state->context, "raft_pg old row",
												  ALLOCSET_DEFAULT_SIZES);

	take_locks(state);
	evict_temporary(state);
	state->store = raft_store_begin(false, NULL);
	MemoryContextSwitchTo(context);
	foreach_ptr(OldRow, old, state->old)
	{
		CHECK_FOR_INTERRUPTS();
		delete_row(state->store, old);
		MemoryContextReset(context);
	}
	MemoryContextSwitchTo(state->context);
	insert_rows(state);
	MemoryContextSwitchTo(context);
	foreach_ptr(RaftRow, row, state->new)
	{
		if (row->catalog->oid == DependRelationId)
			check_dependency(row);
		MemoryContextReset(context);
	}
	MemoryContextSwitchTo(state->context);
	raft_store_end(state->store);
	raft_injection_point("catalog_rows_stored");
}

/* Reads an object, and deletes its rows of pg_shdepend.  Those that remain arrive as new rows. */
static void
delete_shared_dependencies(StringInfo in)
{
	Relation	catalog = table_open(SharedDependRelationId, RowExclusiveLock);
	ObjectAddress object;

	object.classId = raft_receive_uint32(in);
	object.objectId = raft_receive_uint32(in);
	object.objectSubId = (int32) raft_receive_uint32(in);
	foreach_tuple(tuple, raft_catalog_shared_dependencies(&object))
		CatalogTupleDelete(catalog, &tuple->t_self);
	table_close(catalog, NoLock);
}

/* --- records --- */

/* Queues the invalidation of a relation, if this node has it, or of all. */
static void
invalidate(RaftCatalogRecord type, Oid relation)
{
	if (type == RAFT_CATALOG_RESYNC)
		raft_invalidate_decoding(relation);
	else if (!OidIsValid(relation))
		CacheInvalidateRelcacheAll();
	else if (SearchSysCacheExists1(RELOID, ObjectIdGetDatum(relation)))
		CacheInvalidateRelcacheByRelid(relation);
}

/* Reads a record that stands between the header and the end. */
static void
receive_part(RaftCatalogApply *state, RaftCatalogRecord type, StringInfo in)
{
	OldRow	   *old;
	Oid			oid;

	if (!state->has_header || state->store != NULL)
		raft_report_corrupted("a catalog row out of place");
	switch (type)
	{
		case RAFT_CATALOG_LOCK:
			oid = raft_receive_uint32(in);
			add_lock(state, oid, raft_receive_uint32(in));
			break;
		case RAFT_CATALOG_DEPENDENT:
			delete_shared_dependencies(in);
			break;
		case RAFT_CATALOG_OLD:
			old = palloc(sizeof(OldRow));
			old->key = raft_row_receive_key(in, &old->checksum);
			state->old = lappend(state->old, old);
			break;
		case RAFT_CATALOG_NEW:
			state->new = lappend(state->new, raft_row_receive(in));
			break;
		case RAFT_CATALOG_END:
			raft_advance_next_oid(raft_receive_uint32(in) + FOLLOWER_LEAD);
			store_rows(state);
			break;
		default:
			raft_report_corrupted("an unknown record about catalogs");
	}
}

uint32
raft_catalog_checksum(const char *records, int size)
{
	pg_crc32c	crc;

	INIT_CRC32C(crc);
	COMP_CRC32C(crc, records, size);
	FIN_CRC32C(crc);
	return crc;
}

/* Returns the records of a segment, after checking them against the checksum at its end. */
static StringInfoData
checked_records(const char *data, Size size)
{
	int			length = Max((int) size - (int) sizeof(uint32), 0);
	StringInfoData end = {.data = unconstify(char *, data),.len = (int) size,.cursor = length};

	if (raft_receive_uint32(&end) != raft_catalog_checksum(data, length))
		raft_report_corrupted("catalog rows with a wrong checksum");
	return (StringInfoData) {.data = end.data,.len = length};
}

void
raft_catalog_apply(RaftCatalogApply **state, const char *data, Size size)
{
	StringInfoData in = checked_records(data, size);
	MemoryContext context;

	if (*state == NULL)
	{
		context = AllocSetContextCreate(CurTransactionContext, "raft_pg catalog rows",
										ALLOCSET_DEFAULT_SIZES);
		*state = MemoryContextAllocZero(context, sizeof(RaftCatalogApply));
		(*state)->context = context;
	}
	context = MemoryContextSwitchTo((*state)->context);
	while (in.cursor < in.len)
	{
		RaftCatalogRecord type = (RaftCatalogRecord) pq_getmsgbyte(&in);

		if (type == RAFT_CATALOG_INVALIDATE || type == RAFT_CATALOG_RESYNC)
			invalidate(type, raft_receive_uint32(&in));
		else if (type == RAFT_CATALOG_HEADER)
		{
			raft_upgrade_check_apply();
			raft_rows_receive_header(&in);
		}
		else
			receive_part(*state, type, &in);
		(*state)->has_header |= type == RAFT_CATALOG_HEADER;
	}
	CommandCounterIncrement();
	MemoryContextSwitchTo(context);
}

bool
raft_catalog_apply_end(RaftCatalogApply *state)
{
	bool		has_rows = state->has_header;

	if (has_rows && state->store == NULL)
		raft_report_corrupted("catalog rows without an end");
	if (has_rows)
		raft_store_build_indexes(state->store);
	MemoryContextDelete(state->context);
	return has_rows;
}
