/*-------------------------------------------------------------------------
 *
 * shared.h
 *	  The commit order of this node, in shared memory.
 *
 * order.h has the rules.  These functions add a lock, and wake the processes that are next.
 * Sessions are numbered by raft_my_backend_slot().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_SHARED_H
#define RAFT_ORDER_SHARED_H

#include "server/catalog/applied.h"
#include "server/group/group.h"
#include "replication/order/order.h"

extern const RaftGroupPart raft_order_part;

/* --- without a lock --- */

/* Returns the fence xid: transactions with a lower one cannot commit. */
extern uint64 raft_order_fence(RaftGroup *group);
#define RAFT_FENCE_RAISED	PG_UINT64_MAX

/* Returns how often the fence was raised.  Read this before the fence, with a barrier between. */
extern uint64 raft_order_fence_raises(RaftGroup *group);

/*
 * Has the leader given up waiting until a quorum can store its entries?  Sessions must then release
 * their locks, which may hold up the snapshot that makes room.  The node worker sets this.
 */
extern bool raft_order_is_stalled(RaftGroup *group);
extern void raft_order_set_stalled(RaftGroup *group, bool stalled);

/*
 * Node worker: returns true if transactions should stay in the queue, because many wait for earlier
 * ones.  "in_flight" says that it will wake up anyway before it takes the next batch.
 */
extern bool raft_order_defers_batch(RaftGroup *group, bool in_flight);

/* Session: wakes the node worker for the queued entry, unless that would not take it now. */
extern void raft_order_announce(RaftGroup *group);

/* --- sessions; each uses the pending commit with its own number --- */

/* Has a transaction aborted whose entry may still be committed? */
extern bool raft_order_has_orphan(RaftGroup *group);

/*
 * May the transaction commit?  If so, the second function registers its pending commit.  A plain
 * one has only rows and sequences, in one entry, and so may be part of a commit group.
 */
extern RaftVerdict raft_order_judge(RaftGroup *group, const RaftCommitter *committer);
extern RaftVerdict raft_order_begin(RaftGroup *group, const RaftCommitter *committer, Size size,
									bool is_plain);

typedef enum RaftFate
{
	RAFT_FATE_WAIT,				/* wait for the latch */
	RAFT_FATE_NEXT,				/* commit now: others wait for the end of the transaction */
	RAFT_FATE_COVERED,			/* a snapshot has replaced that part of the log */
	RAFT_FATE_LOST,				/* the group was restarted; its applier takes any entry */
	RAFT_FATE_VOID				/* abort: the entry will never take effect */
} RaftFate;

/*
 * Returns what this session must do, and the index of its entry; 0 = not placed yet.  If it is
 * next, sets the index and the clock that the tables have after its commit.
 */
extern RaftFate raft_order_fate(RaftGroup *group, RaftIndex *index, RaftApplied *applied);

extern void raft_order_finish(RaftGroup *group);

/* The transaction has aborted, or is about to, and still has its locks. */
extern void raft_order_withdraw(RaftGroup *group, bool has_locks);

/* The entry has not reached the node worker. */
extern void raft_order_take_back(RaftGroup *group);

/* This process waits for the fence to be lifted, or for its chunks to be applied; 0 = it ends. */
extern void raft_order_at_fence(RaftGroup *group, int pid);

/*
 * Does this process have a pending commit, or wait at the fence?  Then it keeps its locks until
 * earlier entries are visible.
 */
extern bool raft_order_is_waiting(RaftGroup *group, int pid);

/* Reads the statistics of this node's sessions. */
extern void raft_order_get_counters(RaftGroup *group, RaftCommitCounters *counters);

/* --- node worker --- */

extern void raft_order_lead(RaftGroup *group, RaftTerm term, RaftIndex first);
extern void raft_order_depose(RaftGroup *group);
extern bool raft_order_may_place(RaftGroup *group, uint32 session, RaftTerm term);

/* Changes the kind of those entries of a proposal, n > 0, whose commit group continues. */
#define RAFT_COMMIT_GROUP_BYTES	(64 * 1024)
extern void raft_order_form_groups(RaftGroup *group, RaftEntry *entries, int n);

/* See raft_pending_xid(). */
extern uint64 raft_order_xid(RaftGroup *group, uint32 session, RaftIndex index, RaftTerm term);

extern void raft_order_placed(RaftGroup *group, uint32 session, RaftIndex index, uint64 clock);
extern void raft_order_refused(RaftGroup *group, uint32 session);

/* Returns how many sessions have their entry committed now, or in the queue. */
extern uint32 raft_order_committed(RaftGroup *group, RaftIndex ready,
								   RaftTerm (*term_at) (void *log, RaftIndex index), void *log);

/*
 * After a restart of the node worker, only the log shows whether its predecessor placed an entry
 * that is still QUEUED here.  The new worker looks for these, and refuses those it does not find.
 */
extern uint32 raft_order_count_queued(RaftGroup *group);
extern bool raft_order_is_queued(RaftGroup *group, uint32 session);
extern void raft_order_refuse_queued(RaftGroup *group);

/* --- applier --- */

/*
 * Can the fence be lifted once entries up to this one are visible?  Returns the term of this node's
 * leadership; 0 = no, or it is lifted already.
 */
extern RaftTerm raft_order_could_lift(RaftGroup *group, RaftIndex index);

/*
 * The applier has executed entries up to this one, or has found them applied.  This may lift
 * the fence, if "next" is the xid after a transaction that has begun since (see order.h); 0 = none.
 * Returns the last entry that the applier may execute now.
 */
extern RaftIndex raft_order_applied(RaftGroup *group, RaftIndex index, uint64 next);

/* How far sessions have brought the tables. */
typedef struct RaftSessionCommits
{
	RaftIndex	index;			/* these four as in RaftApplied, after the last commit */
	uint64		ahead;
	RaftTerm	term;
	uint64		clock;
	uint64		bytes;			/* of the entries since the last call; 0 = there are none */
} RaftSessionCommits;

/*
 * Returns what sessions have committed.  If there is something, or with "has_timer", the applier
 * promises to call again soon.  Otherwise the next commit wakes it.
 */
extern RaftSessionCommits raft_order_take_commits(RaftGroup *group, bool has_timer);

/* Returns after how many bytes of entries the applier stores its index without further delay. */
static inline uint64
raft_store_applied_bytes(void)
{
	return raft_usual_log_bytes() / 16;
}

/* A snapshot was installed. */
extern void raft_order_installed(RaftGroup *group, RaftIndex index);

#endif							/* RAFT_ORDER_SHARED_H */
