/*-------------------------------------------------------------------------
 *
 * applier.h
 *	  The state of the applier's main loop (applier.c), which retry.c shares.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_APPLIER_H
#define RAFT_APPLY_APPLIER_H

#include "replication/apply/apply.h"
#include "replication/order/shared.h"
#include "util/log_throttle.h"

/* An asynchronous commit of the applier that may not be durable yet. */
typedef struct UnflushedCommit
{
	RaftIndex	index;			/* that it has stored; 0 = there is no such commit */
	XLogRecPtr	end;			/* of its commit record */
} UnflushedCommit;

typedef struct Applier
{
	RaftGroup  *group;
	RaftLogReader *reader;		/* NULL until the state has been loaded */
	RaftDecisions *decisions;	/* committed decisions to skip a command */
	RaftBatch  *batch;			/* the batch being applied */
	bool		loaded;			/* false after an error: what was committed is unknown */
	RaftTerm	skipped_in;		/* the last term in which sequences were moved */
	uint64		n_installed;	/* raft_snapshot_count() when the state was loaded */
	MemoryContext batch_context;
	RaftApplyState state;
	RaftIndex	applied;		/* <= group->ready, except after a snapshot */
	RaftIndex	stored;			/* index in raft.applied; <= applied */
	uint64		unstored_bytes; /* size of the entries after "stored" */
	RaftTime	store_at;		/* when "applied" must be stored; 0 = it is stored */
	UnflushedCommit oldest;		/* wait until this one is flushed */
	UnflushedCommit newest;
	bool		suspended;		/* until the snapshot worker has finished or given up */
	bool		undecided;		/* it is not known yet whether the next entry is skipped */
	RaftIndex	alone_until;	/* after an error: up to here, batches are as short as can be */
	int			backoff_ms;		/* 0 = the last iteration succeeded */
	RaftTime	retry_at;
	RaftTime	statistics_at;	/* 0 = nothing to report */
	RaftLogThrottle error_log;	/* limits the errors in the server log */
	RaftApplierStatus status;	/* as last published */
} Applier;

/* Rolls back, reports the error, and sets retry_at.  Call this in a PG_CATCH block. */
extern void raft_retry_schedule(Applier *applier);

/* The entries that failed are applied: withdraws the report. */
extern void raft_retry_end(Applier *applier);

/* For before_shmem_exit(): an entry that ends the process is as bad as one that raises an error. */
extern void raft_retry_at_exit(int code, Datum arg);

#endif							/* RAFT_APPLY_APPLIER_H */
