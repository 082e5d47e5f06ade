/*-------------------------------------------------------------------------
 *
 * writeset.h
 *	  Interface for encoding a transaction's write set on the leader, and applying it elsewhere.
 *
 * The write set describes what a transaction has changed in replicated tables.  While the
 * transaction runs, the capture triggers (replicated_tables.h) record the TIDs of the rows that it
 * writes.  At commit, these rows are read and encoded as one or more segments (segments.h) of the
 * transaction's log entry.  bytes.h describes the format.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_H
#define RAFT_WRITESET_H

#include "raft_pg.h"

#include "nodes/execnodes.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/capture.h"

/* SQLSTATE of the errors that report that this node's data differ from those of the others. */
#define RAFT_ERRCODE_DIFFERS	MAKE_SQLSTATE('5', '5', 'R', '0', '2')

/*
 * Replaces the WHEN condition of the capture triggers on a query's target tables, which records
 * each written row, by a direct call of a C function.  Call this after ExecutorStart().
 *
 * This is only an optimization: parsing the condition that is stored in pg_trigger would take a
 * sixth of a small transaction's instructions.  COPY, TRUNCATE, and partitions to which rows are
 * routed still use the stored condition.
 */
extern void raft_capture_executor_start(EState *estate);

/*
 * Arranges that the commit empties a table on the other nodes and sends all of its rows.  The
 * table must not be partitioned, and the caller must have locked out its writers.
 *
 * If is_frozen is true, the other nodes insert the rows frozen, so that even transactions with
 * older MVCC snapshots see them there.  is_rewritten says that ALTER TABLE has made the rows from
 * those that the other nodes have.
 */
extern void raft_writeset_replace(Oid table, bool is_frozen, bool is_rewritten);

/*
 * Returns true if the current transaction has captured anything for its write set.  This is cheap,
 * but also counts writes of subtransactions that were rolled back.
 */
extern bool raft_writeset_exist(void);

/*
 * Returns true if any table in the current transaction's write set has a deferrable trigger, such
 * as that of a deferrable constraint.  Such a trigger can run, and wait for locks, during COMMIT.
 * This opens and locks the tables that it examines.
 */
extern bool raft_writeset_has_deferrable(void);

/*
 * Appends the segments of the current transaction's write set, if it has one, to the stream.  Rows
 * are encoded according to the definitions that their tables have now.
 *
 * Call this after the last trigger has fired, as at XACT_EVENT_PRE_COMMIT.  It may raise an ERROR.
 */
extern void raft_writeset_encode(RaftStream *stream);

/*
 * Encodes, before the commit, the changes that were captured in one table ("writes") since the
 * last call for that table, and appends them to the stream.  The capture triggers must have seen
 * every row that the transaction has written in the table so far.
 *
 * raft_writeset_encode() then omits these changes, unless raft_capture_end_streaming() is called.
 * Returns true if any of them updates or deletes a row that was streamed earlier.
 */
extern bool raft_writeset_stream(RaftStream *stream, Relation table, RaftTableWrites *writes);

/*
 * Like raft_writeset_stream(), but for wal_level = logical: encodes the unsent events of all
 * tables, in their order.  Only changes that are sent as a net effect count for the result.
 */
extern bool raft_writeset_stream_events(RaftStream *stream);

/* The tables that raft_writeset_apply() keeps open between calls.  Initialize with zeroes. */
typedef struct RaftTargets
{
	/*
	 * Memory context for the open tables' state, a child of CurTransactionContext; NULL if no
	 * table is open.
	 */
	MemoryContext context;

	List	   *open;			/* the open tables (RaftTarget of apply.h) */

	List	   *positions;		/* of sequences, which raft_sequence_apply() has deferred */

	/* The table whose rows continue in the next segment; NULL if there is none. */
	struct RaftTarget *continued;

	/*
	 * Set by the caller if the transaction is so large that it was sent in chunks.  Rows are then
	 * inserted with a BulkInsertState.
	 */
	bool		are_many;

	/*
	 * Set by the caller if the transaction will be prepared, and perhaps rolled back.  It must
	 * then not build an index for its searches, since it would keep the lock for that.
	 */
	bool		will_prepare;

	/*
	 * Set by the caller for each segment, if DDL may have left tables without their indexes.  We
	 * call it at most once, with no table open, before we store rows into a table whose indexes
	 * may call a user's function.  Without the indexes, the user's function might scan a whole
	 * table for each row.
	 */
	void		(*build_indexes) (void *arg);
	void	   *build_arg;

	/* Set by the caller: OIDs of tables that a later entry drops or truncates (apply/discard.c). */
	const List *emptied_later;
} RaftTargets;

/*
 * Applies one segment of a write set in the caller's transaction.  No trigger fires, and any
 * function that an index calls runs as the owner of the table.  The tables stay open in "targets".
 *
 * If the segment's last table continues in the next segment, some of its updates and deletions may
 * be applied only by the next call.  Raises ERROR 55R02 if this node's tables differ from the
 * leader's, as when a row is missing or violates a unique index, and XX001 if the write set is
 * corrupted.
 */
extern void raft_writeset_apply(RaftTargets *targets, const char *data, Size size);

/*
 * Closes the tables that raft_writeset_apply() has left open.
 *
 * Call this before anything else uses or alters these tables, before the active MVCC snapshot or
 * the subtransaction changes, and before the commit.  Do not call it after an error.
 */
extern void raft_targets_close(RaftTargets *targets);

#endif							/* RAFT_WRITESET_H */
