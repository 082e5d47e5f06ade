/*-------------------------------------------------------------------------
 *
 * events.c
 *	  Lists the current transaction's changes in their order, for logical decoding on other nodes.
 *
 * With wal_level = logical, other nodes repeat a transaction's changes one by one, so that their
 * WAL decodes as the leader's does.  We call each such change an "event".  This file lists the
 * events, and encode_rows.c reads their tuples at commit.  A large transaction sends them earlier, in
 * portions (commit/streaming.c), but keeps the whole list, in case it has to begin again.
 *
 * An event is either a change of a row, or a "logical record": a WAL record that changes no row
 * and exists only for logical decoding.  That is a message of pg_logical_emit_message(), or the
 * record in which ExecuteTruncateGuts() names all tables of a TRUNCATE.
 *
 * capture.c still records all TIDs.  So where repeating a table's changes might be unsafe or slow,
 * its net effect is sent, as with any other wal_level, or else all its rows; see
 * raft_events_are_sent().
 *
 *-------------------------------------------------------------------------
 */
#include "replication/writeset/events.h"

#include "access/heapam_xlog.h"
#include "access/table.h"
#include "access/xlog_internal.h"
#include "catalog/catalog.h"
#include "catalog/namespace.h"
#include "catalog/pg_constraint.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "replication/message.h"
#include "replication/origin.h"
#include "replication/slot.h"
#include "replication/writeset/bytes.h"
#include "replication/writeset/divergence.h"
#include "replication/writeset/identity.h"
#include "replication/writeset/layout.h"
#include "replication/writeset/padding.h"
#include "replication/writeset/replicated_tables.h"
#include "replication/writeset/row_versions.h"
#include "replication/writeset/uncaptured_writes.h"
#include "replication/writeset/writeset.h"
#include "server/tables/node.h"
#include "storage/lmgr.h"
#include "tcop/utility.h"
#include "util/assert.h"
#include "util/pg_private.h"
#include "util/table_storage.h"
#include "util/threshold.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

/*
 * Without a unique key, other nodes may have to scan a table for each update or deletion that they
 * repeat.  If that takes more than RAFT_EVENT_SCANS scans, and these would together read more than
 * this many pages, the table's net effect is sent instead of its events.
 */
#define MAX_SCANNED_PAGES	100000

/*
 * The first byte of a RAFT_SEGMENT_LOGICAL that holds a message of pg_logical_emit_message(); the
 * message's prefix and content follow.  A segment for a TRUNCATE instead begins with its
 * XLH_TRUNCATE_* flags, followed by the OIDs of its tables.
 */
#define IS_MESSAGE	0xFF

/* The events of the current transaction.  All pointers are into TopTransactionContext. */
static struct
{
	RaftRowEvent *events;		/* array of the events, in their order */
	int64		n;				/* number of events */
	int64		n_sent;			/* number of leading events that have been collected */
	int64		allocated;		/* capacity of the array */
	List	   *truncates;		/* the RaftLogicalRecord of each TRUNCATE */
	XLogRecPtr	last_lsn;		/* XactLastRecEnd when the last event was appended */
	CommandId	last_command;	/* the command that was running then */
	uint16		last_origin;	/* the session's replication origin then */
}			state;

/* --- while the transaction runs --- */

/* Clears "state".  Code that changes "state" must first pass this function to raft_forget_at_xact_end(). */
static void
forget_events(void)
{
	memset(&state, 0, sizeof(state));
}

/* Allocates zeroed memory in TopTransactionContext, to which "state" can point. */
static void *
allocate_for_state(Size size)
{
	raft_forget_at_xact_end(forget_events);
	return MemoryContextAllocZero(TopTransactionContext, size);
}

/* Returns the id of the innermost command that is running. */
static CommandId
running_command(void)
{
	return ActiveSnapshotSet() ? GetActiveSnapshot()->curcid : FirstCommandId;
}

/*
 * Marks the transaction as divergent if the session's replication origin has changed since the last event.
 * Our logical slots can filter each change by its origin, but other nodes know only that of the commit.
 */
static void
check_origin(void)
{
	if (state.n > 0 && state.last_origin != raft_session_origin)
		raft_divergence_mark();
	state.last_origin = raft_session_origin;
}

/*
 * Appends an event of the current (sub)transaction, and returns it with invalid TIDs.  Pass
 * "writes" for the change of a row, or else "record".
 */
