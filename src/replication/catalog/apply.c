/*-------------------------------------------------------------------------
 *
 * apply.c
 *	  Applies the catalog rows in the log entry of another node's transaction.
 *
 * We read all rows of the entry before we store the first one, because conflicting temporary
 * objects of this node may have to be dropped beforehand.  Each row to delete must exist here with
 * the same values in its replicated columns, so a node whose catalogs have diverged gets an error.
 *
 * The steps of streamed DDL (steps.c) are stored in the same way, one after the other.  Readers see neither
 * these steps nor the rows that follow, so the leader's locks are taken only for the last part, which
 * COMMIT has sent.  Indexes are built after that, too.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "catalog/index.h"
#include "catalog/partition.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_enum.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "port/pg_crc32c.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/catalog/entry.h"
#include "replication/catalog/privileges.h"
#include "replication/catalog/store.h"
#include "replication/catalog/temporary_objects.h"
#include "replication/catalog/upgrade.h"
#include "replication/roles/fallback_settings.h"
#include "replication/roles/roles.h"
#include "replication/writeset/decode.h"
#include "server/tables/grants.h"
#include "server/tables/skips.h"
#include "server/tables/table.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/catch_errors.h"
#include "util/dependents.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/*
 * If the leader assigns an OID that a temporary object has on this node, we must drop that object
 * and terminate its session.  To make that rare, a follower that applies DDL advances its OID
 * counter to at least FOLLOWER_LEAD ahead of the leader's, and a new leader advances its counter
 * by LEADER_SKIP, past the OIDs that other followers are likely to have used.
 */
#define FOLLOWER_LEAD	16384
#define LEADER_SKIP		(8 * FOLLOWER_LEAD)

/* After streamed DDL, the locks are requested again after up to this many deadlocks. */
#define MAX_DEADLOCKS	3

/* The invalidation messages for this many rows overflow PostgreSQL's queue, which resets all caches. */
#define MANY_ROWS		4096

/* A lock on a relation that the applier must take before it stores the catalog rows. */
typedef struct Lock
{
	Oid			relation;
	LOCKMODE	mode;
	int			rank;			/* position of the relation in the order in which queries take
								 * locks (rank_of()); locks with a lower rank are taken first */
} Lock;

/* A catalog row that the leader has deleted, and that this node must find and delete. */
typedef struct OldRow
{
	RaftRow    *key;			/* the catalog row to delete, with only its key columns (those of
								 * RaftCatalog.index) filled in */
	uint64		checksum;		/* raft_row_checksum() of the leader's row; this node's row must
								 * match it */
} OldRow;

/* What has been read so far from the catalog segments of one entry. */
struct RaftCatalogApply
{
	MemoryContext context;		/* memory context that contains this struct and its lists */
	bool		has_header;		/* the RAFT_CATALOG_HEADER record has been read */
	List	   *locks;			/* the relation locks (Lock) to acquire before the rows are stored */
	List	   *old;			/* the rows to delete (OldRow) */
	List	   *new;			/* the rows to insert (RaftRow) */
	RaftStore  *store;			/* state of writing the rows to the catalogs; NULL until the
								 * RAFT_CATALOG_END record arrives */

	/* The remaining fields are for streamed DDL.  Those above are reset after each step. */
	bool		is_early;		/* true in a step whose transaction may yet roll back */
	List	   *steps;			/* the RaftStore of each finished step */
	HTAB	   *weak_locks;		/* the Lock of each relation that a step has locked; or NULL */
	List	   *changed;		/* objects that were dropped or got other columns (ObjectAddress) */
};

void
raft_catalog_skip_oids(void)
{
	raft_advance_next_oid(raft_next_oid() + LEADER_SKIP);
}

/* --- locks --- */

/*
 * Returns the position of a relation in the order in which a query typically takes its locks;
 * lower comes first.  Views come first, then tables, with partitions after their ancestors and
 * indexes after their table, and TOAST tables last.
 */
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

/*
 * Comparator for list_sort(): orders Locks by rank, then by OID, and then with the strongest mode
 * first.
 */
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

/*
 * Returns true if a relation must be locked.  We need no lock if the relation does not exist here yet,
 * since no other session can be using it, nor if a temporary relation happens to have this OID.
 */
static bool
needs_lock(Oid relation)
{
	return get_rel_relkind(relation) != '\0' && get_rel_persistence(relation) != RELPERSISTENCE_TEMP;
}

