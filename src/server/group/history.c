/*-------------------------------------------------------------------------
 *
 * history.c
 *	  The recent elections, transfers and snapshots of this node.
 *
 * The node worker adds most items, and must not wait for a reader.  So there is no lock.  A writer
 * takes the next sequence number, which determines its place in a ring, and stores that number in
 * the place when it has written the item.  A reader skips a place that has another number before or
 * after it has copied the item.
 *
 *-------------------------------------------------------------------------
 */
#include "server/group/history.h"

#include "utils/timestamp.h"

#define HISTORY_ITEMS	100

typedef struct Place
{
	pg_atomic_uint64 number;	/* sequence number of the stored event, from 1; 0 = empty, or being
								 * written */
	RaftHistoryItem item;
} Place;

struct RaftHistory
{
	/* sequence number of the newest event, which may still be being written */
	pg_atomic_uint64 newest;
	Place		places[HISTORY_ITEMS];
};

static void
shmem_init(void *memory)
{
	RaftHistory *history = memory;

	pg_atomic_init_u64(&history->newest, 0);
	for (int i = 0; i < HISTORY_ITEMS; i++)
		pg_atomic_init_u64(&history->places[i].number, 0);
}

static void
reset_history(RaftGroup *group)
{
	for (int i = 0; i < HISTORY_ITEMS; i++)
		pg_atomic_write_u64(&group->history->places[i].number, 0);
}

const RaftGroupPart raft_history_part = {
	.pointer = offsetof(RaftGroup, history),.size = sizeof(RaftHistory),.init = shmem_init,
	.reset = reset_history
};

void
raft_history_add(RaftGroup *group, RaftHistoryKind kind, const char *node, const char *reason)
{
	uint64		number = pg_atomic_add_fetch_u64(&group->history->newest, 1);
	Place	   *place = &group->history->places[number % HISTORY_ITEMS];
	RaftHistoryItem item = {
		.time = GetCurrentTimestamp(),.kind = kind,.term = raft_group_term(group)
	};

	if (node != NULL)
		strlcpy(item.node, node, sizeof(item.node));
	raft_copy_text(item.reason, sizeof(item.reason), reason);
	pg_atomic_write_u64(&place->number, 0);
	pg_write_barrier();
	place->item = item;
	pg_write_barrier();
	pg_atomic_write_u64(&place->number, number);
}

List *
raft_history_read(RaftGroup *group)
{
	uint64		newest = pg_atomic_read_u64(&group->history->newest);
	List	   *items = NIL;

	for (uint64 number = newest - Min(newest, HISTORY_ITEMS) + 1; number <= newest; number++)
	{
		Place	   *place = &group->history->places[number % HISTORY_ITEMS];
		RaftHistoryItem *item;

		if (pg_atomic_read_u64(&place->number) != number)
			continue;
		item = palloc(sizeof(RaftHistoryItem));
		pg_read_barrier();
		*item = place->item;
		pg_read_barrier();
		if (pg_atomic_read_u64(&place->number) == number)
			items = lappend(items, item);
	}
	return items;
}

const char *
raft_history_kind_name(RaftHistoryKind kind)
{
	switch (kind)
	{
		case RAFT_HISTORY_ELECTION:
			return "election";
		case RAFT_HISTORY_NEW_LEADER:
			return "new leader";
		case RAFT_HISTORY_STEP_DOWN:
			return "step down";
		case RAFT_HISTORY_TRANSFER:
			return "transfer";
		case RAFT_HISTORY_TRANSFER_FAILED:
			return "transfer failed";
		case RAFT_HISTORY_SNAPSHOT:
			return "snapshot";
		case RAFT_HISTORY_SNAPSHOT_INSTALLED:
			return "snapshot installed";
		case RAFT_HISTORY_SNAPSHOT_FAILED:
			return "snapshot failed";
	}
	pg_unreachable();
}
