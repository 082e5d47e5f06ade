/*-------------------------------------------------------------------------
 *
 * markers.c
 *	  WAL records that tie a node's commits to the entries of the log.
 *
 * A marker is a logical message, so recovery and pg_waldump need nothing of ours.  It names no
 * database: logicalmsg_decode() therefore shows it to no plugin, and pg_logical_emit_message()
 * cannot forge one.
 *
 * Entries commit one at a time, and with wal_level = logical in the order of the log.  So no other
 * marker of the database lies between a marker and its commit.
 *
 *-------------------------------------------------------------------------
 */
#include "feed/internal.h"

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

/* What followed the marker in the last record of raft_marker_write_message() that we have read. */
static StringInfo last_message = NULL;

/*
 * Writes a marker for this database, followed by "size" bytes, unless no slot would read it.
 *
 * A slot that is created after our check does not need the marker: we have an xid, so
 * DecodingContextFindStartpoint() waits for our commit.
 */
static void
write_marker(RaftMarker marker, const uint8 *data, Size size)
{
	xl_logical_message header;

	raft_assert(TransactionIdIsValid(marker.xid) && marker.first <= marker.last);
	if (!raft_keeps_events() || raft_local_slots() == NIL)
		return;
	marker.database = MyDatabaseId;
	memset(&header, 0, sizeof(header));
	header.transactional = true;
	header.prefix_size = sizeof(PREFIX);
	header.message_size = sizeof(marker) + size;
	XLogBeginInsert();
	XLogRegisterData((char *) &header, SizeOfLogicalMessage);
	XLogRegisterData(PREFIX, sizeof(PREFIX));
	XLogRegisterData((char *) &marker, sizeof(marker));
	if (size > 0)
		XLogRegisterData((char *) data, size);
	(void) XLogInsert(RM_LOGICALMSG_ID, XLOG_LOGICAL_MESSAGE);
}

void
raft_feed_mark(RaftIndex first, RaftIndex last, RaftEventsKind events, TransactionId xid,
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

/* Sets *marker, or else last_message, if the logical message is a marker of this database. */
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

/*
 * GetXLogInsertRecPtr() says where the next record begins.  After a full page, that is behind the
 * header of the next one, and XLogFlush() could not get there.
 */
XLogRecPtr
raft_wal_end(void)
{
	XLogRecPtr	next = GetXLogInsertRecPtr();
	uint32		header = XLogSegmentOffset(next, wal_segment_size) < XLOG_BLCKSZ ?
		SizeOfXLogLongPHD : SizeOfXLogShortPHD;

	return next % XLOG_BLCKSZ == header ? next - header : next;
}
