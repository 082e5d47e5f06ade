/*-------------------------------------------------------------------------
 *
 * order.h
 *	  The commit order: in which order entries take effect on a node, and whether a session or
 *	  the applier is next.
 *
 * A replicated transaction becomes an entry of the log.  Its session has written the rows already,
 * and registers a pending commit: it commits when its entry is committed and all earlier entries
 * are visible here, and not otherwise.  The applier executes all other entries.
 *
 * Transactions that were pending together have had their locks at the same time, so their order
 * does not matter.  The leader makes a commit group of them.  Their sessions commit one at a time,
 * but as they get a processor; an applier makes a commit group visible at once.  So of any two MVCC
 * snapshots, on any nodes, one contains the other.
 *
 *	  session                                   node worker
 *	  NONE -- begin --> QUEUED ---- placed ---> PLACED -- committed --> AGREED
 *	   ^                  '- refused -> VOID <- replaced -'               |
 *	   |------ withdraw -----------------'                                |
 *	   '------ finish (the transaction is visible) -----------------------'
 *
 * If a transaction aborts although its entry may be committed, its pending commit becomes an
 * orphan, and the applier executes the entry.  Meanwhile other sessions can change the rows that
 * the transaction had locked.  So an orphan raises the write fence, which every pending commit must
 * pass.  The fence is lifted when the orphan's effects are visible, but not for transactions that
 * had written before.  One that had only its COMMIT left passes all the same: it could have
 * registered its pending commit then.  On a node that does not lead, the fence is raised.
 *
 * A session does not note in raft.applied that it has committed.  This node's log has the session's
 * xid with its entry instead, and raft_commit_order_recover() finds out from that.
 *
 * This is plain C.  The caller lets in one process at a time, and after each change wakes one
 * that is next.  Transactions are numbered in the order in which they began to write, without a
 * wraparound, also across restarts.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_ORDER_H
#define RAFT_COMMIT_ORDER_H

#include <stddef.h>

#include "raft/core/raft.h"

typedef enum RaftPendingState
{
	RAFT_PENDING_NONE,
	RAFT_PENDING_QUEUED,		/* its entry is on the way to the log */
	RAFT_PENDING_PLACED,		/* its entry is in the log of this node */
	RAFT_PENDING_AGREED,		/* its entry is committed, and takes effect */
	RAFT_PENDING_COVERED,		/* a snapshot has the effects of its entry, or there will be none */
	RAFT_PENDING_VOID			/* its entry is in no log, or never committed */
} RaftPendingState;

typedef struct RaftPendingCommit
{
	RaftPendingState state;
	bool		orphan;			/* its transaction has aborted */
	uint64_t	transaction;
	RaftTerm	term;			/* in which this node, as leader, registered it */
	RaftIndex	index;			/* from PLACED on */
	uint32_t	rank;			/* so many entries of its commit group precede it */
} RaftPendingCommit;

/* Entries in a commit group: each needs a bit in "ahead". */
#define RAFT_COMMIT_GROUP_MAX	64

typedef struct RaftCommitOrder
{
	RaftIndex	visible;		/* entries up to here have taken effect .. */
	uint64_t	ahead;			/* .. and so has entry visible + 1 + n, if bit n is set */
	RaftIndex	ready;			/* entries up to here are committed, and durable here */
	int			committing;		/* the session whose turn it is, or RAFT_NEXT_NONE */

	/* the write fence */
	bool		leads;
	bool		lifted;
	RaftTerm	term;			/* as leader */
	RaftIndex	first;			/* the leader's first entry in that term */
	uint64_t	fence_xid;		/* older transactions cannot pass */
	uint64_t	raises;			/* how often it was raised */
	uint64_t	strict;			/* the last one of them that makes no exceptions */
	uint32_t	orphans;

	uint32_t	queued;			/* number of pending commits in that state */
	uint32_t	sessions;		/* number of slots below */
	uint32_t	end;			/* all from here on are NONE */
	RaftPendingCommit pending[];	/* by session */
} RaftCommitOrder;

extern size_t raft_commit_order_size(uint32_t sessions);

/* Called at server start: the tables say that entries up to "visible" have taken effect. */
extern void raft_commit_order_init(RaftCommitOrder *order, uint32_t sessions, RaftIndex visible);

/* --- which process is next? --- */

#define RAFT_NEXT_NONE		(-1)	/* the next entry is not committed */
#define RAFT_NEXT_APPLIER	(-2)

/* Returns a session that is next, or one of the above. */
extern int	raft_commit_order_next(const RaftCommitOrder *order);

/* Is its entry committed, and is everything before its commit group visible? */
extern bool raft_commit_order_is_next(const RaftCommitOrder *order, uint32_t session);

/* --- the write fence --- */

/* This node leads, and its first entry in this term is at index "first". */
extern void raft_fence_lead(RaftCommitOrder *order, RaftTerm term, RaftIndex first);

/* It does not lead any more. */
extern void raft_fence_depose(RaftCommitOrder *order);

/*
 * The applier lifts the fence when that is possible, or would be if entries up to "visible" were
 * visible.  Before that it commits a transaction of its own, which begins after their effects have
 * become visible: "next" is the number after that.  So an MVCC snapshot with a transaction of that
 * number or a later one has them, too.
 */
extern bool raft_fence_can_lift(const RaftCommitOrder *order);
extern bool raft_fence_could_lift(const RaftCommitOrder *order, RaftIndex visible);
extern void raft_fence_lift(RaftCommitOrder *order, uint64_t next);

