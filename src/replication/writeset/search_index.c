/*-------------------------------------------------------------------------
 *
 * search_index.c
 *	  Estimates how well a table's indexes find a row by its key, the columns that identify it.
 *
 * By this estimate the applier chooses an index (search.c), and the leader predicts what its
 * transactions will cost a follower (order/pressure.c).
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/search_index.h"

#include <float.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/tableam.h"
#include "catalog/pg_am.h"
#include "catalog/pg_statistic.h"
#include "replication/indexes/build.h"
#include "replication/indexes/search_path.h"
#include "replication/indexes/unbuilt_indexes.h"
#include "replication/order/pressure.h"
#include "replication/order/twophase_hooks.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/selfuncs.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

/* The applier builds an unbuilt index itself if that saves each search this many pages. */
#define WORTH_BUILDING_PAGES	128

/* Returns the strategy number of equality in a hash index or a B-tree. */
static StrategyNumber
equal_strategy(Relation index)
{
	return index->rd_rel->relam == HASH_AM_OID ? HTEqualStrategyNumber : BTEqualStrategyNumber;
}

/* Returns the equality operator for an index column (numbered from 0), or InvalidOid. */
static Oid
equality_operator(Relation index, int column)
{
	Oid			type = index->rd_opcintype[column];

	return get_opfamily_member(index->rd_opfamily[column], type, type, equal_strategy(index));
}

/*
 * Returns the number of the index's leading columns that belong to the key by which rows are
 * found, and can be searched for equality.  Returns 0 unless the index is a B-tree or hash
 * index and is not partial.
 */
static int
count_keys(Relation index, const Bitmapset *key)
{
	int			n = 0;

	if ((index->rd_rel->relam != BTREE_AM_OID && index->rd_rel->relam != HASH_AM_OID) ||
		!heap_attisnull(index->rd_indextuple, Anum_pg_index_indpred, NULL))
		return 0;
	while (n < index->rd_index->indnkeyatts &&
		   bms_is_member(index->rd_index->indkey.values[n], key) &&
		   OidIsValid(equality_operator(index, n)) && !raft_index_cannot_compare(index, n))
		n++;
	return n;
}

/*
 * Estimates the number of distinct values in a column, from pg_statistic.stadistinct.  Returns
 * DEFAULT_NUM_DISTINCT if the column has no statistics.
 */
static double
distinct_values(Relation table, AttrNumber column)
{
	HeapTuple	tuple = SearchSysCache3(STATRELATTINH, ObjectIdGetDatum(RelationGetRelid(table)),
										Int16GetDatum(column), BoolGetDatum(false));
	double		distinct;

	if (!HeapTupleIsValid(tuple))
		return DEFAULT_NUM_DISTINCT;
	distinct = ((Form_pg_statistic) GETSTRUCT(tuple))->stadistinct;
	ReleaseSysCache(tuple);
	if (distinct < 0)
		distinct *= -table->rd_rel->reltuples;	/* negative means a fraction of the rows */
	return Max(distinct, 1);
}

/*
 * Estimates how well an index finds rows by this key.  The rank is the number of distinct values in the
 * searched columns.  If these are all key columns of a unique index, it is a huge value instead, which is
 * higher for a primary key than for other unique indexes, since those may contain many nulls.
 */
double
raft_index_rank(Relation table, Relation index, const Bitmapset *key, int *n_keys)
{
	double		distinct = 1;

	if ((*n_keys = count_keys(index, key)) == 0)
		return 0;
	if (index->rd_index->indisunique && *n_keys == index->rd_index->indnkeyatts)
		return index->rd_index->indisprimary ? DBL_MAX : DBL_MAX / 2;
	for (int i = 0; i < *n_keys; i++)
		distinct *= distinct_values(table, index->rd_index->indkey.values[i]);
	return distinct;
}

void
raft_index_init_scan_key(Relation index, int column, ScanKey scan_key)
{
	ScanKeyEntryInitialize(scan_key, 0, column + 1, equal_strategy(index), InvalidOid,
						   index->rd_indcollation[column], get_opcode(equality_operator(index, column)),
						   (Datum) 0);
}

/* Returns the rank of an index by its OID, or 0 for InvalidOid. */
static double
rank_of(Relation table, Oid oid, const Bitmapset *key)
{
	Relation	index;
	int			n_keys;
	double		rank;

	if (!OidIsValid(oid))
		return 0;
	index = index_open(oid, AccessShareLock);
	rank = raft_index_rank(table, index, key, &n_keys);
	index_close(index, AccessShareLock);
	return rank;
}

