/*-------------------------------------------------------------------------
 *
 * request.h
 *	  Handles the request id that an application gives to a transaction in raft_pg.request_id.
 *
 * At most one transaction with a given id takes effect, for as long as raft.requests keeps the id
 * (raft_pg.request_retention).
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_REQUEST_H
#define RAFT_COMMIT_REQUEST_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "raft/wire/request.h"
#include "replication/writeset/segments.h"
#include "server/group/group.h"
#include "server/tables/applied.h"
#include "server/tables/requests.h"

/* Records that the current transaction has set raft_pg.request_id, and when it first did so. */
extern void raft_xact_request_at_set(void);

/*
 * Records that the current transaction is about to write a table. If it has set raft_pg.request_id,
 * its COMMIT then stores that id in raft.requests, even outside a transaction block and if no row
 * is changed.
 */
extern void raft_xact_request_at_write(void);

/*
 * Returns true if the transaction has set raft_pg.request_id and the group must store that id: the
 * database is a member of a group, and the transaction is a transaction block, has tried to write,
 * or has an xid.  Such a transaction needs a log entry even if it has changed nothing.
 */
extern bool raft_xact_request_exists(void);

/* The number of bytes that raft_xact_request_prepend() adds to an entry. */
#define RAFT_XACT_REQUEST_BYTES	(RAFT_SEGMENT_HEADER + RAFT_REQUEST_HEAD)

/*
 * Inserts a segment with raft_pg.request_id at the start of the entry, unless that setting is
 * empty.
 */
extern void raft_xact_request_prepend(StringInfo entry);

/*
 * Raises an ERROR if raft_pg.request_id is set but cannot be used: it was set outside this
 * transaction, or longer ago than raft_pg.request_retention, or raft.requests already has the id.
 * An earlier entry that is not applied yet may have the same id, so raft_xact_request_store()
 * checks raft.requests again.
 *
 * Also locks raft.requests for writing.  Once the commit is pending, a wait for that lock would hold up all
 * later commits, and PostgreSQL would not detect the deadlock if one of those had the lock.
 */
extern void raft_xact_request_check(void);

/*
 * If the applier waits for this session, releases our lock on raft.requests and takes it again, behind
 * those who wait for it.  To store the id of an earlier command, the applier may have queued behind a
 * REINDEX or VACUUM FULL that waits for us.  Call this while the commit waits.
 */
extern void raft_xact_request_unblock_applier(RaftGroup *group);

/* After raft_xact_request_prepend(), returns a hash of the request id, or 0 if there is none. */
extern uint32 raft_xact_request_hash(void);

/*
 * Inserts the request id into raft.requests, unless it has a row there.  "index" and "now" are the log
 * index and clock of the transaction's entry.  Call this when all entries before its commit group are visible.
 */
extern void raft_xact_request_store_early(RaftIndex index, uint64 now);

/*
 * Called once the session has the right to commit.  Stores the request id unless
 * raft_xact_request_store_early() has done so, and deletes as many expired rows as are due for n_requests
 * new ones.  Returns true, also if no request id is set.  If the id already has a row that has not expired,
 * returns false and sets *request to the result of that earlier request.
 */
extern bool raft_xact_request_store(RaftIndex index, uint64 now, int n_requests, RaftRequest *request);

/*
 * Raises the ERROR for a transaction whose raft_pg.request_id is already in raft.requests. *request
 * is the result stored there: the error says "already been committed" if its sqlstate is 0, and
 * otherwise that the earlier request "has failed".
 */
pg_noreturn extern void raft_xact_request_refuse(const RaftRequest *request);

/*
 * Forgets that the transaction has set raft_pg.request_id or tried to write; the setting itself is
 * not changed. Called at the end of the transaction.
 */
extern void raft_xact_request_forget(void);

#endif							/* RAFT_COMMIT_REQUEST_H */
