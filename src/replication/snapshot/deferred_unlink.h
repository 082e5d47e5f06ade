/*-------------------------------------------------------------------------
 *
 * deferred_unlink.h
 *	  Defers the unlinking of relation files while a session, such as one that sends a Raft
 *	  snapshot, still reads the database as of an earlier moment.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SNAPSHOT_DEFERRED_UNLINK_H
#define RAFT_SNAPSHOT_DEFERRED_UNLINK_H

#include "raft_pg.h"

#include "access/xact.h"
#include "server/group/group.h"

/*
 * Registers this session as a reader of old relation files.  Until raft_deferred_unlink_release(),
 * a transaction that drops, truncates or rewrites a relation of this database keeps the old file at
 * its commit, for the applier to unlink later.  Waits for the transactions that are already
 * committing and will unlink files.  Does nothing if the session is registered already.
 */
extern void raft_deferred_unlink_request(void);

/*
 * Undoes raft_deferred_unlink_request(), and wakes the applier, which unlinks the old relation
 * files unless another session still needs them.  Does nothing if this session has made no request.
 */
extern void raft_deferred_unlink_release(void);

/*
 * Returns true if another session needs the files of dropped or rewritten relations to be kept,
 * that is, has called raft_deferred_unlink_request().  Never waits.
 */
extern bool raft_deferred_unlink_has_readers(void);

/*
 * Returns true if the applier has been asked to look for old relation files that it can unlink.  It
 * should then call raft_deferred_unlink_perform(), which clears the request.
 */
extern bool raft_deferred_unlink_is_due(RaftGroup *group);

/*
 * Schedules the old relation files that are listed in raft.deferred_unlinks to be unlinked when the
 * applier's current transaction commits, and deletes their rows.  Keeps files and rows while a
 * session needs old files (raft_deferred_unlink_request()).  In either case, clears the flag that
 * raft_deferred_unlink_is_due() tests.
 */
extern void raft_deferred_unlink_perform(RaftGroup *group);

/*
 * Unlinks the files that an interrupted Raft snapshot has left, since a node that is joining has no applier
 * to do so.  Then arranges for the files that this process creates to be unlinked after a crash, unless
 * their transaction has committed.  The snapshot worker calls this outside a transaction, while it prevents
 * the applier from running.
 */
extern void raft_deferred_unlink_track_new_files(RaftGroup *group);

/*
 * Transaction callback that prevents a commit from unlinking relation files while another session may still
 * read them (raft_deferred_unlink_request()), and lists the files in raft.deferred_unlinks for the applier
 * to unlink later.  hooks.c calls it after all callbacks that may drop files.
 */
extern void raft_deferred_unlink_xact_event(XactEvent event);

/*
 * Asks this database's applier, if it has one, to unlink the old relation files that are listed in
 * raft.deferred_unlinks.  The applier leaves them while a session still needs them.
 */
extern void raft_deferred_unlink_wake(void);

#endif							/* RAFT_SNAPSHOT_DEFERRED_UNLINK_H */
