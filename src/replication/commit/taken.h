/*-------------------------------------------------------------------------
 *
 * taken.h
 *	  Has the current transaction taken values from sequences, and under which leader?
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_TAKEN_H
#define RAFT_COMMIT_TAKEN_H

#include "raft_pg.h"

#include "lib/stringinfo.h"

/* A query begins, after any wait at the write fence. */
extern void raft_taken_note_query(void);

/* The session is about to write this table, which may have an identity column. */
extern void raft_taken_note_write(Oid table);

/* It may call this function.  For nextval() and setval(), waits at the write fence, or fails. */
extern void raft_taken_note_call(Oid function);

/*
 * Values may have reached the client: a statement has returned rows, or a (sub)transaction aborts,
 * perhaps in the middle of one.  Other sessions' commits must cover them from now on (fetched.h).
 */
extern void raft_taken_note_output(void);
extern void raft_taken_note_abort(void);

/* Must the transaction reach a quorum for its sequences, even if it has changed nothing else? */
extern bool raft_taken_exists(void);

/*
 * Appends their positions, and those of the sequences in fetched.h.  defines: the transaction has
 * DDL.  Raises an ERROR if another leader may have handed out its values.
 */
extern void raft_taken_encode(StringInfo out, bool defines);

/* The transaction has ended. */
extern void raft_taken_forget(void);

#endif							/* RAFT_COMMIT_TAKEN_H */
