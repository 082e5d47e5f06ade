/*-------------------------------------------------------------------------
 *
 * propose.c
 *	  Proposes a command from a backend: waits for a leader, for room in the queue, and
 *	  for the outcome.
 *
 * What the client is told depends on how the wait ends:
 *
 *	end of the wait						while QUEUED			once TAKEN or PLACED
 *	--------------------------------	--------------------	--------------------------
 *	refused by the node worker			-						25006, 57P03, 53400
 *	applied (applier)					-						index, or the command's error
 *	superseded (applier)				-						proposed again until the
 *																timeout, then 40001; at once
 *																without forwarding
 *	timeout of the call					57P03					08007
 *	cancel, statement_timeout			57014					08007
 *	any other ERROR in the wait			that error				08007
 *	termination							FATAL 57P01				FATAL 08007
 *	any other exit of the backend		withdrawn				nothing
 *	exit of the node worker (its		proposed again until	08007
 *	error, raft_stop(), a drop,			the timeout; 55000 in
 *	failure of the group)				a stopped group
 *	error of the applier between its	-						08007
 *	commit and the notification
 *	crash of the server					-						connection lost
 *
 * 08007 means that the outcome is unknown, or that the command is in the log.  All other
 * codes are definite.
 *
 * If the outcome is known, but the statement has not ended yet (session/statement_errors.c):
 *
 *	the command's own error, nothing else proposed by the statement		that error
 *	any other ERROR: of the next proposal (57P03, 25006, its command's
 *	error, 54000 ..), a cancel, whatever else the statement does		08007
 *	termination															FATAL 08007
 *	an error of the commit itself: a deferred constraint, 40001 of a
 *	serializable transaction that has written							08007
 *
 * So a definite error is reported only if it covers everything that the statement has
 * appended to the log.  test/t/161_client_interrupts.pl tests each case.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "miscadmin.h"
#include "server/group/status.h"
#include "server/log/log.h"
#include "server/proposal/proposals.h"
#include "server/proposal/propose.h"
#include "server/proposal/waiting.h"
#include "util/injection_point.h"

typedef struct Proposal
{
	uint8		kind;
	const char *data;
	Size		size;
	RaftWaitMode mode;
	RaftTime	deadline;
	Oid			database;		/* the database of the group that it is meant for */
	bool		needs_leader;	/* give up as soon as no leader is known */
	bool		ends_at_commit; /* do not wait for the applier */
} Proposal;

static bool
may_forward(const Proposal *proposal)
{
	return (proposal->mode & RAFT_WAIT_FORWARDED) != 0;
}

/* Returns true if the proposal is to be given up, because no leader is known or our node hangs. */
static bool
is_missing_leader(RaftGroup *group, const Proposal *proposal)
{
	RaftLeadership leadership;

	if (!proposal->needs_leader)
		return false;
	raft_group_get_leadership(group, &leadership);
	return leadership.stale || raft_group_leader(group) == 0;
}

/*
 * Waits until a leader is known.  Returns true if this node leads, or if another one does and
 * "forward" is true.  Otherwise returns false, and sets result->outcome: another node leads, the
 * deadline has passed, or the group has stopped.
 */
static bool
await_leader(RaftGroup *group, Oid database, bool forward, RaftTime deadline,
			 RaftProposalResult *result)
{
	RaftNodeId	leader = raft_group_leader(group);
	RaftOutcome outcome = RAFT_OUTCOME_PENDING;

	if (leader == 0)
	{
		raft_waiting_begin(RAFT_WAITING_LEADER, 0);
		ConditionVariablePrepareToSleep(&group->state_cv);
	}
	while ((leader = raft_group_leader(group)) == 0 || group->database != database)
	{
		RaftGroupState state = raft_group_get_state(group, NULL, NULL);
		long		timeout = raft_remaining_ms(deadline);

		if (group->database != database ||
			(state != RAFT_GROUP_STARTING && state != RAFT_GROUP_RUNNING))
			outcome = RAFT_OUTCOME_STOPPED;
		else if (timeout == 0)
			outcome = RAFT_OUTCOME_NO_LEADER;
		if (outcome != RAFT_OUTCOME_PENDING)
			break;

		ConditionVariableTimedSleep(&group->state_cv, timeout, raft_wait_event("RaftLeader"));
	}
	ConditionVariableCancelSleep();

	if (outcome == RAFT_OUTCOME_PENDING && leader != group->node_id && !forward)
		outcome = RAFT_OUTCOME_NOT_LEADER;
	if (outcome == RAFT_OUTCOME_PENDING)
		return true;

	result->outcome = outcome;
	result->leader = leader;
	return false;
}

/*
 * Ends a session that is terminated while it waits for its command.  If the node worker has already
 * taken the command, we report SQLSTATE 08007; otherwise the client might conclude that the command
 * was not executed.
 */