static RaftRowEvent *
append_event(RaftTableWrites *writes, RaftLogicalRecord *record)
{
	if (state.n == state.allocated)
	{
		int64		allocated = state.allocated + Max(state.allocated / 4, 16);
		Size		size = allocated * sizeof(RaftRowEvent);

		state.events = state.events == NULL ? allocate_for_state(size) : repalloc_huge(state.events, size);
		state.allocated = allocated;
	}
	raft_padding_count_event(record != NULL);
	if (record != NULL)
		raft_divergence_note_record();
	check_origin();
	state.last_lsn = XactLastRecEnd;
	state.last_command = running_command();
	state.events[state.n] =
		(RaftRowEvent) {.xid = GetCurrentTransactionId(),.writes = writes,.record = record};
	return &state.events[state.n++];
}

/*
 * Returns the data of the current WAL record if it says that this transaction has truncated the table, or
 * with InvalidOid any table.
 */
static const xl_heap_truncate *
as_truncate_of(XLogReaderState *wal, Oid table)
{
	const xl_heap_truncate *truncate = (const xl_heap_truncate *) XLogRecGetData(wal);

	if (XLogRecGetRmid(wal) != RM_HEAP_ID || (XLogRecGetInfo(wal) & XLOG_HEAP_OPMASK) != XLOG_HEAP_TRUNCATE ||
		!TransactionIdIsCurrentTransactionId(XLogRecGetXid(wal)))
		return NULL;
	for (uint32 i = 0; i < truncate->nrelids; i++)
	{
		if (truncate->relids[i] == table || !OidIsValid(table))
			return truncate;
	}
	return NULL;
}

/* Appends an event for the TRUNCATE record at this LSN, unless another of its tables has done that. */
static void
append_truncate(const xl_heap_truncate *truncate, XLogRecPtr lsn)
{
	RaftLogicalRecord *record;
	MemoryContext context;

	foreach_ptr(const RaftLogicalRecord, earlier, state.truncates)
	{
		if (earlier->lsn == lsn)
			return;
	}
	if (state.last_lsn > lsn)
		raft_divergence_mark(); /* an AFTER TRUNCATE trigger has already added events */
	record = allocate_for_state(sizeof(RaftLogicalRecord));
	record->lsn = lsn;
	record->flags = truncate->flags;
	context = MemoryContextSwitchTo(TopTransactionContext);
	for (uint32 i = 0; i < truncate->nrelids; i++)
		record->tables = lappend_oid(record->tables, truncate->relids[i]);
	state.truncates = lappend(state.truncates, record);
	MemoryContextSwitchTo(context);
	raft_capture_register_xid();
	(void) append_event(NULL, record);
}

/*
 * Makes an event of the transaction's last TRUNCATE of a table, if that is not before "since".  "table" is
 * as for as_truncate_of().  Logical decoding must report all tables of a TRUNCATE together: a subscriber
 * could not truncate one without those that reference it.
 *
 * ExecuteTruncateGuts() writes a WAL record with all tables and options just before it calls triggers, so
 * we read the WAL backwards.  No hook would tell us the tables of a subscription's TRUNCATE.
 */
