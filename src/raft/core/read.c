/*-------------------------------------------------------------------------
 *
 * read.c
 *	  Reads without entries in the log (§6.4 of the dissertation): the leader finds an
 *	  index that contains everything committed when the read began.
 *
 *		node			READ, context 7 ------>	leader
 *												remembers its commit index, 120
 *												appends or heartbeats ------> followers
 *												a quorum has answered: no newer leader had
 *												committed anything when the read began
 *						<------ READ_INDEX 120
 *		applies 120, answers its clients
 *
 * All reads that arrive during a round of heartbeats wait for the next round, and share it.
 * With a lease (lease.c) there is no round.
 *
 * An answer is valid for all earlier contexts of its node, too, because those reads began earlier.  So only the
 * newest context of each node is stored, and a node that asks again after a message was lost, or that has another
 * leader now, need not remember what it has asked before.
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

/* --- the node that reads --- */

static void
tell_host(RaftCore *core, uint64_t context, RaftIndex index)
{
	RaftAction *action = raft_add_action(core, RAFT_ACTION_READ);

	action->u.read.context = context;
	action->u.read.index = index;
}

/* Returns true if this node leads and can answer reads. */
static bool
may_answer(const RaftCore *core)
{
	return core->role == RAFT_LEADER && core->successor == 0 && !witness_is_self(core);
}

/* Handles RAFT_EVENT_READ: finds a read index for the host's clients, by asking the leader if we do not lead. */
void
read_begin(RaftCore *core, uint64_t context)
{
	RaftMessage message = {.type = RAFT_MSG_READ,.to = core->leader,.round = context};

	/* the answer to an earlier read would be too old for this one */
	raft_assert(core, context > core->context);
	core->context = context;
	if (core->stopped || core->leader == 0 || (core->role == RAFT_LEADER && !may_answer(core)))
		tell_host(core, context, 0);
	else if (core->role == RAFT_LEADER)
		core->reads.waiting = context;
	else
		writes_send(core, &message, 0);
}

/* Handles the leader's answer with a read index. We ignore an answer to an earlier start of this node. */
void
read_receive_index(RaftCore *core, const RaftMessage *message)
{
	if (message->round > core->boot << 32 && message->round <= core->context)
		tell_host(core, message->round, message->read_index.index);
}

/* --- the leader --- */

static void
answer_reads(RaftCore *core, RaftNodeId to, uint64_t context, RaftIndex index)
{
	RaftMessage message = {
		.type = RAFT_MSG_READ_INDEX,.to = to,.round = context,.read_index = {.index = index}
	};

	if (to == core->self)
		tell_host(core, context, index);
	else
		writes_send(core, &message, 0);
}

/* Handles another node's request for a read index. */
void
read_receive(RaftCore *core, const RaftMessage *message)
{
	RaftProgress *progress = progress_find(core, message->from);

	if (!may_answer(core) || progress == NULL || progress->flags == 0)
		answer_reads(core, message->from, message->round, 0);
	else
	{
		batching_note_client(core, progress);
		progress->reads.waiting = raft_max(progress->reads.waiting, message->round);
	}
}

/* A RaftMemberValue callback: the round number of the newest append that a member has answered. */
static uint64_t
answered_round(const RaftCore *core, RaftNodeId id)
{
	if (id == core->self)
		return UINT64_MAX;
	return progress_of(core, id)->lost ? 0 : progress_of(core, id)->answered;
}

/*
 * Returns true if no newer leader had committed anything when the current round began, and
 * read_index contains everything that older leaders have committed.
 */
static bool
is_confirmed(const RaftCore *core)
{
	if (core->commit < core->read_index)
		return false;
	return lease_until(core) > 0 || membership_quorum(core, answered_round) > core->read_round;
}

/* Moves a node's waiting reads into the round of heartbeats that begins now. */
static bool
join_round(RaftReads *reads)
{
	reads->asked = reads->waiting;
	reads->waiting = 0;
	return reads->asked != 0;
}

/*
 * Begins a round of heartbeats for all waiting reads.  Their read index is at least that of our first entry:
 * everything that older leaders have committed precedes it, although our commit index may not show that yet.
 */
static void
begin_round(RaftCore *core)
{
	bool		any = join_round(&core->reads);

	for (uint32_t i = 0; i < core->n_progress; i++)
		any |= join_round(&core->progress[i].reads);
	if (!any)
		return;
	core->read_round = core->round;
	core->read_index = raft_max(core->commit, core->first_of_term);
	if (!is_confirmed(core))
		replication_send_heartbeats(core);
}

static void
answer_round(RaftCore *core, RaftNodeId id, RaftReads *reads)
{
	if (reads->asked != 0)
		answer_reads(core, id, reads->asked, core->read_index);
	reads->asked = 0;
}

/* Answers the reads of the current round once it is confirmed. */
static void
end_round(RaftCore *core)
{
	if (core->read_round == 0 || !is_confirmed(core))
		return;
	raft_assert(core, trail_term_at(&core->trail, core->commit) == core->term);
	core->read_round = 0;
	answer_round(core, core->self, &core->reads);
	for (uint32_t i = 0; i < core->n_progress; i++)
		answer_round(core, core->progress[i].id, &core->progress[i].reads);
}

/*
 * Answers the reads that are confirmed, and begins a round for those that wait.  Called at the end of each step of
 * a leader.
 */
void
read_carry_on(RaftCore *core)
{
	end_round(core);
	if (core->read_round != 0)
		return;
	begin_round(core);
	end_round(core);			/* with a lease or without other voters, the round ends at once */
}

/* Returns true if the current round waits for an answer of this peer. */
bool
read_waits_for(const RaftCore *core, const RaftProgress *progress)
{
	return core->read_round != 0 && progress->answered <= core->read_round;
}