static void
end_session(RaftGroup *group)
{
	RaftProposalResult result;

	raft_slot_leave(group->slots, &result);
	if (raft_outcome_handed_over(result.outcome))
		ereport(FATAL,
				(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
				 errmsg("terminating connection due to administrator command"),
				 errdetail("The outcome of a command that was handed to the leader is unknown: it may or may not be applied later.")));
	CHECK_FOR_INTERRUPTS();
}

/*
 * Returns the wait event to report while this backend waits for its command: for the command to be
 * appended to the log, to be committed, or to be applied.
 */
static uint32
outcome_wait_event(RaftGroup *group)
{
	RaftIndex	index;
	RaftTerm	term;

	if (!raft_slot_place(group->slots, raft_my_backend_slot(), &index, &term))
		return raft_wait_event("RaftProposalPlace");
	return raft_wait_event(index <= raft_group_ready(group) ?
						   "RaftProposalApplier" : "RaftProposalQuorum");
}

/*
 * Queues this backend's command again if it was forwarded to the leader but has not arrived in
 * this node's log, since the message may have been lost.  Does nothing if the queue is full.
 */
static void
forward_again(RaftGroup *group, const Proposal *proposal)
{
	uint64		serial = raft_slot_is_forwarded(group->slots);

	if (serial != 0 &&
		raft_proposals_put_to(group, proposal->database, proposal->kind, proposal->data,
							  proposal->size, proposal->mode, serial) == RAFT_PUT_QUEUED)
		raft_group_wake_node(group);
}

/* Returns the shorter of two timeouts, of which the first may be -1 for none. */
static long
shorter_timeout(long timeout, long other)
{
	return timeout < 0 ? other : Min(timeout, other);
}

/*
 * Waits until this backend's command has an outcome, or the proposal's deadline has passed.
 * While waiting, periodically resends a command that was forwarded to the leader and has not arrived in this
 * node's log.
 */