static void
find_truncate(Oid table, XLogRecPtr since)
{
	XLogReaderState *wal = XLogReaderAllocate(wal_segment_size, NULL, &raft_local_wal, NULL);

	if (wal == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	PG_TRY();
	{
		const xl_heap_truncate *truncate = NULL;
		char	   *error = NULL;

		XLogFlush(XactLastRecEnd);
		for (XLogRecPtr lsn = ProcLastRecPtr; truncate == NULL && lsn >= since; lsn = XLogRecGetPrev(wal))
		{
			CHECK_FOR_INTERRUPTS();
			raft_begin_wal_read(wal, lsn);
			if (XLogReadRecord(wal, &error) == NULL)
				elog(ERROR, "could not find the WAL record of a TRUNCATE: %s", error != NULL ? error : "no record");
			truncate = as_truncate_of(wal, table);
		}
		if (truncate != NULL)
			append_truncate(truncate, wal->ReadRecPtr);
	}
	PG_FINALLY();
	{
		XLogReaderFree(wal);	/* also closes the open WAL segment */
	}
	PG_END_TRY();
}

void
raft_events_after_truncate(Oid table, XLogRecPtr since)
{
	foreach_ptr(const RaftLogicalRecord, known, state.truncates)
	{
		if (known->lsn >= since && (!OidIsValid(table) || list_member_oid(known->tables, table)))
			return;
	}
	if (raft_keeps_events() && XactLastRecEnd > since && raft_is_replicating_session())
		find_truncate(table, since);
}

/*
 * Executes a utility statement, and adds an event if it truncates a table that has no capture trigger.  We
 * need to look only for partitioned tables.  Any other table either has a capture trigger, or needs no
 * event, and then must not cost a WAL flush.
 */
void
raft_events_utility(const RaftUtility *call)
{
	const TruncateStmt *statement = (const TruncateStmt *) call->planned->utilityStmt;
	XLogRecPtr	since = IsA(statement, TruncateStmt) && !RecoveryInProgress() ? GetXLogInsertRecPtr() : 0;

	if (state.n > 0 && GetCommandLogLevel((Node *) statement) == LOGSTMT_DDL)
		raft_divergence_note_later_ddl();
	raft_utility_next(call);
	foreach_node(RangeVar, name, since != 0 && raft_keeps_events() ? statement->relations : NIL)
	{
		Oid			table = RangeVarGetRelid(name, NoLock, true);

		if (get_rel_relkind(table) == RELKIND_PARTITIONED_TABLE && raft_is_replicated(table))
			raft_events_after_truncate(table, since);
	}
}

/*
 * Records that TRUNCATE has emptied a table.  The table's earlier events no longer count, since
 * their TIDs may be reused.
 */
static void
record_truncate(Relation table, RaftTableWrites *writes)
{
	raft_assert(RelationIsLogicallyLogged(table));
	find_truncate(RelationGetRelid(table), InvalidXLogRecPtr);
	writes->first_event = state.n;
	writes->identity_used_by = InvalidTransactionId;
	writes->since = GetCurrentCommandId(false);
	writes->is_out_of_order |= raft_uncaptured_exist(RelationGetRelid(table));
}

/*
 * Stores in writes->identity the columns of the table's replica identity at the time when a row is
 * updated or deleted, or NULL if they were different for an earlier row.
 * raft_events_would_lose_keys() compares that with the replica identity when the rows are sent.
 */
static void
record_identity(Relation table, RaftTableWrites *writes)
{
	bool		is_first = !raft_is_current_xid(writes->identity_used_by);
	MemoryContext context;
	Bitmapset  *columns;

	if (!is_first && writes->identity_index == RelationGetReplicaIndex(table))
		return;
	context = MemoryContextSwitchTo(TopTransactionContext);
	columns = RelationGetIndexAttrBitmap(table, INDEX_ATTR_BITMAP_IDENTITY_KEY);
	MemoryContextSwitchTo(context);
	writes->identity = is_first || bms_equal(writes->identity, columns) ? columns : NULL;
	writes->identity_index = RelationGetReplicaIndex(table);
	if (is_first)
		writes->identity_used_by = GetCurrentTransactionId();
}

/*
 * Sets writes->is_out_of_order if a later write was captured before the current one.
 *
 * Between the storing of a row and its capture, a function can write the same table: one that an
 * index calls, or the condition of another trigger.  The events are then out of order, and we fall
 * back to the net effect.  To detect that, we remember the last command during which PostgreSQL
 * had counted more rows than we had captured.  If an earlier command captures a row after that,
 * the order is wrong.
 */
void
raft_events_check_order(Relation table, RaftTableWrites *writes)
{
	writes->is_out_of_order |= running_command() < writes->ahead_command;
	if (raft_uncaptured_exist(RelationGetRelid(table)))
		writes->ahead_command = running_command();
}

void
raft_events_check_net_order(RaftTableWrites *writes, ItemPointer old, ItemPointer new)
{
	bool		is_first = !ItemPointerIsValid(&writes->last_new);

	if (is_first)
		writes->first_command = running_command();
	if (is_first || ItemPointerCompare(new, &writes->last_new) > 0)
		writes->last_new = *new;

	/* A net effect ends with its insertions, in the order of their TIDs. */
	writes->is_reordered |= running_command() > writes->first_command &&
		(old != NULL || !ItemPointerEquals(new, &writes->last_new));
}

/* Appends an event for a write that the capture trigger has seen. */
void
raft_events_add_write(Relation table, RaftTableWrites *writes, ItemPointer old, ItemPointer new)
{
	CommandId	command = running_command();
	RaftRowEvent *event;

	if (old == NULL && new == NULL)
		record_truncate(table, writes);
	if (old != NULL && raft_has_replica_identity(table))
		record_identity(table, writes);
	raft_events_check_order(table, writes);
	if (command < state.last_command ||
		(command == state.last_command && state.n > 0 && state.events[state.n - 1].record != NULL))
		raft_divergence_check_nested(table, writes->calls_functions);
	if (writes->end_event <= state.n_sent)
		writes->unsent_since = GetCurrentCommandId(false);
	event = append_event(writes, NULL);
	writes->end_event = state.n;
	if (old != NULL)
		event->old = *old;
	if (new != NULL)
		event->new = *new;
}

void
raft_events_add_message(const text *prefix, const bytea *content)
{
	RaftLogicalRecord *record = allocate_for_state(sizeof(RaftLogicalRecord));

	record->prefix = memcpy(allocate_for_state(VARSIZE_ANY_EXHDR(prefix) + 1), VARDATA_ANY(prefix),
							VARSIZE_ANY_EXHDR(prefix));
	record->content = memcpy(allocate_for_state(VARSIZE_ANY(content)), content, VARSIZE_ANY(content));
	raft_capture_register_xid();
	(void) append_event(NULL, record);
}

/* --- when events are sent --- */

void
raft_events_restart_streaming(void)
{
	state.n_sent = 0;
}

bool
raft_events_any_table(bool (*test) (Relation table, const RaftTableWrites *writes))
{
	slist_iter	iter;

	slist_foreach(iter, raft_capture_files())
	{
		const RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);
		Relation	table;
		bool		found;

		if (writes->end_event <= state.n_sent || !raft_is_current_xid(writes->first_xid) ||
			(table = try_table_open(writes->file.table, AccessShareLock)) == NULL)
			continue;
		found = table->rd_rel->relfilenode == writes->file.file && test(table, writes);
		table_close(table, AccessShareLock);
		if (found)
			return true;
	}
	return false;
}

