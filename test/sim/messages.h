/*-------------------------------------------------------------------------
 *
 * messages.h
 *	  What the simulator, the explorer and the fuzzer say about the types of messages.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_MESSAGES_H
#define RAFT_TEST_SIM_MESSAGES_H

#include "raft/core/raft.h"

typedef struct MessageKind
{
	const char *name;
	bool		is_request;
} MessageKind;

static inline MessageKind
message_kind(RaftMessageType type)
{
	switch (type)
	{
		case RAFT_MSG_PREVOTE:
			return (MessageKind) {"pre-vote", true};
		case RAFT_MSG_PREVOTE_REPLY:
			return (MessageKind) {"pre-vote reply", false};
		case RAFT_MSG_VOTE:
			return (MessageKind) {"vote", true};
		case RAFT_MSG_VOTE_REPLY:
			return (MessageKind) {"vote reply", false};
		case RAFT_MSG_APPEND:
			return (MessageKind) {"append", true};
		case RAFT_MSG_ACCEPTED:
			return (MessageKind) {"accepted", false};
		case RAFT_MSG_REJECTED:
			return (MessageKind) {"rejected", false};
		case RAFT_MSG_NEWER_TERM:
			return (MessageKind) {"newer term", false};
		case RAFT_MSG_TRANSFER:
			return (MessageKind) {"transfer", true};
		case RAFT_MSG_READ:
			return (MessageKind) {"read", true};
		case RAFT_MSG_READ_INDEX:
			return (MessageKind) {"read index", false};
		case RAFT_MSG_FORWARD:
			return (MessageKind) {"forward", true};
		case RAFT_MSG_FORWARD_REFUSED:
			return (MessageKind) {"forward refused", false};
	}
	return (MessageKind) {"?", false};
}

static inline const char *
raft_message_name(RaftMessageType type)
{
	return message_kind(type).name;
}

/* Is this a request, whose sender chooses the round?  An answer repeats that round. */
static inline bool
raft_message_is_request(RaftMessageType type)
{
	return message_kind(type).is_request;
}

#endif							/* RAFT_TEST_SIM_MESSAGES_H */
