/*-------------------------------------------------------------------------
 *
 * order_test.c
 *	  The rules of pending commits, the write fence and the commit order, one at a time.
 *
 *-------------------------------------------------------------------------
 */
#include "../../sim/sim.h"
#include "replication/order/order.h"

/* The log of these tests: entries of term 2, and from "newer" on of term 3. */
static RaftTerm
term_at(void *log, RaftIndex index)
{
	const RaftIndex *newer = log;

	return index >= *newer ? 3 : 2;
}

static void
commit(RaftCommitOrder *order, RaftIndex ready, RaftIndex newer)
{
	raft_commit_order_committed(order, ready, term_at, &newer);
}

/*
 * Some sessions on a node that leads in term 2; its first entry, 5, is visible.  The next
 * transaction is 100.
 */
static RaftCommitOrder *
begin(void)
{
	RaftCommitOrder *order = run_alloc(raft_commit_order_size(RAFT_COMMIT_GROUP_MAX + 1));

	raft_commit_order_init(order, RAFT_COMMIT_GROUP_MAX + 1, 4);
	raft_fence_lead(order, 2, 5);
	commit(order, 5, 9);
	raft_commit_order_applied(order, 5);
	raft_fence_lift(order, 100);
	return order;
}

static RaftVerdict
try(RaftCommitOrder *order, uint32_t session, uint64_t transaction, uint64_t snapshot,
	uint64_t since)
{
	RaftCommitter committer = {transaction, snapshot, since, RAFT_PENDING_COMMIT};

	return raft_pending_begin(order, session, &committer);
}

