/*-------------------------------------------------------------------------
 *
 * markers.c
 *	  WAL records that tie a node's commits to the entries of the log.
 *
 * A marker is a logical message, so recovery and pg_waldump do not need our library.  It names no database:
 * logicalmsg_decode() therefore shows it to no plugin, and pg_logical_emit_message() cannot forge one.
 *
 * Entries commit one at a time, and with wal_level = logical in the order of the log.  So no other
 * marker of the database lies between a marker and its commit.
 *
 * A second, shorter kind of record says whether a transaction is divergent, which means that this node may
 * decode it differently from other nodes.  Such a record can come at any time before the commit, so a
 * reader keeps a count for each xid.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/slots/internal.h"

#include "access/heapam_xlog.h"
#include "access/xact.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "access/xlogutils.h"
#include "miscadmin.h"
#include "replication/message.h"
#include "replication/writeset/events.h"
#include "storage/standbydefs.h"
#include "util/assert.h"

#define PREFIX	RAFT_EXTENSION

/*
 * The contents of a record of raft_failover_slot_count_divergence(), and an entry of
 * RaftSlotReader.divergences.
 */
typedef struct Divergence
{
	TransactionId xid;			/* the hash key */
	Oid			database;
	int32		amount;
} Divergence;

StaticAssertDecl(sizeof(Divergence) < sizeof(RaftMarker), "our records are told apart by their size");

/* The message data in the last record of raft_marker_write_message() that we have read. */
static StringInfo last_message = NULL;

/*
 * Writes a logical message that consists of "head" followed by "data".  Does nothing if the database has no
 * local slot that could read it.
 *
 * A slot that is created after our check does not need the record: we have an xid, so
 * DecodingContextFindStartpoint() waits for our commit.
 */
static void
write_record(void *head, Size head_size, const uint8 *data, Size size)
{
	List	   *slots = raft_keeps_events() ? raft_local_slots() : NIL;
	xl_logical_message header;

	if (slots == NIL)
		return;
	list_free_deep(slots);		/* a transaction can have any number of messages */
	memset(&header, 0, sizeof(header));
	header.transactional = true;
	header.prefix_size = sizeof(PREFIX);
	header.message_size = head_size + size;
	XLogBeginInsert();
	XLogRegisterData((char *) &header, SizeOfLogicalMessage);
	XLogRegisterData(PREFIX, sizeof(PREFIX));
	XLogRegisterData(head, head_size);
	if (size > 0)
		XLogRegisterData((char *) data, size);
	(void) XLogInsert(RM_LOGICALMSG_ID, XLOG_LOGICAL_MESSAGE);
}

/* Writes a marker for this database, followed by "size" bytes. */
static void
write_marker(RaftMarker marker, const uint8 *data, Size size)
{
	raft_assert(TransactionIdIsValid(marker.xid) && marker.first <= marker.last);
	marker.database = MyDatabaseId;
	write_record(&marker, sizeof(marker), data, size);
}

void
raft_failover_slot_mark(RaftIndex first, RaftIndex last, RaftEventsKind events, TransactionId xid,
						uint32 padding)
{
	write_marker((RaftMarker) {first, last, InvalidOid, xid, events, padding}, NULL, 0);
}

void
raft_marker_write_message(const uint8 *data, Size size)
{
	write_marker((RaftMarker) {.xid = GetTopTransactionId()}, data, size);
}

const StringInfoData *
raft_marker_message(void)
{
	raft_assert(last_message != NULL);
	return last_message;
}

/*
 * If the logical message is a marker of this database, stores it in *marker.  If data follow the marker,
 * stores those in last_message instead.
 */
static void
note_message(const xl_logical_message *message, RaftMarker *marker)
{
	const char *data = message->message + message->prefix_size;
	RaftMarker	found;
	MemoryContext context;

	if (OidIsValid(message->dbId) || message->message_size < sizeof(found) ||
		strcmp(message->message, PREFIX) != 0)
		return;
	memcpy(&found, data, sizeof(found));
	if (found.database != MyDatabaseId)
		return;
	if (message->message_size == sizeof(found))
	{
		*marker = found;
		return;
	}
	context = MemoryContextSwitchTo(TopMemoryContext);
	if (last_message == NULL)
		last_message = makeStringInfo();
	MemoryContextSwitchTo(context);
	resetStringInfo(last_message);
	appendBinaryStringInfo(last_message, data + sizeof(found), message->message_size - sizeof(found));
}

RaftRecordKind
raft_marker_read(XLogReaderState *wal, RaftMarker *marker)
{
	char	   *error = NULL;
	uint8		info;
	xl_xact_parsed_commit commit;

	CHECK_FOR_INTERRUPTS();
	if (XLogReadRecord(wal, &error) == NULL)
		elog(ERROR, "could not read WAL at %X/%X: %s", LSN_FORMAT_ARGS(wal->EndRecPtr),
			 error != NULL ? error : "no record");
	info = XLogRecGetInfo(wal) & ~XLR_INFO_MASK;
	if (XLogRecGetRmid(wal) == RM_LOGICALMSG_ID)
		note_message((xl_logical_message *) XLogRecGetData(wal), marker);
	if (XLogRecGetRmid(wal) == RM_STANDBY_ID && info == XLOG_RUNNING_XACTS)
		return RAFT_WAL_RUNNING_XACTS;
	if (XLogRecGetRmid(wal) != RM_XACT_ID)
		return RAFT_WAL_OTHER;
	info &= XLOG_XACT_OPMASK;
	if (info == XLOG_XACT_COMMIT)
		return XLogRecGetXid(wal) == marker->xid ? RAFT_WAL_ENTRY_COMMIT : RAFT_WAL_LOCAL_COMMIT;
	if (info != XLOG_XACT_COMMIT_PREPARED)
		return RAFT_WAL_OTHER;
	ParseCommitRecord(XLogRecGetInfo(wal), (xl_xact_commit *) XLogRecGetData(wal), &commit);
	return commit.twophase_xid == marker->xid ? RAFT_WAL_ENTRY_COMMIT : RAFT_WAL_LOCAL_COMMIT;
}

