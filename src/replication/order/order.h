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
 * the caller wakes whoever raft_turn_holder() names.  Transactions are numbered in the order in
 * which they began to write, without a wraparound, also across restarts.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TURN_H
#define RAFT_TURN_H

#include <stddef.h>

#include "raft/core/raft.h"

typedef enum RaftPromiseState
{
	RAFT_PROMISE_NONE,
	RAFT_PROMISE_GIVEN,			/* its entry is on the way to the log */
	RAFT_PROMISE_PLACED,		/* its entry is in the log of this node */
	RAFT_PROMISE_AGREED,		/* its entry is committed, and takes effect */
	RAFT_PROMISE_COVERED,		/* a snapshot has the effects of its entry, or there will be none */
	RAFT_PROMISE_VOID			/* its entry is in no log, or never committed */
} RaftPromiseState;

typedef struct RaftPromise
{
	RaftPromiseState state;
	bool		orphan;			/* its transaction has aborted */
	uint64_t	transaction;
	RaftTerm	term;			/* in which this node gave it, as leader */
	RaftIndex	index;			/* from PLACED on */
} RaftPromise;

typedef struct RaftTurns
{
	RaftIndex	visible;		/* entries up to here have taken effect */
	RaftIndex	ready;			/* entries up to here are committed, and durable here */

	/* the gate */
	bool		leads;
	bool		open;
	RaftTerm	term;			/* as leader */
	RaftIndex	first;			/* the leader's first entry in that term */
	uint64_t	floor;			/* older transactions cannot pass */
	uint64_t	closings;		/* how often it was closed */
	uint64_t	strict;			/* the last one of them that makes no exceptions */
	uint32_t	orphans;

	uint32_t	given;			/* number of promises in that state */
	uint32_t	sessions;		/* number of promises below */
	uint32_t	end;			/* all from here on are NONE */
	RaftPromise promise[];		/* by session */
} RaftTurns;

extern size_t raft_turns_size(uint32_t sessions);

/* Call this when the server has started: the tables say that entries up to "visible" have taken effect. */
extern void raft_turns_init(RaftTurns *turns, uint32_t sessions, RaftIndex visible);

/* --- whose turn is it? --- */

#define RAFT_TURN_NOBODY	(-1)	/* the next entry is not committed */
#define RAFT_TURN_APPLIER	(-2)

/* Who makes the next entry visible: a session, the applier, or nobody yet. */
extern int	raft_turn_holder(const RaftTurns *turns);

/* Is it this session? */
extern bool raft_turn_is_of(const RaftTurns *turns, uint32_t session);

/* --- the gate --- */

/* This node leads, and its first entry in this term is at index "first". */
extern void raft_gate_lead(RaftTurns *turns, RaftTerm term, RaftIndex first);

/* It does not lead any more. */
extern void raft_gate_depose(RaftTurns *turns);

/*
 * The applier opens the gate when it can be opened, or could be if entries up to "visible" were so.  Before that it
 * commits a transaction of its own, which begins after their effects have become visible: "next" is the number after that.  So
 * a snapshot with a transaction of that number or a later one has them, too.
 */
extern bool raft_gate_can_open(const RaftTurns *turns);
extern bool raft_gate_could_open(const RaftTurns *turns, RaftIndex visible);
extern void raft_gate_open(RaftTurns *turns, uint64_t next);

/* --- sessions --- */

typedef enum RaftVerdict
{
	RAFT_VERDICT_GIVEN,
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
typedef struct RaftPasser
{
	uint64_t	transaction;
	uint64_t	snapshot;
	uint64_t	since;
} RaftPasser;

extern RaftVerdict raft_gate_judge(const RaftTurns *turns, const RaftPasser *passer);

/*
 * Gives a promise.  The session must have made every check that can fail, and have found no open promise whose
 * transaction has aborted.
 */
extern RaftVerdict raft_promise_give(RaftTurns *turns, uint32_t session, const RaftPasser *passer);

/*
 * The next session after this one whose entry may still take effect, and that has not withdrawn; RAFT_TURN_NOBODY =
 * none.  Begin with RAFT_TURN_NOBODY.  If its transaction is neither running nor committed, it has aborted, but has not said so yet.
 */
extern int	raft_promise_next_open(const RaftTurns *turns, int session);

/* The transaction is visible.  It must have been the session's turn. */
extern void raft_promise_keep(RaftTurns *turns, uint32_t session);

/*
 * The transaction has aborted, or is about to, and still has its locks.  The client may be told that it failed only if
 * the promise was VOID.
 */
extern void raft_promise_withdraw(RaftTurns *turns, uint32_t session, bool has_locks);

/* --- node worker --- */

/* May the entry be placed in this term?  Otherwise the promise is VOID, or free if it was an orphan. */
extern bool raft_promise_may_place(RaftTurns *turns, uint32_t session, RaftTerm term);
extern void raft_promise_placed(RaftTurns *turns, uint32_t session, RaftIndex index);
extern void raft_promise_refused(RaftTurns *turns, uint32_t session);

/*
 * Entries up to "ready" are committed, and durable here.  term_at() returns the term of an entry
 * of the log, or 0 if a snapshot has taken its place.
 */
extern void raft_turns_committed(RaftTurns *turns, RaftIndex ready,
								 RaftTerm (*term_at) (void *log, RaftIndex index), void *log);

/*
 * Should the node worker place the entries that are on the way?  While committed ones wait for their turn, it
 * waits until so many have come for each: their sessions need the processors now, and a large batch costs everybody less.
 */
#define RAFT_BATCH_PER_TURN	3
extern bool raft_turns_batch_is_due(const RaftTurns *turns);

/* --- applier --- */

/* The last entry that the applier may execute now; visible = none. */
extern RaftIndex raft_turns_applier_end(const RaftTurns *turns);

/* The applier has made entries up to this one visible. */
extern void raft_turns_applied(RaftTurns *turns, RaftIndex index);

/* A copy of another node's tables, up to this entry, has replaced those of this node.  No session may have the turn. */
extern void raft_turns_installed(RaftTurns *turns, RaftIndex index);

#endif							/* RAFT_TURN_H */
