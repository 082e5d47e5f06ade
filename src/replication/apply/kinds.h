/*-------------------------------------------------------------------------
 *
 * kinds.h
 *	  The callbacks by which the applier handles each kind of log entry.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_APPLY_KINDS_H
#define RAFT_APPLY_KINDS_H

#include "replication/apply/apply.h"
#include "replication/writeset/writeset.h"
#include "server/group/group.h"
#include "raft/wire/chunk.h"

/* What a transaction that commits entries means to the consumer of a failover slot. */
typedef enum RaftEventsKind
{
	RAFT_EVENTS_NONE,			/* the entries concern only raft_pg itself */
	RAFT_EVENTS_PADDING,		/* the entry is a RAFT_ENTRY_PADDING */
	RAFT_EVENTS_MESSAGE,		/* the entry is a RAFT_ENTRY_MESSAGE */
	RAFT_EVENTS_AS_LOGGED,
	RAFT_EVENTS_WITH_ORIGIN		/* the leader's transaction had a replication origin, which ours
								 * may not have */
} RaftEventsKind;

/*
 * The applier's working state while it applies consecutive entries (a RaftBatch) in one
 * transaction. It is passed to the "execute" callback of each entry.
 */
typedef struct RaftBatchRun
{
	RaftBatch  *batch;
	bool		careful;		/* does each command run in a subtransaction? */
	RaftApplied applied;		/* new contents of raft.applied, after the entries so far */
	RaftApplyCall *call;		/* prepared call of the apply function; NULL until needed */
	RaftTargets targets;		/* user tables that are kept open for storing rows, from one
								 * transaction's entry to the next */
	bool		has_defined;	/* has an entry had DDL, including changes of roles? Then the
								 * applier commits at the end of that entry's commit group */
	RaftEventsKind events;		/* what the last transaction's entry means to the consumer of a
								 * failover slot */
	uint32		padding;		/* number of padding entries, from the entry's RAFT_SEGMENT_PADDING */
	RaftSegment origin;			/* that entry's RAFT_SEGMENT_ORIGIN, if we commit with that origin;
								 * else empty */
	uint64		next_xid;		/* highest next xid that these entries report from a leader, not
								 * counting this node's current term as leader; 0 = none */
	RaftSeenXids xids;			/* what these entries say of their transactions' ids */

	/*
	 * In the parallel applier, the reader that has already consumed the first chunks of the
	 * transaction. Set to NULL when applying the transaction's final entry continues with this
	 * reader. Always NULL in the applier.
	 */
	struct RaftChunkReader *begun;
	struct RaftCatalogApply *begun_catalogs;	/* the DDL in those chunks, or NULL */
} RaftBatchRun;

