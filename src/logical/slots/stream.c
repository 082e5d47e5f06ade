/*-------------------------------------------------------------------------
 *
 * stream.c
 *	  Streams a failover slot to its consumer, by the streaming replication protocol.
 *
 * WalSndLoop() would mistake the consumer's positions for LSNs, and has no hook.  So this is the loop of a
 * failover slot's WAL sender.  It obeys wal_sender_timeout, and shows its progress in pg_stat_replication.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include "access/xact.h"
#include "logical/slots/internal.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/interrupt.h"
#include "replication/walsender.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "util/pg_private.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

/*
 * How often the consumer's position is stored in the log, and the WAL of other databases is
 * skipped.
 */
#define STORE_MS		1000

/* How long we wait for another process to flush a commit: see raft_reader_extend(). */
#define FLUSH_DELAY_MS	2

/* We service the socket after this many bytes of output, and after decoding for this long. */
#define SEND_BYTES		(32 * 1024)
#define ATTEND_MS		10

/* We assume that a transaction's changes can be spilled to disk at least this fast, even on a busy machine. */
#define SPILL_KB_PER_MS	4

static struct
{
	RaftSlotReader reader;
	RaftGroup  *group;
	RaftSenderProgress progress;	/* what pg_stat_replication shows, in positions */
	XLogRecPtr	followed[RAFT_SENDER_STAGES];	/* for measuring the lag: a position that the
												 * consumer has yet to report */
	TimestampTz sent_at[RAFT_SENDER_STAGES];	/* when we sent that position */
	StringInfoData message;
	TimestampTz now;			/* when we last attended to the socket */
	int			unsent;			/* bytes of output since then */
	RaftTime	attend_at;		/* when to do that again */
	XLogRecPtr	announced;		/* the position in the last keepalive */
	RaftTime	silent_since;	/* when the consumer last sent something, or was asked to */
	bool		awaits_reply;	/* we have asked for a reply, and got none yet */
	bool		is_ended;		/* the consumer has sent CopyDone, or is gone */
	bool		is_gone;
	RaftTime	store_at;
}			stream;

/* --- the socket --- */

/* Buffers stream.message as CopyData, unless the consumer wants no more. */
static void
put_message(void)
{
	if (!stream.is_ended)
		pq_putmessage_noblock('d', stream.message.data, stream.message.len);
	stream.unsent += stream.message.len;
}

/*
 * Returns the position below which nothing more will be sent.  The events of the next transaction may lie
 * within padding, and pgcopydb skips a transaction that begins below a keepalive.
 */
static XLogRecPtr
sent_position(void)
{
	return raft_position_of(stream.reader.done - stream.reader.n_padding);
}

/* Tells the consumer the position up to which it has everything, even if we had nothing for it. */
static void
send_keepalive(bool wants_reply)
{
	stream.announced = sent_position();
	resetStringInfo(&stream.message);
	pq_sendbyte(&stream.message, 'k');
	pq_sendint64(&stream.message, stream.announced);
	pq_sendint64(&stream.message, stream.now);
	pq_sendbyte(&stream.message, wants_reply);
	put_message();
}

/*
 * Records how far the consumer says it is in one stage.  A wrong position must not confirm future entries.
 * To measure the lag, we follow one position at a time, and see how long the consumer takes to report it.
 */
static void
note_reached(int stage, XLogRecPtr position)
{
	RaftSenderProgress *progress = &stream.progress;
	XLogRecPtr	limit = raft_position_of(raft_group_ready(stream.group));

	progress->reached[stage] = Max(progress->reached[stage], Min(position, limit));
	if (position == InvalidXLogRecPtr || stream.followed[stage] == InvalidXLogRecPtr)
		progress->lag[stage] = 0;
	else if (position >= stream.followed[stage] ||
			 stream.now - stream.sent_at[stage] > progress->lag[stage])
		progress->lag[stage] = stream.now - stream.sent_at[stage];
	if (position >= stream.followed[stage])
		stream.followed[stage] = InvalidXLogRecPtr;
}

