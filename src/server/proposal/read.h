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

/* Does a session want a read that has not begun yet? */
extern bool raft_reads_are_wanted(RaftGroup *group);

/* Have sessions yet to notice the answer to this read?  The last one wakes us.  Only a hint. */
extern bool raft_reads_have_sleepers(RaftGroup *group, uint64 number);

/* Begins a read for all sessions so far.  Returns its number, which is at least this one. */
extern uint64 raft_reads_begin(RaftGroup *group, uint64 least);

/* Return the number of the last read that was answered, and its read index. */
extern uint64 raft_reads_answered(RaftGroup *group);
extern RaftIndex raft_reads_index(RaftGroup *group);

/* Reads up to this number may run once this entry is applied.  Wakes their sessions. */
extern void raft_reads_answer(RaftGroup *group, uint64 number, RaftIndex index);

/* Sessions may read at this commit index until then.  Withdraw that before the core's next step. */
extern void raft_reads_offer_lease(RaftGroup *group, RaftTime until, RaftIndex commit);
extern void raft_reads_withdraw_lease(RaftGroup *group);

/* --- sessions --- */

/*
 * Waits until the entry is applied here; returns false after the deadline (0 = none).  Raises
 * ERROR 55000 if the group stops.
 */
extern bool raft_await_applied(RaftGroup *group, RaftIndex index, RaftTime deadline);

/* Like raft_read_barrier(), but returns without ERROR at the deadline or if the group stops. */
extern void raft_read_try_barrier(RaftGroup *group, RaftTime deadline);

/*
 * Waits until this node has applied everything that the group had committed when this was called,
 * whichever node leads (§6.4 of the dissertation).  A later MVCC snapshot is not stale.
 * Returns that commit index.  Raises ERROR 57P03 after the deadline.
 */
extern RaftIndex raft_read_barrier(RaftGroup *group, RaftTime deadline);

/* --- for hooks --- */

/*
 * The MVCC snapshot of a statement is taken before the first hook is called.  ExecutorStart can
 * replace it by a newer one.  Only for a client's own query: the snapshot of one inside a statement
 * may belong to the function that executes it.
 */
extern void raft_renew_snapshot(QueryDesc *query);

/*
 * Does this utility statement read by the MVCC snapshot that is active when it begins?  Then
 * ProcessUtility can push a newer one.
 */
extern bool raft_uses_active_snapshot(Node *statement);

#endif							/* RAFT_READ_H */
