/*-------------------------------------------------------------------------
 *
 * invariants.c
 *	  What must hold after every event of every run, by number.
 *
 * Each check looks only at what the event could have changed, and compares it with the history of
 * the run or with the disks.  The numbers are those of the table in README.md.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "sim.h"

static const char *const names[] = {
	[0] = "the test's own check",
	[1] = "at most one leader per term",
	[2] = "one vote per node and term",
	[3] = "term, vote, commit and applied never go back",
	[4] = "a leader never rewrites its own log",
	[5] = "same index and term: same entry and same prefix",
	[6] = "what was committed never changes",
	[7] = "a new leader has every committed entry",
	[8] = "committed: durable on a quorum, the newest of the leader's term",
	[9] = "acknowledged: durable and verified by the leader",
	[10] = "term and vote are durable before a message depends on them",
	[11] = "compacted <= applied <= visible <= min(commit, durable) <= last",
	[12] = "applied sequences are identical, contiguous, once each",
	[13] = "0 <= match < next, in-flight bounded",
	[14] = "one uncommitted configuration, quorums of neighbours intersect",
	[15] = "no truncation below commit",
	[16] = "a recovered image is a legal result of the crash",
	[17] = "clients: nothing invented, lost or applied twice; linearizable",
	[18] = "while a leader has a lease, no newer one is elected",
	[19] = "messages and bytes are bounded",
	[20] = "the same seed gives the same trace",
	[21] = "a witness keeps what a member with data may not have",
};

const char *
invariant_name(int number)
{
	return number >= 0 && (size_t) number < lengthof(names) && names[number] ? names[number] : "?";
}


/* Invariants 3, 4 and 15, and the order of writes. */
void
invariants_write(Sim *sim, Node *node, const RaftWrite *write)
{
	const RaftStatus *before = &node->before;

	sim_check(sim, write->op == node->written + 1, "node %u: op %llu follows op %llu", node->id,
			  ULL(write->op), ULL(node->written));
	if (write->term < before->term)
		sim_fail(sim, 3, "node %u writes term %llu after %llu", node->id, ULL(write->term),
				 ULL(before->term));
	if (write->term == before->term && before->vote != 0 && write->vote != before->vote)
		sim_fail(sim, 2, "node %u writes a vote for %u in term %llu after one for %u", node->id,
				 write->vote, ULL(write->term), before->vote);
	if (write->base != 0 && write->base <= before->commit)
		sim_fail(sim, 15, "node %u restarts its log after %llu, commit is %llu", node->id,
				 ULL(write->base), ULL(before->commit));
	if (write->base != 0 && before->role == RAFT_LEADER && before->term == write->term)
		sim_fail(sim, 4, "leader %u restarts its log in its term %llu", node->id, ULL(write->term));
	if (write->truncate_from == 0)
		return;
	if (before->role == RAFT_LEADER && before->term == write->term)
		sim_fail(sim, 4, "leader %u truncates its log from %llu in its term %llu", node->id,
				 ULL(write->truncate_from), ULL(write->term));
	if (write->truncate_from <= before->commit)
		sim_fail(sim, 15, "node %u truncates from %llu, commit is %llu", node->id,
				 ULL(write->truncate_from), ULL(before->commit));
}

/*
 * Returns true if every quorum of one configuration has a member in common with every
 * quorum of the other.
 */
static bool
quorums_intersect(const RaftConfig *a, const RaftConfig *b)
{
	for (uint32_t some = 0; some < UINT32_C(1) << a->n_members; some++)
	{
		uint32_t	mask = 0;

		for (uint32_t i = 0; i < a->n_members; i++)
			if (((some >> i) & 1) != 0)
				mask |= UINT32_C(1) << a->members[i].id;
		if (members_are_quorum(a, mask) && members_are_quorum(b, ~mask))
			return false;
	}
	return true;
}

