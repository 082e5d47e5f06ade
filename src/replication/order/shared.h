/*-------------------------------------------------------------------------
 *
 * shared.h
 *	  The order in which entries take effect on this node, shared by its processes.
 *
 * See replication/order/order.h for the rules.  Here they get a lock, and whoever is next is woken.  Sessions
 * are numbered like their slots (raft_my_backend_slot()).
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_H
#define RAFT_ORDER_H

#include "server/group/group.h"
#include "replication/order/order.h"

extern const RaftGroupPart raft_order_part;

/* --- without a lock --- */

/* Returns the fence xid: transactions with a lower one cannot commit. */
extern uint64 raft_order_fence(RaftGroup *group);
#define RAFT_FENCE_CLOSED	PG_UINT64_MAX

/* Returns how often the fence was raised.  Read this before the fence, with a barrier between. */
extern uint64 raft_order_fence_closings(RaftGroup *group);

/*
 * Has the leader given up waiting until a quorum can store its entries?  Sessions must then release
 * their locks, which may hold up the snapshot that makes room.  The node worker sets this.
 */
extern bool raft_order_is_stalled(RaftGroup *group);
extern void raft_order_set_stalled(RaftGroup *group, bool stalled);

/* Returns the hint for raft_applied_advance(). */
extern pg_atomic_uint64 *raft_order_applied_row(RaftGroup *group);

/*
 * Node worker: returns true if transactions should stay in the queue, because many wait for earlier
 * ones.  "in_flight" says that it will wake up anyway before it takes the next batch.
 */
extern bool raft_order_holds_batch(RaftGroup *group, bool in_flight);

/* Session: has queued its entry.  Wakes the node worker unless it would not take it now. */
extern void raft_order_announce(RaftGroup *group);

/* --- commits that may not be durable yet --- */

typedef struct RaftUnflushedCommit
{
	RaftIndex	index;			/* 0 = none */
	XLogRecPtr	end;
} RaftUnflushedCommit;

typedef struct RaftUnflushedCommits
{
	RaftUnflushedCommit oldest;	/* wait until this one is flushed */
	RaftUnflushedCommit newest;
} RaftUnflushedCommits;

/* This process has just committed what makes entries up to this index visible. */
extern void raft_unflushed_add(RaftUnflushedCommits *unflushed, RaftIndex index);

/*
 * Returns up to which index commits have been flushed, and forgets them; 0 = none since the last call.  This only
 * reads shared memory.
 */
extern RaftIndex raft_unflushed_take(RaftUnflushedCommits *unflushed);

/* --- sessions; each uses the promise with its own number --- */

/* Has a transaction aborted whose entry may still be committed? */
extern bool raft_order_has_orphan(RaftGroup *group);

/* May the transaction commit?  A promise can only be given then; "size" is that of the entry, for the statistics. */
extern RaftVerdict raft_order_judge(RaftGroup *group, const RaftCommitter *committer);
extern RaftVerdict raft_order_begin(RaftGroup *group, const RaftCommitter *committer, Size size);

typedef enum RaftFate
{
	RAFT_FATE_OPEN,				/* wait for the latch */
	RAFT_FATE_NEXT,				/* commit now */
	RAFT_FATE_COVERED,			/* a snapshot has replaced that part of the log */
	RAFT_FATE_LOST,				/* the group was started anew, and the applier will execute the entry, if any */
	RAFT_FATE_VOID				/* the transaction must abort, and nobody will execute its entry */
} RaftFate;

/* What this session has to do; stores the entry's place once it is known, 0 before. */
extern RaftFate raft_order_fate(RaftGroup *group, RaftIndex *index, RaftTerm *term, uint64 *clock);

extern void raft_order_finish(RaftGroup *group);

/* The transaction has aborted, or is about to, and still has its locks. */
extern void raft_order_withdraw(RaftGroup *group, bool has_locks);

/* Nobody else has got its entry. */
extern void raft_order_take_back(RaftGroup *group);

/* This process waits until the gate is open, or parts of its transaction are applied; 0 = no more. */
extern void raft_order_at_fence(RaftGroup *group, int pid);

/*
 * Has this process given a promise that is still open, or does it wait for the gate?  Then it keeps its locks until
 * earlier entries are visible.
 */
extern bool raft_order_is_waiting(RaftGroup *group, int pid);

/* Reads the statistics of this node's sessions. */
extern void raft_order_get_counters(RaftGroup *group, RaftCommitCounters *counters);

/* --- node worker --- */

extern void raft_order_lead(RaftGroup *group, RaftTerm term, RaftIndex first);
extern void raft_order_depose(RaftGroup *group);
extern bool raft_order_may_place(RaftGroup *group, uint32 session, RaftTerm term);
extern void raft_order_placed(RaftGroup *group, uint32 session, RaftIndex index, uint64 clock);
extern void raft_order_refused(RaftGroup *group, uint32 session);
extern void raft_order_committed(RaftGroup *group, RaftIndex ready,
								 RaftTerm (*term_at) (void *log, RaftIndex index), void *log);

/*
 * After a restart of the node worker: has this session's entry not been placed, as far as we know?  Only the log knows
 * whether the former worker has done so.  Those that are not there are refused in the end.
 */
extern bool raft_order_has_queued(RaftGroup *group);
extern bool raft_order_is_queued(RaftGroup *group, uint32 session);
extern void raft_order_refuse_queued(RaftGroup *group);

/* Finds out which commits of sessions have been flushed. */
extern void raft_order_check_durable(RaftGroup *group);

/* --- applier --- */

/* What the applier can do now: execute the entries visible + 1 .. end. */
typedef struct RaftShare
{
	RaftIndex	visible;
	RaftIndex	end;			/* visible = none */
} RaftShare;

/*
 * Can the gate be opened for sessions once entries up to this one are visible?  Returns the term of this node's leadership; 0 = no, or it
 * is open.
 */
extern RaftTerm raft_order_could_open(RaftGroup *group, RaftIndex index);

/*
 * The applier has executed entries up to this one, or has found so in raft.applied.  This can open the gate, if "next" is the number after
 * a transaction that has begun since (see replication/order/order.h); 0 = there was none.
 */
extern RaftShare raft_order_applied(RaftGroup *group, RaftIndex index, uint64 next);

/*
 * The applier is about to write raft.applied although it has executed nothing.  Returns false if a session has the turn,
 * and so writes there itself.  Otherwise no session gets one until the end.
 */
extern bool raft_order_begin_store(RaftGroup *group);
extern void raft_order_end_store(RaftGroup *group);

/* A copy of another node's tables was installed. */
extern void raft_order_installed(RaftGroup *group, RaftIndex index);

#endif							/* RAFT_ORDER_H */