static void
give(Sim *sim, RaftCommitOrder *order, uint32_t session, RaftIndex index)
{
	sim_check(sim, try(order, session, 100 + session, RAFT_ANY_SNAPSHOT,
					   RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED, "refused");
	sim_check(sim, raft_pending_may_place(order, session, 2), "not placed");
	raft_pending_placed(order, session, index);
}

static void
finish(Sim *sim, RaftCommitOrder *order, uint32_t session)
{
	sim_check(sim, raft_pending_try_commit(order, session), "session %u may not commit", session);
	raft_pending_finish(order, session);
}

/* Sessions 0 .. n - 1 get the entries from 6 on, as one commit group. */
static void
give_group(Sim *sim, RaftCommitOrder *order, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
	{
		(void) try(order, i, 100 + i, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE);
		sim_check(sim, i == 0 || raft_pending_join(order, i, i - 1), "the commit group is full");
	}
	for (uint32_t i = 0; i < n; i++)
		raft_pending_placed(order, i, 6 + i);
}

static void
fence_has_an_xid(Sim *sim)
{
	RaftCommitOrder *order = begin();

	sim_check(sim, try(order, 0, 99, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE) == RAFT_VERDICT_TOO_OLD,
			  "has written too early");
	sim_check(sim, try(order, 0, 100, 99, RAFT_NOT_SINCE) == RAFT_VERDICT_TOO_OLD,
			  "has read too early");
	sim_check(sim, try(order, 0, 100, 100, RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED,
			  "is new enough");
	raft_fence_depose(order);
	sim_check(sim, try(order, 1, 101, 101, RAFT_NOT_SINCE) == RAFT_VERDICT_FENCED,
			  "this node does not lead");
}

static void
order_follows_the_log(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 1, 6);
	give(sim, order, 0, 8);
	sim_check(sim, raft_commit_order_next(order) == RAFT_NEXT_NONE, "nothing is committed");
	commit(order, 8, 9);
	sim_check(sim, raft_commit_order_next(order) == 1 && raft_commit_order_applier_end(order) == 5,
			  "entry 6 is a session's");
	finish(sim, order, 1);
	sim_check(sim, raft_commit_order_next(order) == RAFT_NEXT_APPLIER &&
			  raft_commit_order_applier_end(order) == 7, "entry 7 is nobody's");
	raft_commit_order_applied(order, 7);
	sim_check(sim, raft_commit_order_next(order) == 0, "entry 8 is a session's");
}

static void
group_commits_in_any_order(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give_group(sim, order, 3);
	give(sim, order, 3, 9);
	commit(order, 9, 99);
	finish(sim, order, 2);
	sim_check(sim, order->visible == 5 && order->ahead == 4, "entry 8 is not ahead");
	sim_check(sim, !raft_pending_try_commit(order, 3), "entry 9 overtakes the commit group");
	sim_check(sim, raft_pending_try_commit(order, 0) && !raft_pending_try_commit(order, 1),
			  "two sessions commit at a time");
	raft_pending_finish(order, 0);
	sim_check(sim, order->visible == 6 && order->ahead == 2, "entry 7 is not the only gap");
	finish(sim, order, 1);
	sim_check(sim, order->visible == 8 && order->ahead == 0, "the commit group is not whole");
	finish(sim, order, 3);
}

static void
applier_completes_a_group(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give_group(sim, order, 3);
	commit(order, 8, 99);
	sim_check(sim, raft_pending_try_commit(order, 0), "its session may not commit");
	raft_pending_withdraw(order, 0, false);
	finish(sim, order, 1);
	sim_check(sim, raft_commit_order_applier_end(order) == 5, "it does not wait for session 2");
	finish(sim, order, 2);
	sim_check(sim, raft_commit_order_next(order) == RAFT_NEXT_APPLIER &&
			  raft_commit_order_applier_end(order) == 8, "the orphan is not left to it");
}

static void
group_has_a_limit(Sim *sim)
{
	RaftCommitOrder *order = begin();
	uint32_t	last = RAFT_COMMIT_GROUP_MAX - 1;

	give_group(sim, order, RAFT_COMMIT_GROUP_MAX);
	commit(order, 6 + last, 99);
	for (uint32_t i = last; i > 0; i--)
		finish(sim, order, i);
	sim_check(sim, order->visible == 5, "entry 6 is visible");
	finish(sim, order, 0);
	sim_check(sim, order->visible == 6 + last, "the commit group is not whole");
	for (uint32_t i = 0; i <= last + 1; i++)
	{
		(void) try(order, i, 200 + i, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE);
		sim_check(sim, i == 0 || raft_pending_join(order, i, i - 1) == (i <= last),
				  "entry %u of a commit group", i);
	}
}

static void
orphan_raises_the_fence(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 0, 6);
	raft_pending_withdraw(order, 0, true);
	sim_check(sim, try(order, 1, 101, 101, RAFT_NOT_SINCE) == RAFT_VERDICT_FENCED,
			  "the orphan will change rows");
	sim_check(sim, try(order, 1, 101, 101, 0) == RAFT_VERDICT_FENCED,
			  "nor are SERIALIZABLE ones checked against it");
	sim_check(sim, try(order, 1, 101, RAFT_ANY_SNAPSHOT, 0) == RAFT_VERDICT_ACCEPTED,
			  "has done everything before");
	raft_pending_refused(order, 1);
	raft_pending_withdraw(order, 1, false);
	commit(order, 6, 9);
	sim_check(sim, raft_commit_order_next(order) == RAFT_NEXT_APPLIER &&
			  !raft_fence_can_lift(order), "the applier must execute it");
	raft_commit_order_applied(order, 6);
	sim_check(sim, raft_fence_can_lift(order), "its effects are visible");
}

/* Others may have changed the rows before the orphan said that it is one. */
static void
late_orphan_makes_no_exceptions(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 0, 6);
	raft_pending_withdraw(order, 0, false);
	sim_check(sim, try(order, 1, 101, RAFT_ANY_SNAPSHOT, 0) == RAFT_VERDICT_FENCED,
			  "passes a raised fence");
	commit(order, 6, 9);
	sim_check(sim, raft_fence_could_lift(order, 6) && !raft_fence_could_lift(order, 5),
			  "the orphan is all that it waits for");
	raft_commit_order_applied(order, 6);
	raft_fence_lift(order, 102);
	sim_check(sim, try(order, 1, 101, RAFT_ANY_SNAPSHOT, 0) == RAFT_VERDICT_TOO_OLD,
			  "passes with old writes");
}