/* The callbacks for one kind of entry. */
typedef struct RaftKind
{
	uint8		kind;

	/*
	 * Called when the entry has been read from the log. Splits off any header, and sets
	 * item->skipped_by if a raft_skip() entry in the cache skips the entry. May be NULL.
	 */
	void		(*prepare) (RaftIndex index, RaftBatchEntry *item, const RaftSkipCache *skips);
	/* Applies the entry, in the applier's current transaction. NULL if there is nothing to do. */
	void		(*execute) (RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

	/*
	 * Runs after the transaction that applied the entry has committed. May be NULL. If it is set,
	 * the applier commits directly after this entry.
	 */
	void		(*committed) (RaftGroup *group, RaftIndex index, const RaftBatchEntry *item);
} RaftKind;

/* Returns the callbacks for this kind of entry.  For an unknown kind, "execute" raises an ERROR. */
extern const RaftKind *raft_kind_find(uint8 kind);

/*
 * The callbacks by which the lower layers reach src/logical.  logical/slots/slots.h describes the
 * functions, and hooks.c sets the pointers.
 */
typedef struct RaftFailoverSlotHooks
{
	const RaftKind *kind;
	const RaftKind *message_kind;
	void		(*mark) (RaftIndex first, RaftIndex last, RaftEventsKind events, TransactionId xid,
						 uint32 padding);
	void		(*check_slot_sync) (RaftGroup *group);
	void		(*drop_local_slots) (void);
	bool		(*database_has_consumer) (Oid database);
} RaftFailoverSlotHooks;

extern RaftFailoverSlotHooks raft_failover_slot_hooks;

/* --- batch.c --- */

/* Raises ERROR XX001 (data_corrupted) for the log entry at "index", with this detail message. */
pg_noreturn extern void raft_report_damaged_entry(RaftIndex index, const char *detail);

/* Calls raft_applied_store(), with the last change of roles, and publishes the SQL version. */
extern void raft_applier_store(RaftIndex stored, RaftApplied *applied);

/*
 * Updates raft.applied to say that the first n entries of run->batch are applied.
 * "stored" is the index that the row must hold beforehand.
 */
extern void raft_batch_store(RaftBatchRun *run, int n, RaftIndex stored);

/* --- xid_horizon.c --- */

/*
 * Uses up xids, so that the rows of the batch get an xmin that is at least their transactions' ids
 * on the leader.  Call this outside a transaction.
 */
extern void raft_batch_reach_xids(const RaftBatch *batch);

/* Applies a RAFT_ENTRY_XID, whose data is one RAFT_SEGMENT_XID. */
extern void raft_xid_entry_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

/*
 * These add to a RaftSeenXids what entries say that this node's sessions have committed: one entry,
 * or a range of the log, which may be empty.
 */
extern void raft_note_session_commit(void *arg, RaftIndex index, const RaftEntry *entry);
extern void raft_note_session_commits(RaftSeenXids *seen, RaftIndex first, RaftIndex last);

/* --- command.c --- */

/* Stores the entry's error (item->sqlstate and item->message) in raft.failures, and counts it. */
extern void raft_record_failure(RaftBatchRun *run, RaftIndex index, const RaftBatchEntry *item);

/*
 * Calls "execute" for an entry whose success is decided only when it is applied.  With
 * run->careful, this uses a subtransaction, and an error that every node would get
 * (raft_error_is_deterministic()) is stored in *item and raft.failures.  Other errors are raised.
 */
extern void raft_execute_with_result(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item,
									 void (*execute) (RaftBatchRun *, RaftIndex, RaftBatchEntry *));

/*
 * Passes a command to the apply function, if one is set. A command that raft_skip() has skipped is
 * only recorded as skipped. Errors are handled by raft_execute_with_result().
 */
extern void raft_command_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

/*
 * Makes item->request point to the header at the start of the entry's data, which has the UUID that
 * identifies repeated proposals of a command, and advances the data past that header. Sets
 * item->skipped_by if a raft_skip() entry in the cache skips the entry.
 */
extern void raft_request_prepare(RaftIndex index, RaftBatchEntry *item,
								 const RaftSkipCache *skips);

/*
 * Executes a command with a request id (a UUID that identifies repeated proposals), or an entry of
 * raft_resolve_request() that aborts such a command, and stores the result in raft.requests.  If
 * that table already has an unexpired result for the id, only copies that result to *item.
 */
extern void raft_request_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

/* --- skip.c --- */

/*
 * Sets item->skipped_by to the index of the raft_skip() entry in "skips" that skips the entry
 * at "index", or to 0 if there is none.
 */
extern void raft_skip_prepare(RaftIndex index, RaftBatchEntry *item,
							  const RaftSkipCache *skips);

/* Records, instead of executing the entry, that it was skipped: in raft.failures and raft.skips. */
extern void raft_skip_record(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

/*
 * Applies a RAFT_ENTRY_SKIP entry, which names an earlier entry to skip. The skipping has already
 * happened by then, so this only raises an ERROR if raft.skips does not list that entry.
 */
extern void raft_skip_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

/* --- transaction.c --- */

/*
 * An iterator over the segments of a transaction.  It returns the segments in the entry itself, but
 * replaces a segment of type RAFT_SEGMENT_CHUNKS by the segments in the chunks that it refers to.
 */
typedef struct RaftSegments
{
	const RaftEntry *entry;
	Size		offset;
	struct RaftChunkReader *chunks; /* reads the chunks; NULL until the entry refers to any */
	char	   *rows;			/* data of the segment returned last, if it was read from chunks
								 * and is to be freed when the next segment is read; else NULL */

	/*
	 * If set, this is called when "entry" is used up.  It replaces "entry" with the next one, or
	 * returns false if there is none.
	 */
	bool		(*refill) (struct RaftSegments *segments);
} RaftSegments;

/*
 * Sets *segment to the transaction's next segment, or returns false at the end. If a segment was
 * read from chunks and its type can be large, as with rows, its data is freed at the next call, so
 * that memory use stays bounded.
 */
extern bool raft_segments_next(RaftBatchRun *run, RaftSegments *segments, RaftSegment *segment);

/*
 * Applies the segments of the transaction whose entry is at "index", in order. Applies nothing if
 * the entry begins with a raft_pg.request_id for which raft.requests has an unexpired row.
 * "index" is 0 if the segments do not come from the log.
 */
extern void raft_segments_apply(RaftBatchRun *run, RaftSegments *segments, RaftIndex index);

/* Applies a RAFT_SEGMENT_SEQUENCE or RAFT_SEGMENT_NEXT_XID of this entry. */
extern void raft_counter_apply(RaftBatchRun *run, const RaftEntry *entry,
							   const RaftSegment *segment);

/*
 * Applies the entry of a replicated transaction, or only records it as skipped if raft_skip() has
 * skipped it. Applies no changes if the entry's raft_pg.request_id is already in raft.requests. If
 * a local session proposed the entry, first waits for the end of that session's transaction, and
 * raises an ERROR if that transaction has committed.
 */
extern void raft_transaction_execute(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

/* --- chunks.c --- */

/*
 * Executes an entry of kind CHUNK, RELEASE or NOOP: updates the index of the oldest chunk that the
 * log must keep, and stops the parallel applier if the entry shows that the chunks which that
 * worker is applying have been abandoned.
 */
extern void raft_chunks_track(RaftBatchRun *run, RaftIndex index, RaftBatchEntry *item);

/* An iterator over the segments of a write set that is stored in the log as a series of chunks. */
typedef struct RaftChunkReader
{
	RaftLogReader *log;
	StringInfoData records;		/* buffer of log records; its cursor is at the next one */
	RaftIndex	index;			/* log index of the record at records.cursor */
	RaftChunkHead loaded;		/* log index of the transaction's first chunk, and number of chunks
								 * read so far */
	const char *next;			/* first unread byte of the current chunk */
	Size		rest;			/* number of unread bytes in the current chunk */

	/*
	 * The caller sets one of these two fields to tell the reader where the chunks end. "n_chunks"
	 * is their total number. "await" is a function that waits for the chunk with the given number,
	 * and returns false if the transaction's final entry has arrived instead.
	 */
	uint32		n_chunks;
	bool		(*await) (uint32 number);
} RaftChunkReader;

/*
 * Creates a reader for the chunks of the transaction whose first chunk is at log index "first". The
 * caller must then set the reader's "n_chunks" or "await".
 */
extern RaftChunkReader *raft_chunks_begin_reading(RaftIndex first);

/*
 * Returns true if the chunks have another segment and it has this type, without consuming it. If
 * reader->await is set, this may wait for the next chunk.
 */
extern bool raft_chunks_is_next(RaftChunkReader *reader, RaftSegmentType type);

/*
 * Reads the next segment, with palloc'd data, or returns false at the end.  Raises ERROR XX001 if
 * chunks are missing or damaged.
 */
extern bool raft_chunks_next_segment(RaftChunkReader *reader, RaftSegment *segment);

#endif							/* RAFT_APPLY_KINDS_H */
