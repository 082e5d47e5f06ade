/*-------------------------------------------------------------------------
 *
 * xids.c
 *	  Prevents the transaction ids that SQL sees from going back when another node becomes the leader.
 *
 * Applications such as PgQ store pg_current_xact_id() and pg_current_snapshot() in rows, and rely
 * on later transactions having higher ids.  So each entry carries the leader's next id, which is
 * beyond the ids in both results, and the applier keeps the highest such id in raft.applied.
 *
 * Followers keep up with that id in two ways.  They use up xids, until the lower 32 bits of their
 * counter are the leader's: a row's xmin has only those.  For the rest of the distance, they add
 * whole epochs to the ids that SQL sees in this database (session/transaction_ids.c).
 *
 * A "visible id" is an id as SQL sees it: the server's full xid plus these added epochs.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/builtins/xids.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "postmaster/bgwriter.h"
#include "replication/builtins/builtin_functions.h"
#include "replication/builtins/xid_segment.h"
#include "server/group/workers.h"
#include "server/group/xid_counter.h"
#include "server/instance/node_label.h"
#include "server/proposal/propose.h"
#include "server/tables/node.h"
#include "server/tables/table.h"
#include "util/assert.h"
#include "util/disk_reserve.h"
#include "util/injection_point.h"
#include "util/pg_private.h"
#include "util/threshold.h"
#include "utils/snapmgr.h"

/*
 * A new leader's transaction ids begin at least this far beyond the highest id in the log.  So each
 * committed entry reserves that many ids for its leader.
 */
#define ELECTION_GAP		1000

/* How long we give autovacuum or a checkpoint before we try again to catch up in the background. */
#define RETRY_MS			10000

/*
 * True if the current transaction has asked for its id, as by pg_current_xact_id(), on the leader
 * and in a session whose writes are replicated.  It then needs a log entry even if it changes
 * nothing.
 */
static bool is_requested = false;

/* That id, if the database has SQL version 1.1; else 0. */
static uint64 shown = 0;

/*
 * What a node keeps in shared memory about the transaction ids that SQL sees.  It is set up by
 * raft_xids_load(), and for each term as the leader by raft_xids_take_over().
 */
struct RaftXids
{
	/*
	 * The term for which "floor" and the fields below it are valid, or 0.  It is written after
	 * them.
	 */
	pg_atomic_uint64 term;

	/*
	 * SQL sees this server's full xids plus this many times 2^32.  raft_xids_reach() raises it,
	 * and the transaction that follows stores it in raft.applied.xid_epochs.
	 */
	pg_atomic_uint64 epochs;

	/* 1 if the applier has seen no transaction that has asked for its id. */
	pg_atomic_uint32 were_never_shown;

	/*
	 * Copy of raft.applied.next_xid, which is beyond the transaction ids that earlier leaders have
	 * committed.
	 */
	pg_atomic_uint64 floor;

	pg_atomic_uint64 xmin_valid_from;	/* copy of that column of raft.applied */
	pg_atomic_uint64 first;		/* the first id of this term */
	pg_atomic_uint64 reserved;	/* no later leader gives out an id below this one */
	pg_atomic_uint64 bounded;	/* likewise, but by an entry without RAFT_XID_SHOWN */
	pg_atomic_uint64 awaited;	/* the horizon that passes all ended ids that SQL has asked for */
};

/* Initializes a group's RaftXids in shared memory. */
static void
shmem_init(void *memory)
{
	RaftXids   *xids = memory;

	pg_atomic_init_u64(&xids->term, 0);
	pg_atomic_init_u64(&xids->epochs, 0);
	pg_atomic_init_u32(&xids->were_never_shown, 0);
	pg_atomic_init_u64(&xids->floor, 0);
	pg_atomic_init_u64(&xids->xmin_valid_from, 0);
	pg_atomic_init_u64(&xids->first, 0);
	pg_atomic_init_u64(&xids->reserved, 0);
	pg_atomic_init_u64(&xids->bounded, 0);
	pg_atomic_init_u64(&xids->awaited, 0);
}

/*
 * Invalidates the group's shared copy of raft.applied's xid_epochs and next_xid, so that
 * raft_xids_are_ready() returns false until the next raft_xids_take_over().
 */