/* Resets what raft_events_collect() and encode.c have stored about the previous portion. */
static void
begin_portion(void)
{
	slist_iter	iter;

	slist_foreach(iter, raft_capture_files())
	{
		RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);

		writes->n_versions = writes->n_searches = 0;
		writes->as_net_effect = writes->is_out_of_order;
		writes->is_sent = false;
	}
}

/*
 * Returns the unsent events, without those that were rolled back or that precede a TRUNCATE
 * of their table.  For each table, also counts the row versions in its events, and the scans that
 * finding their rows would take without an index.  Consecutive deletions count as one scan.
 *
 * Also sets as_net_effect for the files whose events are not to be sent: if the file now belongs
 * to another table, if the transaction has changed raft_pg.local_writes after its first write, or
 * if uncaptured_writes.c has found row versions that are in no event.  We recognize the last case
 * by their number; after a failed speculative insertion, it finds exactly the row versions of the
 * events.
 */
const RaftRowEvent *
raft_events_collect(int64 *n, bool is_commit)
{
	RaftRowEvent *result = is_commit ? state.events :
		palloc_extended((state.n - state.n_sent) * sizeof(RaftRowEvent), MCXT_ALLOC_HUGE);
	const RaftTableWrites *deleting = NULL;
	slist_iter	iter;

	raft_assert(state.n_sent == 0 || raft_capture_can_stream());
	begin_portion();
	check_origin();
	*n = 0;
	for (int64 i = state.n_sent; i < state.n; i++)
	{
		RaftRowEvent *event = &state.events[i];
		RaftTableWrites *writes = event->writes;
		bool		has_old = ItemPointerIsValid(&event->old);
		bool		has_new = ItemPointerIsValid(&event->new);

		if (!raft_is_current_xid(event->xid))
			continue;
		if (writes != NULL && i < writes->first_event)
		{
			raft_divergence_mark();
			continue;
		}
		if (writes != NULL)
		{
			writes->last_event = &result[*n];
			writes->n_versions += has_old + has_new;
			writes->n_searches += has_old && (has_new || writes != deleting);
		}
		deleting = has_new ? NULL : writes;
		result[(*n)++] = *event;
	}
	state.n_sent = state.n = is_commit ? 0 : state.n;
	slist_foreach(iter, raft_capture_files())
	{
		RaftTableWrites *writes = slist_container(RaftTableWrites, link, iter.cur);

		writes->as_net_effect |= (writes->n_found > 0 && writes->n_found != writes->n_versions) ||
			OidIsValid(writes->new_table) || raft_local_writes_toggled();
	}
	return result;
}

/*
 * Returns true if other nodes can repeat the events of a table, safely and at a reasonable cost.
 *
 * Returns false if the transaction may have added an index or a NOT NULL constraint after the first
 * of these events: other nodes apply them under the current definition, which intermediate
 * row versions might violate.  Also returns false if the table has no unique key, and finding the
 * rows would take more than RAFT_EVENT_SCANS scans that read more than MAX_SCANNED_PAGES pages in
 * all.
 */
