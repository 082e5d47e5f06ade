/*-------------------------------------------------------------------------
 *
 * order.h
 *	  The order in which entries take effect on a node, and who is next: a session
 *	  of this node, or the applier.
 *
 * A transaction that changes replicated tables becomes an entry of the log.  Its session has made
 * the changes already.  It gives a promise: it commits when its entry is committed and all earlier
 * entries are visible here, and not otherwise.  All other entries are executed by the applier.  So on
 * every node each snapshot shows a prefix of the log.
 *
 *	  session										node worker
 *	  NONE -- give --> GIVEN ------- placed ------> PLACED -- committed --> AGREED
 *	   ^								|-- refused --> VOID <-- replaced --'		 |
 *	   '------ withdraw --------------------------------'						 |
 *	   '------ keep (the transaction is visible) ---------------------------------'
 *
 * If a transaction aborts although its entry may be committed, the promise becomes an orphan, and the
 * applier executes the entry.  Meanwhile others can change the rows that the transaction had locked.  So
 * an orphan closes the gate, through which every promise must go.  It opens again when the orphan's effects
 * are visible, but not for transactions that had written before.  Whoever had done everything before can pass
 * all the same: he could have given his promise then.  A node that does not lead has a closed gate.
 *
 * This is plain C, and the caller must make sure that only one process at a time is in it.  After a change
 * the caller wakes whoever raft_commit_order_next() names.  Transactions are numbered in the order in
 * which they began to write, without a wraparound, also across restarts.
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
	RAFT_PENDING_QUEUED,			/* its entry is on the way to the log */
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
	RaftTerm	term;			/* in which this node gave it, as leader */
	RaftIndex	index;			/* from PLACED on */
} RaftPendingCommit;

typedef struct RaftCommitOrder
{
	RaftIndex	visible;		/* entries up to here have taken effect */
	RaftIndex	ready;			/* entries up to here are committed, and durable here */

	/* the gate */
	bool		leads;
	bool		open;
	RaftTerm	term;			/* as leader */
	RaftIndex	first;			/* the leader's first entry in that term */
	uint64_t	fence_xid;			/* older transactions cannot pass */
	uint64_t	closings;		/* how often it was closed */
	uint64_t	strict;			/* the last one of them that makes no exceptions */
	uint32_t	orphans;

	uint32_t	given;			/* number of promises in that state */
	uint32_t	sessions;		/* number of promises below */
	uint32_t	end;			/* all from here on are NONE */
	RaftPendingCommit pending[];		/* by session */
} RaftCommitOrder;

extern size_t raft_commit_order_size(uint32_t sessions);

/* Call this when the server has started: the tables say that entries up to "visible" have taken effect. */
extern void raft_commit_order_init(RaftCommitOrder *turns, uint32_t sessions, RaftIndex visible);

/* --- whose turn is it? --- */

#define RAFT_NEXT_NOBODY	(-1)	/* the next entry is not committed */
#define RAFT_NEXT_APPLIER	(-2)

/* Who makes the next entry visible: a session, the applier, or nobody yet. */
extern int	raft_commit_order_next(const RaftCommitOrder *turns);

/* Is it this session? */
extern bool raft_commit_order_is_next(const RaftCommitOrder *turns, uint32_t session);

/* --- the gate --- */

/* This node leads, and its first entry in this term is at index "first". */
extern void raft_fence_lead(RaftCommitOrder *turns, RaftTerm term, RaftIndex first);

/* It does not lead any more. */
extern void raft_fence_depose(RaftCommitOrder *turns);

/*
 * The applier opens the gate when it can be opened, or could be if entries up to "visible" were so.  Before that it
 * commits a transaction of its own, which begins after their effects have become visible: "next" is the number after that.  So
 * a snapshot with a transaction of that number or a later one has them, too.
 */
