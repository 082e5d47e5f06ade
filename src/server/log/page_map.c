/*-------------------------------------------------------------------------
 *
 * page_map.c
 *	  Maps the pages of the log to blocks of its table.
 *
 * Page numbers only grow, and the blocks of dropped pages are used again.  The map is a list of
 * extents, which the pages fill in order.  It covers the pages in use and those to come.  Usually
 * there are two extents, and the table is a ring.  A log that has had to grow has more:
 *
 *		block		 0	 1	 2	 3	 4	 5	 6	 7	 8	 9
 *		page		 8 | 9 | 4 | 5 | 6 | 7 |10 |11 |   |			pages 4 to 11 are in use
 *		extents		2-5, 0-1, 6-9
 *
 * A page keeps its block until it is dropped, so nothing is ever copied.  Only the blocks of future
 * pages are chosen again, whenever pages are dropped or the table changes its size.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "server/log/pages.h"

static BlockNumber
end_of(const RaftExtent *extent)
{
	return extent->start + extent->n_blocks;
}

BlockNumber
raft_page_block(const RaftPageMap *map, uint64 page_no)
{
	uint64		offset = page_no - map->first_page;

	for (uint32 i = 0; i < map->n_extents; i++)
	{
		if (offset < map->extents[i].n_blocks)
			return map->extents[i].start + (BlockNumber) offset;
		offset -= map->extents[i].n_blocks;
	}
	return InvalidBlockNumber;
}

uint64
raft_page_map_end(const RaftPageMap *map)
{
	uint64		end = map->first_page;

	for (uint32 i = 0; i < map->n_extents; i++)
		end += map->extents[i].n_blocks;
	return end;
}

BlockNumber
raft_page_map_blocks(const RaftPageMap *map)
{
	BlockNumber blocks = RAFT_RING_BLOCK;

	for (uint32 i = 0; i < map->n_extents; i++)
		blocks = Max(blocks, end_of(&map->extents[i]));
	return blocks;
}

/* Returns the part of "map" that covers the page numbers from "first" to "end" - 1. */
static RaftPageMap
slice_map(const RaftPageMap *map, uint64 first, uint64 end)
{
	RaftPageMap part = {.first_page = first};
	uint64		page_no = map->first_page;

	for (uint32 i = 0; i < map->n_extents; page_no += map->extents[i++].n_blocks)
	{
		uint64		low = Max(page_no, first);
		uint64		high = Min(page_no + map->extents[i].n_blocks, end);

		if (low < high)
			part.extents[part.n_extents++] = (RaftExtent) {
				map->extents[i].start + (BlockNumber) (low - page_no), (uint32) (high - low)
			};
	}
	return part;
}

/*
 * Returns the consecutive blocks from "start" on that "map" does not use, up to but not including
 * block "limit".  The result has length 0 if there are none.
 */
static RaftExtent
free_extent_at(const RaftPageMap *map, BlockNumber start, BlockNumber limit)
{
	for (uint32 i = 0; i < map->n_extents; i++)
	{
		if (end_of(&map->extents[i]) > start)
			limit = Min(limit, map->extents[i].start);
	}
	return (RaftExtent) {start, limit > start ? limit - start : 0};
}

/*
 * Returns the longest range of consecutive blocks below "limit" that "map" does not use.  Such a
 * range can begin only at RAFT_RING_BLOCK or at the end of an extent of the map.
 */
static RaftExtent
largest_free_extent(const RaftPageMap *map, BlockNumber limit)
{
	RaftExtent	largest = free_extent_at(map, RAFT_RING_BLOCK, limit);

	for (uint32 i = 0; i < map->n_extents; i++)
	{
		RaftExtent	extent = free_extent_at(map, end_of(&map->extents[i]), limit);

		if (extent.n_blocks > largest.n_blocks)
			largest = extent;
	}
	return largest;
}

/*
 * Returns a new map in which the pages in use, "first" to "next" - 1, keep their blocks, and later
 * pages get the free blocks below "limit".  The last extent in use is lengthened as far as
 * possible, and then the free extents follow, the largest first.  That keeps the number of extents
 * in use low, because the small ones are reached only if the table is nearly full.
 */
RaftPageMap
raft_page_map_plan(const RaftPageMap *map, uint64 first, uint64 next, BlockNumber limit)
{
	RaftPageMap plan = slice_map(map, first, next);

	if (plan.n_extents > 0)
	{
		RaftExtent *last = &plan.extents[plan.n_extents - 1];

		last->n_blocks += free_extent_at(&plan, end_of(last), limit).n_blocks;
	}
	while (plan.n_extents < RAFT_MAX_EXTENTS)
	{
		RaftExtent	extent = largest_free_extent(&plan, limit);

		if (extent.n_blocks == 0)
			break;
		plan.extents[plan.n_extents++] = extent;
	}
	return plan;
}
