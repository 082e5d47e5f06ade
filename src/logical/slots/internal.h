/*-------------------------------------------------------------------------
 *
 * internal.h
 *	  Declarations shared by the files that implement failover slots.
 *
 * A failover slot is a logical replication slot that belongs to the group.  Its consumer sees positions,
 * which are computed from log indexes, in place of LSNs.  If entry i follows p entries of padding (empty
 * entries that provide positions for a large transaction), then
 *
 *		end of entry i - p - 1  <  events of entry i  <  commit of entry i  <  end of entry i
 *
 * All nodes give the same positions, except to the events of a transaction that they may decode differently.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_LOGICAL_SLOTS_INTERNAL_H
#define RAFT_LOGICAL_SLOTS_INTERNAL_H

#include "logical/slots/slots.h"
#include "nodes/replnodes.h"
#include "replication/logical.h"
#include "replication/writeset/row_versions.h"
#include "server/proposal/propose.h"
#include "standby/standby.h"
#include "utils/hsearch.h"

/* --- entries.c --- */

/* A row of raft.failover_slots. */
typedef struct RaftFailoverSlot
{
	NameData	name;
	NameData	plugin;
	RaftIndex	created;		/* log index of its creation; distinguishes failover slots that had
								 * the same name */
	XLogRecPtr	confirmed;		/* the position that the consumer has confirmed */
	RaftIndex	reached;		/* the consumer no longer needs the entries up to this log index */
	bool		is_temporary;	/* ends with its session?  Also true while a permanent one is being
								 * created */
	bool		is_lost;		/* invalidated, so that it can only be dropped? */
} RaftFailoverSlot;

/* What an entry does to a failover slot.  These values are stored in the log. */
typedef enum RaftFailoverSlotAction
{
	RAFT_FAILOVER_SLOT_CREATE = 'c',	/* creates it as temporary, unless a permanent one has the
										 * name; in place of a position, it may have the "created"
										 * of a slot to copy, from SQL version 1.1 on */
	RAFT_FAILOVER_SLOT_ADVANCE = 'a',	/* raises its position */
	RAFT_FAILOVER_SLOT_CONSUME = 'e',	/* like ADVANCE, but also passes any
										 * RAFT_ENTRY_FAILOVER_SLOT entries that follow */
	RAFT_FAILOVER_SLOT_PERSIST = 'p',	/* raises its position, and makes it permanent */
	RAFT_FAILOVER_SLOT_LOSE = 'l',
	RAFT_FAILOVER_SLOT_ABANDON = 't',	/* drops it if it is still temporary */
	RAFT_FAILOVER_SLOT_DROP = 'd'
} RaftFailoverSlotAction;

/*
 * raft_failover_slots_read() returns all failover slots of the database, as a list of RaftFailoverSlot.
 * raft_failover_slot_find() returns the one with this name, or NULL.  Both see the latest commit, and do
 * not take the transaction's MVCC snapshot.
 */
extern List *raft_failover_slots_read(void);
extern RaftFailoverSlot *raft_failover_slot_find(const char *name);

/*
 * Proposes a change of the failover slot, and returns as raft_propose() does.  Only a leader succeeds.  With
 * RAFT_WAIT_PLACED, it gives up after a moment.
 */
extern RaftProposalResult raft_failover_slot_propose(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action,
													 XLogRecPtr position, RaftWaitMode mode);

/*
 * Proposes the change, waits until it is applied, and returns the log index of its entry.  Raises an ERROR
 * on failure.
 */
extern RaftIndex raft_failover_slot_change(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action,
										   XLogRecPtr position);

/*
 * Makes the last change of a client's operation on a failover slot.  Once the change is committed, the
 * client gets no error, even if the leader changes or the applier is held up.  So the change may not be in
 * raft.failover_slots yet when we return.
 */
extern void raft_failover_slot_commit_change(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action,
											 XLogRecPtr position);

/* --- markers.c --- */

/* The contents of a WAL record that says which entries its transaction is about to commit. */
typedef struct RaftMarker
{
	RaftIndex	first;
	RaftIndex	last;
	Oid			database;
	TransactionId xid;
	RaftEventsKind events;
	uint32		padding;		/* number of earlier entries whose positions its events may use */
} RaftMarker;

/* The kinds of WAL records that a reader of a failover slot must tell apart. */
typedef enum RaftRecordKind
{
	RAFT_WAL_OTHER,
	RAFT_WAL_RUNNING_XACTS,		/* decoding may be able to restart here */
	RAFT_WAL_LOCAL_COMMIT,		/* a commit without a marker in this database */
	RAFT_WAL_ENTRY_COMMIT		/* the commit that the last marker has announced */
} RaftRecordKind;

/* Reads the next record, and returns its kind.  If it is a marker, stores it in *marker. */
extern RaftRecordKind raft_marker_read(XLogReaderState *wal, RaftMarker *marker);

