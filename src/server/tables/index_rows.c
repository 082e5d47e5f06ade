/*-------------------------------------------------------------------------
 *
 * index_rows.c
 *	  The table raft.indexes: how to build an index, and whether this node still has to.
 *
 *-------------------------------------------------------------------------
 */
#include "server/tables/index_rows.h"

#include "access/table.h"
#include "access/xact.h"
#include "mb/pg_wchar.h"
#include "server/tables/table.h"
#include "util/catalog_rows.h"
#include "util/relcache_callbacks.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* Columns of raft.indexes (raft_indexes_table). */
enum
{
	INDEX_OID,
	INDEX_SEARCH_PATH,
	INDEX_MEMORY,
	INDEX_SETTINGS,
	INDEX_IS_UNBUILT,
	INDEX_ERROR,
	INDEX_COLUMNS
};

/*
 * Limits of the text columns.  A row must fit into a page without toasting, since we read it
 * without an MVCC snapshot.
 */
#define MAX_PATH_BYTES		(BLCKSZ / 2)
#define MAX_SETTINGS_BYTES	(BLCKSZ / 4)
#define MAX_ERROR_BYTES		(BLCKSZ / 8)

static HeapTuple
find_row(Relation relation, Oid index)
{
	ScanKeyData key;

	ScanKeyInit(&key, 1, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(index));
	return raft_table_lookup(relation, &key, 1);
}

static RaftIndexRow
deform_row(Relation relation, HeapTuple tuple)
{
	Datum		values[INDEX_COLUMNS];
	bool		nulls[INDEX_COLUMNS];
	RaftIndexRow row;

	raft_table_deform(&raft_indexes_table, relation, tuple, values, nulls);
	row.index = DatumGetObjectId(values[INDEX_OID]);
	row.search_path = TextDatumGetCString(values[INDEX_SEARCH_PATH]);
	row.memory = DatumGetInt32(values[INDEX_MEMORY]);
	row.settings = nulls[INDEX_SETTINGS] ? NULL : TextDatumGetCString(values[INDEX_SETTINGS]);
	row.is_unbuilt = DatumGetBool(values[INDEX_IS_UNBUILT]);
	row.error = nulls[INDEX_ERROR] ? NULL : TextDatumGetCString(values[INDEX_ERROR]);
	return row;
}

bool
raft_index_row_read(Oid index, RaftIndexRow *row)
{
	Relation	relation = raft_table_open(&raft_indexes_table, AccessShareLock);
	HeapTuple	tuple = find_row(relation, index);

	if (tuple != NULL)
		*row = deform_row(relation, tuple);
	table_close(relation, AccessShareLock);
	return tuple != NULL;
}

/*
 * Inserts *row into raft.indexes, or updates the tuple "old" if that is not NULL.  An overlong
 * search_path is stored as empty, overlong settings as NULL, and an overlong error message is
 * truncated.
 */
static void
write_row(Relation relation, HeapTuple old, const RaftIndexRow *row)
{
	const char *error = row->error != NULL ? row->error : "";
	int			length = pg_mbcliplen(error, (int) strlen(error), MAX_ERROR_BYTES);
	Datum		values[INDEX_COLUMNS];
	bool		nulls[INDEX_COLUMNS] = {[INDEX_ERROR] = row->error == NULL};

	values[INDEX_OID] = ObjectIdGetDatum(row->index);
	values[INDEX_SEARCH_PATH] =
		CStringGetTextDatum(strlen(row->search_path) <= MAX_PATH_BYTES ? row->search_path : "");
	values[INDEX_MEMORY] = Int32GetDatum(row->memory);
	nulls[INDEX_SETTINGS] = row->settings == NULL || strlen(row->settings) > MAX_SETTINGS_BYTES;
	values[INDEX_SETTINGS] = CStringGetTextDatum(nulls[INDEX_SETTINGS] ? "" : row->settings);
	values[INDEX_IS_UNBUILT] = BoolGetDatum(row->is_unbuilt);
	values[INDEX_ERROR] = PointerGetDatum(cstring_to_text_with_len(error, length));
	if (old != NULL)
		(void) raft_table_update(relation, old->t_self, values, nulls);
	else
		raft_table_insert(relation, values, nulls);
}

/*
 * Stores the row of an index, or deletes it if "row" is NULL.  If that changes the set of unbuilt
 * indexes, sends a relcache invalidation for raft.indexes, which resets every process's cache of
 * the unbuilt indexes.
 */
