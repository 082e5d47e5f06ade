/*-------------------------------------------------------------------------
 *
 * capture.h
 *	  The TIDs that capture.c has recorded for the current transaction, for each table.
 *
 * A "version" is a heap tuple, that is, one version of a row.  A (sub)transaction is "live" if it
 * is the current transaction or one of its subtransactions, and has not been rolled back.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_CAPTURE_H
#define RAFT_WRITESET_CAPTURE_H

#include "raft_pg.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "access/xact.h"
#include "lib/ilist.h"
#include "replication/writeset/tids.h"
#include "utils/relcache.h"

/*
 * Identifies a table together with one of its files.  TIDs are recorded for each file, because
 * TRUNCATE gives a table a new file, and rolling back to a savepoint restores the old one.
 */
typedef struct RaftFile
{
	Oid			table;
	Oid			file;			/* pg_class.relfilenode */
} RaftFile;

/*
 * Consecutive writes to a table whose indexes call a user's function.  Their net effect can be
 * sent without changing which rows that function finds; see table_order.c.
 */
typedef struct RaftStage
{
	uint64		order;			/* from the same series as RaftTableWrites.order */
	struct RaftTableWrites *writes;
	struct RaftStage *next;		/* the file's next stage, or NULL */
	TransactionId xid;			/* the writing (sub)transaction; invalid for TIDs that no trigger
								 * has captured */
	CommandId	command;		/* the command id at the first write */
	int64		first_old;		/* where the stage begins in writes->old */
	int64		first_new;		/* where it begins in writes->new */
	int64		n_versions;		/* number of its old and new row versions */
	bool		is_first;		/* other nodes get nothing of this file before it */
} RaftStage;

/*
 * What the current transaction has written in one file of one table.
 *
 * Nothing in here is undone when a subtransaction aborts.  Instead, the fields of type
 * TransactionId hold the subtransaction that set them, and count only while raft_is_current_xid()
 * is true for it.
 */