/* Invariant 14, when a leader proposes a configuration. */
void
invariants_proposal_config(Sim *sim, Node *node, RaftIndex index, const RaftEntry *entry)
{
	RaftConfig	next;
	const RaftConfig *active = &node->configured;
	RaftIndex	commit = node->before.commit;

	sim_check(sim, raft_config_decode(entry->data, entry->size, &next, NULL) == RAFT_DECODE_OK,
			  "node %u places a configuration that cannot be decoded", node->id);
	if (active->index > commit)
		sim_fail(sim, 14, "node %u places a configuration at %llu, the one at %llu is not committed",
				 node->id, ULL(index), ULL(active->index));
	if (simlog_term(&node->log, commit) != node->before.term)
		sim_fail(sim, 14, "leader %u places a configuration before it committed in term %llu",
				 node->id, ULL(node->before.term));
	if (!quorums_intersect(active, &next))
		sim_fail(sim, 14, "node %u: a quorum of the configuration at %llu misses one of its "
				 "predecessor's", node->id, ULL(index));
}

/* Invariant 9, when an acknowledgement is sent. */
static void
check_acknowledged(Sim *sim, Node *node, const RaftMessage *message, RaftOp after)
{
	const SimLog *image = &node->disk.log;
	const Node *leader = &sim->nodes[message->to];
	RaftIndex	match = message->accepted.match;
	const LogEntry *entry = match <= node->log.last &&
		match >= node->log.first ? simlog_at(&node->log, match) : NULL;
	RaftTerm	term;

	if (entry != NULL && entry->boot == node->boot && after < entry->op)
		sim_fail(sim, 9, "node %u acknowledges %llu after op %llu, op %llu wrote it", node->id,
				 ULL(match), ULL(after), ULL(entry->op));
	if (match > image->last && !snapshots_is_ahead(&node->disk, match))
		sim_fail(sim, 9, "node %u acknowledges %llu, its disk ends at %llu", node->id, ULL(match),
				 ULL(image->last));
	if (match > node->status.verified || message->accepted.received > node->status.verified)
		sim_fail(sim, 9, "node %u acknowledges %llu, received %llu, the leader verified %llu",
				 node->id, ULL(match), ULL(message->accepted.received), ULL(node->status.verified));
	if (!leader->up || leader->status.role != RAFT_LEADER || leader->status.term != message->term)
		return;
	term = simlog_term(&leader->log, match);
	if (match > leader->log.last ||
		(term != 0 && !snapshots_is_ahead(&node->disk, match) && simlog_term(image, match) != 0 &&
		 term != simlog_term(image, match)))
		sim_fail(sim, 9, "node %u acknowledges %llu of term %llu, its leader %u has term %llu there",
				 node->id, ULL(match), ULL(simlog_term(image, match)), leader->id, ULL(term));
}

/*
 * Returns false for a refusal and a pre-vote.  Every other message promises the sender's
 * term, and a vote also promises the vote.
 */
bool
invariants_is_promise(const RaftMessage *message, RaftNodeId *vote)
{
	*vote = 0;
	switch (message->type)
	{
		case RAFT_MSG_PREVOTE:
		case RAFT_MSG_PREVOTE_REPLY:
		case RAFT_MSG_REJECTED:
		case RAFT_MSG_NEWER_TERM:
		case RAFT_MSG_TRANSFER:
		case RAFT_MSG_FORWARD_REFUSED:
			return false;
		case RAFT_MSG_VOTE:
			*vote = message->from;
			return true;
		case RAFT_MSG_VOTE_REPLY:
			*vote = message->to;
			return message->answer.granted;
		case RAFT_MSG_APPEND:
		case RAFT_MSG_ACCEPTED:
		case RAFT_MSG_READ:
		case RAFT_MSG_READ_INDEX:
		case RAFT_MSG_FORWARD:
			break;
	}
	return true;
}