/*
 * Applies a RAFT_CATALOG_WEAK_LOCK record, which blocks VACUUM, ANALYZE and index builds on a relation.
 * Waiting for this lock holds up no reader or writer, so even the parallel applier waits without a limit.
 * ProcSleep() cancels autovacuum after deadlock_timeout, which we shorten.
 */
static void
take_weak_lock(RaftCatalogApply *state, Oid relation)
{
	int			level;

	if (state->weak_locks == NULL)
		state->weak_locks =
			raft_hash_create("raft_pg locks", 16, sizeof(Oid), sizeof(Lock), state->context);
	if (!needs_lock(relation) || !raft_hash_add(state->weak_locks, &relation))
		return;
	((Lock *) hash_search(state->weak_locks, &relation, HASH_FIND, NULL))->rank = rank_of(relation);
	level = NewGUCNestLevel();
	raft_set_temporarily("lock_timeout", "0");
	(void) set_config_option("deadlock_timeout", "10ms", PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE,
							 true, 0, false);
	LockRelationOid(relation, ShareUpdateExclusiveLock);
	AtEOXact_GUC(false, level);
}

/*
 * Adds a lock to those that take_locks() will acquire, if it is needed.  A relation that an earlier
 * step has dropped is invisible to us, but not yet to its readers.
 */
static void
add_lock(RaftCatalogApply *state, Oid relation, uint32 mode)
{
	const Lock *weak =
		state->weak_locks ? hash_search(state->weak_locks, &relation, HASH_FIND, NULL) : NULL;
	Lock	   *lock;

	if (mode < ShareUpdateExclusiveLock || mode > AccessExclusiveLock)
		raft_report_corrupted("an impossible lock");
	if (weak == NULL && !needs_lock(relation))
		return;
	lock = palloc(sizeof(Lock));
	*lock = (Lock) {relation, (LOCKMODE) mode, weak != NULL ? weak->rank : rank_of(relation)};
	state->locks = lappend(state->locks, lock);
}

/*
 * Examines a catalog row that is to be inserted, and adds to state->locks an AccessExclusiveLock
 * that the leader did not necessarily hold, in three cases.
 *
 * If the row is the pg_index row of an existing index and says that the index is invalid, we lock the
 * index's table.  If it begins a concurrent detach of a partition, we lock the parent table.  In these two
 * cases the leader waits for running queries instead, as DDL with CONCURRENTLY does.  Finally, if a
 * pg_class row gives a relation another file, we lock that relation, so that no query uses the old file
 * while it is dropped or given to another relation.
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

/* Acquires each Lock in the List "arg". */
static void
acquire_locks(void *arg)
{
	foreach_ptr(Lock, lock, (List *) arg)
		LockRelationOid(lock->relation, lock->mode);
}

/*
 * Takes the relation locks that the entry lists, and those that add_lock_for_row() derives from its new
 * catalog rows.  They are taken in the order in which queries take theirs, so that the applier seldom
 * deadlocks with a query.  If it does deadlock after streamed DDL, we give up only these locks, and keep
 * the work that we have done.
 */
static void
take_locks(RaftCatalogApply *state)
{
	foreach_ptr(RaftRow, row, state->new)
		add_lock_for_row(state, row);
	list_sort(state->locks, compare_locks);
	for (int i = 0; state->steps != NIL && !raft_reaches(i, MAX_DEADLOCKS); i++)
	{
		ErrorData  *error = raft_call_in_subtransaction(acquire_locks, state->locks);

		if (error == NULL)
			return;
		if (error->sqlerrcode != ERRCODE_T_R_DEADLOCK_DETECTED)
			ReThrowError(error);
	}
	acquire_locks(state->locks);
}

/* --- rows --- */

/*
 * Drops the temporary schemas of this node in which an object conflicts with the entry's catalog
 * rows, and terminates their sessions.
 *
 * A temporary object conflicts if it has the OID of a new object, or if it depends on an object that is
 * dropped or on a relation whose columns change.  If such a dependent object had existed on the leader, the
 * DDL would have dropped or altered it, too.  Dependent objects are spared while the transaction may still
 * roll back.  Sessions can create more of them until we have the leader's locks, so each time we also check
 * the changes of earlier steps again.
 */
