/*-------------------------------------------------------------------------
 *
 * sequences.h
 *	  Replicates sequences, so that no node hands out a value of a committed transaction again.
 *
 * The "position" of a sequence is its last_value and is_called.  Temporary and unlogged sequences
 * are not replicated, like the rows of such tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEQUENCES_H
#define RAFT_WRITESET_SEQUENCES_H

#include "raft_pg.h"

#include "commands/sequence.h"
#include "lib/stringinfo.h"

/* --- sessions --- */

/*
 * Returns the sorted OIDs of the permanent sequences that the current transaction has used, for
 * example by nextval(), setval() or currval().
 */
extern List *raft_sequences_locked(void);

/* Returns the relpersistence of a sequence, or 0 if the relation is gone or is not a sequence. */
extern char raft_sequence_persistence(Oid sequence);

/*
 * Returns the OIDs of all permanent sequences, except those owned by a table in raft.tables, which
 * each node advances itself when it executes commands.
 */
extern List *raft_sequences_all(void);

/* Returns true if this session has a temporary sequence. */
extern bool raft_sequences_any_temporary(void);

/* Returns true if any sequence in the database has a CACHE of more than one value. */
extern bool raft_sequences_any_cached(void);

/*
 * Appends a segment with the position (last_value and is_called) of each permanent sequence in
 * "locked" and "others".  Call this right before the commit: it may wait for other commits, and
 * makes others wait for ours.  Returns true if it has taken a commit lock (order/commit_locks.h).
 *
 * "locked" is the result of raft_sequences_locked(), and were_set says that setval() may have
 * moved these sequences back.  "others" has the OIDs of relations that other transactions have
 * used; all but permanent sequences are ignored.  "defines" says that the transaction has executed
 * DDL, and so may have dropped or restarted a sequence; it then waits for the commits of other
 * sessions that send the positions of their "others".
 */
extern bool raft_sequences_encode(StringInfo out, const List *locked, const List *others,
								  bool were_set, bool defines);

/* --- the applier --- */

/*
 * Reads the data of a RAFT_SEGMENT_SEQUENCE.  Returns the sequence's OID, and stores last_value
 * and is_called in *value.
 */
extern Oid	raft_sequence_decode(const char *data, Size size, FormData_pg_sequence_data *value);

/*
 * Applies a RAFT_SEGMENT_SEQUENCE: moves the sequence to the position that the leader has sent.
 * It is moved back only if the leader's sequence may have moved back, as by setval(), RESTART or
 * CYCLE.
 *
 * is_proposer says that this node proposed the entry, and still leads in the entry's term.
 * Nothing is done then, unless the transaction created or rewrote the sequence.  will_prepare
 * says that the current transaction will be prepared, so that a rollback must undo a restart.
 *
 * Raises ERROR 55R02 if the sequence does not exist, or if the position is outside its bounds.
 * But a position that was sent on behalf of another transaction is just ignored in these cases.
 *
 * A mere advance may only be noted in *positions.  The caller must pass that list to
 * raft_sequences_store_deferred() before the commit, and before anything else uses the sequence.
 */
extern void raft_sequence_apply(const char *data, Size size, bool is_proposer, bool will_prepare,
								List **positions);
extern void raft_sequences_store_deferred(List **positions);

/*
 * Advances each sequence of raft_sequences_all() by SEQUENCE_GAP values, except those that have
 * no more than that left.  A new leader does so, since an earlier leader may have handed out these
 * values without replicating the sequence's position.
 */
extern void raft_sequences_skip(void);

/*
 * Returns true if a rollback undoes the position in this RAFT_SEGMENT_SEQUENCE, because the
 * transaction has created or restarted the sequence.
 */
extern bool raft_sequence_is_transactional(const char *data, Size size);

#endif							/* RAFT_WRITESET_SEQUENCES_H */
