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
#include "server/group/group.h"

/* A query begins, after any wait at the write fence. */
extern void raft_taken_note_query(void);

/* The session is about to write this table, which may have an identity column. */
extern void raft_taken_note_write(Oid table);

/* It may call this function.  For nextval() and setval(), waits at the write fence, or fails. */
extern void raft_taken_note_call(Oid function);

/*
 * Values may have reached the client: a statement has returned rows, or a (sub)transaction aborts,
 * perhaps in the middle of one.  Other sessions' commits must cover them from now on.
 */
extern void raft_taken_note_output(void);
extern void raft_taken_note_abort(void);

/* Must the transaction reach a quorum for its sequences, even if it has changed nothing else? */
extern bool raft_taken_exists(void);

/*
 * Appends their positions, and those of raft_fetched_list().  defines: the transaction has
 * DDL.  Raises an ERROR if another leader may have handed out its values.  Returns true if it has
 * taken a commit lock (order/commit_locks.h).
 */
extern bool raft_taken_encode(RaftGroup *group, StringInfo out, bool defines);

/* The transaction has ended. */
extern void raft_taken_forget(void);

/* --- sequences whose values have left a transaction that has not committed --- */

extern const RaftGroupPart raft_fetched_part;

/* Adds these OIDs, which need not all be of sequences.  Uses no catalog, and raises no error. */
extern void raft_fetched_add(const List *relations);

/* Returns the OIDs whose positions the current transaction must send, if they are of sequences. */
extern List *raft_fetched_list(RaftGroup *group);

/* The transaction has ended.  If its entry has committed, removes what it has sent. */
extern void raft_fetched_end(bool has_committed);

#endif							/* RAFT_COMMIT_TAKEN_H */