static void
evict_temporary(RaftCatalogApply *state)
{
	HTAB	   *kept = raft_hash_create("raft_pg objects", 16, sizeof(ObjectAddress),
										sizeof(ObjectAddress), CurrentMemoryContext);
	List	   *occupied = NIL;
	List	   *changed = state->changed;

	foreach_ptr(const RaftRow, row, state->new)
	{
		bool		has_oid = row->catalog->has_objects || row->catalog->oid == EnumRelationId;
		List	   *here = has_oid ? raft_catalog_find(row->catalog, row->tuple, NULL) : NIL;
		ObjectAddress owner = raft_catalog_row_object(row->catalog, here ? linitial(here) : row->tuple);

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
		ObjectAddress owner = raft_catalog_row_object(key->catalog, key->tuple);

		if (key->catalog->has_objects && hash_search(kept, &owner, HASH_FIND, NULL) == NULL)
			changed = raft_append_object(changed, owner.classId, owner.objectId);
	}
	state->changed = changed;
	raft_temporary_evict(occupied, state->is_early ? NIL : changed);
}

/*
 * Deletes this node's copy of a row that the leader has deleted, identified by its key and
 * checksum.  Raises an ERROR if there is no such row.
 */
static void
delete_row(RaftStore *store, const OldRow *old)
{
	const RaftCatalog *catalog = old->key->catalog;

	/* Lock the catalog before the lookup, so that VACUUM FULL cannot change the row's TID. */
	LockRelationOid(catalog->oid, RowExclusiveLock);
	foreach_tuple(tuple, raft_catalog_find(catalog, old->key->tuple, SnapshotSelf))
	{
		if (raft_row_checksum(catalog, tuple, false) == old->checksum)
		{
			raft_injection_point("catalog_row_found");
			raft_store_delete(store, catalog, tuple);
			return;
		}
	}
	raft_catalog_report_difference(catalog->name,
								   psprintf("A row whose key begins with %u is missing, or has other values.",
											*(Oid *) GETSTRUCT(old->key->tuple)));
}

/*
 * Inserts the entry's new catalog rows.  A unique violation means that this node has a row that
 * the leader does not have, so we report it as a difference between the nodes.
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
		raft_catalog_report_difference(error->table_name,
									   error->detail != NULL ? error->detail : error->message);
	}
	PG_END_TRY();
}

/*
 * Raises an ERROR if a new row of pg_depend refers to an object that this node does not have,
 * perhaps because raft_skip() has skipped the transaction that created the object.  We must not go
 * on, because PostgreSQL trusts that the objects in pg_depend exist.  Objects in catalogs that are
 * not replicated are not checked.
 *
 * If nothing was ever skipped, we accept the row, since the leader may be missing the object too: older
 * minor releases let one session drop an object while another creates one that depends on it.
 */
static void
check_dependency(const RaftRow *row)
{
	Form_pg_depend dependency = RAFT_FORM(pg_depend, row->tuple);
	const RaftCatalog *catalog = raft_catalog_get(dependency->refclassid);

	if (catalog != NULL && catalog->has_objects &&
		raft_catalog_rows(catalog->oid, catalog->index, 1, dependency->refobjid,
						  SnapshotSelf) == NIL && raft_skips_last_entry() != 0)
		raft_catalog_report_difference(catalog->name,
									   psprintf("The row with OID %u is missing, and a new object depends on it.",
												dependency->refobjid));
}

/*
 * Applies the catalog rows that have been read from the entry: takes the relation locks, drops
 * conflicting temporary objects, deletes the old rows, inserts the new ones, checks that the
 * objects on which they depend exist, and makes them visible.  All deletions come first, or
 * objects that have swapped their names would violate a unique index.
 */
static void
store_rows(RaftCatalogApply *state)
{
	MemoryContext context = AllocSetContextCreate(state->context, "raft_pg old row",
												  ALLOCSET_DEFAULT_SIZES);

	take_locks(state);
	evict_temporary(state);
	state->store = raft_store_begin(false, NULL);
	if (raft_exceeds(list_length(state->old) + list_length(state->new), MANY_ROWS))
		raft_store_expect_many_rows();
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

	/* Do not apply an update of raft_pg to a version that this library does not support. */
	foreach_ptr(RaftRow, row, state->new)
	{
		if (row->catalog->oid != ExtensionRelationId)
			continue;
		raft_tables_check();
		raft_builtins_replace(raft_xid_functions_are_replaced());	/* an update may add some */
		raft_fallback_settings_after_update();
		if (namestrcmp(&RAFT_FORM(pg_extension, row->tuple)->extname, RAFT_EXTENSION) == 0)
			raft_remove_secret_statistics();
	}
	raft_injection_point("catalog_rows_stored");
}

