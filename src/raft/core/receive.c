/*-------------------------------------------------------------------------
 *
 * receive.c
 *	  Dispatch of messages by type and term, with a table (§5.1).
 *
 *-------------------------------------------------------------------------
 */
#include "internal.h"

typedef void (*Handler) (RaftCore *core, const RaftMessage *message);

/* --- messages of an older term --- */

/* Ignores a message of an older term that answers an outdated request, or only reports its sender's term. */
static void
ignore_message(RaftCore *core, const RaftMessage *message)
{
	(void) core;
	(void) message;
}

/*
 * Answers a request with our newer term, so that its sender steps down.  Otherwise this node could
 * never follow it, nor make itself heard, because pre-vote and check quorum keep it silent.
 */
static void
tell_term(RaftCore *core, const RaftMessage *message)
{
	RaftMessage reply = {.type = RAFT_MSG_NEWER_TERM,.to = message->from,.round = message->round};

	writes_send(core, &reply, 0);
}

/* --- messages of a newer term; true = handle the message --- */

/* Stays in our term for a pre-vote, which only asks about a future term. */
static bool
keep_term(RaftCore *core, const RaftMessage *message)
{
	(void) core;
	(void) message;
	return true;
}

static bool
enter_term(RaftCore *core, const RaftMessage *message)
{
	convert_to(core, RAFT_FOLLOWER, message->term, 0);
	return true;
}

/*
 * Enters the newer term of a vote request, unless we still hear from our leader.  Other nodes must not depose a
 * live leader (§4.2.3), unless it has asked for that.
 */
static bool
enter_term_unless_led(RaftCore *core, const RaftMessage *message)
{
	if (election_leader_is_alive(core) && !message->ask.transfer)
		return false;
	return enter_term(core, message);
}

static bool
follow_leader(RaftCore *core, const RaftMessage *message)
{
	convert_to(core, RAFT_FOLLOWER, message->term, message->from);
	return true;
}

/* A pre-vote reply may come from a lower term, because the request was about the next one. */
static const struct
{
	Handler		older;
	Handler		current;		/* for a message of our term, or of one that we have just entered */
	bool		(*newer) (RaftCore *core, const RaftMessage *message);
}			rows[RAFT_MSG_TYPE_MAX + 1] = {
	[0] = {ignore_message, ignore_message, enter_term}, /* unknown type */
	[RAFT_MSG_PREVOTE] = {election_receive_prevote, election_receive_prevote, keep_term},
	[RAFT_MSG_PREVOTE_REPLY] = {election_receive_prevote_reply, election_receive_prevote_reply,
	enter_term},
	[RAFT_MSG_VOTE] = {tell_term, election_receive_vote, enter_term_unless_led},
	[RAFT_MSG_VOTE_REPLY] = {ignore_message, election_receive_vote_reply, enter_term},
	[RAFT_MSG_APPEND] = {tell_term, append_receive, follow_leader},
	[RAFT_MSG_ACCEPTED] = {ignore_message, replication_receive_accepted, enter_term},
	[RAFT_MSG_REJECTED] = {ignore_message, replication_receive_rejected, enter_term},
	[RAFT_MSG_NEWER_TERM] = {ignore_message, ignore_message, enter_term},
	[RAFT_MSG_TRANSFER] = {tell_term, transfer_receive, follow_leader},
	[RAFT_MSG_READ] = {tell_term, read_receive, enter_term},
	[RAFT_MSG_READ_INDEX] = {ignore_message, read_receive_index, enter_term},
	/* an entry that was forwarded in an older term may have been placed then */
	[RAFT_MSG_FORWARD] = {tell_term, forward_receive, enter_term},
	[RAFT_MSG_FORWARD_REFUSED] = {ignore_message, forward_receive_refused, enter_term}
};

void
receive_message(RaftCore *core, const RaftMessage *message)
{
	uint32_t	type = message->type <= RAFT_MSG_TYPE_MAX ? message->type : 0;

	/* for another node, or without a valid sender: we do not rely on the host's check */
	if (message->to != core->self || message->from == core->self || message->from == 0)
		return;
	if (message->term < core->term)
		rows[type].older(core, message);
	else if (message->term == core->term || rows[type].newer(core, message))
		rows[type].current(core, message);
}