/*
 * Answers a subscriber with retain_dead_tuples, which keeps dead rows until it has all transactions
 * that have committed by now.  A plain server also names those that have a commit time but no
 * record yet.  We have none such, since a transaction gets its time after its entry has committed.
 */
static void
send_primary_status(void)
{
	TimestampTz now = GetCurrentTimestamp();
	uint64		next_xid = U64FromFullTransactionId(ReadNextFullTransactionId());

	resetStringInfo(&stream.message);
	pq_sendbyte(&stream.message, 's');
	pq_sendint64(&stream.message, raft_position_of(raft_group_ready(stream.group)));
	pq_sendint64(&stream.message, next_xid);	/* the oldest that is committing */
	pq_sendint64(&stream.message, next_xid);
	pq_sendint64(&stream.message, now);
	put_message();
}

/* Takes note of a standby status update, answers a request, and ignores hot standby feedback. */
static void
receive_feedback(StringInfo message)
{
	int			type = pq_getmsgbyte(message);

	if (type == 'p')
		send_primary_status();
	if (type == 'h' || type == 'p')
		return;
	if (type != 'r')
		ereport(FATAL,
				(errcode(ERRCODE_PROTOCOL_VIOLATION),
				 errmsg("a slot of a Raft group takes no message of type %d from its consumer",
						type)));
	for (int i = 0; i < RAFT_SENDER_STAGES; i++)
		note_reached(i, pq_getmsgint64(message));
	stream.progress.reply_time = pq_getmsgint64(message);
	if (pq_getmsgbyte(message))
		send_keepalive(false);
}

/* Handles the messages that have arrived.  Those after CopyDone are left to PostgresMain(). */
static void
receive_messages(void)
{
	while (!stream.is_ended)
	{
		unsigned char type = 'X';
		int			n;

		pq_startmsgread();
		if ((n = pq_getbyte_if_available(&type)) <= 0)
			pq_endmsgread();
		if (n == 0)
			return;
		stream.silent_since = raft_now();
		stream.awaits_reply = false;
		if (n < 0 || pq_getmessage(&stream.message, PQ_SMALL_MESSAGE_LIMIT) != 0 || type == 'X')
			stream.is_ended = stream.is_gone = true;
		else if (type == 'c')
			stream.is_ended = true;
		else if (type == 'd')
			receive_feedback(&stream.message);
		else
			ereport(FATAL,
					(errcode(ERRCODE_PROTOCOL_VIOLATION),
					 errmsg("unexpected message of type %d in a replication stream", type)));
	}
}

/*
 * Asks a silent consumer for a reply after half of wal_sender_timeout, and gives it the other half for
 * that.  Some consumers reply only when asked, so we count the second half from our request, even if we
 * sent that late.
 */
static void
check_timeout(void)
{
	if (wal_sender_timeout <= 0 || stream.is_ended ||
		raft_now() < stream.silent_since + (RaftTime) wal_sender_timeout * 1000 / 2)
		return;
	if (stream.awaits_reply)
	{
		ereport(COMMERROR, (errmsg("terminating walsender process due to replication timeout")));
		stream.is_ended = stream.is_gone = true;
		return;
	}
	send_keepalive(true);
	stream.awaits_reply = true;
	stream.silent_since = raft_now();
}

/*
 * Sleeps until our latch is set, the socket is readable, pending output can be written, or timeout_ms has
 * passed.
 */
static void
await_socket(long timeout_ms)
{
	bool		writes = pq_is_send_pending();

	if (wal_sender_timeout > 0)
		timeout_ms = Min(timeout_ms, wal_sender_timeout / 4);
	(void) WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH |
							 WL_SOCKET_READABLE | (writes ? WL_SOCKET_WRITEABLE : 0),
							 MyProcPort->sock, timeout_ms,
							 writes ? WAIT_EVENT_WAL_SENDER_WRITE_DATA : raft_wait_event("RaftSenderMain"));
	ResetLatch(MyLatch);
}

/*
 * Receives what has arrived, and sends all buffered output.  This is also called in the midst of a
 * transaction's replay, and so must not read any table.
 */
