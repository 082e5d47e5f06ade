/*-------------------------------------------------------------------------
 *
 * requests.h
 *	  The table raft.requests: results of commands and transactions that have the id of a request.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_REQUESTS_H
#define RAFT_REQUESTS_H

#include "raft_pg.h"

#include "utils/uuid.h"

typedef struct RaftRequest
{
	pg_uuid_t	id;
	RaftIndex	index;			/* position in the log */
	int			sqlstate;		/* 0 = applied without an error */
	const char *message;
	uint64		kept_until;		/* by the clock of entries, like "now" below */
} RaftRequest;

/*
 * Finds the result of a request, and returns false if there is none.  One that is not kept any
 * longer at "now" does not exist; the caller may store another one.
 */
extern bool raft_request_find(const pg_uuid_t *id, uint64 now, RaftRequest *request);

/* The same for whoever is not executing an entry: any row that is still there counts, and nothing is written. */
extern bool raft_request_look(const pg_uuid_t *id, RaftRequest *request);

/* Stores a result, and deletes a few that are not kept any longer at "now". */
extern void raft_request_store(const RaftRequest *request, uint64 now);

/*
 * A transaction with this head (raft/wire/request.h) takes effect, at this index: stores that.  Returns false, and what is
 * stored, if its request has a result already.  Then the transaction must have no effect.
 */
extern bool raft_request_begin(const uint8 *head, RaftIndex index, uint64 now, RaftRequest *request);

/* Call this when a copy may have replaced the table. */
extern void raft_requests_reset(void);

#endif							/* RAFT_REQUESTS_H */