extern bool raft_fence_can_open(const RaftCommitOrder *turns);
extern bool raft_fence_could_open(const RaftCommitOrder *turns, RaftIndex visible);
extern void raft_fence_open(RaftCommitOrder *turns, uint64_t next);

/* --- sessions --- */

typedef enum RaftVerdict
{
	RAFT_VERDICT_ACCEPTED,
	RAFT_VERDICT_CLOSED,		/* this node does not lead, or does not know its tables yet */
	RAFT_VERDICT_TOO_OLD		/* others may have changed what the transaction relies on: it must be repeated */
} RaftVerdict;

/* The snapshot of a transaction that is not SERIALIZABLE may be of any age. */
#define RAFT_ANY_SNAPSHOT	UINT64_MAX

/* The transaction has locked or changed something after the gate was closed, or perhaps. */
#define RAFT_NOT_SINCE		UINT64_MAX

/*
 * What counts at the gate.  "snapshot" is the number of the next transaction when a SERIALIZABLE one took its snapshot.
 * "since" are the "closings" when the transaction began, with an open gate, if they were the same after its last statement.
 */
typedef struct RaftCommitter
{
	uint64_t	transaction;
	uint64_t	snapshot;
	uint64_t	since;
} RaftCommitter;

extern RaftVerdict raft_fence_judge(const RaftCommitOrder *turns, const RaftCommitter *committer);

/*
 * Gives a promise.  The session must have made every check that can fail, and have found no open promise whose
 * transaction has aborted.
 */
extern RaftVerdict raft_pending_begin(RaftCommitOrder *turns, uint32_t session, const RaftCommitter *committer);

/*
 * The next session after this one whose entry may still take effect, and that has not withdrawn; RAFT_NEXT_NOBODY =
 * none.  Begin with RAFT_NEXT_NOBODY.  If its transaction is neither running nor committed, it has aborted, but has not said so yet.
 */
extern int	raft_pending_next_open(const RaftCommitOrder *turns, int session);

/* The transaction is visible.  It must have been the session's turn. */
extern void raft_pending_finish(RaftCommitOrder *turns, uint32_t session);

/*
 * The transaction has aborted, or is about to, and still has its locks.  The client may be told that it failed only if
 * the promise was VOID.
 */
extern void raft_pending_withdraw(RaftCommitOrder *turns, uint32_t session, bool has_locks);

/* --- node worker --- */

/* May the entry be placed in this term?  Otherwise the promise is VOID, or free if it was an orphan. */
extern bool raft_pending_may_place(RaftCommitOrder *turns, uint32_t session, RaftTerm term);
extern void raft_pending_placed(RaftCommitOrder *turns, uint32_t session, RaftIndex index);
extern void raft_pending_refused(RaftCommitOrder *turns, uint32_t session);

/*
 * Entries up to "ready" are committed, and durable here.  term_at() returns the term of an entry
 * of the log, or 0 if a snapshot has taken its place.
 */
extern void raft_commit_order_committed(RaftCommitOrder *turns, RaftIndex ready,
								 RaftTerm (*term_at) (void *log, RaftIndex index), void *log);

/*
 * Should the node worker place the entries that are on the way?  While committed ones wait for their turn, it
 * waits until so many have come for each: their sessions need the processors now, and a large batch costs everybody less.
 */
#define RAFT_BATCH_PER_WAITER	3
extern bool raft_commit_order_batch_is_due(const RaftCommitOrder *turns);

/* --- applier --- */

/* The last entry that the applier may execute now; visible = none. */
extern RaftIndex raft_commit_order_applier_end(const RaftCommitOrder *turns);

/* The applier has made entries up to this one visible. */
extern void raft_commit_order_applied(RaftCommitOrder *turns, RaftIndex index);

/* A copy of another node's tables, up to this entry, has replaced those of this node.  No session may have the turn. */
extern void raft_commit_order_installed(RaftCommitOrder *turns, RaftIndex index);

#endif							/* RAFT_COMMIT_ORDER_H */
