/*-------------------------------------------------------------------------
 *
 * unseen.h
 *	  Writes that no capture trigger has seen.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_UNSEEN_H
#define RAFT_WRITESET_UNSEEN_H

#include "raft_pg.h"

#include "access/xact.h"
#include "catalog/objectaccess.h"
#include "utils/relcache.h"

/* Counts one row that a capture trigger has seen. */
extern void raft_unseen_count(Oid table);

/* Notes that the table has been emptied, after which PostgreSQL counts its rows from zero. */
extern void raft_unseen_note_emptied(Oid table);

/* Has the trigger yet to see a row that was written in this table? */
extern bool raft_unseen_exist(Relation table);

/* Has the transaction written any row of this relation, apart from aborted subtransactions? */
extern bool raft_unseen_is_written(Oid relation);

/*
 * Returns the OIDs of the system catalogs that the transaction has written.  Returns NIL unless
 * this process must replicate that.  Call it at the top level of the transaction.
 */
extern List *raft_unseen_catalogs(void);

/*
 * Notes that a table now has the file of another one, so that the rows written there are its own.
 */
extern void raft_unseen_follow_file(Oid holder, Oid table);

/* Has the transaction written something permanent that its entry will not contain? */
extern bool raft_unseen_has_local(void);

/* Has the transaction changed raft_pg.local_writes after its first write? */
extern bool raft_unseen_has_switched(void);

/* Raises ERROR 0A000 if a statement is about to write a system table that we cannot replicate. */
extern void raft_unseen_check_write(Oid relation);

/*
 * For hooks.c.  Call the first one before and after each statement.  At XACT_EVENT_PRE_COMMIT, the
 * last one completes the write set, or raises an ERROR.
 */
extern void raft_unseen_note(bool may_write);
extern void raft_unseen_object_access(ObjectAccessType access, Oid object_id);
extern void raft_unseen_xact_event(XactEvent event);

#endif							/* RAFT_WRITESET_UNSEEN_H */
