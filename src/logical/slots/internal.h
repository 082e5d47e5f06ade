/*-------------------------------------------------------------------------
 *
 * internal.h
 *	  What the files on failover slots, the logical slots that belong to the group, have in common.
 *
 * A consumer sees positions in place of LSNs.  If entry i follows p entries of padding, then
 *
 * 		end of entry i - p - 1  <  events of entry i  <  commit of entry i  <  end of entry i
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
	RaftIndex	created;		/* its first entry; tells apart failover slots that had the same
								 * name */
	XLogRecPtr	confirmed;		/* the consumer's position */
	RaftIndex	reached;		/* the consumer needs no entry up to this one */
	bool		is_temporary;	/* it ends with its session; true for all during their creation */
	bool		is_lost;		/* it can only be dropped */
} RaftFailoverSlot;

/* What an entry does to a failover slot.  These values are stored in the log. */
typedef enum RaftFailoverSlotAction
{
	RAFT_FAILOVER_SLOT_CREATE = 'c',	/* creates it as temporary, unless a permanent one has the
										 * name */
	RAFT_FAILOVER_SLOT_ADVANCE = 'a',	/* raises its position */
	RAFT_FAILOVER_SLOT_CONSUME = 'e',	/* the same, and further over the entries of failover slots
										 * that follow */
	RAFT_FAILOVER_SLOT_PERSIST = 'p',	/* raises its position, and makes it permanent */
	RAFT_FAILOVER_SLOT_LOSE = 'l',
	RAFT_FAILOVER_SLOT_ABANDON = 't',	/* drops it if it is still temporary */
	RAFT_FAILOVER_SLOT_DROP = 'd'
} RaftFailoverSlotAction;

/*
 * These return all failover slots of the database as a list of RaftFailoverSlot, and the one with this name or NULL.
 * They see the latest commit, and do not take the transaction's MVCC snapshot.
 */
extern List *raft_failover_slots_read(void);
extern RaftFailoverSlot *raft_failover_slot_find(const char *name);

/*
 * Proposes a change of the failover slot, and returns as raft_propose() does.  Only a leader succeeds.  With
 * RAFT_WAIT_PLACED, it gives up after a moment.
 */
extern RaftProposalResult raft_failover_slot_propose(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action,
													 XLogRecPtr position, RaftWaitMode mode);

/* Has that change applied, and returns the index of its entry.  Otherwise raises an ERROR. */
extern RaftIndex raft_failover_slot_change(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action, XLogRecPtr position);

/*
 * Makes the last change of a client's operation.  Once that is committed, the client gets no error,
 * even if the leader changes or the applier is held up.  So raft.failover_slots may lack it for a while.
 */
extern void raft_failover_slot_commit_change(const RaftFailoverSlot *failover_slot, RaftFailoverSlotAction action, XLogRecPtr position);

/* --- markers.c --- */

/* The contents of a WAL record that says which entries its transaction is about to commit. */
typedef struct RaftMarker
{
	RaftIndex	first;
	RaftIndex	last;
	Oid			database;
	TransactionId xid;
	RaftEventsKind events;
	uint32		padding;		/* its events may use the positions of so many earlier entries */
} RaftMarker;

/* The kinds of WAL records that a reader of a failover slot must tell apart. */
typedef enum RaftRecordKind
{
	RAFT_WAL_OTHER,
	RAFT_WAL_RUNNING_XACTS,		/* decoding may be able to restart here */
	RAFT_WAL_LOCAL_COMMIT,		/* a commit without a marker in this database */
	RAFT_WAL_ENTRY_COMMIT		/* the commit of the last marker */
} RaftRecordKind;

/* Reads the next record, and returns its kind.  If it is a marker, stores it in *marker. */
extern RaftRecordKind raft_marker_read(XLogReaderState *wal, RaftMarker *marker);

/*
 * raft_marker_write_message() writes the data of a RAFT_ENTRY_MESSAGE to the WAL, before its marker.
 * raft_marker_message() returns those that raft_marker_read() has passed last.
 */
extern void raft_marker_write_message(const uint8 *data, Size size);
extern const StringInfoData *raft_marker_message(void);

/* Returns the end of the last record in this server's WAL, which need not be flushed. */
extern XLogRecPtr raft_wal_end(void);

/* --- reader.c --- */

