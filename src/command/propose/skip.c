/*-------------------------------------------------------------------------
 *
 * skip.c
 *	  raft_skip(), by which the group decides not to execute a command or transaction, and
 *	  raft_skip_undone().
 *
 * An applier is "stuck" at an entry that keeps failing with a transient error.  The decision to
 * skip that entry is itself an entry in the log.  It comes too late for a member that has already
 * executed the command, so we first ask all members how far they are.  If a member executes the
 * command after it was asked, but before it learns of the skip entry, its applier stops at that
 * entry (see replication/apply/README.md).
 *
 * Skipping a command that other nodes can execute would thus stop those nodes.  One faulty node
 * must not be able to cause that, so the leader has to be stuck at the same entry, whoever the
 * caller is and even with "force".
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "command/propose/commands.h"
#include "membership/members.h"
#include "replication/apply/apply.h"
#include "server/net/ask.h"
#include "server/proposal/propose.h"
#include "server/tables/skips.h"
#include "session/statement_errors.h"

/*
 * The query that asks another member up to which index it has applied the log, and at which entry
 * its applier is failing.  Only the first row matters, which is about that member itself.
 */
#define APPLIED_OF_OTHER \
	"SELECT node, applied_index, apply_error_index FROM " RAFT_SCHEMA ".report()"

/* The result columns of the query APPLIED_OF_OTHER. */
enum
{
	OTHER_NODE, OTHER_APPLIED, OTHER_STUCK_AT, OTHER_COLUMNS
};

/* --- raft_skip() --- */

/*
 * Raises an ERROR unless the local applier keeps failing at this index, and the entry there is a
 * command or a replicated transaction.  Returns true for a transaction.
 */
static bool
check_stuck(RaftGroup *group, RaftIndex index)
{
	unsigned long long number = index;
	unsigned long long ready = raft_group_ready(group);
	RaftApplierStatus applier;
	RaftEntry	entry;

	raft_group_get_applier(group, &applier);
	if (index > ready)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("entry %llu is not committed", number),
				 errdetail("The log is committed up to index %llu.", ready)));
	if (index <= applier.visible)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("entry %llu is applied already", number),
				 errdetail("This node has applied the log up to index %llu.",
						   (unsigned long long) applier.visible)));
	if (index != applier.error_index)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the applier of this node is not stuck at entry %llu", number),
				 applier.error_index == 0 ? errdetail("No entry is being retried.") :
				 errdetail("It is stuck at entry %llu.", (unsigned long long) applier.error_index),
				 errhint("Only the entry at \"pg_stat_raft\".\"apply_error_index\" can be skipped.")));

	entry = raft_read_entry(group, index);
	if (!raft_is_command(&entry) && !raft_is_transaction(entry.kind))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("entry %llu is neither a command nor a transaction", number),
				 errdetail("Its kind is %s.", raft_log_kind_name(entry.kind))));
	return raft_is_transaction(entry.kind);
}

/*
 * Returns a column of a member's answer to APPLIED_OF_OTHER.  Returns NULL if the value is null,
 * if the query has failed, or if the answer comes from another node than the one that we meant to
 * ask.
 */
static const char *
reported_value(const RaftAnswer *answer, int column)
{
	const char *node;

	if (answer->error != NULL || answer->n_columns != OTHER_COLUMNS)
		return NULL;
	node = raft_answer_value(answer, 0, OTHER_NODE);
	if (node == NULL || strcmp(node, answer->name) != 0)
		return NULL;
	return raft_answer_value(answer, 0, column);
}

/*
 * Returns true if the member that gave this answer has executed an earlier entry that the group
 * has skipped.  Its applier stops at the log entry of that raft_skip() until a Raft snapshot
 * replaces its data, so it does not matter what else it has applied.
 */
static bool
has_diverged(const RaftAnswer *answer)
{
	const char *stuck_at = reported_value(answer, OTHER_STUCK_AT);

	return stuck_at != NULL && raft_skips_contain_decision(strtou64(stuck_at, NULL, 10));
}