/* Invariant 10. */
static void
check_hard_state(Sim *sim, Node *node, const RaftMessage *message, RaftOp after)
{
	RaftNodeId	vote;

	if (after > node->synced)
		sim_fail(sim, 10, "node %u sends a %s that depends on op %llu, durable is %llu", node->id,
				 raft_message_name(message->type), ULL(after), ULL(node->synced));
	if (!invariants_is_promise(message, &vote))
		return;
	if (node->disk.term != message->term)
		sim_fail(sim, 10, "node %u sends a %s of term %llu, its disk says %llu", node->id,
				 raft_message_name(message->type), ULL(message->term), ULL(node->disk.term));
	if (vote == 0 || node->older)
		return;
	if (node->disk.vote != vote)
		sim_fail(sim, 10, "node %u votes for %u, its disk says %u", node->id, vote,
				 node->disk.vote);
	history_vote(sim, node, message->term, vote);
}

/*
 * Only a voter asks for votes, or a former voter as long as the configuration that took
 * its vote is not committed.
 */
static void
check_campaign(Sim *sim, const Node *node)
{
	const RaftConfig *config = node->status.config;

	/*
	 * A request that waited for the disk may leave when its campaign is over, and another
	 * configuration counts.
	 */
	if (config->index > node->status.commit || node->status.role == RAFT_FOLLOWER)
		return;
	for (uint32_t i = 0; i < config->n_members; i++)
		if (config->members[i].id == node->id &&
			(config->members[i].flags & RAFT_MEMBER_VOTES) != 0)
			return;
	sim_fail(sim, 14, "node %u campaigns without being a voter", node->id);
}

/*
 * Who is told to lead has the whole log, unless the leader could not wait for that, because it has
 * resigned, or a newer leader has replaced entries meanwhile.
 */
static void
check_successor(Sim *sim, const Node *node, RaftNodeId successor)
{
	RaftIndex	last = node->log.last;
	const Node *next = &sim->nodes[successor];

	if (node->status.role == RAFT_LEADER && next->status.term <= node->status.term &&
		last >= node->log.first && last >= next->disk.log.first &&
		!snapshots_is_ahead(&next->disk, last) &&
		!identity_has_or_had(next, last, simlog_at(&node->log, last)))
		sim_fail(sim, 7, "leader %u transfers the leadership to node %u, which does not have entry %llu", node->id,
				 successor, ULL(last));
}

void
invariants_send(Sim *sim, Node *node, const RaftMessage *message, RaftOp after)
{
	sim_check(sim, message->term == node->status.term,
			  "node %u of term %llu sends a %s of term %llu",
			  node->id, ULL(node->status.term), raft_message_name(message->type),
			  ULL(message->term));
	check_hard_state(sim, node, message, after);
	if (message->type == RAFT_MSG_PREVOTE || message->type == RAFT_MSG_VOTE)
		check_campaign(sim, node);
	if (message->type == RAFT_MSG_ACCEPTED)
		check_acknowledged(sim, node, message, after);
	if (message->type == RAFT_MSG_TRANSFER)
		check_successor(sim, node, message->to);
	if (message->type == RAFT_MSG_REJECTED || message->type == RAFT_MSG_NEWER_TERM)
		sim->network.rejections[node->id]++;
	if (message->type != RAFT_MSG_APPEND)
		return;
	if (message->append.previous > 0 &&
		message->append.previous_term != simlog_term(&node->log, message->append.previous))
		sim_fail(sim, 9, "leader %u says entry %llu is of term %llu, its log says %llu", node->id,
				 ULL(message->append.previous), ULL(message->append.previous_term),
				 ULL(simlog_term(&node->log, message->append.previous)));
	if (message->append.first != node->log.first)
		sim_fail(sim, 9, "leader %u says its log begins with %llu, it begins with %llu", node->id,
				 ULL(message->append.first), ULL(node->log.first));
}

/*
 * Returns true if the node was leader of its term, perhaps until this step: it may step
 * down with its last commit.
 */