static void
change_row(Oid index, const RaftIndexRow *row)
{
	Relation	relation = raft_table_open(&raft_indexes_table, RowExclusiveLock);
	HeapTuple	old = find_row(relation, index);

	if ((old != NULL && deform_row(relation, old).is_unbuilt) != (row != NULL && row->is_unbuilt))
		CacheInvalidateRelcache(relation);
	if (row != NULL)
		write_row(relation, old, row);
	else if (old != NULL)
		raft_table_delete(relation, &old->t_self);
	table_close(relation, RowExclusiveLock);
	if (row != NULL || old != NULL)
		CommandCounterIncrement();
}

void
raft_index_row_store(const RaftIndexRow *row)
{
	change_row(row->index, row);
}

void
raft_index_row_delete(Oid index)
{
	change_row(index, NULL);
}

List *
raft_index_rows(Snapshot snapshot)
{
	Relation	relation = raft_table_open(&raft_indexes_table, AccessShareLock);
	List	   *rows = NIL;

	foreach_tuple(tuple, raft_catalog_all(RelationGetRelid(relation), snapshot))
	{
		rows = lappend(rows, palloc(sizeof(RaftIndexRow)));
		*(RaftIndexRow *) llast(rows) = deform_row(relation, tuple);
	}
	table_close(relation, AccessShareLock);
	return rows;
}

/* --- a cache of the unbuilt indexes, because each writing statement asks for them --- */

/* The OIDs of the unbuilt indexes, in CacheMemoryContext. */
static List *cached = NIL;
static Oid	cached_table = InvalidOid;	/* OID of raft.indexes; InvalidOid = cache is outdated */
static uint64 invalidations = 0;

/*
 * Relcache callback: marks the cached list of unbuilt indexes as outdated if the invalidation may
 * concern raft.indexes.
 */
static void
invalidate_cache(Datum arg, Oid relation)
{
	if (!OidIsValid(relation) || !OidIsValid(cached_table) || relation == cached_table)
	{
		cached_table = InvalidOid;
		invalidations++;
	}
}

/*
 * Returns the OID of the table's index on is_unbuilt, or InvalidOid if we must scan the table.  REINDEX
 * CONCURRENTLY may have left an invalid index, and one with indcheckxmin may be missing the rows that an
 * older MVCC snapshot sees.
 */
static Oid
index_on_unbuilt(Relation relation)
{
	foreach_oid(index, RelationGetIndexList(relation))
	{
		Form_pg_index form = RAFT_FORM(pg_index, raft_catalog_cached(INDEXRELID, index, "index"));

		if (form->indisvalid && !form->indcheckxmin && form->indkey.values[0] == INDEX_IS_UNBUILT + 1)
			return index;
	}
	return InvalidOid;
}

/* Returns the OIDs of the unbuilt indexes.  The table can have any number of rows for other indexes. */
static List *
read_unbuilt(Snapshot snapshot)
{
	Relation	relation = raft_table_open(&raft_indexes_table, AccessShareLock);
	List	   *indexes = NIL;
	ScanKeyData key;

	ScanKeyInit(&key, INDEX_IS_UNBUILT + 1, BTEqualStrategyNumber, F_BOOLEQ, BoolGetDatum(true));
	foreach_tuple(tuple, raft_catalog_scan(relation->rd_id, index_on_unbuilt(relation), &key, 1, snapshot))
		indexes = lappend_oid(indexes, deform_row(relation, tuple).index);
	table_close(relation, AccessShareLock);
	return indexes;
}

/*
 * Reads the OIDs of the unbuilt indexes, caches them, and returns a copy.  The cache stays marked
 * as outdated if an invalidation has arrived while we were reading.
 */
static List *
fill_cache(void)
{
	static bool registered = false;
	Relation	relation = raft_table_open(&raft_indexes_table, AccessShareLock);
	uint64		before = invalidations;
	MemoryContext context;
	List	   *indexes;

	if (!registered)
		raft_register_relcache_callback(invalidate_cache);
	registered = true;
	indexes = read_unbuilt(SnapshotSelf);
	list_free(cached);
	cached = NIL;
	context = MemoryContextSwitchTo(CacheMemoryContext);
	cached = list_copy(indexes);
	MemoryContextSwitchTo(context);
	if (invalidations == before)
		cached_table = RelationGetRelid(relation);
	table_close(relation, AccessShareLock);
	return indexes;
}

List *
raft_index_rows_unbuilt(Snapshot snapshot)
{
	if (snapshot != NULL)
		return read_unbuilt(snapshot);
	return OidIsValid(cached_table) ? list_copy(cached) : fill_cache();
}