/*
 * Raises an ERROR if the member that gave this answer has applied the entry at "index", unless
 * has_diverged() says that its data no longer count.  A member that has not answered may have
 * applied the entry; that is an ERROR as well, unless "force" is true.
 */
static void
check_member(const RaftAnswer *answer, RaftIndex index, bool force)
{
	const char *applied = reported_value(answer, OTHER_APPLIED);

	if (applied != NULL && strtou64(applied, NULL, 10) >= index && !has_diverged(answer))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("node \"%s\" has applied entry %llu already",
						answer->name, (unsigned long long) index),
				 errdetail("It has applied the log up to index %s; skipped elsewhere, the command would have effects on some nodes only.",
						   applied),
				 errhint("See why the command fails on the other nodes, and remove the cause there.")));
	if (applied == NULL && !force)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("node \"%s\" does not say whether it has applied entry %llu",
						answer->name, (unsigned long long) index),
				 answer->error ? errdetail("It cannot be asked: %s", answer->error) :
				 errdetail("Its group does not run, or its server is another one."),
				 errhint("Bring it back.  With force => true the command is skipped all the same; should that node have executed it, it will stop when it learns of the skip entry.")));
}

/*
 * Raises an ERROR unless the leader, which gave this answer, keeps failing at the entry at "index"
 * as this node does, or has stopped because it had executed another entry that the group then
 * skipped.
 */
static void
check_leader(const RaftAnswer *answer, RaftIndex index)
{
	const char *stuck_at = reported_value(answer, OTHER_STUCK_AT);

	if ((stuck_at != NULL && strtou64(stuck_at, NULL, 10) == index) || has_diverged(answer))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 answer->error ?
			 errmsg("the leader, node \"%s\", does not say whether it is stuck at entry %llu",
					answer->name, (unsigned long long) index) :
			 errmsg("the leader, node \"%s\", is not stuck at entry %llu", answer->name,
					(unsigned long long) index),
			 answer->error ? errdetail("It cannot be asked: %s", answer->error) :
			 errdetail("Nodes that can execute the command would stop if it were skipped."),
			 errhint("See why the command fails on this node, and remove the cause.  If it never ends on the leader, cancel the applier there.")));
}

/*
 * Asks all other members except witnesses how far they have applied the log, and raises an ERROR
 * if their answers forbid skipping the entry at "index".  With "force", a follower need not
 * answer.
 */
static void
check_members(RaftIndex index, RaftNodeId leader, bool force)
{
	RaftNodeRow node;
	RaftGroupMember *members;
	RaftAnswer	answers[RAFT_MAX_MEMBERS] = {{0}};
	const RaftAnswer *of_leader = NULL;
	int			n = 0;
	int			n_members;

	if (!raft_node_row_read(&node))
		return;
	n_members = raft_members_now(&node, &members);
	for (int i = 0; i < n_members; i++)
	{
		if (members[i].id == node.node_id || (members[i].flags & RAFT_MEMBER_WITNESS) != 0)
			continue;
		if (members[i].id == leader)
			of_leader = &answers[n];
		answers[n].name = members[i].name;
		answers[n].conninfo = members[i].conninfo;
		answers[n++].query = APPLIED_OF_OTHER;
	}
	raft_ask_members(answers, n, node.node, raft_connect_timeout_ms);

	/*
	 * Raise the most important error first: a member that has applied the entry, then a leader
	 * that is not stuck, and only then members that have not answered.
	 */
	for (int i = 0; i < n; i++)
		check_member(&answers[i], index, true);
	if (of_leader != NULL)
		check_leader(of_leader, index);
	for (int i = 0; i < n; i++)
		check_member(&answers[i], index, force);
}

/*
 * Adds the error detail that explains the cost of skipping a transaction.  Unlike a command that
 * fails everywhere, a transaction may have been reported to its client as committed.
 */
static int
errdetail_loss(void)
{
	return errdetail("Its client may have been told that it is committed.  All of its changes are lost, also on a member that has them and returns, and later transactions that need them must be skipped, too.");
}

/*
 * Waits until this node has applied "proposal", the log entry that says to skip the entry at index
 * "skipped", and returns 0.  If the applier fails at another entry before that one, returns
 * that entry's index.  Raises an ERROR at the deadline, or if the entry was executed after all.
 */