static bool
led(const Node *node)
{
	return node->status.role == RAFT_LEADER ||
		(node->before.role == RAFT_LEADER && node->before.term == node->status.term);
}

/* Invariant 8, when a leader advances the commit index of the group. */
static void
check_commit_quorum(Sim *sim, Node *node, RaftIndex commit)
{
	const LogEntry *newest;
	uint32_t	durable = 0;

	if (commit > node->log.last)
		sim_fail(sim, 8, "node %u commits %llu in the step that appends it", node->id, ULL(commit));
	newest = simlog_at(&node->log, commit);
	if (!led(node))
		sim_fail(sim, 8, "node %u commits %llu as %s, no leader committed past %llu", node->id,
				 ULL(commit), raft_role_name(node->status.role), ULL(sim->history.commit));
	if (newest->term != node->status.term)
		sim_fail(sim, 8, "leader %u of term %llu commits %llu of term %llu by counting", node->id,
				 ULL(node->status.term), ULL(commit), ULL(newest->term));
	for (uint32_t i = 1; i <= sim->n; i++)
	{
		if (identity_has_or_had(&sim->nodes[i], commit, newest))
			durable |= UINT32_C(1) << i;
	}
	if (!members_are_quorum(node->status.config, durable))
		sim_fail(sim, 8, "leader %u commits %llu, it is durable only on the nodes of mask %#x",
				 node->id, ULL(commit), durable);
}

void
invariants_commit(Sim *sim, Node *node, RaftIndex commit, RaftIndex ready)
{
	RaftIndex	from = node->before.commit + 1;

	if (commit < node->before.commit)
		sim_fail(sim, 3, "node %u: commit goes back from %llu to %llu", node->id,
				 ULL(node->before.commit), ULL(commit));
	if (commit > node->log.last || ready > commit ||
		(ready > node->disk.log.last && !snapshots_is_ahead(&node->disk, ready)))
		sim_fail(sim, 11, "node %u: ready %llu, commit %llu, disk %llu, last %llu", node->id,
				 ULL(ready), ULL(commit), ULL(node->disk.log.last), ULL(node->log.last));
	if (commit > sim->history.commit)
		check_commit_quorum(sim, node, commit);
	for (RaftIndex i = from < node->log.first ? node->log.first : from; i <= commit; i++)
		history_commit(sim, node, i, simlog_at(&node->log, i));
}

/* Invariants 6, 11 and 12, for each entry that is applied. */
void
invariants_apply(Sim *sim, Node *node, RaftIndex index)
{
	const Committed *committed = history_committed(sim, index);
	const LogEntry *entry = simlog_at(&node->log, index);

	if (committed == NULL)
		sim_fail(sim, 12, "node %u applies %llu, which was not committed", node->id, ULL(index));
	if (committed->entry.chain != entry->chain)
		sim_fail(sim, 12, "node %u applies another entry %llu than was committed", node->id,
				 ULL(index));
	if (index > node->disk.log.last || simlog_at(&node->disk.log, index)->chain != entry->chain)
		sim_fail(sim, 11, "node %u applies %llu, which is not durable here", node->id, ULL(index));
}

/* Invariants 6, 11 and 12, when a snapshot of another node's state machine replaces this one's. */
void
invariants_install(Sim *sim, Node *node, const Snapshot *snapshot)
{
	const Committed *committed = history_committed(sim, snapshot->index);

	if (committed == NULL || committed->entry.chain != snapshot->base.chain)
		sim_fail(sim, 6, "node %u installs a snapshot of entry %llu, which was not committed",
				 node->id, ULL(snapshot->index));
	if (committed->machine != snapshot->machine.digest && !node->witness)
		sim_fail(sim, 12, "node %u installs another state than there was at entry %llu", node->id,
				 ULL(snapshot->index));
	if (snapshot->index <= node->visible)
		sim_fail(sim, 12, "node %u has applied %llu, and installs a snapshot of %llu", node->id,
				 ULL(node->visible), ULL(snapshot->index));
	sim->history.installed++;
}