typedef struct RaftTableWrites
{
	/*
	 * A serial number, assigned whenever first_xid is set, and again for the first row after a
	 * TRUNCATE.  The net effects on the files are normally sent in this order.
	 */
	uint64		order;

	RaftFile	file;			/* the table and the file to which the TIDs refer */

	/*
	 * If DDL has given this file to another table, that table's OID; the captured rows are then
	 * sent as its rows.  InvalidOid if the file still belongs to file.table.
	 */
	Oid			new_table;

	/*
	 * The first (sub)transaction to write the file.  If it is rolled back, the next write sets
	 * this field again.
	 */
	TransactionId first_xid;

	/*
	 * True if the (sub)transaction first_xid holds a RowExclusiveLock on the table until it ends,
	 * so that encoding the rows need not lock the table again.
	 */
	bool		is_locked;

	TransactionId truncated;	/* the (sub)transaction that emptied the table, if any */

	/*
	 * The (sub)transaction that asked for all rows to be sent, by raft_writeset_replace(), if any.
	 */
	TransactionId replaced;

	/* The arguments of raft_writeset_replace(). */
	bool		is_frozen;
	bool		is_rewritten;

	RaftTids	old;			/* TIDs of updated or deleted row versions */
	RaftTids	new;			/* TIDs of the row versions that were created */

	/*
	 * The first and the last stage.  NULL if no index called a user's function at the first write,
	 * and with wal_level = logical.
	 */
	RaftStage  *stages;
	RaftStage  *last_stage;

	ItemPointerData highest;	/* the highest TID of a new row version in last_stage */

	/* True if the file is sent before those with calls_functions; see table_order.c. */
	bool		goes_first;

	/*
	 * True if the table's indexes may depend on settings of the writing session.  The settings are
	 * then recorded for each new row version; see raft_capture_settings().
	 */
	bool		needs_settings;

	const char *first_settings; /* the settings of the first new row version, or NULL */
	bool		settings_vary;	/* a later row version was written with other settings */
	bool		may_be_first;	/* with needs_settings: the first went to the file's first page */

	/*
	 * With calls_functions: the command of the first new row version, and the highest TID of any.
	 * True if a net effect could have one of them before a version that it has seen.
	 */
	CommandId	first_command;
	ItemPointerData last_new;
	bool		is_reordered;

	/*
	 * True if an index calls a user's function, which might read other tables, while other nodes
	 * store the rows.  Set for the first new row version, and by raft_writeset_replace().
	 */
	bool		calls_functions;
	bool		names_relations;	/* true if the source of such a function names any */

	/*
	 * True once the TID of a new row version has been recorded for this file.  The field
	 * needs_settings is not filled in before that.
	 */
	bool		has_new;

	/*
	 * Number of rows that the capture trigger has recorded in this file.  It is compared with
	 * stream_at to decide when rows are sent ahead of the commit.
	 */
	int64		n_captured;

	/*
	 * Once n_captured has reached this value, the capture trigger calls raft_streaming_hook, which
	 * may send the file's rows ahead of the commit.
	 */
	int64		stream_at;

	/* True if raft_writeset_stream() has sent some of the rows before the commit. */
	bool		is_streamed;

	slist_node	link;			/* in the list of raft_capture_files() */

	/*
	 * The remaining fields matter with wal_level = logical, where changes are sent one by one, as
	 * "events" (events.c); some also for stages.  This flag is true if the table's net effect must
	 * be sent instead of the events that raft_events_collect() has returned last.
	 */
	bool		as_net_effect;

	/* True if rows may have been captured in another order than they were written. */
	bool		is_out_of_order;

	/*
	 * True once encode_rows.c has handled the first of the file's collected events, by sending
	 * either that event or the net effect of them all.  Also true if the commit sends stages.
	 */
	bool		is_sent;

	/*
	 * The first (sub)transaction that updated or deleted a row, since the table's last TRUNCATE,
	 * while the table had a replica identity.  Kept only with wal_level = logical.
	 */
	TransactionId identity_used_by;

	/*
	 * The columns of the table's replica identity at the time when the transaction updated or
	 * deleted rows.  NULL if the identity was FULL, or was not the same for all these rows.  Kept
	 * only with wal_level = logical.
	 */
	Bitmapset  *identity;

	Oid			identity_index; /* the replica identity's index when "identity" was last computed */

	/*
	 * The command that first wrote the file, or last truncated the table.  If an index or a NOT
	 * NULL constraint is added in this command or later, the net effect is sent instead of events.
	 */
	CommandId	since;

	/* The command of the file's first unsent event.  It replaces "since" while is_streamed. */
	CommandId	unsent_since;

	/*
	 * The last command that captured a row of this table while another row had been stored but not
	 * yet captured.  If an earlier command captures a row afterwards, the events are out of order,
	 * and the net effect is sent instead.
	 */
	CommandId	ahead_command;

	/*
	 * Position of the table's last TRUNCATE in the list of events; the table's earlier events are
	 * ignored.
	 */
	int64		first_event;

	/* The position in the list of events that follows the file's last event. */
	int64		end_event;

	/* The last of the file's events that raft_events_collect() has returned. */
	const struct RaftRowEvent *last_event;

	/*
	 * Number of row versions that were recorded by raft_capture_add(), which adds no event for
	 * them.  Unless it is 0 or equals n_versions, the events are incomplete, and the net effect is
	 * sent instead.
	 */
	int64		n_found;

	/* Number of old and new row versions in the file's events; set by raft_events_collect(). */
	int64		n_versions;

	/*
	 * Number of table scans that other nodes would need to repeat the file's events without an
	 * index: one for each update, and one for each series of consecutive deletions.
	 */
	int64		n_searches;
} RaftTableWrites;

/*
 * Returns the list of RaftTableWrites for all table files in which writes of the transaction were
 * captured, the newest first.  Writes that were rolled back count, too.
 */
extern slist_head *raft_capture_files(void);