static RaftIndex
await_skip_entry(RaftGroup *group, RaftIndex skipped, RaftProposalResult *proposal, RaftTime deadline)
{
	uint32		wait_event = raft_wait_event("RaftProposalApplier");
	RaftApplierStatus applier;

	ConditionVariablePrepareToSleep(&group->applied_cv);
	for (;;)
	{
		raft_group_get_applier(group, &applier);
		if (applier.visible >= proposal->index ||
			(applier.error_index > skipped && applier.error_index < proposal->index))
			break;
		if (raft_remaining_ms(deadline) == 0 || !raft_group_is_running(group))
		{
			proposal->outcome = RAFT_OUTCOME_UNKNOWN;
			raft_proposal_check(group, proposal);
		}
		ConditionVariableTimedSleep(&group->applied_cv, raft_remaining_ms(deadline), wait_event);
	}
	ConditionVariableCancelSleep();

	/*
	 * If the applier has passed the entry, check in raft.skips that it has skipped rather than
	 * executed it.  The applier may also still be before the entry, because a skip is recorded
	 * only when the rest of the entry's commit group can be applied.
	 */
	if (applier.visible >= skipped && !raft_skips_contain(skipped))
		ereport(ERROR,
				(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
				 errmsg("entry %llu was applied before this node could skip it",
						(unsigned long long) skipped),
				 errhint("See pg_stat_raft_cluster.")));
	return applier.visible >= proposal->index ? 0 : applier.error_index;
}

/*
 * Checks that the entry at "index" may be skipped, proposes a log entry that says to skip it, and
 * waits until this node has applied that entry or fails at another one.  Returns the new entry's
 * index.
 */
RaftIndex
raft_skip(RaftIndex index, bool force, long timeout_ms)
{
	RaftGroup  *group = raft_require_proposer("raft_skip()");
	bool		is_transaction = check_stuck(group, index);
	RaftTime	deadline = raft_deadline_in(timeout_ms);
	char	   *target = psprintf(UINT64_FORMAT, index);
	RaftProposalResult proposal;
	RaftIndex	next;

	check_members(index, raft_require_known_leader(group, deadline), force || is_transaction);
	if (is_transaction && !force)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("entry %llu is a committed transaction", (unsigned long long) index),
				 errdetail_loss(),
				 errhint("Remove the cause of the error, or bring back a member that has applied it.  To give it up, call this function with force => true.")));

	raft_propose(group, RAFT_ENTRY_SKIP, target, strlen(target),
				 RAFT_WAIT_PLACED | RAFT_WAIT_FORWARDED, timeout_ms, &proposal);
	raft_proposal_check(group, &proposal);
	raft_statement_proposed(proposal.index);
	next = await_skip_entry(group, index, &proposal, deadline);
	if (is_transaction)
		ereport(WARNING,
				(errmsg("the group has given up the transaction at index %llu",
						(unsigned long long) index),
				 errdetail_loss()));
	if (next != 0)
		ereport(WARNING,
				(errmsg("the applier is now stuck at entry %llu", (unsigned long long) next),
				 errhint("See \"pg_stat_raft\".\"apply_error\".")));
	return proposal.index;
}

/* --- raft_skip_undone() --- */

/*
 * Records in raft.skips that the command at "index" no longer has effects here.  Raises an ERROR
 * unless the local applier has stopped at the log entry that says to skip that command.
 */
void
raft_skip_undone(RaftIndex index)
{
	RaftGroup  *group = raft_group_require();
	RaftApplierStatus applier;
	RaftEntry	entry = {0};

	raft_group_get_applier(group, &applier);
	if (applier.error_index != 0)
		entry = raft_read_entry(group, applier.error_index);
	if (entry.kind != RAFT_ENTRY_SKIP || raft_skip_target(&entry) != index)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this node is not stopped by the command at index %llu",
						(unsigned long long) index),
				 errdetail("A node stops only at an entry that skips a command which it has executed.")));
	if (!raft_skips_contain(index))
		raft_skips_add(index, applier.error_index, true);
}