/* A newer leader has replaced the entries: index 6 is its own, and 7 will never be committed. */
static void
replaced_entries_are_void(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 0, 6);
	give(sim, order, 1, 7);
	raft_fence_depose(order);
	raft_pending_withdraw(order, 1, true);
	commit(order, 6, 6);
	sim_check(sim, raft_commit_order_next(order) == RAFT_NEXT_APPLIER, "entry 6 is another one");
	sim_check(sim, order->pending[0].state == RAFT_PENDING_VOID,
			  "its session may say that it failed");
	sim_check(sim, order->pending[1].state == RAFT_PENDING_NONE && order->orphans == 0,
			  "nobody waits for the orphan");
}

/* A snapshot of the tables contains what the orphans did, or it never happens. */
static void
snapshot_ends_orphans(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 1, 6);
	raft_fence_depose(order);
	raft_pending_withdraw(order, 1, true);
	raft_commit_order_installed(order, 20);
	sim_check(sim, order->orphans == 0 && order->first_placed == RAFT_NEXT_NONE && order->visible == 20,
			  "an orphan remains");
}

/* A leader may get a snapshot before it learns that it is deposed. */
static void
snapshot_covers_pending(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 0, 6);
	give(sim, order, 1, 21);
	(void) try(order, 2, 102, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE);
	raft_commit_order_installed(order, 20);
	sim_check(sim, order->pending[0].state == RAFT_PENDING_COVERED,
			  "nobody can tell whose entry 6 was");
	sim_check(sim, order->pending[1].state == RAFT_PENDING_PLACED,
			  "the log will decide about entry 21");
	sim_check(sim, !order->lifted, "transactions pass that have read the old rows");
	raft_pending_placed(order, 2, 7);
	sim_check(sim, order->pending[2].state == RAFT_PENDING_COVERED, "entry 7 can become next");
}

/*
 * Entries are placed in batches, each several times as large as what still waits in the commit
 * order.
 */
static void
batches_grow_with_the_wait(Sim *sim)
{
	RaftCommitOrder *order = begin();

	sim_check(sim, raft_commit_order_batch_is_due(order), "nobody waits");
	give(sim, order, 0, 6);
	commit(order, 7, 9);
	for (uint32_t i = 1; i <= RAFT_BATCH_PER_WAITER; i++)
		sim_check(sim, try(order, i, 100 + i, 100, RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED,
				  "refused");
	sim_check(sim, !raft_commit_order_batch_is_due(order),
			  "two entries wait in the commit order, and enough for one are on the way");
	finish(sim, order, 0);
	sim_check(sim, raft_commit_order_batch_is_due(order), "one waits, and enough are on the way");
	for (uint32_t i = 1; i <= RAFT_BATCH_PER_WAITER; i++)
	{
		raft_pending_refused(order, i);
		raft_pending_withdraw(order, i, false);
	}
	sim_check(sim, raft_commit_order_batch_is_due(order) && order->queued == 0,
			  "only commands are on the way, which are not pending");
}

static RaftTerm
term_of_dropped(void *log, RaftIndex index)
{
	(void) log;
	(void) index;
	return 0;
}

/* The log no longer knows the term of a committed entry, so it may be another leader's. */
static void
dropped_entry_is_not_next(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 0, 6);
	raft_commit_order_committed(order, 8, term_of_dropped, NULL);
	sim_check(sim, order->pending[0].state == RAFT_PENDING_COVERED, "its outcome counts as known");
	sim_check(sim, !raft_commit_order_is_next(order, 0), "its session may commit");
}