/*
 * raft_marker_write_message() writes the data of a RAFT_ENTRY_MESSAGE to the WAL, before its marker.
 * raft_marker_message() returns the data of the last such record that raft_marker_read() has read.
 */
extern void raft_marker_write_message(const uint8 *data, Size size);
extern const StringInfoData *raft_marker_message(void);

/* Returns the end of the last record in this server's WAL, which need not be flushed. */
extern XLogRecPtr raft_wal_end(void);

/* --- reader.c --- */

/* The state of decoding a failover slot.  The process must have acquired the local slot. */
typedef struct RaftSlotReader
{
	/* The caller sets these fields. */
	RaftFailoverSlot failover_slot;
	RaftIndex	done;			/* the consumer has the entries up to this log index; advanced by
								 * the reader */
	RaftIndex	until;			/* the last entry that the consumer wants */
	List	   *options;		/* DefElems for the plugin */

	/* receives each message of the plugin; NULL if we only advance the slot */
	void		(*write) (struct RaftSlotReader *reader, StringInfo data, TransactionId xid,
						  bool is_last);
	void		(*on_event) (void); /* called often during a replay, even without output; or NULL */

	/* The reader sets the others. */
	LogicalDecodingContext *context;
	XLogRecPtr	end;			/* how far the WAL is to be read */
	RaftIndex	visible;		/* this node's commits of the entries up to here all precede "end" */
	XLogRecPtr	position;		/* position of the message that is being written */
	RaftMarker	marker;			/* the last marker that was read */
	bool		skips;			/* the current record is a commit that the consumer must not see */
	bool		is_divergent;	/* the current record commits a transaction that other nodes may
								 * decode differently */
	HTAB	   *divergences;	/* the running transactions that are divergent so far, by xid */
	uint32		n_padding;		/* number of consecutive padding entries that end at "done" */
	RaftIndex	passed;			/* the highest entry whose commit was decoded */
	List	   *points;			/* Points to which the slot can advance later, oldest first */
} RaftSlotReader;

/* Updates "is_divergent" and "divergences" for the record that the reader has just read (markers.c). */
extern void raft_marker_track_divergence(RaftSlotReader *reader);

typedef enum RaftReadResult
{
	RAFT_READ_RECORD,			/* a record was decoded */
	RAFT_READ_END,				/* "end" is reached */
	RAFT_READ_UNTIL,			/* the next entry is beyond "until"; do not read on */
	RAFT_READ_GAP				/* this node cannot decode entry done + 1; do not read on */
} RaftReadResult;

/*
 * Sets up the reader to decode all that this node has applied, calls body(reader), and cleans up.  Must be
 * called in a transaction.  "body" may end the transaction, provided that the current memory context
 * outlives it.
 */
extern void raft_reader_run(RaftSlotReader *reader, void (*body) (RaftSlotReader *reader));

/*
 * Moves reader->end to the end of the WAL.  We give other processes delay_ms to flush that WAL, and then
 * flush it ourselves.
 */
extern void raft_reader_extend(RaftSlotReader *reader, int delay_ms);

/* Decodes the next WAL record. */
extern RaftReadResult raft_reader_next(RaftSlotReader *reader);

/*
 * Advances the local slot as far as reader->failover_slot.reached allows.  Must be called between two WAL
 * records.
 */
extern void raft_reader_advance_slot(RaftSlotReader *reader);

/* Raises ERROR 55000 for RAFT_READ_GAP. */
pg_noreturn extern void raft_reader_report_gap(const RaftSlotReader *reader);

/* --- plugin.c --- */

/* Raises an ERROR unless the library exists, and may be used as an output plugin. */
extern void raft_plugin_check(const char *name);

/*
 * Returns the context that passes the acquired slot's changes through the plugin to reader->write.
 */
extern LogicalDecodingContext *raft_plugin_start(RaftSlotReader *reader);

/* Passes the RAFT_ENTRY_MESSAGE of reader->marker, whose commit has just been decoded, to the plugin. */
extern void raft_plugin_show_message(void);

/* Lets PostgreSQL load our library as an output plugin, until AtEOXact_GUC() with the result. */
extern int	raft_plugin_allow(void);

/* --- local_slots.c --- */

/* A copy of what this server's shared memory says about a replication slot. */
typedef struct RaftLocalSlot
{
	NameData	name;
	Oid			database;		/* InvalidOid for a physical slot */
	bool		is_for_failover_slot;
	bool		is_for_subscriber;	/* is its plugin pgoutput? */
	bool		is_persistent;
	bool		is_invalid;
	pid_t		pid;			/* the process that has acquired the slot, or 0 */
	XLogRecPtr	restart;
	XLogRecPtr	confirmed;
} RaftLocalSlot;

/* Returns the slot with this name, in any database, or NULL. */
extern RaftLocalSlot *raft_local_slot_find(const char *name);

/* Returns the local slots that this database has for failover slots, as a list of RaftLocalSlot. */
extern List *raft_local_slots(void);

