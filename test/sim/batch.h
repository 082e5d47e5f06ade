/*-------------------------------------------------------------------------
 *
 * batch.h
 *	  Implements RaftBatchEnd for a host that knows the encoded size of each entry.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_BATCH_H
#define RAFT_TEST_SIM_BATCH_H

#include "raft/core/raft.h"

typedef uint32_t (*RaftEntrySize) (const void *log, RaftIndex index);

static inline RaftIndex
raft_batch_by_size(RaftEntrySize size_of, const void *log, RaftIndex first, RaftIndex last,
				   uint32_t max_bytes, uint32_t *bytes)
{
	RaftIndex	end = first;

	*bytes = size_of(log, first);
	while (end < last)
	{
		uint32_t	size = size_of(log, end + 1);

		if (*bytes + size > max_bytes)
			break;
		*bytes += size;
		end++;
	}
	return end;
}

#endif							/* RAFT_TEST_SIM_BATCH_H */
