/*-------------------------------------------------------------------------
 *
 * sequences.h
 *	  The sequences from which replicated tables get values: no value of a committed row is given out again, on any
 *	  node.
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
 * This session is about to take values from sequences.  Forgets those that it has kept from an earlier leadership of this
 * node (CACHE): others may have used them since.
 */
extern void raft_sequences_renew_cache(void);

/* It is about to write this table, and so perhaps to take values from its sequences. */
extern void raft_sequences_note_write(Oid table);

/* This session is about to call setval().  Raises ERROR 25006 if that could do harm on this node. */
extern void raft_sequences_note_setval(void);

/* Has the current transaction called setval()?  Forgotten at its end. */
extern bool raft_sequences_were_set(void);
extern void raft_sequences_forget(void);

/*
 * Appends a segment with the position of each sequence of the tables to which the current transaction has written rows, and
 * of those that it has set itself.  Call it where raft_writeset_encode() is called.
 */
extern void raft_sequences_encode(StringInfo out);

/* --- the applier --- */

/*
 * Moves a sequence of this node to where another node's transaction has left it.  Raises ERROR 42P01 if it does not exist
 * here, and 55R02 if it is defined otherwise.
 */
extern void raft_sequence_apply(const char *data, Size size);

/* Skips values of all sequences of replicated tables, since an earlier leader may have given them out. */
extern void raft_sequences_skip(int values);

#endif							/* RAFT_WRITESET_SEQUENCES_H */
