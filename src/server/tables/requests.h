/*-------------------------------------------------------------------------
 *
 * requests.h
 *	  The table raft.requests: results of commands and transactions that have a request id.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TABLES_REQUESTS_H
#define RAFT_TABLES_REQUESTS_H

#include "raft_pg.h"

#include "utils/uuid.h"

/* A row of raft.requests. */
typedef struct RaftRequest
{
	pg_uuid_t	id;
	RaftIndex	index;			/* the log entry that has executed the request */
	int			sqlstate;		/* its error code; 0 = applied without an error */
	const char *message;
	uint64		kept_until;		/* when the result expires, in microseconds of the clock that log
								 * entries carry */
} RaftRequest;

/* Returns for how many microseconds the result of a request that begins now is to be kept. */
extern uint64 raft_request_choose_retention(const pg_uuid_t *id);

/* Raises ERROR 22023 if the id is so old that its result, if it had one, may have expired. */
extern void raft_request_check_age(const pg_uuid_t *id);

/*
 * Looks up the result of a request while an entry is being executed.  Returns false if there is
 * none.  "now" is the time that the entry carries.  A result that has expired by then is deleted,
 * and false is returned, so that the caller may store a new one.
 */
extern bool raft_request_find(const pg_uuid_t *id, uint64 now, RaftRequest *request);

/*
 * Looks up the result of a request in raft.requests, and returns false if there is none.  Unlike
 * raft_request_find(), this writes nothing, and also finds a result that has expired but is not
 * deleted yet.  For use outside the execution of an entry.
 */
extern bool raft_request_peek(const pg_uuid_t *id, RaftRequest *request);

/* Stores the result of a request.  raft_requests_delete_expired() must be called for it, too. */
extern void raft_request_store(const RaftRequest *request);

/*
 * Deletes a few results for each of n_new new ones, if they have expired at "now", the time that the
 * current log entry carries.
 */
extern void raft_requests_delete_expired(uint64 now, int n_new);

/*
 * Records that a transaction with a request id takes effect at this index.  "head" is the request
 * header in its entry (raft/wire/request.h).  "now" is the time that the entry carries.  Normally
 * stores a successful result in raft.requests and returns true.  If the request has an unexpired
 * result already, returns false and stores that result in *request; the transaction must then have
 * no effect.
 */
extern bool raft_request_begin(const uint8 *head, RaftIndex index, uint64 now,
							   RaftRequest *request);

/*
 * Like raft_request_begin(), but never deletes a row: returns false if the request id has any row, even an expired
 * one.
 */
extern bool raft_request_begin_if_new(const uint8 *head, RaftIndex index, uint64 now);

/*
 * Resets this process's record of how far it has deleted expired rows of raft.requests, so that the
 * next deletion searches from the beginning.  Call this when a Raft snapshot may have replaced the
 * table.
 */
extern void raft_requests_reset(void);

#endif							/* RAFT_TABLES_REQUESTS_H */