static void
reset_xids(RaftGroup *group)
{
	pg_atomic_write_u64(&group->xids->term, 0);
	pg_atomic_write_u64(&group->xids->epochs, 0);
	pg_atomic_write_u32(&group->xids->were_never_shown, 0);
}

const RaftGroupPart raft_xids_part = {
	.pointer = offsetof(RaftGroup, xids),.size = sizeof(RaftXids),.init = shmem_init,.reset = reset_xids
};

/* Raises a shared value to at least "least". */
static void
advance(pg_atomic_uint64 *value, uint64 least)
{
	uint64		old = pg_atomic_read_u64(value);

	while (old < least && !pg_atomic_compare_exchange_u64(value, &old, least))
		continue;
}

void
raft_xids_load(RaftGroup *group, const RaftApplied *applied)
{
	pg_atomic_write_u32(&group->xids->were_never_shown, applied->xids_complete == 0);
}

uint64
raft_xids_epochs(RaftGroup *group)
{
	return pg_atomic_read_u64(&group->xids->epochs);
}

void
raft_xids_note_use(void)
{
	pg_atomic_write_u32(&raft_group_require()->xids->were_never_shown, 0);
}

bool
raft_xids_were_never_shown(RaftGroup *group)
{
	return group != NULL && pg_atomic_read_u32(&group->xids->were_never_shown) != 0;
}

bool
raft_xids_are_ready(RaftGroup *group)
{
	RaftTerm	term = group == NULL ? 0 : pg_atomic_read_u64(&group->xids->term);

	pg_read_barrier();
	return term != 0 && term == raft_group_term(group);
}

/*
 * Returns the difference between the transaction ids that SQL sees and this server's full xids.  A
 * leader uses its copy in shared memory, since reading raft.applied would slow down every commit.
 */
uint64
raft_xids_offset(uint64 *floor)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);
	RaftApplied applied;

	if (raft_xids_are_ready(group))
	{
		applied.xid_epochs = raft_xids_epochs(group);
		applied.next_xid = pg_atomic_read_u64(&group->xids->floor);
	}
	else
		raft_applied_read(&applied);
	if (floor != NULL)
		*floor = applied.next_xid;
	return applied.xid_epochs << 32;
}

/*
 * Returns the id that SQL will see for this server's next transaction: its full xid plus "epochs"
 * times 2^32.
 */
static uint64
next_visible_id(uint64 epochs)
{
	return U64FromFullTransactionId(ReadNextFullTransactionId()) + (epochs << 32);
}

/*
 * Returns a transaction id beyond all results of pg_current_xact_id() that this node's tables can
 * contain.  applied->next_xid covers the commits of other nodes.  The server's counter covers this
 * node's commits, including those from before the database was adopted.
 */
uint64
raft_xids_bound(const RaftApplied *applied)
{
	return Max(applied->next_xid, next_visible_id(applied->xid_epochs));
}

bool
raft_xids_are_out_of_reach(const RaftApplied *applied)
{
	return raft_xid_is_behind(next_visible_id(applied->xid_epochs), applied->xid_horizon);
}

bool
raft_xids_leads_with_valid_xmin(RaftGroup *group)
{
	return raft_xids_are_ready(group) && pg_atomic_read_u64(&group->xids->xmin_valid_from) == 0;
}

void
raft_xids_set_requested(void)
{
	is_requested |= raft_is_replicating_session() && raft_replicates_database() &&
		raft_xids_are_ready(raft_group_find_unlocked(MyDatabaseId));
}

bool
raft_xids_are_requested(void)
{
	return is_requested && TransactionIdIsValid(GetTopTransactionIdIfAny());
}

uint64
raft_xids_own_id(RaftGroup *group)
{
	return U64FromFullTransactionId(GetTopFullTransactionId()) + (raft_xids_epochs(group) << 32);
}

/*
 * Unless the id is below *reserved, commits an entry with these flags that keeps later leaders
 * beyond it, and raises *reserved.
 */