/* Like raft_local_slots(), but also returns the database's ordinary slots. */
extern List *raft_logical_slots(void);

/* Returns true if the slot, which may be NULL, is one of raft_local_slots(). */
extern bool raft_local_slot_is_ours(const RaftLocalSlot *slot);

/* Returns true if a process other than a slot sync worker has acquired the slot. */
extern bool raft_local_slot_has_consumer(const RaftLocalSlot *slot);

/*
 * Acquires one of raft_local_slots(), or returns false if none has this name.  If a consumer is using the
 * slot, we raise ERROR 55006, or with "waits" wait until the consumer releases it.
 */
extern bool raft_local_slot_acquire(const char *name, bool waits);

/*
 * Initializes the newly created and acquired slot as the local slot of a failover slot.  Waits for the
 * running transactions, and returns a decoding context at the slot's consistent point.  With
 * "has_snapshot", the context can provide an MVCC snapshot.
 */
extern LogicalDecodingContext *raft_local_slot_initialize(bool has_snapshot);

/*
 * If "counts" is true, lets idle_replication_slot_timeout run for one of raft_local_slots().  Otherwise
 * resets and stops the slot's idle time.
 */
extern void raft_local_slot_count_idle(const char *name, bool counts);

/* --- slot_sync.c --- */

/*
 * Wakes the slot sync worker; called by the applier.  With "waits", we give the worker time to create the
 * missing local slots.
 */
extern void raft_slot_sync_request(RaftGroup *group, bool waits);

/* --- status.c --- */

/* Why a node could not serve a failover slot as leader. */
typedef enum RaftFailoverSlotProblem
{
	RAFT_FAILOVER_SLOT_SERVED,
	RAFT_FAILOVER_SLOT_LOW_WAL_LEVEL,
	RAFT_FAILOVER_SLOT_NO_SLOT,
	RAFT_FAILOVER_SLOT_NAME_TAKEN,
	RAFT_FAILOVER_SLOT_NO_PLUGIN,
	RAFT_FAILOVER_SLOT_GAP
} RaftFailoverSlotProblem;

/*
 * Stores in shared memory what find_problem() says about each RaftFailoverSlot of the list; called by the
 * slot sync worker.
 */
extern void raft_unserved_publish(RaftGroup *group, const List *failover_slots,
								  RaftFailoverSlotProblem (*find_problem) (const RaftFailoverSlot *failover_slot));

/* --- endings.c --- */

/* Takes the lock under which the slot sync worker creates a slot, until the end of the transaction. */
extern void raft_local_slots_lock(void);

/* --- choice.c: these need a transaction --- */

/* Returns true if a logical slot that this session creates is to be a failover slot. */
extern bool raft_failover_slot_is_wanted(const char *name, bool is_temporary);

/*
 * Raises an ERROR if this is the slot for a subscriber's copy of a table, and may have to be an
 * ordinary one.
 */
extern void raft_failover_slot_check_table_copy(const char *name);

/*
 * Returns true if this session means a failover slot when it reads or advances the slot with this
 * name.
 */
extern bool raft_failover_slot_is_meant(const char *name);

/* --- operations.c: these need a transaction, and raise ERROR 25006 on a follower --- */

/*
 * Creates a failover slot, and sets *position to its first position.  Leaves its local slot acquired, and
 * returns the result of raft_local_slot_initialize(), whose MVCC snapshot sees exactly the entries up to
 * that position.
 */
extern LogicalDecodingContext *raft_failover_slot_create(const char *name, const char *plugin,
														 bool is_temporary, bool has_snapshot,
														 XLogRecPtr *position);

/*
 * Creates a failover slot at the position of another, and returns that position.  Leaves its local
 * slot acquired.  If "is_temporary" or "plugin" is null, the source's is used.
 */
extern XLogRecPtr raft_failover_slot_copy(const NameData *source, const NameData *name,
										  NullableDatum is_temporary, const NameData *plugin);

/*
 * Acquires the local slot of the named failover slot, and returns the failover slot.  Raises an ERROR if
 * the failover slot does not exist (42704), is in use (55006), or is lost or has no local slot (55000).
 */
extern RaftFailoverSlot *raft_failover_slot_acquire(const char *name);

/* Drops the failover slot or other slot with this name.  "waits" is as for raft_local_slot_acquire(). */
extern void raft_failover_slot_drop(const char *name, bool waits);

/*
 * Called when PostgreSQL has created an ordinary logical slot.  Drops it and raises an ERROR if a
 * failover slot has its name, or if wal_level is too low.  Otherwise warns, if the database is
 * replicated, that it exists only on this node.
 */
extern void raft_failover_slot_check_local(const char *name);

/* --- stream.c --- */

/*
 * Executes START_REPLICATION for a failover slot, until the consumer ends the stream.  Needs no transaction.
 */
extern void raft_failover_slot_stream(const StartReplicationCmd *command);

#endif							/* RAFT_LOGICAL_SLOTS_INTERNAL_H */
