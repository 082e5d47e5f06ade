/*-------------------------------------------------------------------------
 *
 * frame.h
 *	  The frame that carries one message between nodes.
 *
 * A header, which ends with the body of the message (message.c), followed by records:
 *		 0	uint32	length of the whole frame
 *		 4	uint32	CRC-32C of the header from byte 8 on, then of the length
 *		 8	uint16	protocol version
 *		10	uint8	message type
 *		11	uint8	64-bit words of the body
 *		12	uint32	from
 *		16	uint32	to
 *		20	uint32	number of entries
 *		24	uint8[16] group id
 *		40	uint64	boot, term, round
 *		64	body
 *			records (each with its own CRC)
 *
 * Appends and forwarded commands have records.  A transfer may have one, whose data is the reason for
 * the transfer as text.  The core ignores that record, and it goes into no log.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_FRAME_H
#define RAFT_WIRE_FRAME_H

#include "raft/wire/message.h"
#include "raft/wire/record.h"

#define RAFT_MIN_FRAME_HEADER	64
#define RAFT_MAX_FRAME_HEADER	(RAFT_MIN_FRAME_HEADER + RAFT_MAX_BODY)
#define RAFT_GROUP_ID_BYTES		16

/*
 * Writes the frame header for message in the format of this protocol version, and returns its
 * size.  On the wire, records_size bytes of entry records follow it.
 */
extern uint32_t raft_frame_header(uint8_t out[RAFT_MAX_FRAME_HEADER], uint16_t version,
								  const uint8_t group[RAFT_GROUP_ID_BYTES],
								  const RaftMessage *message, uint32_t records_size);

/*
 * Decodes a complete frame of any version from RAFT_PROTOCOL_MIN to RAFT_PROTOCOL_MAX.  The
 * entries, at most max_scratch, are decoded into scratch, to which message->entries then
 * points; their data points into bytes.  The records must have consecutive indexes, starting
 * after the previous entry, and must fill the frame exactly.  Forwarded entries have no place in
 * a log yet: their records have the indexes from 1 on, and the term of the message.
 */
extern RaftDecodeResult raft_frame_decode(const uint8_t *bytes, size_t size,
										  uint8_t group[RAFT_GROUP_ID_BYTES],
										  RaftMessage *message,
										  RaftEntry *scratch, uint32_t max_scratch);

/* Returns the length field of a frame, without verifying it.  Needs only the first 4 bytes. */
extern uint32_t raft_frame_length(const uint8_t *bytes);

/* Returns the protocol version of a frame that has been decoded. */
extern uint16_t raft_frame_version(const uint8_t *bytes);

/* Returns where the records of a frame begin, without verifying it.  Needs 12 bytes. */
extern uint32_t raft_frame_header_size(const uint8_t *bytes);

#endif							/* RAFT_WIRE_FRAME_H */