void
raft_failover_slot_count_divergence(TransactionId xid, int32 amount)
{
	write_record(&(Divergence) {xid, MyDatabaseId, amount}, sizeof(Divergence), NULL, 0);
}

/*
 * Returns what the current WAL record adds to the divergence count of a transaction.  If it adds nothing,
 * the result's database is InvalidOid.
 */
static Divergence
divergence_of(XLogReaderState *wal)
{
	Divergence	result = {XLogRecGetXid(wal), InvalidOid, 1};
	const xl_logical_message *message = (xl_logical_message *) XLogRecGetData(wal);

	if (XLogRecGetRmid(wal) == RM_HEAP_ID && (XLogRecGetInfo(wal) & XLOG_HEAP_OPMASK) == XLOG_HEAP_TRUNCATE)
		result.database = ((xl_heap_truncate *) XLogRecGetData(wal))->dbId;
	if (XLogRecGetRmid(wal) != RM_LOGICALMSG_ID || !message->transactional)
		return result;
	if (OidIsValid(message->dbId))
		result.database = message->dbId;
	else if (message->message_size == sizeof(result) && strcmp(message->message, PREFIX) == 0)
		memcpy(&result, message->message + message->prefix_size, sizeof(result));
	return result;
}

/* Removes the divergence counts of a transaction and its subtransactions, and returns true if it had any. */
static bool
remove_divergences(HTAB *counts, TransactionId xid, const TransactionId *children, int n_children)
{
	bool		found = hash_search(counts, &xid, HASH_REMOVE, NULL) != NULL;

	for (int i = 0; i < n_children; i++)
		found |= hash_search(counts, &children[i], HASH_REMOVE, NULL) != NULL;
	return found;
}

/*
 * If the current RM_XACT_ID record ends a transaction, calls remove_divergences() for that transaction and
 * returns the result.
 */
static bool
end_divergences(HTAB *counts, XLogReaderState *wal)
{
	uint8		info = XLogRecGetInfo(wal);
	TransactionId xid = XLogRecGetXid(wal);
	xl_xact_parsed_commit commit;
	xl_xact_parsed_abort abort;

	switch (info & XLOG_XACT_OPMASK)
	{
		case XLOG_XACT_COMMIT:
		case XLOG_XACT_COMMIT_PREPARED:
			ParseCommitRecord(info, (xl_xact_commit *) XLogRecGetData(wal), &commit);
			return remove_divergences(counts, TransactionIdIsValid(commit.twophase_xid) ? commit.twophase_xid : xid,
									  commit.subxacts, commit.nsubxacts);
		case XLOG_XACT_ABORT:
		case XLOG_XACT_ABORT_PREPARED:
			ParseAbortRecord(info, (xl_xact_abort *) XLogRecGetData(wal), &abort);
			return remove_divergences(counts, TransactionIdIsValid(abort.twophase_xid) ? abort.twophase_xid : xid,
									  abort.subxacts, abort.nsubxacts);
		default:
			return false;
	}
}

/*
 * Updates the reader's divergence counts for the WAL record that it has just read.  A slot's restart_lsn
 * precedes all records of the transactions that it has yet to deliver.  So the divergence count of such a
 * transaction is complete, and is the same each time that we decode it.
 */
void
raft_marker_track_divergence(RaftSlotReader *reader)
{
	XLogReaderState *wal = reader->context->reader;
	Divergence	added = divergence_of(wal);
	Divergence *count;
	bool		found;

	if (reader->divergences == NULL)
	{
		HASHCTL		control = {.keysize = sizeof(TransactionId),.entrysize = sizeof(Divergence),
		.hcxt = reader->context->context};

		reader->divergences = hash_create("raft_pg divergences", 16, &control,
										  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	reader->is_divergent = XLogRecGetRmid(wal) == RM_XACT_ID && end_divergences(reader->divergences, wal);
	if (added.database != MyDatabaseId)
		return;
	count = hash_search(reader->divergences, &added.xid, HASH_ENTER, &found);
	count->amount = added.amount + (found ? count->amount : 0);
	if (count->amount == 0)
		(void) hash_search(reader->divergences, &added.xid, HASH_REMOVE, NULL);
}

/*
 * Returns the end of the last record in this server's WAL.  GetXLogInsertRecPtr() returns where the next
 * record will begin.  If the last record has filled its page, that is after the next page's header, and
 * XLogFlush() could not flush that far.  So we subtract the header.
 */
XLogRecPtr
raft_wal_end(void)
{
	XLogRecPtr	next = GetXLogInsertRecPtr();
	uint32		header = XLogSegmentOffset(next, wal_segment_size) < XLOG_BLCKSZ ?
		SizeOfXLogLongPHD : SizeOfXLogShortPHD;

	return next % XLOG_BLCKSZ == header ? next - header : next;
}
