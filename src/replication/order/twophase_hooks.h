/*-------------------------------------------------------------------------
 *
 * twophase_hooks.h
 *	  The callbacks by which the lower layers reach src/twophase.  hooks.c sets the pointers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_TWOPHASE_HOOKS_H
#define RAFT_ORDER_TWOPHASE_HOOKS_H

#include "server/group/group.h"
#include "access/htup.h"
#include "lib/stringinfo.h"
#include "utils/snapshot.h"

struct RaftBatch;
struct RaftBatchRun;
struct RaftSegment;
struct RaftSegments;

typedef struct RaftTwoPhaseHooks
{
	/* Applies an entry whose first segment is a RAFT_SEGMENT_PREPARE or RAFT_SEGMENT_DECISION. */
	void		(*apply) (struct RaftBatchRun *run, struct RaftSegments *rest,
						  const struct RaftSegment *first);

	/*
	 * Completes the last applied entry, whose session may have failed just after its commit.  The
	 * applier calls this in the transaction that loads its state.
	 */
	void		(*complete_entry) (RaftGroup *group, RaftIndex index);

	/*
	 * The applier calls these outside a transaction; review_locks when it wakes up, and after each
	 * batch.  If before_lifting_fence returns false, the fence must stay raised.
	 */
	void		(*before_batch) (RaftGroup *group, const struct RaftBatch *batch);
	void		(*review_locks) (RaftGroup *group);
	bool		(*before_lifting_fence) (RaftGroup *group);
	void		(*before_suspending) (void);

	/* The snapshot worker calls this before its transaction. */
	void		(*before_install) (RaftGroup *group);

	/* Returns true if the applier has session locks on behalf of prepared transactions. */
	bool		(*applier_keeps_locks) (void);

	/*
	 * Returns true if another local prepared transaction has changed this row, so that the applier
	 * must skip it and find an equal one.
	 */
	bool		(*row_is_taken) (HeapTupleHeader row);

	/*
	 * The launcher calls this if a prepared transaction blocks the applier.  Returns true if
	 * canceling the applier may help.
	 */
	bool		(*unblock_applier) (RaftGroup *group);
} RaftTwoPhaseHooks;

/*
 * Callbacks for an administrator's operations, such as leaving a group or dropping a database.  They must
 * be called in a transaction.
 */
typedef struct RaftInDoubtHooks
{
	/* Raises ERROR 55006, "cannot <action>", if raft.in_doubt has rows.  "hint" may be NULL. */
	void		(*require_none) (const char *action, const char *hint);

	/* Returns true if a transaction in raft.in_doubt has DDL. */
	bool		(*has_ddl) (void);

	/*
	 * Returns true if a prepared transaction, or an applier in its place, has locks in a database.
	 */
	bool		(*has_locks_in) (Oid database);

	/*
	 * Rolls back the local prepared transactions of a node that does not run.  The transactions
	 * stay in raft.in_doubt, and so remain prepared for the group.
	 */
	void		(*release_local_prepared) (void);

	/*
	 * Like release_local_prepared, but also deletes the transactions from this node's
	 * raft.in_doubt, each with a WARNING.
	 */
	void		(*discard) (void);

	/*
	 * Rolls back all of PostgreSQL's prepared transactions in a database that is to be dropped,
	 * replicated or not.
	 */
	void		(*roll_back_all) (void);

	/*
	 * Appends to an array of uint64 the ids, as SQL sees them, of the transactions that are
	 * prepared according to an MVCC snapshot, and of their subtransactions.  Needs SQL version
	 * 1.1.
	 */
	void		(*add_ids) (Snapshot snapshot, StringInfo ids);
} RaftInDoubtHooks;

extern const RaftTwoPhaseHooks *raft_twophase_hooks;
extern const RaftInDoubtHooks *raft_in_doubt_hooks;

#endif							/* RAFT_ORDER_TWOPHASE_HOOKS_H */