static void
reserve(RaftGroup *group, pg_atomic_uint64 *reserved, uint64 id, int flags)
{
	StringInfo	entry;

	if (!raft_crosses(ELECTION_GAP, id >= pg_atomic_read_u64(reserved)))
		return;
	entry = makeStringInfo();
	raft_xid_segment_append(entry, flags | RAFT_XID_UNDECIDED, id, 0);
	(void) raft_propose_committed(group, RAFT_ENTRY_XID, entry->data, entry->len);
	advance(reserved, id + ELECTION_GAP);
}

void
raft_xids_show(uint64 id)
{
	RaftGroup  *group;

	if (!is_requested || shown != 0 || !raft_has_version_1_1())
		return;
	group = raft_group_require();
	reserve(group, &group->xids->reserved, id, RAFT_XID_SHOWN);
	shown = id;
}

void
raft_xids_show_bound(uint64 bound)
{
	RaftGroup  *group = raft_group_find_unlocked(MyDatabaseId);

	if (!raft_xids_are_ready(group) || raft_group_role(group) != RAFT_LEADER)
		return;
	bound = Max(bound, pg_atomic_read_u64(&group->xids->first));
	if (bound > pg_atomic_read_u64(&group->xids->reserved) && raft_is_replicating_session() &&
		raft_replicates_database() && raft_has_version_1_1())
		reserve(group, &group->xids->bounded, bound - 1, 0);
}

bool
raft_xids_may_be_shown(uint64 id, const RaftApplied *applied)
{
	return id < applied->next_xid + ELECTION_GAP;
}

bool
raft_xids_is_of_this_term(RaftGroup *group, uint64 id)
{
	return raft_xids_are_ready(group) && id >= pg_atomic_read_u64(&group->xids->first);
}

uint64
raft_xids_awaited(RaftGroup *group)
{
	return raft_xids_are_ready(group) ? pg_atomic_read_u64(&group->xids->awaited) : 0;
}

void
raft_xids_end(bool has_committed)
{
	RaftGroup  *group = shown == 0 ? NULL : raft_group_find_unlocked(MyDatabaseId);

	if (raft_xids_are_ready(group))
	{
		advance(&group->xids->awaited, shown + 1);
		if (has_committed)
			advance(&group->xids->reserved, shown + ELECTION_GAP);
		else
			raft_group_wake(group, RAFT_WORKER_APPLIER);	/* a commit wakes it anyway */
	}
	shown = 0;
	is_requested = false;
}

/*
 * Appends the segment with this server's next transaction id as SQL sees it, after making sure
 * that the transaction has an xid.  If raft_xids_take_over() has not finished, the number of
 * epochs may be wrong, but in that case the write fence refuses the commit.
 */
void
raft_xids_encode(RaftGroup *group, StringInfo out)
{
	int			begin = raft_segment_begin(out, RAFT_SEGMENT_NEXT_XID);

	(void) GetTopTransactionId();
	pq_sendint64(out, next_visible_id(raft_xids_epochs(group)));
	raft_segment_end(out, begin);
	raft_xid_segment_encode(group, out, true);
}

uint64
raft_xids_decode(const RaftSegment *segment)
{
	uint64		next;

	if (segment->size != sizeof(next))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("transaction entry in the Raft log is corrupted"),
				 errdetail("It has no valid transaction id.")));
	memcpy(&next, segment->data, sizeof(next));
	return pg_ntoh64(next);
}

/*
 * Returns how many xids a server with the next visible id "next" must use up, so that its rows'
 * xmin is not before "id".  Loaders compare these 32 bits as numbers, or by age().  Just after
 * wraparound only the latter holds, as on any server.
 */
static uint32
xids_missing(uint64 next, uint64 id, bool is_recent)
{
	uint32		ahead = (uint32) (next - id);
	uint32		behind = (uint32) (id - next);

	/*
	 * A server can be epochs ahead, and still behind in these bits.  It looks the same if the
	 * database has been idle for billions of transactions since the id.
	 */
	if (next >= id)
		return ahead > PG_INT32_MAX && (is_recent || behind <= RAFT_XID_STEP) ? behind : 0;
	if (ahead <= RAFT_XID_STEP || (ahead <= PG_INT32_MAX && (uint32) next >= (uint32) id))
		return 0;
	return behind;
}

