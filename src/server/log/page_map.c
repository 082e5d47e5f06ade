/*-------------------------------------------------------------------------
 *
 * page_map.c
 *	  Maps pages of the log to blocks of the table, also after a change of size.
 *
 * The pages use the blocks in a ring.  When the size of the log changes, its pages remain where
 * they are, and from the next page on a new ring is used, over the same blocks:
 *
 *		former ring of 6:	 8 |   | 4 | 5 | 6 | 7			pages 4 to 8 are in use
 *		new ring of 10:		 8 |   | 4 | 5 | 6 | 7 | 9 |10 |11 |12
 *
 * Page 13 has to wait until page 8, which occupies its block, has been dropped.  The number of a
 * page and the two rings determine its block, so nothing has to be copied, and nothing else stored.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "server/log/pages.h"

static uint32
offset_of(const RaftPageRing *ring, uint64 page_no)
{
	return (uint32) ((ring->at + (page_no - ring->from)) % ring->n_pages);
}

BlockNumber
raft_page_block(const RaftPageMap *map, uint64 page_no)
{
	return RAFT_RING_BLOCK +
		offset_of(page_no >= map->now.from ? &map->now : &map->former, page_no);
}

/* Returns how many pages a ring can take before it reaches one of the offsets low .. high - 1. */
static uint32
pages_before(const RaftPageRing *ring, uint32 low, uint32 high)
{
	if (low >= ring->n_pages || low == high)
		return ring->n_pages;
	if (ring->at >= low && ring->at < high)
		return 0;
	return (low + ring->n_pages - ring->at) % ring->n_pages;
}

/* Returns the first page whose block is still occupied by the log that starts at first_page. */
uint64
raft_page_map_end(const RaftPageMap *map, uint64 first_page)
{
	const RaftPageRing *former = &map->former;
	uint32		low;
	uint32		high;
	uint32		room;

	if (first_page >= map->now.from)
		return first_page + map->now.n_pages;

	/* the pages in the former ring may wrap around */
	low = offset_of(former, first_page);
	high = low + (uint32) (map->now.from - first_page);
	room = pages_before(&map->now, low, Min(high, former->n_pages));
	if (high > former->n_pages)
		room = Min(room, pages_before(&map->now, 0, high - former->n_pages));
	return map->now.from + room;
}

/*
 * Returns the map of a log that continues in a ring of n_pages from page next on.  The
 * new ring starts where it can take the most pages at once: after the last page as
 * before, in the blocks that were added, or at the first block.
 */
RaftPageMap
raft_page_map_resized(const RaftPageMap *map, uint64 first_page, uint64 next, uint32 n_pages)
{
	uint32		offsets[] = {offset_of(&map->now, next), map->now.n_pages, 0};
	RaftPageMap best = {
		.now = {.from = next, .at = offsets[0] % n_pages, .n_pages = n_pages}, .former = map->now
	};

	for (size_t i = 1; i < lengthof(offsets); i++)
	{
		RaftPageMap other = best;

		other.now.at = offsets[i] % n_pages;
		if (raft_page_map_end(&other, first_page) > raft_page_map_end(&best, first_page))
			best = other;
	}
	return best;
}
