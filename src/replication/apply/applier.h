/*-------------------------------------------------------------------------
 *
 * applier.h
 *	  The state of the applier's main loop, shared by applier.c, progress.c and retry.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_APPLIER_H
#define RAFT_APPLY_APPLIER_H

#include "replication/apply/apply.h"
#include "replication/order/order_shmem.h"

/* An asynchronous commit of the applier whose commit record may not be flushed yet. */
typedef struct UnflushedCommit
{
	RaftIndex	index;			/* index that the commit stored in raft.applied; 0 = no commit */
	XLogRecPtr	end;			/* end LSN of its commit record */
} UnflushedCommit;

/* Everything that the applier process keeps from one iteration of its main loop to the next. */
typedef struct Applier
{
	RaftGroup  *group;
	RaftLogReader *reader;		/* reads the Raft log; NULL until load_state() has run */
	RaftSkipCache *skips;		/* cache of the committed raft_skip() entries, each of which tells
								 * the applier to skip an earlier entry */
	RaftBatch  *batch;			/* the entries being applied in the current transaction, or NULL */
	bool		loaded;			/* has load_state() read raft.applied? Cleared after an error, and
								 * when the snapshot worker takes over, so that the row is read
								 * again */
	MemoryContext batch_context;
	RaftApplyState state;

	/*
	 * The index of the last entry that has taken effect on this node. It does not exceed the last
	 * entry known to be committed and flushed here (group->ready), except right after a Raft
	 * snapshot was installed.
	 */
	RaftIndex	applied;

	RaftIndex	stored;			/* the index in the table raft.applied; may lag behind the last
								 * applied entry */
	uint64		unstored_bytes; /* total size of the applied entries that raft.applied does not
								 * cover yet */
	RaftTime	store_at;		/* when the applier is to update raft.applied for entries that took
								 * effect without such an update; 0 = none is scheduled */
	UnflushedCommit oldest;		/* a commit of the applier, not necessarily its latest, whose flush
								 * raft_applier_check_durable() awaits before it advances
								 * durable_applied; index 0 = all are flushed */
	UnflushedCommit newest;
	bool		suspended;		/* is the applier waiting for the snapshot worker to finish
								 * installing a Raft snapshot? */
	bool		undecided;		/* did read_batch() find nothing that can be applied yet, as when
								 * the next entry has a raft_skip() entry that is not known to be
								 * committed? */

	/*
	 * After an error, entries up to this index are applied one commit group at a time, in order to
	 * find the entry that causes the error.
	 */
	RaftIndex	alone_until;

	int			backoff_ms;		/* current delay between retries after an error; 0 = no error */
	RaftTime	retry_at;
	RaftTime	statistics_at;	/* when to force a flush that pgstat_report_stat() has postponed; 0
								 * = none is postponed */
	uint64		horizon;		/* raft.applied.xid_horizon, when we last looked */
	RaftTime	horizon_at;		/* when to propose a new one; 0 = nobody waits for it */
	RaftApplierStatus status;	/* counters and last error, as shown in pg_stat_raft */
} Applier;

/*
 * Exits, and has the launcher start a new applier without delay.  This is the only way to discard
 * what PostgreSQL keeps for the life of a process, such as operator classes and loaded libraries.
 */
pg_noreturn extern void raft_applier_restart(Applier *applier);

/*
 * Takes over the counters of the previous applier process.  If that process has left an error,
 * schedules the next attempt, and keeps showing the error until an attempt succeeds.
 */
extern void raft_retry_inherit(Applier *applier);

/*
 * Handles any ERROR that reaches the applier's main loop: writes it to the server log unless it is
 * a recent repetition, rolls back, stops the parallel applier, shows the error in pg_stat_raft, and
 * sets the time of the next attempt. Exits if the worker was asked to end, or if a new process is
 * to make that attempt. Call this in a PG_CATCH block.
 */
extern void raft_retry_schedule(Applier *applier);

/*
 * Resets the retry delay, and clears the error shown in pg_stat_raft. Call this when the applier
 * has got past an error.
 */
extern void raft_retry_end(Applier *applier);

/*
 * before_shmem_exit callback of the applier. If the process exits in the middle of applying
 * entries, counts that as a failure (raft_applying_failed()), so that an entry that kills the
 * applier is noticed just like one that raises an error. "arg" is the Applier.
 */
extern void raft_retry_at_exit(int code, Datum arg);

/* --- xid_horizon.c --- */

/*
 * On an idle leader, tells the followers of the end of transactions that have asked for their ids.
 * Call this again at applier->horizon_at.
 */
extern void raft_applier_advance_horizon(Applier *applier);

/* --- progress.c --- */

/*
 * Records in the shared commit order that all entries up to "index" are visible, and lifts the
 * write fence if that has become possible. Returns the index of the last entry that the applier may
 * execute now.
 */
extern RaftIndex raft_applier_publish_applied(Applier *applier, RaftIndex index);

/*
 * Announces the entries that the applier has just applied: publishes the counters of pg_stat_raft
 * and the new visible index, asks for the maintenance worker if the entries have left work for it,
 * and reports each entry's result to the local session that proposed it, if any, in log order.
 */
extern void raft_applier_publish_batch(Applier *applier, const RaftBatch *batch);

/*
 * Records that the applier has just committed an update of raft.applied: cancels the timer for such
 * an update, and saves the commit's LSN, so that raft_applier_check_durable() can tell when it is flushed.
 */
extern void raft_applier_remember_commit(Applier *applier);

/*
 * Records that entries of this total size have taken effect without an update of raft.applied, and
 * starts the timer for that update unless it is already running.
 */
extern void raft_applier_remember_unstored(Applier *applier, uint64 bytes);

/*
 * Advances group->durable_applied, the index up to which applied entries survive a crash, if the
 * commit record of applier->oldest has been flushed. If that of applier->newest, the applier's
 * latest commit, has been flushed too, advances up to there, and wakes the node worker, which may
 * now drop entries from the log.
 */
extern void raft_applier_check_durable(Applier *applier);

/*
 * Copies the rows of raft.cross_group_changes to shared memory, for the sessions of other databases.  They rely
 * on this being done before the entries are announced as visible.
 */
extern void raft_applier_publish_cross_group(Applier *applier);

#endif							/* RAFT_APPLY_APPLIER_H */