/*
 * Invariant 21, when a node drops entries.  A witness may be the only node that could send an entry
 * to a member with data, until all members have it, or one of them has applied and dropped it.
 */
void
invariants_drop(Sim *sim, const Node *node, RaftIndex upto)
{
	RaftIndex  *dropped = &sim->history.dropped;

	if (node->witness && upto > *dropped && upto > node->status.floor)
		sim_fail(sim, 21, "witness %u drops entry %llu, others have dropped %llu, all members have %llu",
				 node->id, ULL(upto), ULL(*dropped), ULL(node->status.floor));
	if (upto > *dropped)
		*dropped = upto;
}

/* Invariants 2 and 3, when an op has reached the disk's image. */
void
invariants_durable(Sim *sim, Node *node)
{
	RaftTerm   *newest = &sim->history.newest_seen[node->id];

	if (node->older)
		return;					/* it may repeat what it has lost, because no node listens to it */
	if (node->disk.term < *newest)
		sim_fail(sim, 3, "node %u: the term on disk goes back from %llu to %llu", node->id,
				 ULL(*newest), ULL(node->disk.term));
	*newest = node->disk.term;
	history_vote(sim, node, node->disk.term, node->disk.vote);
}

/* Invariant 16, after the first step of a core. */
void
invariants_recovered(Sim *sim, Node *node, const RaftBoot *boot)
{
	const RaftStatus *status = &node->status;

	if (status->term < boot->term || status->first != boot->first || status->last < boot->last ||
		status->durable < boot->last || status->commit < boot->commit ||
		(status->term == boot->term && status->vote != boot->vote))
		sim_fail(sim, 16, "node %u has not recovered what is on its disk", node->id);
	if (status->config == NULL || status->config->index < boot->configs[boot->n_configs - 1].index)
		sim_fail(sim, 16, "node %u recovered without its configuration", node->id);
}

/* Invariant 7 (§5.4.3).  The late winner of an older term need not have entries of newer ones. */
static void
check_leader_completeness(Sim *sim, Node *node)
{
	RaftIndex	i = sim->history.commit;
	const Committed *committed;

	while (i > 0 && sim->history.committed[i - 1].by_term >= node->status.term)
		i--;
	committed = history_committed(sim, i);
	if (committed == NULL || i < node->log.first)
		return;
	if (i > node->log.last || simlog_at(&node->log, i)->chain != committed->entry.chain)
		sim_fail(sim, 7, "node %u leads term %llu without entry %llu, committed in term %llu",
				 node->id, ULL(node->status.term), ULL(i), ULL(committed->by_term));
}

/* Invariant 14: a leader is a voter, or was one until a configuration that may still be undone. */
static void
check_leader_votes(Sim *sim, Node *node)
{
	const RaftConfig *config = node->status.config;
	uint8_t		flags = 0;

	for (uint32_t i = 0; i < config->n_members; i++)
		if (config->members[i].id == node->id)
			flags = config->members[i].flags;
	if ((flags & RAFT_MEMBER_VOTES) == 0 && config->index <= node->before.commit)
		sim_fail(sim, 14, "node %u leads term %llu without being a voter", node->id,
				 ULL(node->status.term));
}

/* Invariant 13. */
static void
check_progress(Sim *sim, Node *node)
{
	const RaftStatus *status = &node->status;

	for (uint32_t i = 0; i < status->n_peers; i++)
	{
		const RaftPeerStatus *peer = &status->peers[i];

		if (peer->match >= peer->next || peer->next > status->last + 1 ||
			peer->inflight > sim->settings.core.max_inflight)
			sim_fail(sim, 13, "leader %u about node %u: match %llu, next %llu, last %llu, %u in flight",
					 node->id, peer->id, ULL(peer->match), ULL(peer->next), ULL(status->last),
					 peer->inflight);
	}
}