static void
attend_socket(void)
{
	for (;;)
	{
		CHECK_FOR_INTERRUPTS();
		stream.now = GetCurrentTimestamp();
		receive_messages();
		check_timeout();
		stream.progress.sent = sent_position();
		raft_report_sender_progress(&stream.progress);
		if (!stream.is_gone && pq_flush_if_writable() != 0)
			stream.is_ended = stream.is_gone = true;
		if (stream.is_ended || !pq_is_send_pending())
			break;
		await_socket(STORE_MS);
	}
	stream.unsent = 0;
	stream.attend_at = raft_deadline_in(ATTEND_MS);
}

/* Ends the process, since the consumer is gone. */
static void
exit_quietly(void)
{
	whereToSendOutput = DestNone;
	proc_exit(0);
}

/*
 * Keeps the connection alive during a transaction for which the plugin has no output.  If the consumer is
 * gone, we exit at once: decoding the rest of a large transaction would only stop its next connection from
 * acquiring the slot.
 */
static void
on_event(void)
{
	if (raft_now() < stream.attend_at)
		return;
	if (stream.is_gone)
		exit_quietly();
	attend_socket();
}

/*
 * Sends XLogData.  Only an event's last message has its position, which the consumer may confirm.
 */
static void
send_data(RaftSlotReader *reader, StringInfo data, TransactionId xid, bool is_last)
{
	XLogRecPtr	position = is_last ? reader->position : InvalidXLogRecPtr;

	for (int i = 0; i < RAFT_SENDER_STAGES; i++)
	{
		if (stream.followed[i] != InvalidXLogRecPtr)
			continue;
		stream.followed[i] = position;
		stream.sent_at[i] = stream.now;
	}
	resetStringInfo(&stream.message);
	pq_sendbyte(&stream.message, 'w');
	pq_sendint64(&stream.message, position);
	pq_sendint64(&stream.message, position);
	pq_sendint64(&stream.message, stream.now);
	pq_sendbytes(&stream.message, data->data, data->len);
	put_message();
	if (stream.unsent >= SEND_BYTES)
		attend_socket();
}

/* --- the main loop --- */

/*
 * Proposes the consumer's flushed position if that is worth a log entry, and advances the local slot to the
 * position that the group has stored.  Only the last call of a stream waits for the majority.  If an entry
 * is lost, the next one makes up for it.
 *
 * If the log ends with padding whose transaction was withdrawn, our entry also lets sent_position() pass it.
 */
static void
store_position(bool is_last)
{
	RaftFailoverSlot *failover_slot = &stream.reader.failover_slot;
	XLogRecPtr	flushed = stream.progress.reached[RAFT_SENDER_FLUSHED];
	const RaftFailoverSlot *stored;

	StartTransactionCommand();
	if ((stored = raft_failover_slot_find(NameStr(failover_slot->name))) == NULL ||
		stored->created != failover_slot->created)
		elog(ERROR, "replication slot \"%s\" was dropped while in use", NameStr(failover_slot->name));
	*failover_slot = *stored;
	if (is_last ? flushed > failover_slot->confirmed :
		raft_index_at(flushed) > failover_slot->reached || stream.reader.n_padding > 0)
	{
		RaftProposalResult result =
			raft_failover_slot_propose(failover_slot, RAFT_FAILOVER_SLOT_ADVANCE, flushed,
									   is_last ? RAFT_WAIT_APPLIED : RAFT_WAIT_PLACED);

		if (result.interrupted != NULL)
			raft_proposal_check(stream.group, &result);
	}
	CommitTransactionCommand();
	MemoryContextSwitchTo(MessageContext);
	raft_reader_advance_slot(&stream.reader);
	(void) pgstat_report_stat(false);
	stream.store_at = raft_deadline_in(STORE_MS);
}

/* Returns true if the group runs, and this node has led it ever since "term". */
static bool
still_leads(RaftTerm term)
{
	return raft_my_group() == stream.group && raft_group_role(stream.group) == RAFT_LEADER &&
		raft_group_term(stream.group) == term;
}