/* Returns true if the disks have room for the files of one RAFT_XID_STEP. */
static bool
has_room_for_step(void)
{
	return raft_disk_measure() >=
		RAFT_RESERVE_CHECKPOINT + 2 * RAFT_XID_STEP * sizeof(TransactionId) / wal_segment_size;
}

/* Calls raft_consume_xids() in a transaction of its own. */
static bool
consume_up_to(uint64 target)
{
	MemoryContext context = CurrentMemoryContext;
	bool		has_reached;

	StartTransactionCommand();
	has_reached = raft_consume_xids(FullTransactionIdFromU64(target));
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	return has_reached;
}

/* Adds so many epochs that the next visible id is at least "id". */
static void
add_epochs(RaftGroup *group, uint64 id)
{
	uint64		next = next_visible_id(0);

	if (next < id)
		advance(&group->xids->epochs, (id - next + PG_UINT32_MAX) >> 32);
}

/* Does the work of raft_xids_reach(), except for its warning. */
static bool
catch_up(RaftGroup *group, uint64 id, bool is_recent)
{
	for (int step = 0;; step++)
	{
		uint64		next = next_visible_id(0);

		/*
		 * We never go beyond the id, so that two servers that follow each other in different
		 * groups do not drive each other's counters up.
		 */
		uint32		missing = xids_missing(next + (raft_xids_epochs(group) << 32), id, is_recent);

		if (!raft_exceeds(missing, RAFT_XID_STEP))
		{
			if (missing > 0 && !consume_up_to(next + missing))
				return false;
			add_epochs(group, id);
			return true;
		}

		/* A leader takes no writes meanwhile, which is worse than refusing to read xmin. */
		if (group->node_id != 0 && raft_group_leader(group) == group->node_id)
			return false;
		if (!has_room_for_step() || !consume_up_to(next + RAFT_XID_STEP))
			return false;
		raft_group_set_xid_state(group, RAFT_XIDS_CATCHING_UP);
		raft_shared->catching_up = group;
		if (step == 0)
			ereport(LOG,
					(errmsg("using up %u transaction ids to catch up with the Raft group",
							missing)));
		raft_injection_point("xids_step");

		/* Free the step's WAL and pg_subtrans. */
		RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE | CHECKPOINT_WAIT);
	}
}

bool
raft_xids_reach(uint64 id, bool is_recent)
{
	static bool has_warned = false;
	RaftGroup  *group;

	if (id == 0)
		return true;
	group = raft_group_require();
	if (catch_up(group, id, is_recent))
	{
		if (raft_group_xid_state(group) != RAFT_XIDS_IN_STEP)
			raft_group_set_xid_state(group, RAFT_XIDS_IN_STEP);
		has_warned = false;
		return true;
	}
	raft_group_set_xid_state(group, RAFT_XIDS_UNKNOWN);
	if (!has_warned)
		ereport(WARNING,
				(errmsg("could not catch up with the transaction ids of the Raft group"),
				 errdetail("This server is too close to wraparound, its disk is nearly full, or it has had to lead first.  This node will refuse to read xmin."),
				 errhint("End old transactions, run VACUUM in all databases, and free disk space.  Then call raft_repair() on this node.")));
	has_warned = true;
	return false;
}

bool
raft_xids_are_near(uint64 id)
{
	return xids_missing(next_visible_id(raft_xids_epochs(raft_group_require())), id, false) <=
		RAFT_XID_STEP;
}

/*
 * Returns raft.applied.next_xid, and takes over that row's epochs.  Call this outside a
 * transaction.
 */
static uint64
read_next_xid(RaftGroup *group)
{
	MemoryContext context = CurrentMemoryContext;
	RaftApplied applied;

	StartTransactionCommand();
	raft_applied_read(&applied);
	advance(&group->xids->epochs, applied.xid_epochs);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	return applied.next_xid;
}

void
raft_xids_resume(RaftGroup *group)
{
	uint64		next = read_next_xid(group);

	if (raft_xids_are_near(next))
		raft_group_set_xid_state(group, RAFT_XIDS_IN_STEP);
	else
		(void) raft_xids_reach(next, false);
}