/* Invariant 11, and that the core and the host have the same log. */
static void
check_positions(Sim *sim, Node *node)
{
	const RaftStatus *status = &node->status;
	const SimLog *log = &node->log;
	const SimLog *image = &node->disk.log;
	RaftIndex	bound = status->commit < status->durable ? status->commit : status->durable;

	sim_check(sim, status->last == log->last && status->first == log->first &&
			  raft_core_term_at(node->core, log->last) == simlog_term(log, log->last),
			  "node %u: the core's log is %llu..%llu, the host's %llu..%llu", node->id,
			  ULL(status->first), ULL(status->last), ULL(log->first), ULL(log->last));
	if (status->first - 1 > status->applied || status->applied > node->told_visible ||
		node->told_visible > bound || bound > status->last || status->commit > status->last ||
		status->durable > status->last || status->verified > status->last)
		sim_fail(sim, 11, "node %u: first %llu, applied %llu, visible %llu, commit %llu, "
				 "durable %llu, last %llu", node->id, ULL(status->first), ULL(status->applied),
				 ULL(node->told_visible), ULL(status->commit), ULL(status->durable),
				 ULL(status->last));
	if (status->durable >= log->first &&
		(status->durable > image->last ||
		 simlog_at(image, status->durable)->chain != simlog_at(log, status->durable)->chain))
		sim_fail(sim, 11, "node %u considers %llu durable, but its disk has another entry or none",
				 node->id, ULL(status->durable));
}

/*
 * Invariant 18, in true time: the lease of a leader must be over on its own clock when a newer one
 * is elected.  An older one, elected by late votes, cannot commit anything.
 */
static void
check_leases(Sim *sim, const Node *node)
{
	for (uint32_t i = 1; i <= sim->n; i++)
	{
		const Node *other = &sim->nodes[i];

		if (other->up && other->status.term < node->status.term &&
			other->status.lease_until > node_clock(sim, other))
			sim_fail(sim, 18, "node %u leads term %llu, and node %u has a lease for %llu us more",
					 node->id,
					 ULL(node->status.term), i,
					 ULL(other->status.lease_until - node_clock(sim, other)));
	}
}

/*
 * Invariants 1, 7, 8 and 18, before the actions of a step that may have won an election or
 * committed entries.  A message may reveal that, and then the node may die at once.
 */
void
invariants_leader(Sim *sim, Node *node)
{
	const RaftStatus *before = &node->before;
	const RaftStatus *status = &node->status;

	if (!led(node))
		return;
	if (before->role != RAFT_LEADER || before->term != status->term)
	{
		history_leader(sim, node, status->term);
		check_leader_completeness(sim, node);
		check_leader_votes(sim, node);
		check_leases(sim, node);
	}
	if (status->commit > sim->history.commit)
	{
		check_commit_quorum(sim, node, status->commit);
		for (RaftIndex i = sim->history.commit + 1; i <= status->commit; i++)
			history_commit(sim, node, i, simlog_at(&node->log, i));
	}
}

/* Invariants 2, 3, 11, 13, after each step. */
void
invariants_after_step(Sim *sim, Node *node)
{
	const RaftStatus *before = &node->before;
	const RaftStatus *status = &node->status;

	if (status->term < before->term || status->commit < before->commit ||
		status->applied < before->applied)
		sim_fail(sim, 3, "node %u: term %llu to %llu, commit %llu to %llu, applied %llu to %llu",
				 node->id, ULL(before->term), ULL(status->term), ULL(before->commit),
				 ULL(status->commit), ULL(before->applied), ULL(status->applied));
	if (status->term == before->term && before->vote != 0 && status->vote != before->vote)
		sim_fail(sim, 2, "node %u: vote %u becomes %u in term %llu", node->id, before->vote,
				 status->vote, ULL(status->term));
	if (status->role == RAFT_LEADER)
		check_progress(sim, node);
	check_positions(sim, node);
}
