/*-------------------------------------------------------------------------
 *
 * sequence_use.h
 *	  Tracks whether the current transaction has used replicated sequences, and in which term.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_SEQUENCE_USE_H
#define RAFT_COMMIT_SEQUENCE_USE_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "server/group/group.h"

/*
 * Records, at the transaction's first query, the term in which this node can hand out sequence
 * values, so that COMMIT can detect a change of leader. Call this at the start of each query, after
 * any wait at the write fence.
 */
extern void raft_sequence_use_at_query(void);

/*
 * Records that the transaction is about to write this table.  For a permanent table, unless the write is
 * local, we treat that as a possible use of a sequence, since an identity column gets its values without a
 * call of nextval().
 */
extern void raft_sequence_use_at_write(Oid table);

/*
 * Records that the transaction may call this function, if it is a sequence function; called for
 * every OAT_FUNCTION_EXECUTE event. For nextval() and setval() on a node that cannot hand out
 * replicated sequence values yet, this waits at the write fence or raises an ERROR, unless the
 * transaction is read-only or its writes are local. A follower lets the call proceed if the session
 * has temporary sequences, since the call may be for one of those; for setval() it makes the
 * transaction read-only.
 */
extern void raft_sequence_use_at_call(Oid function);

/*
 * Records that sequence values may have reached the client, because a statement has returned rows.
 * The client could store them through another session even if this transaction never commits, so
 * all replicated commits, of any session, now send the positions of the sequences used here, until
 * one such commit succeeds.
 */
extern void raft_sequence_use_at_output(void);

/*
 * Prepares for raft_sequence_use_at_abort(), so that it need not look at the locks that the transaction
 * has now.  Call this for SAVEPOINT.
 */
extern void raft_sequence_use_at_savepoint(void);

/*
 * Makes later commits of any session send the positions of the sequences that an aborting
 * (sub)transaction has used, because their values may have reached the client before the abort.
 * Does not access the catalogs.
 */
extern void raft_sequence_use_at_abort(void);

/*
 * Returns true if the transaction may have advanced or set replicated sequences, judging by its
 * locks and the functions that it has called.  It then needs a log entry with their positions even
 * if it has changed nothing else.
 */
extern bool raft_sequence_use_exists(void);

/*
 * Appends to "out" the positions of the sequences that this transaction has used, and of those
 * whose values uncommitted transactions have returned to clients. "defines" says that the
 * transaction has executed DDL. Raises an ERROR if the transaction has used sequences and the
 * leader has changed since it began to do so. Returns true if this has taken at least one of the
 * locks of order/commit_locks.h, in which case the caller need not take one.
 */
extern bool raft_sequence_use_encode(RaftGroup *group, StringInfo out, bool defines);

/* Resets the tracking of sequence use, at the end of the transaction. */
extern void raft_sequence_use_forget(void);

/* --- fetched sequences: those whose values a client got from an uncommitted transaction --- */

extern const RaftGroupPart raft_fetched_part;

/*
 * Adds these relation OIDs to the shared list of sequences whose values clients have got from
 * uncommitted transactions, so that the next replicated commit of any session sends their
 * positions. OIDs that are not sequences are ignored later. Does not access the catalogs, and
 * raises no error.
 */
extern void raft_fetched_add(const List *relations);

/*
 * Returns the sorted OIDs that were passed to raft_fetched_add(), in any session, and that no
 * committed transaction has sent yet. Some of them may not be sequences. If there were too many to
 * remember, returns all replicated sequences.
 */
extern List *raft_fetched_list(RaftGroup *group);

/*
 * Called at the end of a transaction. If "has_committed" says that its entry was committed, removes
 * the OIDs that raft_fetched_list() has returned to it from the shared list of sequences whose
 * positions must be sent.
 */
extern void raft_fetched_end(bool has_committed);

#endif							/* RAFT_COMMIT_SEQUENCE_USE_H */
