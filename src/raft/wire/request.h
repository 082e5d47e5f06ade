/*-------------------------------------------------------------------------
 *
 * request.h
 *	  Data of an entry of kind RAFT_ENTRY_REQUEST: a command with the id of the request that it
 *	  belongs to.  Transactions with such an id, and RAFT_ENTRY_ABORT, have the same data, but without a command.
 *
 *		 0	uint8[16]	id
 *		16	uint64		how long its result is kept, microseconds
 *		24	command
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WIRE_REQUEST_H
#define RAFT_WIRE_REQUEST_H

#include <string.h>

#include "raft/wire/bytes.h"

#define RAFT_REQUEST_ID		16
#define RAFT_REQUEST_HEAD	24

static inline void
raft_request_head(uint8_t out[RAFT_REQUEST_HEAD], const uint8_t id[RAFT_REQUEST_ID],
				  uint64_t retention)
{
	memcpy(out, id, RAFT_REQUEST_ID);
	put_u64(out + RAFT_REQUEST_ID, retention);
}

static inline uint64_t
raft_request_retention(const uint8_t *data)
{
	return get_u64(data + RAFT_REQUEST_ID);
}

#endif							/* RAFT_WIRE_REQUEST_H */