/* Decodes the acquired slot of a failover slot. */
typedef struct RaftSlotReader
{
	/* The caller sets these fields. */
	RaftFailoverSlot failover_slot;
	RaftIndex	done;			/* the consumer has the entries up to here; the reader raises it */
	RaftIndex	until;			/* the last entry that it wants */
	List	   *options;		/* DefElems for the plugin */

	/* takes a message of the plugin; NULL = only advance the slot */
	void		(*write) (struct RaftSlotReader *reader, StringInfo data, TransactionId xid,
						  bool is_last);
	void		(*on_event) (void); /* called often during a replay, even without output; or NULL */

	/* The reader sets the others. */
	LogicalDecodingContext *context;
	XLogRecPtr	end;			/* how far the WAL is to be read */
	RaftIndex	visible;		/* this node has committed the entries up to here before "end" */
	XLogRecPtr	position;		/* of the message that is being written */
	RaftMarker	marker;			/* the last one that was read */
	bool		skips;			/* the current record is a commit that the consumer must not see */
	bool		is_divergent;	/* it commits what other nodes may decode differently */
	HTAB	   *divergences;	/* the running transactions for which that holds so far */
	uint32		n_padding;		/* so many entries up to "done" are padding */
	RaftIndex	passed;			/* the highest entry whose commit was decoded */
	List	   *points;			/* to which the slot can advance later, oldest first */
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
 * Sets up the reader for all that this node has applied, calls body(reader), and cleans up.  Needs
 * a transaction.  "body" may end that if the current memory context outlives it.
 */
extern void raft_reader_run(RaftSlotReader *reader, void (*body) (RaftSlotReader *reader));

/* Moves reader->end to the end of the WAL.  Gives others delay_ms to flush it, and then does so. */
extern void raft_reader_extend(RaftSlotReader *reader, int delay_ms);

/* Decodes the next WAL record. */
extern RaftReadResult raft_reader_next(RaftSlotReader *reader);

/* Advances the slot as far as reader->failover_slot.reached allows.  Only between two records. */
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
	bool		is_persistent;
	bool		is_invalid;
	pid_t		pid;			/* of the process that has acquired it, or 0 */
	XLogRecPtr	confirmed;
} RaftLocalSlot;

/* Returns the slot with this name, in any database, or NULL. */
extern RaftLocalSlot *raft_local_slot_find(const char *name);

/* Returns the slots that this database has for failover slots, as a list of RaftLocalSlot. */
extern List *raft_local_slots(void);

/* Returns true if the slot, which may be NULL, is one of raft_local_slots(). */
extern bool raft_local_slot_is_ours(const RaftLocalSlot *slot);

/* Returns true if a process other than a slot sync worker has acquired the slot. */
extern bool raft_local_slot_has_consumer(const RaftLocalSlot *slot);

/*
 * Acquires one of raft_local_slots(), or returns false if none has this name.  If a consumer keeps
 * it, raises ERROR 55006, or with "waits" waits for that.
 */
extern bool raft_local_slot_acquire(const char *name, bool waits);

/*
 * Makes the acquired, new slot one for a failover slot, waits for the running transactions, and returns a
 * context at its consistent point.  With "has_snapshot", that can provide an MVCC snapshot.
 */
extern LogicalDecodingContext *raft_local_slot_initialize(bool has_snapshot);

/* Lets idle_replication_slot_timeout count for one of raft_local_slots(), or resets and stops that count. */
extern void raft_local_slot_count_idle(const char *name, bool counts);

/* --- slot_sync.c --- */

/* For the applier: wakes the slot sync worker.  With "waits", gives it time to create the missing slots. */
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

/* For the slot sync worker: publishes what find_problem() says about each RaftFailoverSlot of the list. */
extern void raft_unserved_publish(RaftGroup *group, const List *failover_slots,
								  RaftFailoverSlotProblem (*find_problem) (const RaftFailoverSlot *failover_slot));

/* --- endings.c --- */

/* Takes the lock under which the slot sync worker creates a slot, until the end of the transaction. */
extern void raft_local_slots_lock(void);

/* --- operations.c: these need a transaction, and raise ERROR 25006 on a follower --- */

/*
 * Creates a failover slot, and sets *position to its first position.  Leaves its slot acquired, and returns
 * the result of raft_local_slot_initialize(), whose snapshot has exactly the entries up to there.
 */
extern LogicalDecodingContext *raft_failover_slot_create(const char *name, const char *plugin,
														 bool is_temporary, bool has_snapshot,
														 XLogRecPtr *position);

/*
 * Acquires the slot of a failover slot, and returns the failover slot.  Raises an ERROR if that does not exist
 * (42704), is in use (55006), or is lost or has no slot here (55000).
 */
extern RaftFailoverSlot *raft_failover_slot_acquire(const char *name);

/* Drops the failover slot or other slot with this name.  "waits" is as for raft_local_slot_acquire(). */
extern void raft_failover_slot_drop(const char *name, bool waits);

/* Warns, in a replicated database, that this new logical slot stays on its node. */
extern void raft_failover_slot_warn_local(const char *name);

/* --- stream.c --- */

/*
 * Executes START_REPLICATION for a failover slot, until the consumer ends the stream.  Needs no transaction.
 */
extern void raft_failover_slot_stream(const StartReplicationCmd *command);

#endif							/* RAFT_LOGICAL_SLOTS_INTERNAL_H */
