/*-------------------------------------------------------------------------
 *
 * read.h
 *	  Waits until this node's tables are recent enough to be read, and renews MVCC snapshots.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_READ_H
#define RAFT_READ_H

#include "executor/execdesc.h"
#include "server/group/group.h"

extern const RaftGroupPart raft_reads_part;

/* --- node worker --- */

/*
 * Returns true if a session has asked for a read index (the commit index that it must wait for
 * before reading), and raft_reads_begin() has not been called since.
 */
extern bool raft_reads_are_wanted(RaftGroup *group);

/*
 * Returns true if some sessions that waited for the read index request with this number have not
 * woken up and taken its answer yet.  The last of them wakes the node worker if another request is
 * wanted.  The result is only a hint.
 */
extern bool raft_reads_have_sleepers(RaftGroup *group, uint64 number);

/*
 * Assigns a number to a new request for a read index, which will serve all sessions that have
 * asked so far, and returns that number; it is at least "least".  Sessions that ask later wait for
 * the next request.  The caller must obtain the index, and pass it to raft_reads_answer().
 */
extern uint64 raft_reads_begin(RaftGroup *group, uint64 least);

/*
 * raft_reads_answered() returns the number of the last read index request that was answered.
 * raft_reads_index() returns the highest read index published so far: the log index that must be
 * applied before a session reads.
 */
extern uint64 raft_reads_answered(RaftGroup *group);
extern RaftIndex raft_reads_index(RaftGroup *group);

/*
 * Publishes "index" as the answer to all read index requests up to "number", and wakes the
 * sessions that wait for them.  Does nothing if that request was already answered.
 */
extern void raft_reads_answer(RaftGroup *group, uint64 number, RaftIndex index);

/*
 * raft_reads_offer_lease() lets sessions use "commit" as their read index until the given time,
 * without asking the node worker.  Call raft_reads_withdraw_lease() before the core's next step.
 */
extern void raft_reads_offer_lease(RaftGroup *group, RaftTime until, RaftIndex commit);
extern void raft_reads_withdraw_lease(RaftGroup *group);

/* --- sessions --- */

/*
 * Waits until the log entry at "index" is applied and visible on this node, and returns true.
 * Returns false if the deadline (0 = none) passes first.  Raises an ERROR if the group stops or
 * fails.
 */
extern bool raft_await_applied(RaftGroup *group, RaftIndex index, RaftTime deadline);

/*
 * Tries to wait until this node has applied everything that the group had committed when this was
 * called.  Unlike raft_read_barrier(), it just returns if the deadline passes or the group stops.
 * A witness applies nothing, so it waits only for the leader's answer.
 */
extern void raft_read_try_barrier(RaftGroup *group, RaftTime deadline);

/*
 * Waits until this node has applied everything that the group had committed when this was called,
 * whichever node leads (§6.4 of the dissertation).  An MVCC snapshot taken afterwards sees all of
 * that.  Returns that commit index.  Raises ERROR 57P03 after the deadline, and also an ERROR if
 * the group stops during the wait.
 */
extern RaftIndex raft_read_barrier(RaftGroup *group, RaftTime deadline);

/*
 * Like raft_read_barrier(), for a session that may hold locks.  If the wait takes more than a
 * moment, calls check_locks() repeatedly, which must make sure that these locks do not block the applier.
 */
typedef void (*RaftLockCheck) (RaftGroup *group);
extern RaftIndex raft_read_barrier_with_locks(RaftGroup *group, RaftTime deadline,
											  RaftLockCheck check_locks);

/*
 * Like raft_read_barrier(), but for the group of any database, and also during a login.  Returns
 * false after the deadline, or if the group does not run.
 */
extern bool raft_read_barrier_of(Oid database, RaftTime deadline);

/* --- for hooks --- */

/*
 * Replaces a query's MVCC snapshot, and the active one, by a new one.  This is for the
 * ExecutorStart hook, since PostgreSQL takes a statement's snapshot before any hook can wait.  Use
 * it only for a client's top-level query: the snapshot of a nested query may belong to the function
 * that executes it.
 */
extern void raft_renew_snapshot(QueryDesc *query);

/*
 * Returns true if this utility statement reads tables with the MVCC snapshot that is active when it
 * begins, so that the ProcessUtility hook can push a newer one.
 */
extern bool raft_uses_active_snapshot(Node *statement);

#endif							/* RAFT_READ_H */
