/*-------------------------------------------------------------------------
 *
 * commit.h
 *	  Makes the COMMIT of a replicated transaction wait until a majority has its write set.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_COMMIT_H
#define RAFT_COMMIT_H

#include "raft_pg.h"

#include "access/xact.h"
#include "nodes/nodes.h"
#include "replication/catalog/entry.h"
#include "replication/order/order_shmem.h"

/*
 * The transaction callback of this module (see RegisterXactCallback()), called from hooks.c. At
 * XACT_EVENT_PRE_COMMIT it proposes the transaction as a log entry, if there is anything to
 * replicate, and waits until that entry is committed. Other nodes then apply the entry whatever
 * happens here, so nothing that can fail should run after this callback.
 */
extern void raft_commit_xact_event(XactEvent event);

/*
 * Records that the current transaction may send a notification. If the transaction needs a log
 * entry, its COMMIT then fails before proposing the entry if the NOTIFY queue is nearly full.
 */
extern void raft_commit_note_notify(void);

/*
 * Flushes the WAL up to this session's last commit if the statement is VACUUM or ANALYZE and the
 * database is replicated, so that VACUUM can mark the pages of that commit all-visible. Called
 * before each utility statement.
 */
extern void raft_commit_before_statement(const Node *statement);

/*
 * Does steps 1 to 4 of a commit (see commit.c) for a statement of two-phase commit.  committer->kind says
 * which statement it is.  Call this just before raft_commit_xact_event() gets XACT_EVENT_PRE_COMMIT or
 * XACT_EVENT_PRE_PREPARE, while holding a commit lock.  "has_ddl" keeps the entry out of commit groups.
 * "padding" is as for raft_proposals_put_waiting().
 *
 * Returns the index of the entry, or of a later one in its commit group.  From then until the
 * transaction ends, interrupts are held, and any error is FATAL 08007, by a callback that stays on
 * top of error_context_stack.  An ERROR means that the entry will never take effect.
 */
extern RaftIndex raft_commit_propose(RaftGroup *group, const RaftCommitter *committer,
									 const StringInfoData *entry, uint32 padding, bool has_ddl);

/* Returns true if the current transaction may have to commit through the log. */
extern bool raft_commit_needs_entry(void);

/*
 * Makes all errors from now on FATAL, with SQLSTATE 08007, which says that the transaction's
 * outcome is unknown.  On a single server, only a lost connection means that.  After an ERROR, drivers
 * and transaction managers assume a rollback.
 */
extern void raft_commit_begin_unknown_outcome(void);

/*
 * Undoes raft_commit_begin_unknown_outcome(), once it is certain whether the transaction takes effect.
 * Does nothing unless that function has installed the topmost error context callback.
 */
extern void raft_commit_end_unknown_outcome(void);

/* --- encode.c --- */

/*
 * Encodes the transaction's changes into "stream", in the order of segments that catalog/entry.h
 * prescribes.  Returns NULL if the transaction turns out to need no entry.  Otherwise returns the Raft
 * group, holding a lock that prevents a Raft snapshot from being installed until the transaction ends
 * (order/commit_locks.h).  "catalogs" are the catalog changes that were not streamed.
 */
extern RaftGroup *raft_commit_encode(RaftStream *stream, const RaftChanges *catalogs);

/*
 * If another group has changed the roles since this group's last transaction, appends a segment
 * that keeps the entry from becoming visible on any server before that change.
 */
extern void raft_commit_encode_roles_index(RaftGroup *group, StringInfo out);

/* Returns true if the transaction may have changed replicated tables, definitions or roles. */
extern bool raft_commit_has_changes(void);

#endif							/* RAFT_COMMIT_H */
