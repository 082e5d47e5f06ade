/*-------------------------------------------------------------------------
 *
 * writeset.h
 *	  The write set: a transaction's net effect on replicated tables.
 *
 * The capture triggers (replicated.h) note what a transaction writes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_H
#define RAFT_WRITESET_H

#include "raft_pg.h"

#include "nodes/execnodes.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/touched.h"

/* The rows of this node differ from those of the others. */
#define RAFT_ERRCODE_DIFFERS	MAKE_SQLSTATE('5', '5', 'R', '0', '2')

/*
 * Gives the capture triggers of a query's target tables a condition that is ready to run; call it
 * after ExecutorStart().  Parsing the stored one would take a sixth of a small transaction's
 * instructions.  COPY, TRUNCATE and partitions that rows are routed to still use the stored one.
 */
extern void raft_capture_executor_start(EState *estate);

/*
 * Sends all rows of a table that is not partitioned.  The caller has locked out writers.  With
 * is_frozen, transactions on other nodes see them even if their snapshots are older.
 */
extern void raft_writeset_replace(Oid table, bool is_frozen);

/* Has the transaction written a replicated table?  Cheap, but may count writes that were undone. */
extern bool raft_writeset_exist(void);

/* Has a written table deferrable constraints, whose check at COMMIT can wait?  Opens each table. */
extern bool raft_writeset_can_be_deferred(void);

/*
 * Appends the segments of the write set, if any, under the definitions that the tables have now.
 * Call it after the last trigger has fired, as at XACT_EVENT_PRE_COMMIT.  May raise an ERROR.
 */
extern void raft_writeset_encode(RaftStream *stream);

/*
 * Appends what was noted in one table since the last call.  All its rows must be noted.  From now
 * on raft_writeset_encode() leaves these out, unless raft_touched_end_streaming() is called.
 */
extern void raft_writeset_stream(RaftStream *stream, Relation table, RaftTouched *touched);

/* The tables that raft_writeset_apply() keeps open between calls.  Initialize with zeroes. */
typedef struct RaftTargets
{
	MemoryContext context;		/* below that of the transaction; NULL = none is open */
	List	   *open;
	struct Target *continued;	/* the next segment has more of its rows; NULL = none */
	bool		are_many;		/* the caller may know that the rows fill many pages */
} RaftTargets;

/*
 * Applies a segment of a write set in the caller's transaction.  Fires no trigger, and runs type
 * and index functions as the table's owner.  Raises ERROR 55R02 if a row is missing or exists
 * already, and XX001 if the write set is corrupted.
 */
extern void raft_writeset_apply(RaftTargets *targets, const char *data, Size size);

/*
 * Call this before anything else uses or alters these tables, before the active MVCC snapshot or
 * the subtransaction changes, and before the commit; but not after an error.
 */
extern void raft_targets_close(RaftTargets *targets);

#endif							/* RAFT_WRITESET_H */
