/*-------------------------------------------------------------------------
 *
 * local.h
 *	  What the current transaction has done that its entry does not show.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_LOCAL_H
#define RAFT_COMMIT_LOCAL_H

#include "raft_pg.h"

#include "nodes/nodes.h"

/* A session is about to write a table, or to execute this utility statement. */
extern void raft_local_note_write(void);
extern void raft_local_note_statement(Node *statement);

/* Has a statement tried to write any table, even if it found no row? */
extern bool raft_local_has_tried_writing(void);

/* Has the transaction sent notifications?  The second function notes calls of pg_notify(). */
extern bool raft_local_has_notified(void);
extern void raft_local_note_call(Oid function);

/* The transaction has ended. */
extern void raft_local_forget(void);

#endif							/* RAFT_COMMIT_LOCAL_H */