Oid
raft_best_index(Relation table, const Bitmapset *key)
{
	Oid			best = InvalidOid;

	foreach_oid(index, RelationGetIndexList(table))
	{
		if (get_index_isvalid(index) && rank_of(table, index, key) > rank_of(table, best, key))
			best = index;
	}
	return best;
}

/* --- on the leader --- */

/*
 * Counts the entries with a row's key that an index returns before one in the row's page, up to
 * "limit".  Statistics would not do: they may be missing, and one value may be very common.
 */
static int64
count_candidates(Relation table, Relation index, int n_keys, HeapTuple row, int64 limit)
{
	ScanKeyData keys[INDEX_MAX_KEYS];
	IndexScanDesc scan;
	ItemPointer tid;
	int64		n = 0;

	for (int i = 0; i < n_keys; i++)
	{
		bool		is_null;

		raft_index_init_scan_key(index, i, &keys[i]);
		keys[i].sk_argument = heap_getattr(row, index->rd_index->indkey.values[i],
										   RelationGetDescr(table), &is_null);
		keys[i].sk_flags = is_null ? SK_ISNULL | SK_SEARCHNULL : 0;
		if (is_null && index->rd_rel->relam == HASH_AM_OID)
			return limit;		/* it contains no nulls */
	}
	scan = raft_index_beginscan(table, index, SnapshotSelf, n_keys);
	index_rescan(scan, keys, n_keys, NULL, 0);
	while (n < limit && (tid = index_getnext_tid(scan, ForwardScanDirection)) != NULL &&
		   ItemPointerGetBlockNumber(tid) != ItemPointerGetBlockNumber(&row->t_self))
		n++;
	index_endscan(scan);
	return n;
}

BlockNumber
raft_search_cost(Relation table, Oid oid, const Bitmapset *key, HeapTuple row, BlockNumber pages)
{
	Relation	index;
	int64		n;

	if (!OidIsValid(oid))
		return pages;
	index = index_open(oid, AccessShareLock);
	n = count_candidates(table, index, count_keys(index, key), row,
						 (int64) pages * RAFT_CANDIDATES_PER_PAGE);
	index_close(index, AccessShareLock);
	return n / RAFT_CANDIDATES_PER_PAGE;
}

/* --- in the applier --- */

/*
 * Returns the unbuilt index that is best for searches by this key, or InvalidOid if none is worth
 * building.  One that calls a user's function is not, since the function might hang.
 */
static Oid
choose_unbuilt(Relation table, const Bitmapset *key)
{
	Oid			best = InvalidOid;
	double		saved;

	foreach_ptr(const RaftUnbuilt, unbuilt, raft_unbuilt_of(table))
	{
		if (!raft_index_calls_functions(unbuilt->index, NULL) &&
			rank_of(table, unbuilt->index, key) > rank_of(table, best, key))
			best = unbuilt->index;
	}
	if (!OidIsValid(best))
		return InvalidOid;
	saved = 1 / Max(rank_of(table, raft_best_index(table, key), key), 1) -
		1 / rank_of(table, best, key);
	return raft_reaches(saved * RelationGetNumberOfBlocks(table), WORTH_BUILDING_PAGES) ?
		best : InvalidOid;
}

/*
 * Builds the index that choose_unbuilt() selects, if any.
 *
 * The build costs as much as a few scans, while each transaction would cost one until the maintenance
 * worker has finished.  We cannot wait for that worker, since it waits for our transaction.  Our ShareLock
 * makes the launcher cancel the worker, but lets queries continue.  Queries are locked out only at the end,
 * and only if we have replaced a file that the worker had begun to write.
 *
 * A leader's applier that keeps the locks of prepared transactions has only their few decisions to
 * apply.  Its sessions have locked the table while they wait for the index, so it scans instead.
 */
bool
raft_provide_search_index(Relation table, const Bitmapset *key)
{
	static List *failed = NIL;	/* the indexes that we have failed to build, and leave to the
								 * maintenance worker from now on */
	Oid			oid = choose_unbuilt(table, key);
	Relation	index;

	if (!OidIsValid(oid) || list_member_oid(failed, oid) || raft_twophase_hooks->applier_keeps_locks())
		return false;
	LockRelation(table, ShareLock);
	index = index_open(oid, RowExclusiveLock);
	if (raft_is_unbuilt(oid) && !raft_index_provide_now(table, oid))
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		failed = lappend_oid(failed, oid);
		MemoryContextSwitchTo(context);
	}
	if (raft_has_new_file(index))
		LockRelation(table, AccessExclusiveLock);
	index_close(index, NoLock);
	raft_pressure_restart_clock();
	return true;
}
