/*-------------------------------------------------------------------------
 *
 * apply_state.h
 *	  Shared state of the worker that applies log entries.
 *
 * Its main purpose is mutual exclusion: either the applier executes a batch of entries, or the
 * snapshot worker replaces the database's contents with a Raft snapshot, but never both at once.
 * The state also tells the node worker whether the applier keeps failing, and tells the applier up
 * to which index the log may have RAFT_ENTRY_SKIP entries, which make it skip an earlier entry.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_APPLY_STATE_H
#define RAFT_ORDER_APPLY_STATE_H

#include "server/group/group.h"

extern const RaftGroupPart raft_applying_part;

/* --- any process --- */

/* Returns the worker that may currently change the database: the applier or the snapshot worker. */
extern RaftWorkerKind raft_applying_worker(RaftGroup *group);

/*
 * Returns the time at which the applier began its current work, or the snapshot worker began to
 * install a Raft snapshot. Returns 0 if neither is busy.
 */
extern RaftTime raft_applying_since(RaftGroup *group);
#define raft_applying_wake(group) raft_group_wake(group, raft_applying_worker(group))

/*
 * Estimates from the applier's recent speed how many microseconds it needs for the given number of bytes of
 * entries, of which the oldest has the given age.  A step that reports no progress, such as the wait for a
 * lock, is expected to last as long again as it has so far.
 */
extern int64 raft_applying_estimate(RaftGroup *group, uint64 bytes, int64 age);

/* --- applier --- */

/*
 * Records that the given number of further bytes of the log are applied, and how many bytes are left of the
 * current entry's chunks.  The parallel applier may call this while the applier waits for it.
 */
extern void raft_applying_advance(RaftGroup *group, uint64 bytes, uint64 chunk_bytes);

/*
 * Returns the highest index at which the node worker has seen a RAFT_ENTRY_SKIP entry in the log,
 * or 0 if it has seen none. Such an entry tells the applier to skip an earlier entry, so the
 * applier searches the log up to this index.
 */
extern RaftIndex raft_applying_skips_end(RaftGroup *group);

/*
 * Announces that the applier starts a batch of entries.  Returns false, and the applier must not
 * start, if the snapshot worker is replacing the database's contents or is waiting to do so.
 */
extern bool raft_applying_begin(RaftGroup *group);

/*
 * Announces that this process has stopped applying entries (or installing a Raft snapshot), and
 * wakes the snapshot worker if it is waiting for the applier to stop.
 */
extern void raft_applying_end(RaftGroup *group);

/*
 * Counts a failure of the applier at the next entry to apply. After STUCK_ATTEMPTS consecutive
 * failures at the same entry, raft_applying_is_stuck() begins to return true, and this wakes the
 * node worker to notice that. Returns true if exactly one attempt is left until then.
 */
extern bool raft_applying_failed(RaftGroup *group);

/*
 * Resets the applier's count of consecutive failures. Wakes the node worker if the count had
 * reached STUCK_ATTEMPTS, since raft_applying_is_stuck() now stops returning true.
 */
extern void raft_applying_resumed(RaftGroup *group);

/* --- node worker --- */

/*
 * Records that the log has a RAFT_ENTRY_SKIP entry at this index.  The applier searches the log for
 * such entries only up to the highest index that was recorded here.
 */
extern void raft_applying_note_skip(RaftGroup *group, RaftIndex index);

/*
 * Returns true if the applier has failed at least STUCK_ATTEMPTS times in a row at the entry with
 * this index.
 */
extern bool raft_applying_is_stuck(RaftGroup *group, RaftIndex index);

/* --- snapshot worker --- */

/*
 * Waits for the applier's current batch to end, and prevents the applier from starting another one until
 * raft_applying_release() is called or this process exits.
 */
extern void raft_applying_acquire(RaftGroup *group);
extern void raft_applying_release(RaftGroup *group);

/* Sets whether the applier is to look for unused roles, and returns the previous value. */
extern bool raft_applying_check_roles(RaftGroup *group, bool is_wanted);

/* --- frozen rows (apply/readers.c) --- */

/* Records that the current transaction replaces all rows of a table by frozen ones. */
extern void raft_applying_note_frozen(void);

/* Returns true if such a transaction may be invisible to an MVCC snapshot with this xmin. */
extern bool raft_applying_froze_since(RaftGroup *group, TransactionId xmin);

#endif							/* RAFT_ORDER_APPLY_STATE_H */
