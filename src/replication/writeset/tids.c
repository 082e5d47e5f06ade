/*-------------------------------------------------------------------------
 *
 * tids.c
 *	  Compact sets of TIDs.
 *
 * A set is an array of 64-bit items, each of which covers 24 consecutive offsets in one page.
 * From the highest bits down, an item holds the block number (32 bits), the offset divided by 24
 * (8 bits), and a bitmap of the 24 offsets.  So items sort in physical order, and a statement that
 * writes a whole table needs less than a byte for each row.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/tids.h"

#include "port/pg_bitutils.h"

/*
 * Each 64-bit element of a RaftTids covers NEIGHBORS consecutive offsets in one page, by a bitmap
 * in its lowest bits.  BITS is the mask of that bitmap.
 */
#define NEIGHBORS	24
#define BITS		((UINT64CONST(1) << NEIGHBORS) - 1)

/*
 * Returns the 64-bit element of a RaftTids that contains just this TID: the block number, the
 * offset divided by NEIGHBORS, and a bitmap with one bit for the remainder.
 */
static uint64
item_of(ItemPointer tid)
{
	OffsetNumber offset = ItemPointerGetOffsetNumberNoCheck(tid);

	return (uint64) ItemPointerGetBlockNumberNoCheck(tid) << 32 |
		(uint64) (offset / NEIGHBORS) << NEIGHBORS | UINT64CONST(1) << offset % NEIGHBORS;
}

/*
 * Comparator for qsort() and bsearch(): orders elements of RaftTids.items by their block and the
 * range of offsets that they cover, ignoring which of these offsets are present.
 */
static int
compare_items(const void *a, const void *b)
{
	uint64		left = *(const uint64 *) a & ~BITS;
	uint64		right = *(const uint64 *) b & ~BITS;

	return left < right ? -1 : left > right;
}

/*
 * Appends an element (a bitmap of neighboring TIDs) to tids->items, which must have room for it.
 * If the last element covers the same range of offsets, the two are merged instead, unless
 * raft_tids_cut() has been called since that element was added.
 */
static void
append_item(RaftTids *tids, uint64 item)
{
	if (tids->n > tids->n_cut && compare_items(&tids->items[tids->n - 1], &item) == 0)
		tids->items[tids->n - 1] |= item;
	else
		tids->items[tids->n++] = item;
}

void
raft_tids_add(RaftTids *tids, ItemPointer tid)
{
	if (tids->n == tids->allocated)
	{
		int64		allocated = tids->allocated + Max(tids->allocated / 4, 4);
		Size		size = allocated * sizeof(uint64);

		tids->items = tids->items == NULL ? MemoryContextAlloc(TopTransactionContext, size) :
			repalloc_huge(tids->items, size);
		tids->allocated = allocated;
	}
	append_item(tids, item_of(tid));
}

/*
 * Sorts the set in physical order.  Each array element is a bitmap for a range of offsets in one
 * page; elements for the same range are merged, which removes duplicate TIDs.  We first check
 * whether the array is sorted already, since a heap is usually filled in physical order.
 */
void
raft_tids_sort(RaftTids *tids)
{
	int64		n = tids->n;
	int64		i = 1;

	while (i < n && compare_items(&tids->items[i - 1], &tids->items[i]) < 0)
		i++;
	if (i >= n)
		return;
	qsort(tids->items, n, sizeof(uint64), compare_items);
	tids->n = tids->n_passed = tids->n_cut = 0;
	for (i = 0; i < n; i++)
		append_item(tids, tids->items[i]);
}

RaftTids
raft_tids_copy(const RaftTids *tids)
{
	RaftTids	copy = {.n = tids->n,.allocated = tids->n};
	Size		size = tids->n * sizeof(uint64);

	if (size > 0)
		copy.items = memcpy(MemoryContextAllocHuge(CurrentMemoryContext, size), tids->items, size);
	return copy;
}

int64
raft_tids_cut(RaftTids *tids)
{
	return tids->n_cut = tids->n;
}

RaftTids
raft_tids_between(const RaftTids *tids, int64 first, int64 end)
{
	RaftTids	part = {.n = end - first};

	if (part.n > 0)
		part.items = tids->items + first;
	return raft_tids_copy(&part);
}

RaftTids
raft_tids_since(RaftTids *tids)
{
	int64		first = tids->n_passed;

	tids->n_passed = raft_tids_cut(tids);
	return raft_tids_between(tids, first, tids->n_passed);
}

/*
 * Returns the array element of a sorted set that covers the same page and range of offsets as
 * "item", a result of item_of().  Returns NULL if there is none.
 */
static uint64 *
find_item(const RaftTids *tids, uint64 item)
{
	return tids->n == 0 ? NULL :
		bsearch(&item, tids->items, tids->n, sizeof(uint64), compare_items);
}

bool
raft_tids_contain(const RaftTids *tids, ItemPointer tid)
{
	uint64		item = item_of(tid);
	const uint64 *found = find_item(tids, item);

	return found != NULL && (*found & item & BITS) != 0;
}

void
raft_tids_remove(RaftTids *tids, ItemPointer tid)
{
	uint64		item = item_of(tid);
	uint64	   *found = find_item(tids, item);

	if (found != NULL)
		*found &= ~(item & BITS);
}

bool
raft_tids_next(const RaftTids *tids, RaftTidCursor *cursor, ItemPointer tid)
{
	for (; cursor->item < tids->n; cursor->item++, cursor->bit = 0)
	{
		uint64		item = tids->items[cursor->item];
		uint32		rest = (uint32) (item & BITS) >> cursor->bit;

		if (rest == 0)
			continue;
		cursor->bit += pg_rightmost_one_pos32(rest);
		ItemPointerSet(tid, (BlockNumber) (item >> 32),
					   (uint8) (item >> NEIGHBORS) * NEIGHBORS + cursor->bit++);
		return true;
	}
	return false;
}