/*
 * Records for the write set the TID of a row version that the transaction has created (is_new), or
 * has updated or deleted, without the capture trigger seeing it.  If rows of the table have
 * already been sent ahead of the commit, this calls raft_capture_end_streaming(), so that the
 * commit sends the whole write set again.
 */
extern void raft_capture_add(Relation table, ItemPointer tid, bool is_new);

/*
 * Records that the current (sub)transaction contributes to the write set, assigning an xid if
 * necessary.  This is what raft_writeset_exist() and raft_capture_innermost_xid() report.
 */
extern void raft_capture_register_xid(void);

/*
 * Returns the settings (see indexes/function_settings.h) that were in effect when the transaction
 * wrote the row version with this TID.  They are recorded only for tables whose indexes depend on
 * settings.
 *
 * If the TID is NULL or was not recorded, returns the settings that raft_writeset_replace() has
 * recorded for the table's current file, or NULL if there are none.
 */
extern const char *raft_capture_settings(Relation table, ItemPointer tid);

/*
 * The capture trigger calls this hook after each row, once it has recorded at least
 * writes->stream_at rows of a table.  The hook (commit/streaming.c) may send the rows before the
 * commit, and raise stream_at.  It is not called after raft_capture_end_streaming().
 */
extern void (*raft_streaming_hook) (Relation table, RaftTableWrites *writes);

/*
 * Returns the least number of rows of a table that are collected before they are streamed, that
 * is, sent ahead of the commit: as many as would fill one chunk if each row took 128 bytes.
 */
static inline int64
raft_streamed_rows(void)
{
	return raft_max_command_bytes() / 128;
}

/*
 * Stops streaming (the sending of rows ahead of the commit) for the rest of the transaction, so
 * that the commit sends the whole write set.  Call this when the rows that were streamed, plus
 * those captured since, would no longer give the correct result.
 */
extern void raft_capture_end_streaming(void);

/* Marks all captured rows as not sent, because the streamed ones have been discarded. */
extern void raft_capture_restart_streaming(void);

/*
 * Returns true if the transaction may still send rows ahead of its commit, that is, unless it has
 * called raft_capture_end_streaming().
 */
extern bool raft_capture_can_stream(void);

/*
 * Returns true if the transaction's write set empties the table with this file, because of a
 * TRUNCATE or of raft_writeset_replace().
 */
extern bool raft_capture_is_truncated(RaftFile file);

/* Returns true if raft_writeset_replace() has asked for all rows of this file to be sent. */
extern bool raft_capture_is_replaced(RaftFile file);

/*
 * Records that other nodes build the indexes of the table with this file only after the write set,
 * so that storing its rows calls no function.  Call this at the commit.
 */
extern void raft_capture_defer_indexes(RaftFile file);

/*
 * Records that the current file of "table" belonged to relation "file_source" earlier in this
 * transaction.  The row versions that were captured in that file, if any, are then sent as rows of
 * "table".
 */
extern void raft_capture_follow_file(Oid file_source, Oid table);

/*
 * Returns the highest xid among the (sub)transactions that have contributed to the write set and
 * have not been rolled back, or InvalidTransactionId if there is none.  Any rollback that undoes a
 * captured write also undoes this xid.
 */
extern TransactionId raft_capture_innermost_xid(void);

/*
 * Returns true if xid is the current transaction, or one of its subtransactions that has not been
 * rolled back.  The xid may be invalid.
 */
static inline bool
raft_is_current_xid(TransactionId xid)
{
	return TransactionIdIsValid(xid) && TransactionIdIsCurrentTransactionId(xid);
}

/*
 * Returns true if the current transaction has updated or deleted this tuple, and has not rolled
 * that back.  The caller must hold a lock on the tuple's buffer.
 */
static inline bool
raft_is_deleted_by_us(HeapTupleHeader row)
{
	return !(row->t_infomask & HEAP_XMAX_INVALID) && !HEAP_XMAX_IS_LOCKED_ONLY(row->t_infomask) &&
		raft_is_current_xid(HeapTupleHeaderGetUpdateXid(row));
}

#endif							/* RAFT_WRITESET_CAPTURE_H */
