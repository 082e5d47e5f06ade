/*-------------------------------------------------------------------------
 *
 * fetched.c
 *	  Sequences whose values have left a transaction that has not committed.
 *
 * A client can fetch values in a transaction that stays open or rolls back, and store them through
 * another one.  On one server, the flush of that commit includes the sequence's WAL.  Here the
 * sequence is put into a set in shared memory, and every commit sends the positions of all
 * sequences in the set, until one that has sent them has succeeded.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/commit/fetched.h"

#include "miscadmin.h"
#include "replication/writeset/sequences.h"
#include "storage/spin.h"

/* If more are added between two commits, the next commit sends all sequences. */
#define MAX_FETCHED		128

struct RaftFetched
{
	slock_t		mutex;
	uint64		clock;			/* counts the additions */
	uint64		overflowed_at;	/* the last addition that found no room; 0 = none */
	int			n;
	Oid			relations[MAX_FETCHED];
	uint64		added_at[MAX_FETCHED];	/* the last addition of each */
};

/* The set that the current transaction has listed, and its clock at that time; NULL = none. */
static RaftFetched *listed = NULL;
static uint64 listed_at;

/* The set is not reset for another group: OIDs that mean nothing there are sent to nobody. */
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
		RaftFetched *set = group->fetched;
		int			i = 0;

		SpinLockAcquire(&set->mutex);
		while (i < set->n && set->relations[i] != lfirst_oid(cell))
			i++;
		if (i == MAX_FETCHED)
			set->overflowed_at = ++set->clock;
		else
		{
			set->relations[i] = lfirst_oid(cell);
			set->added_at[i] = ++set->clock;
			set->n = Max(set->n, i + 1);
		}
		SpinLockRelease(&set->mutex);
	}
}

List *
raft_fetched_list(void)
{
	RaftFetched *set = raft_group_require_data("COMMIT")->fetched;
	Oid			relations[MAX_FETCHED];
	List	   *list = NIL;
	bool		has_overflowed;
	int			n;

	SpinLockAcquire(&set->mutex);
	n = set->n;
	memcpy(relations, set->relations, sizeof(Oid) * n);
	has_overflowed = set->overflowed_at != 0;
	listed_at = set->clock;
	SpinLockRelease(&set->mutex);

	listed = n > 0 || has_overflowed ? set : NULL;
	for (int i = 0; i < n; i++)
		list = lappend_oid(list, relations[i]);
	return has_overflowed ? raft_sequences_all() : list;
}

/* What was added again after we had listed it may have moved after we had read its position. */
void
raft_fetched_end(bool has_committed)
{
	RaftFetched *set = listed;
	int			kept = 0;

	listed = NULL;
	if (set == NULL || !has_committed)
		return;
	SpinLockAcquire(&set->mutex);
	for (int i = 0; i < set->n; i++)
	{
		set->relations[kept] = set->relations[i];
		set->added_at[kept] = set->added_at[i];
		kept += set->added_at[i] > listed_at;
	}
	set->n = kept;
	if (set->overflowed_at <= listed_at)
		set->overflowed_at = 0;
	SpinLockRelease(&set->mutex);
}