bool
raft_events_are_repeatable(Relation table, const RaftTableWrites *writes)
{
	if ((raft_relation_is_written(AttributeRelationId) || raft_relation_is_written(IndexRelationId) ||
		 raft_relation_is_written(ConstraintRelationId)) &&
		raft_identity_is_stricter(table,
								  writes->is_streamed ? writes->unsent_since : writes->since))
		return false;
	return writes->n_searches <= raft_threshold(RAFT_EVENT_SCANS) ||
		raft_layout_of(table)->has_unique_key ||
		!raft_exceeds(writes->n_searches * RelationGetNumberOfBlocks(table), MAX_SCANNED_PAGES);
}

/*
 * Returns true if the leader's WAL identifies the rows that the transaction has updated or deleted
 * in a table, but the WAL of other nodes might not.  They write the rows under the table's current
 * replica identity, which may have no columns, or columns that did not tell the old rows apart.
 *
 * A transaction that changes a replica identity holds at least ShareLock.  If we do not hold that lock, we
 * return false: any change then comes from another session's DROP INDEX CONCURRENTLY, and the remedy of
 * sending all rows would need the lock.
 */
bool
raft_events_would_lose_keys(Relation table, const RaftTableWrites *writes)
{
	if (!raft_is_current_xid(writes->identity_used_by) ||
		!CheckRelationLockedByMe(table, ShareLock, true) ||
		table->rd_rel->relreplident == REPLICA_IDENTITY_FULL)
		return false;
	return writes->identity == NULL ||
		!bms_equal(writes->identity,
				   RelationGetIndexAttrBitmap(table, INDEX_ATTR_BITMAP_IDENTITY_KEY));
}

/*
 * Returns true if the events of a table are sent, and false if its net effect or all its rows are.
 *
 * pgoutput silently skips a DELETE without an old key.  So if a change of the replica identity would
 * prevent other nodes from logging the old keys, we send the whole table, and a consumer replaces all its
 * rows instead of keeping the deleted ones.
 */
bool
raft_events_are_sent(Relation table, RaftTableWrites *writes)
{
	if (!raft_is_current_xid(writes->replaced) && raft_events_would_lose_keys(table, writes))
	{
		raft_assert(!writes->is_streamed);	/* see raft_streaming_finish() */
		raft_writeset_replace(RelationGetRelid(table), true, false);
	}
	writes->as_net_effect |= raft_is_current_xid(writes->replaced) ||
		!raft_events_are_repeatable(table, writes);
	return !writes->as_net_effect;
}

/*
 * Appends the segment for a logical decoding message or a TRUNCATE.  Tables that are not
 * replicated, or were dropped since, are left out: logical decoding would fail at a table that
 * does not exist.
 */
void
raft_logical_record_encode(const RaftLogicalRecord *record, StringInfo out)
{
	int			begin = raft_segment_begin(out, RAFT_SEGMENT_LOGICAL);

	raft_padding_count_sent();
	pq_sendint8(out, record->prefix != NULL ? IS_MESSAGE : record->flags);
	if (record->prefix != NULL)
	{
		raft_send_string(out, record->prefix);
		pq_sendbytes(out, VARDATA_ANY(record->content), VARSIZE_ANY_EXHDR(record->content));
	}
	foreach_oid(table, record->tables)
	{
		if (raft_is_replicated(table))
			pq_sendint32(out, table);
		else
			raft_divergence_mark();
	}
	raft_segment_end(out, begin);
}

/* --- on other nodes --- */

void
raft_logical_record_apply(const RaftSegment *segment)
{
	StringInfoData in = {.data = unconstify(char *, segment->data),.len = (int) segment->size};
	uint8		flags = pq_getmsgbyte(&in);
	List	   *tables = NIL;

	if (flags == IS_MESSAGE)
	{
		const char *prefix = pq_getmsgrawstring(&in);

		(void) raft_log_message(prefix, in.data + in.cursor, in.len - in.cursor);
		raft_divergence_note_record();
		return;
	}
	while (in.cursor < in.len)
		tables = lappend_oid(tables, pq_getmsgint(&in, sizeof(Oid)));
	if (tables == NIL)
		return;
	raft_storage_log_truncate(tables, flags);
	raft_divergence_note_record();
}

bool
raft_has_logical_slot(void)
{
	int			n_slots;
	int			n_active;

	return raft_keeps_events() && ReplicationSlotsCountDBSlots(MyDatabaseId, &n_slots, &n_active);
}