/* Tells the consumer that it has everything, and waits until there may be more to decode. */
static void
await_entries(RaftSlotReader *reader)
{
	XLogRecPtr	sent = sent_position();

	stream.progress.has_caught_up = true;
	if (stream.announced < sent)
		send_keepalive(false);
	attend_socket();
	ConditionVariablePrepareToSleep(&stream.group->applied_cv);
	if (!stream.is_ended && raft_group_visible(stream.group) <= reader->done)
		await_socket(raft_remaining_ms(stream.store_at));
	ConditionVariableCancelSleep();

	/* Some consumers confirm only in answer to a keepalive. */
	if (raft_now() >= stream.store_at && stream.progress.reached[RAFT_SENDER_FLUSHED] < sent)
		send_keepalive(false);
	if (raft_now() >= stream.store_at || raft_group_visible(stream.group) > reader->done)
		raft_reader_extend(reader, FLUSH_DELAY_MS);
}

/* Sends the failover slot's changes until the consumer ends the stream. */
static void
send_changes(RaftSlotReader *reader)
{
	RaftTerm	term = raft_group_term(stream.group);

	CommitTransactionCommand();
	MemoryContextSwitchTo(MessageContext);
	pq_putmessage('W', "\0\0\0", 3);	/* CopyBothResponse, with text format and no columns */
	stream.silent_since = raft_now();
	for (attend_socket(); !stream.is_ended; attend_socket())
	{
		RaftReadResult result;
		RaftTime	until;

		if (!still_leads(term))
			ereport(FATAL,
					(errcode(ERRCODE_ADMIN_SHUTDOWN),
					 errmsg("terminating replication stream because this node no longer leads the Raft group")));
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
		if (raft_now() >= stream.store_at)
			store_position(false);
		until = raft_deadline_in(ATTEND_MS);
		do
			result = raft_reader_next(reader);
		while (result == RAFT_READ_RECORD && !stream.is_ended && raft_now() < until);
		if (result == RAFT_READ_GAP)
			raft_reader_report_gap(reader);
		if (result == RAFT_READ_END)
			await_entries(reader);
	}
	store_position(true);
}

/*
 * Lowers logical_decoding_work_mem to what we can write to disk well within wal_sender_timeout.
 * ReorderBufferSerializeTXN() writes that much without calling us, so the consumer hears nothing from us
 * during that time.  A plain server avoids this by streaming transactions in progress, which we do not.
 */
static void
limit_spills(void)
{
	int64		limit_kb = Max((int64) wal_sender_timeout * SPILL_KB_PER_MS, 64);

	if (wal_sender_timeout > 0 && logical_decoding_work_mem > limit_kb)
		SetConfigOption("logical_decoding_work_mem", psprintf("%d", (int) limit_kb), PGC_USERSET, PGC_S_SESSION);
}

/*
 * Executes START_REPLICATION for a failover slot.  As on a plain server, a stream begins at the slot's
 * position if the consumer names an earlier position.
 */
void
raft_failover_slot_stream(const StartReplicationCmd *command)
{
	RaftSlotReader *reader = &stream.reader;

	memset(&stream, 0, sizeof(stream));
	limit_spills();
	StartTransactionCommand();
	MemoryContextSwitchTo(MessageContext);
	initStringInfo(&stream.message);
	reader->failover_slot = *raft_failover_slot_acquire(command->slotname);
	stream.group = raft_group_require();
	if (raft_index_at(command->startpoint) > raft_index_at(raft_current_position()))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("position %X/%X is beyond the log of this Raft group",
						LSN_FORMAT_ARGS(command->startpoint))));
	reader->done = Max(reader->failover_slot.reached, raft_index_at(command->startpoint));
	reader->until = PG_UINT64_MAX;
	reader->options = command->options;
	reader->write = send_data;
	reader->on_event = on_event;
	raft_reader_run(reader, send_changes);
	ReplicationSlotRelease();
	if (stream.is_gone)
		exit_quietly();
	raft_report_sender_progress(NULL);
	pq_putemptymessage('c');	/* CopyDone */
}