/* --- records --- */

/*
 * Applies a RAFT_CATALOG_INVALIDATE or RAFT_CATALOG_RESYNC record by queuing the cache
 * invalidation.  InvalidOid means all relations.  The relcache invalidation of a relation that
 * this node does not have is ignored.
 */
static void
invalidate_relation(RaftCatalogRecord type, Oid relation)
{
	/* CommandCounterIncrement() logs invalidations for decoding only if the command was used. */
	(void) GetCurrentCommandId(true);
	if (type == RAFT_CATALOG_RESYNC)
		raft_invalidate_decoding(relation);
	else if (!OidIsValid(relation))
		CacheInvalidateRelcacheAll();
	else if (SearchSysCacheExists1(RELOID, ObjectIdGetDatum(relation)))
		CacheInvalidateRelcacheByRelid(relation);
}

/*
 * Reads one record of the given type from "in", and acts on it.  A lock or an old or new catalog
 * row is added to the lists in "state".  RAFT_CATALOG_DEPENDENT deletes rows of pg_shdepend
 * at once.  RAFT_CATALOG_END advances the OID counter and stores all collected rows.
 *
 * The caller handles the header and invalidation records.  Raises ERROR XX001 if the type is
 * unknown, or if the record precedes the header record or follows the end record.
 */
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
		case RAFT_CATALOG_WEAK_LOCK:
			take_weak_lock(state, raft_receive_uint32(in));
			break;
		case RAFT_CATALOG_DEPENDENT:
			raft_shdepend_apply_deletions(in);
			break;
		case RAFT_CATALOG_OLD:
			old = palloc(sizeof(OldRow));
			old->key = raft_row_receive_key(in, &old->checksum);
			state->old = lappend(state->old, old);
			break;
		case RAFT_CATALOG_NEW:
			state->new = lappend(state->new, raft_row_receive(in));
			break;
		case RAFT_CATALOG_KEPT_ITEMS:
			if (state->new == NIL)
				raft_report_corrupted("privileges without a row");
			raft_acl_restore_kept(llast(state->new), in);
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

/*
 * Verifies the checksum at the end of a segment's data, and returns a read-only buffer over the
 * records before it.  Raises ERROR XX001 if the checksum is wrong.
 */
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
			invalidate_relation(type, raft_receive_uint32(&in));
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

void
raft_catalog_apply_step(RaftCatalogApply **state, const RaftSegment *step, bool is_early)
{
	RaftSegment segment;
	Size		offset = 0;

	PushActiveSnapshot(GetTransactionSnapshot());
	while (raft_segment_next(step->data, step->size, &offset, &segment))
	{
		if (*state != NULL)		/* the first segment has no rows */
			(*state)->is_early = is_early;
		if (segment.type == RAFT_SEGMENT_PLACEHOLDER_ROLES)
			raft_roles_apply(raft_records_decode(segment.data, segment.size), 0);
		else
			raft_catalog_apply(state, segment.data, segment.size);
	}
	PopActiveSnapshot();
	if (*state == NULL || (*state)->store == NULL)
		raft_report_corrupted("catalog rows without an end");
	**state = (RaftCatalogApply) {(*state)->context,.weak_locks = (*state)->weak_locks,
	.steps = lappend((*state)->steps, (*state)->store),.changed = (*state)->changed};
}

void
raft_catalog_build_early(void *arg)
{
	RaftCatalogApply *state = arg;

	if (state->store == NULL)
		return;
	foreach_ptr(RaftStore, store, state->steps)
		raft_store_build_early(store);
	raft_store_build_early(state->store);
}

bool
raft_catalog_apply_end(RaftCatalogApply *state)
{
	bool		has_rows = state->has_header || state->steps != NIL;

	if (has_rows && state->store == NULL)
		raft_report_corrupted("catalog rows without an end");
	foreach_ptr(RaftStore, store, state->steps)
		raft_store_build_indexes(store);
	if (has_rows)
		raft_store_build_indexes(state->store);
	MemoryContextDelete(state->context);
	return has_rows;
}
