/*-------------------------------------------------------------------------
 *
 * requests.h
 *	  The table raft.requests: results of commands and transactions that have a request id.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_CATALOG_REQUESTS_H
#define RAFT_CATALOG_REQUESTS_H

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
 * Finds the result of a request; false if there is none.  One that has expired at "now" does not
 * exist; the caller may store another one.
 */
extern bool raft_request_find(const pg_uuid_t *id, uint64 now, RaftRequest *request);

/* The same outside the execution of an entry: any remaining row counts, and nothing is written. */
extern bool raft_request_look(const pg_uuid_t *id, RaftRequest *request);

/* Stores a result, and deletes a few that have expired at "now". */
extern void raft_request_store(const RaftRequest *request, uint64 now);

/*
 * Records that a transaction with this head (raft/wire/request.h) takes effect at this index.  If
 * its request has a result already, returns false and that result; the transaction must then have
 * no effect.
 */
extern bool raft_request_begin(const uint8 *head, RaftIndex index, uint64 now,
							   RaftRequest *request);

/* Call this when a snapshot may have replaced the table. */
extern void raft_requests_reset(void);

#endif							/* RAFT_CATALOG_REQUESTS_H */