long
raft_xids_approach_target(RaftGroup *group)
{
	TransactionId target = raft_group_xid_target(group);
	uint64		next = next_visible_id(0);
	int32		missing = (int32) (target - (TransactionId) next);

	if (!TransactionIdIsValid(target) || missing <= 0)
		return -1;
	raft_injection_point("xids_background");

	/* We force no checkpoints, so that clients notice no more of this than of a bulk load. */
	return has_room_for_step() && consume_up_to(next + Min(missing, RAFT_XID_STEP)) ? 0 : RETRY_MS;
}

void
raft_xids_follow(uint64 next)
{
	uint64		own;

	if (next == 0)
		return;
	own = next_visible_id(raft_xids_epochs(raft_group_require()));
	if (raft_crosses(RAFT_XID_FOLLOW_DISTANCE,
					 raft_xid_precedes(own + raft_threshold(RAFT_XID_FOLLOW_DISTANCE) - 1, next)))
		(void) raft_xids_reach(next, true);
}

/*
 * Makes sure that the next transaction id that SQL sees here is beyond all ids of earlier leaders.
 */
static void
pass_earlier_leaders(RaftGroup *group)
{
	uint64		next = read_next_xid(group);
	uint64		target = next == 0 ? 0 : next + ELECTION_GAP;
	bool		has_reached = raft_xids_reach(target, false);
	RaftGroup  *main_group;
	RaftApplied applied;

	add_epochs(group, target);
	raft_group_set_xid_state(group, RAFT_XIDS_IN_STEP); /* the log now gets our ids */
	StartTransactionCommand();
	raft_applied_read(&applied);

	/* As on one server, a new database continues with the ids of the others. */
	if (applied.next_xid == 0 && (main_group = raft_group_find(raft_roles_database())) != NULL)
		advance(&group->xids->epochs, raft_xids_epochs(main_group));
	if (!has_reached)
	{
		/* The lower 32 bits of the ids, which a loader compares with xmin, are going back. */
		applied.xmin_valid_from = raft_xids_own_id(group);
		ereport(LOG,
				(errmsg("transaction ids in this database continue in epoch %u",
						(uint32) (applied.xmin_valid_from >> 32)),
				 errdetail("This server cannot use up enough ids to reach those of the previous leader.")));
	}
	if (!has_reached || applied.xid_epochs < raft_xids_epochs(group))
	{
		applied.xid_epochs = raft_xids_epochs(group);
		raft_applied_store(applied.index, &applied);
	}
	CommitTransactionCommand();
}

void
raft_xids_take_over(RaftGroup *group, RaftTerm term)
{
	RaftApplied applied;
	uint64		xmin;

	pass_earlier_leaders(group);

	/*
	 * Commit a transaction with a new xid, because the xmax of an MVCC snapshot follows the last
	 * xid that has completed, and not the counter.
	 */
	StartTransactionCommand();
	(void) GetTopTransactionId();
	CommitTransactionCommand();

	/*
	 * Replace pg_current_xact_id() and its relatives by our versions if epochs must be added to
	 * their results, or if an old transaction, in any database, still holds the xmin of MVCC
	 * snapshots below the ids of earlier leaders.  Otherwise restore the originals.
	 */
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	xmin = raft_full_xid(GetActiveSnapshot()->xmin);
	raft_applied_read(&applied);
	raft_builtins_replace(applied.xid_epochs > 0 || xmin < applied.next_xid);
	PopActiveSnapshot();
	CommitTransactionCommand();

	raft_assert(next_visible_id(applied.xid_epochs) > applied.next_xid);
	pg_atomic_write_u64(&group->xids->floor, applied.next_xid);
	pg_atomic_write_u64(&group->xids->xmin_valid_from, applied.xmin_valid_from);
	pg_atomic_write_u64(&group->xids->first, next_visible_id(applied.xid_epochs));
	pg_atomic_write_u64(&group->xids->reserved, 0);
	pg_atomic_write_u64(&group->xids->bounded, 0);
	pg_atomic_write_u64(&group->xids->awaited,
						applied.xids_complete == 0 ? 0 : applied.next_xid + ELECTION_GAP);
	pg_write_barrier();
	pg_atomic_write_u64(&group->xids->term, term);
}
