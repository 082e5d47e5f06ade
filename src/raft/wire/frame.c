/*-------------------------------------------------------------------------
 *
 * frame.c
 *	  The frame that carries one message between nodes.  Layout: frame.h.
 *
 *-------------------------------------------------------------------------
 */
#include "raft/wire/bytes.h"
#include "raft/wire/frame.h"

#include <string.h>

uint32_t
raft_frame_header_size(const uint8_t *bytes)
{
	return RAFT_MIN_FRAME_HEADER + 8 * (uint32_t) bytes[11];
}

static uint32_t
header_crc(const uint8_t *bytes)
{
	uint32_t	crc = raft_host_crc32c(0, bytes + 8, raft_frame_header_size(bytes) - 8);

	return raft_host_crc32c(crc, bytes, 4);
}

uint32_t
raft_frame_header(uint8_t out[RAFT_MAX_FRAME_HEADER], uint16_t version,
				  const uint8_t group[RAFT_GROUP_ID_BYTES],
				  const RaftMessage *message, uint32_t records_size)
{
	uint32_t	body = raft_body_encode(out + RAFT_MIN_FRAME_HEADER, message, version);

	put_u32(out, RAFT_MIN_FRAME_HEADER + body + records_size);
	put_u16(out + 8, version);
	out[10] = (uint8_t) message->type;
	out[11] = (uint8_t) (body / 8);
	put_u32(out + 12, message->from);
	put_u32(out + 16, message->to);
	put_u32(out + 20, message->n_entries);
	memcpy(out + 24, group, RAFT_GROUP_ID_BYTES);
	put_u64(out + 40, message->boot);
	put_u64(out + 48, message->term);
	put_u64(out + 56, message->round);
	put_u32(out + 4, header_crc(out));
	return RAFT_MIN_FRAME_HEADER + body;
}

uint32_t
raft_frame_length(const uint8_t *bytes)
{
	return get_u32(bytes);
}

uint16_t
raft_frame_version(const uint8_t *bytes)
{
	return get_u16(bytes + 8);
}

static RaftDecodeResult
decode_header(const uint8_t *bytes, size_t size, uint8_t group[RAFT_GROUP_ID_BYTES],
			  RaftMessage *message)
{
	uint16_t	version;

	if (size < RAFT_MIN_FRAME_HEADER)
		return RAFT_DECODE_SHORT;
	if (get_u32(bytes) != size)
		return get_u32(bytes) > size ? RAFT_DECODE_SHORT : RAFT_DECODE_LENGTH;
	if (raft_frame_header_size(bytes) > size)
		return RAFT_DECODE_LENGTH;
	if (get_u32(bytes + 4) != header_crc(bytes))
		return RAFT_DECODE_CHECKSUM;
	version = get_u16(bytes + 8);
	if (version < RAFT_PROTOCOL_MIN || version > RAFT_PROTOCOL_MAX)
		return RAFT_DECODE_VERSION;
	*message = (RaftMessage) {.type = (RaftMessageType) bytes[10]};
	message->from = get_u32(bytes + 12);
	message->to = get_u32(bytes + 16);
	message->n_entries = get_u32(bytes + 20);
	memcpy(group, bytes + 24, RAFT_GROUP_ID_BYTES);
	message->boot = get_u64(bytes + 40);
	message->term = get_u64(bytes + 48);
	message->round = get_u64(bytes + 56);
	return raft_body_decode(bytes + RAFT_MIN_FRAME_HEADER,
							raft_frame_header_size(bytes) - RAFT_MIN_FRAME_HEADER,
							message, version) ? RAFT_DECODE_OK : RAFT_DECODE_MALFORMED;
}

/* Returns the number of entries that a message of this type may have. */
static uint32_t
max_entries(RaftMessageType type)
{
	if (type == RAFT_MSG_APPEND || type == RAFT_MSG_FORWARD)
		return UINT32_MAX;
	return type == RAFT_MSG_TRANSFER ? 1 : 0;
}

RaftDecodeResult
raft_frame_decode(const uint8_t *bytes, size_t size, uint8_t group[RAFT_GROUP_ID_BYTES],
				  RaftMessage *message, RaftEntry *scratch, uint32_t max_scratch)
{
	RaftDecodeResult result = decode_header(bytes, size, group, message);
	RaftIndex	previous = message->type == RAFT_MSG_APPEND ? message->append.previous : 0;
	size_t		at;

	if (result != RAFT_DECODE_OK)
		return result;
	if (message->n_entries > max_scratch || message->n_entries > max_entries(message->type))
		return RAFT_DECODE_MALFORMED;
	at = raft_frame_header_size(bytes);
	for (uint32_t i = 0; i < message->n_entries; i++)
	{
		RaftIndex	index;
		uint32_t	length;

		result = raft_record_decode(bytes + at, size - at, size - at, &index, &scratch[i], &length);
		if (result != RAFT_DECODE_OK)
			return result;
		if (index != previous + 1 + i || raft_record_xid(bytes + at) != 0)
			return RAFT_DECODE_MALFORMED;
		at += length;
	}
	if (at != size)
		return RAFT_DECODE_LENGTH;
	message->entries = scratch;
	return raft_message_is_well_formed(message) ? RAFT_DECODE_OK : RAFT_DECODE_MALFORMED;
}