/* --- sessions --- */

typedef enum RaftVerdict
{
	RAFT_VERDICT_ACCEPTED,
	RAFT_VERDICT_FENCED,		/* this node does not lead, or does not know its tables yet */
	RAFT_VERDICT_TOO_OLD		/* what the transaction relies on may have changed: retry it */
} RaftVerdict;

/* The MVCC snapshot of a transaction that is not SERIALIZABLE may be of any age. */
#define RAFT_ANY_SNAPSHOT	UINT64_MAX

/* The transaction has locked or changed something, or may have, since the fence was raised. */
#define RAFT_NOT_SINCE		UINT64_MAX

/*
 * What counts at the fence.  "snapshot" is the number of the next transaction when a SERIALIZABLE
 * one took its snapshot.  "since" are the "raises" when the transaction began, with the fence
 * lifted, if they were the same after its last statement.
 */
typedef struct RaftCommitter
{
	uint64_t	transaction;
	uint64_t	snapshot;
	uint64_t	since;
} RaftCommitter;

extern RaftVerdict raft_fence_judge(const RaftCommitOrder *order, const RaftCommitter *committer);

/*
 * Registers a pending commit.  The session must have made every check that can fail, and have found
 * no open pending commit whose transaction has aborted.
 */
extern RaftVerdict raft_pending_begin(RaftCommitOrder *order, uint32_t session,
									  const RaftCommitter *committer);

/*
 * The next session after this one whose entry may still take effect, and that has not withdrawn;
 * RAFT_NEXT_NONE = none.  Begin with RAFT_NEXT_NONE.  If its transaction is neither running nor
 * committed, it has aborted, but has not said so yet.
 */
extern int	raft_pending_next_open(const RaftCommitOrder *order, int session);

/*
 * The session may commit if this returns true: it is next, and no other one is committing.  So
 * commit records are in the order of their visibility, and a crash leaves a state that was visible.
 */
extern bool raft_pending_take_turn(RaftCommitOrder *order, uint32_t session);

/* In its turn: returns "visible", and sets *ahead, as they will be after its commit. */
extern RaftIndex raft_pending_result(const RaftCommitOrder *order, uint32_t session,
									 uint64_t *ahead);

/* The transaction is visible, which ends its turn. */
extern void raft_pending_finish(RaftCommitOrder *order, uint32_t session);

/*
 * The transaction has aborted, or is about to, and still has its locks.  The session may report
 * failure only if its state was VOID.
 */
extern void raft_pending_withdraw(RaftCommitOrder *order, uint32_t session, bool has_locks);

/* --- node worker --- */

/* May the entry be placed in this term?  Otherwise it is VOID; the slot of an orphan is freed. */
extern bool raft_pending_may_place(RaftCommitOrder *order, uint32_t session, RaftTerm term);

/* The entry will follow that of "previous".  Returns false if their commit group is full. */
extern bool raft_pending_join(RaftCommitOrder *order, uint32_t session, uint32_t previous);

/*
 * Returns the xid that this node's log must store with an entry of this session and term; 0 = none.
 * "index" is 0 for an entry that is being placed.  Otherwise the entry has come back from another
 * leader after a truncation, and its session may still be waiting to commit it.
 */
extern uint64_t raft_pending_xid(const RaftCommitOrder *order, uint32_t session, RaftIndex index,
								 RaftTerm term);

extern void raft_pending_placed(RaftCommitOrder *order, uint32_t session, RaftIndex index);
extern void raft_pending_refused(RaftCommitOrder *order, uint32_t session);

/*
 * Entries up to "ready", which is not within a commit group, are committed, and durable here.
 * term_at() returns the term of an entry of the log, or 0 if a snapshot has taken its place.
 */
extern void raft_commit_order_committed(RaftCommitOrder *order, RaftIndex ready,
										RaftTerm (*term_at) (void *log, RaftIndex index),
										void *log);

/*
 * Should the node worker place the entries that are on the way?  While committed ones wait to
 * become visible, it waits until so many have come for each: their sessions need the processors
 * now, and a large batch costs less per entry.
 */
#define RAFT_BATCH_PER_WAITER	3
extern bool raft_commit_order_batch_is_due(const RaftCommitOrder *order);

/* --- applier --- */

/*
 * The last entry that the applier may execute now; visible = none.  Of a commit group it gets what
 * the sessions have left.
 */
extern RaftIndex raft_commit_order_applier_end(const RaftCommitOrder *order);

/*
 * The applier has made entries up to this one visible.  It must have stored the index in
 * raft.applied, even if they had no effects: only entries of sessions may follow the stored index.
 */
extern void raft_commit_order_applied(RaftCommitOrder *order, RaftIndex index);

/* A snapshot up to this entry has replaced this node's tables.  No session may be next. */
extern void raft_commit_order_installed(RaftCommitOrder *order, RaftIndex index);

/* --- after a crash, or for an MVCC snapshot --- */

/*
 * Finds out which entries the tables contain.  Begin with *index and *ahead from raft.applied, and
 * pass the following entries of the log one by one, for as long as this returns true.
 * "has_committed" says that the entry has an xid, and that the tables contain that transaction.
 */
extern bool raft_commit_order_recover(RaftIndex *index, uint64_t *ahead, RaftIndex entry,
									  bool is_grouped, bool has_committed);

#endif							/* RAFT_COMMIT_ORDER_H */
