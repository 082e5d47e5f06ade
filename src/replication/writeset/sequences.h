/*-------------------------------------------------------------------------
 *
 * sequences.h
 *	  Positions of sequences: no node hands out a value of a committed transaction again.
 *
 * Temporary and unlogged sequences are local, like the rows of such tables.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEQUENCES_H
#define RAFT_WRITESET_SEQUENCES_H

#include "raft_pg.h"

#include "commands/sequence.h"
#include "lib/stringinfo.h"

/* --- sessions --- */

/* The replicated sequences that the current transaction has moved or read: sorted OIDs. */
extern List *raft_sequences_locked(void);

/* The OIDs of all replicated sequences, except those from which commands take values. */
extern List *raft_sequences_all(void);

/* Has this session a temporary sequence?  Has any sequence a CACHE? */
extern bool raft_sequences_any_temporary(void);
extern bool raft_sequences_any_cached(void);

/*
 * Appends a segment with the position of each of these sequences.  Call it right before the commit:
 * it may wait for other commits, and they for ours.  Returns true if it has taken a commit lock.
 *
 * own: the result of raft_sequences_locked().  were_set: setval() may have moved those back.
 * others: OIDs that other transactions have used; any but replicated sequences are ignored.
 * defines: the transaction has DDL.
 */
extern bool raft_sequences_encode(StringInfo out, const List *own, const List *others,
								  bool were_set, bool defines);

/* --- the applier --- */

/* Reads such a segment: returns the OID of the sequence, and stores its position. */
extern Oid	raft_sequence_decode(const char *data, Size size, FormData_pg_sequence_data *value);

/*
 * Moves a sequence to where the leader's transaction left it.  is_own: this node is still that
 * leader.  Raises ERROR 55R02 if the sequence does not exist, or if its definition differs.
 */
extern void raft_sequence_apply(const char *data, Size size, bool is_own);

/* Skips values of all replicated sequences, since an earlier leader may have handed them out. */
extern void raft_sequences_skip(int values);

#endif							/* RAFT_WRITESET_SEQUENCES_H */
