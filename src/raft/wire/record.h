/*-------------------------------------------------------------------------
 *
 * record.h
 *	  The entry record: the same bytes in the log and on the wire, except for one field.
 *
 * All integers are little-endian.  The decoders accept arbitrary bytes, and never
 * read outside them.
 *
 * RAFT_RECORD_HEADER bytes and the data:
 *		 0	uint32	length of the whole record
 *		 4	uint32	CRC-32C of bytes 8 .. length with an xid of 0, then of the length;
 *					combined by XOR with both halves of the xid
 *		 8	uint64	index
 *		16	uint64	term
 *		24	uint64	clock
 *		32	uint64	origin serial
 *		40	uint32	origin node
 *		44	uint32	origin slot
 *		48	uint8	kind, not 0; not interpreted here
 *		49	uint8[3] zero
 *		52	uint64	wall clock
 *		60	uint64	xid, see raft_record_set_xid(); 0 on the wire
 *		68	data
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_RECORD_H
#define RAFT_WIRE_RECORD_H

#include "raft/core/raft.h"

#define RAFT_RECORD_HEADER		RAFT_ENTRY_OVERHEAD

typedef enum RaftDecodeResult
{
	RAFT_DECODE_OK,
	RAFT_DECODE_SHORT,			/* more bytes are needed (a torn record, a partial frame) */
	RAFT_DECODE_LENGTH,			/* an impossible length */
	RAFT_DECODE_CHECKSUM,
	RAFT_DECODE_VERSION,		/* a protocol version that this code does not support */
	RAFT_DECODE_MALFORMED		/* a field with an invalid value */
} RaftDecodeResult;

/* Supplied by the host: CRC-32C (Castagnoli) of data, continuing from crc (0 to start). */
extern uint32_t raft_host_crc32c(uint32_t crc, const void *data, size_t size);

extern const char *raft_decode_message(RaftDecodeResult result);	/* text for logs */

/* Writes the record header for entry at index, with the CRC of its data, which must follow. */
extern void raft_record_header(uint8_t out[RAFT_RECORD_HEADER], RaftIndex index,
							   const RaftEntry *entry);

/*
 * Decodes the record at bytes; the entry's data points into it.  If the record is
 * larger than max_size, returns RAFT_DECODE_LENGTH.  *length is set on OK.
 */
extern RaftDecodeResult raft_record_decode(const uint8_t *bytes, size_t available,
										   size_t max_size, RaftIndex *index,
										   RaftEntry *entry, uint32_t *length);

/* Returns the length field of a record, without verifying it.  Needs only the first 4 bytes. */
extern uint32_t raft_record_length(const uint8_t *bytes);

/* Returns the kind of a record, without verifying it.  Needs only the header. */
extern uint8_t raft_record_kind(const uint8_t *bytes);

/*
 * Reads or replaces the xid of a valid record, which stays valid.  In the log of the node whose
 * session has proposed the entry, this is the id of that session's transaction; otherwise it is 0.
 * It means nothing on another server, so it must be set to 0 before the record is sent.
 */
extern uint64_t raft_record_xid(const uint8_t *bytes);
extern void raft_record_set_xid(uint8_t *bytes, uint64_t xid);

#endif							/* RAFT_WIRE_RECORD_H */
