/*-------------------------------------------------------------------------
 *
 * twophase_hooks.h
 *	  How the lower layers reach src/twophase.  hooks.c sets the pointer.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ORDER_TWOPHASE_HOOKS_H
#define RAFT_ORDER_TWOPHASE_HOOKS_H

#include "server/group/group.h"
#include "access/htup.h"

struct RaftBatch;
struct RaftBatchRun;
struct RaftSegment;
struct RaftSegments;

typedef struct RaftTwoPhaseHooks
{
	/* Applies an entry whose first segment is a RAFT_SEGMENT_PREPARE or RAFT_SEGMENT_DECISION. */
	void		(*apply) (struct RaftBatchRun *run, struct RaftSegments *rest,
						  const struct RaftSegment *first);

	/* The applier calls these outside a transaction. */
	void		(*before_batch) (RaftGroup *group, const struct RaftBatch *batch);
	void		(*after_batch) (void);
	void		(*before_lifting_fence) (RaftGroup *group);
	void		(*before_suspending) (void);

	/* The snapshot worker calls this before its transaction. */
	void		(*before_install) (RaftGroup *group);

	/* Returns true if the applier has session locks on behalf of prepared transactions. */
	bool		(*applier_keeps_locks) (void);

	/* Returns true if the applier must pass over this row, and find an equal one. */
	bool		(*row_is_taken) (HeapTupleHeader row);

	/*
	 * The launcher calls this if a prepared transaction blocks the applier.  Returns true if
	 * canceling the applier may help.
	 */
	bool		(*unblock_applier) (RaftGroup *group);
} RaftTwoPhaseHooks;

extern const RaftTwoPhaseHooks *raft_twophase_hooks;

#endif							/* RAFT_ORDER_TWOPHASE_HOOKS_H */
