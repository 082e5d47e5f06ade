/*-------------------------------------------------------------------------
 *
 * order_test.c
 *	  The rules of promise, gate and turn, one at a time.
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
commit(RaftCommitOrder *turns, RaftIndex ready, RaftIndex newer)
{
	raft_commit_order_committed(turns, ready, term_at, &newer);
}

/* Some sessions on a node that leads in term 2; its first entry, 5, is visible.  The next transaction is 100. */
static RaftCommitOrder *
begin(void)
{
	RaftCommitOrder  *turns = run_alloc(raft_commit_order_size(RAFT_BATCH_PER_WAITER + 1));

	raft_commit_order_init(turns, RAFT_BATCH_PER_WAITER + 1, 4);
	raft_fence_lead(turns, 2, 5);
	commit(turns, 5, 9);
	raft_commit_order_applied(turns, 5);
	raft_fence_open(turns, 100);
	return turns;
}

static RaftVerdict
try(RaftCommitOrder *turns, uint32_t session, uint64_t transaction, uint64_t snapshot, uint64_t since)
{
	return raft_pending_begin(turns, session, &(RaftCommitter) {transaction, snapshot, since});
}

static void
give(Sim *sim, RaftCommitOrder *turns, uint32_t session, RaftIndex index)
{
	sim_check(sim, try(turns, session, 100 + session, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED, "refused");
	sim_check(sim, raft_pending_may_place(turns, session, 2), "not placed");
	raft_pending_placed(turns, session, index);
}

static void
fence_has_a_floor(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	sim_check(sim, try(turns, 0, 99, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE) == RAFT_VERDICT_TOO_OLD, "has written too early");
	sim_check(sim, try(turns, 0, 100, 99, RAFT_NOT_SINCE) == RAFT_VERDICT_TOO_OLD, "has read too early");
	sim_check(sim, try(turns, 0, 100, 100, RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED, "is new enough");
	raft_fence_depose(turns);
	sim_check(sim, try(turns, 1, 101, 101, RAFT_NOT_SINCE) == RAFT_VERDICT_CLOSED, "this node does not lead");
}

static void
turns_follow_the_log(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	give(sim, turns, 1, 6);
	give(sim, turns, 0, 8);
	sim_check(sim, raft_commit_order_next(turns) == RAFT_NEXT_NOBODY, "nothing is committed");
	commit(turns, 8, 9);
	sim_check(sim, raft_commit_order_next(turns) == 1 && raft_commit_order_applier_end(turns) == 5, "entry 6 is a session's");
	raft_pending_finish(turns, 1);
	sim_check(sim, raft_commit_order_next(turns) == RAFT_NEXT_APPLIER && raft_commit_order_applier_end(turns) == 7, "entry 7 is nobody's");
	raft_commit_order_applied(turns, 7);
	sim_check(sim, raft_commit_order_next(turns) == 0, "entry 8 is a session's");
}

static void
orphan_closes_the_fence(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	give(sim, turns, 0, 6);
	raft_pending_withdraw(turns, 0, true);
	sim_check(sim, try(turns, 1, 101, 101, RAFT_NOT_SINCE) == RAFT_VERDICT_CLOSED, "the orphan will change rows");
	sim_check(sim, try(turns, 1, 101, 101, 0) == RAFT_VERDICT_CLOSED, "nor are SERIALIZABLE ones checked against it");
	sim_check(sim, try(turns, 1, 101, RAFT_ANY_SNAPSHOT, 0) == RAFT_VERDICT_ACCEPTED, "has done everything before");
	raft_pending_refused(turns, 1);
	raft_pending_withdraw(turns, 1, false);
	commit(turns, 6, 9);
	sim_check(sim, raft_commit_order_next(turns) == RAFT_NEXT_APPLIER && !raft_fence_can_open(turns), "the applier must execute it");
	raft_commit_order_applied(turns, 6);
	sim_check(sim, raft_fence_can_open(turns), "its effects are visible");
}

/* Others may have changed the rows before the orphan said that it is one. */
static void
late_orphan_makes_no_exceptions(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	give(sim, turns, 0, 6);
	raft_pending_withdraw(turns, 0, false);
	sim_check(sim, try(turns, 1, 101, RAFT_ANY_SNAPSHOT, 0) == RAFT_VERDICT_CLOSED, "passes a closed gate");
	commit(turns, 6, 9);
	sim_check(sim, raft_fence_could_open(turns, 6) && !raft_fence_could_open(turns, 5), "the orphan is all that it waits for");
	raft_commit_order_applied(turns, 6);
	raft_fence_open(turns, 102);
	sim_check(sim, try(turns, 1, 101, RAFT_ANY_SNAPSHOT, 0) == RAFT_VERDICT_TOO_OLD, "passes with old writes");
}

/* A newer leader has replaced the entries: index 6 is its own, and 7 will never be committed. */
static void
replaced_entries_are_void(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	give(sim, turns, 0, 6);
	give(sim, turns, 1, 7);
	raft_fence_depose(turns);
	raft_pending_withdraw(turns, 1, true);
	commit(turns, 6, 6);
	sim_check(sim, raft_commit_order_next(turns) == RAFT_NEXT_APPLIER, "entry 6 is another one");
	sim_check(sim, turns->pending[0].state == RAFT_PENDING_VOID, "its session may say that it failed");
	sim_check(sim, turns->pending[1].state == RAFT_PENDING_NONE && turns->orphans == 0, "nobody waits for the orphan");
}

/* A copy of the tables contains what the orphans did, or it never happens. */
static void
copy_ends_orphans(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	give(sim, turns, 1, 6);
	raft_fence_depose(turns);
	raft_pending_withdraw(turns, 1, true);
	raft_commit_order_installed(turns, 20);
	sim_check(sim, turns->orphans == 0 && turns->end == 0 && turns->visible == 20, "an orphan remains");
}

/* A leader may get a snapshot before it learns that it is deposed. */
static void
copy_covers_promises(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	give(sim, turns, 0, 6);
	give(sim, turns, 1, 21);
	(void) try(turns, 2, 102, RAFT_ANY_SNAPSHOT, RAFT_NOT_SINCE);
	raft_commit_order_installed(turns, 20);
	sim_check(sim, turns->pending[0].state == RAFT_PENDING_COVERED, "nobody can tell whose entry 6 was");
	sim_check(sim, turns->pending[1].state == RAFT_PENDING_PLACED, "the log will decide about entry 21");
	sim_check(sim, !turns->open, "transactions pass that have read the old rows");
	raft_pending_placed(turns, 2, 7);
	sim_check(sim, turns->pending[2].state == RAFT_PENDING_COVERED, "entry 7 can get a turn");
}

/* Entries are placed in batches, each several times as large as what still waits for its turn. */
static void
batches_grow_with_the_wait(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	sim_check(sim, raft_commit_order_batch_is_due(turns), "nobody waits");
	give(sim, turns, 0, 6);
	commit(turns, 7, 9);
	for (uint32_t i = 1; i <= RAFT_BATCH_PER_WAITER; i++)
		sim_check(sim, try(turns, i, 100 + i, 100, RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED, "refused");
	sim_check(sim, !raft_commit_order_batch_is_due(turns), "two entries wait for their turn, and enough for one are on the way");
	raft_pending_finish(turns, 0);
	sim_check(sim, raft_commit_order_batch_is_due(turns), "one waits, and enough are on the way");
	for (uint32_t i = 1; i <= RAFT_BATCH_PER_WAITER; i++)
	{
		raft_pending_refused(turns, i);
		raft_pending_withdraw(turns, i, false);
	}
	sim_check(sim, raft_commit_order_batch_is_due(turns) && turns->given == 0, "only commands are on the way, which have no promise");
}

/* A follower must refuse what is in its queue. */
static void
deposed_leader_holds_nothing(Sim *sim)
{
	RaftCommitOrder  *turns = begin();

	sim_check(sim, try(turns, 0, 100, 100, RAFT_NOT_SINCE) == RAFT_VERDICT_ACCEPTED, "refused");
	raft_fence_depose(turns);
	commit(turns, 8, 6);
	sim_check(sim, raft_commit_order_batch_is_due(turns), "a follower keeps a proposal that it must refuse");
}

const SimTest order_rules[] = {
	{"fence_has_a_floor", "unit", 0, 1, fence_has_a_floor},
	{"turns_follow_the_log", "unit", 0, 1, turns_follow_the_log},
	{"orphan_closes_the_fence", "unit", 0, 1, orphan_closes_the_fence},
	{"late_orphan_makes_no_exceptions", "unit", 0, 1, late_orphan_makes_no_exceptions},
	{"replaced_entries_are_void", "unit", 0, 1, replaced_entries_are_void},
	{"copy_ends_orphans", "unit", 0, 1, copy_ends_orphans},
	{"copy_covers_promises", "unit", 0, 1, copy_covers_promises},
	{"batches_grow_with_the_wait", "unit", 0, 1, batches_grow_with_the_wait},
	{"deposed_leader_holds_nothing", "unit", 0, 1, deposed_leader_holds_nothing},
	{NULL, NULL, 0, 0, NULL}
};
