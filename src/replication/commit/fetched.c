/*-------------------------------------------------------------------------
 *
 * fetched.c
 *	  Sequences whose values have left a transaction that has not committed.
 *
 * A client can fetch values in a transaction that stays open or rolls back, and store them through
 * another one.  On one server, the flush of that commit includes the sequence's WAL.  Here the
 * sequence is appended to a ring in shared memory, and every commit sends the positions of all
 * sequences in the ring, until one that has sent them has succeeded.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/fetched.h"

#include "miscadmin.h"
#include "replication/writeset/sequences.h"
#include "storage/spin.h"

/*
 * If more are added between two commits, the next commit sends all sequences, which can take long.
 * A transaction that aborts also adds its tables and indexes, of which partitions have hundreds.
 */
#define RING_SIZE		8192

struct RaftFetched
{
	slock_t		mutex;
	uint64		added;			/* so many OIDs have ever been added */
	uint64		sent;			/* the first so many were sent by a transaction that committed */
	Oid			ring[RING_SIZE];
};

/* The ring that the current transaction has listed, and its "added" at that time; NULL = none. */
static RaftFetched *listed = NULL;
static uint64 listed_up_to;

/* The ring is not reset for another group: OIDs that mean nothing there are sent to nobody. */
static void
shmem_init(void *memory)
{
	memset(memory, 0, sizeof(RaftFetched));
	SpinLockInit(&((RaftFetched *) memory)->mutex);
}

const RaftGroupPart raft_fetched_part = {
	.pointer = offsetof(RaftGroup, fetched),.size = sizeof(RaftFetched),.init = shmem_init
};

void
raft_fetched_add(const List *relations)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	const ListCell *cell;

	foreach(cell, group == NULL ? NIL : relations)
	{
		RaftFetched *fetched = group->fetched;

		SpinLockAcquire(&fetched->mutex);
		fetched->ring[fetched->added++ % RING_SIZE] = lfirst_oid(cell);
		SpinLockRelease(&fetched->mutex);
	}
}

List *
raft_fetched_list(void)
{
	static Oid	copy[RING_SIZE];
	RaftFetched *fetched = raft_group_require_data("COMMIT")->fetched;
	List	   *list = NIL;
	uint64		n;

	SpinLockAcquire(&fetched->mutex);
	listed_up_to = fetched->added;
	n = fetched->added - fetched->sent;
	for (uint64 i = 0; n <= RING_SIZE && i < n; i++)
		copy[i] = fetched->ring[(fetched->sent + i) % RING_SIZE];
	SpinLockRelease(&fetched->mutex);

	listed = n > 0 ? fetched : NULL;
	if (n > RING_SIZE)
		return raft_sequences_all();
	for (uint64 i = 0; i < n; i++)
		list = lappend_oid(list, copy[i]);
	list_sort(list, list_oid_cmp);
	list_deduplicate_oid(list);
	return list;
}

/* What was added after we had made our list stays: it may have moved after we had read it. */
void
raft_fetched_end(bool has_committed)
{
	if (listed != NULL && has_committed)
	{
		SpinLockAcquire(&listed->mutex);
		listed->sent = Max(listed->sent, listed_up_to);
		SpinLockRelease(&listed->mutex);
	}
	listed = NULL;
}
