/*-------------------------------------------------------------------------
 *
 * events.h
 *	  Lists the current transaction's changes in their order, for logical decoding on other nodes.
 *
 * Each change is called an "event".  See events.c for an overview.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_EVENTS_H
#define RAFT_WRITESET_EVENTS_H

#include "raft_pg.h"

#include "access/xlog.h"
#include "replication/writeset/segments.h"
#include "replication/writeset/capture.h"
#include "util/utility_handler.h"
#include "utils/rel.h"

/*
 * Returns true if wal_level is "logical".  This server then records the order of each
 * transaction's changes, and applies each log entry in a transaction of its own.
 */
static inline bool
raft_keeps_events(void)
{
	return wal_level >= WAL_LEVEL_LOGICAL;
}

/*
 * Returns true if the table has REPLICA IDENTITY FULL or a replica identity index.  Only then can
 * ExtractReplicaIdentity() write the old keys of its rows to the WAL for logical decoding.
 */
static inline bool
raft_has_replica_identity(Relation table)
{
	return table->rd_rel->relreplident == REPLICA_IDENTITY_FULL ||
		OidIsValid(RelationGetReplicaIndex(table));
}

/*
 * A WAL record that changes no row, and that other nodes must write for logical decoding: either a
 * message of pg_logical_emit_message(), or a TRUNCATE.
 */
typedef struct RaftLogicalRecord
{
	char	   *prefix;			/* the message's prefix; NULL for a TRUNCATE */
	bytea	   *content;		/* the message's content */
	List	   *tables;			/* OIDs of the truncated tables */
	uint8		flags;			/* the TRUNCATE's flags, as in xl_heap_truncate */
	XLogRecPtr	lsn;			/* of the TRUNCATE's record in this server's WAL */
} RaftLogicalRecord;

/*
 * One change that the transaction has made.  It is either a write to a table, given by the TIDs of
 * the old and the new tuple, or a RaftLogicalRecord.
 */
typedef struct RaftRowEvent
{
	TransactionId xid;			/* the (sub)transaction that made the change */
	ItemPointerData old;		/* the old row version; invalid for INSERT and TRUNCATE */
	ItemPointerData new;		/* the new row version; invalid for DELETE and TRUNCATE */
	RaftTableWrites *writes;	/* the file that was written; NULL for a logical record */
	RaftLogicalRecord *record;	/* the logical record; NULL for a write to a table */
} RaftRowEvent;

/*
 * Appends an event for a write that the capture trigger has seen.  "old" and "new" are the TIDs of
 * the row's versions, or NULL; for a TRUNCATE both are NULL.
 */
extern void raft_events_add_write(Relation table, RaftTableWrites *writes, ItemPointer old,
								  ItemPointer new);

/*
 * Appends an event for a TRUNCATE of this table (InvalidOid = any) that began when the WAL had reached
 * "since", unless a capture trigger has done that.  A partitioned table has no such trigger, and need not
 * have a partition that has one.
 * raft_events_utility() is the utility handler that calls this for a statement.  It also notes DDL that follows
 * an event.
 */
extern void raft_events_after_truncate(Oid table, XLogRecPtr since);
extern void raft_events_utility(const RaftUtility *call);

/* Appends an event for a transactional message that pg_logical_emit_message() has written. */
extern void raft_events_add_message(const text *prefix, const bytea *content);

/*
 * Returns the array of the transaction's unsent events, without those that were rolled back or that precede
 * a TRUNCATE of their table, and stores their number in *n.  They are then considered sent.  Unless
 * "is_commit", the array is allocated in the current memory context.
 */
extern const RaftRowEvent *raft_events_collect(int64 *n, bool is_commit);

/* Marks all events as unsent, because the streamed ones have been discarded. */
extern void raft_events_restart_streaming(void);

/*
 * Returns true if "test" returns true for any table that has unsent events in its current file.  Events
 * that were rolled back may count, too.
 */
extern bool raft_events_any_table(bool (*test) (Relation table, const RaftTableWrites *writes));

/*
 * Returns true if all rows of a table must be sent instead of its events, because the transaction
 * has changed the replica identity after it has updated or deleted rows.
 */
extern bool raft_events_would_lose_keys(Relation table, const RaftTableWrites *writes);

/*
 * Decides whether a table's changes are sent as events, and returns true if so.  Call this after
 * raft_events_collect().
 *
 * If it returns false, writes->as_net_effect is set.  The caller must then send the table's net
 * effect, or all its rows if writes->replaced says so; this function may itself have asked for all
 * rows.
 */
extern bool raft_events_are_sent(Relation table, RaftTableWrites *writes);

/*
 * Appends a segment of type RAFT_SEGMENT_LOGICAL for a message of pg_logical_emit_message() or a
 * TRUNCATE.  Truncated tables that are not replicated, or no longer exist, are left out.
 */
extern void raft_logical_record_encode(const RaftLogicalRecord *record, StringInfo out);

/*
 * Writes the message or the TRUNCATE record in a segment of type RAFT_SEGMENT_LOGICAL to this
 * node's WAL, for logical decoding.  This changes no table.  A TRUNCATE record is skipped if it
 * names no table, or if wal_level is not "logical".
 */
extern void raft_logical_record_apply(const RaftSegment *segment);

/* Returns true if this server has a logical slot in the current database. */
extern bool raft_has_logical_slot(void);

/* Call this for each captured write.  Sets writes->is_out_of_order if a later one came first. */
extern void raft_events_check_order(Relation table, RaftTableWrites *writes);

/* Sets writes->is_reordered if a net effect could have this new version before an earlier one. */
extern void raft_events_check_net_order(RaftTableWrites *writes, ItemPointer old, ItemPointer new);

/*
 * Returns true if other nodes can store the intermediate row versions of a table, safely and at a
 * reasonable cost.  Uses the fields since, unsent_since and n_searches.
 */
extern bool raft_events_are_repeatable(Relation table, const RaftTableWrites *writes);

#endif							/* RAFT_WRITESET_EVENTS_H */
