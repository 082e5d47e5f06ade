/*-------------------------------------------------------------------------
 *
 * message.h
 *	  The types of messages: bodies on the wire, and checks.
 *
 * A protocol version defines the format of all bodies.  A stream uses the highest one
 * that both nodes support, so that servers can be updated one at a time.  To change a
 * body, raise RAFT_PROTOCOL_MAX, and write or read the new field only for that version.
 * Raise RAFT_PROTOCOL_MIN once no server needs the old version any more.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_MESSAGE_H
#define RAFT_WIRE_MESSAGE_H

#include "raft/core/raft.h"

#define RAFT_PROTOCOL_MIN	2
#ifndef RAFT_PROTOCOL_TRIAL
#define RAFT_PROTOCOL_MAX	2
#else
#define RAFT_PROTOCOL_MAX	3	/* for tests: appends have one more field */
#endif

#define RAFT_MAX_BODY		80

/* Writes the body in the format of this version, and returns its size, a multiple of 8. */
extern uint32_t raft_body_encode(uint8_t out[RAFT_MAX_BODY], const RaftMessage *message,
								 uint16_t version);

/* Reads the body according to message->type.  Returns false if these bytes are not a valid one. */
extern bool raft_body_decode(const uint8_t *bytes, size_t size, RaftMessage *message,
							 uint16_t version);

/* Returns false if the fields are a combination that no correct node sends. */
extern bool raft_message_is_well_formed(const RaftMessage *message);

#endif							/* RAFT_WIRE_MESSAGE_H */
