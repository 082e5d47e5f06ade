/*-------------------------------------------------------------------------
 *
 * request.h
 *	  The request id that the application has given to the current transaction.
 *
 * The group commits only one transaction with this id.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_REQUEST_H
#define RAFT_COMMIT_REQUEST_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "raft/wire/request.h"
#include "replication/writeset/segments.h"
#include "server/catalog/applied.h"
#include "server/catalog/requests.h"

/* The transaction sets its id. */
extern void raft_own_request_note(void);

/* Does the transaction have an id that the group must store, even if it has changed nothing? */
extern bool raft_own_request_exists(void);

/* Puts a segment of this size with the id before the others, if there is one. */
#define RAFT_OWN_REQUEST_BYTES	(RAFT_SEGMENT_HEADER + RAFT_REQUEST_HEAD)
extern void raft_own_request_prepend(StringInfo entry);

/* Raises an ERROR if the id cannot be used.  An earlier entry may still take it after this. */
extern void raft_own_request_check(void);

/* Stores the id when the transaction is next.  If it is taken, returns false and its result. */
extern bool raft_own_request_store(const RaftApplied *applied, RaftRequest *request);
pg_noreturn extern void raft_own_request_refuse(const RaftRequest *request);

/* The transaction has ended. */
extern void raft_own_request_forget(void);

#endif							/* RAFT_COMMIT_REQUEST_H */