static void
await_outcome(RaftGroup *group, const Proposal *proposal)
{
	long		look_ms = RAFT_WAIT_EVENT_LOOK_MS;
	long		resend_ms = 2 * raft_heartbeat_interval_ms;
	RaftTime	resend_at = raft_deadline_in(resend_ms);

	for (;;)
	{
		long		timeout;
		RaftIndex	index;
		RaftTerm	term;

		if (proposal->ends_at_commit)
		{
			ConditionVariablePrepareToSleep(&group->status_cv);
			if (raft_slot_place(group->slots, raft_my_backend_slot(), &index, &term) &&
				raft_entry_is_committed(group, index, term))
				return;
		}
		if (raft_slot_is_settled(group->slots) || is_missing_leader(group, proposal) ||
			(timeout = raft_remaining_ms(proposal->deadline)) == 0)
			return;

		if (may_forward(proposal) && raft_now() >= resend_at)
		{
			forward_again(group, proposal);
			resend_at = raft_deadline_in(resend_ms);
		}
		if (raft_group_leader(group) != group->node_id || proposal->needs_leader)
			timeout = shorter_timeout(timeout, raft_remaining_ms(resend_at));

		timeout = raft_waiting_look(timeout, &look_ms);
		raft_wait_latch(timeout, outcome_wait_event(group));
		raft_injection_point("awaiting");
		if (ProcDiePending && INTERRUPTS_CAN_BE_PROCESSED())
			end_session(group);
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * Queues the command, waiting for room if necessary, and wakes the node worker.  Returns false,
 * with result->outcome set to RAFT_OUTCOME_NO_LEADER, if the deadline passes or the node worker is
 * not running.
 */
static bool
queue_command(RaftGroup *group, const Proposal *proposal, RaftProposalResult *result)
{
	RaftPut		put;

	while ((put = raft_proposals_put_to(group, proposal->database, proposal->kind, proposal->data,
										proposal->size, proposal->mode, 0)) != RAFT_PUT_QUEUED)
	{
		result->outcome = RAFT_OUTCOME_NO_LEADER;
		if (put == RAFT_PUT_CLOSED)
			return false;
		raft_waiting_begin(RAFT_WAITING_QUEUE, 0);
		if (!raft_proposals_await_room(group, proposal->size, proposal->deadline))
			return false;
	}
	raft_injection_point("queued");
	raft_group_wake_node(group);
	raft_waiting_begin(RAFT_WAITING_COMMAND, 0);
	return true;
}

/*
 * Queues the command once and waits for its outcome.  An error during the wait is rethrown only if
 * the command is certainly not in the log; otherwise its message goes to result->interrupted.
 */
static void
propose_once(RaftGroup *group, const Proposal *proposal, RaftProposalResult *result)
{
	MemoryContext context = CurrentMemoryContext;

	if (!queue_command(group, proposal, result))
		return;

	PG_TRY();
	{
		await_outcome(group, proposal);
		raft_slot_leave(group->slots, result);
	}
	PG_CATCH();
	{
		raft_slot_leave(group->slots, result);
		if (!raft_outcome_handed_over(result->outcome))
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		result->interrupted = CopyErrorData()->message;
		FlushErrorState();
	}
	PG_END_TRY();
}

/* Returns true if the command is certainly not in the log, and a new attempt may succeed. */
static bool
may_try_again(const Proposal *proposal, const RaftProposalResult *result)
{
	switch (result->outcome)
	{
		case RAFT_OUTCOME_NO_LEADER:
		case RAFT_OUTCOME_STOPPED:
			return true;
		case RAFT_OUTCOME_NOT_LEADER:
			return result->leader == 0 || may_forward(proposal);
		case RAFT_OUTCOME_SUPERSEDED:
			return result->interrupted == NULL && may_forward(proposal);
		default:
			return false;
	}
}

/*
 * Proposes the command and stores its outcome in *result.  Until the deadline, proposes it again
 * whenever it is certainly not in the log and may_try_again() expects that to help.
 */
static void
propose_until(RaftGroup *group, const Proposal *proposal, RaftProposalResult *result)
{
	for (;;)
	{
		memset(result, 0, sizeof(*result));
		if (is_missing_leader(group, proposal))
			break;
		if (!await_leader(group, proposal->database, may_forward(proposal), proposal->deadline, result))
			return;

		propose_once(group, proposal, result);
		if (!may_try_again(proposal, result))
			return;
		if (raft_remaining_ms(proposal->deadline) == 0)
			break;
	}
	if (result->outcome != RAFT_OUTCOME_SUPERSEDED)
		result->outcome = RAFT_OUTCOME_NO_LEADER;
}

/* Calls propose_until(), and stops showing this backend as waiting, also after an error. */
static void
propose_command(RaftGroup *group, const Proposal *proposal, RaftProposalResult *result)
{
	PG_TRY();
	{
		propose_until(group, proposal, result);
	}
	PG_CATCH();
	{
		raft_waiting_end();
		PG_RE_THROW();
	}
	PG_END_TRY();
	raft_waiting_end();
}

void
raft_propose(RaftGroup *group, uint8 kind, const char *data, Size size,
			 RaftWaitMode mode, long timeout_ms, RaftProposalResult *result)
{
	Proposal	proposal = {kind, data, size, mode, raft_deadline_in(timeout_ms),.database = MyDatabaseId};

	propose_command(group, &proposal, result);
}

RaftIndex
raft_propose_committed(RaftGroup *group, uint8 kind, const char *data, Size size)
{
	Proposal	proposal = {kind, data, size, RAFT_WAIT_APPLIED, raft_deadline_in(raft_wait_timeout_ms),
	MyDatabaseId,.ends_at_commit = true};
	RaftProposalResult result;

	propose_command(group, &proposal, &result);
	ConditionVariableCancelSleep();
	if (!result.is_committed && !raft_entry_is_committed(group, result.index, result.term))
		raft_proposal_check(group, &result);
	return result.index;
}

RaftProposalResult
raft_propose_to(Oid database, uint8 kind, const char *data, Size size)
{
	Proposal	proposal = {kind, data, size, RAFT_WAIT_APPLIED | RAFT_WAIT_FORWARDED,
	raft_deadline_in(raft_wait_timeout_ms), database,.needs_leader = true};
	RaftProposalResult result = {.outcome = RAFT_OUTCOME_STOPPED};
	RaftGroup  *group = raft_group_find(database);

	if (group != NULL)
		propose_command(group, &proposal, &result);
	return result;
}

RaftNodeId
raft_require_known_leader(RaftGroup *group, RaftTime deadline)
{
	RaftProposalResult result = {0};
	volatile bool leads = false;

	PG_TRY();
	{
		leads = await_leader(group, MyDatabaseId, false, deadline, &result);
	}
	PG_CATCH();					/* PG_FINALLY() would do, but makes gcc warn here */
	{
		raft_waiting_end();
		PG_RE_THROW();
	}
	PG_END_TRY();
	raft_waiting_end();
	if (leads)
		return group->node_id;
	if (result.outcome != RAFT_OUTCOME_NOT_LEADER)
		raft_proposal_check(group, &result);
	return result.leader;
}

void
raft_require_leader(RaftGroup *group, RaftTime deadline)
{
	RaftProposalResult result = {.outcome = RAFT_OUTCOME_NOT_LEADER};

	result.leader = raft_require_known_leader(group, deadline);
	if (result.leader != group->node_id)
		raft_proposal_check(group, &result);
}
