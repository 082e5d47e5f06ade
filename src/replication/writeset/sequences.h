/*-------------------------------------------------------------------------
 *
 * sequences.h
 *	  Sequences of replicated tables: no node hands out a value of a committed row again.
 *
 * "Their sequences" are those of raft_defaults_sequences().
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_SEQUENCES_H
#define RAFT_WRITESET_SEQUENCES_H

#include "raft_pg.h"

#include "lib/stringinfo.h"

/* --- sessions --- */

/*
 * The session is about to take values from sequences.  Discards those that it has cached during an
 * earlier leadership of this node (CACHE): another leader may have used them since.
 */
extern void raft_sequences_renew_cache(void);

/* It is about to write this table, and so perhaps to take values from its sequences. */
extern void raft_sequences_note_write(Oid table);

/* The session is about to call setval().  Raises ERROR 25006 if that could do harm here. */
extern void raft_sequences_note_setval(void);

/* Has the current transaction called setval()?  Forgotten at its end. */
extern bool raft_sequences_were_set(void);
extern void raft_sequences_forget(void);

/*
 * Appends the position of each sequence that the transaction has set, or whose table it has
 * written, as a segment.  Call it together with raft_writeset_encode().
 */
extern void raft_sequences_encode(StringInfo out);

/* --- the applier --- */

/*
 * Advances a local sequence to where the leader's transaction left it.  Raises ERROR 42P01 if it
 * does not exist, and 55R02 if its definition differs.
 */
extern void raft_sequence_apply(const char *data, Size size);

/* Skips values of all replicated sequences, since an earlier leader may have handed them out. */
extern void raft_sequences_skip(int values);

#endif							/* RAFT_WRITESET_SEQUENCES_H */
