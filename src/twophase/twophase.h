/*-------------------------------------------------------------------------
 *
 * twophase.h
 *	  The entry points of replicated two-phase commit for hooks.c and init.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TWOPHASE_H
#define RAFT_TWOPHASE_H

#include "raft_pg.h"

#include "access/xact.h"
#include "executor/execdesc.h"
#include "replication/order/twophase_hooks.h"
#include "util/utility_handler.h"

extern const RaftGroupPart raft_twophase_part;
extern const RaftTwoPhaseHooks raft_twophase_callbacks;
extern const RaftInDoubtHooks raft_in_doubt_callbacks;

/* Returns true for COMMIT PREPARED and ROLLBACK PREPARED. */
extern bool raft_is_decision(const Node *statement);

/*
 * Raises ERROR 55006 if dropping this table of raft_pg, or for InvalidOid the extension, would lose
 * prepared transactions.
 */
extern void raft_twophase_check_drop(Oid table);

/*
 * The utility handler.  It notes the three statements of two-phase commit, and in a replicated database
 * does not pass COMMIT PREPARED and ROLLBACK PREPARED on to PostgreSQL.  Other statements may wait at a
 * fallback table lock.
 */
extern void raft_twophase_utility(const RaftUtility *call);

/*
 * The transaction callback, which executes the statement that raft_twophase_utility() has noted.  It must
 * precede raft_commit_xact_event().
 */
extern void raft_twophase_xact_event(XactEvent event);

/*
 * Lets a query wait for the prepared transactions whose row locks this leader cannot know, and may
 * then renew its snapshot.  Raises ERROR 40001 instead if it might conflict with one under
 * SERIALIZABLE, and 55P03 for NOWAIT.  The arguments are those of ExecutorStart().
 */
extern void raft_fallback_locks_before_query(QueryDesc *query, int eflags);

#endif							/* RAFT_TWOPHASE_H */