/* A follower must refuse what is in its queue. */
static void
deposed_leader_holds_nothing(Sim *sim)
{
	RaftCommitOrder *order = begin();

	sim_check(sim, try(order, 0, 100, 100, RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED, "refused");
	raft_fence_depose(order);
	commit(order, 8, 6);
	sim_check(sim, raft_commit_order_batch_is_due(order),
			  "a follower keeps a proposal that it must refuse");
}

/* A snapshot may end before the last committed entry.  What it covers leaves no orphan. */
static void
snapshot_keeps_later_commits(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give(sim, order, 0, 6);
	commit(order, 8, 9);
	raft_commit_order_installed(order, 7);
	sim_check(sim, order->visible == 7 && raft_commit_order_applier_end(order) == 8,
			  "entry 8 is not left to the applier");
	raft_pending_withdraw(order, 0, true);
	sim_check(sim, order->orphans == 0 && order->first_placed == RAFT_NEXT_NONE, "a covered entry becomes an orphan");
}

/* The log stores a session's xid only with the very entry that the session waits for. */
static void
xid_belongs_to_one_entry(Sim *sim)
{
	RaftCommitOrder *order = begin();

	sim_check(sim, raft_pending_xid(order, UINT32_MAX, 0, 2) == 0, "there is no such session");
	(void) try(order, 0, 100, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE);
	sim_check(sim, raft_pending_xid(order, 0, 0, 2) == 100, "its new entry gets no xid");
	sim_check(sim, raft_pending_xid(order, 0, 6, 2) == 0, "an entry returns before it is placed");
	raft_pending_placed(order, 0, 6);
	sim_check(sim, raft_pending_xid(order, 0, 6, 2) == 100, "its entry returns without the xid");
	sim_check(sim, raft_pending_xid(order, 0, 0, 2) == 0, "a second new entry gets the xid");
	sim_check(sim, raft_pending_xid(order, 0, 7, 2) == 0, "another index gets the xid");
	sim_check(sim, raft_pending_xid(order, 0, 6, 3) == 0, "another term gets the xid");
}

/* A session that has committed ahead of its commit group no longer holds back the next batch. */
static void
batches_count_only_waiters(Sim *sim)
{
	RaftCommitOrder *order = begin();

	give_group(sim, order, 2);
	commit(order, 7, 9);
	for (uint32_t i = 2; i < 2 + RAFT_BATCH_PER_WAITER; i++)
		(void) try(order, i, 100 + i, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE);
	sim_check(sim, !raft_commit_order_batch_is_due(order), "two wait, and too few are on the way");
	finish(sim, order, 1);
	sim_check(sim, raft_commit_order_batch_is_due(order), "entry 7 still counts as waiting");
}

/* Recovery looks beyond a gap only as far as a commit group can reach. */
static void
recovery_has_a_limit(Sim *sim)
{
	RaftIndex	index = 5;
	uint64_t	ahead = 0;

	for (uint32_t n = 1; n <= RAFT_COMMIT_GROUP_MAX; n++)
		sim_check(sim, raft_commit_order_recover(&index, &ahead, 5 + n, true, n == 2) ==
				  (n < RAFT_COMMIT_GROUP_MAX), "entry %u of a commit group", n);
	sim_check(sim, index == 5 && ahead == 2, "entry 7 is not the only one that has taken effect");
}

const SimTest order_rules[] = {
	{"fence_has_an_xid", "unit", 0, 1, fence_has_an_xid},
	{"order_follows_the_log", "unit", 0, 1, order_follows_the_log},
	{"group_commits_in_any_order", "unit", 0, 1, group_commits_in_any_order},
	{"applier_completes_a_group", "unit", 0, 1, applier_completes_a_group},
	{"group_has_a_limit", "unit", 0, 1, group_has_a_limit},
	{"orphan_raises_the_fence", "unit", 0, 1, orphan_raises_the_fence},
	{"late_orphan_makes_no_exceptions", "unit", 0, 1, late_orphan_makes_no_exceptions},
	{"replaced_entries_are_void", "unit", 0, 1, replaced_entries_are_void},
	{"snapshot_ends_orphans", "unit", 0, 1, snapshot_ends_orphans},
	{"snapshot_covers_pending", "unit", 0, 1, snapshot_covers_pending},
	{"dropped_entry_is_not_next", "unit", 0, 1, dropped_entry_is_not_next},
	{"batches_grow_with_the_wait", "unit", 0, 1, batches_grow_with_the_wait},
	{"deposed_leader_holds_nothing", "unit", 0, 1, deposed_leader_holds_nothing},
	{"snapshot_keeps_later_commits", "unit", 0, 1, snapshot_keeps_later_commits},
	{"xid_belongs_to_one_entry", "unit", 0, 1, xid_belongs_to_one_entry},
	{"batches_count_only_waiters", "unit", 0, 1, batches_count_only_waiters},
	{"recovery_has_a_limit", "unit", 0, 1, recovery_has_a_limit},
	{NULL, NULL, 0, 0, NULL}
};
